"""An entry of the neighbor table: its replay window, its beacon history, and the timeouts derived from that.

Silence means that a neighbor is gone (cugola-murphy-picco-mobile-environment, section 5.1.1). With a fixed timeout of
three beacons, a link with 30 % loss would flap every minute or two, so our timeout grows with the measured loss.
The tree cannot wait that long: after a shorter silence the neighbor is *suspected*, and the tree probes it.

neighbors.py has the states. An entry belongs to one incarnation, and accepts each packet counter once while its window
lasts. Its timeouts never shrink as the measured loss grows, and are bounded whatever interval the neighbor announces.
"""

import math
from bisect import bisect_left
from functools import cache
from typing import Final

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Digest
from roamcast.node.core.link.discovery.beacon_backoff import MAX_FACTOR
from roamcast.node.core.link.discovery.hello import NO_CHECKSUM, SEQUENCE_MODULUS, BeaconDecoder
from roamcast.node.core.link.unicast.relay import ACK_TIMEOUTS
from roamcast.node.types import Epoch, Peer
from roamcast.node.util.containers import update_window

# The replay window spans this many packet counters, the default of IPsec (RFC 4303, section 3.4.3). One hop reorders
# far less.
REPLAY_WINDOW: Final = 64
# The history spans this many beacons, by default 8 s. A longer one would measure the loss more finely, but lag behind
# movement.
BEACON_HISTORY: Final = 16
# A HELLO states intervals up to this many milliseconds, the most that its 16 bits hold. The value stands for all longer
# intervals too.
MAX_INTERVAL_MS: Final = 0xFFFF
# A beacon is overdue once it is late by this share of its interval. The sender's jitter takes up to a tenth, and queues
# may take the rest.
JITTER_MARGIN: Final = 0.25
# The timeouts declare a present neighbor gone with this probability per beacon. At the default interval, that happens
# to a link about once in seven hours.
FALSE_TIMEOUT_PROBABILITY: Final = 2e-5
# However lossy a link is, it times out after this many missed beacons. That just suffices for FALSE_TIMEOUT_PROBABILITY
# at a loss of a third.
MAX_MISSED_BEACONS: Final = 10
# A suspected neighbor gets at least this many probes, so that one collision cannot close a link.
MIN_PROBES: Final = 2
# A suspected neighbor gets at most this many probes, which are all tries of the relay.
MAX_PROBES: Final = len(ACK_TIMEOUTS)
# A broker must send a beacon, and a roaming client an ALIVE, within this many intervals, whatever else it sends.
# Otherwise a forged message could make a roaming client pass for a broker permanently, or the reverse.
MAX_KEEPALIVE_INTERVALS: Final = 4 * MAX_MISSED_BEACONS + 1
# A new link is assumed to lose this share of its beacons. The guess is pessimistic, so that a link does not flap before
# its loss is measured.
PRIOR_LOSS: Final = 0.3
# That assumption weighs as much as this many beacons, so that measurements soon outweigh it.
PRIOR_SAMPLES: Final = 2
# The moving average of the loss spans this many beacons. Fewer would follow a change sooner, but a lucky run would
# shorten the timeout of a lossy link.
MAX_LOSS_SAMPLES: Final = 64
# After this many intervals without a beacon, a truncated sequence number is ambiguous. It is less than the modulus,
# because jitter can bring beacons early.
WRAP_INTERVALS: Final = 0.75 * SEQUENCE_MODULUS

# This mask has one bit for each packet counter in the window.
_REPLAY_MASK: Final = (1 << REPLAY_WINDOW) - 1
# This mask has one bit for each beacon in the history.
_BEACON_MASK: Final = (1 << BEACON_HISTORY) - 1


def probe_schedule(loss: float) -> tuple[int, int]:
    """Return the fewest missed beacons before probing, and then the fewest probes, for FALSE_TIMEOUT_PROBABILITY."""
    probe_loss = 1 - (1 - loss) ** 2  # of the probe or its reply
    missed = 1
    while missed < MAX_MISSED_BEACONS and loss**missed * probe_loss**MAX_PROBES > FALSE_TIMEOUT_PROBABILITY:
        missed += 1
    probes = MIN_PROBES
    while probes < MAX_PROBES and loss**missed * probe_loss**probes > FALSE_TIMEOUT_PROBABILITY:
        probes += 1
    return missed, probes


