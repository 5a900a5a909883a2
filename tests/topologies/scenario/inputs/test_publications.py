"""Reading and replaying a log of publications."""

import gzip
import json
import re

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.workload import plan
from roamcast.emulation.workload.validation import WorkloadError
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario.hosts import Naming
from roamcast.topologies.scenario.inputs import publications
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.schema.workload import LogOptions
from roamcast.topologies.scenario.summary import log_summary

HOSTS = "[hosts]\ncount = 4\n[mobility]\narea = [100, 100]\n"
LOG = "time,host,kind,value,door:text,wet\n2.5,0,temp,21.5,,true\n1,b,temp,3,,\n2.5,0,door,,07,false\n99,1,late,1,x,\n"


def logged(tmp_path, text=LOG, more=""):
    (tmp_path / "log.csv").write_text(text)
    (tmp_path / "x.toml").write_text(
        f'[run]\nduration = 20\n[hosts]\nnames = ["a", "b"]\n[mobility]\narea = [9, '
        f'9]\n[workload]\nlog = "log.csv"\n{more}'
    )
    scenario = topologies.load(tmp_path / "x.toml")
    runner.check(scenario)
    return scenario


def test_a_log_is_replayed_exactly_and_from_the_run_directory_again(tmp_path):
    scenario = logged(tmp_path, more='[[workload.subscribe]]\nfilter = "kind exists"\n')
    wanted = [
        (1.0, 1, {"kind": "temp", "value": 3}),
        (2.5, 0, {"kind": "temp", "value": 21.5, "wet": True}),
        (2.5, 0, {"kind": "door", "door": "07", "wet": False}),
    ]
    assert scenario.workload.kinds == 0
    assert plan.describe(scenario) == "3 publications"
    assert [(time, event) for _, _, (time, event, *_) in plan.all_events(scenario)] == [
        (time, event) for time, _, event in wanted
    ]
    path = runner.run(scenario, tmp_path / "run")
    records = [
        json.loads(line) for host in (0, 1) for line in (path / "nodes" / f"{host}.jsonl").read_text().splitlines()
    ]
    published = [row for row in records if "attributes" in row]
    assert [(row["t"], row["node"], len(row["attributes"])) for row in sorted(published, key=lambda row: row["t"])] == [
        (time, host, len(event)) for time, host, event in wanted
    ]
    assert (path / "publications.csv").read_text() == LOG
    again = topologies.load(path / "scenario.toml")
    assert list(plan.all_events(again)) == list(plan.all_events(scenario))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "no row in log.csv"),
        ("time,host\n1,0\n", "no attribute column"),
        ("time,host,a,a\n", 'a second column "a"'),
        ("time,host,a,a:text\n", 'the column "a" twice'),
        ("when,who,a\n1,0,1\n", "no columns named time and host"),
        ("time,host," + ",".join(f"{k:x}" for k in range(9000)), "9,002 columns in line 1"),
        ("time,host,a:word\n", 'the column "a:word"; expected one of :text, :number, :truth'),
        ("time,a,host\n1,0\n", "2 columns in line 2 of log.csv; expected 3"),
        ("time,host,a\n-1,0,1\n", '"-1" in the column "time" in line 2'),
        ("time,host,a\n1,9,1\n", 'host "9" in line 2; expected an id from 0 to 1'),
        ("time,host,a\n1,carl,1\n", 'host "carl", which is not a host in line 2'),
        (
            "time,host,a\n1,0,1\n2,0,x\n",
            '"x" in the column "a" in line 3 of log.csv; the column has numbers elsewhere, so call it a:text',
        ),
        ("time,host,a\n1,0,\n", "no attribute in line 2"),
        ("time,host,a:truth\n1,0,yes\n", '"yes" in the column "a:truth" in line 2 of log.csv; expected true or false'),
        ("time,host,a\n", "no row below the first line"),
        ("time,host,a\n30,0,1\n", "a first publication at 30 s in a run of 20 s"),
        ('time,host,a\n1,0,"x', "unmatched quotes in line 2"),
        ("time,host,a\n1,0,9007199254740993.5\n", "more digits than a number can hold"),
    ],
)
def test_a_log_that_cannot_be_replayed_gives_a_one_line_error(tmp_path, text, message):
    with pytest.raises(ScenarioError) as error:
        logged(tmp_path, text)
    problem = str(error.value)
    assert problem.startswith(f"{tmp_path / 'x.toml'}: workload.log: found ")
    assert message in problem
    assert "\n" not in problem


