"""Associativity in isolation: ideal tables, atomic exchanges and random message delays.

Zones are ranges of one attribute with integer bounds, so the oracle counts sets of numbers. Real routing and radio are
in test_associativity_brokers.py.
"""

import math
import random
from itertools import combinations, pairwise

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.optimize.associativity import (
    MAX_ROUTE,
    MAX_TRIES,
    MAX_ZONE_FILTERS,
    REQUEST_TIMEOUT,
    truncate_zone,
)
from roamcast.extensions.papers.optimize.zones import AXIS
from roamcast.node.filters import parse
from roamcast.node.util.ratelimit import LIMITS
from tests.node.support.jobs import overlap_size
from tests.node.support.overlay.associativity_world import VARIANTS, Network, between
from tests.node.support.overlay.optimize_world import edge, is_tree


def chain(brokers):
    return set(pairwise(range(brokers)))


def converged(tree, zones, **settings):
    """Return a network whose searches have ended without an exchange, with its log cleared."""
    network = Network(tree, zones, **settings).settle()
    assert not network.steps
    network.log.clear()
    return network


def dreq(route, low=0, high=10, threshold=0.0, number=1):
    return wire.Dreq(number, route, (between(low, high),), (), threshold, False)


def restrict_initiators(network, *asking):
    """Let only these brokers start searches from now on."""
    for member in network.members:
        if member.local.node not in asking:
            member.optimizer._send_request = lambda link: iter(())
    return network


# ---- the paper's example
FIGURE = {(0, 1), (0, 2), (2, 3), (2, 4)}
X, Y = (0, 10), (20, 30)


@pytest.mark.parametrize("metric, drop", VARIANTS)
def test_figure_3_b0_links_to_b4_and_leaves_b2(metric, drop):
    network = converged(FIGURE, {0: (60, 70), 1: (40, 50), 2: Y, 3: (80, 90), 4: X}, metric=metric, drop=drop)
    restrict_initiators(network, 0).subscribe(0, 5, 15).settle()
    assert network.tree == FIGURE - {(0, 2)} | {(0, 4)}
    assert network.hops(wire.Dreq, 0) == [(0, 2), (2, 4)]
    assert network.hops(wire.Prep, 0) == [(4, 2), (2, 0)]
    assert not network.dropped


@pytest.mark.parametrize("drop, removed", [("first", (0, 2)), ("weakest", (2, 4))])
def test_figure_4_b0_keeps_b2_only_by_the_better_rule(drop, removed):
    network = converged(FIGURE, {0: (60, 70), 1: (40, 50), 2: Y, 3: (80, 90), 4: X}, drop=drop)
    restrict_initiators(network, 0).subscribe(0, 5, 22).settle()
    assert network.steps[0].after == FIGURE - {removed} | {(0, 4)}


# ---- the rules, one by one
def test_a_request_takes_the_link_with_most_associativity_and_ends_at_the_first_better_broker():
    tree = {(0, 1), (1, 2), (1, 3), (3, 4)}
    network = restrict_initiators(converged(tree, {2: (0, 3), 3: (3, 5), 4: (5, 10)}), 0)
    network.subscribe(0, 0, 10).wait(1.5)
    assert network.steps[0].cycle == (0, 1, 3)


def test_no_request_is_sent_without_a_possible_gain():
    network = Network(chain(3), dict.fromkeys(range(3), X)).settle()
    assert not network.of(wire.Dreq)


def test_a_request_passes_brokers_that_are_no_better_and_is_not_repeated_after_a_final_refusal():
    network = converged(chain(5), {1: (0, 2), 2: (2, 4), 3: (4, 6), 4: (6, 7)})
    restrict_initiators(network, 0).subscribe(0, 0, 10).settle()
    assert network.hops(wire.Dreq, 0) == [(0, 1), (1, 2), (2, 3)]  # the associativity beyond 3 is below the threshold
    assert (1, 0, wire.Nrep(1, 0, False)) in network.log


def test_an_unreachable_broker_is_skipped_for_a_reachable_one():
    network = restrict_initiators(converged(chain(4), {2: X, 3: X}, possible=chain(4) | {(0, 3)}), 0)
    assert [step.cycle for step in network.subscribe(0, *X).settle().steps] == [(0, 1, 2, 3)]


