"""A medium with a few hosts that logs all receptions and records."""

from __future__ import annotations

import math

from roamcast.emulation.radio.frame import Frame
from roamcast.emulation.radio.medium import Medium
from roamcast.emulation.scheduler import Clock
from roamcast.mobility import LinkTable, Movement, Trajectory
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio, TwoRayGroundRadio, UnitDiskRadio

MODELS = {"unit_disk": UnitDiskRadio, "log_distance": LogDistanceRadio, "two_ray_ground": TwoRayGroundRadio}


def standing(*points: tuple[float, float], duration: float = 1000.0) -> Movement:
    """Return stationary hosts."""
    return Movement([f"h{i}" for i in range(len(points))], [Trajectory([0.0], [point]) for point in points], duration)


def line(count: int, step: float = 100.0) -> Movement:
    """Hosts on a line, `step` meters apart."""
    return standing(*((step * i, 0.0) for i in range(count)))


def with_losses(movement: Movement, links) -> Movement:
    """Return the movement with a fixed loss for each (sender, receiver, loss)."""
    rows = [(0.0, a, b, 1 - loss, math.nan) for a, b, loss in links]
    return movement.replace(link_table=LinkTable(rows)) if rows else movement


class Air:
    """`got`: (time, receiver, sender, payload) in order; `records`: (time, kind, fields)."""

    def __init__(
        self,
        movement: Movement,
        seed: int = 1,
        model: str = "unit_disk",
        capture=None,
        end: float | None = None,
        tried=None,
        done=None,
        overrides=(),
        **radio,
    ) -> None:
        self.clock = Clock()
        self.got: list[tuple[float, int, int, bytes]] = []
        self.records: list[tuple[float, str, dict]] = []
        movement = with_losses(movement, radio.pop("links", ()))
        table = MODELS[model](**radio)
        self.medium = Medium(
            self.clock,
            movement,
            table,
            seed,
            self._deliver,
            self._record,
            overrides=dict(overrides),
            end=end,
            capture=capture,
            tried=tried,
            done=done,
        )

    def at(self, time: float, sender: int, to: int | None, payload: bytes = b"x" * 100) -> None:
        self.clock.call_at(time, lambda: self.medium.transmit(sender, to, payload))

    def run(self, until: float = 10.0) -> Air:
        self.clock.run(until)
        return self

    def links(self) -> set[tuple[int, int]]:
        """Return the directed links that currently exist according to the records."""
        found = set()
        for _, kind, fields in self.records:
            if kind == "radio_up":
                found.add((fields["from"], fields["to"]))
            elif kind == "radio_down":
                found.remove((fields["from"], fields["to"]))
        return found

    def _deliver(self, receiver: int, frame: Frame) -> None:
        self.got.append((self.clock.now(), receiver, frame.sender, frame.payload))

    def _record(self, kind: str, **fields) -> None:
        self.records.append((self.clock.now(), kind, fields))
