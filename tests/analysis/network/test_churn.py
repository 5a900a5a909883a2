"""Runs with [churn] follow the drawn schedule, and their metrics match a recount from that schedule."""

import json
import math
import tomllib

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.cli.main import main
from roamcast.emulation import runner
from roamcast.topologies.scenario.inputs.churn import is_down
from tests.support import netns, runs

HOSTS = 5
START = 1.0
END = 18.0
GRACE = 0.5
DEADLINE = 2.0
CLIQUE = f"""
[run]
duration = {END + DEADLINE}
warm_up = {START}
grace = {GRACE}
deadline = {DEADLINE}
capture = false
seed = 3
[mobility]
positions = [[0, 0], [50, 0], [0, 50], [50, 50], [25, 25]]
[node]
preset = "published"  # stops at once, as the recount assumes
hello_interval = 0.2
leader_interval = 0.3
[[workload.subscribe]]
filter = "a exists"
at = 0
[[workload.publish]]
hosts = [0, 1]
at = 1.1
every = 0.5
event = {{ a = 1 }}
[churn]
uptime = 6
downtime = 3
crash_share = 0.5
hosts = [1, 2, 3, 4]
"""


def recount(directory, scenario) -> dict[str, float]:
    """Return the metrics from the schedule, the publications and the deliveries, without the analysis."""
    down = scenario.downtime()
    periods = [(host, *period) for host in down for period in down[host]]
    departures = [since for _, since, _ in periods if START < since < END]
    breaks = sum(not is_down(down, host, time) for time in departures for host in range(HOSTS))
    uptime = HOSTS * (END - START) - sum(max(0, min(until, END) - max(since, START)) for _, since, until in periods)
    assert any(since == 0 for _, since, _ in periods)
    assert len(departures) > 4
    arrivals = {(r["event"], r["node"]): r["t"] for r in reversed(runs.of_kind(directory, "delivered"))}
    everyone = []
    stayed_up = []
    for event in runs.of_kind(directory, "published"):
        time = event["t"]
        for host in set(range(HOSTS)) - {event["node"]}:
            if max(START, GRACE) <= time <= END:
                everyone.append(arrivals.get((event["event"], host), math.inf) <= time + DEADLINE)
                if not is_down(down, host, time - GRACE, time + DEADLINE):
                    stayed_up.append(everyone[-1])
    assert sum(stayed_up) < sum(everyone) < 0.9 * len(everyone)
    return {
        "host_churn": 60 * len(departures) / uptime,
        "link_churn": 60 * 2 * breaks / uptime,
        "availability": uptime / (HOSTS * (END - START)),
        "ratio": sum(stayed_up) / len(stayed_up),
        "ratio_all": sum(everyone) / len(everyone),
    }


@pytest.mark.extended
def test_measured_metrics_match_a_recount(tmp_path, capsys):
    path = runs.scenario_file(tmp_path, CLIQUE)
    scenario = topologies.load(path)
    expected = recount(runner.run(scenario, tmp_path / "run"), scenario)
    assert main(["run", str(path), "--measure", "--json"]) == 0
    metrics = json.loads(capsys.readouterr().out)["numbers"]
    assert {key: metrics[key] for key in expected} == pytest.approx(expected)


@pytest.mark.expensive
@pytest.mark.parametrize("world, tolerance", [("sim", 1e-6), pytest.param("netns", 0.1, marks=netns.NETNS_MARKS)])
def test_analysed_metrics_match_a_recount(tmp_path, world, tolerance):
    tables = tomllib.loads(CLIQUE + netns.LIMITS)
    tables["run"]["world"] = world
    scenario = topologies.build(tables)
    directory = runner.run(scenario, tmp_path / "run")
    departures = sorted((f.host, f.at) for f in scenario.all_faults() if f.action != "start" and 0 < f.at < END)
    recorded = sorted((r["host"], r["t"]) for r in runs.of_kind(directory, "host_down") if r["t"] < END)
    assert recorded == [(host, pytest.approx(time, abs=10 * tolerance)) for host, time in departures]
    expected = recount(directory, scenario)
    metrics = analyse_run(directory).numbers
    assert {key: metrics[key] for key in expected} == pytest.approx(expected, rel=tolerance)
