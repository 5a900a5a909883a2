"""The checks of the experiments on the colored tree find what they look for."""

import pytest

from roamcast.extensions.papers.experiments.thesis import layered
from roamcast.extensions.papers.experiments.thesis.colored_overlay import CLIENT, CURRENT, Overlay
from roamcast.extensions.papers.experiments.thesis.layered import FILTERS


@pytest.fixture
def world():
    """A legal overlay of three brokers, of which the last subscribes to everything."""
    world = Overlay(3, layered.config(3), seed=1)
    for wanted in FILTERS:
        world.brokers[2].subscribe(wanted)
    world.run(3 * world.config.lease)
    assert world.flaw() is None
    return world


def test_lost_doubled_and_misordered_deliveries_are_counted(world):
    load = layered.Load(world)
    arrived = []
    world.delivered = lambda node, event: arrived.append(event)
    for _ in range(5):
        load.publish(world.brokers[0])
    world.run(2.0)
    for number in (1, 0, 0):
        load._delivered(2, arrived[number])
    world.run(1.0)
    load._delivered(1, arrived[4])

    result = load.result()

    counts = {"deliveries": 4, "lost": 3, "twice": 1, "unwanted": 1, "exchanges": 0, "timeouts": 0, "unasked": 0}
    assert result.items() >= counts.items()
    assert (result["delay"], result["longest"]) == pytest.approx((2.25, 3.0))
    assert min(result["fifo"], result["causal"]) > 0


def test_a_missing_entry_and_a_one_sided_pointer_are_flaws(world):
    broker = world.brokers[2]
    current = world._index(broker, CURRENT)
    broker.routing.tables[current].inner.unsubscribe(CLIENT, FILTERS[0].hash)
    assert world.flaw() == "the current table of broker 2"
    broker.tree.layers[current].parent = None
    assert world.flaw() == "the current tree"


def test_the_healing_time_ends_after_the_last_flawed_look(world):
    flaws = iter([None, "a", None, "b", *[None] * 16])
    world.flaw = flaws.__next__
    assert layered.healing_time(world, periods=1) == pytest.approx(4 / 20 * world.config.lease)


@pytest.mark.parametrize(("seconds", "late"), [(1.0, 0), (1000.0, 1)])
def test_a_run_applies_its_damage_and_is_late_beyond_the_bound(monkeypatch, seconds, late):
    damage = []
    monkeypatch.setattr(layered, "corrupt", lambda world, kinds, share: damage.append((len(world.brokers), kinds)))
    monkeypatch.setattr(layered, "healing_time", lambda world: seconds)
    result = layered.run(seed=1, brokers=2, damage="the tables")
    assert (damage, result["healing"], result["late"]) == ([(2, ("tables", "clients"))], seconds, late)


def test_a_run_of_exchanges_has_its_order_its_delays_and_the_printed_timeout(monkeypatch):
    def run(load, *counts):
        config = load._world.config
        seen.append((counts, config.order, config.hop_delay_min, load._world.root.tree.recolor_timeout))

    seen = []
    monkeypatch.setattr(layered.Load, "run", run)
    for printed in (False, True):
        given = {"order": "fifo", "periods": 2, "events": 5, "proposals": 4, "shortest": 0.05}
        layered.run(seed=1, brokers=3, printed_timeout=printed, **given)
    ours, thesis = seen
    assert ours[:3] == ((2, 5, 4), "fifo", 0.05)
    assert ours[3] - thesis[3] == pytest.approx(2 * 0.05)
