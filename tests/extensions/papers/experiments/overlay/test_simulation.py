"""The papers' simulator: trees, links, schedules, matching and counts."""

import random

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.experiments import overlay
from roamcast.extensions.papers.experiments.overlay import Parameters
from roamcast.extensions.papers.experiments.overlay.events import CLIENT, PatternTable, Text, pattern, useful
from roamcast.extensions.papers.experiments.overlay.graph import Graph, balanced, renamed, scattered
from roamcast.extensions.papers.experiments.overlay.network import Network, Storm, loses
from roamcast.extensions.papers.experiments.overlay.schedule import write
from roamcast.extensions.papers.experiments.overlay.simulation import Run
from roamcast.extensions.papers.experiments.overlay.sizes import COUNTED, numbers
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.core.routing_core import RECOVERIES
from roamcast.node.types import LinkId
from roamcast.node.wire import Event, Sub
from tests.support.examples import examples

SMALL = {"dispatchers": 20, "available": 20, "patterns": 3, "subscribers": 0.4}


def connected(graph: Graph, count: int) -> bool:
    return len(graph.part(0)) == count and len(graph.edges) == count - 1


@given(
    count=st.integers(4, 60),
    degree=st.integers(3, 6),
    seed=st.integers(0, 999),
    grow=st.sampled_from([balanced, scattered]),
)
def test_generated_trees_respect_the_degree_limit(count, degree, seed, grow):
    graph = Graph(count, degree, renamed(grow(count, degree, random.Random(seed)), random.Random(seed)))
    assert connected(graph, count)
    assert max(map(len, graph.near)) <= degree


def test_a_balanced_tree_has_minimal_depth():
    graph = Graph(53, 4, balanced(53, 4, random.Random(1)))  # 1 + 4 + 12 + 36
    depth = {0: 0}
    for node, before in graph.part(0).items():
        depth[node] = depth[before] + (node != before)
    assert [list(depth.values()).count(level) for level in range(4)] == [1, 4, 12, 36]


@pytest.mark.expensive
@settings(max_examples=examples(40))
@given(
    seed=st.integers(0, 10**6),
    tree=st.sampled_from(["balanced", "recursive"]),
    rate=st.sampled_from([3, 40, 150]),
)
def test_replacement_links_restore_a_tree_after_any_number_of_breaks(seed, tree, rate):
    parameters = Parameters(dispatchers=25, seed=seed, tree=tree, rate=rate)
    script = write(parameters)
    assert len(script.reconfigurations) == 4 * rate
    graph = Graph(25, 4, script.edges)
    changes = []
    for change in script.reconfigurations:
        changes += [(change.at, 1, change), (change.replaced, 0, change)]
    for _, breaks, change in sorted(changes, key=lambda one: one[:2]):
        path = change.path
        turn = change.turn
        if breaks:
            assert change.lost in graph.edges
            graph.remove(*change.lost)
            continue
        assert (path[0], path[-1]) == change.lost
        assert len(set(path)) == len(path)
        assert path[turn] not in graph.part(path[turn + 1])
        graph.add(path[turn], path[turn + 1])
        assert all(b in graph.near[a] for a, b in zip(path, path[1:]))
        assert max(map(len, graph.near)) <= 4
        if rate == 3:  # at higher rates the old ends may have no room left
            assert {path[turn], path[turn + 1]} & set(change.lost)
    assert connected(graph, 25)


def test_all_protocols_and_timers_see_the_same_script():
    first = write(Parameters(seed=7))
    assert first == write(Parameters(seed=7, protocol="path", unsubscription_timer=0.3, publish=5))
    assert first.reconfigurations == write(Parameters(seed=7, subscribers=0.9)).reconfigurations
    assert first != write(Parameters(seed=8))


@pytest.mark.expensive
def test_a_tenth_of_the_dispatchers_gets_an_event():
    result = overlay.run(Parameters(publish=10.0, rate=0, duration=4, first=3, last=3))
    span = slice(20, 40)  # all have subscribed
    share = sum(result["receivers"][span]) / sum(result["published"][span]) / 100
    assert share == pytest.approx(0.2 * (1 - (89 / 96) ** 9), rel=0.05)
    assert sum(result["due"][span]) == sum(result["made"][span])
    assert sum(result["misrouted"][span]) == 0


@given(seed=st.integers(0, 10**6))
def test_the_pattern_table_agrees_with_the_general_index(seed):
    chance = random.Random(seed)
    fast = PatternTable()
    general = SubscriptionTable()
    hops = [LinkId(0, far, far) for far in range(1, 5)] + [CLIENT]
    for _ in range(60):
        hop = chance.choice(hops)
        wanted = pattern(chance.randrange(12))
        if chance.random() < 0.6:
            assert fast.add(hop, wanted) == general.add(hop, wanted)
        else:
            assert fast.remove(hop, wanted.hash) == general.remove(hop, wanted.hash)
    for _ in range(10):
        text = Text(0.0, 0, [chance.randrange(14) for _ in range(4)])
        assert fast.match(text) == general.match(text)


