"""Neighbor discovery by periodic beacons (cugola-murphy-picco-mobile-environment, section 5.1.1).

Beyond the paper, only two-way links count. A neighbor comes up when `hello_up` of its last `hello_window` beacons have
arrived and the latest one lists us. It goes down when it falls silent (neighbor.py), stops listing us, or restarts
(binding.py). A beacon is a full HELLO, or one of its compressed forms, NEWS and BEAT (hello.py). The interval
between beacons varies (beacon_backoff.py), and a starting node gets its links sooner (greetings.py).

An entry is thus *heard*, *two-way*, or two-way and *suspected*, which the next datagram ends. Each silence is reported
as suspect at most once. `neighbor_up` and `neighbor_down` alternate for a node, and an incarnation goes down before its
successor comes up. Going down clears the beacon history, so a link must prove itself again.
"""

import math
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Final

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Neighborhood, NeighborListener, Radio
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.discovery.beacon_backoff import BeaconBackoff
from roamcast.node.core.link.discovery.binding import Binding
from roamcast.node.core.link.discovery.greetings import Greetings
from roamcast.node.core.link.discovery.hello import NO_CHECKSUM, SEQUENCE_MODULUS, BeaconEncoder, HeardList, is_partial
from roamcast.node.core.link.discovery.neighbor import (
    BEACON_HISTORY,
    JITTER_MARGIN,
    MAX_INTERVAL_MS,
    MAX_KEEPALIVE_INTERVALS,
    Neighbor,
    clamp_interval,
)
from roamcast.node.environment import Timer
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import Epoch, NodeId, Peer
from roamcast.node.util.ratelimit import Rate, TokenBucket
from roamcast.node.util.timers import DriftFreeSchedule

# The table has this many entries beside those of attached roaming clients, which bounds the memory that forged ids can
# take.
MAX_NEIGHBORS: Final = 256
# Early beacons are triggered at most at this rate, per second. A node that is heard but never comes up would otherwise
# trigger them without end.
TRIGGERED_BEACONS: Final = Rate(burst=2, per_second=0.05)
# Early beacons are this share of `hello_interval` apart, so that a link comes up within one ordinary interval.
TRIGGER_DELAY: Final = 0.1
# A link counts as at most this many transmissions per datagram, which a loss of three quarters in each direction gives.
# The cap keeps the cost of an unknown or dead link finite.
MAX_ETX: Final = 16.0
# A link is fading once this many of the latest FADING_WINDOW beacons are missing. Fewer losses are often mere
# collisions.
FADING_LOSSES: Final = 4
# Those losses are counted among this many beacons, by default 5 s. A longer window would warn later of a departure.
FADING_WINDOW: Final = 10
# Hosts are assumed to move for this many seconds after a neighbor's departure. A longer time would make the ETX of
# still hosts react to chance losses more often.
MOVEMENT_TIME: Final = 5.0
# While hosts move, a beacon has this weight relative to the next one, so that about the last five decide the ETX.
BEACON_DECAY: Final = 0.8
# An entry is removed after this many seconds of silence. It outlasts its link by far, so that a node that returns is
# recognized as the same incarnation or a new one.
ENTRY_LIFETIME: Final = 600.0
# After this many undecodable beacons in a row, they count as not listing this node. Their sender has then ignored many
# MISSED, so it probably cannot hear them.
MAX_UNDECODED: Final = 16
# After this many beacons in a row that do not list this node, their sender is taken not to hear it. A new link needs
# far fewer.
UNHEARD_BEACONS: Final = 8
# Being unheard is reported only after this many seconds without any two-way neighbor, so that a start or a passing host
# causes no report.
UNHEARD_TIME: Final = 16.0
# A stall is urgent only on a link that needs at most this many probes. A new or lossy one gets the ordinary timeouts.
MAX_URGENT_PROBES: Final = 3
# A neighborhood is steady after this many times `hello_interval` without a change, by default 30 s. Among walkers, it
# then seldom is.
STEADY_TIME: Final = 60
# A HELLO lists at most this many nodes, as its schema allows. Further ones take turns.
MAX_HEARD = 64
# A HELLO has at most this many digests, as its schema allows.
MAX_DIGESTS = 16
# A MISSED names at most this many nodes, as its schema allows.
MAX_MISSED = 16
# Other components' messages leave room for this many listed nodes, half of the full list, so that they cannot crowd out
# neighbor discovery.
MIN_HEARD: Final = 32
# One listed node takes at most this many bytes.
HEARD_BYTES = 11
# One digest takes at most this many bytes.
DIGEST_BYTES = 35
# One node in MISSED takes at most this many bytes.
MISSED_BYTES = 5
# The other fields of HELLO and MISSED take at most this many bytes.
FIXED_BYTES: Final = 45