def beacons_until_timeout(loss: float, minimum: int) -> int:
    """Return the smallest n with loss**n <= FALSE_TIMEOUT_PROBABILITY, from `minimum` to MAX_MISSED_BEACONS."""
    if loss <= 0.0:
        return minimum
    if loss >= 1.0:
        return max(minimum, MAX_MISSED_BEACONS)
    return max(minimum, min(MAX_MISSED_BEACONS, math.ceil(math.log(FALSE_TIMEOUT_PROBABILITY) / math.log(loss))))


def _thresholds(loss: float, min_missed: int) -> tuple[int, int, int]:
    """Return the probe schedule and the beacons until the timeout. The tuple is a rising step function of the loss."""
    missed, probes = probe_schedule(loss)
    return missed, probes, beacons_until_timeout(loss, min_missed)


@cache
def _lowest_loss(thresholds: tuple[int, int, int], min_missed: int) -> float:
    """Return the lowest loss that has these thresholds, rounded up."""
    steps = 1 << 16
    return bisect_left(range(steps), thresholds, key=lambda step: _thresholds(step / steps, min_missed)) / steps


def clamp_interval(announced_ms: int, own: float) -> float:
    """Return a neighbor's beacon interval in seconds, from a quarter of our `own` (s) to MAX_FACTOR times that."""
    minimum = own if announced_ms == MAX_INTERVAL_MS else own / 4
    return min(max(announced_ms / 1000, minimum), own * MAX_FACTOR)


