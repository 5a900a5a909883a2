"""[churn] from a measured availability trace."""

import math
from datetime import datetime

import pytest

from roamcast.topologies.scenario.errors import ScenarioError
from roamcast.topologies.scenario.summary import churn_trace_summary
from tests.support.inputs.scenarios import chain, codes


@pytest.fixture
def load(tmp_path):
    def load(rows, header="host,up,down", **keys):
        (tmp_path / "up.csv").write_text("\n".join([header, *rows.split()]))
        return chain({"churn": {"trace": str(tmp_path / "up.csv"), **keys}})

    return load


def test_a_listed_host_is_up_only_in_its_sessions(load):
    scenario = load("1,40,50 1,5,10 1,10,20 2,70,80")
    assert scenario.downtime() == {1: [(0, 5), (20, 40), (50, math.inf)], 2: [(0, math.inf)]}
    assert [fault.at for fault in scenario.all_faults() if fault.action == "crash"] == [20, 50]


def test_times_are_shifted_and_scaled(load):
    scenario = load("1,0,500 1,900,2000 1,4000,9000", start=1000, time_scale=0.01)
    assert scenario.downtime() == {1: [(10, 30)]}
    assert list(churn_trace_summary(scenario)) == [
        "churn.trace: 3 sessions of 1 of the 3 hosts, from 0 to 9000 s; the run replays 1000 to 7000 s, "
        "with 1 departure"
    ]


@pytest.mark.parametrize(
    "start, down",
    [(0, (20, 50)), (15, (5, 35)), (datetime(2024, 3, 1, 8, 0, 10), (10, 40)), ("2024-03-01 08:00:10", (10, 40))],
)
def test_a_trace_with_dates_begins_at_its_first_row_or_at_a_date(load, start, down):
    rows = "2024-03-01T08:00:00,1,up 2024-03-01T08:00:20,1,down 2024-03-01T08:00:50,1,up"
    scenario = load(rows, header="time,host,state", start=start)
    assert scenario.downtime() == {1: [down]}
    assert "from 2024-03-01 08:00:00 to 2024-03-01 08:00:50 UTC" in next(churn_trace_summary(scenario))


def test_foreign_names_are_assigned_in_order(load):
    scenario = load("mit,0,10 eth,20,99 ucl,0,1", assign="order", hosts=[1, 2])
    assert scenario.downtime() == {1: [(10, math.inf)], 2: [(0, 20)]}


def test_a_trace_overrides_the_means_of_a_base_scenario(load):
    assert codes(load("1,0,50", uptime=5)) == ["unused-key"]


@pytest.mark.parametrize(
    "rows, message",
    [
        ("1,0,30 0,0,9 1,20,40", 'host "1" that overlaps another .line 2. in line 4 of up.csv; merge'),
        ("1,9,20,30", "4 columns in line 2 of up.csv; expected 3"),
        ("7,0,5", 'host "7" in line 2 of up.csv; expected an id from 0 to 2 .*assign'),
        ("1,5000,5900", "set churn.start or time_scale; the trace lasts from 5000 to 5900 s"),
        ("", "no session"),
    ],
)
def test_an_invalid_trace_gives_one_error(load, rows, message):
    with pytest.raises(ScenarioError, match=message) as caught:
        load(rows)
    assert len(caught.value.problems) == 1


def test_a_period_that_ends_before_it_starts_is_refused(load):
    with pytest.raises(ScenarioError, match="line 2 of up.csv; expected start <= end"):
        load("1,9,5,up", header="host,start,end,state")


def test_missing_columns_files_and_means_are_named(load):
    with pytest.raises(ScenarioError, match="no columns for a host and its times in line 1"):
        load("1,0,5", header="host,start,size")
    with pytest.raises(ScenarioError, match='"none.csv": no such file'):
        chain({"churn.trace": "none.csv"})
    with pytest.raises(ScenarioError, match="churn.downtime: found nothing"):
        chain({"churn.uptime": 5})


def test_the_crash_share_the_unit_and_the_hosts_apply_to_a_trace(load):
    scenario = load("0,0,5000 1,0,7000 2,0,9000", crash_share=0, time_unit="ms", hosts=[2, 0])
    assert [(fault.at, fault.host, fault.action) for fault in scenario.all_faults()] == [(5, 0, "stop"), (9, 2, "stop")]


def test_a_trace_without_a_session_of_the_chosen_hosts_is_refused(load):
    with pytest.raises(ScenarioError, match=r"no session of a host under \[churn\]"):
        load("1,0,50", hosts=[2])


@pytest.mark.parametrize("crash_share", [0, 1])
@pytest.mark.parametrize(
    ("header", "rows"),
    [
        ("time,host,event", "10,1,shutdown 20,1,boot 30,1,crash 40,1,boot 50,1,down"),
        ("host,down,up,reason", "1,10,20,Shutdown 1,30,40,crash 1,50,,unknown"),
        ("host,up,down,ended by", "1,0,10,stop 1,20,30,crash 1,40,50,"),
    ],
)
def test_the_trace_says_which_departures_are_clean(load, header, rows, crash_share):
    actions = [fault.action for fault in load(rows, header, crash_share=crash_share).all_faults()]
    assert actions == ["stop", "start", "crash", "start", "crash" if crash_share else "stop"]
