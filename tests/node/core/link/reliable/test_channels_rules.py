"""The rules of the channel manager, one at a time, with scripted peers."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.link.airtime import unicast_cost
from roamcast.node.types import LinkId
from tests.node.support.lossy_air import LoneHost, event, event_of_size

LINK = LinkId(1, 2, 7)
OTHER = LinkId(1, 3, 7)
CONTROL = wire.Unsub((bytes(8),))
CONTROL_SIZE = len(wire.encode_message(CONTROL))


def opened(*messages, **config):
    """Return a host with two links, which has queued these messages on LINK at 10 s."""
    host = LoneHost(**config)
    host.wait(10)
    host.links.open(LINK)
    host.links.open(OTHER)
    for message in messages:
        host.links.send([LINK], message)
    return host


def data(sequence, node=1, link_token=7):
    return wire.Data(((node, link_token, sequence),), event(sequence))


def ack(count, delay=0):
    return wire.Ack(1, 7, count, 0, delay)


def drops(host):
    return [(record["event"], record["reason"]) for record in host.recorded("event_dropped")]


def test_the_round_trip_excludes_the_time_that_the_peer_held_its_ack():
    host = opened(event(0))
    host.wait(0.108)
    host.receive(2, ack(1, delay=100))
    assert host.monitor.round_trip(host.now()) == pytest.approx(0.008 / 8)


def test_the_queries_follow_a_message_until_the_link_closes():
    host = opened(CONTROL)
    links = host.links

    def state():
        positions = links.sent_position(LINK), links.acknowledged_position(LINK), links.received_position(LINK)
        return positions, links.transmissions(LINK), links.has_waiting(LINK), links.is_drained(LINK)

    assert state() == ((1, 0, 0), (0, 0), True, False)
    host.wait(0.4)
    assert state() == ((1, 0, 0), (2, 1), False, False)
    host.receive(2, ack(1), data(0))
    assert state() == ((1, 1, 1), (2, 1), False, True)
    assert all(query(LINK) for query in (links.is_open, links.serves_tree, links.has_room))
    links.close(LINK)
    assert state() == ((0, 0, 0), (0, 0), False, True)
    assert not any(query(LINK) for query in (links.is_open, links.serves_tree, links.has_room))


def test_events_for_a_closed_link_are_recorded_as_dropped():
    host = opened(event(0), CONTROL, event(1))
    host.links.close(LINK)
    host.links.send([LINK], event(2))
    assert drops(host) == [(f"1.1.{n}", "link_lost") for n in range(3)]


def test_a_session_hears_of_acks_and_is_superseded_by_a_tree_link_with_its_token():
    host = LoneHost()
    acks = []
    host.links.open(LINK, SimpleNamespace(acknowledged=lambda: acks.append(host.now())))
    host.links.send([LINK], CONTROL)
    host.wait(0.1)
    host.receive(2, ack(1), ack(1))
    assert (acks, host.links.serves_tree(LINK)) == ([0.1], False)
    host.links.open(LINK)
    assert (host.failed, host.links.serves_tree(LINK)) == ([(0.1, LINK, "superseded")], True)


@pytest.mark.parametrize(("size", "congested"), [(5000, False), (5001, True)])
def test_a_queue_over_half_full_is_congested_and_has_no_room(size, congested):
    links = opened(event_of_size(size), channel_queue=10000).links
    assert (links.is_congested(), links.has_room(LINK)) == (congested, not congested)


def test_a_queue_of_128_messages_has_no_room():
    links = opened(*[CONTROL] * 127).links
    assert links.has_room(LINK)
    links.send([LINK], event(0))
    assert not links.has_room(LINK)


def test_a_backlog_is_congested_after_half_the_queue_delay():
    host = opened(*[event_of_size(1000)] * 9, queue_delay=0.5)
    host.wait(0.25)
    assert not host.links.is_congested()
    host.wait(0.01)
    assert host.links.is_congested()


def test_subscription_changes_wait_at_the_high_water_mark(monkeypatch):
    monkeypatch.setattr(capacity, "CONTROL_HIGH_WATER", CONTROL_SIZE)
    host = opened(CONTROL)
    assert [host.links.accepts_control(link) for link in (LINK, OTHER, LinkId(1, 9, 7))] == [False, True, True]
    assert "channel_flow_control" in host.limits()


def test_the_longest_queue_fails_when_all_together_take_too_much_memory(monkeypatch):
    monkeypatch.setattr(capacity, "QUEUED_BYTES", 0)
    host = opened(*[CONTROL] * 700, channel_queue=4096)
    host.wait()
    assert (host.failed, host.limits()) == ([(10, LINK, "overflow")], {"queued_bytes": 32 * 4096})


def test_a_link_fails_if_it_exceeds_the_shared_reassembly_buffer(monkeypatch):
    monkeypatch.setattr(capacity, "REASSEMBLY_BYTES", 100)
    host = opened()
    for node in (2, 3):
        host.receive(node, wire.ChannelFragment(((1, 7, 0),), False, bytes(100)))
    assert (host.failed, host.limits()) == ([(10, OTHER, "overflow")], {"reassembly_bytes": 100})


def test_a_link_fails_a_window_before_its_sequence_numbers_run_out():
    host = opened()
    channel, _ = host.links.channels()
    channel.next_sequence = channel.acknowledged_position = 2**32 - 65
    host.links.send([LINK], CONTROL)
    host.links.send([LINK], event(0))
    host.wait()
    assert [record["message"] for record in host.recorded("queue_overflow")] == ["EVENT"]
    assert (host.failed, drops(host)) == ([(10, LINK, "overflow")], [("1.1.0", "overflow")])


def test_unreliable_events_may_fill_the_queue_in_every_instant():
    host = opened(retransmission=False, channel_queue=5000)
    for _ in range(2):
        for n in range(6):
            host.links.send([LINK], event_of_size(1000, n))
        host.wait()
    assert drops(host) == [("1.1.5", "overflow")] * 2


def test_the_pacer_spaces_events_but_not_control_messages():
    host = opened(event_of_size(1000), event_of_size(1000))
    host.monitor.sample(0.5, 10)
    host.wait()
    host.links.send([OTHER], CONTROL)
    host.wait(0.02)
    airtime = sum(unicast_cost(size + 23, 6e6, 24e6) for size in (1000, CONTROL_SIZE))
    first, control, second = host.times(wire.Data)
    assert first == control == 10
    assert 2 * airtime < second - 10 < 4.01 * airtime


def test_own_transmissions_count_as_load():
    host = opened(event_of_size(1000), event_of_size(1000))
    sizes = []
    host.monitor.count = sizes.append
    host.wait()
    assert sizes == [1023, 1023]


@pytest.mark.parametrize(("bystanders", "destinations"), [(0, [None]), (6, [2, 3])])
def test_bystanders_turn_a_broadcast_into_unicasts(bystanders, destinations):
    host = opened()
    for node in range(2, 4 + bystanders):
        host.hello(node, 1, 2, 3)
    host.links.send([LINK, OTHER], event(0))
    host.wait()
    assert [destination for _, destination, _ in host.sent] == destinations


def test_data_for_other_nodes_is_only_overheard():
    host = opened()
    host.receive(2, data(5, node=3), data(0), wire.ChannelFragment(((3, 7, 6),), True, b""))
    assert (host.overheard, host.received) == ([(2, event(5))], {LINK: [event(0)]})


@pytest.mark.parametrize(
    ("sequences", "at", "position"), [([0], 10.075, 1), ([0, 0], 10, 1), ([1], 10, 0), ([1, 0], 10, 2)]
)
def test_an_ack_is_delayed_unless_something_is_missing_or_repeated(sequences, at, position):
    host = opened()
    host.receive(2, *map(data, sequences))
    host.wait(1)
    assert host.times(wire.Ack) == [at]
    assert host.messages(wire.Ack)[0].cumulative_ack == position


def test_a_delayed_ack_is_sent_while_own_data_is_in_flight():
    host = opened(event(0))
    host.wait()
    host.receive(2, data(0))
    host.wait(0.1)
    assert host.times(wire.Ack) == [10.075]


def test_each_gap_gets_its_own_timeout():
    host = opened()
    host.receive(2, data(1), data(3))
    host.wait(20)
    host.receive(2, data(0))
    host.wait(30)
    assert host.failed == [(10 + 2 * 21, LINK, "out_of_sync")]


def test_an_unknown_link_is_reset_five_times_a_second():
    host = opened()
    for _ in range(5):
        host.receive(2, data(0, link_token=8))
        host.wait(0.125)
    assert host.times(wire.Reset) == [10, 10.25, 10.5]


@pytest.mark.parametrize(
    ("links", "round_trip", "fallbacks"), [([LINK], 0, 2), ([LINK, OTHER], 0, 1), ([LINK], 0.1, 0)]
)
def test_timeouts_reach_the_owner_and_for_unicasts_on_an_idle_channel_the_rate_fallback(links, round_trip, fallbacks):
    host = opened()
    host.monitor.round_trip = lambda now: round_trip
    host.links.send(links, event(0))
    host.wait(1.25)
    assert [since for link, since in host.unanswered if link == LINK] == [10, 10.3]
    assert host.lost_unicasts.count(2) == fallbacks


def test_a_tail_loss_probe_is_no_sign_of_a_departed_peer():
    host = opened(*[event_of_size(1000)] * 4)
    host.wait(0.1)
    assert (host.links.transmissions(LINK), host.unanswered) == ((5, 1), [])


@pytest.mark.parametrize(
    ("beacons", "busy", "third_try"), [((1, 2, 3), False, 10.8), ((1, 2, 4), False, 10.43), ((1, 2, 4), True, 10.8)]
)
def test_a_weak_link_retries_quickly_unless_the_channel_is_busy(beacons, busy, third_try):
    host = opened(event(0))
    host.hello(2, *beacons)
    host.monitor.is_busy = lambda now: busy
    host.wait(1)
    assert host.times(wire.Data)[:3] == [10, 10.3, third_try]


@pytest.mark.parametrize(
    ("heard", "busy", "give_up"), [(False, False, 6), (True, False, 6.5), (False, True, 6.7), (True, True, 14.7)]
)
def test_a_link_lasts_longer_if_the_peer_is_heard_or_the_channel_is_busy(heard, busy, give_up):
    host = opened(event(0), channel_give_up=6, data_rate=6e6)
    host.monitor.is_busy = lambda now: busy
    host.monitor.reported_load = 0.4 if busy else 0.0
    host.neighbors.heard_at = lambda node: host.now() - (5.9 if heard else 6.8)
    host.wait(20)
    ((at, _, _),) = host.failed
    assert give_up <= at - 10 < give_up + 0.5


def test_a_link_to_a_silent_peer_gets_no_grace_without_a_load_that_could_mask_the_peer():
    host = opened(event(0), channel_give_up=6)
    host.monitor.grace = lambda now: 3.0
    host.wait(20)
    assert 6 <= host.failed[0][0] - 10 < 6.5


@pytest.mark.parametrize(("held", "is_dearer"), [(0, True), (100, False)])
def test_a_late_ack_makes_unicasts_dearer_unless_the_peer_held_it(held, is_dearer):
    host = opened(event_of_size(1000))
    host.wait(0.101)
    host.receive(2, ack(1, delay=held))
    assert (host.monitor.unicast_factor(host.now()) > 1.05) == is_dearer


@pytest.mark.parametrize(("etx", "give_up"), [(2.0, 6.5), (4.0, 6)])
def test_a_weak_link_gets_no_more_time_for_being_heard(etx, give_up):
    host = opened(event(0), channel_give_up=6)
    host.neighbors.two_way[2] = None
    host.neighbors.etx = lambda node: etx
    host.neighbors.unanswered = lambda node, since: None
    host.neighbors.heard_at = lambda node: host.now()
    host.wait(20)
    assert give_up <= host.failed[0][0] - 10 < give_up + 0.5


def test_a_closed_link_sends_nothing():
    host = opened(event(0))
    host.wait()
    host.receive(2, data(0))
    host.links.close(LINK)
    host.wait(50)
    assert [t for t, node, _ in host.sent if node == 2] == [10]


def test_events_behind_a_full_window_wait_for_an_ack_and_their_delay_is_recorded():
    host = opened(*[event_of_size(1000)] * 5)
    host.wait(0.01)
    host.links.send([LINK], event_of_size(1000))
    host.wait(0.01)
    assert len(host.sent) == 4
    host.receive(2, ack(4, delay=20))
    host.wait(1.1)
    assert [record["max_delay"] for record in host.recorded("queueing")] == [0.01]


def test_a_control_message_beyond_the_limit_fails_the_link(monkeypatch):
    monkeypatch.setattr(capacity, "CONTROL_BYTES", 400 * CONTROL_SIZE)
    host = opened(*[CONTROL] * 400, channel_queue=4096)
    host.wait(0.01)
    host.links.send([LINK], CONTROL)
    host.wait()
    assert host.failed == [(10.01, LINK, "overflow")]


@pytest.mark.parametrize(
    ("messages", "decoded"), [([CONTROL] * 2, [False]), ([event_of_size(1024)] * 9, [True] * 7 + [False])]
)
def test_only_the_events_of_a_short_queue_stay_decoded_while_they_wait(messages, decoded):
    host = opened(*messages, channel_window=1)
    host.wait()
    channel, _ = host.links.channels()
    waiting = [*channel.queue, *(one.segments[0] for one in channel.backlog)]
    assert [segment.message is not None for segment in waiting] == decoded
    assert waiting[-1].to_message(()) == wire.Data((), messages[-1])


def test_a_partial_ack_restarts_the_timer_with_the_new_timeout():
    host = opened(event(0), event(1))
    host.wait(0.01)
    host.receive(2, ack(1))
    host.wait(0.4)
    assert host.times(wire.Data) == [10, 10.21]
    assert host.unanswered == [(LINK, 10)]


def test_a_malformed_message_is_counted():
    host = opened()
    host.receive(2, wire.ChannelFragment(((1, 7, 0),), True, b"\xff"))
    assert host.drops == {"malformed": 1}


@pytest.mark.parametrize("way", ["acknowledge", "close"])
def test_each_burst_of_control_messages_finds_the_same_room(monkeypatch, way):
    monkeypatch.setattr(capacity, "CONTROL_HIGH_WATER", 5 * CONTROL_SIZE)
    host = opened()
    for _ in range(4):
        room = []
        for _ in range(5):
            host.links.send([LINK], CONTROL)
            room.append(host.links.accepts_control(LINK))
        assert room == [True] * 4 + [False]
        host.wait(0.01)
        if way == "acknowledge":
            host.receive(2, ack(host.links.sent_position(LINK)))
        else:
            host.links.close(LINK)
            host.links.open(LINK)
    assert not host.failed


def test_each_complete_message_frees_its_share_of_the_reassembly_buffer(monkeypatch):
    monkeypatch.setattr(capacity, "REASSEMBLY_BYTES", 600)
    host = opened()
    for number in range(5):
        encoded = wire.encode_message(event_of_size(500, number))
        for index, part in enumerate((encoded[:400], encoded[400:])):
            host.receive(2, wire.ChannelFragment(((1, 7, 2 * number + index),), bool(index), part))
    assert (host.failed, host.links.received_position(LINK)) == ([], 10)


def test_each_burst_of_events_overflows_the_queue_at_the_same_point():
    host = opened(channel_queue=8192)
    dropped = []
    for burst in range(4):
        before = len(drops(host))
        for number in range(30):
            host.links.send([LINK], event_of_size(1000, 100 * burst + number))
        dropped.append(len(drops(host)) - before)
        for _ in range(30):
            host.wait(0.001)
            host.receive(2, ack(1 + max((data.recipients[0][2] for data in host.messages(wire.Data)), default=-1)))
        assert host.links.is_drained(LINK)
    assert 0 < dropped[0] < 30
    assert dropped == dropped[:1] * 4


TAGGED = wire.TaggedEvent(1, 1, 4, 0.0, 0, {}, b"", (), ())
WRAPPED = [event(0), wire.Late(9, event(1)), wire.Gray(9, event(2)), wire.InColor(1, event(3)), TAGGED]


def test_an_event_is_recorded_with_its_link_in_every_envelope_in_which_it_is_lost():
    host = opened()
    for message in WRAPPED:
        host.links.send([LINK, OTHER], message)
    host.links.close(OTHER)
    assert host.records == [
        {"t": 10, "kind": "event_dropped", "event": f"1.1.{n}", "link": "1-3.00000007", "reason": "link_lost"}
        for n in range(5)
    ]


def test_without_retransmission_only_what_no_table_or_session_depends_on_is_sent_once():
    once = [*WRAPPED, wire.PushGossip((1,), b"", ()), wire.SubscriberPull((1,), b"", ())]
    reliable = [CONTROL, wire.HandOut(1, False, event(5)), wire.Publish(event(6))]
    host = opened(*once, *reliable, retransmission=False)
    host.wait()
    assert host.messages(wire.Once) == [wire.Once(((2, 7),), message) for message in once]
    assert host.messages(wire.Data) == [wire.Data(((2, 7, n),), message) for n, message in enumerate(reliable)]


def test_a_channel_with_its_own_owner_reports_nothing_to_the_listener():
    host = LoneHost()
    owner = LoneHost()
    host.links.open(LINK, owner=owner)
    host.links.send([LINK], CONTROL)
    host.wait(0.4)
    host.receive(2, data(0), wire.Once(((1, 7),), event(5)), wire.Reset(7))
    assert (owner.received, owner.unanswered) == ({LINK: [event(0), event(5)]}, [(LINK, 0)])
    assert [failure[1:] for failure in owner.failed] == [(LINK, "reset")]
    assert (host.received, host.unanswered, host.failed) == ({}, [], [])


def test_a_queued_message_learns_the_position_whose_ack_covers_it():
    host = opened(CONTROL)
    queued = [host.links.enqueue([LINK], wire.Publish(event_of_size(size))) for size in (300, 1500)]
    host.wait(0.01)
    assert [message.end for message in queued] == [2, 4]
    assert host.links.sent_position(LINK) == 4


def test_a_receiver_repeats_its_ack_only_after_twenty_seconds_without_data():
    host = LoneHost()
    host.links.open(LINK)
    host.wait(10)
    host.receive(2, data(0))
    host.wait(55)
    assert host.times(wire.Ack) == [10.075, 40, 60]
    assert host.messages(wire.Ack)[-1] == wire.Ack(2, 7, 1, 0, 50_000)


def test_the_queueing_record_follows_the_traffic_interval_and_counts_the_backlogs_of_all_links():
    host = opened(*[event_of_size(1000)] * 6, channel_queue=4096, channel_window=1, traffic_interval=0.125)
    for number in range(3):
        host.links.send([OTHER], event(number))
    host.wait(0.2)  # on each link, one event is in flight and the next has left the backlog
    assert [(one["t"], one["dropped"], one["queued"]) for one in host.recorded("queueing")] == [(10.125, 2, 2 + 1)]
