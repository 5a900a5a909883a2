"""Carrier sense by received power, and reception by the signal to interference and noise ratio (SINR).

The rules follow ns-3's YansWifiPhy (Lacage and Henderson, "Yet another network simulator", 2006), with a threshold per
rate in place of its error curves. Arrays have one entry per host, and powers are in mW.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.radio.backoff import ROUNDING, Backoff
from roamcast.emulation.radio.channel import Channel
from roamcast.emulation.radio.frame import Transmission
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.propagation import LogDistance
from roamcast.topologies.schema.radio import LogDistanceRadio

PREAMBLE_SINR = 10**0.4  # 4 dB, needed to synchronize to a frame
DETECTION_TIME = 4e-6  # s; frames that start closer together compete for a receiver
RATE_MARGIN = 1.5  # standard deviations of fading by which a link must exceed a rate's sensitivity
TRIES_PER_RATE = 2  # before a unicast falls back to the next slower rate
FADING_SAMPLES = 8192


@dataclass(slots=True)
class _Signal:
    start: float  # s
    end: float  # s
    reserved_until: float  # s, including the acknowledgement
    power: np.ndarray
    peak: np.ndarray  # the highest total power of all signals since the start
    locked: np.ndarray  # whether the host has synchronized to this signal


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
        self._busy_since = np.full(count, -1.0)
        self._busy_until = np.full(count, -1.0)
        self._deaf_until = np.full(count, -1.0)  # while the host transmits
        self._occupancy = np.zeros(count)
        self.busy_time = 0.0

    def senses(self, host: int, now: float) -> bool:
        since, until = self._busy_since[host], self._busy_until[host]
        return bool(since + self._slot - ROUNDING <= now < until + self._difs - ROUNDING)

    def busy_until(self, host: int) -> float:
        return float(self._busy_until[host])

    def unicast_rate(self, sender: int, receiver: int, failures: int, now: float) -> float:
        snr = float(self._mean_power(sender, now)[receiver]) / (self._noise * self._margin)
        fastest = max((k for k, rate in enumerate(self._rates) if self._unicast_sinr[rate] <= snr), default=0)
        return self._rates[max(0, fastest - failures // TRIES_PER_RATE)]

    def start(self, transmission: Transmission, airtime: float) -> None:
        sender = transmission.frame.sender
        now = transmission.start
        self._latest[sender] = self._emit(sender, now, now + airtime, transmission.end)

    def finish(self, transmission: Transmission) -> Sequence[int]:
        frame = transmission.frame
        signal = self._latest[frame.sender]
        sinr = self._base_sinr if frame.destination is None else self._unicast_sinr[frame.bitrate]
        strong = signal.power >= max(self._sensitivity, sinr * self._noise)
        collided = strong & ~(signal.locked & self._exceeds(signal, sinr))
        transmission.collided = set(collided.nonzero()[0].tolist()) or None
        hosts: list[int] = strong.nonzero()[0].tolist()
        return hosts

    def acknowledge(self, transmission: Transmission, receiver: int) -> bool:
        sender = transmission.frame.sender
        ack = self._emit(receiver, self._latest[sender].end, transmission.end, transmission.end)
        return bool(ack.locked[sender] and self._exceeds(ack, self._base_sinr)[sender])

    def take_occupancy(self) -> Sequence[float]:
        occupancy: list[float] = self._occupancy.tolist()
        self._occupancy.fill(0.0)
        return occupancy

    def _mean_power(self, sender: int, now: float) -> np.ndarray:
        return self._propagation.powers(sender, self._neighborhood.of[sender], now)

    def _exceeds(self, signal: _Signal, sinr: float) -> np.ndarray:
        """Return where the signal's SINR has been at least `sinr` (a ratio) so far."""
        result: np.ndarray = signal.power * (1 + 1 / sinr) >= signal.peak + self._noise
        return result

    def _emit(self, sender: int, now: float, end: float, reserved_until: float) -> _Signal:
        offset = int(FADING_SAMPLES * keyed_random.uniform(self._keys[sender], int(now * 1e9)))
        power = self._mean_power(sender, now) * self._gains[offset : offset + self._count]
        signal = _Signal(now, end, reserved_until, power, power, power >= self._sensitivity)
        self._occupancy[sender] += end - now
        busy_until = np.zeros(self._count)
        if self._carrier_sense:
            self._occupancy += signal.locked * (end - now)
            others = [other for other in self._signals if other.end > now + ROUNDING]
            self._signals = sorted([signal, *others], key=lambda other: -other.end)
            signal.peak, busy_until = self._superpose()
            self._synchronize(signal, sender, others)
        else:
            self.busy_time += int(signal.locked.sum()) * (end - now)
        busy_until[sender] = reserved_until
        self._defer(now, busy_until)
        return signal

    def _superpose(self) -> tuple[np.ndarray, np.ndarray]:
        """Return the total power on the air, and until when (s) it keeps each host's channel busy, or 0."""
        last, *earlier = self._signals
        total = last.power
        busy_until = (total >= self._sensitivity) * last.reserved_until
        for signal in earlier:
            total = total + signal.power
            busy_until = np.maximum(busy_until, (total >= self._sensitivity) * signal.reserved_until)
        return total, busy_until

    def _synchronize(self, signal: _Signal, sender: int, others: list[_Signal]) -> None:
        """Lock the idle receivers that detect a new signal, and add its interference to the other signals."""
        self._deaf_until[sender] = signal.end
        if not others:
            return
        signal.locked &= self._exceeds(signal, PREAMBLE_SINR) & (self._deaf_until <= signal.start + ROUNDING)
        for other in others:
            other.peak = np.maximum(other.peak, signal.peak)
            other.locked[sender] = False
            if signal.start - other.start < DETECTION_TIME:
                other.locked &= self._exceeds(other, PREAMBLE_SINR)
            signal.locked &= ~other.locked

    def _defer(self, now: float, busy_until: np.ndarray) -> None:
        added = busy_until - np.maximum(self._busy_until, now)
        extended = added > 0.0
        self.busy_time += float(added.dot(extended))
        self._busy_since[extended & (self._busy_until <= now - self._difs + ROUNDING)] = now
        np.copyto(self._busy_until, busy_until, where=extended)
        for host, backoff in self._backoffs.items():
            if extended[host]:
                backoff.freeze(now, float(busy_until[host]))


def _linear(decibels: float) -> float:
    return float(10.0 ** (decibels / 10))


def _fading_gains(quantile: Callable[[float], float], seed: int, hosts: int) -> np.ndarray:
    """Return shuffled quantiles as ratios. A slice at a random offset is much cheaper than a draw per receiver."""
    gains = [_linear(quantile((k + 0.5) / FADING_SAMPLES)) for k in range(FADING_SAMPLES)]
    keyed_random.stream(seed, "fading").shuffle(gains)
    return np.resize(gains, FADING_SAMPLES + hosts)
