"""Each algorithm against its pseudocode (costa-epidemic-reliability, figures 2 and 3), one action at a time."""

import random
from collections import Counter

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.gossip.base import BACKOFF_FACTOR, JITTER, MAX_BACKOFF, GossipInterval
from roamcast.extensions.papers.gossip.lost import MAX_LOSSES
from roamcast.extensions.papers.gossip.pull import Combined, PublisherPull, SubscriberPull
from roamcast.extensions.papers.gossip.push import Push
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.core.routing_core import RECOVERIES
from roamcast.node.filters import parse
from roamcast.node.types import EventId
from tests.node.support.recovery.recovery_harness import (
    LOCAL,
    RecoveryHarness,
    event,
    hash_of,
    link,
    tagged,
)

PULLS = [SubscriberPull, PublisherPull, Combined]
A = hash_of("a")


def digest(*sequences, source=9):
    return ((source, 1, tuple(sequences)),)


# ---- figure 2: push


def test_push_round_announces_the_events_of_one_pattern():
    core = RecoveryHarness(Push).subscribe(1, "a").subscribe(2, "b").subscribe("c", "d")
    for sequence, kind in ((1, "a"), (2, "b"), (3, "a"), (4, "d")):
        core.process(event(sequence, kind), 1, ["c"] if kind == "d" else [])
    sent = Counter()
    for _ in range(40):
        assert core.recovery.start_round()
        ((to, message),) = core.take_sent()
        sent[to, message] += 1
    assert set(sent) == {
        ((1,), wire.PushGossip((LOCAL,), A, digest(3, 1))),
        ((2,), wire.PushGossip((LOCAL,), hash_of("b"), digest(2))),
    }
    assert min(sent.values()) > 5, "any pattern of the table, local or not, that somebody else wants"


def test_push_gossips_to_a_random_nonempty_subset_of_subscribers():
    core = RecoveryHarness(Push).subscribe(1, "a").subscribe(2, "a").subscribe(3, "a")
    core.process(event(1), 1)
    to = Counter()
    for _ in range(200):
        core.recovery.start_round()
        ((where, _),) = core.take_sent()
        to[where] += 1
    assert {len(where) for where in to} == {1, 2, 3}
    assert {n for where in to for n in where} == {1, 2, 3}


def test_push_sends_no_empty_digest():
    core = RecoveryHarness(Push)
    assert not core.recovery.start_round()
    core.subscribe(1, "b").subscribe("c", "a")
    core.process(event(1), None, ["c"])
    assert not core.recovery.start_round()
    assert not core.take_sent()


def test_push_requests_missing_events():
    core = RecoveryHarness(Push).subscribe("c", "a").subscribe(3, "a")
    core.process(event(1), 1, ["c"])
    core.receive(2, wire.PushGossip((7, 2), A, digest(1, 2, 3)))
    request = ((LOCAL, 2, 7), wire.GossipRequest(digest(2, 3)))
    onward = ((3,), wire.PushGossip((7, 2, LOCAL), A, digest(1, 2, 3)))
    assert core.take_sent() == [onward, request]
    # another gossiper announces the same events while the request is pending
    core.receive(1, wire.PushGossip((8, 1), A, digest(2, 3, 4)))
    assert core.take_sent()[1:] == [((LOCAL, 1, 8), wire.GossipRequest(digest(4)))]
    core.time += core.config.gossip_interval  # no answer came
    core.receive(1, wire.PushGossip((8, 1), A, digest(2, 3, 4)))
    assert core.take_sent()[1:] == [((LOCAL, 1, 8), wire.GossipRequest(digest(2, 3, 4)))]


def test_push_requests_nothing_without_a_subscription():
    core = RecoveryHarness(Push).subscribe(3, "a")
    core.receive(2, wire.PushGossip((2,), A, digest(1)))
    assert core.take_sent() == [((3,), wire.PushGossip((2, LOCAL), A, digest(1)))]


@pytest.mark.parametrize("subscribed", [True, False])
def test_push_forwards_with_p_forward(subscribed):
    core = RecoveryHarness(Push, gossip_forward=0.3).subscribe(3, "a")
    if subscribed:
        core.subscribe("c", "a")
    for _ in range(1000):
        core.time += 1
        core.receive(2, wire.PushGossip((2,), A, ()))
    assert 0.25 < len(core.sent) / 1000 < 0.35


