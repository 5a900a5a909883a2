"""One end of a channel: the retransmission timeout, loss detection, and the buffer limits."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.link.backlog import Backlog
from roamcast.node.link.channel import (
    ACK_THRESHOLD,
    MAX_TRIES,
    MAX_WINDOW,
    MIN_TRIES,
    Channel,
    RttEstimator,
)
from roamcast.node.link.congestion import CongestionMonitor
from roamcast.node.link.segment import MAX_SEGMENT_BYTES, Segment
from roamcast.node.types import LinkId
from tests.node.support.lossy_air import event

CONFIG = NodeConfig()


def channel(queued: int = 0, **config) -> Channel:
    backlog = Backlog(CONFIG.queue_delay, lambda delay: None, lambda event, reason: None)
    end = Channel(LinkId(1, 2, 7), 2, NodeConfig(**config), None, CongestionMonitor(24e6), backlog)
    for n in range(queued):
        end.queue.append(Segment(event(n), bytes(50), True, True, f"1.1.{n}"))
        end.queued_bytes += 50
    return end


def send(end: Channel, now: float) -> list:
    segments = list(iter(end.take_next, None))
    for sent in segments:
        end.on_sent(sent, now, broadcast=False)
    return segments


def resend(end: Channel, now: float) -> list[int]:
    segments = end.take_lost()
    for sent in segments:
        end.on_sent(sent, now, broadcast=False)
    return [f.sequence for f in segments]


def data(sequence: int) -> wire.Data:
    return wire.Data(((1, 7, sequence),), event(sequence))


def test_timeout_follows_rfc_6298():
    rtt = RttEstimator(NodeConfig(rto_initial=0.3, rto_min=0.001, rto_max=10.0))
    assert rtt.timeout == 0.3
    rtt.sample(0.1)  # (2.2): SRTT = R, RTTVAR = R/2
    assert rtt.timeout == pytest.approx(0.1 + 4 * 0.05)
    rtt.sample(0.2)  # (2.3): RTTVAR = 3/4 * 0.05 + 1/4 * 0.1, SRTT = 7/8 * 0.1 + 1/8 * 0.2
    assert rtt.timeout == pytest.approx(0.1125 + 4 * 0.0625)
    rtt.back_off()
    assert rtt.timeout == pytest.approx(2 * (0.1125 + 4 * 0.0625))


@given(st.lists(st.floats(1e-4, 5.0) | st.none(), max_size=60))
def test_timeout_stays_in_its_bounds(events):
    rtt = RttEstimator(CONFIG)
    for measured in events:
        rtt.back_off() if measured is None else rtt.sample(measured)
        assert CONFIG.rto_min <= rtt.timeout <= CONFIG.rto_max


def test_retransmitted_segment_gives_no_rtt_sample():
    end = channel(1)
    send(end, 0.0)
    deadline = end.deadline()
    assert deadline == pytest.approx(CONFIG.rto_initial)
    assert end.on_timeout(deadline, 1100) and resend(end, deadline) == [0]
    backed_off = end.rtt.timeout
    assert end.on_ack(1, 0, deadline + 0.001)
    assert end.rtt.smoothed is None and end.rtt.timeout == backed_off > CONFIG.rto_initial
    assert end.deadline() is None


def test_sack_triggers_one_fast_retransmission():
    end = channel(5)
    send(end, 0.0)
    assert end.on_ack(1, 0b110, 0.01)  # 0, and selectively: 3, 4; not 1, 2
    assert resend(end, 0.01) == [1, 2]
    assert not end.on_ack(1, 0b110, 0.02)
    assert end.lost == []
    assert end.on_ack(5, 0, 0.03)
    assert end.in_flight == {} and end.queued_bytes == 0


def test_ack_of_a_retransmission_marks_nothing_lost():
    end = channel(3)
    send(end, 0.0)
    end.on_timeout(end.deadline(), 60)  # only the oldest fits
    assert resend(end, 0.3) == [0]
    end.on_ack(1, 0, 0.31)  # the first transmission of 0 may be the successful copy
    assert end.lost == []


def test_the_window_is_a_span_of_sequence_numbers():
    end = channel(200, channel_window=500)
    assert len(send(end, 0.0)) == MAX_WINDOW
    end.on_ack(0, 0b11111, 0.01)  # 1..5 have arrived but 0 has not, so nothing beyond MAX_WINDOW may be sent
    assert send(end, 0.01) == []
    end.on_ack(6, 0, 0.02)
    assert [f.sequence for f in send(end, 0.02)] == list(range(64, 70))


def test_gives_up_only_without_progress():
    end = channel(2, channel_give_up=3.0)
    send(end, 10.0)
    for step in range(1, 12):
        now = 10.0 + step / 5
        assert end.on_timeout(now, 1100)
        resend(end, now)
    end.on_ack(1, 0, 12.95)
    for step in range(MAX_TRIES):  # enough tries, but too little time
        assert end.on_timeout(13.0 + step / 5, 1100)
        resend(end, 13.0 + step / 5)
    assert end.on_timeout(15.9, 1100)
    assert not end.on_timeout(15.95, 1100)


def test_low_loss_link_fails_after_fewer_tries():
    def tries_until_given_up(end, now):
        [sent] = send(end, now)
        due = end.deadline()
        while end.on_timeout(due, 1100):
            resend(end, due)
            due = end.deadline()
        return sent.tries

    fresh, steady = channel(1, channel_give_up=0.5), channel(101, channel_give_up=0.5, channel_window=1)
    for n in range(100):
        send(steady, float(n))
        steady.on_ack(n + 1, 0, n + 0.01)
    assert tries_until_given_up(steady, 100.0) == MIN_TRIES
    assert MIN_TRIES < tries_until_given_up(fresh, 0.0) <= MAX_TRIES


@pytest.mark.parametrize(
    ("cumulative_ack", "sack", "expected"), [(10, 0, False), (11, 0, True), (8, 0b1, False), (8, 0b10, True)]
)
def test_ack_of_unsent_segments_is_out_of_sync(cumulative_ack, sack, expected):
    end = channel(10)
    send(end, 0.0)
    assert end.is_out_of_sync(cumulative_ack, sack, 0.01) == expected


def test_ack_leaves_out_a_buffered_segment_that_is_next_in_order():
    end = channel()
    for sequence in (1, 2, 0):
        end.on_data(sequence, data(sequence), 0.0)
    assert end.take_ack(0.0) == wire.Ack(2, 7, 1, 0b1, 0)


def test_the_window_bounds_the_reorder_buffer():
    end = channel()
    for sequence in (0, 0, MAX_WINDOW, MAX_WINDOW + 1):
        end.on_data(sequence, data(sequence), 0.0)
    assert list(end.reorder_buffer) == [MAX_WINDOW]


@given(st.lists(st.integers(0, 200), max_size=300))
def test_receiver_delivers_once_in_order_and_buffers_at_most_a_window(sequences):
    end = channel()
    delivered, expected = [], 0
    seen = set()
    for sequence in sequences:
        if sequence < expected + MAX_WINDOW:
            seen.add(sequence)
        content = wire.Data((), event(sequence))
        if end.on_data(sequence, content, 0.0):
            delivered += [end.reassemble(each).sequence for each in (content, *iter(end.take_buffered, None))]
        while expected in seen:
            expected += 1
        assert delivered == list(range(expected)) and end.next_expected == expected
        assert len(end.reorder_buffer) < MAX_WINDOW
        ack = end.take_ack(0.0)
        assert ack.cumulative_ack == expected
        sacked = {expected + 1 + i for i in range(64) if ack.sack >> i & 1}
        assert sacked == {s for s in seen if s > expected}
        assert 0 <= ack.sack < 2**64


def test_reassembly_is_bounded():
    end = channel()
    fragment = wire.Fragment(((1, 7, 0),), False, b"x" * MAX_SEGMENT_BYTES)
    with pytest.raises(wire.Malformed, match=str(wire.MAX_MESSAGE)):
        for _ in range(1000):
            assert end.reassemble(fragment) is None


def test_undelivered_events_have_no_duplicates():
    end = channel(3)
    big = [Segment(None, b"x" * MAX_SEGMENT_BYTES, last, True, "1.1.99") for last in (False, False, True)]
    end.queue.extend(big)
    end._window = 4
    send(end, 0.0)
    end.on_ack(1, 0, 0.01)
    assert end.undelivered_events() == ["1.1.1", "1.1.2", "1.1.99"]


def test_selectively_acknowledged_events_count_as_undelivered():
    end = channel(4)
    send(end, 0.0)
    end.on_ack(1, 0b10, 0.01)  # 0 and 3 have arrived; 3 is buffered until 1 and 2 arrive
    assert end.undelivered_events() == ["1.1.1", "1.1.2", "1.1.3"]
    assert end.acknowledged_position == 1
    end.on_ack(4, 0, 0.02)
    assert end.undelivered_events() == [] and end.acknowledged_position == 4


def test_ack_threshold_triggers_an_immediate_ack():
    end = channel()
    for sequence in range(ACK_THRESHOLD):
        assert not end.ack_now
        end.on_data(sequence, data(sequence), 0.0)
    assert end.ack_now
