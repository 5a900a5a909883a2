"""The common part of the channels that know each frame's power: fading, rate adaptation and deferral.

Powers are in mW. A frame's powers are a list with one entry per host, but the work per frame covers only the hosts in
reach.
"""

from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.radio.backoff import ROUNDING, Backoff
from roamcast.emulation.radio.busy_time import BusyTime
from roamcast.emulation.radio.channel import Channel
from roamcast.emulation.radio.frame import NOISE, Transmission
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.propagation import LogDistance
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio

RATE_MARGIN: Final = 1.5  # standard deviations of fading by which a link must exceed a rate's sensitivity
TRIES_PER_RATE: Final = 2  # before a unicast falls back to the next slower rate
FADING_SAMPLES: Final = 8192


class Signal:
    """A frame or an acknowledgement on the air. Times are in s."""

    def __init__(self, sender: int, start: float, end: float, reserved_until: float, hosts: int) -> None:
        self.sender = sender
        self.start = start
        self.end = end
        self.reserved_until = reserved_until  # including the acknowledgement
        self.sinr = 0.0  # the ratio that its rate needs
        self.weakest_decoded = 0.0  # mW that a receiver needs on a quiet channel
        self.power = [0.0] * hosts
        self.reached: list[int] = []  # the hosts that get any power
        self.reach_mask = 0  # the same hosts, as a bitmap
        self.audible: list[int] = []  # the hosts that would sense this signal alone
        self.peaks: dict[int, float] = {}  # the highest total power so far, at the hosts synchronized to this signal
        self.overlaps: list[tuple[int, list[float]]] = []  # the `sender` and `power` of the signals that interfere


