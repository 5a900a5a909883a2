"""`roamcast check` says back what it understood of each table."""

from tests.support.command import here

TABLES = {
    "walk.csv": "node,time,x,y ann,0,0,0 ben,10,30,0 ben,20,30,40 ben,25,, ben,30,30,40 carl,0,9,9 dora,0,5,5",
    "churn.csv": "time,node,event 12,ben,shutdown 20,ben,boot 50,ben,crash 0,ann,boot",
    "links.csv": "src,dst,start,end,pdr ann,ben,0,20,0.9 ann,ben,20,40,0.5 ben,ann,0,,1",
    "log.csv": "time,host,a 9,ann,1 5,ann,2 7,ben,3 99,carl,4",
    "meet.csv": "a,b,start,end " + " ".join(f"1,2,{start},{start + 5}" for start in range(0, 70, 15)),
}


def said_back(folder, keys):
    for name, rows in TABLES.items():
        (folder / name).write_text(rows.replace(" ", "\n"))
    (folder / "x.toml").write_text(f"run.duration = 60\n{keys}")
    return [line.removeprefix("x.toml: ") for line in here("check", "x.toml", cwd=folder).stdout.splitlines()]


def test_each_table_is_said_back_for_its_first_hosts(tmp_path):
    keys = 'mobility.trace = "walk.csv"\nchurn.trace = "churn.csv"\nradio.links = "links.csv"\nworkload.log = "log.csv"'
    assert [line for line in said_back(tmp_path, keys) if " ann " in line or " ben " in line or " carl " in line] == [
        "mobility.trace: ann stays at (0, 0)",
        "mobility.trace: ben covers 40 m between (30, 0) and (30, 40) from 10 to 20 s, and is down from 25 to 30 s",
        "mobility.trace: carl stays at (9, 9)",
        "churn.trace: ben is down from 12 to 20 s after a clean stop, from 50 s on",
        "churn.trace: ann is up throughout",
        "links: the link from ann to ben delivers 50 to 90 % from 0 to 40 s, is gone from 40 s on",
        "links: the link from ben to ann delivers 100 % throughout",
        "workload.log: ann publishes 2 events from 5 to 9 s",
        "workload.log: ben publishes 1 event at 7 s",
    ]


def test_contacts_are_said_back_with_their_first_periods(tmp_path):
    sentence = "mobility.trace: host 1 meets host 2 from 0 to 5 s, from 15 to 20 s, from 30 to 35 s, and 2 more"
    assert sentence in said_back(tmp_path, 'mobility.trace = "meet.csv"')
