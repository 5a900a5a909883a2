"""The decisions of ci, mst and mit, checked against jaeger-self-managing-thesis, chapter 5, and on bad input."""

import math
import random
from itertools import pairwise

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.optimize.consensus import edge_to_remove
from roamcast.extensions.papers.optimize.heuristics import CostAndInterest, Cycle
from roamcast.extensions.papers.optimize.interests import MAX_BROKERS
from roamcast.node.types import LinkId
from tests.node.support.overlay.optimize_world import Problem, World, edge, is_tree, paths_from, random_problem

HEURISTICS = "ci", "mst", "mit"


# ---- section 5.4.3
# B1, B2 and B3 are 0, 1 and 2. Our copy lacks the figure. These are the positive integer costs that fit 5.5 to 5.7.
JOBS = [(5, (1, 2, 0)), (5, (1, 2)), (1, (0, 1))]
EXAMPLES = [
    Problem([4, 1, 1], {(0, 1): 4, (0, 2): 2, (1, 2): 5}, JOBS),
    Problem([5, 1, 2], {(0, 1): 3, (0, 2): 1, (1, 2): 4}, JOBS),
]
TREES = {129: {(0, 1), (0, 2)}, 119: {(0, 1), (1, 2)}, 113: {(0, 2), (1, 2)}}


@pytest.mark.parametrize("problem", EXAMPLES)
@pytest.mark.parametrize("start", TREES)
@pytest.mark.parametrize(("heuristic", "cost"), [("mst", 129), ("mit", 119), ("ci", 113)])
def test_the_worked_example(problem, start, heuristic, cost):
    assert problem.true_cost(TREES[start]) == start
    assert World(heuristic, problem, TREES[start]).run(8).tree == TREES[cost]


# ---- the equations
class Exact:
    def __init__(self, problem, local):
        self.shared = self.shared_by_both = lambda *others: problem.shared(local, *others)


@pytest.mark.parametrize("seed", range(40))
def test_ci_computes_equations_5_11_and_5_13(seed):
    size = 3 + seed % 4
    problem, _ = random_problem(seed, size, jobs=4, group=2 + seed % 2)
    brokers = tuple(range(size))
    edges = [edge(*pair) for pair in pairwise((*brokers, 0))]
    cycle = Cycle(brokers, problem.processing, [problem.links[link] for link in edges])
    ci = CostAndInterest()
    sums = map(sum, zip(*(ci.estimates(cycle, at, Exact(problem, at)) for at in brokers)))
    assert list(sums) == pytest.approx([problem.own_cost("ci", set(edges) - {link}, brokers) for link in edges])
    indirect = problem.indirect(brokers)
    for direct, cheaper in (indirect - 1e-6, True), (indirect + 1e-6, False):
        offered = cycle._replace(links=[*cycle.links[:-1], direct])
        assert ci.proposes(offered, Exact(problem, 0)) == (cheaper and problem.shared(0, size - 1) > 0)


@pytest.mark.parametrize(
    ("estimates", "removed"),
    [([3, 1, 2, 4], 1), ([1, 2, 3], 0), ([2, 3, 1], None), ([0, 0, 0], None), ([0.3, 1, 0.1 + 0.2], None)],
)
def test_the_cheapest_cycle_wins_and_a_tie_changes_nothing(estimates, removed):
    assert edge_to_remove(estimates) == removed


# ---- whole trees under a constant load
def exchange_costs(heuristic, problem, tree, cycle):
    """Return the heuristic's cost of each tree that replaces one link of this path by a link between its ends."""
    return [
        problem.own_cost(heuristic, tree - {edge(*old)} | {edge(cycle[0], cycle[-1])}, cycle) for old in pairwise(cycle)
    ]


def should_propose(heuristic, problem, path):
    direct = problem.links[edge(path[0], path[-1])]
    if heuristic == "mst":
        return any(direct < problem.links[edge(*pair)] for pair in pairwise(path))
    shared = problem.shared(path[0], path[-1])
    return shared > problem.shared(*path[:2]) if heuristic == "mit" else shared and direct < problem.indirect(path)


def warmed(heuristic, problem, tree, seed, **settings):
    """A world whose caches have filled before any link could be added."""
    world = World(
        heuristic, problem._replace(links={link: problem.links[link] for link in tree}), tree, seed, **settings
    )
    world.run(4).problem = problem
    return world


