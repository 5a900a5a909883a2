"""How far any gateway has forwarded each publisher's log to the server. No I/O.

A cursor is shared only once the server has its events, so any of them is safe to continue from, and the furthest one
repeats the least. The events that a relay passes on may also reach the active gateway through the mesh.
"""

from collections.abc import Mapping

from roamcast.extensions.deployment.mqtt.gateways.numbering import Verdict
from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.node.client.checkpoint import MAX_CURSORS
from roamcast.node.layers.durable.cursor import MAX_SEQUENCE, Cursor, LogPosition
from roamcast.node.util.containers import BoundedDict, SeenSet

CURSORS = "$roamcast/gateways/cursor/"  # followed by a publisher; holds the writer's node and its cursor
MAX_RECENT = 16_384  # events that are recognized without a cursor, such as those with QoS 0


def _is_behind(one: Cursor, other: Cursor) -> bool:
    if one.position is None or other.position is None:
        return one.position is None and other.position is not None
    if other.is_in(one.position.epoch):
        return one.position < other.position
    return other.is_handled(LogPosition(one.position.epoch, MAX_SEQUENCE))


class SharedCursors:
    """The furthest known cursors."""

    def __init__(self, node: int) -> None:
        self._node = node
        self._furthest: BoundedDict[int, Cursor] = BoundedDict(MAX_CURSORS)
        self._own: dict[int, str] = {}  # the latest of this gateway's checkpoint
        self._at_server: dict[int, str] = {}
        self._unshared: set[int] = set()  # the publishers whose cursors may differ from the server's
        self._recent: SeenSet[str] = SeenSet(MAX_RECENT)  # the ids of forwarded events
        self._highest: BoundedDict[tuple[int, int], int] = BoundedDict(MAX_CURSORS)  # of those, by publisher and epoch

    def on_record(self, record: Message) -> None:
        """Note a message below CURSORS."""
        if text := record.payload.decode(errors="replace").partition(" ")[2]:
            self._at_server[self.add(text)] = text

    def add(self, text: str) -> int:
        """Note a cursor whose events the server has, and return its publisher. Raises ValueError."""
        cursor = Cursor.decode(text)
        known = self._furthest.get(cursor.publisher)
        if known is None or not _is_behind(cursor, known):
            self._furthest.put(cursor.publisher, cursor)
        self._unshared.add(cursor.publisher)
        return cursor.publisher

    def add_own(self, cursors: Mapping[int, str]) -> None:
        """Note the cursors of this gateway's checkpoint."""
        for publisher, text in cursors.items():
            if self._own.get(publisher) != text:
                self._own[publisher] = text
                self.add(text)

    def texts(self) -> dict[int, str]:
        """Return the cursors from which to continue, by publisher."""
        return {publisher: cursor.encode() for publisher, cursor in self._furthest.items()}

    def take_records(self) -> list[Message]:
        """Return the records that the server lacks."""
        records = []
        for publisher in sorted(self._unshared & self._furthest.keys()):
            text = self._furthest[publisher].encode()
            if self._at_server.get(publisher) != text:
                self._at_server[publisher] = text
                records.append(Message(f"{CURSORS}{publisher}", f"{self._node} {text}".encode(), retain=True))
        self._unshared.clear()
        return records

    def on_event(self, event_id: str, is_logged: bool) -> Verdict:
        """Note an event that is about to be forwarded. A cursor also passes over events that are not logged."""
        if not self._recent.add_if_new(event_id):
            return Verdict.DUPLICATE
        if not is_logged:
            return Verdict.IN_ORDER
        publisher, epoch, sequence = map(int, event_id.split("."))
        position = LogPosition(epoch, sequence)
        cursor = self._furthest.get(publisher) or Cursor(publisher)
        if cursor.is_handled(position):
            return Verdict.DUPLICATE
        if cursor.is_overtaken(position) or sequence < self._highest.get((publisher, epoch), 0):
            return Verdict.LATE
        self._highest.put((publisher, epoch), sequence)
        return Verdict.IN_ORDER
