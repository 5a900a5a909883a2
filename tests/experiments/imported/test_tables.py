"""Experiments in tables: what each file adds, and what is refused."""

import math

import pytest

from roamcast import RoamcastError, api
from roamcast.analysis.report.answers import answers
from tests.support.imports import imported, measured, warnings

# ann sends four messages, and ben two. cy gets none of them, and dee only relays.
SENT = """time,host,id,topic,level
1,ann,a1,temp,1
2,ann,a2,temp,2
3,ann,a3,door,1
4,ann,a4,temp,3
5,ben,b1,temp,1
6,ben,b2,door,2
"""
RECEIVED = """time,host,id
1.01,ben,a1
2.03,ben,a2
5.02,ann,b1
"""
WANTED = "host,topic\nben,temp\nann,temp\ncy,door\n"
LOGS = {"publications": SENT, "receptions": RECEIVED}
LATENCIES = {"latency_mean", "latency_median", "latency_p95", "latency_p99", "jitter", "latency_withheld"}
LATENCIES |= {"latency_all_median", "latency_all_p95", "latency_all_p99"}
ALWAYS = LATENCIES | {"deliveries", "delivered_late", "twice"}


def counts(result):
    return result.numbers["delivered"], result.numbers["expected"]


def test_without_subscribers_there_are_latencies_and_no_ratio(tmp_path):
    result = imported(tmp_path, report=True, **LOGS)
    assert measured(result) == ALWAYS
    assert result.numbers["latency_mean"] == pytest.approx(0.02)
    assert "no delivery ratio" in warnings(result)[0]
    assert "100.0" not in (tmp_path / "run/report.html").read_text().partition("<main")[2].partition("<script")[0]


def test_subscriptions_add_the_ratio_and_nothing_about_the_network(tmp_path):
    result = imported(tmp_path, subscriptions=WANTED, **LOGS)
    assert counts(result) == (3, 6)
    assert not warnings(result)
    assert not measured(result) & {"bound", "availability", "host_churn", "interruptions", "disruptions", "goodput"}
    assert not result.tables.read("uptime")
    remote = [row for row in result.tables.read("outcomes").to_pylist() if not row["local"]]
    assert {row[name] for row in remote for name in ("hosts_down", "payload", "hops", "bound")} == {None}
    assert result.tables.read("hosts")["host_name"].to_pylist() == ["ann", "ben", "cy"]
    assert {"event": "0.1.4", "attribute": "level", "value": "3", "number": 3} in result.tables.read(
        "attributes"
    ).to_pylist()


@pytest.mark.extended
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"subscribers": ["all"]}, (3, 6)),
        ({"subscribers": ["ben", "cy"]}, (2, 10)),
        ({"subscriptions": "host,filter\nben,level < 3\nann,*\n"}, (3, 5)),
        ({"subscriptions": "host,topic,start,end\nben,temp,,2.5\nben,temp,2,\nann,temp,4.5,\n"}, (3, 4)),
        ({"subscriptions": WANTED, "filter": "level = 1"}, (2, 3)),
    ],
)
def test_each_way_to_name_the_subscribers(options, expected, tmp_path):
    assert counts(imported(tmp_path, **LOGS, **options)) == expected


def test_rows_that_do_not_count_are_left_out_and_the_others_keep_their_receptions(tmp_path):
    sent = "time,host,id,to\n1,a,unaddressed,\n2,a,lost,b\n3,a,quick,b\n4,a,slow,c\n60,a,afterwards,b\n"
    received = "time,host,id\n1.5,b,unaddressed\n3.25,b,quick\n4.5,b,slow\n5,c,slow\n60.5,b,afterwards\n"
    result = imported(tmp_path, values={"run.duration": 20}, publications=sent, receptions=received, clocks="shared")
    assert result.tables.read("outcomes")["latency"].to_pylist() == [None, 0.25, 1]
    assert result.numbers["deliveries"] == 2
    assert sum(message.startswith("1 publications are left out") for message in warnings(result)) == 2


@pytest.mark.extended
def test_a_destination_makes_a_flow_which_numbers_its_own_messages(tmp_path):
    sent = "time,src,dst,seq,size\n1,1,2,0,100\n1,1,10,0,100\n2,1,2,1,100\n2,2,10,0,100\n"
    received = "time,node,src,seq\n1.5,2,1,0\n2.25,10,2,0\n,2,1,1\n"
    result = imported(tmp_path, publications=sent, receptions=received)
    assert counts(result) == (2, 4)
    assert result.numbers["latency_mean"] == 0.375
    assert result.numbers["goodput"] == pytest.approx(2 * 800 / 3)
    assert result.run.hosts == {0: "1", 1: "2", 2: "10"}


@pytest.mark.extended
def test_uptime_and_contacts_add_churn_and_the_bound(tmp_path):
    uptime = "host,down,up\nben,3.5,4.5\n"
    contacts = "0.5 CONN ann dee up\n0.5 CONN ben dee up\n5.5 CONN ann dee down\n7 CONN ben dee down\n"
    values = {"run.deadline": 0.25}
    result = imported(tmp_path, values=values, subscriptions=WANTED, uptime=uptime, contacts=contacts, **LOGS)
    assert counts(result) == (3, 5)
    assert (result.numbers["ratio_all"], result.numbers["bound"], result.numbers["lost_partitioned"]) == (0.5, 0.6, 2)
    assert result.numbers["availability"] == pytest.approx(1 - 1 / 28)
    assert result.tables.read("uptime")["cause"].drop_null().to_pylist() == ["unknown"]
    assert not warnings(result)


