"""Congestion detection and control. Times are in seconds, and sizes in bytes.

A UDP socket reveals neither the radio's queue nor its retries. Both lengthen the round trip of an acknowledged
datagram, so the round trip is the measure of congestion, as in TCP Vegas and LEDBAT (RFC 6817).

By the datagrams that a node sends and hears, the channel is *busy*, *quiet*, or in between. A quiet radio channel
explains no silence, so a broken link is detected without any grace. Every estimate decays without samples and every
grace is bounded, so congestion can delay the detection of a break, but never prevent it.
"""

import math
from typing import Final

from roamcast.node.schema.ieee80211 import OVERHEAD_BYTES

# A round trip counts up to this many seconds. A longer one is due to a paused process or a forgery.
MAX_SAMPLE: Final = 0.5
# Without samples, an estimate falls to 1/e in this many seconds. It thus bridges a pause in the traffic, but past
# congestion does not lengthen the timeouts for long.
DECAY_TIME: Final = 4.0
# Congestion explains a silence of this many round trips. The value is empirical: a lower one closes working links under
# load, and a higher one delays the repair of real breaks.
GRACE_ROUND_TRIPS: Final = 70
# A busy channel explains a silence of at least this many seconds, which covers one lost beacon at the default interval.
# Hidden terminals can mask a sender even while round trips are short.
BUSY_GRACE = 0.7
# Congestion explains at most this many seconds of silence, which bounds the delay of a repair.
MAX_GRACE = 3.0
# From this share of the time, a neighborhood's load begins to explain silence, and twice the share explains it fully. A
# lower value would close fewer working links under load, but delay more repairs.
MASKING_LOAD = 0.2
# A link with more than this many transmissions per datagram loses over 40 % in each direction. Unless the channel is
# busy, such a link gets no grace, because it is better replaced.
WEAK_ETX = 3.0
# The timers of the handshakes are chosen for a round trip of this many seconds, and stretch with a longer one.
IDLE_ROUND_TRIP = 0.005
# Those timers stretch by at most this factor, so that a repair still ends in bounded time. At this factor, the round
# trip has reached TARGET_ROUND_TRIP, and the channel counts as congested.
MAX_SLOWDOWN = 4.0

# A radio tries a unicast this many times: once, and again up to the default retry limit of 802.11.
RADIO_TRIES: Final = 8
# A long round trip stands for at most this multiple of the nominal airtime: all tries, at rates that fall as they fail.
MAX_UNICAST_FACTOR: Final = 3 * RADIO_TRIES
# Back-offs and timers add up to this many seconds to a round trip, without taking airtime.
ROUND_TRIP_SLACK: Final = 0.001
# This share of a further delay is the airtime of retries. The rest are back-offs, and the frames of other hosts.
ON_AIR_SHARE: Final = 0.5
# Two slow hosts need at most this many seconds to handle a datagram and its acknowledgement. Any further delay is
# blamed on the channel.
MAX_HOST_DELAY: Final = 0.01
# The shortest round trip is forgotten after this many seconds, because the neighbors change.
HOST_DELAY_MEMORY: Final = 60.0
# The longest delay of a reply or a timer falls to 1/e in this many seconds. Busy hosts pause again and again.
PAUSE_MEMORY: Final = 20.0
# This many seconds of unicasts are assumed to have had no retries, so that a single timeout has little weight.
PRIOR_TIME: Final = 0.005

# The congestion window is at least this many bytes, which admit a second full segment while the first is in flight.
MIN_WINDOW_BYTES: Final = 1800
# A window starts at this many bytes, about three full datagrams, like that of TCP (RFC 5681, section 3.1).
INITIAL_WINDOW_BYTES: Final = 3600
# A window grows to at most this many bytes, which are about the 64 full segments that one ACK can cover.
MAX_WINDOW_BYTES: Final = 65536
# A window grows by this many bytes each time that it has been acknowledged in full. That is under half a segment, which
# probes for room more gently than TCP does.
WINDOW_INCREASE: Final = 500
# A round trip of more than this many seconds halves the window. That is the airtime of two full frames at 1 Mbit/s, so
# a longer one means that frames are queueing.
TARGET_ROUND_TRIP: Final = 0.02

# At a round trip of this many seconds, a node pauses for as long as it has sent. The pause grows in proportion, so that
# an idle, fast channel has almost none.
PACING_ROUND_TRIP: Final = 0.005
# A pause is at most this multiple of the airtime before it, so that a node can always send for a fifth of the time.
MAX_PAUSE_RATIO: Final = 4.0
# A pause of less than this many seconds is skipped, because a host's timers are no finer.
MIN_PAUSE: Final = 0.001

