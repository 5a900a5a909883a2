"""A roaming client's choice of a broker, by the share of beacons received.

This is `broker_selection = "beacons"`. cugola-murphy-picco-mobile-environment, section 4, leaves the choice to the
client. Hysteresis prevents flapping: another broker must be better by `roam_margin` for `roam_dwell` seconds.
"""

from typing import NamedTuple

from roamcast.node.handoff import BrokerSelection, BrokerStatus


class Dwell(NamedTuple):
    """The period for which some broker has been better than the current one."""

    current: int
    since: float  # s


def rank(broker: BrokerStatus) -> tuple[bool, float, bool, float, int]:
    """Return a sort key, highest for the best broker. It favors one coming into range over one about to leave it."""
    return broker.is_present, broker.recent_quality, broker.has_answered, broker.first_heard_at, -broker.node


class BeaconSelection(BrokerSelection):
    """Attaches to the broker heard best, and leaves it for one that has been clearly better for a while."""

    def __init__(self) -> None:
        self.dwell: Dwell | None = None

    def choose_broker(self, brokers: list[BrokerStatus]) -> int | None:
        return max(brokers, key=rank).node

    def on_broker_check(self, broker: int) -> None:
        if self.should_leave(broker):
            self.move()

    def should_leave(self, broker: int) -> bool:
        """Return whether another broker has been better for long enough."""
        if not self.has_better_than(broker):
            self.dwell = None
            return False
        if self.dwell is None or self.dwell.current != broker:
            self.dwell = Dwell(broker, self.now())
        if self.now() - self.dwell.since < self.parameters.roam_dwell:
            return False
        self.dwell = None
        return True

    def has_better_than(self, broker: int) -> bool:
        current = self.status_of(broker)
        # Not the cautious measure, or the client would soon leave a broker that it has chosen for its answer.
        quality = 0.0 if current is None else current.quality
        threshold = quality + self.parameters.roam_margin
        return any(other.proven_quality >= threshold for other in self.brokers() if other.node != broker)


# A copy of this file is a plug-in.
PARTS = {"broker_selection": {"my_beacons": {"part": BeaconSelection, "doc": "a copy of beacons"}}}
