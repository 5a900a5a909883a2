"""Every equation of jaeger-self-managing-thesis, section 3.5, against a solved chain and an enumeration of states."""

import math
import random
from collections import Counter
from itertools import product

import numpy as np
import pytest
from pytest import approx

from roamcast.extensions.papers.experiments.markov import CompleteTree, Tree

STATES = 40  # of the truncated chain; the tail is negligible at these loads
REFRESH = 7.0


def stationary(birth, death):
    """The distribution of figure 3.8's chain, by solving its balance equations."""
    rates = np.diag([birth] * (STATES - 1), 1) + np.diag(death * np.arange(1, STATES), -1)
    balance = (rates - np.diag(rates.sum(axis=1))).T
    balance[-1] = 1
    return np.linalg.solve(balance, np.eye(STATES)[-1])


def route(parents, source, target):
    """The directed links from one broker to another."""
    if source == target:
        return set()
    if source > target:
        return {(source, parents[source - 1])} | route(parents, parents[source - 1], target)
    return route(parents, source, parents[target - 1]) | {(parents[target - 1], target)}


def enumerated(parents, births, deaths, publications):
    """The means for one class, by routing in every state of the system. This uses none of the equations."""
    brokers = range(len(parents) + 1)
    chains = [stationary(*rates) for rates in zip(births, deaths)]

    def links(sources, targets):
        return set().union(*(route(parents, *pair) for pair in product(sources, targets)))

    def table(subscribers):
        return links([0], subscribers)

    means = Counter()
    for state in product(*((False, True) if birth else (False,) for birth in births)):
        chance = math.prod(1 - chain[0] if on else chain[0] for on, chain in zip(state, chains))
        subscribers = {broker for broker in brokers if state[broker]}
        entries = table(subscribers)
        means["entries"] += chance * len(entries)
        for broker, chain, rate in zip(brokers, chains, publications):
            means["flooding"] += chance * rate * len(links([broker], brokers))
            means["from root"] += chance * rate * len(links([0], subscribers))
            means["events"] += chance * rate * len(links([broker], subscribers | {0}))
            flips = deaths[broker] * chain[1] / (1 - chain[0]) if state[broker] else births[broker]
            means["toggles"] += chance * flips
            means["toggling"] += chance * flips * len(entries ^ table(subscribers ^ {broker}))
    return means


def generalized(closed):
    at_leaves = np.zeros((closed.brokers, closed.classes))
    at_leaves[-closed.leaves :] = 1
    rates = (closed.load, closed.arrivals, closed.rate / at_leaves.sum())
    return Tree(closed.parents, *(rate * at_leaves for rate in rates), closed.refresh)


@pytest.mark.parametrize(
    ("degree", "levels", "sizes"), [(3, 5, (121, 81, 120)), (2, 4, (15, 8, 14)), (1, 3, (3, 1, 2))]
)
def test_sizes_of_complete_trees(degree, levels, sizes):
    """(3.12) to (3.14), and figure 3.7."""
    tree = CompleteTree(0, degree=degree, levels=levels)
    assert (tree.brokers, tree.leaves, tree.links) == sizes
    assert Counter(tree.parents) == dict.fromkeys(range(tree.brokers - tree.leaves), degree)


@pytest.mark.parametrize("subscriptions", [100, 81_000, 400_000])
def test_a_leaf_follows_the_solved_chain(subscriptions):
    """(3.15) to (3.19), (3.28), (3.29), and figures 3.8 and 3.13."""
    tree = CompleteTree(subscriptions, lifetime=60)
    chain = stationary(tree.arrivals, 1 / 60)
    assert [tree.probability(count) for count in range(STATES)] == approx(chain)
    assert chain @ np.arange(STATES) == approx(tree.load) == subscriptions / 81_000
    assert tree.empty == approx(chain[0])
    assert tree.emptying == approx(chain[1] / 60 / chain[1:].sum())
    assert tree.leaf_toggles == approx(chain[0] * tree.arrivals + chain[1] / 60)


def test_an_empty_system_is_the_limit_of_small_ones():
    none = CompleteTree(0)
    few = CompleteTree(1e-9)
    assert [none.probability(0), none.probability(1), none.emptying] == approx([1, 0, few.emptying])


