"""What a scenario's settings do to a simulated run and its directory."""

import pytest

from roamcast.emulation import runner
from roamcast.emulation.capture import pcap
from roamcast.emulation.observe import observe
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.sim import world
from roamcast.node.roaming_node import RoamingNode
from tests.support import runs
from tests.support.inputs.scenarios import chain, flow

SHORT = {"run.duration": 4, "run.window": [1.25, 2.75], "run.deadline": 1, "node.strategy": "flood"}


class NoRecords:
    def world_records(self):
        return lambda kind, **fields: None

    def node_records(self, node):
        return self.world_records()


def test_progress_and_the_manifest_count_publications_and_the_deliveries_to_others(tmp_path):
    reports = []
    scenario = chain(SHORT | flow(at=1.5, every=1) | {"run.capture": True, "run.journal": True})
    run = runner.run(scenario, tmp_path / "run", reports.append)

    assert [report[:4] for report in reports] == [(0, 4, 0, 0), (1, 4, 0, 0), (2, 4, 1, 2), (3, 4, 2, 4)]
    manifest = runs.manifest(run)
    assert manifest["workload"] == {"published": 3, "delivered": 6}
    traffic = runs.of_kind(run, "radio_traffic")
    assert [record["t"] for record in traffic] == [1, 2, 3, 4]
    assert manifest["fidelity"]["receptions"] == sum(record["receptions"] for record in traffic)
    assert [record["t"] for record in runs.of_kind(run, "radio_time") if record["host"] == 0] == [1.25, 2.75, 4]
    assert 2.75 in runs.times(run, 0, "traffic")  # so that no record lies partly within the window
    (nanoseconds, _), *_ = pcap.read(run / "captures/0.pcap")
    assert nanoseconds / 1e9 - manifest["epoch"] == pytest.approx(1.5, abs=0.05)
    assert all((run / f"journals/{host}.journal").stat().st_size for host in range(3))


def test_each_host_has_its_own_settings_range_and_role():
    overrides = {"hosts.1.node.hello_interval": 0.7, "hosts.0.range": 250, "workload.roam": [2], "run.seed": 9}
    scenario = chain(overrides)
    clock = Clock()
    simulation = world.ScenarioSimulation(scenario, scenario.movement(), NoRecords(), clock).simulation
    clock.run(0.001)

    intervals = [node.config.hello_interval for node in simulation.brokers[:2]]
    assert intervals == [scenario.node.hello_interval, 0.7]
    assert [isinstance(node, RoamingNode) for node in simulation.brokers] == [False, False, True]
    assert (sorted(simulation.medium.neighborhood.of[0]), simulation.medium.neighborhood.of[2]) == ([1, 2], (1,))
    assert simulation.seed == 9


def test_a_late_start_a_cut_and_an_empty_battery_change_the_links_at_their_times():
    faults = [{"at": 1, "action": "start", "host": 2}, {"at": 2, "action": "cut", "link": [2, 1]}]
    powers = {f"radio.{state}_consumption": 1.0 for state in ("tx", "rx", "idle")}
    records = []
    observe(chain(SHORT | powers | {"faults": faults, "hosts.0.battery": 3}), lambda *record: records.append(record))

    changes = [(round(t, 2), kind, fields["to"]) for t, _, kind, fields in records if fields.get("from") == 1]
    assert changes == [(0, "radio_up", 0), (1, "radio_up", 2), (2, "radio_down", 2), (3, "radio_down", 0)]
    ends = [(node, kind, fields) for _, node, kind, fields in records if kind in ("battery_empty", "host_down")]
    assert ends == [(-1, "battery_empty", {"host": 0}), (-1, "host_down", {"host": 0, "cause": "crash"})]
    assert records[-1][:3] == (4, -1, "radio_time")
