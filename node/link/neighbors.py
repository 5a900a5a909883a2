"""Who is in radio range, both ways: HELLO beacons, hysteresis, restarts and doubled identities.

cugola-murphy-picco-mobile-environment, section 5.1.1 (neighbors are known by beacons); the rest is the
design's: only two-way links count, a lossy link does not flap, a new epoch replaces the old session at once.

A neighbor comes up when `hello_up` of its last `hello_window` beacons arrived and the latest of them lists
us. How long it may be silent before it is suspected, and gone, is in `neighbor`.

Restarts and duplicate ids are detected in `binding`.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.interfaces import HopHandlers, NeighborListener, Radio
from roamcast.node.link.binding import STRANGE, Binding
from roamcast.node.link.hello import BeaconEncoder, Listing, rotates
from roamcast.node.link.neighbor import (
    BEACON_HISTORY,
    LONGEST_STATED,
    MAX_KEEPALIVE_INTERVALS,
    Neighbor,
    clamp_interval,
)
from roamcast.node.types import Epoch, NodeId, Peer
from roamcast.node.util.timers import DriftFreeSchedule

MAX_NEIGHBORS = 256  # lives of nodes remembered, besides attached devices; one more takes the place of another
LISTED = 64  # of them named by one beacon
DIGESTS = 16  # likewise
ENTRY_LIFETIME = 600.0  # s of silence after which a life is no longer remembered

MAX_MISSED = 16  # neighbors whose beacons were missed that one beacon names
UNKNOWN = 16  # beacons in a row that do not fit what is known until they no longer count as listing us

BODY = wire.MAX_DATAGRAM - wire.overhead(authenticated=True)  # bytes that a beacon may take
HELLO_BYTES, HEARD_BYTES, DIGEST_BYTES = 43, 11, 35  # at most: the fixed fields, one entry of each list
MISSED_BYTES, MISSED_ENTRY = 2, 5  # likewise


class Neighbors:
    """The neighbor set of a node: sends its beacons and judges those of others."""

    def __init__(
        self, endpoint: Radio, listener: NeighborListener, attached: Callable[[Peer], bool] = lambda peer: False
    ) -> None:
        """`attached(peer)`: whether that life is a device with a channel to this node."""
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._local = endpoint.local
        self._listener = listener
        self._table: dict[NodeId, Neighbor] = {}
        self._attached = attached
        self._binding = Binding(endpoint, lambda entry: entry.two_way or attached(entry.peer))
        self._strange = 0  # datagrams of our own id
        self._sequence = 0
        self._queue: list[NodeId] = []  # who waits to be named, if even the neighbors must take turns
        self._said = BeaconEncoder()
        self._missed: dict[NodeId, None] = {}  # whose beacons did not fit what is known of them
        self._timer: Timer | None = None
        self._rhythm = DriftFreeSchedule(self._env)
        self._window = (1 << min(self._config.hello_window, BEACON_HISTORY)) - 1
        self.two_way: dict[NodeId, Peer] = {}
        self.hop_handlers: HopHandlers = {
            wire.Hello: self._hello,
            wire.News: self._short,
            wire.Beat: self._short,
            wire.Missed: self._missed_ours,
        }

    # ---- inputs -----------------------------------------------------------------------------
    def start(self) -> None:
        """Begin to beacon, at a random moment of the first interval."""
        delay = self._env.random.uniform(0.0, self._config.hello_interval)
        self._timer = self._env.call_later(self._rhythm.first_delay(delay), self._beacon)

    def stop(self) -> None:
        """Fall silent; no more upcalls."""
        if self._timer is not None:
            self._timer.cancel()
        for entry in self._table.values():
            if entry.timer is not None:
                entry.timer.cancel()

    def heard(self, sender: Peer, counter: int, source: bytes = b"") -> bool:
        """Note a valid datagram; False if it is to be dropped: replayed, of a past life, of our own id, or from
        another source than that of the living node that it names."""
        entry = self._table.get(sender.node)
        if entry is None or entry.peer != sender or entry.source != source and not self._endpoint.keyed:
            return self._heard_unfamiliar(entry, sender, counter, source)
        return self._binding.accept(entry, counter)

    def loss(self, node: NodeId) -> float:
        """The share of a two-way neighbor's beacons that get lost, on a long average."""
        return self._table[node].loss

    def channel_failed(self, node: NodeId) -> None:
        """The reliable channel to this neighbor gave up: it has to earn its place again."""
        entry = self._table.get(node)
        if entry is not None and entry.two_way:
            self._down(entry, "channel")

    def unanswered(self, node: NodeId, since: float) -> None:
        """A neighbor has not acknowledged what was sent to it at `since` (s): a reason to ask, as a missed beacon is,
        if nothing was heard of it meanwhile. On a lossy link it is none."""
        entry = self._table.get(node)
        if (
            entry is not None
            and entry.two_way
            and entry.lasting
            and entry.heard_at < since
            and entry.suspected_at != entry.heard_at
        ):
            self._suspect(entry)

    def _suspect(self, entry: Neighbor) -> None:
        entry.suspected_at = entry.heard_at
        self._listener.suspected(entry.peer, entry.tries)

    def beacons(self, node: NodeId) -> list[bool]:
        """Which of a neighbor's latest beacons arrived, oldest first, up to the last one that is overdue."""
        entry = self._table.get(node)
        if entry is None:
            return []
        overdue = min(int((self._env.now() - entry.beacon_at) / entry.interval - 0.25), BEACON_HISTORY)
        came = entry.beacons << overdue
        return [bool(came >> age & 1) for age in reversed(range(came.bit_length()))]

    # ---- lives ------------------------------------------------------------------------------
    def _heard_unfamiliar(self, entry: Neighbor | None, sender: Peer, counter: int, source: bytes) -> bool:
        now = self._env.now()
        if sender.node == self._local.node:
            # one of our own that came back is no twin's, several are: a copied card has our epoch, too, and begins
            # to count as we did; a higher counter cannot be our own
            self._strange += 1
            if sender.epoch != self._local.epoch or counter > self._endpoint.counter or self._strange >= STRANGE:
                self._strange = 0
                self._binding.conflict(sender.node, self._local.epoch, sender.epoch)
            return False
        fresh = Neighbor(sender, counter, now, self._config.hello_interval, source)
        if entry is None:
            if len(self._table) >= MAX_NEIGHBORS and not self._make_room(now):
                return False
        elif self._binding.takes_over(fresh, entry):
            self._down(entry, "restarted" if self._endpoint.keyed or sender.epoch != entry.peer.epoch else "silent")
        else:
            return False
        self._table[sender.node] = fresh
        return True

    def _make_room(self, now: float) -> bool:
        """Forget whoever is silent longest. False if all are neighbors that are heard now. Attached devices have
        places of their own: they would leave none for a newcomer, and a forgotten one's id is free for anybody."""
        others = [e for e in self._table.values() if e.two_way or not self._attached(e.peer)]
        if len(others) < MAX_NEIGHBORS:
            return True
        # by our own interval: a stranger claims a long one
        lately = now - (self._config.hello_losses + 0.25) * self._config.hello_interval
        spare = (e for e in others if not e.two_way or e.heard_at < lately)
        oldest = min(spare, key=lambda e: e.heard_at, default=None)
        if oldest is None or now - oldest.heard_at <= oldest.timeout:
            self._endpoint.limiter.limit_reached("neighbors", MAX_NEIGHBORS)
        if oldest is None:
            return False
        self._down(oldest, "silent")
        del self._table[oldest.peer.node]
        return True

    # ---- beacons ----------------------------------------------------------------------------
    def _beacon(self) -> None:
        config = self._config
        interval = config.hello_interval * self._env.random.uniform(0.9, 1.1)
        self._timer = self._env.call_later(self._rhythm.next_delay(interval), self._beacon)
        self._sequence += 1
        missed, self._missed = tuple(self._missed), {}
        digests = tuple(self._listener.digests()[:DIGESTS])
        room = BODY - HELLO_BYTES - DIGEST_BYTES * len(digests) - (MISSED_BYTES + MISSED_ENTRY * len(missed))
        heard, hearing = self._listing(min(LISTED, room // HEARD_BYTES))
        status = self._listener.tree_status()
        beacon = self._said.form(
            wire.Hello(
                sequence=self._sequence,
                interval=min(round(config.hello_interval * 1000), LONGEST_STATED),
                heard=tuple(heard),
                hearing=hearing,
                leader=status.leader,
                depth=min(status.depth, 0xFF),
                seeking=status.seeking,
                digests=digests,
            )
        )
        self._endpoint.broadcast(beacon, *([wire.Missed(missed)] if missed else []))

    def _listing(self, most: int) -> tuple[list[tuple[NodeId, Epoch]], int]:
        """Whom we hear now, at most so many and others the next time; and how many they are in all."""
        now = self._env.now()
        for node in [n for n, e in self._table.items() if not e.two_way and now - e.heard_at > ENTRY_LIFETIME]:
            del self._table[node]
        heard = [e for e in self._table.values() if e.beacons and now - e.heard_at <= e.timeout]
        named = heard if len(heard) <= most else self._longest_waiting(heard, most)
        return [(e.peer.node, e.peer.epoch) for e in named], len(heard)

    def _longest_waiting(self, heard: list[Neighbor], most: int) -> list[Neighbor]:
        """Return the next neighbors to list, round robin. A queue keeps the turns fair while neighbors come and go."""
        present = {e.peer.node: e for e in heard}
        queue = [node for node in dict.fromkeys((*self._queue, *present)) if node in present]
        self._queue = queue[most:] + queue[:most]
        return [present[node] for node in queue[:most]]

    def _hello(self, sender: Peer, hello: wire.Hello) -> None:
        entry = self._table[sender.node]  # `heard` has seen to that
        if self._is_no_beacon(entry) or self._binding.is_stale_hello(entry, hello.sequence):
            return
        interval = clamp_interval(hello.interval, self._config.hello_interval)
        entry.known.whole(hello)
        self._beacon_came(sender, entry, hello.sequence, interval, hello.heard)

    def _short(self, sender: Peer, message: wire.News | wire.Beat) -> None:
        entry = self._table[sender.node]
        if self._is_no_beacon(entry):
            return
        sequence = entry.expand_sequence(message.sequence, self._env.now())
        if sequence is None:
            return  # merely late
        entry.known.learn(message)
        hello = entry.known.hello
        heard = hello.heard if hello is not None else message.heard if type(message) is wire.News else None
        self._beacon_came(sender, entry, sequence, entry.interval, heard)

    def _is_no_beacon(self, entry: Neighbor) -> bool:
        """Devices send none. Forged ones would make a device a neighbor, which may not attach again."""
        if entry.two_way or not self._attached(entry.peer):
            return False
        self._endpoint.dropped("misplaced")
        return True

    def _beacon_came(
        self, sender: Peer, entry: Neighbor, sequence: int, interval: float, heard: Listing | None
    ) -> None:
        """A beacon, whatever its form. `heard`: whom its sender hears; None if something was missed."""
        entry.count_beacon(sequence, interval, self._config.hello_losses)
        entry.beacon_at = self._env.now()
        hello = entry.known.hello
        entry.unknown = entry.unknown + 1 if hello is None else 0
        # the first beacon ever is no wonder: its sender says all as soon as it hears us
        if entry.unknown > (not entry.two_way) and len(self._missed) < MAX_MISSED:
            self._missed[sender.node] = None
        if hello is not None and rotates(hello) and not entry.beacons & 0b10:
            entry.unlisted = 0  # the beacon before this one was lost, and may have been our turn
        unlisted = entry.unlisted
        listed = self._listed(entry, heard)
        entry.round = max(self._rotations(hello), entry.round if unlisted else 0)  # those before us may have left since
        if entry.two_way:
            if not listed and entry.unlisted >= entry.round:
                self._down(entry, "one_way")
        elif listed and (entry.beacons & self._window).bit_count() >= self._config.hello_up:
            self._up(entry)
        if entry.two_way and hello is not None:
            self._listener.hello_received(sender, hello)

    def _missed_ours(self, _sender: Peer, message: wire.Missed) -> None:
        if self._local.node in message.nodes:
            self._said.asked = True

    def _listed(self, entry: Neighbor, heard: Listing | None) -> bool:
        local = self._local.node
        if heard is None and entry.unknown < UNKNOWN:
            return False
        for node, epoch in heard or ():
            if node == local:
                if epoch == self._local.epoch:
                    entry.unlisted = 0
                    return True
                if epoch > self._local.epoch and not self._endpoint.keyed:
                    self._binding.conflict(local, self._local.epoch, epoch)
                break
        entry.unlisted += 1
        return False

    @staticmethod
    def _rotations(hello: wire.Hello | None) -> int:
        """Beacons in a row without us that make the link one-way: two, or a round of a rotating list."""
        if hello is None or not rotates(hello):
            return 2
        return 1 + min(math.ceil(hello.hearing / max(len(hello.heard), 1)), BEACON_HISTORY)

    # ---- up and down ------------------------------------------------------------------------
    def _up(self, entry: Neighbor) -> None:
        if len(self.two_way) >= MAX_NEIGHBORS:  # former devices can leave more entries than that
            self._endpoint.limiter.limit_reached("neighbors", MAX_NEIGHBORS)
            return
        entry.two_way = True
        entry.unlisted = 0
        self.two_way[entry.peer.node] = entry.peer
        self._watch(entry)
        self._env.record("neighbor_up", neighbor=entry.peer.node, epoch=entry.peer.epoch)
        self._listener.neighbor_up(entry.peer)

    def _down(self, entry: Neighbor, reason: str) -> None:
        if not entry.two_way:
            return
        entry.two_way = False
        entry.forget_beacons()
        if entry.timer is not None:
            entry.timer.cancel()
            entry.timer = None
        del self.two_way[entry.peer.node]
        self._env.record("neighbor_down", neighbor=entry.peer.node, epoch=entry.peer.epoch, reason=reason)
        self._listener.neighbor_down(entry.peer, reason)

    def _watch(self, entry: Neighbor) -> None:
        """Look again when it could be suspected or gone; moving a timer at each datagram would cost more."""
        silence = entry.timeout if entry.suspected_at == entry.heard_at else min(entry.suspicion, entry.timeout)
        delay = max(min(entry.heard_at + silence, self._lapses_at(entry)) - self._env.now(), 0.0)
        entry.timer = self._env.call_later(delay, lambda: self._check(entry))

    def _lapses_at(self, entry: Neighbor) -> float:
        """When its last beacon is too old. No device keeps a tree link going, so that counts instead."""
        at = entry.beacon_at + max(MAX_KEEPALIVE_INTERVALS * self._config.hello_interval, entry.timeout)
        return math.inf if self._env.now() + 1e-9 >= at and entry.peer.node in self._listener.linked() else at

    def _check(self, entry: Neighbor) -> None:
        silence = self._env.now() - entry.heard_at + 1e-9
        if silence >= entry.timeout or self._env.now() + 1e-9 >= self._lapses_at(entry):
            self._down(entry, "silent")
            return
        if silence >= entry.suspicion and entry.suspected_at != entry.heard_at:
            self._suspect(entry)
        self._watch(entry)
