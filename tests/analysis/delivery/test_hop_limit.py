"""The hosts within a hop limit, on a chain of brokers with roaming clients."""

import numpy as np
import pytest

from roamcast.analysis.delivery.event import PublishedEvent
from roamcast.analysis.delivery.hop_limit import hosts_within_limit
from roamcast.analysis.network.reachability import ContactGraph
from tests.analysis.support.chain import END, associations, chain


def graph(*contacts):
    links = [(*ends, up, END) for i, j, up in contacts for ends in ((i, j), (j, i))]
    return ContactGraph(*np.array(links).T, hosts=7)


def near(source, limit, at=10.0, **changes):
    """Client 4 hears brokers 0 and 3, and client 5 goes from broker 0 to 2 at 10 s. Client 6 never attaches."""
    radio = graph((0, 1, 0), (1, 2, 0), (2, 3, 11), (0, 4, 0), (3, 4, 0), (0, 6, 0))
    attachments = associations((4, 0, 0, END), (5, 0, 0, 10), (5, 2, 10, END), roaming_clients=[6])
    state, _ = chain(radio=radio, attachments=attachments, **changes)
    attributes = [] if limit is None else [{"name": "@max_hops", "value": {"n": limit}}]
    event = PublishedEvent(f"{source}.1.1", {"published": [(at, source, "app", attributes, 0, None)]})
    return hosts_within_limit(state, event)


@pytest.mark.parametrize(
    ("source", "limit", "at", "hosts"),
    [
        (0, None, 10.0, None),
        (0, 0, 9.0, {0, 4, 5}),
        (0, 1, 10.0, {0, 1, 4}),
        (0, 9, 10.0, {0, 1, 2, 4, 5}),  # A client relays nothing, and a later contact does not count.
        (5, 1, 10.0, {1, 2, 5}),
        (5, 1, 12.0, {1, 2, 3, 5}),
        (6, 9, 10.0, {6}),
    ],
)
def test_hops_lead_between_brokers_at_the_publication_and_a_client_is_at_its_broker(source, limit, at, hosts):
    assert near(source, limit, at) == hosts


def test_a_weak_link_is_no_hop():
    assert near(0, 9, strong_radio=graph((0, 1, 0))) == {0, 1, 4}
