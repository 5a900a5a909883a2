"""A run whose log or churn an earlier release read by a guess is repeated with that reading."""

import json
import math

import pytest

from roamcast import topologies
from roamcast.topologies.scenario.errors import ScenarioError

SCENARIO = "generated = true\nrun.duration = 200\nhosts.count = 2\nmobility.area = [9, 9]\n"


def load(folder, key, content, format=1, name="copy.csv"):
    (folder / name).write_bytes(content.encode("cp1252"))
    (folder / "manifest.json").write_text(json.dumps({"roamcast": "0.4.0", "format": format}))
    (folder / "scenario.toml").write_text(f'{SCENARIO}{key} = "{name}"')
    return topologies.load(folder / "scenario.toml")


@pytest.mark.parametrize(
    ("rows", "times", "values"),
    [
        ("1;0;Tür\n2;1;Öl", [1, 2], ["Tür", "Öl"]),
        ("1;0;1,050\n2;1;1,125", [1, 2], [1.05, 1.125]),
        ("1;0;007\n2;1;12", [1, 2], [7, 12]),
        ("02/01/2020 23:59:50;0;1\n02/02/2020 0:00:10;1;2", [0, 20], [1, 2]),
        ("105958;0;1\n105959;1;2\n110000;1;3", [0, 1, 2], [1, 2, 3]),
        ("2026-05-01_10-00-10;0;1\n2026-05-01_10-01-30;1;2", [0, 80], [1, 2]),
    ],
)
def test_a_stored_log_keeps_its_reading(tmp_path, rows, times, values):
    log = load(tmp_path, "workload.log", f"time;host;a\n{rows}").logged_publications()
    assert ([row.time for row in log], [row.event["a"] for row in log]) == (times, values)


def test_the_hosts_of_a_stored_log_begin_on_one_day(tmp_path):
    log = load(tmp_path, "workload.log", "time;host;a\n23:59:00;0;1\n01:00:00;1;2").logged_publications()
    assert [(row.time, row.host) for row in log] == [(0, 1), (82740, 0)]


@pytest.mark.parametrize(("zone", "hour"), [("CEST", 10), ("UTC+0200", 10), ("UTC+2", 8)])
def test_a_stored_log_keeps_its_zone(tmp_path, zone, hour):
    log = load(tmp_path, "workload.log", f"time ({zone});host;a\n2026-05-01 10:00:00;0;1").publication_log()
    assert log.start % 86400 == hour * 3600


def test_stored_churn_keeps_its_reading_but_a_newer_run_has_its_keys(tmp_path):
    churn = "node,down,up,cause\n1,3/4/2026 9:04:00,3/4/2026 9:06:00,Tür"
    assert load(tmp_path, "churn.trace", churn).downtime() == {1: [(0, 120)]}
    with pytest.raises(ScenarioError, match="encoding = "):
        load(tmp_path, "churn.trace", churn, format=2)


@pytest.mark.parametrize(
    ("churn", "outage"),
    [
        ("node,down,up,run\n1,20,30,1\n1,25,40,2", (20, 40)),
        ("time,node,state,duration\n20,1,down,a while\n40,1,up,", (20, 40)),
        ("node,start,end,state\n1,20,40,stopped", (20, 40)),
        ("node,down,up\n1,10:00:00,09:00:00\n0,10:10:00,10:11:00", (0, math.inf)),
    ],
)
def test_churn_that_is_now_refused_still_repeats_in_its_run(tmp_path, churn, outage):
    assert load(tmp_path, "churn.trace", churn, 2, "sessions.csv").downtime()[1] == [outage]
    with pytest.raises(ScenarioError):
        load(tmp_path, "churn.trace", churn, 2, "other.csv")


def test_a_log_that_is_now_refused_still_repeats_in_its_run(tmp_path):
    log = "day,time,host\n1,5,0\n2,3,0\n1,1,1"
    rows = load(tmp_path, "workload.log", log, 2, "publications.csv").logged_publications()
    assert [(row.time, row.event["day"]) for row in rows] == [(1, 1), (3, 2), (5, 1)]
    with pytest.raises(ScenarioError, match='the column "day"'):
        load(tmp_path, "workload.log", log, 2, "other.csv")