def test_push_replies_from_the_cache():
    core = RecoveryHarness(Push).subscribe(2, "a")
    core.process(event(1), 1)
    core.process(event(3), 1)
    core.receive_routed((7, 2, LOCAL), wire.GossipRequest(digest(1, 2, 3)))
    core.run(1.0)
    assert core.take_sent() == [((LOCAL, 2, 7), wire.GossipAnswer(0, event(k))) for k in (1, 3)]


def test_push_delivers_and_records_a_reply_once():
    core = RecoveryHarness(Push).subscribe("c", "a")
    core.receive(2, wire.PushGossip((7, 2), A, digest(2)))
    core.time = 1.0
    core.receive(1, wire.PushGossip((1,), A, digest(2)))
    core.time = 1.25
    core.receive_routed((7, 2, LOCAL), wire.GossipAnswer(0, event(2)))
    assert core.delivered == [event(2)._replace(hop_count=4)]
    assert core.records == [
        ("event_recovered", {"event": "9.1.2", "published": 0.0, "received_from": 7, "rounds": 2, "seconds": 1.25})
    ]
    assert core.is_cached(2)
    core.receive_routed((1, LOCAL), wire.GossipAnswer(0, event(2)))
    core.receive(1, wire.PushGossip((1,), A, digest(2)))
    assert core.delivered == [event(2)._replace(hop_count=4)]
    assert core.drops == ["late"]


def test_push_evicts_the_oldest_request():
    core = RecoveryHarness(Push).subscribe("c", "a")
    core.receive(2, wire.PushGossip((2,), A, digest(1)))
    for sequence in range(2, MAX_LOSSES + 10):
        core.receive(2, wire.PushGossip((2,), A, digest(sequence)))
        core.time += 0.1
        if sequence % 1000 == 0:  # the event is announced again
            core.receive(2, wire.PushGossip((2,), A, digest(1)))
    core.take_sent()
    core.receive_routed((2, LOCAL), wire.GossipAnswer(0, event(2)))
    core.receive_routed((2, LOCAL), wire.GossipAnswer(0, event(1)))
    assert core.drops == ["unsolicited"]
    assert core.delivered == [event(1)._replace(hop_count=3)]


def test_push_reaches_covered_subscribers():
    """A subscriber to x > 5 behind one to x > 3 receives gossip about the wider filter, and requests its events."""

    wide = parse("x > 3")
    narrow = parse("x > 5")
    core = RecoveryHarness(Push, forwarding="covering").subscribe(2)
    core.table.add(link(3), wide)
    core.table.add("c", narrow)
    core.receive(2, wire.PushGossip((2,), wide.hash, digest(1)))
    assert [message.name for _, message in core.take_sent()] == ["PUSH_GOSSIP", "GOSSIP_REQUEST"]
    plain = RecoveryHarness(Push).subscribe(2)
    plain.table.add(link(3), wide)
    plain.table.add("c", narrow)
    plain.receive(2, wire.PushGossip((2,), wide.hash, digest(1)))
    assert [message.name for _, message in plain.take_sent()] == ["PUSH_GOSSIP"]


def test_gossip_never_revisits_a_broker():
    core = RecoveryHarness(Push).subscribe("c", "a").subscribe(2, "a").subscribe(3, "a").subscribe(7, "a")
    for _ in range(20):
        core.receive(2, wire.PushGossip((7, 2), A, ()))
    assert {to for to, _ in core.take_sent()} == {(3,)}


def test_push_request_table_is_bounded():
    core = RecoveryHarness(Push).subscribe("c", "a")
    for at in range(0, MAX_LOSSES + 200, 100):
        core.receive(2, wire.PushGossip((2,), A, digest(*range(at, at + 100))))
    assert len(core.recovery._requested) == MAX_LOSSES


def test_recovered_event_keeps_its_age_and_hop_count():
    core = RecoveryHarness(Push).subscribe("c", "a")
    core.receive(2, wire.PushGossip((2,), A, digest(2)))
    core.receive_routed((2, LOCAL), wire.GossipAnswer(4000, event(2)))
    core.time += 1.0
    core.take_sent()
    core.receive_routed((7, 3, LOCAL), wire.GossipRequest(digest(2)))
    core.run(0.1)
    assert core.take_sent() == [((LOCAL, 3, 7), wire.GossipAnswer(5000, event(2)._replace(hop_count=3)))]


