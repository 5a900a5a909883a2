"""What is known of one life of one node in radio range: its datagrams, its beacons, and how long it may be silent.

cugola-murphy-picco-mobile-environment, section 5.1.1. A neighbor goes down when nothing at all was heard of it for as
long as `patience` beacons take. On a link that loses 30 % three beacons in a row are missed every minute or two, so a
fixed count would flap; the count follows the loss that the gaps in the beacons' sequence numbers show, between
`hello_losses` and MAX_MISSED_BEACONS, such that a run of that length is rarer than FALSE_TIMEOUT_PROBABILITY a beacon.
tests/node/link/test_neighbors.py holds what follows from that: a link that loses nothing is missed 2.4 to 3.1 beacons after
it vanished in the mean, a lossy one after MAX_MISSED_BEACONS + 1 at most, and at 2, 10 and 30 % of loss an end flaps no more
than 15 times in 360,000 beacons.

A tree cannot wait for that long. After fewer beacons, `suspicion` of them, the neighbor is suspected, and the tree asks
over its link (node/overlay/maodv/tree.py). One missed beacon suffices where few get lost; on a lossy link more are waited for,
so that no answer is as rare there as silence. The question is repeated two to five times, by the same measure: fewer
tries where few datagrams get lost.
"""

from __future__ import annotations

import math

from roamcast.node.environment import Timer
from roamcast.node.link.hello import SEQUENCE_MODULUS, BeaconDecoder
from roamcast.node.link.relay import ACK_TIMEOUTS
from roamcast.node.types import Epoch, Peer
from roamcast.node.util.containers import update_window

REPLAY_WINDOW = 64  # counters behind the newest that are still told apart
BEACON_HISTORY = 16  # beacons remembered a neighbor
LONGEST_STATED = 0xFFFF  # ms: the longest interval that a beacon can state

PROBES_LEAST, MAX_PROBES = 2, len(ACK_TIMEOUTS)  # tries of the question whether a silent neighbor is there
FALSE_TIMEOUT_PROBABILITY = 2e-5  # probability a beacon of a run of losses that ends a living neighbor
MAX_MISSED_BEACONS = 10  # beacons
# A neighbor must send a beacon, and an attached device an ALIVE, within so many of our intervals. Any host sends other
# datagrams, so they would keep it for good in a role that a forger has given it.
MAX_KEEPALIVE_INTERVALS = 4 * MAX_MISSED_BEACONS + 1
PRIOR_LOSS, PRIOR_BEACONS = 0.3, 2  # what is assumed of a link before its first beacon, and how firmly
LOSS_MEMORY = 64  # beacons over which the loss is averaged

REPLAY_MASK = (1 << REPLAY_WINDOW) - 1
BEACON_MASK = (1 << BEACON_HISTORY) - 1


def probe_schedule(loss: float) -> tuple[int, int]:
    """Beacons in a row to miss before a neighbor whose beacons get lost with probability `loss` is asked whether it is
    there, and how often it is asked: the fewest of both, beacons first, after which a living one is called gone no more
    often than by `patience`.

    A question and its answer are lost together if all of its tries fail, each of them two datagrams.
    """
    unanswered = 1 - (1 - loss) ** 2
    missed = 1
    while missed < MAX_MISSED_BEACONS and loss**missed * unanswered**MAX_PROBES > FALSE_TIMEOUT_PROBABILITY:
        missed += 1
    tries = PROBES_LEAST
    while tries < MAX_PROBES and loss**missed * unanswered**tries > FALSE_TIMEOUT_PROBABILITY:
        tries += 1
    return missed, tries


def beacons_until_timeout(loss: float, least: int) -> int:
    """Beacons in a row to miss before a neighbor whose beacons get lost with probability `loss` is gone.

    The smallest n with loss**n <= FALSE_TIMEOUT_PROBABILITY, between `least` and MAX_MISSED_BEACONS (or `least` if that is more).
    """
    if loss <= 0.0:
        return least
    if loss >= 1.0:
        return max(least, MAX_MISSED_BEACONS)
    return max(least, min(MAX_MISSED_BEACONS, math.ceil(math.log(FALSE_TIMEOUT_PROBABILITY) / math.log(loss))))


def clamp_interval(stated: int, own: float) -> float:
    """The interval (s) of a neighbor whose beacon states so many ms: near our own, whatever it claims."""
    least = own if stated == LONGEST_STATED else own / 4  # that one stands for all longer intervals
    return min(max(stated / 1000, least), own * 4)