@pytest.mark.expensive_after(2)
@pytest.mark.extended
@pytest.mark.parametrize("zero", [0, 1_800_000_000])
@pytest.mark.parametrize("radio_range", [None, 100])
def test_all_files_share_the_clock_of_the_logs(zero, radio_range, tmp_path):
    """The movement begins before the logs, and the uptime after them. Without a range, there is no bound."""
    sent = "time,host,id,to\n" + "".join(f"{zero + t},a,{t},b\n" for t in (10, 20, 30, 40))
    received = f"time,host,id\n{zero + 10.5},b,10\n"
    positions = [(5, "a", 0), (5, "b", 50), (30, "b", 50), (35, "b", 500), (45, "b", 500), (45, "a", 0)]
    movement = "time,host,x,y\n" + "".join(f"{zero + t},{host},{x},0\n" for t, host, x in positions)
    uptime = f"host,down,up\nb,{zero + 19},{zero + 22}\n"
    options = {"movement": movement, "range": radio_range, "uptime": uptime, "clocks": "shared"}
    result = imported(tmp_path, values={"run.deadline": 1}, publications=sent, receptions=received, **options)
    outcomes = result.tables.read("outcomes").to_pydict()
    assert outcomes["node_down"] == [False, True, False, False]
    assert outcomes["meters"] == [50, 50, 50, 500]
    assert result.numbers["bound"] == pytest.approx(2 / 3 if radio_range else math.nan, nan_ok=True)


@pytest.mark.extended
def test_a_repeat_and_an_unwanted_reception_violate_safety(tmp_path):
    received = f"{RECEIVED}2.5,ben,a2\n3.1,ben,a3\n3.2,ben,zz\n"
    result = imported(tmp_path, publications=SENT, receptions=received, subscriptions=WANTED)
    assert (result.numbers["twice"], result.numbers["unsubscribed"]) == (1, 1)
    assert "1 receptions have no publication" in warnings(result)[0]


@pytest.mark.extended
@pytest.mark.parametrize(
    "files",
    [
        {"receptions": RECEIVED.replace("2.03,ben", "2.03,Ben")},
        {"uptime": "node,down,up\nDee,3,4\n", "contacts": "a,b,start,end\nann,dee,0,7\ndee,ben,0,7\n"},
    ],
)
def test_a_host_in_two_spellings_gets_a_warning(tmp_path, files):
    result = imported(tmp_path, **LOGS | files, subscribers=["ben"])
    assert [item.code for item in result.diagnostics if item.level == "warning"] == ["similar-names"]


def test_a_filter_on_an_attribute_that_no_publication_has_is_refused(tmp_path):
    with pytest.raises(RoamcastError, match=r"subscriptions.csv:3: .*no publication has .Level.; use one of .*level"):
        imported(tmp_path, **LOGS, subscriptions="host,filter\nann,level > 1\nben,Level > 1\n")


@pytest.mark.extended
@pytest.mark.parametrize(
    ("files", "advice"),
    [({}, "add the radio contacts"), ({"contacts": "a,b,start,end\nann,ben,0,7\nann,cy,0,7\n"}, "another strategy")],
)
def test_the_advice_is_such_as_an_import_can_follow(tmp_path, files, advice):
    *_, (_, text) = answers(imported(tmp_path, **LOGS, subscriptions=WANTED, **files).numbers)
    assert advice in text
    assert "roamcast advise" not in text


def test_an_import_with_dates_says_when_its_run_begins(tmp_path):
    (tmp_path / "sent.csv").write_text("time,host,id\n2026-09-14 10:00:02.300,ann,1\n2026-09-14 10:00:04,ann,2\n")
    (tmp_path / "got.csv").write_text("time,host,id\n2026-09-14 10:00:04.1,ben,2\n")
    options = {"publications": tmp_path / "sent.csv", "receptions": tmp_path / "got.csv", "clocks": "shared"}
    notes = []
    api.record_import(None, options, out=tmp_path / "run", notify=notes.append)
    assert "0 s of the run is 2026-09-14 10:00:02.300 UTC" in notes


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"publications": f"{SENT}7,ben,a1,temp,1\n"}, r"publications.csv:8: .*line 2 has the same message"),
        ({"publications": "time,host,level\n1,ann,2\n"}, "found no columns named time, host and id"),
        ({"publications": "time,host,id\n"}, "found no publication"),
        ({"publications": "time,host,id,bytes\n1,ann,a1,-4\n"}, "publications.csv:2: .*expected a size"),
        ({"receptions": "time,host,id\n1,ben,1\n"}, "receptions.csv:2: .*no reception has a publication"),
        ({"publications": "time,host,id,to\n1,ann,a1,10.0.0.2\n"}, "publications.csv:2: .*no such host has any row"),
        ({"publications": "time,host,id,size (kB)\n1,ann,a1,2\n"}, 'found the unit "kb"'),
        ({"receptions": None}, "imported.receptions: found nothing"),
        ({"subscriptions": "host,topic\nben,home/#\n"}, "subscriptions.csv:2: .*wildcard"),
        ({"subscriptions": "host,filter\nben,level >\n"}, "subscriptions.csv:2: "),
        ({"subscriptions": "time,host,topic,action\n1,ben,temp,leave\n"}, "could say what a host wanted"),
        ({"movement": "time,host,x,y\n0,ann,0,0\n9,ann,5,5\n"}, r'publications.csv:6: found the host "ben"'),
        ({"filter": "level = 9"}, "matches no publication"),
        ({"start": 50}, "the run covers 50 to 51 s"),
    ],
)
def test_a_refusal_names_the_cause_and_leaves_nothing(options, message, tmp_path):
    with pytest.raises(RoamcastError, match=message):
        imported(tmp_path, **LOGS | options)
    assert not (tmp_path / "run").exists()