# ---- section 4.2: tags and loss detection


@pytest.mark.parametrize("pull", PULLS)
def test_publisher_tags_events_for_remote_patterns(pull):
    core = RecoveryHarness(pull).subscribe(1, "a").subscribe("c", "a", "b")
    route = (LOCAL,) if pull is not SubscriberPull else ()
    first, clients = core.process(event(1, source=LOCAL), None, ["c"])
    assert first == tagged(1, [("a", 1)], source=LOCAL, route=route)
    assert clients == ["c"]
    assert core.process(event(2, "b", LOCAL), None)[0].counters == ()  # no other subscriber
    assert core.process(event(3, source=LOCAL), None)[0].counters == ((A, 2),)


@pytest.mark.parametrize("pull", PULLS)
def test_gap_in_a_local_pattern_is_a_loss(pull):
    core = RecoveryHarness(pull).subscribe("c", "a").subscribe(3, "b")
    for sequence, number in ((1, 4), (5, 7)):
        core.process(tagged(sequence, [("a", number), ("b", number)]), 1, ["c"])
    assert core.recovery.lost.of_pattern(A) == [(A, 9, 1, 5), (A, 9, 1, 6)]
    assert core.recovery.lost.patterns() == [A], "b has no local subscriber"
    core.process(tagged(4, [("a", 6)]), 1, ["c"])  # late, but over the tree
    assert core.recovery.lost.of_pattern(A) == [(A, 9, 1, 5)]


@pytest.mark.parametrize("pull", PULLS)
def test_counters_reveal_the_loss_of_a_last_event(pull):
    core = RecoveryHarness(pull).subscribe("c", "a").subscribe(3, "a")
    core.receive(1, wire.Counters(((A, ((9, 1, 3),)),)))  # the baseline
    core.receive(1, wire.Counters(((A, ((9, 1, 5),)),)))
    assert core.recovery.lost.of_pattern(A) == [(A, 9, 1, 4), (A, 9, 1, 5)]
    core.run(1.0)
    assert core.take_sent() == [((3,), wire.Counters(((A, ((LOCAL, 1, 0), (9, 1, 5))),)))], "the counters are forwarded"
    core.receive(1, wire.Counters(((A, ((9, 1, 5),)),)))
    core.run(1.0)
    assert core.take_sent() == []


@pytest.mark.parametrize("pull", PULLS)
def test_the_published_preset_sends_no_counters_and_detects_a_loss_by_the_next_event(pull):
    core = RecoveryHarness(pull, preset="published", retransmission=False).subscribe("c", "a").subscribe(2, "a")
    core.process(tagged(1, [("a", 1)]), 1)
    core.process(tagged(3, [("a", 3)]), 1)
    core.subscribe(3, "a").run(5.0)
    assert not [message for _, message in core.take_sent() if type(message) is wire.Counters]
    assert core.recovery.lost.of_pattern(A) == [(A, 9, 1, 2)]


@pytest.mark.parametrize("pull", PULLS)
def test_new_subscription_receives_the_latest_counters(pull):
    core = RecoveryHarness(pull).subscribe(1, "a")
    core.run(1.0)
    core.take_sent()
    core.process(tagged(1, [("a", 4), ("b", 9)]), 1)
    core.subscribe(2, "a")
    core.run(1.0)
    assert core.take_sent() == [((2,), wire.Counters(((A, ((LOCAL, 1, 0), (9, 1, 4))),)))]


@pytest.mark.parametrize("pull", PULLS)
def test_counters_do_not_return_to_their_sender(pull):
    core = RecoveryHarness(pull).subscribe(1, "a")
    core.run(1.0)
    core.take_sent()
    core.receive(1, wire.Counters(((A, ((9, 1, 3),)),)))
    core.run(2.0)
    assert core.take_sent() == []


@pytest.mark.parametrize("retransmission", [True, False])
def test_counters_follow_events_only_without_retransmission(retransmission):
    core = RecoveryHarness(SubscriberPull, retransmission=retransmission).subscribe(2, "a")
    core.run(1.0)
    core.take_sent()
    core.process(tagged(1, [("a", 4)]), 1)
    core.run(2.0)
    expected = [((2,), wire.Counters(((A, ((9, 1, 4),)),)))]
    assert core.take_sent() == ([] if retransmission else expected)