class PathLossChannel(Channel):
    """A `Channel` whose subclass decides from the received powers who defers, and which frames collide."""

    def __init__(
        self,
        radio: LogDistanceRadio,
        propagation: LogDistance,
        neighborhood: Neighborhood,
        backoffs: Mapping[int, Backoff],
        seed: int,
    ) -> None:
        """`backoffs` is the medium's live mapping of the running counters, by host."""
        self._count = count = len(neighborhood.of)
        self._propagation = propagation
        self._neighborhood = neighborhood
        self._backoffs = backoffs
        self._phy = radio.phy
        self._slot = radio.phy.slot
        self._difs = radio.phy.difs
        self._noise = linear(radio.noise_floor)
        self._sensitivity = linear(radio.sensitivity)
        threshold = radio.carrier_sense_threshold
        self._weakest_sensed = self._sensitivity if threshold is None else linear(threshold)
        self._base_sinr = linear(radio.phy.min_sinr(radio.base_rate))
        self._unicast_sinr = {rate: linear(sinr) for rate, sinr in radio.unicast_rates().items()}
        self._rates = sorted(self._unicast_sinr)
        self._margin = linear(RATE_MARGIN * propagation.fading.deviation)
        self._keys = [keyed_random.key(seed, "fading", host) for host in range(count)]
        self._gains = _fading_gains(propagation.fading.quantile, seed, count)
        self._latest: dict[int, Signal] = {}  # each sender's latest frame, other than an acknowledgement
        self._silence = Signal(-1, -1.0, -1.0, -1.0, count)
        self._locked = [self._silence] * count  # the signal to which each host last synchronized
        self._busy_since = [-1.0] * count
        self._busy_until = [-1.0] * count
        self._deaf_until = [-1.0] * count  # while the host transmits
        self._occupancy = [0.0] * count
        self.busy_time = BusyTime(count)

    def senses(self, host: int, now: float) -> bool:
        return self._busy_since[host] + self._slot - ROUNDING <= now < self._busy_until[host] + self._difs - ROUNDING

    def busy_until(self, host: int) -> float:
        return self._busy_until[host]

    def unicast_rate(self, sender: int, receiver: int, failures: int, now: float) -> float:
        receivers = self._neighborhood.of[sender]
        powers = self._propagation.powers(sender, receivers, now)
        snr = powers[receivers.index(receiver)] / (self._noise * self._margin) if receiver in receivers else 0.0
        fastest = max([k for k, rate in enumerate(self._rates) if self._unicast_sinr[rate] <= snr], default=0)
        return self._rates[max(0, fastest - failures // TRIES_PER_RATE)]

    def start(self, transmission: Transmission, now: float, airtime: float) -> None:
        frame = transmission.frame
        if frame.rates:
            sinr = linear(self._phy.min_sinr(frame.bitrate))
        elif frame.destination is None:
            sinr = self._base_sinr
        else:
            sinr = self._unicast_sinr[frame.bitrate]
        self._latest[frame.sender] = self._emit(frame.sender, now, now + airtime, transmission.end, sinr)

    def finish(self, transmission: Transmission) -> Sequence[int]:
        frame = transmission.frame
        signal = self._latest[frame.sender]
        sinr = signal.sinr
        weakest = signal.weakest_decoded
        hosts = []
        for host in signal.audible:
            if signal.power[host] < weakest or (frame.destination is not None and host != frame.destination):
                continue
            hosts.append(host)
            if not self._receives(host, signal, sinr):
                transmission.mark_collision(host, self._interferer(host, signal))
        return hosts

    def acknowledge(self, transmission: Transmission, receiver: int) -> bool:
        sender = transmission.frame.sender
        ack = self._emit(receiver, self._latest[sender].end, transmission.end, transmission.end, self._base_sinr)
        return self._receives(sender, ack, self._base_sinr)

    def take_occupancy(self) -> Sequence[float]:
        occupancy = self._occupancy
        self._occupancy = [0.0] * self._count
        return occupancy

    @abstractmethod
    def _emit(self, sender: int, now: float, end: float, reserved_until: float, sinr: float) -> Signal:
        """Put a signal on the air, whose rate needs `sinr` (a ratio), and let it act on the hosts in reach."""

    @abstractmethod
    def _receives(self, host: int, signal: Signal, sinr: float) -> bool:
        """Return whether the host can decode the signal so far, at a rate that needs `sinr` (a ratio)."""

    def _interferer(self, host: int, signal: Signal) -> int:
        """Return the host itself if it transmitted during the signal, or else the strongest other sender, or NOISE."""
        if self._deaf_until[host] > signal.start + ROUNDING:
            return host
        interferer = NOISE
        strongest = 0.0
        for sender, power in signal.overlaps:
            if power[host] > strongest:
                interferer = sender
                strongest = power[host]
        return interferer

    def _propagate(self, sender: int, now: float, end: float, reserved_until: float, sinr: float) -> Signal:
        """Return a new signal with its power at each host, and keep its sender busy."""
        offset = int(FADING_SAMPLES * keyed_random.uniform(self._keys[sender], int(now * 1e9)))
        signal = Signal(sender, now, end, reserved_until, self._count)
        signal.sinr = sinr
        signal.weakest_decoded = max(self._sensitivity, sinr * self._noise)
        receivers = self._neighborhood.of[sender]
        for host, mean in zip(receivers, self._propagation.powers(sender, receivers, now)):
            if mean > 0.0:
                signal.power[host] = power = mean * self._gains[offset + host]
                signal.reached.append(host)
                if power >= self._weakest_sensed:
                    signal.audible.append(host)
        signal.audible.sort()
        signal.reach_mask = self._propagation.reach_mask(sender, receivers, now)
        self._occupancy[sender] += end - now
        self._defer([sender], now, reserved_until)
        return signal

    def _defer(self, hosts: list[int], now: float, until: float, extra_wait: float = 0.0) -> None:
        """Keep the hosts' channels busy at least `until` (s), and the hosts silent for `extra_wait` (s) longer."""
        self.busy_time.add(hosts, now, until)
        until += extra_wait
        idle_before = now - self._difs + ROUNDING
        for host in hosts:
            previous = self._busy_until[host]
            if until > previous:
                self._busy_until[host] = until
                if previous <= idle_before:
                    self._busy_since[host] = now
                if host in self._backoffs:
                    self._backoffs[host].freeze(now, until)


def linear(decibels: float) -> float:
    """Return dB as a ratio, or dBm as mW."""
    return float(10.0 ** (decibels / 10))


def _fading_gains(quantile: Callable[[float], float], seed: int, hosts: int) -> list[float]:
    """Return shuffled quantiles as ratios. A slice at a random offset is much cheaper than a draw per receiver."""
    gains = [linear(quantile((k + 0.5) / FADING_SAMPLES)) for k in range(FADING_SAMPLES)]
    keyed_random.stream(seed, "fading").shuffle(gains)
    return [gains[k % FADING_SAMPLES] for k in range(FADING_SAMPLES + hosts)]
