"""A scenario's radio in wmediumd's terms: an SNR for each pair of stations, and frame error rates by signal and rate.

The SNRs carry everything that changes slowly: distance, shadowing, obstacles, cut links and hosts that are down. The
error table carries fast fading and `radio.loss`, which wmediumd draws for every attempt. wmediumd applies an SNR to
both directions, so a pair gets that of the weaker one.
"""

from collections.abc import Callable

import numpy as np

from roamcast.emulation import addresses
from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.propagation import NOMINAL, LogDistance
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.scheduler import Scheduler
from roamcast.emulation.worlds.mininet.wmediumd import MIN_SNR, NOISE, supported_rate
from roamcast.mobility import LinkTable
from roamcast.node.schema.ieee80211 import DSSS, OFDM
from roamcast.topologies.scenario.schema.radio import LINK_EXISTS, LogDistanceRadio, UnitDiskRadio
from roamcast.topologies.scenario.schema.worlds import LOSS_STEP, MAX_LOSS_RATES

SIGNALS = range(-120, 0)  # dBm: the rows of the error table
NO_LINK = SIGNALS[0] - 1 - NOISE  # dB; wmediumd loses every frame below its table
MIN_RECEPTION = 0.001  # weaker pairs get NO_LINK, which saves their updates
MAX_CHANGES = 5000  # that fit in one message to the driver


def rates(radio: UnitDiskRadio | LogDistanceRadio) -> list[float]:
    """Return the rates (Mbit/s) from which the kernel may choose. Linux limits broadcasts to the same set."""
    unicast = list(radio.unicast_rates()) if isinstance(radio, LogDistanceRadio) else [radio.data_rate]
    return sorted({supported_rate(rate) for rate in (radio.base_rate, *unicast)})


def signal_offset(radio: LogDistanceRadio) -> float:
    """Return the dB that are added to all signals, which is 0 for the default radio.

    wmediumd works in whole dB, and drops broadcasts below -90 dBm. A more sensitive radio is shifted above that level.
    """
    sensitivity = round(radio.broadcast_sensitivity)
    weakest_link = sensitivity - int(radio.fading_model.quantile(1 - LINK_EXISTS))
    return sensitivity - radio.broadcast_sensitivity + max(0, NOISE + MIN_SNR - weakest_link)


def error_table(radio: UnitDiskRadio | LogDistanceRadio, links: LinkTable | None) -> str:
    """Return the file for `wmediumd -x`: a row for each signal, with the frame error rates of hwsim's twelve rates."""
    columns = [_error_rates(radio, links, rate) for rate in (*DSSS, *OFDM)]
    return "".join(" ".join(f"{value:g}" for value in row) + "\n" for row in zip(SIGNALS, *columns))


def _error_rates(radio: UnitDiskRadio | LogDistanceRadio, links: LinkTable | None, rate: float) -> list[float]:
    """Return the frame error rate at `rate` bit/s for each of SIGNALS."""
    if isinstance(radio, UnitDiskRadio):
        losses = dict(_disk_levels(radio.loss, links).values())
        return [round(losses.get(signal, 1.0), 6) for signal in SIGNALS]
    used = {**radio.unicast_rates(), radio.base_rate: radio.phy.min_sinr(radio.base_rate)}
    sinr = {supported_rate(known): sinr for known, sinr in used.items()}.get(rate / 1e6, radio.phy.min_sinr(rate))
    threshold = round(max(radio.sensitivity, radio.noise_floor + sinr) + signal_offset(radio), 6)
    fading = radio.fading_model
    return [round(1 - (1 - radio.loss) * fading.reception(signal - threshold), 6) for signal in SIGNALS]


