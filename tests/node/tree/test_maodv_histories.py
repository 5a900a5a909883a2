"""Random histories, determined by their seeds: no link ever closes a cycle, and each partition converges to a tree."""

import random

import pytest

from roamcast.node.tree import merge, tree
from roamcast.node.tree.state import TreeState
from roamcast.node.util.fsm import transition
from tests.node.support.overlay import maodv_world
from tests.node.support.overlay.maodv_world import Walkers

DELAYS = [(0.001, 0.01), (0.001, 0.2), (0.01, 0.5)]  # s; the last is far beyond the relay's timeout
LOSSES = [0.0, 0.05, 0.2, 0.4]


class World(maodv_world.World):
    """Also checks the order of the heights at each new link. With every fourth seed, only roots grant joins."""

    def __init__(self, count, seed, **options):
        super().__init__(count, seed, parent_selection="nearest" if seed % 4 == 3 else "etx", **options)

    def check(self, new):
        super().check(new)
        assert self.misordered() == []


def assert_converges(world):
    """Stop changing the radio topology, and assert that the tree converges."""
    world.loss = 0.0
    world.delay = (0.001, 0.01)
    world.run(world.time + 1)
    world.settle(40)


def walk(seed):
    """Hosts move, lose frames, crash and restart (the leader most often), and radios fail."""
    rng = random.Random(seed)
    world = World(rng.randint(3, 14), seed, loss=rng.choice(LOSSES), delay=rng.choice(DELAYS), encode=seed % 8 == 0)
    walkers = Walkers(world, rng.uniform(150, 400), 110, (1, rng.choice([2, 10, 30])), seed)
    for _ in range(8):
        world.run(world.time + 5 * rng.random())
        if rng.random() < 0.5 and world.nodes:
            leaders = [n for n, core in world.nodes.items() if core.tree.state is TreeState.LEADER]
            host = rng.choice(sorted(leaders if leaders and rng.random() < 0.5 else world.nodes))
            world.crash(host)
            world.call_later(rng.uniform(0.01, 6), lambda host=host: world.boot(host))
        if rng.random() < 0.3:
            host = rng.choice(sorted(world.adjacent))
            world.cut = {(host, other) for other in world.adjacent if rng.random() < 0.5}
    world.run(world.time + 7)  # all crashed hosts have restarted
    walkers.moving = False
    world.cut = set()
    assert_converges(world)


def fail(seed):
    """Nobody moves, but links fail in quick succession, often at one end only: repairs overlap."""
    rng = random.Random(seed)
    count = rng.randint(3, 12)
    density = rng.choice([0.25, 0.4, 0.7])
    world = World(
        count,
        seed,
        loss=rng.choice([0.0, 0.1, 0.3]),
        delay=rng.choice(DELAYS),
        join_wait=rng.choice([0.1, 0.5, 2.0]),
        request_attempts=rng.choice([1, 3]),
    )
    world.connect([(a, b) for a in range(count) for b in range(a) if rng.random() < density])
    world.run(6)
    for _ in range(40):
        world.run(world.time + rng.expovariate(1 / 0.15))
        for _ in range(rng.choice([1, 1, 2, 4])):
            core = world.nodes[rng.randrange(count)]
            if core.open:
                link = rng.choice(sorted(core.open))
                core.tree.link_failed(link, "channel")
                far = world.nodes[link.other_end(core.local.node)]
                if rng.random() < 0.5 and link in far.open:
                    far.tree.link_failed(link, "channel")
    assert_converges(world)


def meet(seed):
    """Leaders join neighboring trees in arbitrary order while links fail."""
    rng = random.Random(seed)
    count = rng.randint(3, 10)
    density = rng.choice([0.4, 0.7, 1.0])
    world = World(
        count,
        seed,
        loss=rng.choice([0.0, 0.1, 0.3]),
        delay=rng.choice(DELAYS),
        merge_wait=1e6,
        join_wait=rng.choice([0.1, 0.5, 2.0]),
        request_attempts=rng.choice([1, 3]),
    )
    world.connect([(a, b) for a in range(count) for b in range(a) if rng.random() < density])
    world.run(4)
    for _ in range(200):
        world.run(world.time + rng.expovariate(1 / 0.03))
        core = world.nodes[rng.randrange(count)]
        if rng.random() < 0.3 and core.open:
            core.tree.link_failed(rng.choice(sorted(core.open)), "channel")
        path = core.tree.root_path
        root = world.nodes[path[-1]].tree
        far = rng.choice([*sorted(world.adjacent[core.local.node]), path[-1]])
        if root.state is TreeState.LEADER and not root.join.pending and far not in path:
            root.join.start((*reversed(path), far), None, None, len(path) + 3, lambda outcome: None)
    world.run(world.time + 3)


HISTORIES = {"walk": walk, "fail": fail, "meet": meet}


@pytest.mark.seeds(1, extended=12, expensive=72)
@pytest.mark.parametrize("kind", HISTORIES)
def test_no_cycle_forms_and_the_tree_converges(kind, seed):
    HISTORIES[kind](seed)


@pytest.mark.expensive
def test_moving_hosts_exercise_the_transition_tables(monkeypatch):
    seen = set()
    modules = (tree, merge)

    def recording(table, before, after):
        seen.add((before, after))
        return transition(table, before, after)

    for module in modules:
        monkeypatch.setattr(module, "transition", recording)
    for seed in range(6):
        world = World(14, seed, loss=0.15)
        Walkers(world, 100.0, 32.0, (4.0, 12.0), seed)
        world.run(60.0)
    allowed = {(state, after) for module in modules for state, row in module.TRANSITIONS.items() for after in row}
    assert allowed - seen == {
        (merge.Phase.COLLECTING, merge.Phase.BACKOFF),  # see test_dense_cell.py
        (merge.Phase.COLLECTING, merge.Phase.IDLE),  # only from corrupted state
        (merge.Phase.BACKOFF, merge.Phase.IDLE),
    }
