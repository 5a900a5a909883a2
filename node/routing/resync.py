"""The HELLO digest: finds that two ends of a link disagree about its filters, and heals it.

A beacon states, per link, the digest of what its sender told over the link and the position of
the channel at which that holds. Whoever has received exactly that much of the channel compares,
asks with RESYNC on a difference, and is answered by a SNAPSHOT of all filters in parts, in the
same FIFO channel as SUB and UNSUB. Both sides are limited in rate, because a difference that a
limit of the receiver makes (see node/capacity.py) does not go away.

A neighbor that keeps changing filters can prevent every comparison. So a link whose digest has not agreed for long
asks in any case, and only the first request of a series is void after a further change.

A snapshot's filters enter the table as they come, as those of a SUB would. Only the last part removes anything.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Protocol

from roamcast.node import wire
from roamcast.node.filters import Filter
from roamcast.node.interfaces import Channels, Digest, LocalNode
from roamcast.node.routing.announced import WILDCARD, AnnouncedFilters
from roamcast.node.routing.table import FilterHash, SubscriptionTable, batches
from roamcast.node.types import LinkId, NodeId

MAX_DIGESTS = 16  # in a HELLO
FIRST_PAUSE = 5.0  # s between two requests over a link, doubling ...
LAST_PAUSE = 20.0  # s ... up to this; a forger can stretch the pause, and healing then takes two of them
UNCONFIRMED = 40  # beacon intervals without an equal digest until a link asks anyway; LAST_PAUSE at least
ANY_POSITION = 0xFFFFFFFF  # in a RESYNC that no change makes void
ANSWER_PAUSE = 2.0  # s between two snapshots sent over a link
OVERTAKEN = 5.0  # s for which beacons may lag behind a change, or be ahead of a silent channel; then one is forged


class _Snapshot:
    """One that is under way."""

    def __init__(self) -> None:
        self.parts = 0  # that have come
        self.admitted: set[FilterHash] = set()  # in the table; the umbrella stands for those without room
        self.added = 0  # of these, the new ones


class _Link:
    __slots__ = ("position", "ahead", "behind", "checked_at", "ask_after", "pause", "answer_after", "sent", "snapshot")

    def __init__(self, now: float) -> None:
        self.position = 0  # of the channel, behind the last message about filters received
        self.ahead = 0, 0.0  # the latest position that a beacon lagged behind, and since when (s)
        self.behind = -1, 0.0  # the latest position received that a beacon was ahead of, likewise
        self.checked_at = now  # when a digest last agreed, or a snapshot was asked for
        self.ask_after = 0.0
        self.pause = FIRST_PAUSE
        self.answer_after = 0.0
        self.sent = 0  # position of the channel behind the last snapshot sent
        self.snapshot: _Snapshot | None = None


class Telling(Protocol):
    """The table's owner."""

    @property
    def links(self) -> Mapping[LinkId, AnnouncedFilters]: ...
    def has_unconfirmed(self, link: LinkId) -> bool: ...
    def note_sent(self, link: LinkId) -> None: ...
    def admit(self, link: LinkId, filters: Iterable[Filter]) -> int: ...
    def replace(self, link: LinkId, filters: Sequence[Filter], admitted: Iterable[FilterHash]) -> tuple[int, int]: ...


