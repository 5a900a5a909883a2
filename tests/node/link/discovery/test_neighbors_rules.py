"""The rules of neighbor discovery, one at a time, with scripted peers. Beacons are 0.5 s apart."""

import pytest

from roamcast.node import wire
from roamcast.node.base.interfaces import TreeStatus
from roamcast.node.link.discovery.hello import checksum
from roamcast.node.link.discovery.neighbors import Neighbors
from roamcast.node.types import LinkId, Peer
from tests.node.support.lossy_air import LoneHost

BEACONS = wire.Hello, wire.News, wire.Beat


@pytest.fixture
def host():
    return LoneHost()


def downs(host):
    return [(round(record["t"], 6), record["neighbor"], record["reason"]) for record in host.recorded("neighbor_down")]


def attach_device(host, node):
    host.neighbors = Neighbors(host, host, host.monitor, lambda peer: peer.node == node)
    host.handlers = host.neighbors.hop_handlers


@pytest.mark.parametrize(("beacons", "up"), [((1, 2), False), ((1, 2, 8), True), ((1, 2, 9), False)])
def test_three_of_eight_beacons_bring_a_neighbor_up(host, beacons, up):
    host.hello(2, *beacons)
    assert len(host.recorded("neighbor_up")) == len(host.changes) == len(host.hellos) == up


@pytest.mark.parametrize(
    ("beacons", "etx"), [((), 16), ((1, 2, 3), 1), ((1, 2, 4), 16 / 9), ((1, 16), 16), ((1, 4), (15 / 8) ** 2)]
)
def test_etx_is_the_inverse_square_of_the_delivery_ratio(host, beacons, etx):
    host.hello(2, *beacons)
    assert host.neighbors.etx(2) == pytest.approx(etx)


@pytest.mark.parametrize(
    ("beacons", "fading"),
    [((), False), ((1, 5), False), ((1, 6), True), ((1, *range(6, 12)), True), ((1, *range(6, 13)), False)],
)
def test_four_of_ten_missing_beacons_mean_fading(host, beacons, fading):
    host.hello(2, *beacons)
    assert host.neighbors.is_fading(2) == fading


@pytest.mark.parametrize(("silence", "moving"), [(6, True), (12, False)])
def test_the_latest_beacons_dominate_the_etx_only_while_neighbors_depart(host, silence, moving):
    host.hello(9, 1, 2, 3)
    host.wait(silence)
    host.hello(2, *range(1, 13), 16)  # leaving
    host.hello(3, 1, *range(8, 17))  # approaching
    assert (host.neighbors.etx(2) > host.neighbors.etx(3)) == moving


@pytest.mark.parametrize(("silence", "overdue"), [(0.6, 0), (0.7, 1), (2.2, 4), (100, 16)])
def test_overdue_beacons_count_as_missing(host, silence, overdue):
    host.wait(10)
    host.hello(2, 1, 2)
    host.wait(silence)
    assert host.neighbors.beacons(2) == [True, True] + [False] * overdue


@pytest.mark.parametrize(("silence", "needed"), [(0.6, 2), (0.7, 1)])
def test_unanswered_data_counts_like_a_missed_beacon(host, silence, needed):
    host.hello(2, 1, 2, 3)  # so new that it is probed after two misses
    for earlier in range(2):
        host.wait(0.01)
        host.receive(2)
        heard_at = host.now()
        host.wait(silence)
        host.neighbors.unanswered(2, heard_at)
        host.neighbors.unanswered(3, host.now())
        for _ in range(needed):
            assert len(host.suspicions) == earlier
            host.neighbors.unanswered(2, host.now())
        assert len(host.suspicions) == earlier + 1


