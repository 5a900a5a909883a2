"""Hosts that are absent in the movement are down, in the simulator, in namespaces and in the analysis."""

import math
import tomllib
from pathlib import Path

import pytest

from roamcast import mobility, topologies
from roamcast.analysis.io import run as analysed
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.analysis.report.map import playback_data
from roamcast.analysis.report.run_details import headline
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from tests.support import netns, runs
from tests.support.runs import times

LIVES = [None, [10, 30, 40, math.inf], [0, 25], [70, 80]]  # s: always, twice, leaves early, after the run


def clique_scenario(folder: Path, presence: list, **tables) -> topologies.Scenario:
    """A scenario whose hosts are all in range while they are present."""
    ways = [mobility.Trajectory([0], [[20 * host, 5]], own) for host, own in enumerate(presence)]
    mobility.write(mobility.Movement(list(map(str, range(len(ways)))), ways, 100), folder / "t.movements")
    run = {"duration": 60, "grace": 5, "deadline": 2, "capture": False}
    return topologies.build({"run": run, "mobility": {"trace": "t.movements"}} | tables, folder / "s.toml")


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("roam", [[], [1, 3]], ids=["brokers", "devices"])
def test_events_are_expected_only_at_hosts_that_are_present(tmp_path, roam):
    publish = [{"hosts": [0], "at": 0.9, "every": 1, "event": {"a": 1}}]  # by 25.9, devices have left host 2
    scenario = clique_scenario(
        tmp_path, LIVES, workload={"roam": roam, "subscribe": [{"filter": "a = 1"}], "publish": publish}
    )
    path = runner.run(scenario, tmp_path / "run")
    assert [times(path, host, "node_started", "node_stopped") for host in range(4)] == [[0], [10, 30, 40], [0, 25], []]
    assert times(path, 1, "subscribed") == [10, 40]
    assert runs.manifest(path)["never_up"] == [3]
    found = analyse_run(analysed.read(path))
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    for numbers in (
        found.numbers,
        collector.metrics(),
    ):  # published at 15-28 and 45-58 s for host 1, at 5-23 s for host 2
        assert numbers["expected"] == numbers["delivered"] == 13 + 13 + 18
        assert numbers["bound"] == 1
        assert numbers["availability"] == 1
        assert numbers["bytes"] / numbers["bytes_per_host_second"] == pytest.approx(58 + 38 + 25)  # until 58 s
    assert "· trace t.movements ·" in headline(found.run)
    assert not [note for note in found.notes if "record" in note]


def test_availability_counts_a_crash_only_while_the_host_is_present(tmp_path):
    run = {"duration": 60, "deadline": 2, "window": [5, 55]}
    faults = [{"at": 20, "host": 1, "action": "crash"}, {"at": 35, "host": 1, "action": "start"}]
    scenario = clique_scenario(tmp_path, LIVES, run=run, faults=faults)
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    present = 50 + (20 + 15) + 20
    assert collector.metrics()["availability"] == pytest.approx((present - 10) / present)


def test_a_host_publishes_as_it_arrives_but_not_as_it_leaves(tmp_path):
    publish = [{"hosts": [1], "at": at, "event": {"a": 1}} for at in (5, 10, 30, 40)]
    scenario = clique_scenario(tmp_path, LIVES, workload={"publish": publish})
    assert times(runner.run(scenario, tmp_path / "run"), 1, "published") == [10, 40]


def test_faults_combine_with_absence_and_the_run_can_be_repeated(tmp_path):
    faults = [{"at": 20, "host": 1, "action": "crash"}, {"at": 35, "host": 1, "action": "start"}]
    path = runner.run(clique_scenario(tmp_path, LIVES, faults=faults), tmp_path / "run")
    assert times(path, 1, "host_up", "host_down") == [10, 20, 40]
    assert min(t for t in times(path, 0, "neighbor_down") if t >= 25) > 25.1  # host 2 left without a goodbye
    assert runs.contents(runs.run(path / "scenario.toml", tmp_path / "again")) == runs.contents(path)


@pytest.mark.extended
@pytest.mark.parametrize(("dimensions", "meet"), [(3, False), (2, True)])
def test_presence_from_3d_gps_tracks_applies_to_the_run_its_rerun_and_its_map(tmp_path, dimensions, meet):
    point = '<trkpt lat="50.000{0:02}" lon="7"><ele>{1}</ele><time>2024-01-01T00:00:{0:02}Z</time></trkpt>'
    tracks = "".join(
        f"<trk><trkseg>{point.format(begin, height)}{point.format(end, height + 1)}</trkseg></trk>"
        for begin, end, height in ((0, 50, 10), (5, 15, 900), (40, 50, 10))
    )
    (tmp_path / "walk.gpx").write_text(f"<gpx>{tracks}</gpx>\n")
    trace = {"trace": "walk.gpx", "time_zero": "first", "absent": "down", "dimensions": dimensions}
    scenario = topologies.build({"run": {"duration": 30, "capture": False}, "mobility": trace}, tmp_path / "s.toml")
    path = runner.run(scenario, tmp_path / "run")
    assert times(path, 1, "host_up", "host_down") == pytest.approx([5, 15])
    assert bool(times(path, 0, "neighbor_up")) == meet
    assert runs.contents(runs.run(path / "scenario.toml", tmp_path / "again")) == runs.contents(path)
    assert playback_data(analyse_run(analysed.read(path))).data["presence"] == [None, [[500, 1500]], []]


@pytest.mark.expensive
class TestInNamespaces:
    pytestmark = netns.NETNS_MARKS

    def test_processes_run_only_while_their_host_is_present(self, tmp_path):
        run = tomllib.loads(netns.CHAIN)["run"] | {"duration": 4}
        hosts = {"command": ["sh", "-c", "echo $$; exec sleep 60"], "node": True}
        presence = [None, [1, 2, 3, math.inf], [0, 2, 2.0001, 2.0002], [70, 80]]  # 2 is back before its node has ended
        path = runner.run(clique_scenario(tmp_path, presence, run=run, hosts=hosts), tmp_path / "run")
        assert [len(times(path, host, "node_started", "node_stopped")) for host in range(4)] == [1, 3, 2, 0]
        assert all(t >= due - 0.01 for t, due in zip(times(path, 1, "node_started", "node_stopped"), (1, 2, 3)))
        assert len(set((path / "programs" / "1.log").read_text().split())) == 2
        assert not (path / "programs" / "3.log").exists()
        assert runs.manifest(path)["fidelity"]["valid"]
        assert not analysed.read(path).missing_hosts
