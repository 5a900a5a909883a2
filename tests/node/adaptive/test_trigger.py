"""The decision that the tree cannot keep up."""

from __future__ import annotations

from roamcast.node.adaptive.conditions import Conditions
from roamcast.node.adaptive.trigger import Trigger


class Timeline:
    def __init__(self):
        self.trigger = Trigger()
        self.now = 0

    def run(self, seconds, breaks=0.0, stalls=0.0, is_broadcasting=False):
        """Update the trigger once a second, and return how often it was set."""
        causes = []
        for _ in range(seconds):
            self.now += 1
            self.trigger.update(Conditions(breaks, stalls, 0.0), is_broadcasting, self.now)
            causes.append(self.trigger.cause)
        return seconds - causes.count(None)


def test_single_peaks_do_not_set_the_trigger():
    timeline = Timeline()
    for _ in range(5):
        assert timeline.run(1, breaks=1.5) + timeline.run(1, breaks=0.9) == 0


def test_a_level_between_the_thresholds_changes_nothing():
    timeline = Timeline()
    assert timeline.run(30, breaks=0.8) == 0
    timeline.run(2, breaks=1.0)
    assert timeline.run(30, breaks=0.8) == 30
    assert timeline.run(1, breaks=0.6) == 0


def test_slow_repairs_lower_the_tolerated_rate_of_breaks():
    assert Timeline().run(3, breaks=0.8, stalls=0.5) == 2


def test_a_broadcasting_node_supports_its_region_at_a_lower_level():
    assert Timeline().run(3, breaks=0.9, is_broadcasting=True) == 2


def test_a_stalled_tree_is_retried_less_and_less_often():
    timeline = Timeline()
    assert [timeline.run(2, stalls=1.2) + timeline.run(300) for _ in range(3)] == [60, 120, 240]
    timeline.run(1000)
    assert timeline.run(2, stalls=1.2) + timeline.run(300) == 60


def test_stalls_that_movement_explains_end_with_the_movement():
    timeline = Timeline()
    timeline.run(2, stalls=1.2)
    timeline.run(15, breaks=1.5)
    assert timeline.run(5) == 0
