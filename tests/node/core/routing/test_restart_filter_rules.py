"""Dating a publisher's events across a restart, with three clocks that are far apart. Times are in real seconds."""

import pytest

from roamcast.node import wire
from roamcast.node.core.routing.restart_filter import RestartFilter
from tests.node.support.restarting_node import RestartingNode

PUBLISHER_CLOCK = 70_000.0  # at the reference


def event(seconds, source=7, epoch=1):
    """Return an event that was published this long after the reference."""
    return wire.Event(source, epoch, 1, PUBLISHER_CLOCK + seconds, 1, {}, b"")


def restarted(time_scale):
    """Return the filter of a node that has started 100 s after the latest event of host 7 that it had delivered."""
    node = RestartingNode(time_scale)
    restart_filter = RestartFilter(node, node.database)
    node.database.open()
    node.run(5000)
    for seconds in (-30, 0, -20):
        restart_filter.note_delivery(event(seconds), node.env.now() + (seconds - 10) / time_scale)
    node.run(40)
    node.database.close()
    node.run(50)
    node.boot()
    restart_filter = RestartFilter(node, node.database)
    node.database.open()
    return restart_filter


@pytest.mark.parametrize("time_scale", [1, 10])
def test_the_latest_reference_dates_an_event_although_its_age_is_too_low(time_scale):
    restart_filter = restarted(time_scale)
    earlier = [seconds for seconds in (-5, 0, 99, 101) if restart_filter.precedes_start(event(seconds), 0.0)]
    assert earlier == [-5, 0, 99]
    assert restart_filter.precedes_start(event(0), 10.0)
    assert not restart_filter.precedes_start(event(0, epoch=2), 0.0)
    assert not restart_filter.precedes_start(event(0, source=8), 0.0)


def test_the_age_must_roughly_agree_because_the_publishers_clock_stands_still_in_a_suspend():
    restart_filter = restarted(1)
    assert [restart_filter.precedes_start(event(10), published_at) for published_at in (-71, -69)] == [True, False]
