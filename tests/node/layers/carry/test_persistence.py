"""The age of a saved event after a restart, when the node's clock has begun anew."""

import math
from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.layers.carry.persistence import SavedReplicas
from roamcast.node.wire.options import EventOptions
from roamcast.node.wire.stamp import stamp_of
from tests.node.support.restarting_node import RestartingNode


def event(sequence, source=7, attributes=None, **options):
    return wire.Event(source, 1, sequence, 0.0, 1, attributes or {}, b"", options=EventOptions(**options).encode())


def restored(replicas, time_scale=1, has_rebooted=False):
    """Save events, each with its real age (s) and copies. Return the same three after a pause of 60 real seconds."""
    node = RestartingNode(time_scale)
    saved = SavedReplicas(node, node.database)
    node.database.open()
    node.run(5000)
    for message, age, copies in replicas:
        entry = SimpleNamespace(event=message, published_at=node.env.now() - age / time_scale)
        saved.save(entry, copies)
    node.database.close()
    node.run(60)
    node.boot()
    node.database.open()
    found = SavedReplicas(node, node.database).take_all(has_rebooted)
    return [(message, (node.env.now() - published_at) * time_scale, copies) for message, published_at, copies in found]


@pytest.mark.parametrize("time_scale", [1, 10])
def test_events_return_oldest_first_with_their_copies_and_have_aged_by_the_pause(time_scale):
    replicas = [(event(1), 20, 300), (event(2), 40, 1), (event(3, retain="key"), 30, 0)]
    assert restored(replicas, time_scale) == [(event(2), 100, 1), (event(3, retain="key"), 90, 0), (event(1), 80, 300)]


def test_after_a_reboot_a_value_keeps_only_the_lower_bound_of_its_age():
    events = [event(1, retain="a"), event(2, retain="b", lifetime=500), event(3)]
    found = restored(list(zip(events, [7000, 6000, 10], [0, 0, 0])), has_rebooted=True)
    assert [stamp_of(message).uncertainty for message, _, _ in found] == [math.inf, math.inf, 0]
    assert [age for _, age, _ in found] == [7060, 6060, 5160]  # the last is the uptime, since no row is younger
