"""What a run of the overlay counts, on a line of four dispatchers with a script that is written by hand."""

from itertools import pairwise

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.experiments.overlay import Parameters
from roamcast.extensions.papers.experiments.overlay.dispatcher import OutOfBand
from roamcast.extensions.papers.experiments.overlay.events import SharedSeenEvents, Text, pattern
from roamcast.extensions.papers.experiments.overlay.schedule import Reconfiguration, Script, Subscription, write
from roamcast.extensions.papers.experiments.overlay.simulation import Run, quantiles, since
from roamcast.extensions.papers.experiments.overlay.sizes import numbers, patterns

LINE = [(0, 1), (1, 2), (2, 3)]
TIMES = {"settled": 0.1, "first": 0.2, "last": 0.4, "duration": 0.6}


def line(subscribers=(), changes=(), core=(0, 1, 2, 3), **values):
    """Return a run in which every event matches the one pattern."""
    parameters = Parameters(dispatchers=4, available=1, patterns=1, **TIMES | values)
    subscriptions = [Subscription(0.0, node, 0, True) for node in subscribers]
    return Run(parameters, Script(LINE, list(changes), subscriptions, list(core)))


def test_deliveries_are_due_only_to_the_core_and_never_to_the_publisher():
    run = line(subscribers=[0, 3], core=[0, 1, 2], publish=30.0, bandwidth=1e12)
    result = run.result(0.0)

    def per_bin(by_source):
        return [sum(by_source[text.source] for text in run.texts if int(10 * text.at) == k) for k in range(6)]

    assert result["published"] == per_bin([1, 1, 1, 1])
    assert result["due"] == result["made"] == per_bin([0, 1, 1, 1])
    assert result["receivers"] == per_bin([2, 2, 2, 2])
    assert result["events"] == per_bin([3, 3, 3, 3])
    assert [all_ - events for all_, events in zip(result["messages"], result["events"])] == [6, 0, 0, 0, 0, 0]
    assert (result["sent"], result["misrouted"], result["distances"]) == ({}, [0] * 6, [])
    assert result["link_messages"] == sum(result["messages"])


def test_lossy_links_lose_events_but_no_subscriptions_and_the_due_ones_are_counted_by_distance():
    run = line(subscribers=[3], publish=50.0, loss=1.0)
    result = run.result(0.0)
    sources = [text.source for text in run.texts if 0.2 <= text.at < 0.4]
    assert result["distances"] == [0, *map(sources.count, (2, 1, 0))]
    assert (sum(result["made"]), result["wrong"]) == (0, 0)


def test_a_reconfiguration_involves_the_ends_of_both_links_and_those_whom_its_messages_reach():
    change = Reconfiguration(0.25, (2, 3), 0.35, (2, 1, 3), 1)
    results = [line(subscribers, [change]).result(0.0) for subscribers in ([], [3])]
    assert [(one["reconfigurations"], one["involved"], one["path"]) for one in results] == [
        (1, [3], [3]),
        (1, [4], [3]),
    ]
    assert results[1]["messages"] == [3, 0, 2, 3, 0, 0]  # to subscribe, at the break, and at the replacement


def test_the_parameters_reach_the_nodes_and_the_links():
    timers = {"unsubscription_timer": 0.2, "subscription_timer": 0.3, "flush": "path", "gossip_interval": 0.4}
    sizes = {"pattern_bits": 200.0, "event_bits": 3000.0, "control_bits": 50.0, "number_bits": 7.0}
    run = line(protocol="informed", recovery="push", loss=0.1, bandwidth=1000.0, **timers, **sizes)
    config, network = run.dispatchers[0].config, run.network
    assert {key: getattr(config, key) for key in timers} == timers
    assert (config.reconcile, config.recovery, config.retransmission) == ("informed", "push", False)
    assert network.event_time == 3
    assert network.account(wire.Sub((pattern(0), pattern(1)), None), 3) == 0.4
    assert network.account(wire.Rec((0, 1, 1), (), ()), 1) == 0.05
    assert network.account_recovery(wire.GossipRequest(((1, 1, (5,)),)), 1) == pytest.approx(0.05 + 3 * 0.007)
    assert (network.sent, network.messages) == ({"SUB": [6, 6], "REC": [1, 0]}, 8)


