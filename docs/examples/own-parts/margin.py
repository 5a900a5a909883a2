"""A handoff that moves once another broker is stronger by a margin in dB, and subscribes there ahead."""

from typing import NamedTuple

from roamcast.node.handoff import Filter
from roamcast.node.handoff.beacons import BeaconSelection
from roamcast.node.handoff.jedi import Jedi

EXPECTED_FOR = 3.0  # s after a client's latest notice


class Approaching(NamedTuple):
    """A client's notice to the broker that it may move to."""

    filters: tuple[Filter, ...]


class Decision(NamedTuple):
    """A record of why the client moved."""

    broker: int
    gain: float  # dB


class Margin(BeaconSelection):
    """The client's side. Without signal strengths, it behaves as `beacons` does."""

    uses = ["signal"]
    messages = [Approaching]
    records = [Decision]
    phases = ["approach"]

    def on_start(self):
        self.notify_at = 0.0

    def on_broker_check(self, broker):
        own = self.status_of(broker).signal
        others = [other for other in self.brokers() if other.node != broker and other.signal is not None]
        if own is None or not others:
            super().on_broker_check(broker)
            return
        best = max(others, key=lambda other: other.signal)
        if best.signal >= own + self.parameters.margin:
            self.record(Decision(best.node, best.signal - own))
            self.move(best.node)
        elif best.signal < own:
            self.end_phase("approach", outcome="passed")
        elif self.now() >= self.notify_at:
            self.begin_phase("approach")
            self.notify_at = self.now() + EXPECTED_FOR / 3
            self.send(best.node, Approaching(self.subscriptions))

    def on_detached(self, broker, reason):
        self.end_phase("approach", outcome=reason)


class Ahead(Jedi):
    """The broker's side."""

    messages = [Approaching]
    counters = ["notices"]

    def on_message(self, sender, message):
        if self.subscribe_ahead(sender, message.filters, EXPECTED_FOR):
            self.count("notices")


PARAMETERS = {"margin": {"default": 3.0, "unit": "dB", "range": [0, 60], "doc": "by which a broker must be stronger"}}
PARTS = {
    "broker_selection": {"margin": {"part": Margin, "doc": "moves to a stronger broker", "parameters": PARAMETERS}},
    "handoff_protocol": {"ahead": {"part": Ahead, "doc": "subscribes for clients that approach"}},
}