class Resync:
    """Per link: what is compared, asked and answered."""

    def __init__(self, endpoint: LocalNode, channels: Channels, table: SubscriptionTable, routing: Telling) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._local = endpoint.local.node
        self._channels = channels
        self._table = table
        self._routing = routing
        self._links: dict[LinkId, _Link] = {}
        self._turns: list[LinkId] = []  # for a place in a beacon, the longest waiting first

    def forget(self, link: LinkId) -> None:
        self._links.pop(link, None)

    def _state(self, link: LinkId) -> _Link:
        state = self._links.get(link)
        if state is None:
            state = self._links[link] = _Link(self._env.now())
        return state

    def changed(self, link: LinkId) -> None:
        """A SUB or UNSUB was applied: the comparison moves on, and a snapshot under way is void."""
        state = self._links.get(link) or self._state(link)
        state.position = self._channels.received_position(link)
        state.snapshot = None

    def digests(self) -> list[Digest]:
        """For the next beacon. Links that have gone unchecked for too long ask for a snapshot now."""
        told = self._routing.links
        overdue = self._env.now() - max(UNCONFIRMED * self._endpoint.config.hello_interval, LAST_PAUSE)
        for link in [link for link in told if self._state(link).checked_at < overdue]:
            self._ask(link, ANY_POSITION)
        links = told if len(told) <= MAX_DIGESTS else self._longest_waiting()
        return [
            (link.other_end(self._local), link.link_token, told[link].position, told[link].digest) for link in links
        ]

    def _longest_waiting(self) -> list[LinkId]:
        """New links queue at the back, so those that come and go cannot decide which is passed over."""
        links = self._routing.links
        turns = [link for link in dict.fromkeys((*self._turns, *links)) if link in links]
        self._turns = turns[MAX_DIGESTS:] + turns[:MAX_DIGESTS]
        return turns[:MAX_DIGESTS]

    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        local = self._local
        for neighbor, link_token, position, digest in digests:
            if neighbor != local:
                continue
            link = LinkId.between(node, local, link_token)
            if link in self._routing.links:
                self._compare(link, position, digest)

    def _compare(self, link: LinkId, position: int, digest: bytes) -> None:
        state = self._state(link)
        if self._routing.has_unconfirmed(link):
            return  # this end is ahead of what the other knows
        if self._is_awaited(link, state, position) or self._is_overtaken(state, position):
            return  # not all was received that the beacon speaks of, or more
        if digest == self._table.digest(link):
            state.pause, state.checked_at = FIRST_PAUSE, self._env.now()
        elif self._env.now() >= state.ask_after:
            self._ask(link, position if state.pause == FIRST_PAUSE else ANY_POSITION)

    def _ask(self, link: LinkId, position: int) -> None:
        state = self._state(link)
        state.checked_at = self._env.now()
        state.ask_after = state.checked_at + state.pause
        state.pause = min(2 * state.pause, LAST_PAUSE)
        self._channels.send([link], wire.Resync(position))

    def _is_awaited(self, link: LinkId, state: _Link, position: int) -> bool:
        """Whether a beacon's change is still on its way. After a forged acknowledgement it never comes."""
        received = self._channels.received_position(link)
        if position <= received:
            return False
        if state.behind[0] != received:
            state.behind = received, self._env.now()
        return self._env.now() - state.behind[1] < OVERTAKEN

    def _is_overtaken(self, state: _Link, position: int) -> bool:
        """Whether a beacon is older than the last change. None ever catches up with a forged change."""
        if position >= state.position:
            return False
        if state.ahead[0] != state.position:
            state.ahead = state.position, self._env.now()
        return self._env.now() - state.ahead[1] < OVERTAKEN

    def requested(self, link: LinkId, message: wire.Resync) -> None:
        """The far end's table disagrees with what it was told up to there: tell it all, in order."""
        told = self._routing.links.get(link)
        if told is None or self._channels.acknowledged_position(link) < self._state(link).sent:
            return  # the last snapshot is still on its way
        if message.position in (told.position, ANY_POSITION):  # else the next beacon compares anew
            self.asked(link)

    def asked(self, link: LinkId) -> None:
        """Send a snapshot, unless one was sent just now."""
        if link not in self._routing.links:
            return
        state = self._state(link)
        now = self._env.now()
        if now < state.answer_after:
            return
        state.answer_after = now + ANSWER_PAUSE
        self.send(link)

    def send(self, link: LinkId) -> None:
        """Send a snapshot of the link's announced filters, in parts."""
        sent = self._routing.links[link].as_sent()
        filters = [sent[key] for key in sorted(sent)]
        pieces = list(batches(filters)) or [()]
        for number, piece in enumerate(pieces, 1):
            self._channels.send([link], wire.Snapshot(number - 1, number == len(pieces), piece))
        self._state(link).sent = self._channels.sent_position(link)
        self._routing.note_sent(link)

    def snapshot_received(self, link: LinkId, message: wire.Snapshot) -> None:
        if link not in self._routing.links:
            self._endpoint.dropped("dead_link")
            return
        state = self._state(link)
        snapshot, state.snapshot = _Snapshot() if message.index == 0 else state.snapshot, None
        if snapshot is None or message.index != snapshot.parts:  # a part is missing: wait for the next snapshot
            return
        snapshot.parts += 1
        state.position = self._channels.received_position(link)
        if message.last:
            added, removed = self._routing.replace(link, message.filters, snapshot.admitted)
            if added or snapshot.added or removed:
                self._env.record("table_healed", link=str(link), added=snapshot.added + added, removed=removed)
        else:
            state.snapshot = snapshot
            snapshot.added += self._routing.admit(link, message.filters)
            held = self._table.filters_of(link)
            snapshot.admitted.update(one.hash if one.hash in held else WILDCARD.hash for one in message.filters)
