"""The intervals of one small run, in which each rule decides at least one row."""

import pytest

from roamcast.analysis.network.intervals import build_intervals, strong_links
from tests.analysis.support.in_memory import summary_of, values
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log

END = 60.0


@pytest.fixture(scope="module")
def spans():
    """Host 1 crashes at 20 s, and is back at 30 s. Host 2 stops at 40 s, and leaves the map at 45 s."""
    log = Log(3, END)
    log.up(0, 1, 2)
    log.add(-1, 20.0, "host_down", host=1, cause="crash")
    log.up(1, t=30.0, epoch=2)
    log.add(2, 40.0, "node_stopped", epoch=1)
    log.add(-1, 45.0, "host_left", host=2)
    for tail, head, up, down in [(0, 1, 1, 50), (1, 0, 3, 70), (0, 2, 5, 10), (2, 0, 10, 55)]:
        log.add(-1, up, "radio_up", **{"from": tail, "to": head})
        log.add(-1, down, "radio_down", **{"from": tail, "to": head})
    for near, far, up, down in [(0, 1, 4, 23), (1, 0, 5, None), (0, 2, 6, 9), (2, 0, 7, 12)]:
        link = f"0-{near + far}.00000001"
        log.add(near, up, "link_gained", link=link, neighbor=far)
        if down:
            log.add(near, down, "link_lost", link=link, neighbor=far)
    for host, t in [(0, 2), (0, 15), (1, 3), (1, 32), (2, 4)]:
        log.subscribe(host, t, "app", [], "all")
    for host, t in [(0, 10), (1, 20), (2, 40)]:
        log.add(host, t, "unsubscribed", client="app", hash="all")
    return build_intervals(summary_of(log).tables, END)


def test_a_radio_link_needs_both_hosts_up_and_a_contact_both_directions(spans):
    assert sorted(values(spans.radio_links, "tail head up down")) == [
        *[(0, 1, 1, 20), (0, 1, 30, 50), (0, 2, 5, 10)],
        *[(1, 0, 3, 20), (1, 0, 30, END), (2, 0, 10, 40)],
    ]
    assert values(spans.contacts, "i j up down") == [(0, 1, 3, 20), (0, 1, 30, 50)]


def test_a_tree_link_needs_both_ends_but_a_stopped_end_stays_until_its_neighbor_notices(spans):
    assert values(spans.tree_links, "i j up down") == [(0, 1, 5, 20), (0, 2, 7, 9)]
    assert values(spans.tree_ends, "near far up down") == [(0, 1, 4, 23), (0, 2, 6, 9), (1, 0, 5, 23), (2, 0, 7, 12)]


def test_a_client_wants_its_filter_while_its_host_is_down_until_the_host_has_left(spans):
    assert values(spans.requested, "node up down") == [(0, 2, 10), (0, 15, END), (1, 3, END), (2, 4, 45)]


def test_a_node_knows_a_subscription_until_it_is_withdrawn_or_the_node_stops(spans):
    registered = [(0, 2, 10), (0, 15, END), (1, 3, 20), (1, 32, END), (2, 4, 40)]
    assert sorted(values(spans.registered, "node up down")) == registered


def test_a_link_is_strong_from_its_start_and_between_its_weak_periods():
    log = Log(2, END)
    for t, change in [(1, "up"), (5, "weak"), (8, "strong"), (10, "down"), (20, "up"), (20, "weak"), (25, "strong")]:
        log.add(-1, t, f"radio_{change}", **{"from": 0, "to": 1})
    links = frame("tail head up down", (0, 1, 2.0, 10.0), (0, 1, 20.0, 30.0), (1, 0, 0.0, 30.0))
    strong = strong_links(summary_of(log).tables, links)
    assert values(strong, "tail up down") == [(0, 2, 5), (0, 8, 10), (0, 25, 30)]


def test_a_host_may_have_relayed_while_its_records_were_lost_but_counts_as_down():
    log = Log(2, END)
    log.up(0, 1)
    log.contact(0, 1, 1.0)
    spans = build_intervals(summary_of(log).tables, END, frame("node t back unknown_until", (1, 20.0, None, 26.0)))
    assert values(spans.uptime, "node down") == [(0, END), (1, 20)]
    assert (spans.contacts["down"].tolist(), spans.radio_links["down"].tolist()) == ([20], [26, 26])