@pytest.mark.parametrize(("grace", "load", "timeout"), [(0, 0.4, 3.125), (2, 0.0, 3.125), (2, 0.4, 4)])
def test_a_silent_neighbor_is_suspected_and_goes_down_later_under_congestion(host, grace, load, timeout):
    host.monitor.grace = lambda now: grace
    host.monitor.reported_load = load
    host.hello(2, 1, 2)
    host.wait(10)
    host.hello(2, 3)
    host.wait(10)
    assert host.suspicions == [(11.125, Peer(2, 1))]
    assert downs(host) == [(10 + timeout, 2, "silent")]
    host.hello(2, 4, 5)
    assert not host.neighbors.two_way


@pytest.mark.parametrize("in_tree", [False, True])
def test_other_datagrams_replace_41_beacons_or_on_a_tree_link_all(host, in_tree):
    host.hello(2, 1, 2, 3)
    if in_tree:
        host.links.open(LinkId(1, 2, 7))
    for _ in range(50):
        host.wait(0.5)
        host.receive(2)
    assert downs(host) == ([] if in_tree else [(20.5, 2, "silent")])


@pytest.mark.parametrize(
    ("heard", "count", "needed"),
    [((), 0, 2), (((1, 2),), 1, 2), (((8, 1), (9, 1)), 5, 4), (((9, 1),), 3, 4), (((9, 1),), 99, 17)],
)
def test_a_link_is_one_way_after_a_whole_rotation_of_the_list_without_us(host, heard, count, needed):
    host.hello(2, 1, 2, 3)
    for sequence in range(4, 4 + needed):
        assert not downs(host)
        host.hello(2, sequence, heard=heard, heard_count=count)
    assert downs(host) == [(0, 2, "one_way")]


def test_a_link_is_one_way_after_17_undecodable_beacons(host):
    host.hello(2, 1, 2, 3)
    for sequence in range(4, 21):
        assert not downs(host)
        host.receive(2, wire.Beat(sequence % 16, 0))
    assert downs(host) == [(0, 2, "one_way")]


def test_missed_lists_sixteen_nodes_once_and_spares_a_newcomer(host):
    host.neighbors.start()
    host.receive(99, wire.Beat(1, 0))
    for node in range(2, 20):
        host.receive(node, wire.Beat(1, 0), wire.Beat(2, 0))
    host.wait(1)
    assert host.messages(wire.Missed) == [wire.Missed(tuple(range(2, 18)))]


def test_each_beacon_passes_on_the_digests_for_this_node(host):
    upcalls = []
    host.hello_received = lambda peer, hello, digests, repeated: upcalls.append((digests, repeated))
    digests = tuple((node, 7, 0, bytes(8)) for node in (1, 3))
    hello = wire.Hello(3, 500, ((1, 1),), 1, 1, 0, False, digests)
    host.hello(2, 1, 2)
    host.receive(2, hello, wire.Beat(4, checksum(hello)))
    assert upcalls == [([digests[0]], False), ([digests[0]], True)]


def test_a_beacon_lists_64_nodes_in_rotation_and_caps_the_depth(host):
    host.tree_status = lambda: TreeStatus(1, 300, None, False)
    host.neighbors.start()
    for node in range(2, 72):
        host.hello(node, 1)
    host.wait(1)
    first, second = host.messages(wire.Hello)
    assert (first.sequence, first.interval, first.heard_count, first.depth) == (1, 500, 70, 255)
    assert [node for node, _ in first.heard + second.heard] == [*range(2, 72), *range(2, 60)]


def test_extensions_shorten_the_list_to_no_less_than_32_nodes(host):
    extension = wire.ChannelFragment((), True, bytes(370))
    host.neighbors.beacon_extensions.append(lambda: [extension] * 3)
    host.neighbors.start()
    for node in range(2, 72):
        host.hello(node, 1)
    host.wait(0.5)
    separate, (hello, *included) = (messages for _, _, messages in host.sent)
    assert (len(separate), len(included)) == (1, 2)
    assert 32 <= len(hello.heard) < 36