# The load is measured over at least this many seconds, which span one round of beacons at the default interval.
LOAD_INTERVAL: Final = 0.5
# The channel counts as quiet this many seconds after its last load. Until then, the beacons that the load has destroyed
# are still among the latest eight.
QUIET_TIME: Final = 4.0
# The channel becomes busy when the counted datagrams take this share of the time. The share is low because the count
# lacks the unicasts of others and the radio's retries.
BUSY_LOAD = 0.1
# The channel ceases to be busy at this share of the time. Half the threshold keeps the state from flapping.
IDLE_LOAD = 0.05
# Up to this share of the time, traffic is too light to explain lost beacons. The value is empirical: a higher one takes
# more collisions for breaks, and a lower one delays more repairs.
QUIET_LOAD = 0.012


def clamp(value: float, low: float, high: float) -> float:
    """Return `min(max(value, low), high)`, which takes several times as long."""
    if value < low:
        value = low
    return high if value > high else value


class CongestionMonitor:
    """Measures the load of the radio channel, and the round trip to the neighbors without their ACK delay.

    All links share one estimate, because they share the radio: a quiet link suffers from the load on the others.
    """

    def __init__(self, rate: float, routed: bool = False) -> None:
        """`rate` is the radio's, in bit/s. On a `routed` network, only the round trip reveals the load of others."""
        self.routed = routed
        self._rate = rate
        self._bytes = 0
        self._counted_since = 0.0
        self._busy = False
        self._busy_at = self._loaded_at = -math.inf
        self.reported_load = 0.0  # share of the time that this node and its neighbors take (channel_load.py)
        self._smoothed = 0.0
        self._sampled_at = -math.inf
        self.base_round_trip = MAX_SAMPLE  # the shortest of late, which outlasts a pause in the samples
        self._base_sampled_at = -math.inf
        self._pause = 0.0
        self._paused_at = -math.inf
        self._host_delay = math.inf  # the least by which a round trip has lately exceeded its nominal airtime
        self._host_delay_at = -math.inf
        self._nominal_time = 0.0  # of the recent unicasts, with exponential decay
        self._measured_time = 0.0  # likewise
        self._measured_at = -math.inf

    def count(self, size: int) -> None:
        """Count a datagram that this node has sent or heard."""
        self._bytes += size + OVERHEAD_BYTES

    def is_busy(self, now: float) -> bool:
        """Return whether the counted datagrams use much of the airtime, with hysteresis."""
        if now - self._counted_since >= LOAD_INTERVAL:
            load = 8 * self._bytes / self._rate / (now - self._counted_since)
            self._busy = load > (IDLE_LOAD if self._busy else BUSY_LOAD)
            if self._busy:
                self._busy_at = now
            if load > QUIET_LOAD:
                self._loaded_at = now
            self._bytes = 0
            self._counted_since = now
        return self._busy

    def was_quiet(self, now: float) -> bool:
        """Return whether there has been too little traffic lately to explain lost beacons."""
        return not self.is_busy(now) and now - self._loaded_at > QUIET_TIME

    def is_weak(self, etx: float, now: float) -> bool:
        """Return whether a link with this ETX loses more beacons than the load explains."""
        return etx > WEAK_ETX and not self.routed and not self.is_busy(now)

    def sample(self, round_trip: float, now: float) -> None:
        smoothed = self.round_trip(now)
        self._smoothed = smoothed + (clamp(round_trip, 0.0, MAX_SAMPLE) - smoothed) / 8
        self._sampled_at = now

    def sample_first_try(self, round_trip: float, now: float) -> None:
        """Note a round trip that no retransmission has made ambiguous."""
        if round_trip <= self.base_round_trip or now - self._base_sampled_at > HOST_DELAY_MEMORY:
            self.base_round_trip = clamp(round_trip, 0.0, MAX_SAMPLE)
            self._base_sampled_at = now
        self.sample_pause(round_trip - self.base_round_trip, now)

    def sample_pause(self, seconds: float, now: float) -> None:
        """Note by how much a reply or a timer was late."""
        if seconds > MIN_PAUSE and seconds > self.longest_pause(now):
            self._pause = min(seconds, MAX_SAMPLE)
            self._paused_at = now

    def longest_pause(self, now: float) -> float:
        """Return how long this host, a neighbor or their radios have lately been unable to act."""
        return self._pause * math.exp((self._paused_at - now) / PAUSE_MEMORY)

    def sample_unicast(self, nominal: float, round_trip: float, now: float) -> None:
        """Compare the round trip of unicasts with their airtime at the nominal rate. A timeout is infinite."""
        if round_trip - nominal < self._host_delay or now - self._host_delay_at > HOST_DELAY_MEMORY:
            if round_trip < MAX_HOST_DELAY:
                self._host_delay = max(round_trip - nominal, 0.0)
                self._host_delay_at = now
        excess = round_trip - nominal - min(self._host_delay, MAX_HOST_DELAY) - ROUND_TRIP_SLACK
        on_air = RADIO_TRIES * nominal if round_trip == math.inf else nominal + ON_AIR_SHARE * excess
        decay = math.exp((self._measured_at - now) / DECAY_TIME)
        self._measured_at = now
        self._nominal_time = decay * self._nominal_time + nominal
        self._measured_time = decay * self._measured_time + clamp(on_air, nominal, MAX_UNICAST_FACTOR * nominal)

    def unicast_factor(self, now: float) -> float:
        """Return the factor, at least 1, by which slower rates and retries lengthen this node's unicasts."""
        decay = math.exp((self._measured_at - now) / DECAY_TIME)
        return (PRIOR_TIME + decay * self._measured_time) / (PRIOR_TIME + decay * self._nominal_time)

    def round_trip(self, now: float) -> float:
        age = now - self._sampled_at
        return self._smoothed * math.exp(-age / DECAY_TIME) if age > 0.0 else self._smoothed

    def timeout(self, now: float) -> float:
        """Return how long to wait for an immediate reply."""
        return min(4 * self.round_trip(now), MAX_SAMPLE)

    def grace(self, now: float) -> float:
        """Return the longest silence that congestion explains. Hidden terminals can mask a sender for that long.

        Long round trips alone are no evidence: the radio's retries to a departing neighbor cause them too.
        """
        if self.was_quiet(now) and not self.routed:
            return 0.0
        return min(max(GRACE_ROUND_TRIPS * self.round_trip(now), BUSY_GRACE * self.is_busy(now)), MAX_GRACE)

    def silence_grace(self, now: float) -> float:
        """Return the part of `grace` that applies to a neighbor that is not heard at all.

        Only a load around this node can drown all of a neighbor's frames. Without one, silence means departure.
        """
        grace = self.grace(now)
        if not grace or self.routed or now - self._busy_at <= QUIET_TIME:
            return grace
        return grace * clamp(self.reported_load / MASKING_LOAD - 1, 0.0, 1.0)

    def slowdown(self, now: float) -> float:
        """Return the factor, at least 1, by which to lengthen the timers of a handshake over several hops."""
        return clamp(self.round_trip(now) / IDLE_ROUND_TRIP, 1.0, MAX_SLOWDOWN)