def test_messages_that_reach_no_subscriber_are_misrouted():
    ends = [(0, 1), (1, 2), (1, 3), (3, 4)]
    text = Text(0.0, 0, [1])
    text.trail = [0, 1, 2, 3]
    text.got = 1 << 2
    assert useful(text, ends) == 2  # 0-1 and 1-2; nobody behind 3 wanted it
    text.got = 1 << 1
    assert useful(text, ends) == 1


def test_links_are_fifo_and_delay_messages():
    network = Network(1000.0, 100.0, 200.0, 10.0)
    heard = []
    link = LinkId(0, 1, 1)
    end = network.connect(
        link, 0, 1, {Sub: lambda link, message: heard.append((round(network.time, 6), len(message[0])))}
    )
    dispatcher = Run(Parameters(**SMALL), write(Parameters(**SMALL))).dispatchers[0]
    dispatcher._network = network
    dispatcher.ends = {link: end}
    dispatcher.send([link], Sub((pattern(0), pattern(1)), None))
    dispatcher.send([link], Sub((pattern(2),), None))
    network.run(1.0)
    assert heard == [(0.2, 2), (0.3, 1)]
    assert network.sent == {"SUB": [3, 3]}  # as the paper sends them, one by one
    dispatcher.send([link], Sub((pattern(2),), None))
    end.open = False  # it breaks with the message under way
    network.run(2.0)
    assert len(heard) == 2


def test_event_losses_are_independent_of_other_random_draws():
    chance = random.Random(5)
    salts = [chance.getrandbits(64) for _ in range(3000)]
    lost = np.array([[loses(salt, link, 0.1) for link in range(40)] for salt in salts]) - 0.1
    assert abs(lost.mean()) < 0.004  # 4 standard deviations
    for other in (np.roll(lost, 1, 0), np.roll(lost, 1, 1), np.roll(lost, (1, 1), (0, 1))):
        assert abs((lost * other).mean()) / 0.09 < 0.012
    assert not any(loses(salt, 1, 0.0) for salt in salts)
    assert all(loses(salt, 1, 1.0) for salt in salts)
    often = {salt for salt in salts if loses(salt, 3, 0.3)}
    assert {salt for salt in salts if loses(salt, 3, 0.2)} < often  # a better link loses no other events


@pytest.mark.expensive
def test_delivery_over_lossy_links_follows_the_hop_count():
    """Without retransmission, an event crosses d links of error rate 0.1 with probability 0.9 ** d."""
    due = made = said = 0
    for seed in range(4):
        result = overlay.run(Parameters(seed=seed, loss=0.1, publish=3.0, rate=0))
        span = slice(30, 70)
        due += sum(result["due"][span])
        made += sum(result["made"][span])
        assert sum(result["distances"]) == sum(result["due"][span])
        said += sum(count * 0.9**links for links, count in enumerate(result["distances"]))
    assert made == pytest.approx(said, rel=0.03)  # losses near the publisher are correlated
    assert 0.4 < made / due < 0.7
    assert overlay.run(Parameters(rate=0, publish=1.0, **SMALL))["distances"] == []


def test_scheduled_actions_inherit_their_cause():
    network = Network(1e6, 1000.0, 1000.0, 100.0)
    seen = []
    network.call_at(1.0, lambda: network.call_at(2.0, lambda: seen.append(network.cause), network.cause), 7)
    network.call_at(1.5, lambda: seen.append(network.cause), 3)
    network.run(3.0)
    assert seen == [3, 7]


def test_a_message_storm_aborts_the_run(monkeypatch):
    monkeypatch.setattr("roamcast.extensions.papers.experiments.overlay.network.MAX_ACTIONS", 50)
    with pytest.raises(Storm, match="never stop"):
        overlay.run(Parameters(**SMALL))


@pytest.mark.expensive_after(2)
@pytest.mark.parametrize("protocol", ["strawman", "timed", "notified", "informed", "path"])
@pytest.mark.parametrize("rate", [3.0, 60.0])
def test_tables_converge_and_delivery_is_complete(protocol, rate):
    result = overlay.run(Parameters(protocol=protocol, rate=rate, publish=2.0, **SMALL))
    assert result["wrong"] == 0
    settled = slice(72, 80)  # to the last event, however late it is published
    assert sum(result["due"][settled]) == sum(result["made"][settled]) > 0
    assert sum(result["made"]) <= sum(result["due"])


