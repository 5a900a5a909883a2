"""Desk replay: contact schedules, and the measurement of the skew."""

import math
from itertools import permutations

import pytest

from roamcast.analysis.io.run import read
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.map import read_trajectories
from roamcast.cli.main import main
from roamcast.emulation.clocks.alignment import DATAGRAMS, Clock, Observations
from roamcast.extensions.deployment import desk
from roamcast.extensions.deployment.collect import collect
from roamcast.extensions.deployment.desk import DeskError
from roamcast.extensions.deployment.desk import schedules as schedules_of
from roamcast.node.host import DaemonError, schedule
from tests.support.inputs import walks
from tests.support.inputs.field_logs import node_records, record, with_records, write, written

NODES = [10, 11, 12, 13, 14, 15]


def test_a_node_hears_the_senders_whose_range_covers_it_unless_the_link_is_cut(tmp_path):
    cut = [{"at": 20.0, "link": [0, 1], "action": "cut"}]
    scenario = walks.scenario(tmp_path, {"hosts.0.range": 600, "faults": cut})
    schedules = schedules_of(scenario, NODES)
    movement = scenario.movement()
    for t in range(-5, 100, 3):
        at = movement.positions(min(max(t, 0), 90))
        for a, b in permutations(range(6), 2):
            in_range = math.dist(at[a], at[b]) <= (150 if a else 600) and not (t >= 20 and {a, b} == {0, 1})
            assert schedules[NODES[b]].hears(NODES[a], t) == in_range
    assert not schedules[10].hears(99, 0)

    path = tmp_path / "schedule.json"
    assert schedule.read(path) is None
    path.write_text(schedules[11].to_json(1234.5))
    assert schedule.read(path) == (schedules[11], 1234.5)
    with pytest.raises(DaemonError, match="not a contact schedule"):
        schedule.read(tmp_path / "park.toml")


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("hosts", {"count": 7}),
        ("radio.model", "log_distance"),
        ("radio.loss", 0.1),
        ("faults", [{"at": 1.0, "host": 0, "action": "crash"}]),
    ],
)
def test_a_scenario_that_a_schedule_cannot_express_is_refused(tmp_path, key, value):
    with pytest.raises(DeskError, match=f"^{key}: "):
        schedules_of(walks.scenario(tmp_path, {key: value}), NODES)


@pytest.mark.parametrize(
    ("start", "code", "message"),
    [
        (10.08, 0, "kept in step to 80.0 ± 5.2 ms"),
        (10.12, 3, "NOT VALID: node 1 followed the trace 120 ± 5 ms behind node 0"),
        (None, 3, "NOT VALID: node 1 ran without a contact schedule"),
    ],
)
def test_collect_reports_the_skew_and_clips_to_the_scenario_duration(tmp_path, capsys, start, code, message):
    def log(node, start):
        loaded = record(2, node, "schedule_loaded", start=start, duration=40.0, scenario_host=node)
        return with_records(node_records(node, 1 - node), *([loaded] if start else []))

    logs = write(tmp_path / "logs", n0=log(0, 10.0), n1=log(1, start))
    out = tmp_path / "desk"
    assert main(["fleet", "collect", "--no-analysis", str(logs), "--out", str(out)]) == code
    assert message in capsys.readouterr().out
    assert bool(read(out).invalid_because) == bool(code)
    records = written(out)[0]
    assert records[-1] == record(40, 0, "node_stopped", epoch=100)
    assert next(r["t"] for r in records if r.get("event") == "0.100.30") == pytest.approx(20, abs=0.1)


@pytest.mark.extended
def test_two_merges_before_the_start_are_not_mistaken_for_duplicated_lines(tmp_path):
    def log(node):
        loaded = record(2, node, "schedule_loaded", start=10.0, duration=40.0, scenario_host=node)
        merges = [
            record(t, node, "repair_started", reconfiguration_id=None, cause="merge") for t in (3, 4)
        ]  # both move to t = 0
        return with_records(node_records(node, 1 - node), loaded, *merges)

    result = collect([write(tmp_path / "logs", n0=log(0), n1=log(1))], tmp_path / "desk")
    assert "duplicate-lines" not in {item.code for item in analyse_run(result.path).diagnostics}


def test_drift_counts_although_the_nodes_started_together():
    clocks = {(node, 1): Clock((0.0, 3600.0), (0.0, 0.15 * node), DATAGRAMS, 0.001) for node in (0, 1)}
    loaded = {name: {"start": 0.0, "duration": 3600.0, "scenario_host": name[0]} for name in clocks}
    result = desk.evaluate(loaded, clocks, dict.fromkeys(clocks, Observations(0.0, 3600.0)))
    assert result.skew == pytest.approx(0.15)
    assert result.invalid_because


def test_the_median_start_counts_and_the_two_worst_clocks_give_the_uncertainty():
    starts = {3: 110.0, 5: 110.02, 8: 110.05, 9: 110.02}  # in run time
    errors = {3: 0.004, 5: 0.001, 8: 0.002, 9: math.nan}
    clocks = {(node, 1): Clock((0.0,), (-100.0 * node,), DATAGRAMS, error) for node, error in errors.items()}
    loaded = {
        (node, 1): {"start": start + 100 * node, "duration": 40.0, "scenario_host": host}
        for host, (node, start) in enumerate(starts.items())
    }
    result = desk.evaluate(loaded, clocks, dict.fromkeys(clocks, Observations(0.0, 2000.0)))
    assert (result.span.offset, result.span.duration) == pytest.approx((110.02, 40))
    assert result.hosts == {3: 0, 5: 1, 8: 2, 9: 3}
    assert result.fidelity() == {
        "desk": {"skew_ms": 50, "uncertainty_ms": 6, "limit_ms": 100},
        "valid": False,
        "invalid_because": ["too few datagrams of node 9 were heard to measure the skew"],
    }
    with pytest.raises(DeskError, match="did not run during their contact schedule"):
        desk.evaluate(loaded, clocks, dict.fromkeys(clocks, Observations(0.0, 300.0)))


def test_the_uncertainty_counts_towards_the_limit_of_the_skew():
    clocks = {(node, 1): Clock((0.0,), (0.09 * node,), DATAGRAMS, 0.006) for node in (0, 1)}
    loaded = {name: {"start": 5.0, "duration": 40.0, "scenario_host": name[0]} for name in clocks}
    result = desk.evaluate(loaded, clocks, dict.fromkeys(clocks, Observations(0.0, 60.0)))
    assert result.invalid_because == ["node 1 followed the trace 90 ± 12 ms behind node 0, and the limit is 100 ms"]


def test_each_node_is_on_the_map_where_its_host_of_the_scenario_was(tmp_path):
    def log(node):
        loaded = record(2, node, "schedule_loaded", start=3.0, duration=20.0, scenario_host=2 - node)
        return with_records(node_records(node, 1 - node, until=10), loaded)

    scenario = walks.scenario(tmp_path, text="[run]\nduration = 20\n[mobility]\npositions = [[0, 0], [50, 20], [7, 9]]")
    result = collect([write(tmp_path / "logs", n0=log(0), n1=log(1))], tmp_path / "desk", scenario=scenario)
    paths, _ = read_trajectories(read(result.path))
    assert (result.located, [tuple(path.held(5))[:2] for path in paths]) == ([0, 1], [(7, 9), (50, 20)])
