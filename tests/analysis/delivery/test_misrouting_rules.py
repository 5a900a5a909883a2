"""The brokers that wanted an event for a roaming client, or may have."""

import pytest

from roamcast.analysis.delivery.event import PublishedEvent
from roamcast.analysis.delivery.misrouting import interested_brokers
from roamcast.analysis.network.uptime import UnknownPeriods
from tests.analysis.support.chain import END, EVENT, A, B, associations, chain, delivery
from tests.analysis.support.memory_tables import frame


def interested(**changes):
    state, records = chain(**changes)
    return interested_brokers(
        state, PublishedEvent(EVENT, records), state.subscriptions.subscribers(frozenset(["all"]))
    )


def test_a_host_may_have_wanted_the_event_if_its_records_are_missing_while_it_travelled():
    unknown = UnknownPeriods(
        frame("node t unknown_until", (4, 5.0, 9.0), (5, 5.0, 10.5), (6, 11.5, 15.0), (7, 13.0, 15.0))
    )
    forwarded = [(10.0, 0, None, [A]), (12.0, 1, A, [B])]
    assert interested(forwarded=forwarded, unknown_periods=unknown, unrecorded_nodes=frozenset([8])) == {5, 6, 8}


@pytest.mark.parametrize(
    ("records", "brokers"),
    [
        ({}, {4}),
        ({"delivered": [delivery(14.0)]}, {4, 5, 6}),
        ({"delivered": [delivery(14.0, host=1)]}, {1, 4}),
        ({"buffer_dropped": [(14.0, 8, 2, "full")]}, {4, 8}),
    ],
)
def test_a_client_counts_for_each_broker_that_had_its_session_until_the_delivery(records, brokers):
    sessions = associations((2, 3, 0, 9), (2, 4, 9, 11), (2, 5, 11, 13), (2, 7, 15, END))
    assert interested(attachments=associations((2, 4, 9, 11), (2, 6, 13, 15)), sessions=sessions, **records) == brokers