def _disk_levels(radio_loss: float, links: LinkTable | None) -> dict[float, tuple[int, float]]:
    """Return, for each loss rate on the unit disk, the signal (dBm) that stands for it and the loss at that signal.

    The unit disk has no signals of its own. If there are too many rates, the table's are rounded.
    """
    applied: dict[float, float] = {}
    if links:
        applied = {1.0 - ratio: 1.0 - ratio for ratio in links.ratios}
    if len(applied) > MAX_LOSS_RATES:
        applied = {loss: round(loss / LOSS_STEP) * LOSS_STEP for loss in applied}
    applied[radio_loss] = radio_loss
    signals = {loss: int(NOMINAL) - rank for rank, loss in enumerate(sorted(set(applied.values())))}
    return {loss: (signals[rounded], rounded) for loss, rounded in applied.items()}


class LinkSnrs:
    """Follows a scenario's links, records them, and tracks the SNRs that wmediumd has been given."""

    def __init__(self, scheduler: Scheduler, plan: Plan, record: Callable[..., None]) -> None:
        scenario = plan.scenario
        self._radio = scenario.radio
        self._propagation = propagation_of(scenario.radio, plan.movement, scenario.run.seed, scenario.radio_overrides)
        levels = _disk_levels(scenario.radio.loss, plan.movement.link_table)
        self._by_loss = {loss: signal for loss, (signal, _) in levels.items()}
        self.neighborhood = Neighborhood(
            scheduler,
            plan.movement,
            self._propagation,
            scenario.radio.loss,
            record,
            scenario.run.duration,
            plan.churn.late,
            reciprocal=True,
        )
        self._pairs = np.transpose(np.triu_indices(len(plan.movement), 1))
        self._sent = self._snrs(0.0)

    def config(self) -> str:
        """Return the file for `wmediumd -c`, with the current SNRs."""
        ids = ", ".join(f'"{addresses.mac(host).hex(":")}"' for host in range(len(self.neighborhood.of)))
        links = ", ".join(f"({a}, {b}, {snr})" for (a, b), snr in zip(self._pairs.tolist(), self._sent.tolist()))
        return f'ifaces: {{ ids = [{ids}]; }};\nmodel: {{ type = "snr"; links = ({links}); }};\n'

    def changes(self, time: float) -> list[list[int]]:
        """Return [host, host, SNR in dB] for the pairs that differ at `time` (s) from their last reported value."""
        snrs = self._snrs(time)
        changed = np.flatnonzero(snrs != self._sent)
        changed = changed[np.argsort(-abs(snrs - self._sent)[changed], kind="stable")[:MAX_CHANGES]]  # largest first
        self._sent[changed] = snrs[changed]
        return list(np.column_stack([self._pairs[changed], snrs[changed]]).tolist())

    def _snrs(self, time: float) -> np.ndarray:
        """Return the SNR (whole dB) of each pair."""
        signals = self._signals(time)
        weaker = np.minimum(signals, signals.T)[tuple(self._pairs.T)]
        return np.asarray(np.clip(weaker.round() - NOISE, NO_LINK, SIGNALS[-1] - NOISE), dtype=int)

    def _signals(self, time: float) -> np.ndarray:
        """Return the signals (dBm) by sender (row) and receiver (column), with -inf where there is no link."""
        radio = self._radio
        reached = self.neighborhood.of
        signals = np.full((len(reached), len(reached)), -np.inf)
        if isinstance(radio, UnitDiskRadio):
            for sender, receivers in enumerate(reached):
                losses = [self.neighborhood.loss(sender, other) for other in receivers]
                signals[sender, list(receivers)] = [self._by_loss[loss] for loss in losses]
            return signals
        assert isinstance(self._propagation, LogDistance)
        powers = np.zeros_like(signals)
        for sender, receivers in enumerate(reached):
            powers[sender, list(receivers)] = self._propagation.powers(sender, receivers, time)
        weakest = radio.broadcast_sensitivity - self._propagation.fading.quantile(1 - MIN_RECEPTION)
        audible = powers >= 10 ** (weakest / 10)
        signals[audible] = 10 * np.log10(powers[audible]) + signal_offset(radio)
        return signals
