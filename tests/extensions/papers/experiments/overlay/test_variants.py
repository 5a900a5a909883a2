"""The paper's literal pseudocode beside the node's routing, and tree generation."""

import random
from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.extensions.papers.experiments import overlay
from roamcast.extensions.papers.experiments.overlay import Parameters
from roamcast.extensions.papers.experiments.overlay.graph import Graph, labelled, scattered
from roamcast.extensions.papers.experiments.overlay.schedule import Reconfiguration, Script, Subscription, write
from roamcast.extensions.papers.experiments.overlay.simulation import Run
from tests.support.examples import examples

LINE = [(0, 1), (1, 2), (2, 3)]  # A, B, C, D; only D subscribes
SHARED = Reconfiguration(3.0, (1, 2), 3.1, (1, 3, 2), 0)  # B loses C and finds D
OTHERS = Reconfiguration(3.0, (1, 2), 3.1, (1, 0, 3, 2), 1)  # B loses C, and A finds D
LITERAL = {"memory": "none"}


def count_messages_on_line(change: Reconfiguration, protocol: str, **reading: object) -> dict[str, int]:
    parameters = Parameters(protocol=protocol, dispatchers=4, degree=3, available=1, patterns=1, **reading)
    result = Run(parameters, Script(LINE, [change], [Subscription(1.0, 3, 0, True)], [0, 1, 2, 3])).result(0.0)
    assert result["wrong"] == 0
    return {name: counts["messages"] for name, counts in result["sent"].items()}


@pytest.mark.parametrize(
    "change, protocol, reading, sent",
    [
        # B removes its entry at once and sends UNSUB to A. D sends SUB to B, which forwards it to A.
        (SHARED, "strawman", {}, {"SUB": 2, "UNSUB": 1}),
        (SHARED, "strawman", LITERAL, {"SUB": 2, "UNSUB": 1}),
        # D sends SUB to B. B remembers that it has announced p to A and not to D, so it sends nothing, even at T_u.
        (SHARED, "timed", {}, {"SUB": 1}),
        # Literal reading: with <C, p> pending, D's entry is B's first, so B sends SUB to A. At T_u it is the only one
        # left, so B sends UNSUB to D.
        (SHARED, "timed", LITERAL, {"SUB": 2, "UNSUB": 1}),
        # FLUSH from B to D and on to C, from D to B and on to A.
        (SHARED, "notified", LITERAL, {"SUB": 2, "UNSUB": 1, "FLUSH": 4}),
        (SHARED, "informed", {}, {"SUB": 1, "FLUSH": 4, "INFORMED_ACTIVATE": 1}),  # C's; B would inform itself
        # B's only entry for p points to C, and later only to D, so B never sends SUB to D.
        (SHARED, "informed", LITERAL, {"SUB": 1, "UNSUB": 1, "FLUSH": 4, "INFORMED_ACTIVATE": 1}),
        # UNSUB from B to A. SUB from D to A, and from A to B.
        (OTHERS, "strawman", LITERAL, {"SUB": 2, "UNSUB": 1}),
        # SUB from A to D (for B's entry), from D to A, and from A to B. At T_u, UNSUB from B to A, and from A to D.
        (OTHERS, "timed", LITERAL, {"SUB": 3, "UNSUB": 2}),
        # A holds p back. D gets no SUB, and gets an UNSUB only in the literal reading.
        (OTHERS, "informed", {}, {"SUB": 2, "UNSUB": 1, "FLUSH": 4, "INFORMED_ACTIVATE": 2}),
        (OTHERS, "informed", LITERAL, {"SUB": 2, "UNSUB": 2, "FLUSH": 4, "INFORMED_ACTIVATE": 2}),
        # T_s expires before the UNSUB arrives, so A announces the held-back subscription too early.
        (
            OTHERS,
            "informed",
            LITERAL | {"subscription_timer": 0.0},
            {"SUB": 3, "UNSUB": 2, "FLUSH": 4, "INFORMED_ACTIVATE": 2},
        ),
    ],
)
def test_message_counts_on_a_line_follow_the_pseudocode(change, protocol, reading, sent):
    assert count_messages_on_line(change, protocol, **reading) == sent


SMALL = {
    "dispatchers": 20,
    "available": 20,
    "patterns": 3,
    "subscribers": 0.4,
    "duration": 6.0,
    "first": 2.0,
    "last": 4.0,
}
COMBINATIONS = [
    ("timed", LITERAL),
    ("notified", LITERAL),
    ("informed", LITERAL),
    ("strawman", {}),
    ("strawman", LITERAL),
    ("timed", {}),
    ("notified", {}),
    ("informed", {}),
    ("path", {}),
]


