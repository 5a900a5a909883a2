"""Carrier sense by received power, and reception by the signal to interference and noise ratio (SINR).

The rules follow ns-3's YansWifiPhy (Lacage and Henderson, "Yet another network simulator", 2006), with a threshold per
rate in place of its error curves. Powers are in mW.

A frame's powers are a list with one entry per host. The work per frame covers only the hosts in reach,
and only the other frames that reach some of the same hosts.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from operator import attrgetter
from typing import Final

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.radio.backoff import ROUNDING, Backoff
from roamcast.emulation.radio.busy_time import BusyTime
from roamcast.emulation.radio.channel import Channel
from roamcast.emulation.radio.frame import NOISE, Transmission
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.propagation import LogDistance
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio

PREAMBLE_SINR: Final = 10**0.4  # 4 dB, needed to synchronize to a frame
DETECTION_TIME: Final = 4e-6  # s; frames that start closer together compete for a receiver
RATE_MARGIN: Final = 1.5  # standard deviations of fading by which a link must exceed a rate's sensitivity
TRIES_PER_RATE: Final = 2  # before a unicast falls back to the next slower rate
FADING_SAMPLES: Final = 8192


class _Signal:
    """A frame or an acknowledgement on the air. Times are in s."""

    def __init__(self, sender: int, start: float, end: float, reserved_until: float, hosts: int) -> None:
        self.sender = sender
        self.start = start
        self.end = end
        self.reserved_until = reserved_until  # including the acknowledgement
        self.power = [0.0] * hosts
        self.reached: list[int] = []  # the hosts that get any power
        self.reach_mask = 0  # the same hosts, as a bitmap
        self.audible: list[int] = []  # the hosts that would sense this signal alone
        self.peaks: dict[int, float] = {}  # the highest total power so far, at the hosts synchronized to this signal
        self.overlaps: list[tuple[int, list[float]]] = []  # the `sender` and `power` of the signals that interfere


class SinrChannel(Channel):
    """A `Channel` on which interference adds up. A receiver stays with the first frame whose preamble it detects."""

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
        self._slot = radio.phy.slot
        self._difs = radio.phy.difs
        self._carrier_sense = radio.carrier_sense
        self._noise = _linear(radio.noise_floor)
        self._sensitivity = _linear(radio.sensitivity)
        self._base_sinr = _linear(radio.phy.min_sinr(radio.base_rate))
        self._unicast_sinr = {rate: _linear(sinr) for rate, sinr in radio.unicast_rates().items()}
        self._rates = sorted(self._unicast_sinr)
        self._margin = _linear(RATE_MARGIN * propagation.fading.deviation)
        self._keys = [keyed_random.key(seed, "fading", host) for host in range(count)]
        self._gains = _fading_gains(propagation.fading.quantile, seed, count)
        self._signals: list[_Signal] = []  # on the air
        self._latest: dict[int, _Signal] = {}  # each sender's latest data frame
        self._silence = _Signal(-1, -1.0, -1.0, -1.0, count)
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

    def start(self, transmission: Transmission, airtime: float) -> None:
        sender = transmission.frame.sender
        now = transmission.start
        self._latest[sender] = self._emit(sender, now, now + airtime, transmission.end)

    def finish(self, transmission: Transmission) -> Sequence[int]:
        frame = transmission.frame
        signal = self._latest[frame.sender]
        sinr = self._base_sinr if frame.destination is None else self._unicast_sinr[frame.bitrate]
        weakest = sinr * self._noise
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
        ack = self._emit(receiver, self._latest[sender].end, transmission.end, transmission.end)
        return self._receives(sender, ack, self._base_sinr)

    def take_occupancy(self) -> Sequence[float]:
        occupancy = self._occupancy
        self._occupancy = [0.0] * self._count
        return occupancy

    def _receives(self, host: int, signal: _Signal, sinr: float) -> bool:
        """Return whether the host is synchronized to the signal, with an SINR of at least `sinr` (a ratio) so far."""
        return host in signal.peaks and signal.power[host] * (1 + 1 / sinr) >= signal.peaks[host] + self._noise

    def _interferer(self, host: int, signal: _Signal) -> int:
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

    def _emit(self, sender: int, now: float, end: float, reserved_until: float) -> _Signal:
        offset = int(FADING_SAMPLES * keyed_random.uniform(self._keys[sender], int(now * 1e9)))
        signal = _Signal(sender, now, end, reserved_until, self._count)
        receivers = self._neighborhood.of[sender]
        for host, mean in zip(receivers, self._propagation.powers(sender, receivers, now)):
            if mean > 0.0:
                signal.power[host] = power = mean * self._gains[offset + host]
                signal.reached.append(host)
                if power >= self._sensitivity:
                    signal.audible.append(host)
        signal.audible.sort()
        signal.reach_mask = self._propagation.reach_mask(sender, receivers, now)
        self._occupancy[sender] += end - now
        self._defer([sender], now, reserved_until)
        if not self._carrier_sense:
            signal.peaks = {host: signal.power[host] for host in signal.audible}
            self.busy_time.add(signal.audible, now, end)
            return signal
        self._deaf_until[sender] = end
        if self._locked[sender].end > now + ROUNDING:
            self._unlock(sender)
        self._signals = [other for other in self._signals if other.end > now + ROUNDING]
        others = [other for other in self._signals if other.reach_mask & signal.reach_mask]
        self._signals.append(signal)
        self._defer(signal.audible, now, reserved_until)
        self._synchronize(signal, self._superpose(signal, others) if others else signal.power)
        return signal

    def _superpose(self, signal: _Signal, others: list[_Signal]) -> list[float]:
        """Let a new signal interfere with the others. Return the total power, which is valid for the hosts in reach."""
        now = signal.start
        total = signal.power.copy()
        for other in others:
            for host in other.reached:
                total[host] += other.power[host]
            signal.overlaps.append((other.sender, other.power))
            other.overlaps.append((signal.sender, signal.power))
        for other in others:
            peaks = other.peaks
            for host, peak in peaks.items():
                if total[host] > peak:
                    peaks[host] = total[host]
            if now - other.start < DETECTION_TIME:
                for host in list(peaks):
                    if not self._receives(host, other, PREAMBLE_SINR):
                        self._unlock(host)
        sensing = sorted([host for host in signal.reached if total[host] >= self._sensitivity])
        self._sense_sum(sensing, [signal, *others], now)
        return total

    def _sense_sum(self, hosts: list[int], signals: list[_Signal], now: float) -> None:
        """Keep each host's channel busy for as long as the remaining signals together reach the sensitivity."""
        signals.sort(key=attrgetter("end"), reverse=True)
        stages: list[tuple[list[float], float]] = []  # each signal's power, and the last reservation up to its end
        until = 0.0
        for signal in reversed(signals):
            until = max(until, signal.reserved_until)
            stages.insert(0, (signal.power, until))
        for host in hosts:
            busy_until = self._busy_until[host]
            total = 0.0
            for power, until in stages:
                if until <= busy_until:
                    break
                total += power[host]
                if total >= self._sensitivity:
                    self._defer([host], now, until)
                    break

    def _synchronize(self, signal: _Signal, total: list[float]) -> None:
        """Lock the idle receivers that detect a new signal's preamble amid the `total` power."""
        now = signal.start + ROUNDING
        duration = signal.end - signal.start
        for host in signal.audible:
            self._occupancy[host] += duration
            is_idle = self._locked[host].end <= now and self._deaf_until[host] <= now
            if is_idle and signal.power[host] * (1 + 1 / PREAMBLE_SINR) >= total[host] + self._noise:
                signal.peaks[host] = total[host]
                self._locked[host] = signal

    def _unlock(self, host: int) -> None:
        del self._locked[host].peaks[host]
        self._locked[host] = self._silence

    def _defer(self, hosts: list[int], now: float, until: float) -> None:
        """Keep the hosts' channels busy at least `until` (s)."""
        self.busy_time.add(hosts, now, until)
        idle_before = now - self._difs + ROUNDING
        for host in hosts:
            previous = self._busy_until[host]
            if until > previous:
                self._busy_until[host] = until
                if previous <= idle_before:
                    self._busy_since[host] = now
                if host in self._backoffs:
                    self._backoffs[host].freeze(now, until)


def _linear(decibels: float) -> float:
    return float(10.0 ** (decibels / 10))


def _fading_gains(quantile: Callable[[float], float], seed: int, hosts: int) -> list[float]:
    """Return shuffled quantiles as ratios. A slice at a random offset is much cheaper than a draw per receiver."""
    gains = [_linear(quantile((k + 0.5) / FADING_SAMPLES)) for k in range(FADING_SAMPLES)]
    keyed_random.stream(seed, "fading").shuffle(gains)
    return [gains[k % FADING_SAMPLES] for k in range(FADING_SAMPLES + hosts)]
