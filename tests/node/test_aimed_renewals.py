"""Many filters and many links together make a round of renewals last longer than a lease."""

from __future__ import annotations

import pytest

from tests.node.radio_world import RadioWorld

CHILDREN, FILTERS = 12, 200


@pytest.mark.parametrize("strategy", ["wrapped", "colored", "leased"])
def test_the_last_subscription_of_a_long_round_loses_no_event(strategy, monkeypatch):
    monkeypatch.setattr("roamcast.node.routing.backlog.PAUSE", 0.1)  # in place of ten times the filters
    tree = {"tree": "colored", "max_children": CHILDREN} if strategy == "colored" else {}
    world, got = RadioWorld(CHILDREN + 1, strategy=strategy, lease=1.5, refresh=0.4, diameter=2, **tree), []
    for child in range(1, CHILDREN + 1):
        world.link(0, child)
    world.run(5.0)
    center, publisher = world.brokers[0], world.brokers[1]
    center.attach("greedy", print)
    for number in range(FILTERS):
        center.subscribe("greedy", f'k = "{number:0245}"')
    center.attach("modest", got.append)
    center.subscribe("modest", "n exists")
    publisher.attach("program", print)
    world.run(2.0)
    for n in range(40):
        publisher.publish("program", {"n": n})
        world.run(0.1)
    assert len(got) == 40