@pytest.mark.parametrize(("degree", "levels"), [(2, 1), (3, 2), (1, 4), (2, 3), (2, 4)])
def test_the_closed_form_equals_enumeration(degree, levels):
    """(3.20) to (3.27) and (3.30) to (3.34)."""
    tree = CompleteTree(5, rate=11, lifetime=4, refresh=REFRESH, degree=degree, levels=levels, classes=3)
    share = np.array([broker not in tree.parents for broker in range(tree.brokers)]) / tree.leaves / 3
    one = enumerated(tree.parents, share * 5 / 4, [1 / 4] * tree.brokers, share * 11)
    found = {name: 3 * mean for name, mean in one.items()}
    control = found["entries"] / REFRESH + found["toggling"]
    wanted = {
        **{name: found[name] for name in ("flooding", "entries", "toggles", "toggling")},
        "saved_from_root": found["flooding"] - found["from root"] - control,
        "notifications": found["from root"],
        "share_filtered": 1 - found["from root"] / found["flooding"] if levels > 1 else 0,
        "filtered": found["flooding"] - found["from root"],
        "leasing": found["entries"] / REFRESH,
        "messages_per_toggle": found["toggling"] / found["toggles"],
        "upward": found["events"] - found["from root"],
        "control": control,
        "saved": found["flooding"] - found["events"] - control,
    }
    assert {name: getattr(tree, name) for name in wanted} == approx(wanted)


@pytest.mark.parametrize("seed", range(12))
def test_the_recursive_form_equals_enumeration(seed):
    """(3.35) to (3.44), (3.46) to (3.53), and (3.57)."""
    draw = random.Random(seed)
    parents = [draw.randrange(child) for child in range(1, 1 + seed % 6)]
    births, deaths, published = np.random.default_rng(seed).uniform(0.3, 1, (3, len(parents) + 1, 2))
    births[draw.randrange(len(births)), 0] = 0
    tree = Tree(parents, births / deaths, births, published, REFRESH)
    classes = [enumerated(parents, *rates) for rates in zip(births.T, deaths.T, published.T)]
    found = sum(classes, Counter())
    traffic = tree.notifications + tree.upward, tree.leasing, tree.toggling
    assert traffic == approx((found["events"], found["entries"] / REFRESH, found["toggling"]))
    assert tree.entries == approx([one["entries"] for one in classes])
    assert (tree.flooding, tree.notifications) == approx((found["flooding"], found["from root"]))
    assert tree.filtered == approx(found["flooding"] - found["events"])
    assert tree.saved == approx(found["flooding"] - sum(traffic))


def test_values_per_subtree_by_hand():
    """(3.37), (3.38), (3.41), (3.42), (3.51) and (3.52) on a chain whose brokers each subscribe half of the time."""
    ones = np.ones((3, 1))
    tree = Tree([0, 1], math.log(2) * ones, ones, ones)
    assert tree.empty.ravel() == approx([1 / 8, 1 / 4, 1 / 2])
    assert tree.subtree_entries.ravel() == approx([5 / 4, 1 / 2, 0])
    assert tree.extra_hops.ravel() == approx([0, 1 / 4, 3 / 4])
    assert tree.subtree_upward.ravel() == approx([1, 3 / 4, 0])
    assert tree.toggles.ravel() == approx([3 / 4, 1, 1])


@pytest.mark.parametrize(("degree", "levels"), [(3, 5), (2, 7), (5, 2), (1, 6), (4, 1)])
@pytest.mark.parametrize("subscriptions", [0, 3, 500])
def test_both_forms_agree_on_complete_trees(degree, levels, subscriptions):
    """(3.45) and (3.54) to (3.56)."""
    closed = CompleteTree(subscriptions, degree=degree, levels=levels, classes=4)
    tree = generalized(closed)
    for name in ("links", "flooding", "notifications", "upward", "leasing", "toggling", "saved"):
        assert getattr(tree, name) == approx(getattr(closed, name), abs=1e-8), name


@pytest.mark.parametrize("bad", [{"subscriptions": -1}, {"rate": math.nan}, {"refresh": 0}, {"levels": 0}])
def test_the_closed_form_refuses_invalid_values(bad):
    with pytest.raises(ValueError, match=f"^{next(iter(bad))}: found"):
        CompleteTree(**{"subscriptions": 1} | bad)


@pytest.mark.parametrize(
    "bad", [{"parents": [1]}, {"arrivals": np.ones((3, 1))}, {"load": -np.ones((2, 1))}, {"refresh": 0}]
)
def test_the_recursive_form_refuses_invalid_values(bad):
    good = {"parents": [0], **dict.fromkeys(("load", "arrivals", "publications"), np.ones((2, 1)))}
    with pytest.raises(ValueError, match=f"^{next(iter(bad))}: found"):
        Tree(**good | bad)
