"""Simulated walks: the logs that field nodes would have written, from a run whose true contacts are known."""

from functools import partial
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from roamcast import topologies
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.sim.world import ScenarioSimulation
from roamcast.node.broker.broker import Broker
from roamcast.node.host.contacts import ContactRecorder
from roamcast.node.roaming_node import RoamingNode
from tests.support.inputs.field_logs import WALK, record, write

PARK = """
[run]
duration = 90
[hosts]
count = 6
[mobility]
model = "random_waypoint"
area = [400, 400]
speed = [4, 8]
[[workload.subscribe]]
filter = 'kind = "walk"'
[[workload.publish]]
every = 2
payload = 40
event = { kind = "walk", time = 5, host = "a sensor" }
"""


def scenario(folder: Path, overrides: dict | None = None, text: str = PARK) -> topologies.Scenario:
    (folder / "park.toml").write_text(text)
    return topologies.load(folder / "park.toml", overrides or {})


class _FieldBroker(Broker):
    def __init__(self, node, epoch, config, env, *rest, **options):
        super().__init__(node, epoch, config, env, *rest, **options)
        broker = SimpleNamespace(datagram_received=self.datagram_received, is_established=self.is_established)
        self.datagram_received = ContactRecorder(broker, self.neighbors, env, config).datagram_received


class _FieldDevice(RoamingNode):
    def __init__(self, node, epoch, config, env, *rest):
        super().__init__(node, epoch, config, env, *rest)
        device = SimpleNamespace(datagram_received=self.datagram_received, is_established=self.is_established)
        self.datagram_received = ContactRecorder(device, self.brokers, env, config).datagram_received


def write_logs(walk: topologies.Scenario, folder: Path, clients: dict[int, str] | None = None) -> Path:
    """Simulate a scenario, and return the folder with its nodes' logs. `clients` renames the nodes' clients."""
    clock = Clock()
    logs = {f"n{node}": [] for node in range(len(walk.names))}

    def add(node: int, kind: str, /, **fields: object) -> None:
        if "client" in fields and node in (clients or {}):
            fields["client"] = clients[node]
        logs[f"n{node}"].append(record(clock.now(), node, kind, **fields))
        if kind == "node_started":
            add(node, "machine_clock", machine="simulator", monotonic_start=0.0)
            add(node, "clock", unix_time=WALK + clock.now())

    recorders = SimpleNamespace(
        world_records=lambda: lambda kind, **fields: None, node_records=partial(partial, add), flush=lambda: None
    )
    with mock.patch("roamcast.emulation.roaming_clients.RoamingNode", _FieldDevice):
        simulated = ScenarioSimulation(walk, walk.movement(), recorders, clock, make_broker=_FieldBroker)
        clock.run(walk.run.duration)
    for broker in filter(None, simulated.simulation.brokers):
        broker.stop()
    return write(folder, **logs)