class CongestionWindow:
    """The limit on one channel's bytes in flight: additive increase, multiplicative decrease (RFC 5681).

    A small window keeps the backlog out of the radio's queue, where nothing can overtake it. It also limits the
    frames for a departed neighbor, each of which the radio tries eight times.
    """

    def __init__(self) -> None:
        self.size = float(INITIAL_WINDOW_BYTES)
        self._decreased_at = -math.inf

    def on_acknowledged(self, size: int) -> None:
        """Grow. Call this only while the window limits the sender (RFC 7661)."""
        self.size = min(self.size + WINDOW_INCREASE * size / self.size, MAX_WINDOW_BYTES)

    def on_congestion(self, sent_at: float, now: float) -> None:
        """Halve the window for a lost or delayed segment, at most once per round trip (RFC 9002, section 7.3.2)."""
        if sent_at >= self._decreased_at:
            self.size = max(self.size / 2, MIN_WINDOW_BYTES)
            self._decreased_at = now


class Pacer:
    """Spaces a node's transmissions, with longer pauses on a busier channel.

    The pauses let hidden terminals finish their frames, and let waiting events fill a datagram.
    """

    def __init__(self, monitor: CongestionMonitor) -> None:
        self._monitor = monitor
        self._resume_at = -math.inf

    def on_sent(self, airtime: float, now: float) -> None:
        ratio = self._monitor.round_trip(now) / PACING_ROUND_TRIP
        if self._resume_at < now:
            self._resume_at = now
        self._resume_at += airtime * (ratio if ratio < MAX_PAUSE_RATIO else MAX_PAUSE_RATIO)

    def pause(self, now: float) -> float:
        """Return the time until events may be sent again, or 0."""
        remaining = self._resume_at - now
        return remaining if remaining >= MIN_PAUSE else 0.0