def test_unsubscribing_clears_losses():
    core = RecoveryHarness(SubscriberPull).subscribe("c", "a").subscribe(2, "a")
    core.process(tagged(1, [("a", 1)]), 1, ["c"])
    core.process(tagged(3, [("a", 3)]), 1, ["c"])
    core.recovery.client_unsubscribed(A)
    assert len(core.recovery.lost) == 0
    core.process(tagged(9, [("a", 9)]), 1, ["c"])
    assert len(core.recovery.lost) == 0, "the first number after subscribing again is the baseline"


# ---- figure 3, left: subscriber pull


def lose(core, *numbers, kind="a", source=9, route=()):
    """Make the core detect the loss of these sequence numbers, and learn `route` to the source if one is given."""
    seen = [n for n in range(1, max(numbers) + 2) if n not in numbers]
    for number in seen:
        core.process(tagged(100 + number, [(kind, number)], kind, source, route), 1, ["c"])


def test_subscriber_pull_start_gossip_round():
    core = RecoveryHarness(SubscriberPull).subscribe("c", "a", "b").subscribe(2, "a")
    assert not core.recovery.start_round(), "nothing lost: nothing sent"
    assert not core.take_sent(), "nothing lost: nothing sent"
    lose(core, 3, 5)
    assert core.recovery.start_round()
    assert core.take_sent() == [((2,), wire.SubscriberPull((LOCAL,), A, digest(5, 3)))]
    lose(core, 2, kind="b", source=8)
    core.subscribe(3, "b")
    patterns = Counter()
    for _ in range(50):
        core.recovery.start_round()
        patterns[core.take_sent()[0][1].pattern] += 1
    assert set(patterns) == {A, hash_of("b")}
    assert min(patterns.values()) > 10


def test_subscriber_pull_without_another_subscriber_has_nobody_to_ask():
    core = RecoveryHarness(SubscriberPull).subscribe("c", "a").subscribe(2, "b")
    lose(core, 3)
    assert not core.recovery.start_round()
    assert not core.take_sent()


def test_subscriber_pull_finds_an_event_by_any_tag():
    """The paper's example S:Pa-5:Pb-4 is cached for pattern b and requested by pattern a."""
    core = RecoveryHarness(SubscriberPull).subscribe("c", "b").subscribe(3, "a")
    core.run(1.0)
    core.take_sent()
    kept = tagged(1, [("a", 5), ("b", 4)], "b")
    core.process(kept, 1, ["c"])
    core.receive(2, wire.SubscriberPull((7, 2), A, digest(5, 6)))
    core.run(1.0)
    assert core.take_sent() == [
        ((3,), wire.SubscriberPull((7, 2, LOCAL), A, digest(6))),
        ((LOCAL, 2, 7), wire.GossipAnswer(0, kept)),
    ]
    core.receive(2, wire.SubscriberPull((8, 2), A, digest(5)))
    core.run(1.0)
    assert core.take_sent() == [((LOCAL, 2, 8), wire.GossipAnswer(1000, kept))], "all was answered: it goes no further"


@pytest.mark.parametrize("subscribed", [True, False])
def test_subscriber_pull_applies_p_forward_only_at_subscribers(subscribed):
    core = RecoveryHarness(SubscriberPull, gossip_forward=0.3).subscribe(3, "a")
    if subscribed:
        core.subscribe("c", "a")
    for k in range(500):
        core.time += 1
        core.receive(2, wire.SubscriberPull((2,), A, digest(k)))
    share = sum(type(message) is wire.SubscriberPull for _, message in core.sent) / 500
    assert 0.24 < share < 0.36 if subscribed else share == 1


@pytest.mark.parametrize("pull", PULLS)
def test_pull_delivers_and_records_a_reply_once(pull):
    core = RecoveryHarness(pull, gossip_subscribers=1.0).subscribe("c", "a", "b").subscribe(2, "a")
    lose(core, 3, route=(9, 1))
    for _ in range(3):
        assert core.recovery.start_round()
    core.time = 3.5
    answer = tagged(50, [("a", 3), ("b", 7)])
    core.receive_routed((7, 2, LOCAL), wire.GossipAnswer(0, answer))
    assert core.delivered == [answer._replace(hop_count=4)]
    assert len(core.recovery.lost) == 0
    assert core.records == [
        ("event_recovered", {"event": "9.1.50", "published": 0.0, "received_from": 7, "rounds": 3, "seconds": 3.5})
    ]
    core.receive_routed((7, 2, LOCAL), wire.GossipAnswer(0, answer))
    assert core.drops == ["late"]
    assert len(core.delivered) == 1
    assert core.recovery.cache.get_by_tag((hash_of("b"), 9, 1, 7)) == answer._replace(hop_count=4)