def test_a_wrong_table_is_detected():
    parameters = Parameters(protocol="timed", **SMALL)
    done = Run(parameters, write(parameters))
    done.network.run(parameters.duration)
    assert done.wrong() == 0
    link = next(iter(done.tree.links))
    table = done.dispatchers[link.low].routing.table
    key = next(iter(table.filters_of(link)))
    table.remove(link, key)
    assert done.wrong() >= 1


@pytest.mark.expensive
def test_the_same_run_gives_the_same_result():
    parameters = Parameters(protocol="informed", publish=5.0, **SMALL)
    first, second = (overlay.run(parameters) for _ in range(2))
    assert {**first, "cpu": 0} == {**second, "cpu": 0}


@pytest.mark.expensive
def test_protocol_ranking_with_the_parameters_of_table_one():
    """Figure 14: deferred unsubscription saves much overhead, and the informed and path protocols save more."""
    costs = {}
    for protocol in ("strawman", "timed", "informed", "path"):
        costs[protocol] = 0
        for seed in (1, 2, 3):
            sent = overlay.run(Parameters(protocol=protocol, seed=seed))["sent"]
            costs[protocol] += (
                sent["SUB"]["messages"] + sent["UNSUB"]["messages"] + sent.get("REC", {}).get("patterns", 0)
            )
    assert costs["strawman"] > 1.3 * costs["timed"] > 1.3 * costs["informed"]
    assert costs["path"] < costs["timed"]


@pytest.mark.extended
def test_event_forwarding_reaches_all_without_propagating_subscriptions():
    result = overlay.run(Parameters(strategy="event", publish=1.0, rate=0, duration=4, first=3, last=3, **SMALL))
    assert result["sent"] == {}
    assert sum(result["events"]) == pytest.approx(19 * sum(result["published"]), abs=40)


def test_outside_the_core_subscriptions_change():
    calm = write(Parameters(seed=3))
    busy = write(Parameters(seed=3, core=0.5, subscribers=0.5))
    assert all(change.wanted and change.at < 2 for change in calm.subscriptions)
    late = [change for change in busy.subscriptions if change.at > 2]
    assert late
    assert not {change.node for change in late} & set(busy.core)
    assert sum(change.wanted for change in late) * 2 == len(late)


LOSSY = {
    "gossip_counters": True,
    "dispatchers": 30,
    "available": 12,
    "patterns": 2,
    "letters": 2,
    "subscribers": 0.8,
    "publish": 5.0,
    "settled": 0.5,
    "first": 1.0,
    "last": 2.0,
    "duration": 4.0,
    "rate": 0.0,
    "loss": 0.1,
    "gossip_interval": 0.05,
}


@pytest.mark.expensive
@pytest.mark.parametrize("algorithm", RECOVERIES)
def test_recovery_restores_only_events_lost_on_lossy_links(algorithm):
    alone, result = (overlay.run(Parameters.of(LOSSY | {"recovery": name})) for name in ("none", algorithm))
    assert result["published"] == alone["published"]
    assert result["due"] == alone["due"]
    # each link loses the same events in both runs, so recovery only adds deliveries
    assert [made - came for made, came in zip(result["made"], result["recovered"])] == alone["made"]
    span = slice(10, 20)
    missing = sum(alone["due"][span]) - sum(alone["made"][span])
    assert missing > 100
    assert sum(result["recovered"][span]) > 0.25 * missing
    assert result["wrong"] == 0
    assert result["late"][0] <= result["late"][1] <= result["late"][2] <= 4.0
    assert result["recovery"]["GOSSIP_ANSWER"]["messages"] >= sum(result["recovered"][span])
    assert alone["recovery"] == {}
    assert sum(alone["recovered"]) == 0
    assert alone["late"] == []


@pytest.mark.expensive
@pytest.mark.parametrize("algorithm", RECOVERIES)
def test_recovery_works_across_link_breaks(algorithm):
    given = LOSSY | {"loss": 0.0, "rate": 8.0, "protocol": "timed"}
    alone, result = (overlay.run(Parameters.of(given | {"recovery": name})) for name in ("none", algorithm))
    missing = sum(alone["due"][10:]) - sum(alone["made"][10:])
    assert missing > 20
    assert sum(result["due"][10:]) - sum(result["made"][10:]) < missing
    assert sum(result["recovered"]) > 0
    assert result["wrong"] == 0


@pytest.mark.expensive
def test_without_losses_pull_is_silent_and_push_is_not():
    said = {name: overlay.run(Parameters.of(LOSSY | {"loss": 0.0, "recovery": name})) for name in RECOVERIES}
    for name, result in said.items():
        assert sum(result["recovered"]) == 0
        span = slice(10, 20)
        assert sum(result["made"][span]) == sum(result["due"][span])
    assert said["push"]["recovery"]["PUSH_GOSSIP"]["messages"] > 1000
    for name in list(RECOVERIES)[1:]:  # what was published while subscriptions spread may still be asked for
        assert sum(counts["messages"] for kind, counts in said[name]["recovery"].items() if kind != "TAGGED_EVENT") < 10