type Addition = Callable[[], Iterable[wire.Message]]


@lru_cache(maxsize=4096)  # most links have one of few histories
def _recent_delivery(history: int) -> float:
    """Return the exponentially weighted share of ones in a bitmap of beacons, whose latest is in bit 0."""
    received = total = 0.0
    for age in range(history.bit_length() - 1, -1, -1):
        received = received * BEACON_DECAY + (history >> age & 1)
        total = total * BEACON_DECAY + 1.0
    return received / total if history else 0.0


@mypyc_attr(allow_interpreted_subclasses=True)
class Neighbors(Neighborhood):
    """Sends beacons and maintains the neighbor table."""

    def __init__(
        self,
        endpoint: Radio,
        listener: NeighborListener,
        monitor: CongestionMonitor,
        attached: Callable[[Peer], bool] = lambda peer: False,
        is_idle: Callable[[], bool] = lambda: False,
    ) -> None:
        """`attached(peer)` returns whether the peer is a roaming client with a channel to this node.

        `is_idle()` returns whether no protocol needs to learn quickly of a broken link.
        """
        super().__init__()
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._interval = endpoint.config.hello_interval
        self._min_missed = endpoint.config.hello_losses
        self._backoff = BeaconBackoff(endpoint.config)
        self._local = endpoint.local
        self._listener = listener
        self._attached = attached
        self._is_idle = is_idle
        self._monitor = monitor
        self._table: dict[NodeId, Neighbor] = {}
        self._binding = Binding(endpoint, lambda entry: entry.two_way or attached(entry.peer))
        self._sequence = 0
        self._encoder = BeaconEncoder()
        self._rotation: list[NodeId] = []  # the next to be listed, if not all neighbors fit a beacon
        self._missed: dict[NodeId, None] = {}  # for our next MISSED
        self._timer: Timer | None = None
        self._silence_timer: Timer | None = None
        self._silence_due = math.inf
        self._departure_at = -math.inf  # s; when a neighbor last fell silent
        self._down_at = self._env.now()  # s; when a two-way neighbor was last lost, or else the start
        self._changed_at = self._env.now()  # s; when a neighbor was last lost, or another host heard
        self._monitored: tuple[Neighbor, ...] = ()  # the two-way entries
        self._schedule = DriftFreeSchedule(self._env)
        self._early_beacons = 0  # still to be sent
        self._triggers = TokenBucket(TRIGGERED_BEACONS, self._env.now())
        self._greetings = Greetings(endpoint) if self._config.is_active("greetings") else None
        self._window_mask = (1 << min(self._config.hello_window, BEACON_HISTORY)) - 1
        self.beacon_additions: list[Addition] = []  # return messages for each beacon
        self.periodic_additions: list[Addition] = []  # likewise every `hello_interval`, even if no beacon is due
        self.hop_handlers = {
            wire.Hello: self._on_hello,
            wire.News: self._on_delta,
            wire.Beat: self.on_beat,
            wire.Missed: self._on_missed,
        }

    def start(self) -> None:
        """Start sending beacons, at a random phase. A greeting may come before."""
        if self._greetings is None:
            self._start_beacons()
        else:
            self._timer = self._env.call_later(self._greetings.first_delay(self._interval), self._greet)

    def _greet(self) -> None:
        self._broadcast_beacon([])  # the periodic messages keep their interval
        self._start_beacons()

    def _start_beacons(self) -> None:
        delay = self._env.random.uniform(0.0, self._interval)
        self._timer = self._env.call_later(self._schedule.first_delay(delay), self._on_beacon_timer)

    def stop(self) -> None:
        """Cancel all timers."""
        for timer in (self._timer, self._silence_timer):
            if timer is not None:
                timer.cancel()

    def heard(self, sender: Peer, counter: int, source: bytes = b"") -> bool:
        """Register a datagram. Return False to drop it: it is a duplicate, or its id belongs to another sender."""
        if (self._backoff.silence or self._backoff.sparse) and self._is_newcomer(sender):
            self._wake(end_sparse_mode=self._attached(sender))
        entry = self._table.get(sender.node)
        if entry is None or not entry.two_way:
            self._changed_at = self._env.now()
        if entry is None or entry.peer != sender or (entry.source != source and not self._endpoint.keyed):
            return self._add_entry(entry, sender, counter, source)
        if counter > entry.counter and entry.claimant is None:  # no sign of a duplicate id
            entry.heard_at = self._env.now()
            return entry.accept_counter(counter)
        return self._binding.accept(entry, counter)

    def is_steady(self) -> bool:
        """Return whether this node has long heard the same two-way neighbors, and nobody else."""
        return self._env.now() - self._changed_at > STEADY_TIME * self._interval

    def is_sparse(self) -> bool:
        """Return whether this node is in sparse mode (beacon_backoff.py), in which it seeks no tree."""
        return self._backoff.sparse

    def end_sparse_mode(self) -> None:
        """Treat the current neighbors, if any, as a network instead of as brief contacts."""
        if self._backoff.sparse and self.two_way:
            self._wake(end_sparse_mode=True)

    def loss(self, node: NodeId) -> float:
        """Return a two-way neighbor's average beacon loss, from 0 to 1."""
        return self._table[node].loss

    def beacon_sequence(self, node: NodeId) -> int | None:
        """Return the sequence number of the node's latest beacon modulo SEQUENCE_MODULUS, or None if it is unknown."""
        entry = self._table.get(node)
        return None if entry is None or entry.sequence is None else entry.sequence % SEQUENCE_MODULUS

    def beacon_interval(self, node: NodeId) -> float:
        """Return the longest time (s) between the node's beacons as it has announced, or else `hello_interval`."""
        entry = self._table.get(node)
        return self._interval if entry is None else entry.interval

    def heard_at(self, node: NodeId) -> float:
        """Return the arrival time (s) of the node's latest datagram, or minus infinity."""
        entry = self._table.get(node)
        return -math.inf if entry is None else entry.heard_at

    def hears_us(self, node: NodeId) -> bool:
        """Return whether a node's beacons arrive and have not shown the link to be one-way. The link may be new."""
        entry = self._table.get(node)
        return entry is not None and entry.unlisted < entry.max_unlisted

    def heard_within(self, intervals: float) -> list[NodeId]:
        """Return the nodes of `hears_us` whose silence is shorter than this many of their beacon intervals."""
        now = self._env.now()
        return [
            node
            for node, entry in self._table.items()
            if now - entry.heard_at < intervals * entry.interval and entry.unlisted < entry.max_unlisted
        ]

    def etx(self, node: NodeId) -> float:
        """Return the expected transmission count of the link to a node, from 1 to MAX_ETX.

        De Couto et al., MobiCom 2003. We assume equal loss in both directions. While neighbors depart, the latest
        beacons weigh most. Otherwise a few losses in a row are probably chance.
        """
        entry = self._table.get(node)
        if entry is None:
            return MAX_ETX
        if self._env.now() - self._departure_at < MOVEMENT_TIME:
            return 1 / max(_recent_delivery(self._history(node)) ** 2, 1 / MAX_ETX)
        if entry.beacons and not entry.beacons & (entry.beacons + 1):  # none is missing
            return 1.0
        recent = entry.beacons.bit_count() / max(entry.beacons.bit_length(), 1)
        delivery = max(recent, (recent + 1 - entry.loss) / 2)  # a good history offsets a burst of losses
        return 1 / max(delivery**2, 1 / MAX_ETX)

    def is_fading(self, node: NodeId) -> bool:
        """Return whether FADING_LOSSES of the node's last FADING_WINDOW beacons are missing."""
        received = self._history(node)
        missing = ~received & ((1 << received.bit_length()) - 1) & ((1 << FADING_WINDOW) - 1)
        return missing.bit_count() >= FADING_LOSSES

    def beacons(self, node: NodeId) -> list[bool]:
        """Return whether each of a neighbor's recent beacons arrived, oldest first, including overdue ones."""
        received = self._history(node)
        return [bool(received >> age & 1) for age in reversed(range(received.bit_length()))]

    def _history(self, node: NodeId) -> int:
        """Return `beacons` as a bitmap, with the latest in bit 0."""
        entry = self._table.get(node)
        if entry is None:
            return 0
        overdue = int((self._env.now() - entry.beacon_at) / entry.interval - JITTER_MARGIN)
        return entry.beacons << min(overdue, BEACON_HISTORY) if overdue else entry.beacons

    def unheard_by(self) -> list[NodeId]:
        """Return the nodes whose beacons arrive well, if no node at all has heard this one for UNHEARD_TIME."""
        if self.two_way or self._env.now() - self._down_at < UNHEARD_TIME:
            return []
        return [
            node
            for node, entry in self._table.items()
            if entry.unlisted >= UNHEARD_BEACONS and not self.is_fading(node)
        ]

    def hears_other_tree(self) -> bool:
        """Return whether a lasting one-way link leads here from another tree, so that the two cannot merge.

        A node that hears nobody does not count. It may be behind a firewall, and no change elsewhere would reach it.
        """
        for node, entry in self._table.items():
            hello = entry.decoder.hello
            if entry.unlisted < UNHEARD_BEACONS or hello is None or not hello.heard_count or self.is_fading(node):
                continue
            if hello.leader != self._listener.tree_status().leader:
                return True
        return False

    def channel_failed(self, node: NodeId) -> None:
        """Take a neighbor down because its channel timed out. New beacons can bring it up again."""
        if node in self.two_way:
            self._down(self._table[node], "channel")

    def unanswered(self, node: NodeId, since: float) -> None:
        """Note that data sent at `since` (s) has timed out. If the neighbor is silent, that is like a missed beacon."""
        if node not in self.two_way or (entry := self._table[node]).heard_at >= since:
            return
        entry.unanswered = 1 + (entry.unanswered if entry.unanswered_silence == entry.heard_at else 0)
        entry.unanswered_silence = entry.heard_at
        if entry.unanswered + self._overdue(entry) >= entry.misses_before_probe:
            self._suspect(entry)

    def stalled(self, node: NodeId) -> None:
        """Note that events to or from a neighbor have stopped. That is like a missed beacon, and may be urgent."""
        if node in self.two_way:
            entry = self._table[node]
            if entry.beacons.bit_length() == BEACON_HISTORY and entry.probes <= MAX_URGENT_PROBES:
                entry.stalled_silence = entry.heard_at
            self.unanswered(node, self._env.now())

    def has_stalled(self, node: NodeId) -> bool:
        """Return whether the node's present silence holds up events."""
        entry = self._table.get(node)
        return entry is not None and entry.stalled_silence == entry.heard_at

    def has_just_arrived(self) -> bool:
        """Return whether this node has just started among established neighbors, which have all greeted it at once."""
        return self._greetings is not None and self._greetings.has_just_arrived(self._sequence)

    def _overdue(self, entry: Neighbor) -> int:
        """Return the length of the neighbor's silence, in beacon intervals."""
        return int((self._env.now() - entry.heard_at) / entry.interval - JITTER_MARGIN)

    # ---- the table --------------------------------------------------------------------------
    def _add_entry(self, old: Neighbor | None, sender: Peer, counter: int, source: bytes) -> bool:
        if sender.node == self._local.node:
            self._binding.own_id_heard(sender.epoch, counter)
            return False
        new = Neighbor(sender, counter, self._env.now(), self._interval, source)
        if old is None:
            if len(self._table) >= MAX_NEIGHBORS and not self._evict():
                return False
        elif self._binding.takes_over(new, old):
            self._down(old, "restarted" if self._endpoint.keyed or sender.epoch != old.peer.epoch else "silent")
        else:
            return False
        self._table[sender.node] = new
        return True

    def _evict(self) -> bool:
        """Evict the longest-silent entry if the table is full. Return False if all entries are active neighbors."""
        entries = [entry for entry in self._table.values() if entry.two_way or not self._attached(entry.peer)]
        if len(entries) < MAX_NEIGHBORS:
            return True
        now = self._env.now()
        active_since = now - (self._min_missed + JITTER_MARGIN) * self._backoff.factor * self._interval
        evictable = (entry for entry in entries if not entry.two_way or entry.heard_at < active_since)
        oldest = min(evictable, key=lambda entry: entry.heard_at, default=None)
        if oldest is None or now - oldest.heard_at <= oldest.timeout:
            self._endpoint.limiter.limit_reached("neighbors", MAX_NEIGHBORS)
        if oldest is None:
            return False
        self._down(oldest, "silent")
        del self._table[oldest.peer.node]
        return True

    # ---- sending beacons --------------------------------------------------------------------
    def _on_beacon_timer(self) -> None:
        due = self._backoff.tick(self._is_idle()) or self._early_beacons > 0
        if self._early_beacons:
            self._early_beacons -= 1
        spacing = (TRIGGER_DELAY if self._early_beacons else self._backoff.step) * self._interval
        delay = self._schedule.next_delay(spacing * self._env.random.uniform(0.9, 1.1))
        self._timer = self._env.call_later(delay, self._on_beacon_timer)
        if due:
            self._send_beacon()
        elif messages := self._added_messages(self.periodic_additions, wire.MAX_BODY - FIXED_BYTES):
            self._endpoint.broadcast(*messages)

    def _send_beacon(self) -> None:
        self._broadcast_beacon(self.periodic_additions)

    def _broadcast_beacon(self, periodic: list[Addition]) -> None:
        self._sequence += 1
        digests = tuple(self._listener.digests())[:MAX_DIGESTS]
        free_bytes = wire.MAX_BODY - FIXED_BYTES - DIGEST_BYTES * len(digests) - MISSED_BYTES * len(self._missed)
        extra = self._added_messages(periodic, free_bytes - MIN_HEARD * HEARD_BYTES)
        free_bytes -= sum(map(wire.encoded_size, extra))
        status = self._added_messages(self.beacon_additions, free_bytes - MIN_HEARD * HEARD_BYTES)
        status_bytes = sum([wire.encoded_size(message) for message in status if message.family == "neighbors"])
        free_bytes -= sum(map(wire.encoded_size, status))
        extra += status
        if self._missed:
            extra.insert(0, wire.Missed(tuple(self._missed)))
            self._missed.clear()
        heard = self._heard_peers()
        listed = self._next_listed(heard, min(MAX_HEARD, free_bytes // HEARD_BYTES))
        leader, depth, _, seeking = self._listener.tree_status()
        depth = min(depth, 0xFF)
        interval_ms = min(round(self._backoff.factor * self._interval * 1000), MAX_INTERVAL_MS)
        hello = wire.Hello(self._sequence, interval_ms, listed, len(heard), leader, depth, seeking, digests)
        beacon = self._encoder.encode(hello, self._backoff.factor > 1)
        self._backoff.sent(wire.encoded_size(beacon) + status_bytes, len(heard))
        self._endpoint.broadcast(beacon, *extra)

    def _heard_peers(self) -> list[tuple[NodeId, Epoch]]:
        """Return the peers whose beacons arrive, and remove expired entries."""
        heard = []
        now = self._env.now()
        for entry in list(self._table.values()):
            if not entry.two_way and now - entry.heard_at > ENTRY_LIFETIME:
                del self._table[entry.peer.node]
            elif entry.beacons and (entry.two_way or now - entry.heard_at <= entry.timeout):
                heard.append(entry.listing)
        return heard

    def _added_messages(self, additions: list[Addition], free_bytes: int) -> list[wire.Message]:
        """Return the other components' messages that fit this beacon, and broadcast the rest separately."""
        fitting = []
        for addition in additions:
            for message in addition():
                if (size := wire.encoded_size(message)) <= free_bytes:
                    fitting.append(message)
                    free_bytes -= size
                else:
                    self._endpoint.broadcast(message)
        return fitting

    def _next_listed(self, heard: list[tuple[NodeId, Epoch]], limit: int) -> HeardList:
        """Return up to `limit` of the peers, round robin. A queue keeps this fair while neighbors come and go."""
        if len(heard) <= limit:
            return tuple(heard)
        present = {peer[0]: peer for peer in heard}
        queue = [node for node in dict.fromkeys((*self._rotation, *present)) if node in present]
        self._rotation = queue[limit:] + queue[:limit]
        return tuple(present[node] for node in queue[:limit])

    # ---- receiving beacons: `heard` has already made the sender's entry -----------------------
    def _on_hello(self, sender: Peer, hello: wire.Hello) -> None:
        entry = self._table[sender.node]
        if self._drop_if_roaming(entry) or self._binding.is_stale_hello(entry, hello.sequence):
            return
        entry.decoder.reset(hello)
        if not entry.two_way:
            self._check_greeting(entry, hello)
        self._on_beacon(entry, hello.sequence, clamp_interval(hello.interval, self._interval), hello.heard)

    def _check_greeting(self, entry: Neighbor, hello: wire.Hello) -> None:
        greetings = self._greetings
        if greetings is None or not greetings.is_greeting(self._sequence, hello.sequence):
            return
        if entry.is_greeted:
            if greetings.is_starting(self._sequence) or self._lists_us(entry, hello.heard):
                return
            self._encoder.full_requested = True  # our answer was lost
        entry.is_greeted = True
        wanted = greetings.early_beacons(self._sequence, len(self.two_way))
        if wanted and not self._early_beacons:
            self._advance_beacon()
        self._early_beacons = max(self._early_beacons, wanted)

    def on_beat(self, sender: Peer, beat: wire.Beat) -> None:
        """Handle a BEAT. Usually it confirms the known state, and only needs to be counted."""
        entry = self._table[sender.node]
        hello = entry.decoder.hello
        if hello is not None and entry.count_if_repeated(beat.sequence, beat.checksum, self._min_missed):
            self._listener.hello_received(sender, hello, entry.digests, True)
        else:
            self._on_delta(sender, beat)

    def _on_delta(self, sender: Peer, message: wire.News | wire.Beat) -> None:
        entry = self._table[sender.node]
        if (
            self._drop_if_roaming(entry)
            or (sequence := entry.expand_sequence(message.sequence, self._env.now())) is None
        ):
            return
        entry.decoder.apply(message)
        hello = entry.decoder.hello
        heard = hello.heard if hello is not None else message.heard if type(message) is wire.News else None
        self._on_beacon(entry, sequence, entry.interval_after(message), heard)

    def _on_missed(self, _sender: Peer, message: wire.Missed) -> None:
        if self._local.node in message.nodes:
            self._encoder.full_requested = True

    def _drop_if_roaming(self, entry: Neighbor) -> bool:
        """Drop a roaming client's beacon and return True, or return False if the sender is no roaming client.

        Roaming clients send no beacons. Forged ones would make a roaming client a neighbor, and neighbors cannot
        attach.
        """
        if entry.two_way or not self._attached(entry.peer):
            return False
        self._endpoint.dropped("misplaced")
        return True

    def _on_beacon(self, entry: Neighbor, sequence: int, interval: float, heard: HeardList | None) -> None:
        """Handle a beacon of any form. `heard` is None if the sender's list could not be decoded."""
        shortened = interval < entry.interval
        entry.count_beacon(sequence, interval, self._min_missed)
        entry.beacon_at = self._env.now()
        if shortened and entry.two_way:
            self._schedule_check(entry)
        entry.steady_checksum = NO_CHECKSUM
        hello = entry.decoder.hello
        entry.undecoded = entry.undecoded + 1 if hello is None else 0
        # A new neighbor gets one beacon of grace, because it sends a HELLO anyway once it hears us.
        if entry.undecoded > (0 if entry.two_way else 1) and len(self._missed) < MAX_MISSED:
            self._missed[entry.peer.node] = None
        if not entry.two_way and self._backoff.budget_factor == 1 and self._ends_partition(entry):
            self._trigger_beacon()
        max_unlisted = 2
        if hello is not None and is_partial(hello):  # wait for a whole rotation of the list
            max_unlisted = 1 + min(math.ceil(hello.heard_count / max(len(hello.heard), 1)), BEACON_HISTORY)
            if not entry.beacons & 0b10:
                entry.unlisted = 0  # the previous beacon was lost, and may have listed us
        entry.max_unlisted = max(max_unlisted, entry.max_unlisted if entry.unlisted else 0)  # the list may have shrunk
        if self._lists_us(entry, heard or ()):
            entry.unlisted = 0
            if not entry.two_way and self._is_proven(entry):
                self._up(entry)
            if entry.two_way:
                entry.steady_checksum = entry.decoder.checksum
        else:
            if heard is not None or entry.undecoded >= MAX_UNDECODED:
                entry.unlisted += 1
                if entry.unlisted % UNHEARD_BEACONS == 0 and entry.peer.node in self.unheard_by():
                    self._env.record("unheard", neighbor=entry.peer.node, seconds=UNHEARD_BEACONS * interval)
            if entry.unlisted >= entry.max_unlisted:
                self._down(entry, "one_way")
        if entry.two_way and hello is not None:
            if self._backoff.sparse and not self._backoff.sender_is_sparse(hello):
                self.end_sparse_mode()
            entry.digests = [digest for digest in hello.digests if digest[0] == self._local.node]
            self._listener.hello_received(entry.peer, hello, entry.digests, False)

    def _is_proven(self, entry: Neighbor) -> bool:
        return entry.is_greeted or (entry.beacons & self._window_mask).bit_count() >= self._config.hello_up

    def _ends_partition(self, entry: Neighbor) -> bool:
        """Return whether a newly heard node seems to be in another tree. After a start, that is true of all nodes."""
        if self._config.tree != "maodv" or self._sequence < BEACON_HISTORY:
            return False
        if (hello := entry.decoder.hello) is None:
            return not self.two_way
        status = self._listener.tree_status()
        can_join = not (hello.seeking and status.repairing)
        return can_join and hello.sequence >= BEACON_HISTORY and hello.leader != status.leader

    def _trigger_beacon(self) -> None:
        """Send the next beacons early, like the triggered HELLOs of RFC 6130, so that the link comes up sooner."""
        if self._timer is not None and not self._early_beacons and self._triggers.try_consume(1, self._env.now()):
            self._early_beacons = self._config.hello_up
            self._advance_beacon()

    def _is_newcomer(self, sender: Peer) -> bool:
        return sender.node != self._local.node and self.two_way.get(sender.node) != sender

    def _wake(self, end_sparse_mode: bool) -> None:
        if self._backoff.step > 1:  # the other node waits for a beacon
            self._advance_beacon()
        self._backoff.wake(end_sparse_mode)

    def _advance_beacon(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        delay = TRIGGER_DELAY * self._interval * self._env.random.uniform(0.5, 1.0)
        self._timer = self._env.call_later(self._schedule.first_delay(delay), self._on_beacon_timer)

    def _lists_us(self, entry: Neighbor, heard: HeardList) -> bool:
        local_node, local_epoch = self._local
        for node, epoch in heard:
            if node == local_node:
                # A two-way neighbor has listed our epoch before, so this epoch is not an earlier one of ours.
                if epoch != local_epoch and entry.two_way and not self._endpoint.keyed:
                    self._binding.record_conflict(node, local_epoch, epoch)
                return epoch == local_epoch
        return False

    # ---- up, suspected and down ---------------------------------------------------------------
    def _up(self, entry: Neighbor) -> None:
        if len(self.two_way) >= MAX_NEIGHBORS:  # possible, because former roaming clients add entries
            self._endpoint.limiter.limit_reached("neighbors", MAX_NEIGHBORS)
            return
        entry.two_way = True
        self.two_way[entry.peer.node] = entry.peer
        self._monitored += (entry,)
        self._schedule_check(entry)
        self._env.record("neighbor_up", neighbor=entry.peer.node, epoch=entry.peer.epoch)
        self._listener.neighbor_up(entry.peer)

    def _suspect(self, entry: Neighbor) -> None:
        if entry.probed_silence != entry.heard_at:
            entry.probed_silence = entry.heard_at
            self._listener.suspected(entry.peer, entry.probes)

    def _down(self, entry: Neighbor, reason: str) -> None:
        if not entry.two_way:
            return
        entry.two_way = False
        self._down_at = self._changed_at = self._env.now()
        entry.reset_beacons()
        self._monitored = tuple(other for other in self._monitored if other is not entry)
        del self.two_way[entry.peer.node]
        self._env.record("neighbor_down", neighbor=entry.peer.node, epoch=entry.peer.epoch, reason=reason)
        self._listener.neighbor_down(entry.peer, reason)

    def _schedule_check(self, entry: Neighbor) -> None:
        entry.check_at = self._next_check(entry)
        self._set_silence_timer(entry.check_at, self._env.now())

    def _set_silence_timer(self, due: float, now: float) -> None:
        """Make the timer fire by `due`. One timer serves all neighbors, and arriving datagrams do not move it."""
        if due < self._silence_due:
            if self._silence_timer is not None:
                self._silence_timer.cancel()
            self._silence_due = due
            self._silence_timer = self._env.call_later(due - now if due > now else 0.0, self._on_silence_timer)

    def _on_silence_timer(self) -> None:
        self._silence_timer = None
        self._silence_due = math.inf
        now = self._env.now()
        earliest = math.inf
        reached = now + 1e-9
        keepalive = MAX_KEEPALIVE_INTERVALS * self._interval
        for entry in self._monitored:
            due = entry.heard_at + entry.probe_after
            if due <= reached or due > entry.beacon_at + keepalive:
                if entry.two_way and entry.check_at <= reached:
                    self._check_silence(entry)
                due = entry.check_at if entry.two_way else math.inf
            if due < earliest:
                earliest = due
        self._set_silence_timer(earliest, now)

    def _next_check(self, entry: Neighbor) -> float:
        """Return the neighbor's earliest deadline."""
        if entry.probed_silence == entry.heard_at or entry.probe_after >= entry.timeout:
            silence = self._timeout(entry)
        else:
            silence = entry.probe_after
        return min(entry.heard_at + silence, self._beacon_deadline(entry))

    def _timeout(self, entry: Neighbor) -> float:
        """Return the silence (s) after which a neighbor is gone. The measured beacon loss lags behind congestion."""
        return max(entry.timeout, 2 * self._monitor.silence_grace(self._env.now()))

    def _beacon_deadline(self, entry: Neighbor) -> float:
        """Return the time by which a beacon must arrive. A tree link also shows that the peer is a broker."""
        deadline = entry.beacon_at + max(MAX_KEEPALIVE_INTERVALS * self._interval, entry.timeout)
        expired = self._env.now() + 1e-9 >= deadline
        return math.inf if expired and entry.peer.node in self._listener.tree_neighbors() else deadline

    def _check_silence(self, entry: Neighbor) -> None:
        silence = self._env.now() - entry.heard_at + 1e-9
        if (
            silence >= entry.timeout and silence >= self._timeout(entry)
        ) or self._env.now() + 1e-9 >= self._beacon_deadline(entry):
            self._departure_at = self._env.now()
            self._down(entry, "silent")
            return
        if silence >= entry.probe_after:
            self._suspect(entry)
        entry.check_at = self._next_check(entry)
