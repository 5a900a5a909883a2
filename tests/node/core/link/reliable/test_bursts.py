"""Bursts, and the turns that neighbors take around them. The node under test is 1."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.core.link.reliable.bursts import ACTIVE_TIME, BURST_BYTES, BURST_TIME, Turns
from roamcast.node.types import LinkId
from tests.node.support.lossy_air import LoneHost, event, event_of_size

FRAMES = [0.002] * 4  # s


def about(seconds):
    return pytest.approx(seconds, abs=1e-4)


def test_each_datagram_announces_the_rest_of_its_burst():
    assert Turns(1, 6e6).announce(2, FRAMES, 0) == [wire.Burst(2, 80, remaining, 5) for remaining in (60, 40, 20, 0)]


def test_the_largest_announcement_reaches_the_size_bound():
    assert wire.encoded_size(Turns(1, 1e3).announce(2**32 - 1, [1.0, 1.0], 0)[0]) == BURST_BYTES


def test_the_reply_is_long_only_while_the_recipient_answers_with_bursts():
    turns = Turns(1, 6e6)
    turns.on_burst(2, wire.Burst(3, 20, 0, 5), 0)
    assert turns.announce(2, FRAMES, 1)[0].reply == 85
    assert turns.on_ack(2, 1.009, True)
    assert turns.announce(2, FRAMES, 2)[0].reply == 5


def test_the_recipient_sends_right_after_the_last_datagram():
    turns = Turns(1, 6e6)
    turns.on_burst(2, wire.Burst(1, 80, 20, 85), 0)
    assert turns.resume_at() == about(0.0031), "with a margin, so that the last datagram can arrive"
    turns.on_burst(2, wire.Burst(1, 80, 0, 85), 0.002)
    assert (turns.resume_at(), turns.reply_to) == (0.002, 2)
    assert [turns.is_active(now) for now in (ACTIVE_TIME, ACTIVE_TIME + 0.01)] == [True, False]


def test_other_neighbors_also_wait_for_the_reply():
    turns = Turns(1, 6e6)
    turns.on_burst(2, wire.Burst(3, 80, 60, 85), 0)
    turns.on_burst(4, wire.Burst(5, 5, 0, 5), 0.001)
    assert (turns.resume_at(), turns.reply_to, turns.is_active(0)) == (about(0.0151), None, False)


@pytest.mark.parametrize(
    ("rate", "seconds"), [(24e6, 0.01), (5.5e6, 4 * 1.25 * broadcast_cost(wire.MAX_BODY, 5.5e6)), (1e6, 0.0255)]
)
def test_a_burst_on_a_slow_radio_lasts_four_frames_or_as_long_as_can_be_announced(rate, seconds):
    assert Turns(1, rate).max_burst_time == pytest.approx(seconds)


@pytest.mark.parametrize(("rate", "silence"), [(6e6, 0.03), (1e6, 0.0765)])
def test_the_bursts_of_others_silence_a_node_only_briefly(rate, silence):
    turns = Turns(1, rate)
    for step in range(30):
        turns.on_burst(2, wire.Burst(3, 255, 255, 255), step / 1000)
    assert turns.resume_at() == pytest.approx(silence)


def test_the_sender_waits_for_the_reply_but_not_forever():
    turns = Turns(1, 6e6)
    turns.announce(2, FRAMES, 0)
    assert not turns.on_ack(3, 0.009, True)
    assert not turns.on_ack(2, 0.003, False), "it answers an earlier burst"
    assert turns.resume_at() == about(0.0262)
    assert turns.on_ack(2, 0.009, False)
    assert turns.resume_at() <= 0.009


def test_a_radio_that_is_faster_than_its_setting_is_not_held_back():
    turns = Turns(1, 6e6)
    turns.announce(2, FRAMES, 0)
    assert turns.on_ack(2, 0.001, True)
    assert turns.resume_at() <= 0.001


def test_a_relay_leaves_a_turn_to_the_host_before_it():
    turns = Turns(1, 6e6)
    turns.on_burst(9, wire.Burst(1, 80, 0, 85), 0)
    turns.announce(2, FRAMES, 0)
    turns.end_turn()
    turns.on_ack(2, 0.009, True)
    assert turns.resume_at() == about(0.0262)
    turns.on_burst(9, wire.Burst(1, 80, 0, 85), 0.017)
    assert turns.resume_at() == 0.017


NEXT, PREVIOUS = LinkId(1, 2, 7), LinkId(1, 9, 7)


def relay(busy=True, data_rate=6e6, **config):
    host = LoneHost(data_rate=data_rate, **config)
    host.monitor.is_busy = lambda now: busy
    host.links.open(NEXT)
    host.links.open(PREVIOUS)
    return host


@pytest.mark.parametrize(("data_rate", "destination", "count"), [(6e6, None, 5), (24e6, 2, 4)])
def test_a_backlog_leaves_in_bursts_within_their_time_and_the_window(data_rate, destination, count):
    host = relay(data_rate=data_rate)
    host.links.send([NEXT], event_of_size(30_000))
    host.wait(0.005)
    assert [(to, type(messages[0])) for _, to, messages in host.sent] == [(destination, wire.Burst)] * count
    assert host.messages(wire.Burst)[0].duration / 1e4 <= BURST_TIME
    host.receive(2, wire.Ack(1, 7, count, 0, 0))
    host.wait()
    assert len(host.sent) >= 2 * count


def test_a_slow_radio_sends_several_datagrams_in_a_longer_burst():
    host = relay(base_rate=2e6, data_rate=2e6)
    host.links.send([NEXT], event_of_size(30_000))
    host.wait(0.005)
    bursts = host.messages(wire.Burst)
    assert len(bursts) == 4
    assert BURST_TIME < bursts[0].duration / 1e4 <= 0.0255


@pytest.mark.parametrize("config", [{"busy": False}, {"multicast": False}])
def test_there_are_no_bursts_on_an_idle_channel_or_without_multicast(config):
    host = relay(**config)
    host.links.send([NEXT], event_of_size(30_000))
    host.wait(0.02)
    assert host.sent
    assert not host.messages(wire.Burst)


def test_there_are_no_bursts_on_a_routed_network():
    host = relay(data_rate=24e6)
    host.monitor.routed = True
    host.links.send([NEXT], event_of_size(30_000))
    host.wait(0.02)
    assert host.sent
    assert not host.messages(wire.Burst)


@pytest.mark.parametrize("size", [300, 5000])
def test_a_relay_acknowledges_a_burst_in_the_first_datagram_of_its_own(size):
    host = relay(busy=False)
    host.receive(9, wire.Burst(1, 40, 20, 5), wire.Data(((1, 7, 0),), event(0)))
    host.links.send([NEXT], event_of_size(size))
    host.wait(0.002)
    assert not host.sent
    host.receive(9, wire.Burst(1, 40, 0, 5), wire.Data(((1, 7, 1),), event(1)))
    host.wait()
    burst, _, ack = host.sent[0][2]
    assert (burst.recipient, ack.recipient, ack.cumulative_ack) == (2, 9, 2)


def test_a_session_with_a_backlog_sends_bursts():
    host = relay()
    host.links.open(session := LinkId(1, 5, 7), ack_listener=host)
    host.links.send([session], wire.HandOut(1, False, event_of_size(5000)))
    host.wait(0.005)
    assert {burst.recipient for burst in host.messages(wire.Burst)} == {5}


def test_after_a_pause_the_bursts_of_others_reserve_the_channel_anew():
    turns = Turns(1, 6e6)
    for start in (10, 20):
        turns.on_burst(2, wire.Burst(3, 80, 50, 20), start)
        assert turns.resume_at() == about(start + 0.005 * 1.1 + 0.002)


def test_a_burst_of_the_recipient_is_its_reply_and_keeps_the_sender_active():
    turns = Turns(1, 6e6)
    turns.announce(2, FRAMES, 10)
    turns.on_burst(2, wire.Burst(3, 20, 0, 5), 10.009)
    assert turns.resume_at() == about(10.0095)
    assert [turns.is_active(now) for now in (10.49, 10.5)] == [True, False]
