"""What the new broker of a device keeps while it fetches from the former ones (handoff.py)."""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.roaming.buffer import Entry
from roamcast.node.roaming.session import Session
from roamcast.node.types import NodeId


class Holder:
    """One former broker, as the new one sees it."""

    __slots__ = ("broker", "bytes", "events", "outcome", "serial", "session")

    def __init__(self, broker: NodeId, session: int) -> None:
        self.broker = broker
        self.session = session
        self.events: list[Entry] = []
        self.serial = 0  # of the next event; rejected ones count too
        self.bytes = 0
        self.outcome = ""  # fetched, unknown, abandoned; empty: not known yet


class Handoff:
    """What the new broker of a device is about."""

    def __init__(self, session: Session, now: float, pause: float) -> None:
        self.session = session
        self.began = now
        # the move as the device announced it; the session may go on to a later one meanwhile
        self.stop = wire.Stop(session.device, session.epoch, session.turn, 0, session.token, session.holders, (), ())
        self.holders = {node: Holder(node, held) for node, held, _ in session.holders}
        self.requests: list[int] = []  # the numbers of the STOPs so far
        self.asked_all = False  # a STOP went through the whole tree
        self.pause = pause  # s until the next

    @property
    def open(self) -> list[Holder]:
        return [holder for holder in self.holders.values() if not holder.outcome]

    def give_up(self) -> None:
        """Its timers still hold it for a while, and no limit would count its events."""
        for holder in self.holders.values():
            holder.events = []