# ---- figure 3, right: publisher pull


def test_events_record_their_route():
    core = RecoveryHarness(PublisherPull).subscribe(2, "a")
    onward, _ = core.process(tagged(1, [("a", 1)], route=(9, 4, 1)), 1)
    assert onward.route == (9, 4, 1, LOCAL)
    assert core.recovery._routes == {9: (LOCAL, 1, 4, 9)}
    onward, _ = core.process(tagged(2, [("a", 2)], route=(9, *range(100, 162), 1)), 1)
    assert onward.route == (), "longer than any route goes"
    assert core.recovery._routes == {9: (LOCAL, 1, 4, 9)}, "longer than any route goes"
    assert RecoveryHarness(SubscriberPull).process(tagged(1, route=()), 1)[0].route == ()


def test_publisher_pull_start_gossip_round():
    core = RecoveryHarness(PublisherPull).subscribe("c", "a", "b")
    assert not core.recovery.start_round()
    lose(core, 3, 5, route=(9, 4, 1))
    lose(core, 2, kind="b", source=9, route=(9, 1))
    lose(core, 2, kind="b", source=8)  # no route to this one
    for _ in range(20):
        assert core.recovery.start_round()
        ((to, message),) = core.take_sent()
        assert to == (LOCAL, 1), "the way of its last event"
        assert message.route == (LOCAL, 1, 9), "the way of its last event"
        assert message.epoch == 1
        assert sorted(message.lost) == sorted(((A, (5, 3)), (hash_of("b"), (2,))))


def test_publisher_pull_is_answered_by_the_first_cache():
    core = RecoveryHarness(PublisherPull)
    kept = tagged(1, [("a", 5)])
    core.process(kept, 1)
    route = (7, 2, LOCAL, 1, 9)
    core.receive_routed((2, LOCAL), wire.PublisherPull(route, 1, ((A, (5, 6)),)))
    core.run(1.0)
    assert core.take_sent() == [
        ((LOCAL, 1), wire.PublisherPull(route, 1, ((A, (6,)),))),
        ((LOCAL, 2, 7), wire.GossipAnswer(0, kept)),
    ]
    core.receive_routed((2, LOCAL), wire.PublisherPull(route, 1, ((A, (5,)),)))
    assert not any(type(message) is wire.PublisherPull for _, message in core.take_sent())


def test_publisher_pull_ends_at_the_source():
    core = RecoveryHarness(PublisherPull).subscribe(2, "a")
    sent, _ = core.process(event(1, source=LOCAL), None)
    core.receive_routed((2, LOCAL), wire.PublisherPull((7, 2, LOCAL), 1, ((A, (1, 2)),)))
    core.run(1.0)
    answers = [one for one in core.take_sent() if type(one[1]) is wire.GossipAnswer]
    assert answers == [((LOCAL, 2, 7), wire.GossipAnswer(0, sent._replace(route=())))]
    core.receive_routed(
        (2, LOCAL), wire.PublisherPull((7, 2, LOCAL), 2, ((A, (1,)),))
    )  # another incarnation of the source
    assert core.take_sent() == []


# ---- combined


@pytest.mark.parametrize("share", [0.0, 0.25, 1.0])
def test_combined_draws_one_of_the_two_pulls_each_round(share):
    core = RecoveryHarness(Combined, gossip_subscribers=share).subscribe("c", "a").subscribe(2, "a")
    lose(core, 3, route=(9, 1))
    rounds = Counter()
    for _ in range(400):
        core.recovery.start_round()
        ((_, message),) = core.take_sent()
        rounds[message.name] += 1
    assert abs(rounds["SUBSCRIBER_PULL"] / 400 - share) < 0.07
    assert rounds["SUBSCRIBER_PULL"] + rounds["PUBLISHER_PULL"] == 400


