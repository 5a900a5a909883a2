"""Turns a scenario's workload into the calls that device/player.py makes on one device.

The simulator's own driver draws the calls, so a fleet and a simulation publish the same events at the same times.
"""

from collections.abc import Mapping
from functools import partialmethod
from types import SimpleNamespace

import cbor2

from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.driver import Driver
from roamcast.node.filters.location.geometry import Position
from roamcast.node.wire.options import NO_OPTIONS, EventOptions
from roamcast.topologies import Scenario


def encode(scenario: Scenario, host: int, follows_movement: bool = False) -> bytes:
    """Return a CBOR sequence of [time in s, method of `Client`, keyword arguments], ordered by time.

    With `follows_movement`, a workload with areas gets its positions from the scenario's movement.
    """
    clock = Clock()
    run = scenario.run
    recorder = _Recorder(clock)
    Driver(
        clock,
        scenario.workload,
        len(scenario.names),
        run.seed,
        run.duration,
        lambda _: recorder,
        only=[host],
        log=scenario.logged_publications(),
        advertise=scenario.node.advertisements == "on",
        trajectories=scenario.movement().trajectories if follows_movement else (),
    )
    clock.run(run.duration)
    return bytes(recorder.calls)


class _Recorder:
    """Stands in for a broker."""

    def __init__(self, clock: Clock) -> None:
        self.calls = bytearray()
        self.clients = SimpleNamespace(locator=SimpleNamespace(point=None))
        self._clock = clock

    def set_position(self, position: Position) -> None:
        self.clients.locator.point = position.x, position.y
        self._add("set_position", x=position.x, y=position.y)

    def publish(
        self, client: str, attributes: Mapping[str, object], payload: bytes, options: EventOptions = NO_OPTIONS
    ) -> None:
        given = {name: value for name, value in options._asdict().items() if value}
        self._add("publish", attributes=attributes, payload=len(payload), **given)  # the device draws the bytes

    def _add(self, method: str, **arguments: object) -> None:
        self.calls += cbor2.dumps([self._clock.now(), method, arguments])

    def _add_filter(self, method: str, client: str, filter: object) -> None:
        self._add(method, filter=str(filter))

    def unsubscribe(self, client: str, filter: object) -> None:
        # As in every world, the analysis counts a delivery after the end of its subscription as unwanted.
        self._add("unsubscribe", filter=str(filter), discard=True)

    subscribe = partialmethod(_add_filter, "subscribe")
    advertise = partialmethod(_add_filter, "advertise")
    unadvertise = partialmethod(_add_filter, "unadvertise")
