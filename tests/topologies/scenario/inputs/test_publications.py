"""Reading and replaying a log of publications."""

from __future__ import annotations

import json

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.workload import plan
from roamcast.emulation.workload.validation import WorkloadError
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario.errors import InputError
from roamcast.topologies.scenario.hosts import Naming
from roamcast.topologies.scenario.inputs import publications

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
        ("", 'no column "time"'),
        ("time,host\n1,0\n", "no attribute column"),
        ("time,host,a,a\n", 'the column "a" twice'),
        ("time,host,a:word\n", 'the column "a:word"; expected one of :text, :number, :truth'),
        ("time,host,a\n1,0\n", "2 cells in line 2; expected 3"),
        ("time,host,a\n-1,0,1\n", 'time "-1" in line 2'),
        ("time,host,a\n1,9,1\n", 'host "9" in line 2; expected an id from 0 to 1'),
        ("time,host,a\n1,carl,1\n", 'host "carl", which is not a host in line 2'),
        (
            "time,host,a\n1,0,1\n2,0,x\n",
            '"x" in line 3 of the column "a", which has numbers elsewhere; call the column a:text',
        ),
        ("time,host,a\n1,0,\n", "no attribute in line 2"),
        ("time,host,a:truth\n1,0,yes\n", '"yes" in line 2 of the column "a"; expected true or false'),
        ("time,host,a\n", "no row below the first line"),
        ("time,host,a\n30,0,1\n", "a first publication at 30 s in a run of 20 s"),
        ('time,host,a\n1,0,"x', "which is not CSV in UTF-8"),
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


def test_a_log_with_events_that_nodes_would_reject_is_refused(tmp_path):
    with pytest.raises(WorkloadError, match=r"workload\.log: .*\(at 1 s\)"):
        logged(tmp_path, f"time,host,{'a' * 300}\n1,0,1\n")
    with pytest.raises(ScenarioError, match=r'workload.log: found "none.csv", which cannot be read'):
        (tmp_path / "y.toml").write_text(f"[run]\nduration = 20\n{HOSTS}[workload]\nlog = 'none.csv'\n")
        topologies.load(tmp_path / "y.toml")


@pytest.mark.parametrize("header", ["time,host,w :text", "time :number, host : text ,w: text"])
def test_spaces_around_the_colon_of_a_heading_are_ignored(tmp_path, header):
    (path := tmp_path / "log.csv").write_text(f"{header}\n12,0,7\n")
    assert [row.event for row in publications.read(path, Naming(None, 1))] == [{"w": "7"}]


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