@pytest.mark.parametrize("change", [{"cache_bytes": 20_000}, {"cache_eviction": "random"}])
def test_the_cache_settings_affect_recovery(change):
    small = LOSSY | {"dispatchers": 10, "recovery": "push", "cache_bytes": 2000}
    before, after = (overlay.run(Parameters.of(given)) for given in (small, small | change))
    assert before["recovered"] != after["recovered"]


def test_a_recovered_event_goes_only_to_subscriptions_older_than_the_event():
    parameters = Parameters.of(LOSSY | {"recovery": "push"})
    dispatcher = Run(parameters, write(parameters)).dispatchers[0]
    event = Event(9, 1, 1, 0.5, 3, Text(0.5, 9, [3]), b"")
    assert dispatcher.core.deliver_recovered(event, 0.5) == 0
    dispatcher.routing.subscribe("c", pattern(3))
    dispatcher.since[pattern(3).hash] = 0.6  # too late
    assert dispatcher.core.deliver_recovered(event, 0.5) == 0
    assert event[5].got == event[5].recovered == 0
    dispatcher.since[pattern(3).hash] = 0.4
    assert dispatcher.core.deliver_recovered(event, 0.5) == 1
    assert event[5].got == event[5].recovered == 1


def test_every_message_of_recovery_has_a_size():
    from roamcast.node import schema

    recovering = {table.class_name for table in schema.messages().values() if table.family == "recovery"}
    unused = {"RoutedFragment", "Patterns", "PatternDigest"}  # the overlay has neither fragments nor covering
    unused |= {"BackfillOffer", "EventRequest", "Late"}  # nor backfill
    unused |= {"Heartbeat", "LogRequest", "LogReply", "PublisherSearch", "PublisherFound"}  # nor durable subscriptions
    unused |= {"DurableFilters"}
    unused |= {"Contact", "CarryOffer", "EventRequest", "Evicted"}  # nor carrying
    unused |= {"MplSummary", "MplRequest"}  # these need a radio
    assert recovering - unused | {"TaggedEvent"} == {kind.__name__ for kind in COUNTED}
    numbered = [(7, 1, (3, 4, 5)), (8, 1, (9,))]
    assert numbers(wire.PushGossip((1, 2), b"12345678", numbered)) == 2 + 2 + (2 + 3) + (2 + 1)
    tagged = wire.TaggedEvent(7, 1, 2, 0.0, 0, {}, b"", ((b"12345678", 4), (b"abcdefgh", 9)), (7, 3))
    assert numbers(tagged) == 2 * 3 + 2
    assert numbers(wire.GossipAnswer(0, tagged)) == numbers(tagged)
    assert numbers(wire.Counters(((b"12345678", ((1, 1, 5), (2, 1, 6))),))) == 2 + 3 * 2
    network = Network(1e6, 1000.0, 1000.0, 100.0, 32.0)
    assert network.account_recovery(tagged, 3) == pytest.approx(8 * 32 / 1e6)
    assert network.account_recovery(wire.GossipAnswer(0, tagged), 1) == pytest.approx((100 + 1000 + 8 * 32) / 1e6)
    assert network.recovery == {"TAGGED_EVENT": [3, 3 * 256.0], "GOSSIP_ANSWER": [1, 1356.0]}
    assert network.messages == 1  # a tagged event was counted as an event


def test_every_message_type_is_counted():
    """Every type that carries patterns must be listed, so that a new one is not weighted as an empty message."""
    from roamcast.extensions.papers.experiments.overlay.sizes import PATTERNS
    from roamcast.node import schema

    carrying = {
        table.class_name
        for table in schema.messages().values()
        if table.family in ("reconcile", "subscriptions")
        and any(field.name in ("filters", "add", "remove") for field in table.fields)
    }
    assert carrying == {kind.__name__ for kind in PATTERNS}


def test_lossy_links_do_not_hide_a_gap_by_losing_the_baseline():
    """Each counter has about one event, so only COUNTERS can reveal its loss."""
    network = {"dispatchers": 8, "available": 8, "patterns": 2, "letters": 1, "subscribers": 1.0, "rate": 0}
    times = {"settled": 0.2, "first": 0.5, "last": 1.5, "duration": 3.0, "gossip_interval": 0.05}
    parameters = Parameters.of(
        network | times | {"recovery": "combined", "gossip_counters": True, "loss": 0.3, "publish": 4.0}
    )
    run = Run(parameters, write(parameters))
    run.result(0.0)
    for node, dispatcher in enumerate(run.dispatchers):
        missed = {text.source for text in run.texts if 0.5 <= text.at < 2 and (text.wanted & ~text.got) >> node & 1}
        assert missed <= {source for source, _ in dispatcher.core.recovery.lost.publishers()}