@pytest.mark.expensive
@settings(max_examples=examples(60))
@given(
    how=st.sampled_from(COMBINATIONS),
    seed=st.integers(0, 10**6),
    rate=st.sampled_from([3, 40, 150, 400]),
    tree=st.sampled_from(["balanced", "recursive"]),
    core=st.sampled_from([1.0, 0.5]),
    timers=st.tuples(*2 * [st.sampled_from([0.0, 0.04, 0.15, 0.4])]),
)
def test_tables_converge_under_every_interpretation(how, seed, rate, tree, core, timers):
    """This includes neighbors that return while their entries are pending, and subscription changes until the last
    second.
    """
    protocol, reading = how
    parameters = Parameters.of(
        SMALL
        | reading
        | {
            "protocol": protocol,
            "seed": seed,
            "rate": rate,
            "tree": tree,
            "core": core,
            "unsubscription_timer": timers[0],
            "subscription_timer": timers[1],
        }
    )
    script = write(parameters)
    script = script._replace(subscriptions=[one for one in script.subscriptions if one.at < parameters.duration - 1])
    assert Run(parameters, script).result(0.0)["wrong"] == 0


@pytest.mark.extended
@pytest.mark.parametrize("protocol, reading", COMBINATIONS[:3])
def test_every_event_is_delivered_after_convergence(protocol, reading):
    result = overlay.run(Parameters.of(SMALL | reading | {"protocol": protocol, "rate": 60, "publish": 3.0}))
    settled = slice(52, 60)
    assert sum(result["due"][settled]) == sum(result["made"][settled]) > 0
    assert sum(result["made"]) < sum(result["due"])
    assert result["wrong"] == 0


@pytest.mark.expensive
@given(seed=st.integers(0, 10**6), rate=st.sampled_from([3, 60, 300]), core=st.sampled_from([1.0, 0.5]))
@settings(max_examples=examples(15))
def test_strawman_sends_the_same_with_memory_and_without(seed, rate, core):
    """Strawman has no pending entries, so it never repeats an announcement."""
    ours, literal = (
        overlay.run(Parameters.of(SMALL | {"seed": seed, "rate": rate, "core": core, "memory": memory}))
        for memory in ("sent", "none")
    )
    assert ours["sent"] == literal["sent"]
    assert ours["messages"] == literal["messages"]
    assert ours["wrong"] == literal["wrong"]


@pytest.mark.parametrize("memory", ["none", "sent"])
def test_informed_confines_its_messages_to_the_reconfiguration_path(memory):
    """Section V-C.2.a."""
    parameters = Parameters.of(SMALL | {"protocol": "informed", "memory": memory})
    run = Run(parameters, write(parameters))
    run.result(0.0)
    for number, change in enumerate(run.script.reconfigurations):
        assert run.network.involved[number] <= set(change.path)


@pytest.mark.extended
@given(
    count=st.integers(4, 80),
    degree=st.integers(3, 6),
    seed=st.integers(0, 999),
)
def test_random_trees_respect_the_degree_limit_and_are_numbered_from_a_root(count, degree, seed):
    edges = labelled(count, degree, random.Random(seed))
    graph = Graph(count, degree, edges)
    assert len(edges) == count - 1
    assert len(graph.part(0)) == count
    assert max(map(len, graph.near)) <= degree
    far = graph.distances(0)
    assert far == sorted(far)


@pytest.mark.expensive
@pytest.mark.parametrize("grow, stars", [(labelled, 4 / 16), (scattered, 1 / 3)])
def test_each_generator_yields_a_star_with_the_expected_probability(grow, stars):
    """Of the 16 labeled trees on four nodes, 4 are stars. For non-uniform generators, the last step decides."""
    chance = random.Random(1)
    found = Counter(max(map(len, Graph(4, 3, grow(4, 3, chance)).near)) for _ in range(6000))
    assert found[3] / 6000 == pytest.approx(stars, abs=0.025)  # 4 standard deviations


@pytest.mark.expensive
def test_labeled_trees_within_the_degree_limit_are_equally_likely():
    chance = random.Random(2)
    found = Counter(max(map(len, Graph(5, 3, labelled(5, 3, chance)).near)) for _ in range(4000))
    # of 125 trees, 60 are lines, 60 forks, and 5 excluded stars
    assert found[2] / 4000 == pytest.approx(0.5, abs=0.035)


def test_each_kind_of_tree_has_other_edges():
    trees = ("balanced", "recursive")
    assert len({tuple(write(Parameters(seed=3, tree=tree)).edges) for tree in trees}) == len(trees)


@pytest.mark.parametrize(
    "values, said",
    [
        ({"memory": "nothing"}, 'memory: found "nothing"; expected "sent".*"none"'),
        ({"tree": "prim"}, 'tree: found "prim"; expected "balanced".*"recursive"'),
        ({"memory": "none", "protocol": "path"}, "memory: found 'none' with protocol 'path', whose figure 11"),
        ({"memory": "none", "strategy": "event"}, "memory: found 'none' with strategy 'event'"),
        ({"memory": "none", "protocol": "informed", "recovery": "push"}, "and recovery 'push', which would gossip"),
    ],
)
def test_incompatible_interpretations_are_reported(values, said):
    with pytest.raises(overlay.OverlayError, match=said):
        Parameters.of(values)
