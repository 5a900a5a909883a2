"""Random histories of the colored tree: it heals from any state, and exchanges keep it legal."""

import random
from functools import partial

import pytest

from roamcast.extensions.papers.experiments.thesis import layered
from roamcast.extensions.papers.experiments.thesis.layered import (
    KINDS,
    LONGEST,
    SHORTEST,
    Load,
    bound,
    config,
    corrupt,
    settled,
)

FLAWLESS = dict.fromkeys(("lost", "twice", "unwanted", "timeouts", "unasked"), 0)
# The rule for FIFO keeps causal order too: a path without a new link is also a path of the old tree.
KEPT = {"none": (), "fifo": ("fifo", "causal"), "causal": ("fifo", "causal")}


def random_overlay(seed, **others):
    """Return a random overlay. Half of the overlays use only the extreme delays, which stress the timers."""
    draw = random.Random(seed)
    brokers = draw.choice((2, 3, 4, 5, 6, 8, 12))
    shortest = draw.choice((0.0, SHORTEST, LONGEST))
    others = {"hop_delay_min": shortest, "max_children": draw.choice((1, 2, 3)), **others}
    world = settled(brokers, config(brokers, root=draw.randrange(brokers), **others), seed)
    world.run(2 * world.config.lease)  # a chain takes long to build
    if draw.random() < 0.5:
        world.delay = partial(draw.choice, (shortest, LONGEST))
    return world


def flaws(load, order="none"):
    return {key: count for key, count in load.result().items() if key in (*FLAWLESS, *KEPT[order]) and count}


def heal(seed):
    """Return the healing time as a fraction of the bound."""
    world = random_overlay(seed)
    corrupt(world, KINDS, world.draw.choice((0.1, 0.3, 1.0)))
    share = layered.healing_time(world, 6) / bound(world.config)
    assert share <= 1, f"seed {seed}"
    world.lost.clear()
    load = Load(world)
    load.run(1, 10, 1)
    assert not flaws(load), f"seed {seed}"
    return share


@pytest.mark.extended
@pytest.mark.parametrize("count", [6, pytest.param(50, marks=pytest.mark.expensive)])
def test_any_state_becomes_legal_within_the_bound(count):
    slowest = max(map(heal, range(count)))
    assert count < 50 or slowest > 0.6, "the histories should come close to the bound"


@pytest.mark.seeds(expensive=1)
def test_a_random_state_becomes_legal_within_the_bound(seed):
    heal(seed)


def exchange(seed, order):
    world = random_overlay(seed, order=order, forwarding=random.Random(seed).choice(("identity", "covering", "simple")))
    load = Load(world)
    load.run(4, 60, 3)
    assert not flaws(load, order), f"seed {seed}"
    assert not world.records["limit_reached"], f"seed {seed}"
    assert not world.dropped.keys() - {"no_exchange"}, f"seed {seed}"
    world.run(world.config.lease)  # the last exchange's old link closes at the third RECOLOR
    assert all(len(broker.routing.links) == len(broker.tree.new.links()) for broker in world.brokers)
    return load.result()


@pytest.mark.extended
@pytest.mark.parametrize("order", KEPT)
@pytest.mark.parametrize("count", [3, pytest.param(14, marks=pytest.mark.expensive)])
def test_exchanges_keep_exactly_once_delivery_and_order(order, count):
    results = [exchange(seed, order) for seed in range(count)]
    assert sum(one["exchanges"] for one in results) >= 1.5 * count
    if order == "none" and count > 3:  # so the histories can show a violation
        assert sum(one["fifo"] for one in results)


@pytest.mark.seeds(expensive=1)
@pytest.mark.parametrize("order", KEPT)
def test_a_random_history_of_exchanges(order, seed):
    exchange(seed, order)


def test_the_state_stays_legal_throughout_exchanges():
    world = settled(10, config(10), 3)
    load = Load(world)
    for _ in range(300):
        load.propose()
        world.run(world.config.lease / 30)
        assert world.flaw() is None
    assert load.outcomes["exchanged"] > 5
    assert load.outcomes["busy"]
    assert load.outcomes["refused"]
