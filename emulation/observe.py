"""Simulate a scenario without a run directory, and pass each record to a listener. Used by sweeps."""

from collections.abc import Callable
from typing import Any

from roamcast.emulation.runner import check
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.base import WorldError
from roamcast.emulation.worlds.sim.garbage_collection import manual_gc
from roamcast.emulation.worlds.sim.involvement import Involvement
from roamcast.emulation.worlds.sim.plugin_errors import locate_plugin_errors
from roamcast.emulation.worlds.sim.world import ScenarioSimulation
from roamcast.node.broker.broker import Broker
from roamcast.topologies import Scenario

# t (s, to the microsecond), node (-1: the world), kind, fields
type Listener = Callable[[float, int, str, dict[str, Any]], None]


def observe(scenario: Scenario, listener: Listener, involvement: Involvement | None = None) -> None:
    """Run a scenario in virtual time. The records equal those of a run with a directory, except for single frames.

    `involvement` tracks the brokers affected by each tree change. Raises WorkloadError, TraceError or TooDense.
    """
    check(scenario)
    if scenario.imported is not None:
        raise WorldError("imported: such a scenario simulates nothing, and is measured only in a run directory")
    clock = Clock()
    make = Broker if involvement is None else involvement.broker
    with manual_gc():
        simulated = ScenarioSimulation(
            scenario, scenario.movement(), _ListenerRecorders(clock, listener), clock, make_broker=make
        )
        with locate_plugin_errors(scenario, simulated.simulation):
            clock.run(scenario.run.duration)
        simulated.flush_records()
        del simulated, clock


class _ListenerRecorders:
    """Recorders that forward to a listener."""

    def __init__(self, clock: Clock, listener: Listener) -> None:
        self._clock = clock
        self._listener = listener

    def world_records(self) -> Callable[..., None]:
        return self.node_records(-1)

    def node_records(self, node: int) -> Callable[..., None]:
        def record(kind: str, **fields: object) -> None:
            self._listener(round(self._clock.time, 6), node, kind, fields)

        return record

    def flush(self) -> None:
        """There is nothing to write."""