@pytest.mark.seeds(1, extended=4)
@pytest.mark.parametrize("heuristic", HEURISTICS)
def test_each_exchange_keeps_a_tree_and_lowers_the_cost_that_the_heuristic_sees(heuristic, seed):
    """The cost is the sum of link costs for mst, the negated common traffic for mit, and equation 5.13 for ci.

    Only the first two are global, so only mst and mit must converge.
    """
    problem, tree = random_problem(seed)
    hops = 2 + seed % 4
    world = warmed(heuristic, problem, tree, seed, optimize_hops=hops).run(10)
    assert world.steps
    assert not world.dropped
    for cycle, before, after in world.steps:
        assert is_tree(after, 12)
        assert len(cycle) <= hops + 1
        assert should_propose(heuristic, problem, cycle[::-1])
        cost = problem.own_cost(heuristic, after, cycle)
        assert cost < problem.own_cost(heuristic, before, cycle)
        assert cost == pytest.approx(min(exchange_costs(heuristic, problem, before, cycle)))
    steps = len(world.steps)
    if len(world.run(3).steps) > steps:
        assert heuristic == "ci"
        return
    for path in (path for start in range(12) for path in paths_from(world.tree, start).values()):
        if 3 <= len(path) <= hops + 1 and should_propose(heuristic, problem, path):
            cost = problem.own_cost(heuristic, world.tree, path)
            assert min(exchange_costs(heuristic, problem, world.tree, path)) > cost - 1e-6, f"{path} was overlooked"


def test_ci_can_raise_the_true_cost_because_it_ignores_transit_traffic():
    """On the line 0-1-2-3, one event from 0 to 2 gets a short cut, and ten events from 1 to 3 get a detour."""
    jobs = [(1, (0, 1)), (1, (0, 2)), (10, (1, 3))]
    problem = Problem([1] * 4, {(0, 1): 1, (1, 2): 1, (2, 3): 1, (0, 2): 2}, jobs)
    [step] = warmed("ci", problem, set(pairwise(range(4))), 1).run(8).steps
    assert step.after == {(0, 1), (0, 2), (2, 3)}
    assert (problem.true_cost(step.before), problem.true_cost(step.after)) == (58, 87)


@pytest.mark.parametrize("heuristic", HEURISTICS)
def test_only_feasible_links_are_created(heuristic):
    problem, tree = random_problem(1)
    rng = random.Random(1)
    links = {link: cost for link, cost in problem.links.items() if link in tree or rng.random() < 0.4}
    world = World(heuristic, problem._replace(links=links), tree).run(8)
    assert world.steps
    assert all(step.after <= links.keys() for step in world.steps)


def test_with_asymmetric_link_costs_each_exchange_lowers_their_sum():
    """Otherwise the two ends could swap links back and forth."""
    rng = random.Random(1)
    (problem, tree) = random_problem(1)
    ratings = [[rng.uniform(0, 10) for _ in range(12)] for _ in range(12)]
    world = World("mst", problem, tree)
    for member, own in zip(world.members, ratings):
        member.link_cost = own.__getitem__
    both = problem._replace(links={(a, b): ratings[a][b] + ratings[b][a] for a, b in problem.links})
    assert len(world.run(8).steps) > 5
    for cycle, before, after in world.steps:
        assert both.own_cost("mst", after, cycle) < both.own_cost("mst", before, cycle)


def test_a_broadcast_stops_at_its_hop_limit_and_never_goes_back():
    line = set(pairwise(range(9)))
    world = World("mst", Problem([0] * 9, dict.fromkeys(line, 1), []), line, optimize_hops=3)
    world.wait(1.0)
    assert world.sent == {"COST_BROADCAST": 2 * (8 + 7 + 6)}
    assert not world.dropped


@pytest.mark.parametrize("heuristic", ["ci", "mit"])
def test_expired_interest_causes_no_exchange(heuristic):
    world = warmed(heuristic, EXAMPLES[0], TREES[129], 1)
    world.problem = Problem(EXAMPLES[0].processing, dict.fromkeys(TREES[129], 1), [])
    world.run(4).problem = EXAMPLES[0]._replace(jobs=[])
    assert not world.run(4).steps
    assert not world.sent["COST_REQUEST"]


