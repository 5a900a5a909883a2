"""Each safety property on the deliveries of one event."""

import pytest

from roamcast.analysis.delivery.event import PublishedEvent
from roamcast.analysis.delivery.expected import SubscriptionIndex
from roamcast.analysis.delivery.safety import RecordedPublications, SafetyLog
from tests.analysis.support.chain import END, EVENT, chain, columns, delivery


def delivered(*deliveries, **changes):
    state, records = chain(delivered=list(deliveries), **changes)
    return state, PublishedEvent(EVENT, records)


@pytest.mark.parametrize(("retained", "twice", "after_restart"), [(False, 3, 2), (True, 1, 0)])
def test_a_retained_value_may_reach_each_incarnation_once(retained, twice, after_restart):
    restarting = dict.fromkeys((1, 2), ((0, 20), (30, END)))
    state, event = delivered(*map(delivery, (11, 31, 32)), delivery(11, 1), delivery(31, 1), up=restarting)
    log = SafetyLog()
    assert log.check_repeats(event, state.uptime, retained) == after_restart
    assert log.counts == {"twice": twice}


@pytest.mark.parametrize(("clocks", "early"), [({}, 3), ({0: 0.25, 1: 2.0, 2: 0.5}, 1), ({0: 0.25, 1: 0.25}, 1)])
def test_a_delivery_may_precede_its_publication_by_the_error_of_its_own_two_clocks(clocks, early):
    state, event = delivered(delivery(9.0), delivery(9.25), delivery(9.0, 1), delivery(10.0, 0), clocks=clocks)
    log = SafetyLog()
    log.check_publication(event, RecordedPublications(), state.config)
    assert log.counts == {"unpublished": early}


def test_every_unwanted_delivery_counts_and_the_earliest_of_all_logs_are_the_examples():
    total = SafetyLog()
    for times in [(15, 25, 26, 27, 28), (21, 22, 35)]:
        state, event = delivered(*map(delivery, times), subscribed=[(2, 0, 20), (2, 30, END)])
        log = SafetyLog()
        unwanted = log.check_subscriptions(event, state.subscriptions.subscribers(frozenset(["all"])), state.positions)
        assert unwanted == [t for t in times if 20 < t < 30]
        total.update(log)
    *others, unsubscribed = total.violations()
    assert [violation.deliveries for violation in (*others, unsubscribed)] == [0, 0, 6]
    assert unsubscribed.examples == [
        f"event 0.1.1 at client app of host 2, t = {t}.000 s" for t in (21, 22, 25, 26, 27)
    ]


@pytest.mark.parametrize(("client", "twice"), [("app", 2), ("resuming-app", 1)])
def test_a_durable_subscriber_may_get_an_event_again_on_a_new_connection(client, twice):
    state, event = delivered(*((t, 2, client, 2, False, 10.0) for t in (11, 12, 31)))
    connections = columns("hash client node up down", [("all", client, 2, 0, 20), ("all", client, 2, 30, END)])
    subscribers = SubscriptionIndex(connections, connections, state.uptime).subscribers(frozenset(["all"]))
    log = SafetyLog()
    log.check_repeats(event, state.uptime, subscribers=subscribers)
    assert log.counts == {"twice": twice}
