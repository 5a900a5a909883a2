"""What the new broker of a device keeps while it fetches from the former ones (handoff.py)."""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.ids import NodeId
from roamcast.node.roaming.buffer import Entry
from roamcast.node.roaming.session import Session
from roamcast.node.routes import Route
from roamcast.node.routing.backlog import Backlog


class Holder:
    """One former broker, as the new one sees it."""

    __slots__ = ("broker", "bytes", "events", "footprint", "outcome", "serial", "session", "ticket")

    def __init__(self, broker: NodeId, session: int, ticket: bytes) -> None:
        self.broker = broker
        self.ticket = ticket
        self.session = session
        self.events: list[Entry] = []
        self.serial = 0  # of the next event; rejected ones count too
        self.bytes = self.footprint = 0
        self.outcome = ""  # fetched, unknown, abandoned; empty: not known yet


class Handoff:
    """What the new broker of a device is about."""

    def __init__(self, session: Session, now: float, pause: float) -> None:
        self.session = session
        self.began = now
        # the move as the device vouched for it; the session may go on to a later one meanwhile
        self.stop = wire.Stop(
            session.device, session.epoch, session.turn, 0, session.holders, session.signature, (), (), ()
        )
        self.holders = {node: Holder(node, held, session.tickets[node]) for node, held, _ in session.holders}
        self.requests: dict[int, list[Route]] = {}  # the STOPs so far, by number: their ways; none for the whole tree
        self.disputed = False  # a broker that the device did not name knows another one by its id
        self.asked_all = False  # a STOP went through the whole tree
        self.pause = pause  # s until the next
        self.merges = Backlog()  # of fetched events into the session

    @property
    def open(self) -> list[Holder]:
        return [holder for holder in self.holders.values() if not holder.outcome]

    def expects(self, message: wire.Handed) -> bool:
        """Whether it answers one of our STOPs. If that took certain ways, it must have come back along one of them."""
        ways, back = self.requests.get(message.request), message.route[::-1]
        return ways is not None and (not ways or any(way[: len(back)] == back for way in ways))

    def give_up(self) -> None:
        """Its timers still hold it for a while, and no limit would count its events."""
        self.merges = Backlog()
        for holder in self.holders.values():
            holder.events = []