@pytest.mark.parametrize(
    ("silence", "listed", "known"), [(3.625, 1, True), (3.75, 0, True), (600, 0, True), (600.5, 0, False)]
)
def test_a_silent_node_leaves_the_list_and_after_ten_minutes_the_table(host, silence, listed, known):
    host.wait(10)
    host.hello(2, 1)
    host.wait(silence - 0.25)
    host.neighbors.start()
    host.wait(0.25)
    assert host.messages(wire.Hello)[0].heard_count == listed
    assert (host.neighbors.heard_at(2) == 10) == known


@pytest.mark.parametrize(
    ("uptime", "sequence", "leader", "early"),
    [(8, 16, 2, True), (7.5, 16, 2, False), (8, 15, 2, False), (8, 16, 1, False)],
)
def test_meeting_another_tree_triggers_three_early_beacons_except_after_a_start(host, uptime, sequence, leader, early):
    host.neighbors.start()
    host.wait(uptime)
    host.sent.clear()
    host.hello(2, sequence, leader=leader)
    host.wait(1)
    expected = [0.0375, 0.0875, 0.1375, 0.6375] if early else [0.25, 0.75]
    assert [t - uptime for t in host.times(*BEACONS)] == pytest.approx(expected)


def test_an_isolated_node_triggers_beacons_for_any_newcomer_but_only_twice_in_a_row(host):
    host.neighbors.start()
    host.wait(8)
    for node, beacons in [(2, 4), (3, 4), (4, 2)]:
        host.sent.clear()
        host.receive(node, wire.Beat(1, 0))
        host.wait(1)
        assert len(host.sent) == beacons


def test_beacons_in_the_name_of_an_attached_device_are_dropped(host):
    attach_device(host, 2)
    host.hello(2, 1, 2, 3)
    host.receive(2, wire.Beat(4, 0))
    assert host.drops == {"misplaced": 4}


def test_a_full_table_evicts_the_longest_silent_node_but_no_device(host):
    attach_device(host, 2)
    host.wait(10)
    for node in range(2, 260):
        host.wait(0.001)
        host.receive(node)
    assert [node for node in range(2, 260) if host.neighbors.heard_at(node) < 0] == [3]
    assert host.limits() == {"neighbors": 256}


def test_a_full_table_evicts_a_neighbor_only_after_three_missed_beacons(host, monkeypatch):
    monkeypatch.setattr("roamcast.node.link.discovery.neighbors.MAX_NEIGHBORS", 1)
    host.hello(2, 1, 2, 3)
    host.wait(1.625)
    assert not host.neighbors.heard(Peer(3, 1), 1)
    host.wait(0.125)
    assert host.neighbors.heard(Peer(3, 1), 2)
    assert downs(host) == [(1.75, 2, "silent")]


def test_each_neighbor_times_out_at_its_own_time(host):
    host.hello(2, 1, 2, 3, interval=1000)
    host.receive(3)
    host.wait(0.125)
    host.hello(3, *range(1, 40))
    host.wait(0.25)
    host.receive(3)
    host.wait(10)
    assert downs(host) == [(2, 3, "silent"), (6.25, 2, "silent")]


def test_a_neighbors_first_undecodable_beacon_is_reported(host):
    host.neighbors.start()
    host.hello(2, 1, 2, 3)
    host.receive(2, wire.Beat(4, 0))
    host.wait(0.5)
    assert host.messages(wire.Missed) == [wire.Missed((2,))]


def test_a_two_way_neighbor_keeps_its_id_until_its_own_timeout(host):
    host.hello(2, 1, 2, 3)
    host.wait(3)
    assert not host.neighbors.heard(Peer(2, 2), 1, b"other address")


def test_silent_neighbors_leave_their_room_to_as_many_others(host, monkeypatch):
    monkeypatch.setattr("roamcast.node.link.discovery.neighbors.MAX_NEIGHBORS", 3)
    for first in (10, 20, 30):
        for node in range(first, first + 4):
            host.hello(node, 1, 2, 3)
        assert list(host.neighbors.two_way) == [first, first + 1, first + 2]
        host.wait(5)