def test_the_search_tries_other_branches_after_an_unreachable_broker():
    tree = {(0, 1), (1, 2), (1, 3)}
    found = [
        restrict_initiators(Network(tree, {0: X, 2: X, 3: X}, possible=tree | {(0, 3)}, seed=seed), 0).settle()
        for seed in range(8)
    ]
    assert sum((0, 3) in network.tree for network in found) >= 7


def test_a_shrinking_zone_triggers_a_search_at_the_neighbor():
    network = converged(chain(3), dict.fromkeys(range(3), X))
    assert (0, 2) in network.subscribe(1, 0, 1).settle().tree
    assert 1 not in {message.route[0] for *_, message in network.of(wire.Dreq)}


def test_a_similar_broker_that_appears_behind_a_link_triggers_a_search():
    network = restrict_initiators(converged(chain(4), {0: X}), 0)
    assert (0, 3) in network.subscribe(3, *X).settle().tree


def test_a_new_neighbor_triggers_a_search_on_the_other_links_too():
    """As after a move: broker 0 has a new link, and broker 3 is now within reach."""
    network = restrict_initiators(converged(chain(5), {0: X, 3: X}, possible=chain(5)), 0)
    network.problem.links[0, 3] = 1.0
    network.change(chain(4) | {(0, 4)})
    assert (0, 3) in network.settle().tree


def test_no_exchange_is_requested_while_another_locks_the_broker():
    network = restrict_initiators(converged(chain(3), {2: X}), 0)
    network.members[0].busy = True
    network.subscribe(0, *X).wait(3)
    assert network.of(wire.Prep)
    assert not network.steps
    network.members[0].busy = False
    assert network.settle().steps


@pytest.mark.parametrize("metric, linked", [("intersection", 3), ("share", 4)])
def test_the_refined_metric_counts_each_zone_once(metric, linked):
    network = restrict_initiators(Network(chain(5), {0: (0, 6), 3: (0, 6), 4: (6, 8)}, metric), 1).settle()
    assert network.subscribe(1, 0, 10).settle().steps[0].cycle[-1] == linked


def test_the_refined_metric_drops_the_first_link_where_one_more_neighbor_would_lower_it():
    network = restrict_initiators(Network(chain(4), {1: (0, 4), 3: (0, 5)}, "share"), 0).settle()
    assert network.subscribe(0, 0, 10).settle().steps[0].after == {(0, 3), (1, 2), (2, 3)}  # 5 / 1, not 5 / 2


# ---- requests that cross
def test_requests_that_meet_head_on_are_both_refused_and_one_gets_through_later():
    met = 0
    for seed in range(6):
        network = Network(chain(8), {0: X, 7: X}, seed=seed, delay=0.5).settle()
        met += {message.initiator for *_, message in network.of(wire.Nrep) if message.again} == {0, 7}
        assert (0, 7) in network.tree, seed
        assert len(network.steps) == 1, seed
        assert not network.dropped, seed
    assert met


@pytest.mark.parametrize("sender, route", [(1, (1,)), (0, (9, 0)), (3, (3,))])
def test_a_request_blocks_its_links_until_it_times_out(sender, route):
    """Broker 3 never answers. The second request comes from the side, from behind, or head on."""
    network = converged({(0, 2), (1, 2), (2, 3)}, {3: X})
    network.mute.update((0, 1, 3))
    network.forge(0, 2, dreq((0,)))
    network.forge(sender, 2, dreq(route, number=2))
    assert network.log[1:] == [(2, sender, wire.Nrep(2, route[0], True))]
    network.wait(REQUEST_TIMEOUT + 0.1)
    network.forge(1, 2, dreq((1,), number=3))
    assert network.log[-1] == (2, 3, dreq((1, 2), number=3))


def test_a_request_that_revisits_a_broker_is_refused():
    network = converged(chain(3), {2: X})
    network.forge(0, 1, dreq((1, 9, 0)))
    assert network.log == [(1, 0, wire.Nrep(1, 1, True))]


@pytest.mark.parametrize("in_exchange", [False, True])
def test_a_request_that_finds_no_better_broker_during_an_exchange_may_be_repeated(in_exchange):
    network = converged(chain(3), {})
    network.members[1].busy = in_exchange
    network.forge(0, 1, dreq((0,)))
    assert network.log == [(1, 0, wire.Nrep(1, 0, in_exchange))]