@pytest.mark.parametrize(
    ("loss", "arrivals"), [(0.0, ["INFORMED_ACTIVATE", "GOSSIP_REQUEST"]), (1.0, ["INFORMED_ACTIVATE"])]
)
def test_out_of_band_messages_take_one_hop_and_only_those_of_recovery_get_lost(loss, arrivals):
    run = line(loss=loss)
    arrived = []
    run.dispatchers[3].core.routed_message = lambda route, message: arrived.append(message.name)
    router = OutOfBand(run.network, run.dispatchers)
    for message in (wire.InformedActivate((0, 1, 1), 0, 1, ()), wire.GossipRequest(((1, 1, (5,)),))):
        router.send((0, 1, 2, 3), message)
    run.network.run(0.1)
    assert (arrived, run.network.messages) == (arrivals, 2)


def test_only_the_first_recovery_of_a_missed_event_has_a_delay():
    run = line(subscribers=[2, 3])
    text = Text(0.1, 0, [0])
    event = wire.Event(0, 1, 1, 0.1, 0, text, b"")
    run.network.run(0.15)
    run.dispatchers[2].deliver("client", event)
    for time, node in ((0.35, 3), (0.4, 3), (0.45, 2)):
        run.network.run(time)
        run.dispatchers[node].deliver("client", event, 0.1)
    assert run.network.late == [pytest.approx(0.25)]


def test_records_are_counted_by_kind_and_cause():
    run = line()
    run.records.clear()
    for node, fields in enumerate([{"reason": "full"}, {"reason": "full"}, {"cause": "late"}, {}]):
        run.dispatchers[node].env.record("dropped", **fields)
    assert run.records == {"dropped:full": 2, "dropped:late": 1, "dropped": 1}


def test_dispatchers_share_the_table_of_seen_events_but_not_its_answers():
    table = {}
    first, second = SharedSeenEvents(0, table), SharedSeenEvents(5, table)
    assert [one.add_if_new(7, 1, 3, 0.0) for one in (first, second, first, second)] == [True, True, False, False]
    second.add_if_new(7, 1, 4, 0.0)
    assert [one.has(7, 1, 4, 0.0) for one in (first, second)] == [False, True]
    assert not second.contains(4, 1, 7)


def test_the_summaries_of_counters_and_delays():
    now = {"SUB": (5, 50), "UNSUB": (2, 9), "REC": (1, 4)}
    growth = {"REC": {"messages": 1, "bits": 4}, "SUB": {"messages": 2, "bits": 40}}
    assert since({"SUB": (3, 10), "UNSUB": (2, 9)}, now, "bits") == growth
    assert (quantiles(list(range(100, -1, -1))), quantiles([])) == ([50, 95, 100], [])


def test_a_message_has_the_size_of_its_patterns_or_numbers():
    lost = (0, 1, 1)
    assert patterns(wire.Rec(lost, (pattern(0),), (b"a", b"b"))) == 3
    assert patterns(wire.InformedActivate(lost, 0, 1, (b"a", b"b"))) == 2
    assert numbers(wire.SubscriberPull((1, 2, 3), b"hash", ((7, 1, (4, 5)),))) == 3 + 2 + (2 + 2)
    assert numbers(wire.PublisherPull((1, 2), 1, ((b"hash", (4, 5, 6)), (b"other", (9,))))) == 2 + 1 + (2 + 3) + (2 + 1)


def test_overlapping_breaks_come_at_their_rate_and_each_is_replaced_along_its_path():
    parameters = Parameters(dispatchers=12, degree=3, first=3.0, last=4.0, rate=8.0, repair=0.3, subscribers=0.25)
    script = write(parameters)
    changes = script.reconfigurations
    assert [(one.at, one.replaced) for one in changes] == [(3 + k / 8, 3 + k / 8 + 0.3) for k in range(8)]
    links = set(map(frozenset, script.edges))
    for at, change in sorted((at, one) for one in changes for at in (one.at, one.replaced)):
        path = list(map(frozenset, pairwise(change.path)))
        if at == change.at:
            links.remove(frozenset(change.lost))
            continue
        assert [place for place, link in enumerate(path) if link not in links] == [change.turn]
        assert (change.path[0], change.path[-1]) == change.lost
        links.add(path[change.turn])
    assert len({(one.node, one.pattern) for one in script.subscriptions}) == 3 * parameters.patterns


def test_subscribers_outside_the_core_change_at_their_rate_and_drop_only_what_they_hold():
    script = write(Parameters(dispatchers=10, core=0.6, subscribers=0.5, churn=20.0, rate=0.0, available=10))
    held = set()
    for one in script.subscriptions:
        assert ((one.node, one.pattern) in held) != one.wanted
        held ^= {(one.node, one.pattern)}
    late = [one for one in script.subscriptions if one.at > 2]
    assert (len(script.core), len({one.node for one in late})) == (6, 2)
    assert len(late) == pytest.approx(2 * 20 * 6, abs=88)  # 4 sigma