# ---- bad input
# Valid messages from broker 1 to broker 2 of the line 0-1-2-3, which forwards the broadcast and evaluates the request.
LINE = Problem([1] * 4, {(0, 1): 1, (1, 2): 1, (2, 3): 1, (0, 2): 9}, [(1, (0, 3))])
BROADCAST = wire.CostBroadcast((0, 1), (1.0, 1.0), (1.0,), bytes(8192))
REQUEST = wire.CostRequest((0, 1, 2), (1.0,) * 3, (1.0,) * 3, (0.0, 50.0, 50.0))
INVALID_COSTS = -1.0, math.nan, math.inf, 1e308
BAD = [
    *((BROADCAST._replace(bloom=bloom), "bad_bloom") for bloom in (b"\0", bytes(8191), bytes(8193))),
    *((BROADCAST._replace(path=path), "bad_path") for path in ((), (1, 0), (2, 1), (1, 1), (7, 8, 9, 1))),
    *(
        (REQUEST._replace(cycle=cycle), "bad_path")
        for cycle in ((), (1, 2), (2, 1, 0), (1, 0, 2), (0, 1, 3), (1, 2, 1), (7, 8, 0, 1, 2))
    ),
    *(
        (message._replace(**{field: costs}), "bad_cost")
        for message in (BROADCAST, REQUEST)
        for field in sorted({"processing", "links", "estimates"} & set(message._fields))
        for good in [getattr(message, field)]
        for costs in (good[1:], (*good, 1.0), *((*good[1:], bad) for bad in INVALID_COSTS))
    ),
]


def after_receiving(heuristic, *messages, after=0.0):
    """Deliver these messages to broker 2. Return the world, and whether they had any effect."""
    world = World(heuristic, LINE, set(pairwise(range(4)))).run(2)
    world.clock.clear()
    world.wait(after)
    world.records.clear()
    world.sent.clear()
    for message in messages:
        world.members[2].receive(LinkId(1, 2, 0), message)
    return world, bool(world.clock.due() is not None or world.steps or world.records)


@pytest.mark.parametrize("heuristic", HEURISTICS)
def test_bad_input_is_counted_and_has_no_effect(heuristic):
    for message in BROADCAST, REQUEST:
        world, effect = after_receiving(heuristic, message)
        assert effect
        assert not world.dropped
    for message, reason in BAD:
        world, effect = after_receiving(heuristic, message)
        assert not effect, message[:3]
        assert world.dropped == {reason: 1}, message[:3]


def test_a_refused_broadcast_is_not_remembered():
    world, _ = after_receiving("ci", BROADCAST._replace(path=(9, 1), bloom=b"\xff"))
    assert not world.members[2].optimizer.interests.knows(9, world.members[2].env.now())


def test_no_decision_is_based_on_stale_or_missing_filters_or_a_lost_link():
    assert not after_receiving("ci", REQUEST, after=2.0)[1]
    assert not after_receiving("ci", REQUEST._replace(cycle=(9, 1, 2)))[1]
    assert not after_receiving("mst", REQUEST._replace(cycle=(1, 2, 0)))[1]


def test_a_flood_of_broadcasts_is_bounded():
    world, _ = after_receiving("ci", *(BROADCAST._replace(path=(10 + n, 1)) for n in range(3 * MAX_BROKERS)), after=5.0)
    assert world.sent.total() == 2 * MAX_BROKERS
    assert world.dropped == {"many_broadcasts": MAX_BROKERS}
    assert len(world.members[2].optimizer.interests) == MAX_BROKERS


@pytest.mark.parametrize(
    ("theirs", "kind", "fields"),
    [
        ((20.0, 10.0, 30.0), "optimize_agreed", {"removed": [1, 2], "cost": 31.0, "expected": 19.0}),
        ((30.0, 40.0, 20.0), "optimize_declined", {"cost": 21.0}),
    ],
)
def test_the_last_broker_adds_the_costs_of_its_own_links_and_records_its_decision(theirs, kind, fields):
    """Its links cost 1 to broker 1, and 9 to broker 0."""
    world, _ = after_receiving("mst", REQUEST._replace(estimates=theirs))
    (record,) = world.records
    assert record.items() >= {"kind": kind, "cycle": [0, 1, 2], **fields}.items()


def test_a_broadcast_collects_the_costs_of_its_path_and_a_request_lists_them_backwards():
    problem = Problem([1, 2, 3, 4], {(0, 1): 10, (1, 2): 20, (2, 3): 30, (0, 2): 5}, [])
    member = World("mst", problem, set(pairwise(range(4)))).members[2]
    sent = []
    member.send = lambda links, message: sent.extend((link.other_end(2), message) for link in links)
    member.receive(LinkId(1, 2, 0), wire.CostBroadcast((0, 1), (1.0, 2.0), (10.0,), b""))
    assert sent == [
        (1, wire.CostRequest((2, 1, 0), (3, 2, 1), (20, 10, 5), (5, 25, 20))),
        (3, wire.CostBroadcast((0, 1, 2), (1, 2, 3), (10, 20), b"")),
    ]