def test_combined_falls_back_to_the_other_pull():
    alone = RecoveryHarness(Combined, gossip_subscribers=1.0).subscribe("c", "a")
    lose(alone, 3, route=(9, 1))
    assert alone.recovery.start_round()
    assert alone.take_sent()[0][1].name == "PUBLISHER_PULL"
    routeless = RecoveryHarness(Combined, gossip_subscribers=0.0).subscribe("c", "a").subscribe(2, "a")
    lose(routeless, 3)
    assert routeless.recovery.start_round()
    assert routeless.take_sent()[0][1].name == "SUBSCRIBER_PULL"


# ---- common behavior


@pytest.mark.parametrize("name", RECOVERIES)
def test_recovered_event_is_forwarded_but_not_delivered_again(name):
    core = RecoveryHarness(RECOVERIES[name], gossip_subscribers=1.0).subscribe("c", "a").subscribe(2, "a")
    lose(core, 3, route=(9, 1))
    core.receive(2, wire.PushGossip((2,), A, digest(50))) if name == "push" else core.recovery.start_round()
    answer = tagged(50, [("a", 3)])
    core.receive_routed((2, LOCAL), wire.GossipAnswer(0, answer))
    assert len(core.delivered) == 1
    onward, clients = core.process(answer, 1, ["c"])
    assert EventId(*onward[:3]) == (9, 1, 50)
    assert clients == []
    assert core.records[-1] == ("duplicate", {"event": "9.1.50", "published": 0.0, "link": str(link(1))})


def test_adaptive_rounds_back_off_while_idle():
    def rounds(seconds, **config):
        core = RecoveryHarness(Push, **config).subscribe(2, "a")
        core.process(event(1), 1)
        core.recovery.start()
        core.run(seconds)
        return core

    assert 95 <= len(rounds(100.0).sent) <= 106
    idle = rounds(100.0, gossip_adaptive=True)
    assert 8 <= len(idle.sent) <= 14
    idle.sent.clear()
    idle.receive_routed((2, LOCAL), wire.GossipRequest(digest(1)))
    idle.run(1.2)
    assert len(idle.sent) >= 1, "a request makes the interval the shortest at once"
    idle.run(60.0)
    idle.process(event(2), 1)
    idle.sent.clear()
    idle.receive_routed((2, LOCAL), wire.GossipRequest(digest(2)))
    idle.run(2.2)
    assert len(idle.sent) == 2, "and a round with something to do does not make it longer"


@pytest.mark.parametrize(
    ("config", "finding"),
    [
        (
            {"recovery": "combined", "forwarding": "merging"},
            'recovery: found "combined" with node.forwarding = "merging"',
        ),
        ({"recovery": "publisher_pull", "forwarding": "simple"}, 'recovery: found "publisher_pull"'),
        ({"recovery": "push", "strategy": "event"}, 'recovery: found "push" with node.strategy = "event"'),
    ],
)
def test_incompatible_settings_are_refused(config, finding):
    with pytest.raises(ValueError, match=finding.replace("(", r"\(")):
        Broker(1, 1, NodeConfig(**config), None)


def test_interval_backs_off_and_resets():
    rng = random.Random(1)
    fixed = GossipInterval(2.0, False, rng)
    adaptive = GossipInterval(2.0, True, rng)
    for _ in range(20):
        fixed.back_off()
        adaptive.back_off()
    assert 2 * (1 - JITTER) <= fixed.next_delay() <= 2 * (1 + JITTER)
    assert not fixed.reset()
    assert 2 * MAX_BACKOFF * (1 - JITTER) <= adaptive.next_delay() <= 2 * MAX_BACKOFF * (1 + JITTER)
    assert adaptive.reset()
    assert not adaptive.reset()
    assert adaptive.next_delay() <= 2 * (1 + JITTER)
    adaptive.back_off()
    assert adaptive.next_delay() >= 2 * BACKOFF_FACTOR * (1 - JITTER)


@pytest.mark.parametrize(("size", "counts"), [(0, [8, 10]), (9000, [2, 4])])
def test_replies_leave_in_batches_of_eight_events_or_sixteen_kibibytes(size, counts):
    core = RecoveryHarness(Push)
    for sequence in range(10):
        core.process(event(sequence)._replace(payload=bytes(size)), 1)
    core.receive_routed((7, 2, LOCAL), wire.GossipRequest(digest(*range(10))))
    for wait, count in zip((0.019, 0.002), counts, strict=True):
        core.run(wait)
        assert [answer.event.sequence for _, answer in core.relayed] == list(range(count))


