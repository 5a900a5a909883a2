"""reconcile = "none": the tables follow the tree only at a periodic refresh."""

import random

import pytest

from roamcast.node.filters import parse
from roamcast.node.reconcile.periodic import Periodic
from tests.node.support.radio_world import RadioWorld
from tests.node.support.reconcile import histories
from tests.node.support.reconcile.lone_broker import LoneBroker

WANTED = parse("x = 1")


class Ending(Periodic):
    """Stops repeating itself, because a history runs until no timer is left."""

    rounds = 20

    def schedule_repetition(self, link):
        self.rounds -= 1
        if self.rounds > 0:
            super().schedule_repetition(link)


def knows_the_subscriber(world, node):
    return bool(world.brokers[node].routing.table.hops_of(WANTED.hash))


def chain_with_subscriber(reconcile):
    world = RadioWorld(3, seed=5, reconcile=reconcile, refresh=30.0, unsubscription_timer=0.5)
    for node, broker in world.brokers.items():
        broker.attach("c", lambda event: None)
    world.brokers[2].subscribe("c", WANTED)
    world.link(0, 1)
    world.run(31.0)
    return world


def seconds_until(world, condition):
    for step in range(80):
        if condition():
            return step / 2
        world.run(0.5)
    raise AssertionError("the tables never followed the tree")


@pytest.mark.parametrize(("reconcile", "least", "most"), [("timed", 0, 4), ("none", 5, 32)])
def test_new_and_lost_links_wait_for_the_refresh(reconcile, least, most):
    world = chain_with_subscriber(reconcile)
    waits = []
    for _ in range(2):
        world.link(1, 2)
        waits.append(seconds_until(world, lambda: knows_the_subscriber(world, 0)))
        world.unlink(1, 2)
        waits.append(seconds_until(world, lambda: not knows_the_subscriber(world, 0)))
    assert all(least <= wait <= most for wait in waits), waits


@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging", "simple"])
def test_random_histories_are_safe_and_end_with_the_right_tables(forwarding):
    for seed in range(5):
        history = histories.drawn(random.Random(f"periodic {forwarding} {seed}"))
        histories.run(history, Ending, forwarding, events=False, refresh=1.0)


def test_a_change_takes_effect_at_the_next_multiple_of_the_interval_since_the_start():
    broker = LoneBroker(Periodic, refresh=10.0)
    subscriber = broker.add_link(1, WANTED)
    broker.wait(13)
    broker.add_link(2)
    for wait, name in [(7, "Sub"), (6, "Unsub")]:
        broker.wait(wait - 0.01)
        assert broker.take() == []
        broker.wait(0.02)
        assert broker.take() == [(2, name)]
        broker.wait(3.99)
        broker.lose(subscriber)


def test_each_refresh_repeats_the_subscriptions_on_the_links_that_have_some():
    broker = LoneBroker(Periodic, refresh=2.0)
    broker.add_link(1, WANTED)
    broker.add_link(2)
    third = broker.add_link(3)
    broker.wait(2.5)
    assert broker.take() == [(2, "Sub"), (3, "Sub")]
    broker.wait(6)
    assert broker.take() == [(2, "Snapshot"), (3, "Snapshot")] * 3
    broker.lose(third)
    broker.wait(2)
    assert broker.take() == [(2, "Snapshot")]
