"""Single rules for losses without a tree. Host 2 of support/chain.py is the subscriber, and never gets the event."""

import numpy as np
import pandas as pd
import pytest

from roamcast.analysis.definitions.reasons import withheld_by
from roamcast.analysis.delivery.event import PublishedEvent
from roamcast.analysis.delivery.mesh import MeshTrace
from roamcast.analysis.network.reachability import ContactGraph
from roamcast.analysis.network.uptime import UnknownPeriods
from tests.analysis.support.chain import EVENT, associations, chain, radio


def cause(holders, **facts) -> str:
    """Return "reason: detail (near, far)"."""
    state, records = chain(mesh_routing=True, **facts)
    (reason, detail), hop = MeshTrace(state, PublishedEvent(EVENT, records), holders, selfish=set()).cause(2)
    return f"{reason}: {detail} {hop}"


def test_a_roaming_client_is_no_host_on_the_way():
    assert cause({0}).endswith("towards the subscriber (0, 1)")
    assert cause({0}, attachments=associations(roaming_clients=[1])).endswith("towards the subscriber (None, None)")


def test_a_one_way_link_explains_why_the_event_was_not_sent():
    assert cause({0, 1}).endswith("did not send it to the subscriber (1, 2)")
    assert cause({0, 1}, radio=radio(two_way=False)).endswith("so its replies could not come back (1, 2)")


@pytest.mark.parametrize(
    ("host", "since", "radio_known", "is_unknown"),
    [(1, 9, True, True), (0, 9, True, False), (0, 9, False, True), (1, 16, False, False)],
    ids=["on the way", "known to have had it", "way unknown", "after the deadline"],
)
def test_the_cause_is_unknown_if_a_host_that_may_have_got_the_event_lost_records(host, since, radio_known, is_unknown):
    periods = UnknownPeriods(pd.DataFrame([{"node": host, "t": since, "unknown_until": since + 3}]))
    assert cause({0}, unknown_periods=periods, radio_known=radio_known).startswith("unknown") == is_unknown


def test_a_selfish_host_is_blamed_only_beside_the_hosts_that_missed_the_event():
    def finding(holders, selfish, **facts):
        state, records = chain(mesh_routing=True, **facts)
        return MeshTrace(state, PublishedEvent(EVENT, records), holders, selfish).cause(2)

    assert finding({0, 1}, {0, 1}) == (withheld_by({1}), (1, 2))
    assert finding({0, 1}, {0}) == finding({0, 1}, set())
    assert finding({0, 1}, {0}, radio_known=False) == (withheld_by({0}), (None, None))
    assert finding({0}, {0}, event_sent=[(10.0, 0, 1)]) == (
        ("radio", "sent to a host on the way, and not received"),
        (0, 1),
    )


@pytest.mark.parametrize(
    ("sent", "expected"),
    [
        ([(10.0, 0, 1), (11.0, 0, 1)], "radio: sent to a host on the way, and not received (0, 1)"),
        ([(10.0, 0, 1), (11.0, 0, 7)], "not_forwarded: a host in range had the event, and did not send it"),
    ],
    ids=["one route", "several recipients"],
)
def test_a_failed_detour_is_the_cause_only_if_the_event_followed_one_route(sent, expected):
    triangle = ContactGraph(*np.array([(i, j, 0, 99) for i in range(3) for j in range(3) if i != j]).T, hosts=3)
    assert cause({0}, radio=triangle, event_sent=sent).startswith(expected)
