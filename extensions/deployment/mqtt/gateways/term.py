"""The active gateway's decisions about the server's messages, during one connection. No I/O; times are in seconds."""

from collections.abc import Iterable

from roamcast.extensions.deployment.mqtt.gateways.journal import Journal, Stored
from roamcast.extensions.deployment.mqtt.gateways.numbering import NO_NUMBER, Number
from roamcast.extensions.deployment.mqtt.gateways.records import Membership
from roamcast.extensions.deployment.mqtt.gateways.runs import Runs
from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.extensions.deployment.mqtt.presence import Heartbeat


class Term:
    """Continues the `stored` journal under the term of `membership`. For `heard`, see `Runs`.

    Attributes:
        copies: The messages for the mesh that precede the term's own.
        overtaken_by: A later term of which a bridge has had messages, or 0. The server has then forgotten that term,
            and this one's messages would count as late.
    """

    def __init__(self, node: int, server: int, membership: Membership, stored: Stored, heard: Number | None) -> None:
        self.server = server
        self.number = membership.term
        self.overtaken_by = 0
        self.journal = Journal(server, node, self.number, stored)
        self._runs = Runs(server, node, membership.since or 0, stored.head.last if heard is None else heard)
        self.copies = self._runs.replay(stored, with_values=False)
        self._receipts: dict[int, Number] = {}  # by node

    def expect(self, nodes: Iterable[int]) -> None:
        """Keep the journal for the bridges of these nodes, which may be away."""
        for node in nodes:
            self._receipts.setdefault(node, NO_NUMBER)

    def numbered(self, message: Message) -> Message:
        """Return a message for the mesh with the next number."""
        run = self.journal.next_run()
        self._runs.add(run)
        return message._replace(run=run)

    def on_heartbeat(self, heartbeat: Heartbeat) -> None:
        if heartbeat.server != self.server:
            receipt = self._receipts[heartbeat.node] = heartbeat.receipts.get(self.server, NO_NUMBER)
            if receipt.term > self.number:
                self.overtaken_by = max(self.overtaken_by, receipt.term)

    def take_records(self, now: float) -> list[Message]:
        """Return the records that trim the journal."""
        return self.journal.trim(min(self._receipts.values(), default=self.journal.head.last), now)

    def take_mark(self, now: float) -> list[Message]:
        return self._runs.take_mark(now)
