"""The rules of neighbor discovery, one at a time, with scripted peers. Beacons are 0.5 s apart."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base.interfaces import TreeStatus
from roamcast.node.core.link.discovery.hello import checksum
from roamcast.node.core.link.discovery.neighbors import Neighbors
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
    host.neighbors.beacon_additions.append(lambda: [extension] * 3)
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
    monkeypatch.setattr("roamcast.node.core.link.discovery.neighbors.MAX_NEIGHBORS", 1)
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
    monkeypatch.setattr("roamcast.node.core.link.discovery.neighbors.MAX_NEIGHBORS", 3)
    for first in (10, 20, 30):
        for node in range(first, first + 4):
            host.hello(node, 1, 2, 3)
        assert list(host.neighbors.two_way) == [first, first + 1, first + 2]
        host.wait(5)


UNLISTED = {"heard": ((9, 1),), "heard_count": 1}


def test_the_queries_describe_each_node_by_its_own_beacons(host):
    host.wait(10)
    host.hello(2, 17, 18, 20, interval=2000)
    host.hello(3, 5, **UNLISTED)
    host.hello(4, 8, 9, **UNLISTED)
    host.wait(0.25)
    host.receive(5)
    host.wait(0.75)
    neighbors = host.neighbors
    queries = neighbors.hears_us, neighbors.beacon_sequence, neighbors.beacon_interval, neighbors.heard_at
    assert {node: [query(node) for query in queries] for node in range(2, 7)} == {
        2: [True, 4, 2.0, 10],
        3: [True, 5, 0.5, 10],
        4: [False, 9, 0.5, 10],
        5: [False, None, 0.5, 10.25],
        6: [False, None, 0.5, float("-inf")],
    }
    assert [neighbors.heard_within(intervals) for intervals in (0.5, 2, 2.1)] == [[], [2], [2, 3]]
    assert neighbors.loss(2) == pytest.approx((0.6 + 1) / 6)


def test_the_records_name_the_incarnation_that_comes_and_goes(host):
    for sequence in (1, 2, 3):
        host.neighbors.heard(Peer(2, 77), sequence)
        host.handlers[wire.Hello](Peer(2, 77), wire.Hello(sequence, 500, ((1, 1),), 1, 1, 0, False, ()))
    host.wait(0.25)
    host.neighbors.heard(Peer(2, 33), 1)
    assert host.records == [
        {"t": 0, "kind": "neighbor_up", "neighbor": 2, "epoch": 77},
        {"t": 0.25, "kind": "neighbor_down", "neighbor": 2, "epoch": 77, "reason": "restarted"},
    ]


def test_a_beacon_gives_the_place_in_the_tree_and_lists_only_the_senders_of_beacons(host):
    host.tree_status = lambda: TreeStatus(leader=9, depth=4, parent=6, repairing=True)
    host.beacon_digests = [(2, 7, 5, bytes(8))]
    host.neighbors.start()
    host.hello(2, 1)
    host.receive(3)
    host.wait(0.5)
    assert host.messages(*BEACONS) == [wire.Hello(1, 500, ((2, 1),), 1, 9, 4, True, ((2, 7, 5, bytes(8)),))]


@pytest.mark.parametrize(("named", "answer"), [((3, 1), wire.Hello), ((3, 2), wire.Beat)])
def test_only_a_missed_that_names_this_node_brings_a_full_hello(host, named, answer):
    host.neighbors.start()
    host.wait(0.5)
    host.receive(2, wire.Missed(named))
    host.wait(1)
    assert list(map(type, host.messages(*BEACONS))) == [wire.Hello, answer, wire.Beat]


def test_periodic_messages_keep_their_interval_while_the_beacons_back_off(host):
    periodic, status = wire.Reset(7), wire.Load(3, 4)
    host.neighbors.periodic_additions.append(lambda: [periodic])
    host.neighbors.beacon_additions.append(lambda: [status])
    host.is_idle = True
    host.neighbors.start()
    host.wait(4)
    assert host.times(wire.Reset) == [0.25 + 0.5 * tick for tick in range(8)]
    assert host.times(wire.Load) == host.times(*BEACONS) == [0.25, 0.75, 1.25, 1.75, 2.75, 3.75]


def test_being_unheard_is_recorded_for_every_eight_beacons_after_16_seconds_without_a_neighbor(host):
    host.hello(3, 1, 2, 3)
    for sequence in range(1, 41):
        host.wait(0.75)
        host.hello(2, sequence, interval=750, **UNLISTED)
    assert downs(host) == [(3.125, 3, "silent")]
    assert host.recorded("unheard") == [{"t": t, "kind": "unheard", "neighbor": 2, "seconds": 6} for t in (24, 30)]


@pytest.mark.parametrize(
    ("beacons", "silence", "other", "unheard"),
    [(8, 0, (), [2]), (7, 0, (), []), (8, 3, (), []), (8, 0, (1, 2, 3), [])],
    ids=["unheard", "too few beacons", "fading", "heard by another"],
)
def test_only_a_node_that_nobody_hears_is_unheard_by_those_that_it_hears_well(host, beacons, silence, other, unheard):
    host.wait(16)
    host.hello(2, *range(beacons), **UNLISTED)
    host.hello(3, *other)
    host.wait(silence)
    assert host.neighbors.unheard_by() == unheard


@pytest.mark.parametrize(
    ("beacons", "fields", "silence", "expected"),
    [
        (8, {}, 0, True),
        (7, {}, 0, False),
        (8, {}, 3, False),
        (8, {"leader": 1}, 0, False),
        (8, {"heard": (), "heard_count": 0}, 0, False),
    ],
    ids=["another tree", "too few beacons", "fading", "the same tree", "a node that hears nobody"],
)
def test_a_lasting_one_way_link_reveals_another_tree(host, beacons, fields, silence, expected):
    host.hello(3, *range(8), **UNLISTED)
    host.hello(2, *range(beacons), **UNLISTED | {"leader": 7} | fields)
    host.wait(silence)
    assert host.neighbors.hears_other_tree() == expected


@pytest.mark.parametrize(("seeking", "repairing", "beacons"), [(True, False, 4), (False, True, 4), (True, True, 2)])
def test_two_subtrees_that_both_seek_a_parent_trigger_no_beacons(host, seeking, repairing, beacons):
    host.tree_status = lambda: TreeStatus(1, 0, None, repairing)
    host.neighbors.start()
    host.wait(8)
    host.sent.clear()
    host.hello(2, 16, leader=2, seeking=seeking)
    host.wait(1)
    assert len(host.sent) == beacons


def test_a_shorter_announced_interval_shortens_the_timeout_at_once(host):
    host.hello(2, 1, 2, 3, interval=4000)
    host.hello(2, 4)
    host.wait(3)
    assert downs(host) == [(5.25 * 0.5, 2, "silent")]


def sparse_host():
    """Return a carrier that has been alone for 17 s, and whose next beacon is due at 20.25 s."""
    host = LoneHost(carry="epidemic")
    attach_device(host, 5)
    host.neighbors.start()
    host.wait(17)
    host.sent.clear()
    host.neighbors.end_sparse_mode()  # without a neighbor, there is no network to join
    assert host.neighbors.is_sparse()
    return host


def test_two_sparse_carriers_meet_with_a_few_quick_beacons():
    host = sparse_host()
    host.hello(2, 1, 2, 3, interval=4000)
    host.wait(2)
    host.hello(2, 4, interval=4000)
    host.wait(4)
    assert host.times(*BEACONS) == [17.0375, 17.5375, 18.0375, 18.5375, 22.5375]
    assert host.neighbors.is_sparse()
    host.neighbors.end_sparse_mode()
    assert not host.neighbors.is_sparse()


@pytest.mark.parametrize("met", ["device", "network"])
def test_a_device_or_a_member_of_a_network_ends_sparse_mode(met):
    host = sparse_host()
    if met == "device":
        host.receive(5)
    else:
        host.hello(2, 1, 2, 3)
    assert not host.neighbors.is_sparse()