@pytest.mark.parametrize(
    "text",
    [
        "time,host,open,value\n12,a,TRUE,21.5\n13,b,FALSE,31.5",
        "host, time, open, value\na, 12, true, 21.5\nb, 13, false, 31.5",
        'time,host,open,value\n12,a,true,"21,5"\n13,b,false,"31,5"',
        "Readings;;;\n;;;\nTime;Host;OPEN;Value\n12;a;true;21,5\n13;b;false;31,5\n;;;",
        ",timestamp,device,open,value\n0,00:00:12,a,True,21.5\n1,00:00:13,b,False,31.5",
        "time (ms)\thost\topen\tvalue\n12000\ta\ttrue\t21.5\n13000\tb\tfalse\t31.5",
    ],
)
def test_a_log_is_read_as_spreadsheets_save_it(tmp_path, text):
    scenario = logged(tmp_path, text, "subscribe = [{ filter = 'open = true and value > 20' }]")
    assert [row[:3] for row in scenario.logged_publications()] == [
        (12, 0, {"open": True, "value": 21.5}),
        (13, 1, {"open": False, "value": 31.5}),
    ]


@pytest.mark.parametrize(
    "times",
    [
        ("2026-05-01T10:00:00Z", "2026-05-01T12:00:12+02:00"),
        ("1777629600", "1777629612"),
        ("1777629600000", "1777629612000"),
        ("23:59:55", "00:00:07"),
        ("0 s", "12 s"),
    ],
)
@pytest.mark.parametrize("name", ["log.csv", "log.jsonl"])
def test_a_log_with_dates_begins_at_its_first_row(tmp_path, times, name):
    rows = [f"{time},0,{value}" for value, time in enumerate(times)]
    objects = [json.dumps({"time": time, "host": 0, "event": {"a": value}}) for value, time in enumerate(times)]
    lines = objects if name == "log.jsonl" else ["time,host,a", *rows]
    (tmp_path / name).write_text("\n".join(lines), encoding="utf-8-sig")
    assert [row.time for row in publications.read(tmp_path / name, Naming(None, 1)).rows] == [0, 12]


def test_the_dates_of_a_log_follow_those_of_the_trace_also_in_a_repeated_run(tmp_path):
    walk = [f"{host},2026-05-01T10:0{minute}:00Z,{minute},0" for host in "ab" for minute in (0, 1)]
    (tmp_path / "walk.csv").write_text("\n".join(["node,time,x,y", *walk]))
    rows = [f"2026-05-01T10:00:{second}Z,a,1" for second in ("03", "12", "15")]
    (tmp_path / "log.csv").write_text("\n".join(["time,host,value", *rows]))
    (tmp_path / "x.toml").write_text(
        'run.duration = 20\nmobility = { trace = "walk.csv", start = 10 }\nworkload.log = "log.csv"'
    )
    scenario = topologies.load(tmp_path / "x.toml")
    again = topologies.load(runner.run(scenario, tmp_path / "run") / "scenario.toml")
    assert [row.time for row in scenario.logged_publications()] == [2, 5]
    assert again.logged_publications() == scenario.logged_publications()
    assert list(log_summary(scenario)) == [
        "workload.log: 2 events from 2 to 5 s; the log's own times are 2026-05-01 10:00:12 to 2026-05-01 10:00:15 UTC; "
        'attributes "value" (number); rows before the run skipped (1)'
    ]


def test_an_ambiguous_column_names_the_key_that_decides(tmp_path):
    text = "time;host;a\n1;0;950\n2;0;1.050"
    with pytest.raises(ScenarioError, match=r'decimal = "," for 1050 \(in \[workload.log_options\]\)'):
        logged(tmp_path, text)
    scenario = logged(tmp_path, text, 'log_options.decimal = ","')
    assert [row.event for row in scenario.logged_publications()] == [{"a": 950}, {"a": 1050}]


def test_an_address_is_text(tmp_path):
    [row] = logged(tmp_path, "time,host,ip\n1,0,192.168.100.200").logged_publications()
    assert row.event == {"ip": "192.168.100.200"}


