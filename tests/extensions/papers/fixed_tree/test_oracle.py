"""Random histories of the fixed tree: never a cycle or too many links, and one working tree in the end."""

from random import Random

import pytest

from roamcast.extensions.papers.fixed_tree.repair import Repair
from roamcast.extensions.papers.fixed_tree.tree import Adoption, BoundedJoin
from tests.node.support.overlay.fixed_world import FixedWorld, components
from tests.node.support.reconcile.tree_world import RECONCILERS


def know_each_other(world: FixedWorld) -> bool:
    """Return whether seeds and caches connect the brokers. If not, no protocol can."""
    nodes = world.brokers
    known = [(a, b) for a in nodes for b in nodes if b in world.seed_nodes or nodes[a].endpoint.cache.address(b)]
    return components(nodes, known) == 1


def run_history(seed: int) -> None:
    rng = Random(seed)
    count = rng.randint(6, 14)
    world = FixedWorld(
        count,
        seed,
        loss=rng.choice((0.0, 0.0, 0.05)),
        delay=rng.choice((0.001, 0.005, 0.02)),
        seed_nodes=rng.sample(range(count), 2),
        max_degree=rng.randint(2, 5),
        reconcile=rng.choice(sorted(RECONCILERS)),
        secret=rng.choice(("", "", "", "emulated")),
        path_wait=1.0,
    )
    world.converge()
    dead = sorted({world.root(), *rng.sample(range(count), rng.randint(2, count // 2 - 1))})
    world.run(rng.random())
    for node in dead:
        (world.crash if rng.random() < 0.8 else world.stop)(node)
    for _ in range(rng.randrange(3)):  # during the repair
        world.run(rng.random())
        node = rng.randrange(count)
        (world.crash if node in world.brokers else world.boot)(node)
    if not know_each_other(world):
        world.boot(world.seed_nodes[0])
    world.converge()
    world.loss = 0.0
    world.run(2.5)
    world.check_delivery()
    assert world.is_one_tree()


@pytest.mark.seeds(2, expensive=40)
def test_several_brokers_die_with_the_root(seed):
    run_history(seed)


def test_the_oracle_detects_a_missing_degree_bound(monkeypatch):
    monkeypatch.setattr(Adoption, "_decide", lambda *_: ("accept", []))
    monkeypatch.setattr(BoundedJoin, "has_capacity", lambda *_, **__: True)
    with pytest.raises(AssertionError, match="degree"):
        FixedWorld(6).converge()


def test_the_oracle_detects_a_missing_repair(monkeypatch):
    world = FixedWorld(3)
    world.converge()
    monkeypatch.setattr(Repair, "start", lambda *_: None)
    world.crash(0)
    with pytest.raises(AssertionError, match="not one tree"):
        world.converge(10)
