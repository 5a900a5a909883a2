"""The radio links of a user's network: computed as wmediumd does, and checked against what the stations receive.

A script can change a network in ways that Mininet-WiFi does not know about. If the frames contradict the computed
links, the links count as unknown, and the run has no physical bound.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from roamcast.emulation.radio.link_records import LinkRecords
from roamcast.emulation.worlds.mininet.wmediumd import MIN_SNR, REFERENCE_LOSS
from roamcast.topologies.scenario.schema.radio import LINK_EXISTS

CHANNEL_1 = 2.412  # GHz
LINGER = 1.0  # s after a link has ended in which its frames may still be read
SIGNIFICANCE = 1e-6  # a series of losses with this probability contradicts a link
MAX_DELIVERY = 0.75  # highest delivery probability assumed for that, because frames also interfere


def delivery(survey: Mapping[str, Any]) -> np.ndarray:
    """Return the broadcast delivery probabilities of a `driver.survey`, by sender (row) and receiver (column)."""
    cells = np.array(survey["cells"])
    if "errors" in survey:
        probability = np.zeros((len(cells), len(cells)))
        for a, b, error in survey["errors"]:
            probability[a, b] = probability[b, a] = round(1.0 - error, 6)
    else:
        places = np.array(survey["places"])
        power, gain, frequency = np.array(survey["radios"]).T
        distance = np.maximum(np.linalg.norm(places[:, None] - places, axis=2), 1e-3)
        loss = REFERENCE_LOSS + 20 * np.log10(frequency / CHANNEL_1) + 10 * np.log10(survey["system_loss"])
        loss = np.trunc(loss + 10 * survey["exponent"] * np.log10(distance))
        # wmediumd keeps one value per pair: the one for the power of the later station
        later = np.tril((power + gain)[:, None] + gain - loss - survey["noise"] >= MIN_SNR)
        probability = (later | later.T).astype(float)
    probability[cells[:, None] != cells] = 0.0
    np.fill_diagonal(probability, 0.0)
    return probability


class Links:
    """Records the links like the simulator's `Neighborhood`, but from surveys."""

    def __init__(
        self, names: Sequence[str], now: Callable[[], float], record: Callable[..., None], down: Iterable[int] = ()
    ) -> None:
        shape = len(names), len(names)
        self.of: list[tuple[int, ...]] = [()] * len(names)
        self.unknown: str | None = None  # why the recorded links cannot be trusted
        self._names = names
        self._now = now
        self._recorded = LinkRecords(len(names), record)
        self._down = set(down)
        self._delivery = np.zeros(shape)
        self._current = np.zeros(shape)  # as `_delivery`, but 0 unless the link is up
        self._last = np.zeros(shape)  # s: when frames could last get through
        self._silence = np.ones(shape)  # the probability of losing all broadcasts since the last that arrived

    def follow(self, survey: Mapping[str, Any]) -> None:
        """Update the links from a `driver.survey`."""
        self.unknown = self.unknown or survey.get("unknown")
        self._last[self._delivery > 0] = self._now()
        self._delivery = np.zeros_like(self._delivery) if self.unknown else delivery(survey)
        self._refresh()

    def up(self, host: int) -> None:
        self._down.discard(host)
        self._refresh()

    def down(self, host: int) -> None:
        self._down.add(host)
        self._refresh()

    def sent(self, sender: int) -> None:
        """Account for a broadcast by `sender`."""
        for receiver in np.flatnonzero(self._silence[sender] < SIGNIFICANCE).tolist():
            self._invalidate(receiver, "did not hear", sender)
        self._silence[sender] *= 1.0 - np.minimum(self._current[sender], MAX_DELIVERY)

    def heard(self, sender: int, receiver: int) -> None:
        """Account for a received frame."""
        self._silence[sender, receiver] = 1.0
        if not self._delivery[sender, receiver] and self._now() - self._last[sender, receiver] > LINGER:
            self._invalidate(receiver, "heard", sender)

    def _invalidate(self, receiver: int, verb: str, sender: int) -> None:
        self.unknown = self.unknown or (
            f"host {self._names[receiver]} {verb} host {self._names[sender]} at {self._now():.1f} s, which "
            "contradicts Mininet-WiFi's settings"
        )

    def _refresh(self) -> None:
        current = np.where(self._delivery >= LINK_EXISTS, self._delivery, 0.0)
        down = list(self._down)
        current[down, :] = current[:, down] = 0.0
        for sender, receiver in np.argwhere(current != self._current).tolist():
            self._recorded.update(sender, receiver, float(current[sender, receiver]))
        self.of[:] = [tuple(sorted(receivers)) for receivers in self._recorded.up]
        self._current = current
