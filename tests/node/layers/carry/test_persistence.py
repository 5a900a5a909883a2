"""The age of a saved event after a restart, when the node's clock has begun anew."""

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.layers.carry.persistence import SavedReplicas
from roamcast.node.layers.carry.retained import UNDATED, replaces
from roamcast.node.wire.options import VERSION, EventOptions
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
        saved.save(SimpleNamespace(entry=entry, copies=copies))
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


def test_after_a_reboot_a_value_is_undated_unless_it_has_a_lifetime_or_a_version():
    events = [
        event(1, retain="a"),
        event(2, retain="b", lifetime=500),
        event(3, attributes={VERSION: 5}, retain="c"),
        event(4),
    ]
    found = restored([(message, 10 - message.sequence, 0) for message in events], has_rebooted=True)
    assert [age for _, age, _ in found] == [UNDATED, 68, 67, 66]


def test_a_fresh_value_replaces_an_undated_one_whatever_the_tie_break_says():
    fresh, undated = event(1, source=1, retain="a"), event(1, source=2, retain="a")
    assert replaces(fresh, 0.0, undated, UNDATED)
    assert not replaces(undated, UNDATED, fresh, 0.0)
    assert replaces(undated, UNDATED, fresh, 50.0)
