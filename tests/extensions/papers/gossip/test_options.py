"""The effect of each setting under each algorithm that accepts it. Times are in seconds."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.gossip.pull import Combined, PublisherPull, SubscriberPull
from roamcast.extensions.papers.gossip.push import Push
from tests.node.support.recovery.recovery_harness import LOCAL, RecoveryHarness, tagged

PULLS = [SubscriberPull, PublisherPull, Combined]


def with_a_loss(algorithm, **config):
    """Return a broker that has events 1 and 3 of host 9, and has another subscriber behind the link to 1."""
    harness = RecoveryHarness(algorithm, **config).subscribe("app", "a").subscribe(1, "a")
    harness.run(1000)
    harness.recovery.start()
    for number in (1, 3):
        harness.process(tagged(number, [("a", number)], route=(9,)), in_link=9, clients=["app"])
    return harness


def rounds(harness, seconds):
    harness.run(seconds)
    return sum(type(message) is not wire.Counters for _, message in harness.take_sent())


@pytest.mark.parametrize("algorithm", [Push, *PULLS])
def test_one_message_leaves_per_interval(algorithm):
    assert rounds(with_a_loss(algorithm, gossip_interval=4.0), 14.3) == 3


@pytest.mark.parametrize("algorithm", [Push, *PULLS])
def test_an_adaptive_interval_grows_while_no_new_loss_shows(algorithm):
    expected = 5 if algorithm is Push else 6  # a pull has seen the loss, so its first round is not idle
    assert rounds(with_a_loss(algorithm, gossip_adaptive=True), 16) == expected


@pytest.mark.parametrize("algorithm", PULLS)
def test_a_lost_event_is_given_up_after_the_patience(algorithm):
    harness = with_a_loss(algorithm, lost_patience=3.5)
    assert (rounds(harness, 3.5), rounds(harness, 20)) == (3, 0)


@pytest.mark.parametrize("gossip_counters", [False, True])
@pytest.mark.parametrize("algorithm", PULLS)
def test_counters_are_announced_only_with_their_setting(algorithm, gossip_counters):
    harness = with_a_loss(algorithm, gossip_counters=gossip_counters, retransmission=False)
    harness.run(3)
    harness.process(tagged(4, [("a", 4)]), in_link=9)
    harness.subscribe(2, "a")
    harness.run(3)
    told = {hop for hops, message in harness.take_sent() if type(message) is wire.Counters for hop in hops}
    assert told == ({1, 2} if gossip_counters else set())


@pytest.mark.parametrize("algorithm", PULLS)
def test_each_recovery_is_recorded_with_the_rounds_and_the_seconds_since_its_own_loss(algorithm):
    harness = with_a_loss(algorithm)
    harness.run(2.5)
    harness.process(tagged(5, [("a", 5)], route=(9,)), in_link=9, clients=["app"])
    harness.run(1)
    for number in (4, 2):
        harness.receive_routed((1, LOCAL), wire.GossipAnswer(4000, tagged(number, [("a", number)])))
    recoveries = [
        (fields["rounds"], fields["seconds"]) for kind, fields in harness.records if kind == "event_recovered"
    ]
    assert recoveries == [(1, 1.0), (3, 3.5)]
