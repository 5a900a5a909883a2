"""The episodes of a few hosts, in histories that can be followed by hand."""

import math

from roamcast.analysis.disruptions.host_sets import members
from roamcast.analysis.disruptions.replay import find_episodes
from roamcast.analysis.disruptions.service import ServiceLink
from tests.analysis.support.chain import columns
from tests.analysis.support.memory_tables import frame

END = 99.0


def link(i, j, up=1.0, down=END, kind="link", lost_contact=True):
    return ServiceLink(kind, i, j, up, down, lost_contact, f"{i}-{j}" if kind == "link" else None)


def episodes(links, departures=(), clients=(), contacts=(), late=None):
    hosts = {host for one in links for host in (one.i, one.j)}
    uptime = frame("node up down", *[(host, 30.0 if host == late else 0.0, END) for host in hosts])
    return find_episodes(links, columns("i j up down", contacts), uptime, dict(departures), clients, 5.0, END)


def breaks(found):
    """Return the episodes after the start-up, with the hosts and the end of each gap."""
    return [
        (
            one.kind,
            one.cause,
            one.broke,
            one.host,
            one.peer,
            [([*members(gap.cut_off)], gap.closed) for gap in one.gaps],
        )
        for one in found[1:]
    ]


def test_a_cut_belongs_to_the_smaller_part_and_a_link_that_takes_over_at_once_leaves_none():
    links = [link(0, 1, down=10.0), link(1, 2), link(2, 3, down=20.0), link(1, 3, 20.0, 40.0, lost_contact=False)]
    found = episodes([*links, link(0, 2, 15.0)])
    assert [gap.closed for gap in found[0].gaps] == [1] * 4
    assert breaks(found) == [("link", "radio", 10, 0, 1, [([0], 15)]), ("link", "closed", 40, 3, 1, [([3], math.inf)])]
    assert [episode.links for episode in found] == [[], ["0-1"], ["1-3"]]


def test_a_fallen_host_cuts_off_all_parts_but_the_largest_and_each_client_has_its_own_episode():
    before = [link(0, 1, down=10.0), link(1, 2, down=10.0), link(2, 3), link(4, 1, down=10.0, kind="client")]
    after = [link(0, 2, 12.0), link(4, 3, 14.0, kind="client"), link(1, 3, 30.0)]
    assert breaks(episodes(before + after, {(1, 10.0): "crash"}, clients=[4])) == [
        ("host", "crash", 10, 1, None, [([0], 12), ([1], 30)]),
        ("client", "broker_down", 10, 4, 1, [([4], 14)]),
    ]


def test_a_cut_off_host_that_goes_down_ends_its_wait_and_a_late_host_has_its_own_start_up():
    found = episodes([link(0, 1, down=10.0), link(1, 2), link(2, 3, 33.0)], {(0, 20.0): "stop"}, late=3)
    assert breaks(found) == [
        ("link", "radio", 10, 0, 1, [([0], 20)]),
        ("host", "stop", 20, 0, None, [([0], math.inf)]),
        ("startup", "start", 30, 3, None, [([3], 33)]),
    ]


def test_a_path_crosses_a_gap_while_any_broker_has_contact_and_a_client_is_no_path():
    links = [link(0, 1), link(1, 2, down=10.0), link(2, 3), link(3, 4), link(5, 4, kind="client")]
    contacts = [(1, 2, 0, 10), (0, 2, 12, 16), (0, 3, 14, 18), (1, 5, 20, 30), (1, 4, 40, END)]
    [gap] = episodes(links, clients=[5], contacts=contacts)[1].gaps
    assert gap.path_changes == [12, 18, 40]
