"""Anti-entropy for subscription tables: detects and repairs disagreement between the two ends of a link.

For each link, a beacon carries a digest of the announced filters and the channel position at which it holds. A peer
that has received exactly that much compares the digest with its table. On a mismatch it sends RESYNC, and gets a
SNAPSHOT of all filters, in order with SUB and UNSUB. Both messages are rate-limited, because a mismatch caused by a
full table persists.

Constant changes can prevent every comparison, so a link that stays unchecked for long requests a snapshot anyway.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Channels, Digest, LocalNode
from roamcast.node.core.routing.announcements.announced import WILDCARD, AnnouncedFilters
from roamcast.node.core.routing.table import FilterHash, SubscriptionTable, batches
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId, NodeId

MAX_DIGESTS: Final = 16  # in a HELLO
MIN_BACKOFF: Final = 5.0  # s between two requests over a link; doubles after each
MAX_BACKOFF: Final = 20.0  # s; recovery from an attack can take twice this
MAX_UNCHECKED_BEACONS: Final = 40  # intervals without a matching digest before a request; at least MAX_BACKOFF
ANY_POSITION: Final = 0xFFFFFFFF  # in a RESYNC that later changes do not invalidate
MIN_SNAPSHOT_INTERVAL: Final = 2.0  # s, per link
POSITION_TIMEOUT: Final = 5.0  # s after which a digest is compared although the positions differ


class _Snapshot:
    """A partly received snapshot. Each message adds its filters at once; only the last one removes entries."""

    def __init__(self) -> None:
        self.next_index = 0
        self.admitted: set[FilterHash] = set()  # in the table; the wildcard replaces filters that did not fit
        self.added = 0  # of these, the new ones


@dataclass(slots=True)
class _LinkState:
    link: LinkId
    neighbor: NodeId
    checked_at: float  # when a digest last agreed, or a snapshot was asked for
    position: int = 0  # channel position after the last message about filters received
    ahead: tuple[int, float] = 0, 0.0  # the latest position that a beacon lagged behind, and since when (s)
    behind: tuple[int, float] = -1, 0.0  # the latest position received that a beacon was ahead of, likewise
    request_after: float = 0.0
    backoff: float = MIN_BACKOFF
    reply_after: float = 0.0
    sent: int = 0  # channel position after the last snapshot sent
    snapshot: _Snapshot | None = None


class TableOwner(Protocol):
    """The operations that resynchronization needs from subscription forwarding."""

    @property
    def links(self) -> Mapping[LinkId, AnnouncedFilters]: ...
    def has_unconfirmed(self, link: LinkId) -> bool: ...
    def note_sent(self, link: LinkId) -> None: ...
    def add_snapshot_entries(self, link: LinkId, filters: Iterable[Filter]) -> int: ...
    def replace_entries(
        self, link: LinkId, filters: Sequence[Filter], admitted: Iterable[FilterHash]
    ) -> tuple[int, int]: ...


class Resync:
    """Compares digests, and requests, sends and applies snapshots."""

    def __init__(self, endpoint: LocalNode, channels: Channels, table: SubscriptionTable, routing: TableOwner) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._local = endpoint.local.node
        self._channels = channels
        self._table = table
        self._routing = routing
        self._max_unchecked = max(MAX_UNCHECKED_BEACONS * endpoint.config.hello_interval, MAX_BACKOFF)  # s
        self._links: dict[tuple[NodeId, NodeId, int], _LinkState] = {}  # by LinkId; a plain tuple is faster to make
        self._rotation: list[LinkId] = []  # the link that has waited longest for a beacon comes first

    def remove_link(self, link: LinkId) -> None:
        self._links.pop(link, None)

    def _state(self, link: LinkId) -> _LinkState:
        state = self._links.get(link)
        if state is None:
            state = self._links[link] = _LinkState(link, link.other_end(self._local), self._env.now())
        return state

    def changed(self, link: LinkId) -> None:
        """Note that a SUB or UNSUB was applied, which invalidates a partly received snapshot."""
        state = self._state(link)
        state.position = self._channels.received_position(link)
        state.snapshot = None

    def digests(self) -> list[Digest]:
        """Return the digests for the next beacon, and request snapshots on links unchecked for too long."""
        overdue = self._env.now() - self._max_unchecked
        digests: dict[LinkId, Digest] = {}
        for link, announced in list(self._routing.links.items()):
            state = self._state(link)
            if state.checked_at < overdue:
                self._request(link, ANY_POSITION)
            digests[link] = state.neighbor, link.link_token, announced.position, announced.digest
        if len(digests) <= MAX_DIGESTS:
            return list(digests.values())
        return [digests[link] for link in self._next_in_rotation()]

    def _next_in_rotation(self) -> list[LinkId]:
        """Return the links for the next beacon, round robin."""
        links = self._routing.links
        rotation = [link for link in dict.fromkeys((*self._rotation, *links)) if link in links]
        self._rotation = rotation[MAX_DIGESTS:] + rotation[:MAX_DIGESTS]
        return rotation[:MAX_DIGESTS]

    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        local = self._local
        for neighbor, link_token, position, digest in digests:
            if neighbor != local:
                continue
            state = self._links.get((node, local, link_token) if node < local else (local, node, link_token))
            link = LinkId.between(node, local, link_token) if state is None else state.link
            if link in self._routing.links:
                self._compare(link, state or self._state(link), position, digest)

    def _compare(self, link: LinkId, state: _LinkState, position: int, digest: bytes) -> None:
        if self._routing.has_unconfirmed(link):
            return  # the peer does not know the assumed entries yet
        if self._is_in_transit(link, state, position) or self._is_outdated(state, position):
            return
        if digest == self._table.digest(link):
            state.backoff = MIN_BACKOFF
            state.checked_at = self._env.now()
        elif self._env.now() >= state.request_after:
            self._request(link, position if state.backoff == MIN_BACKOFF else ANY_POSITION)

    def _request(self, link: LinkId, position: int) -> None:
        state = self._state(link)
        state.checked_at = self._env.now()
        state.request_after = state.checked_at + state.backoff
        state.backoff = min(2 * state.backoff, MAX_BACKOFF)
        self._channels.send([link], wire.Resync(position))

    def _is_in_transit(self, link: LinkId, state: _LinkState, position: int) -> bool:
        """Return whether the beacon is ahead of the channel. After a forged ACK, the channel never catches up."""
        received = self._channels.received_position(link)
        if position <= received:
            return False
        if state.behind[0] != received:
            state.behind = received, self._env.now()
        return self._env.now() - state.behind[1] < POSITION_TIMEOUT

    def _is_outdated(self, state: _LinkState, position: int) -> bool:
        """Return whether the beacon predates the last change. No beacon catches up with a forged change."""
        if position >= state.position:
            return False
        if state.ahead[0] != state.position:
            state.ahead = state.position, self._env.now()
        return self._env.now() - state.ahead[1] < POSITION_TIMEOUT

    def request_received(self, link: LinkId, message: wire.Resync) -> None:
        """Answer RESYNC with a snapshot, unless the request is outdated."""
        announced = self._routing.links.get(link)
        if announced is None or self._channels.acknowledged_position(link) < self._state(link).sent:
            return  # the last snapshot is still on its way
        if message.position in (announced.position, ANY_POSITION):  # otherwise the next beacon compares again
            self.reply(link)

    def reply(self, link: LinkId) -> None:
        """Send a snapshot, unless one was sent just now."""
        state = self._state(link)
        now = self._env.now()
        if now < state.reply_after:
            return
        state.reply_after = now + MIN_SNAPSHOT_INTERVAL
        self.send(link)

    def send(self, link: LinkId) -> None:
        """Send a snapshot of the link's announced filters, in parts."""
        sent = self._routing.links[link].as_sent()
        filters = [sent[key] for key in sorted(sent)]
        chunks = list(batches(filters)) or [()]
        for number, chunk in enumerate(chunks, 1):
            self._channels.send([link], wire.Snapshot(number - 1, number == len(chunks), chunk))
        self._state(link).sent = self._channels.sent_position(link)
        self._routing.note_sent(link)

    def snapshot_received(self, link: LinkId, message: wire.Snapshot) -> None:
        if link not in self._routing.links:
            self._endpoint.dropped("dead_link")
            return
        state = self._state(link)
        snapshot, state.snapshot = _Snapshot() if message.index == 0 else state.snapshot, None
        if snapshot is None or message.index != snapshot.next_index:  # a gap: wait for the next snapshot
            return
        snapshot.next_index += 1
        state.position = self._channels.received_position(link)
        if message.last:
            added, removed = self._routing.replace_entries(link, message.filters, snapshot.admitted)
            if added or snapshot.added or removed:
                self._env.record("table_resynced", link=str(link), added=snapshot.added + added, removed=removed)
        else:
            state.snapshot = snapshot
            snapshot.added += self._routing.add_snapshot_entries(link, message.filters)
            held = self._table.filters_of(link)
            snapshot.admitted.update(entry.hash if entry.hash in held else WILDCARD.hash for entry in message.filters)