def test_a_log_with_events_that_nodes_would_reject_is_refused(tmp_path):
    with pytest.raises(WorkloadError, match=r"workload\.log: .*\(at 1 s\)"):
        logged(tmp_path, f"time,host,{'a' * 300}\n1,0,1\n")
    with pytest.raises(ScenarioError, match=r'workload.log: found "none.csv": no such file'):
        (tmp_path / "y.toml").write_text(f"[run]\nduration = 20\n{HOSTS}[workload]\nlog = 'none.csv'\n")
        topologies.load(tmp_path / "y.toml")


@pytest.mark.parametrize("header", ["time,host,w :text", "time :number, host : text ,w: text"])
def test_spaces_around_the_colon_of_a_heading_are_ignored(tmp_path, header):
    (path := tmp_path / "log.csv").write_text(f"{header}\n12,0,7\n")
    assert [row.event for row in publications.read(path, Naming(None, 1)).rows] == [{"w": "7"}]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("{", "line 2 .Invalid JSON"),
        ('{"time": -1}', "line 2 .time"),
        ('{"time": 1, "host": 5, "event": {}}', "line 2"),
    ],
)
def test_a_malformed_json_line_is_refused(tmp_path, line, message):
    (path := tmp_path / "log.jsonl").write_text('{"time": 1, "host": 0, "event": {"time": "noon"}}\n' + line)
    with pytest.raises(InputError, match=message):
        publications.read(path, Naming(None, 2))


def test_quoted_text_and_the_last_row_stay_as_they_are(tmp_path):
    rows = logged(tmp_path, 'note,time,host\n"said ""hi"" , ok\n# heading",1,0\ntotal,2,0').logged_publications()
    assert [row.event["note"] for row in rows] == ['said "hi" , ok\n# heading', "total"]


def stored(path, rows):
    if path.suffix == ".json":
        path.write_text(json.dumps(rows))
    else:
        pq.write_table(pa.Table.from_pylist(rows), path)
    return [row.event for row in publications.read(path, Naming(None, 2, None)).rows]


@pytest.mark.parametrize("name", ["log.json", "log.parquet"])
def test_stored_strings_stay_text_unless_the_heading_gives_a_type(tmp_path, name):
    rows = [
        {"time": 1, "host": 0, "door": "007", "value": 7, "answer": "true", "level:number": "03"},
        {"time": 2, "host": 1, "door": "1.50", "value": None, "answer": None, "level:number": "4"},
    ]
    events = [{"door": "007", "value": 7, "answer": "true", "level": 3}, {"door": "1.50", "level": 4}]
    assert stored(tmp_path / name, rows) == events


def test_a_json_column_of_strings_and_numbers_is_refused(tmp_path):
    rows = [{"time": 1, "host": 0, "door": door} for door in (5, "NA", "007")]
    assert stored(tmp_path / "gap.json", [row | {"x": 1} for row in rows[:2]]) == [{"door": 5, "x": 1}, {"x": 1}]
    with pytest.raises(InputError, match="door:text"):
        stored(tmp_path / "mixed.json", rows)


def test_a_json_line_keeps_all_its_fields(tmp_path):
    fields = {"event": {"a": True}, "payload": 70, "lifetime": 9.5, "retain": "door", "clear": True}
    (path := tmp_path / "log.JSONL").write_text("\n" + json.dumps({"time": 3, "host": "b"} | fields))
    assert publications.read(path, Naming(["a", "b"])).rows == (publications.Publication(3, 1, **fields),)


@pytest.mark.parametrize(
    ("first", "start", "times"),
    [(10, 12, [0, 3]), (1_777_629_600, 2, [0, 3]), (1_777_629_600, "2026-05-01 09:59:59", [1, 3, 6])],
)
def test_the_start_is_a_time_of_the_log_or_counts_from_its_first_date(tmp_path, first, start, times):
    (path := tmp_path / "log.csv").write_text("time,host,a\n" + "".join(f"{first + k},0,1\n" for k in (5, 0, 2)))
    assert [row.time for row in publications.read(path, Naming(None, 1), LogOptions(start=start)).rows] == times


def test_a_date_is_an_attribute_unless_the_times_need_it_and_na_is_missing_except_in_text(tmp_path):
    (path := tmp_path / "log.csv").write_text("date,time,host,n,word\nMonday,1,0,NA,NA\nTuesday,2,0,7,x\n")
    log = publications.read(path, Naming(None, 1))
    assert [row.event for row in log.rows] == [
        {"date": "Monday", "word": "NA"},
        {"date": "Tuesday", "n": 7, "word": "x"},
    ]
    assert type(log.rows[1].event["n"]) is int
    assert "cells such as NA read as empty (1)" in log.notes


