"""The links under a wmediumd that the user's script has started, which does not tell what it carries.

They are computed as wmediumd does, and checked against what the stations receive. If the frames contradict them, the
links count as unknown, and the run has no physical bound.
"""

from collections.abc import Callable, Collection, Sequence

import numpy as np

from roamcast.emulation.worlds.mininet.signals import Signals, Survey
from roamcast.topologies.scenario.schema.radio import LINK_EXISTS

LINGER = 1.0  # s after a link has ended in which its frames may still be read
SIGNIFICANCE = 1e-6  # a series of losses with this probability contradicts a link
MAX_DELIVERY = 0.75  # highest delivery probability assumed for that, because frames also interfere


def unknown_links(survey: Survey) -> str | None:
    """Return why wmediumd's links cannot be computed, or None."""
    remedy = "without wmediumd, Roamcast's medium knows them"
    if any(port["kind"] != "adhoc" or port["forwards"] or not port["used"] for port in survey["ports"]):
        return f"wmediumd carries more than one ad hoc radio for each host; {remedy}"
    is_plain = survey["model"]["name"] in ("logDistance", "friis") and not survey["fading"]
    if survey["mode"] == "error_prob" or (survey["mode"] == "interference" and is_plain):
        return None
    return f"wmediumd uses neither error_prob, nor logDistance or friis without fading; {remedy}"


def delivery(signals: Signals) -> np.ndarray:
    """Return wmediumd's delivery probabilities. It keeps one value for a pair: that for the later station's power."""
    later = np.tril(signals.delivery())
    probabilities: np.ndarray = later + later.T
    return probabilities


class LinkCheck:
    """Compares the hosts' Ethernet frames with the computed links. `contradiction` describes the first mismatch."""

    def __init__(self, names: Sequence[str], macs: Sequence[bytes], now: Callable[[], float]) -> None:
        shape = len(names), len(names)
        self.contradiction: str | None = None
        self._names = names
        self._hosts = {mac: host for host, mac in enumerate(macs)}
        self._now = now
        self._delivery = np.zeros(shape)
        self._last = np.zeros(shape)  # s: when frames could last get through
        self._silence = np.ones(shape)  # the probability of losing all broadcasts since the last that arrived

    def follow(self, probabilities: np.ndarray) -> None:
        """Set the delivery probabilities by sender (row) and receiver."""
        self._last[self._delivery > 0] = self._now()
        self._delivery = probabilities

    def on_frame(self, host: int, frame: bytes, linked: Collection[int]) -> None:
        """Account for a frame that a host has sent or received. `linked` has the hosts that should now hear it."""
        sender = self._hosts.get(frame[6:12])
        if sender == host and frame[0] & 1:
            for receiver in linked:
                if self._silence[host, receiver] < SIGNIFICANCE:
                    self._contradict(receiver, "did not hear", host)
                self._silence[host, receiver] *= 1.0 - np.clip(
                    self._delivery[host, receiver], LINK_EXISTS, MAX_DELIVERY
                )
        elif sender is not None and sender != host:
            self._silence[sender, host] = 1.0
            if not self._delivery[sender, host] and self._now() - self._last[sender, host] > LINGER:
                self._contradict(host, "heard", sender)

    def _contradict(self, receiver: int, verb: str, sender: int) -> None:
        self.contradiction = self.contradiction or (
            f"host {self._names[receiver]} {verb} host {self._names[sender]} at {self._now():.1f} s, which "
            "contradicts Mininet-WiFi's settings"
        )