class Neighbor:
    """One incarnation of a node in radio range. Times are in seconds."""

    __slots__ = (
        "peer", "listing", "source", "interval", "two_way", "first_heard_at", "heard_at", "beacon_at", "probed_silence",
        "unanswered", "unanswered_silence", "check_at", "decoder", "digests", "claimant", "outdated", "counter", "seen",
        "in_order", "sequence", "_aligned", "_wrap_assumed", "beacons", "loss", "_samples", "undecoded", "unlisted",
        "max_unlisted", "steady_checksum", "_lowest_loss", "timeout", "probe_after", "probes", "misses_before_probe",
        "_own_interval", "previous_epoch", "stalled_silence", "is_greeted",
    )  # fmt: skip

    def __init__(self, peer: Peer, counter: int, now: float, interval: float, source: bytes = b"") -> None:
        self.peer = peer
        self.listing = peer.node, peer.epoch  # as in a HELLO
        self.source = source  # the address of its first datagram
        self._own_interval = interval  # our `hello_interval`
        self.interval = interval
        self.two_way = False
        self.first_heard_at = self.heard_at = self.beacon_at = now
        self.probed_silence = now  # the `heard_at` of the last silence that was reported as suspect
        self.unanswered, self.unanswered_silence = 0, now  # timeouts during the silence that began at this `heard_at`
        self.stalled_silence = -math.inf  # the `heard_at` of the last silence that held up events
        self.check_at = now  # before this time, a silence is not checked again
        self.decoder = BeaconDecoder()
        self.digests: list[Digest] = []  # those in its latest beacon that are meant for us
        # Evidence of a duplicate id (binding.py)
        self.claimant: tuple[Epoch, int, float] | None = None  # epoch, counter and time of another address's claim
        self.previous_epoch: Epoch | None = None  # of the incarnation that this one has replaced
        self.outdated = 0  # datagrams with the previous epoch, or a counter below the window
        self.reset_window(counter)
        self.reset_beacons()

    def reset_window(self, counter: int) -> None:
        """Start the replay window at this packet counter."""
        self.counter = counter  # the highest received
        self.seen = 1  # bit i: `counter - i` was received
        self.in_order = True  # the current datagram has the highest counter

    def accept_counter(self, counter: int) -> bool:
        """Slide the replay window over a datagram. Return False if the datagram is a duplicate or too old."""
        ahead = counter - self.counter
        self.in_order = ahead > 0
        if 0 < ahead < REPLAY_WINDOW:  # the usual case of `update_window`, inlined for speed
            self.counter = counter
            self.seen = (self.seen << ahead | 1) & _REPLAY_MASK
            return True
        if ahead <= -REPLAY_WINDOW:
            self.outdated += 1
            return False
        window = update_window(self.counter, self.seen, counter, _REPLAY_MASK)
        if window is None:
            return False
        self.counter, self.seen = window
        return True

    def reset_beacons(self) -> None:
        """Forget the beacon history."""
        self.sequence: int | None = None  # of the latest beacon
        self._aligned = False  # if False, `sequence` is right only modulo SEQUENCE_MODULUS
        self._wrap_assumed = False  # SEQUENCE_MODULUS was added after a silence, perhaps wrongly
        self.beacons = 0  # bit i: beacon `sequence - i` was received
        self.loss = PRIOR_LOSS
        self._samples = PRIOR_SAMPLES
        self.is_greeted = False  # one beacon that lists us brings the link up (greetings.py)
        self.undecoded = 0  # consecutive beacons with a checksum mismatch
        self.unlisted = 0  # consecutive beacons that do not list us
        self.max_unlisted = 0  # at this count, the link is one-way
        self.steady_checksum = NO_CHECKSUM  # of the latest beacon, if the link is two-way and that beacon lists us
        self._lowest_loss = 1.0  # down to which the following timeouts hold
        self.timeout = self.probe_after = self._silence(MAX_MISSED_BEACONS)  # of silence
        self.probes = MAX_PROBES
        self.misses_before_probe = MAX_MISSED_BEACONS  # beacons or ACKs

    def count_beacon(self, sequence: int, interval: float, min_missed: int) -> None:
        """Count a beacon and the ones missed before it, and update the loss and the timeouts."""
        gap = 1 if self.sequence is None else min(sequence - self.sequence, BEACON_HISTORY)
        for age in range(gap - 1, -1, -1):
            self._samples = min(self._samples + 1, MAX_LOSS_SAMPLES)
            self.loss += ((1.0 if age else 0.0) - self.loss) / self._samples
        self.beacons = (self.beacons << gap | 1) & _BEACON_MASK
        self.sequence = sequence
        if gap > 1 or self.loss < self._lowest_loss or interval != self.interval:
            self.interval = interval
            self._update_timeouts(min_missed)

    def count_if_repeated(self, truncated: int, checksum: int, min_missed: int) -> bool:
        """Count the current BEAT and return True if it directly follows, and repeats, a beacon that lists us."""
        sequence = self.sequence
        if (
            checksum != self.steady_checksum
            or sequence is None
            or truncated != (sequence + 1) % SEQUENCE_MODULUS
            or self.heard_at - self.beacon_at > WRAP_INTERVALS * self.interval
        ):
            return False
        self.sequence = sequence + 1
        self.beacon_at = self.heard_at
        if self.beacons != _BEACON_MASK:
            self.beacons = (self.beacons << 1 | 1) & _BEACON_MASK
        if self._samples < MAX_LOSS_SAMPLES:
            self._samples += 1
        self.loss -= self.loss / self._samples
        if self.loss < self._lowest_loss:
            self._update_timeouts(min_missed)
        return True

    def _update_timeouts(self, min_missed: int) -> None:
        missed, self.probes, until_timeout = thresholds = _thresholds(self.loss, min_missed)
        self._lowest_loss = _lowest_loss(thresholds, min_missed)
        self.timeout = self._silence(until_timeout + JITTER_MARGIN)
        self.probe_after = self._silence(missed + JITTER_MARGIN)
        self.misses_before_probe = missed

    def _silence(self, intervals: float) -> float:
        """Convert the neighbor's intervals to seconds. The limit bounds the lifetime of a forged neighbor."""
        return min(intervals * self.interval, MAX_KEEPALIVE_INTERVALS * self._own_interval)

    def interval_after(self, beacon: wire.News | wire.Beat) -> float:
        """Return the interval that a compressed beacon states, or else the known one."""
        if isinstance(beacon, wire.News) and beacon.interval is not None:
            return clamp_interval(beacon.interval, self._own_interval)
        return self.interval

    def expand_sequence(self, truncated: int, now: float) -> int | None:
        """Return the full sequence number of a NEWS or BEAT, or None if a later beacon has overtaken it."""
        if self.sequence is None:
            self._aligned = False
            return truncated % SEQUENCE_MODULUS
        ahead = (truncated - self.sequence) % SEQUENCE_MODULUS
        if not self.in_order and not 0 < ahead <= SEQUENCE_MODULUS // 2:
            return None
        may_have_wrapped = now - self.beacon_at > WRAP_INTERVALS * self.interval
        self._wrap_assumed |= may_have_wrapped
        return self.sequence + ahead + (SEQUENCE_MODULUS if may_have_wrapped or not ahead else 0)

    def align_sequence(self, full: int) -> None:
        """Correct the latest sequence number, given the full number of the HELLO that follows it."""
        if self.sequence is not None and (not self._aligned or (self._wrap_assumed and full <= self.sequence)):
            self.sequence = full - ((full - self.sequence) % SEQUENCE_MODULUS or SEQUENCE_MODULUS)
        self._aligned = True
        self._wrap_assumed = False
