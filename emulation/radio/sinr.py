"""Carrier sense by received power, and reception by the signal to interference and noise ratio (SINR).

The rules follow ns-3's YansWifiPhy (Lacage and Henderson, "Yet another network simulator", 2006), with a threshold per
rate in place of its error curves. Powers are in mW.

The work per frame covers only the other frames that reach some of the same hosts.
"""

from collections.abc import Mapping
from operator import attrgetter
from typing import Final

from roamcast.emulation.radio.backoff import ROUNDING, Backoff
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.path_loss_channel import PathLossChannel, Signal
from roamcast.emulation.radio.propagation import LogDistance
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio

PREAMBLE_SINR: Final = 10**0.4  # 4 dB, needed to synchronize to a frame
DETECTION_TIME: Final = 4e-6  # s; frames that start closer together compete for a receiver


class SinrChannel(PathLossChannel):
    """A `Channel` on which interference adds up. A receiver stays with the first frame whose preamble it detects."""

    def __init__(
        self,
        radio: LogDistanceRadio,
        propagation: LogDistance,
        neighborhood: Neighborhood,
        backoffs: Mapping[int, Backoff],
        seed: int,
    ) -> None:
        super().__init__(radio, propagation, neighborhood, backoffs, seed)
        self._carrier_sense = radio.carrier_sense
        self._signals: list[Signal] = []  # on the air
        self.resets_nav = True

    def _receives(self, host: int, signal: Signal, sinr: float) -> bool:
        """Return whether the host is synchronized to the signal, with an SINR of at least `sinr` (a ratio) so far."""
        return host in signal.peaks and signal.power[host] * (1 + 1 / sinr) >= signal.peaks[host] + self._noise

    def _emit(self, sender: int, now: float, end: float, reserved_until: float, sinr: float) -> Signal:
        signal = self._propagate(sender, now, end, reserved_until, sinr)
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

    def _superpose(self, signal: Signal, others: list[Signal]) -> list[float]:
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

    def _sense_sum(self, hosts: list[int], signals: list[Signal], now: float) -> None:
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

    def _synchronize(self, signal: Signal, total: list[float]) -> None:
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