def test_a_quoted_value_in_a_filter_does_not_rename_a_column(tmp_path):
    scenario = logged(tmp_path, "time,host,Kind,Door\n12,a,door,1", "subscribe = [{ filter = 'kind = \"door\"' }]")
    assert scenario.logged_publications()[0].event == {"kind": "door", "Door": 1}


def test_leading_zeros_make_text_and_a_row_may_lack_its_last_cells(tmp_path):
    rows = logged(tmp_path, "time,host,door,level,note\n1,0,007,0.5,open\n2,0,12,0").logged_publications()
    assert [row.event for row in rows] == [{"door": "007", "level": 0.5, "note": "open"}, {"door": "12", "level": 0}]


@pytest.mark.parametrize("name", ["log.jsonl.gz", "log.ndjson"])
def test_json_lines_are_known_by_their_content_and_limited(tmp_path, monkeypatch, name):
    line = json.dumps({"time": 1, "host": 0, "event": {"a": 1}}).encode() + b"\n"
    pack = gzip.compress if name.endswith(".gz") else bytes
    monkeypatch.setattr(publications, "MAX_ROWS", 10)
    (tmp_path / name).write_bytes(pack(line * 2))
    assert len(publications.read(tmp_path / name, Naming(None, 1)).rows) == 2
    (tmp_path / name).write_bytes(pack(line * 100))
    with pytest.raises(InputError, match="more than 10 lines"):
        publications.read(tmp_path / name, Naming(None, 1))


def test_a_json_list_may_have_the_rows_of_json_lines(tmp_path):
    rows = [{"time": time, "host": 0, "event": {"a": time}} for time in (1, 2)]
    assert stored(tmp_path / "log.json", rows) == [{"a": 1}, {"a": 2}]


@pytest.mark.parametrize(
    ("name", "cells", "filter", "values"),
    [
        ("a", ("+4917612345", "+4917654321"), "a exists", ["+4917612345", "+4917654321"]),
        ("a", ("12E3", "45E2"), "a exists", ["12E3", "45E2"]),
        ("a", ("12E3", "45E2"), "a > 5000", [12000, 4500]),
        ("version", ("1.10", "1.1"), "version exists", ["1.10", "1.1"]),
        ("a", ("1.10", "1.1"), 'a = "1.10"', ["1.10", "1.1"]),
        ("a", ("21.50", "21.5"), "a exists", [21.5, 21.5]),
        ("a", ("+5", "1.2E+03"), "a exists", [5, 1200]),
    ],
)
def test_codes_stay_text_unless_a_filter_compares_them_with_numbers(tmp_path, name, cells, filter, values):
    text = f"time,host,{name}\n1,a,{cells[0]}\n2,b,{cells[1]}"
    scenario = logged(tmp_path, text, f"subscribe = [{{ filter = '{filter}' }}]")
    assert [row.event[name] for row in scenario.logged_publications()] == values


def test_a_row_number_is_an_attribute_and_a_day_dates_the_times(tmp_path):
    rows = logged(tmp_path, "ID,Name,Day,time\n0,b,2026-05-03,23:59:55\n1,a,2026-05-04,00:00:02").logged_publications()
    assert [row[:3] for row in rows] == [(0, 1, {"ID": 0}), (7, 0, {"ID": 1})]


@pytest.mark.parametrize("header, cell", [("time,source,sensor,value", "1"), ("time,sender,device,value", "b")])
def test_a_second_column_of_publishers_is_refused_with_a_key_for_each(tmp_path, header, cell):
    text = f"{header}\n1,a,{cell},31\n5,a,{cell},35\n"
    with pytest.raises(ScenarioError, match="could name the hosts") as refusal:
        logged(tmp_path, text)
    readings = []
    for key in re.findall(r'columns = "[^"]*"', str(refusal.value)):
        rows = logged(tmp_path, text, f"log_options.{key}").logged_publications()
        readings.append([(row.host, list(row.event)) for row in rows])
    _, origin, part, _ = header.split(",")
    assert readings == [[(0, [part, "value"])] * 2, [(1, [origin, "value"])] * 2]


@pytest.mark.parametrize("text", ["time,host,source\n1,1,a\n5,1,a", "time,device,peer\n1,b,a\n5,b,a"])
def test_an_attribute_may_name_a_host(tmp_path, text):
    assert [row.host for row in logged(tmp_path, text).logged_publications()] == [1, 1]