def test_each_requester_behind_one_neighbor_gets_its_own_reply():
    core = RecoveryHarness(Push)
    core.process(event(1), 1)
    for requester in (7, 8, 7):
        core.receive_routed((requester, 2, LOCAL), wire.GossipRequest(digest(1)))
    core.run(0.1)
    assert [route for route, _ in core.relayed] == [(LOCAL, 2, 7), (LOCAL, 2, 8)]


@pytest.mark.parametrize(("is_receiving", "timeout"), [(False, 2.0), (True, 10.0)])
def test_push_repeats_a_request_after_half_an_interval_or_later_while_fragments_arrive(is_receiving, timeout):
    core = RecoveryHarness(Push, gossip_interval=4.0).subscribe("c", "a")
    for core.time, requests in [(100.0, 1), (99.9 + timeout, 0), (100.0 + timeout, 1)]:
        core.recovery._source_router.last_fragment_at = core.time - (1.9 if is_receiving else 2.1)
        core.receive(2, wire.PushGossip((2,), A, digest(1)))
        assert len(core.take_sent()) == requests


def test_a_new_subscriber_starts_from_the_numbers_that_have_passed_its_broker():
    core = RecoveryHarness(SubscriberPull)
    core.process(tagged(1, [("a", 4)]), 1)
    core.subscribe("c", "a").recovery.client_subscribed(A)
    core.process(tagged(4, [("a", 7)]), 1, ["c"])
    assert core.recovery.lost.of_pattern(A) == [(A, 9, 1, 5), (A, 9, 1, 6)]


def test_a_recovered_event_reveals_the_gaps_of_its_other_patterns_and_announces_its_numbers():
    core = RecoveryHarness(SubscriberPull).subscribe("c", "a", "b").subscribe(3, "b")
    core.process(tagged(1, [("b", 2)]), 1, ["c"])
    lose(core, 3)
    core.run(1.0)
    core.take_sent()
    core.receive_routed((2, LOCAL), wire.GossipAnswer(0, tagged(50, [("a", 3), ("b", 4)])))
    core.run(1.0)
    assert core.recovery.lost.of_publisher(9, 1) == [(hash_of("b"), 9, 1, 3)]
    assert core.take_sent() == [((3,), wire.Counters(((hash_of("b"), ((9, 1, 4),)),)))]


def test_a_publisher_counts_a_withdrawn_pattern_on_but_tags_no_event_of_a_device():
    core = RecoveryHarness(SubscriberPull).subscribe(2, "a")
    assert core.process(event(1), None)[0] == event(1)
    core.recovery.link_unsubscribed(core.table.remove(link(2), A))
    assert core.process(event(1, source=LOCAL), None)[0].counters == ((A, 1),)


def test_a_forged_number_hides_no_loss_of_later_events():
    core = RecoveryHarness(SubscriberPull).subscribe("c", "a")
    core.receive(1, wire.Counters(((A, ((9, 1, 50),)),)))
    core.run(30)
    lose(core, 2)
    assert core.recovery.lost.of_pattern(A) == [(A, 9, 1, 2)]


def test_many_counters_take_several_messages_and_none_goes_to_a_link_that_has_unsubscribed():
    core = RecoveryHarness(SubscriberPull).subscribe(2, "a").subscribe(3, "a")
    core.run(1.0)
    core.take_sent()
    rows = [(source, 1, 2 * source) for source in range(10, 160)]
    core.receive(1, wire.Counters(((A, tuple(rows)),)))
    core.table.remove(link(3), A)
    core.run(0.24)
    assert not core.sent
    core.run(0.02)
    assert {hops for hops, _ in core.sent} == {(2,)}
    assert [row for _, message in core.sent for row in message.latest[0][1]] == rows
    assert all(wire.encode_message(message) for _, message in core.sent)


def test_publisher_pull_asks_for_the_losses_of_one_incarnation():
    core = RecoveryHarness(PublisherPull).subscribe("c", "a")
    for epoch, number in [(4, 1), (4, 3), (6, 7), (6, 10)]:
        core.process(tagged(number, [("a", number)], route=(9, 1))._replace(epoch=epoch), 1, ["c"])
    for _ in range(20):
        core.recovery.start_round()
    assert {(pull.epoch, pull.lost) for _, pull in core.relayed} == {(4, ((A, (2,)),)), (6, ((A, (9, 8)),))}