def test_a_reply_frees_the_links_at_once():
    network = converged(chain(3), {2: X})
    network.mute.update((0, 2))
    for number, reply in enumerate([wire.Nrep(0, 0, False), wire.Prep(1, (0, 1, 2), (between(*X),), ()), None]):
        network.forge(0, 1, dreq((0,), number=number))
        assert network.log[-1] == (1, 2, dreq((0, 1), number=number))
        if reply:
            network.forge(2, 1, reply)


def test_a_search_that_is_never_answered_ends():
    network = restrict_initiators(converged(chain(3), {2: X}), 0)
    network.mute.add(1)
    network.subscribe(0, *X).wait(REQUEST_TIMEOUT - 1)
    assert len(network.of(wire.Dreq)) == 1
    assert 1 < len(network.settle().of(wire.Dreq)) <= MAX_TRIES


# ---- random networks
def check_exchanges(metric, drop, seed):
    """Optimize a random tree, check each exchange, and return their number."""
    rng = random.Random(seed)
    tree = {(rng.randrange(node), node) for node in range(1, 14)}
    zones = {node: (low := rng.randrange(40), low + rng.randint(1, 12)) for node in range(1, 14)}
    possible = tree | {pair for pair in combinations(range(14), 2) if rng.random() < (0.4 if seed % 2 else 1)}
    network = Network(tree, zones, metric, drop, possible, seed, delay=rng.choice((0.01, 0.3))).settle()
    for cycle, before, after in network.steps:
        (removed,) = before - after
        assert is_tree(after, 14), seed
        assert after <= possible, seed
        assert network.associativity(after, cycle[0]) > network.associativity(before, cycle[0]), seed
        assert network.shared(cycle[0], cycle[-1]) > network.shared(*removed), seed
        least = min(pairwise(cycle), key=lambda link: network.shared(*link))
        allowed = [cycle[:2]] if drop == "first" else [least] if metric == "intersection" else [least, cycle[:2]]
        assert removed in [edge(*link) for link in allowed], seed
    # An exchange can loop a request back to a broker, which must not forward it again.
    visits = [(message.route[0], message.number, near) for near, _, message in network.of(wire.Dreq)]
    assert len(set(visits)) == len(visits), seed
    return len(network.steps)


@pytest.mark.extended
@pytest.mark.parametrize("metric, drop", VARIANTS)
def test_every_exchange_keeps_a_tree_and_raises_associativity(metric, drop):
    assert sum(check_exchanges(metric, drop, seed) for seed in range(4)) > 8


@pytest.mark.seeds(expensive=1)
@pytest.mark.parametrize("metric, drop", VARIANTS)
def test_the_exchanges_in_a_random_tree(metric, drop, seed):
    check_exchanges(metric, drop, seed)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("seed", range(5))
def test_groups_with_similar_interests_end_up_connected(seed):
    rng = random.Random(seed)
    tree = {(rng.randrange(node), node) for node in range(1, 20)}
    network = Network(tree, {node: (node % 4, node % 4 + 1) for node in range(20)}, seed=seed).settle()
    assert sum(network.shared(*link) for link in network.tree) == 20 - 4


# ---- bad input
LARGE = tuple(parse(f'a = "{str(n) * 1000}"') for n in range(9))
ZONE = (between(*X),)


@pytest.mark.parametrize(
    "sender, message, reason",
    [
        *((0, dreq((0,), threshold=bad), "bad_discovery") for bad in (math.nan, math.inf, -1e-30, 2.0)),
        *((0, dreq(route), "bad_discovery") for route in [(), (2,), (0, 0), (*range(9, 8 + MAX_ROUTE), 0)]),
        (0, dreq((0,))._replace(zone=LARGE), "bad_discovery"),
        (0, dreq((0,))._replace(known=LARGE), "bad_discovery"),
        (0, wire.Zone(LARGE), "bad_zone"),
        (2, wire.Nrep(2, 0, False), "late"),
        (2, wire.Nrep(1, 3, False), "late"),
        (0, wire.Nrep(1, 0, False), "late"),
        (2, wire.Prep(2, (0, 1, 2, 3), ZONE, (0.0,)), "late"),
        (2, wire.Prep(1, (), ZONE, ()), "late"),
        *((2, wire.Prep(1, (0, 1, 2, 3), ZONE, bad), "bad_discovery") for bad in [(math.nan,), (-1.0,), (), (0, 0)]),
        *((2, wire.Prep(1, bad, ZONE, (0.0,)), "bad_discovery") for bad in [(0, 1, 3, 2), (0, 1, 2, 0), (0, 3, 2, 1)]),
        (2, wire.Prep(1, (0, 1, 2, 3), LARGE, (0.0,)), "bad_discovery"),
    ],
)
def test_a_forged_message_is_counted_and_changes_nothing(sender, message, reason):
    network = converged(chain(4), {3: X})
    network.mute.update((0, 2))
    network.forge(0, 1, dreq((0,)))
    network.forge(sender, 1, message)
    assert network.dropped == {reason: 1}
    assert len(network.log) == 1
    network.forge(2, 1, wire.Prep(1, (0, 1, 2, 3), ZONE, (0.0,)))
    assert network.log[-1] == (1, 0, wire.Prep(1, (0, 1, 2, 3), ZONE, (0.0, 0.0)))