class Neighbor:
    """What is known of one life of one node in range."""

    __slots__ = (
        "beacon_at",
        "beacons",
        "counter",
        "exact",
        "guessed",
        "heard_at",
        "interval",
        "known",
        "lasting",
        "loss",
        "newest",
        "timeout",
        "peer",
        "rival",
        "round",
        "samples",
        "seen",
        "sequence",
        "first_heard_at",
        "source",
        "strange",
        "suspected_at",
        "suspicion",
        "timer",
        "tries",
        "two_way",
        "unknown",
        "unlisted",
    )

    def __init__(self, peer: Peer, counter: int, now: float, interval: float, source: bytes = b"") -> None:
        self.peer = peer
        self.source = source  # of its first datagram
        self.rival: tuple[Epoch, float] | None = None  # of a datagram in its name that was refused, and when
        self.first_heard_at = now
        self.counter = counter  # the highest of its datagrams
        self.seen = 1  # bit i: the datagram `counter - i` has come
        self.newest = True  # the datagram being handled is the highest so far
        self.heard_at = now
        self.strange = 0  # datagrams of another life under the same id, or far behind the counter
        self.interval = interval
        self.two_way = False
        self.timer: Timer | None = None
        self.suspected_at = now  # when it had last been heard, at the last probe_schedule
        self.beacon_at = now  # when its latest beacon came
        self.known = BeaconDecoder()  # what it says
        self.forget_beacons()

    def forget_beacons(self) -> None:
        """Begin anew, as if no beacon had ever come."""
        self.sequence: int | None = None  # of the latest beacon
        self.exact = False  # `sequence` is right; if not, modulo SEQUENCE_MODULUS only
        self.guessed = False  # a turn was added to `sequence` after a silence, perhaps wrongly
        self.unknown = 0  # latest beacons in a row that did not fit what is known
        self.beacons = 0  # bit i: beacon `sequence - i` has come
        self.loss = PRIOR_LOSS
        self.samples = PRIOR_BEACONS
        self.unlisted = 0  # latest beacons in a row that do not list us
        self.round = 0  # how many of them make the link one-way
        self.timeout = MAX_MISSED_BEACONS * self.interval  # s of silence until it is gone
        self.suspicion = self.timeout  # s of silence until it is asked
        self.tries = MAX_PROBES  # of the question
        self.lasting = False  # few of its datagrams get lost: one without an answer is a reason to ask

    def count_beacon(self, sequence: int, interval: float, least: int) -> None:
        """Count a beacon, and the ones missed before it."""
        gap = 1 if self.sequence is None else min(sequence - self.sequence, BEACON_HISTORY)
        for missed in range(gap - 1, -1, -1):
            self.samples = min(self.samples + 1, LOSS_MEMORY)
            self.loss += ((1.0 if missed else 0.0) - self.loss) / self.samples
        self.beacons = (self.beacons << gap | 1) & BEACON_MASK
        self.sequence = sequence
        self.interval = interval
        # a quarter more, because the beacons jitter
        self.timeout = (beacons_until_timeout(self.loss, least) + 0.25) * interval
        missed, self.tries = probe_schedule(self.loss)
        self.suspicion = (missed + 0.25) * interval
        self.lasting = missed == 1

    def expand_sequence(self, number: int, now: float) -> int | None:
        """The sequence number of a beacon that is numbered modulo SEQUENCE_MODULUS; None for one that is merely late."""
        latest = self.sequence
        if latest is None:
            self.exact = False
            return number % SEQUENCE_MODULUS
        ahead = (number - latest) % SEQUENCE_MODULUS
        if not self.newest and not 0 < ahead <= SEQUENCE_MODULUS // 2:
            return None
        silent = (
            now - self.beacon_at > 0.75 * SEQUENCE_MODULUS * self.interval
        )  # more than one turn may have been missed
        self.guessed |= silent
        return latest + (ahead + SEQUENCE_MODULUS if silent or not ahead else ahead)

    def align(self, sequence: int) -> None:
        """A HELLO says the whole number of a beacon: what was known of it modulo SEQUENCE_MODULUS is known for good."""
        if self.sequence is not None and (not self.exact or self.guessed and sequence <= self.sequence):
            self.sequence = sequence - ((sequence - self.sequence) % SEQUENCE_MODULUS or SEQUENCE_MODULUS)
        self.exact, self.guessed = True, False

    def follow(self, counter: int) -> None:
        """Begin the window again at this counter."""
        self.counter, self.seen, self.newest = counter, 1, True

    def accepts(self, counter: int) -> bool:
        """Slide the window over this life's datagrams; False for one that has come before."""
        ahead = counter - self.counter
        if 0 < ahead < REPLAY_WINDOW:  # what `slid` would do; this runs for every datagram heard
            self.seen = (self.seen << ahead | 1) & REPLAY_MASK
            self.counter = counter
            self.newest = True
            return True
        self.newest = ahead > 0
        if ahead <= -REPLAY_WINDOW:
            self.strange += 1
            return False
        window = update_window(self.counter, self.seen, counter, REPLAY_MASK)
        if window is None:
            return False
        self.counter, self.seen = window
        return True