@pytest.mark.parametrize("route, zone", [((0, 1), ZONE), ((0, 1, 2), (between(*Y),)), ((0, 1, 9), ZONE)])
def test_offers_of_a_current_neighbor_no_gain_or_an_unreachable_broker_cause_no_exchange(route, zone):
    network = restrict_initiators(converged(chain(3), {2: X}), 0)
    network.mute.add(1)
    network.subscribe(0, *X).wait(1.1)
    network.members[0].exchange = lambda *arguments: pytest.fail("an exchange")
    network.forge(1, 0, wire.Prep(network.of(wire.Dreq)[0][2].number, route, zone, (0.0,) * (len(route) - 2)))
    assert "late" not in network.dropped


def test_a_flood_of_requests_is_refused_without_measuring():
    network = converged(chain(2), {1: X})
    network.mute = {0}
    for number in range(100):
        network.forge(0, 1, dreq((0,), number=number))
    network.wait(0.1)
    assert network.dropped == {"many_discoveries": 100 - LIMITS["discovery_requests"].per_neighbor.burst}


def test_zones_too_complex_to_measure_count_as_disjoint():
    network = converged(chain(3), {2: X})
    network.mute = {1}
    network.forge(1, 2, wire.Dreq(1, (0, 1), tuple(parse(f"a{n} > 0") for n in range(40)), (), 0.0, False))
    network.wait(2.0)
    assert network.dropped == {"zone_too_complex": 1}
    assert not network.of(wire.Prep)


def test_exceeding_the_filter_limit_of_a_message_is_recorded():
    network = converged(chain(2), {})
    for n in range(MAX_ZONE_FILTERS + 6):
        network.members[0].table.add("client", between(n, n + 1))
    network.wait(1.1)
    ((*_, announced),) = network.of(wire.Zone)
    assert overlap_size(frozenset(announced.filters), frozenset([parse("*")])) * AXIS == pytest.approx(MAX_ZONE_FILTERS)
    assert "zone_truncated" in str(network.records)


def test_handled_requests_leave_their_room_in_the_queue_to_others(monkeypatch):
    monkeypatch.setattr("roamcast.extensions.papers.optimize.associativity.MAX_QUEUED", 3)
    network = converged(chain(2), {1: X})
    network.mute = {0}
    for number in range(10):
        network.forge(0, 1, dreq((0,), number=number))
        network.wait(0.3)
    assert "many_discoveries" not in network.dropped


@pytest.mark.parametrize(
    ("metric", "drop", "removed", "before", "after"),
    [
        ("intersection", "first", [0, 1], 0.3, 0.8),
        ("intersection", "weakest", [1, 2], 0.3, 1.1),
        ("share", "first", [0, 1], 0.3, 0.8),
    ],
)
def test_a_proposal_is_recorded_with_the_associativity_as_a_share_of_the_own_zone(metric, drop, removed, before, after):
    network = restrict_initiators(Network(chain(4), {1: (0, 3), 3: (2, 10)}, metric, drop), 0)
    network.subscribe(0, 0, 10).wait(3)
    record = next(record for record in network.records if record["kind"] == "associativity_proposed")
    assert (record["cycle"], record["removed"]) == ([0, 1, 2, 3], removed)
    assert (record["before"], record["after"]) == pytest.approx((before, after))


def test_a_zone_that_is_too_large_keeps_its_shortest_filters():
    kept = truncate_zone([*LARGE, *ZONE])
    assert ZONE[0] in kept
    assert len(kept) == len(LARGE)
