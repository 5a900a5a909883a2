"""One end of a channel: the retransmission timeout, loss detection, and the buffer limits."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.reliable.backlog import MAX_INTERLEAVED, Backlog
from roamcast.node.core.link.reliable.channel import (
    ACK_THRESHOLD,
    MAX_TRIES,
    MAX_WINDOW,
    MIN_TRIES,
    Channel,
    RttEstimator,
)
from roamcast.node.core.link.reliable.segment import MAX_SEGMENT_BYTES, QueuedMessage, Segment
from roamcast.node.types import LinkId
from tests.node.support.lossy_air import event, event_of_size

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
    assert end.on_timeout(deadline, 1100)
    assert resend(end, deadline) == [0]
    backed_off = end.rtt.timeout
    assert end.on_ack(1, 0, deadline + 0.001)
    assert end.rtt.smoothed is None
    assert end.rtt.timeout == backed_off > CONFIG.rto_initial
    assert end.deadline() is None


def test_sack_triggers_one_fast_retransmission():
    end = channel(5)
    send(end, 0.0)
    assert end.on_ack(1, 0b110, 0.01)  # 0, and selectively: 3, 4; not 1, 2
    assert resend(end, 0.01) == [1, 2]
    assert not end.on_ack(1, 0b110, 0.02)
    assert end.lost == []
    assert end.on_ack(5, 0, 0.03)
    assert end.in_flight == {}
    assert end.queued_bytes == 0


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

    fresh = channel(1, channel_give_up=0.5)
    steady = channel(101, channel_give_up=0.5, channel_window=1)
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
    delivered = []
    expected = 0
    seen = set()
    for sequence in sequences:
        if sequence < expected + MAX_WINDOW:
            seen.add(sequence)
        content = wire.Data((), event(sequence))
        if end.on_data(sequence, content, 0.0):
            delivered += [end.reassemble(each).sequence for each in (content, *iter(end.take_buffered, None))]
        while expected in seen:
            expected += 1
        assert delivered == list(range(expected))
        assert end.next_expected == expected
        assert len(end.reorder_buffer) < MAX_WINDOW
        ack = end.take_ack(0.0)
        assert ack.cumulative_ack == expected
        sacked = {expected + 1 + i for i in range(64) if ack.sack >> i & 1}
        assert sacked == {s for s in seen if s > expected}
        assert 0 <= ack.sack < 2**64


def test_reassembly_is_bounded():
    end = channel()
    fragment = wire.ChannelFragment(((1, 7, 0),), False, b"x" * MAX_SEGMENT_BYTES)
    with pytest.raises(wire.Malformed, match=str(wire.MAX_MESSAGE)):
        for _ in range(1000):
            assert end.reassemble(fragment) is None


def test_the_fragments_of_events_may_be_interleaved_with_any_other_messages():
    end = channel()
    messages = [event_of_size(2000, 1), event_of_size(2000, 2), wire.Unsub((bytes(8),) * 200)]
    first, second, control = [QueuedMessage(one, number).all_segments() for number, one in enumerate(messages)]
    segments = [first[0], second[0], *control, *QueuedMessage(event(3)).segments, second[1], first[1]]
    results = [end.reassemble(one.to_message(())) for one in segments]
    assert [one for one in results if one] == [messages[2], event(3), messages[1], messages[0]]
    assert (end.reassembly, end.reassembly_bytes) == ({}, 0)


def test_the_number_of_incomplete_events_is_bounded():
    end = channel()
    for number in range(MAX_INTERLEAVED):
        end.reassemble(wire.ChannelEventFragment((), number, False, b""))
    end.reassemble(wire.ChannelFragment((), False, b""))
    with pytest.raises(wire.Malformed, match="incomplete"):
        end.reassemble(wire.ChannelEventFragment((), MAX_INTERLEAVED, False, b""))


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
    assert end.undelivered_events() == []
    assert end.acknowledged_position == 4


def test_ack_threshold_triggers_an_immediate_ack():
    end = channel()
    for sequence in range(ACK_THRESHOLD):
        assert not end.ack_now
        end.on_data(sequence, data(sequence), 0.0)
    assert end.ack_now


def segment(size=600, droppable=True, name=None):
    return Segment(None, bytes(size), True, droppable, name)


def waiting(size=600, number=0):
    return QueuedMessage(event_of_size(size, number), number)


def sending(*sizes, now=10.0, **config):
    """Return a channel with segments of these sizes in flight."""
    end = channel(**config)
    end.enqueue([segment(size) for size in sizes], sum(sizes))
    send(end, now)
    return end


@pytest.mark.parametrize(
    ("kind", "bundled", "window"),
    [("event", False, 3600), ("event", True, 6000), ("control", False, 6000)],
)
def test_control_messages_get_a_larger_window(kind, bundled, window):
    for in_flight in (window - 1, window):
        end = sending(in_flight, data_rate=6e6)
        end.bundled = bundled
        if kind == "control":
            end.enqueue([segment(droppable=False)], 600)
        else:
            end.backlog.add(waiting())
        assert end.may_send() == (in_flight < window)


@pytest.mark.parametrize(("lossy", "timeouts"), [(False, 1), (True, 4)])
def test_after_timeouts_events_wait_for_an_ack(lossy, timeouts):
    end = sending(10, 10)
    end.lossy = lossy
    end.enqueue([segment()], 600)
    for _ in range(timeouts):
        assert end.may_send()
        end.on_timeout(10.1, 1000)
    assert not end.may_send()
    end.on_ack(1, 0, 10.2)
    assert end.may_send()


def test_retransmissions_outrank_the_queue_which_outranks_the_backlog():
    end = sending(10)
    end.backlog.add(waiting(400))
    fresh = end.peek()
    end.enqueue([segment(3)], 3)
    queued = end.peek()
    end.on_timeout(10.1, 1000)
    assert [head.segment.size for head in sorted([fresh, queued, end.peek()])] == [10, 3, 400]


def test_the_next_event_is_cut_to_fill_the_datagram():
    end = channel()
    for number in range(2):
        end.backlog.add(waiting(1500, number))
    datagrams = [[sent.segment.size for sent in end.take_new(0, 1143)] for _ in range(3)]
    assert datagrams == [[1100], [400, 685], [815]]


@pytest.mark.parametrize(("max_bytes", "count"), [(1, 1), (145, 1), (146, 2)])
def test_new_segments_fill_a_datagram_including_their_headers(max_bytes, count):
    assert len(channel(queued=5).take_new(0, max_bytes)) == count


@pytest.mark.parametrize(("size", "fits", "left"), [(400, True, 2), (401, True, 1), (1600, True, 0), (1601, False, 2)])
def test_waiting_events_are_evicted_only_if_that_makes_room(size, fits, left):
    end = sending(8400, channel_queue=10000)
    end.enqueue([segment(droppable=False)], 600)
    for number in range(2):
        end.backlog.add(waiting(number=number))
    assert (end.make_room(waiting(size)), len(end.backlog)) == (fits, left)


def test_memory_counts_each_segment_until_it_is_acknowledged():
    end = sending(100)
    end.enqueue([segment(20, droppable=False)], 20)
    end.backlog.add(waiting(303))
    assert (end.memory, end.control_bytes, end.has_control) == (1023, 20, True)
    send(end, 10)
    end.on_ack(2, 0, 10)
    assert (end.memory, end.control_bytes, end.has_control) == (503, 0, False)
    end.close()
    assert end.memory == 0


@pytest.mark.parametrize(
    ("sizes", "ack", "round_trip", "window"),
    [
        pytest.param((1800, 1800), (1, 0), 0.019, 3850, id="full window"),
        pytest.param((1800, 1799), (1, 0), 0.019, 3600, id="unused window"),
        pytest.param((1800, 1800), (1, 0), 0.021, 1800, id="delay"),
        pytest.param((1800, 1800), (0, 1), 0.019, 1800, id="loss"),
    ],
)
def test_an_ack_adjusts_the_congestion_window(sizes, ack, round_trip, window):
    end = sending(*sizes)
    end.on_ack(*ack, 10.1 + round_trip, ack_delay=0.1)
    assert end.congestion.size == window


def test_a_lost_broadcast_raises_the_loss_estimate_but_is_no_congestion():
    end = channel(queued=3)
    for sent in iter(end.take_next, None):
        end.on_sent(sent, 0, broadcast=True)
    end.on_ack(0, 1, 0)
    assert resend(end, 0) == [0]
    end.on_ack(3, 0, 0)
    assert (end.broadcast_loss, end.congestion.size) == (1 / 16 * 15 / 16, 3600)


@pytest.mark.parametrize(
    ("size", "mode", "queueing", "timeouts"),
    [
        (799, None, 0.01, [0.3, 0.51]),
        (799, "lossy", 0.01, [0.14, 0.14]),
        (800, "lossy", 0.12, [0.175, 0.175]),
        (800, "lossy", 0.14, [0.3, 0.64]),
        (799, "bundled", 0.01, [0.13, 0.195, 0.26]),
        pytest.param(3600, None, 0.01, [0.065, 0.51], id="tail loss probe"),
    ],
)
def test_successive_timeouts_back_off_only_where_that_helps(size, mode, queueing, timeouts, monkeypatch):
    monkeypatch.setattr(CongestionMonitor, "timeout", lambda self, now: queueing)
    now = 10.0
    end = sending(size, now=now)
    if mode:
        setattr(end, mode, True)
    for timeout in timeouts:
        now += timeout
        assert end.deadline() == pytest.approx(now)
        end.on_timeout(now, 1000)
    assert end.congestion.size == 1800


@pytest.mark.parametrize(("max_bytes", "lost"), [(1, [0]), (199, [0]), (200, [0, 1]), (999, [0, 1])])
def test_a_timeout_retransmits_one_datagram_of_overdue_segments(max_bytes, lost):
    end = sending(100, 100, rto_initial=0.25)
    end.enqueue([segment(100)], 100)
    send(end, 10.125)
    end.on_timeout(10.25, max_bytes)
    assert resend(end, 10.25) == lost


@pytest.mark.parametrize(
    ("successes", "bundled", "tries"), [(0, False, 10), (8, False, 6), (63, False, 3), (63, True, 10)]
)
def test_the_tries_before_failure_depend_on_earlier_successes(successes, bundled, tries):
    end = sending(*[10] * (successes + 1), channel_window=64)
    end.bundled = bundled
    end.on_ack(successes, 0, 10)
    for _ in range(tries - 1):
        assert end.on_timeout(20, 1000)
        resend(end, 20)
    assert end.on_timeout(20, 1000, grace=9.1)
    assert not end.on_timeout(20, 1000, grace=9)


def test_an_outdated_ack_is_out_of_sync_after_ten_seconds():
    end = sending(10)
    assert not end.is_out_of_sync(0, 0, 99)
    end.on_ack(1, 0, 10)
    assert [end.is_out_of_sync(ack, 0, now) for ack, now in [(0, 20), (0, 20.1), (1, 99)]] == [False, True, False]


@pytest.mark.parametrize(("delay", "reported"), [(0, 0), (2.5, 2500), (99, 65535)])
def test_an_ack_reports_its_delay_in_milliseconds(delay, reported):
    end = channel()
    end.on_data(0, data(0), 10)
    assert end.take_ack(10 + delay).delay == reported


@pytest.mark.parametrize(("size", "count"), [(10, 8), (894, 2), (893, 3)])
def test_eight_segments_or_1800_bytes_are_acknowledged_at_once(size, count):
    end = channel()
    for sequence in range(2 * count):
        end.on_data(sequence, wire.ChannelFragment((), False, bytes(size - 1)), 0)
        assert end.ack_now == (sequence % count == count - 1)
        if end.ack_now:
            end.take_ack(0)


def test_a_message_may_have_exactly_the_maximum_size():
    end = channel()
    end.reassemble(wire.ChannelFragment((), False, bytes(wire.MAX_MESSAGE)))
    with pytest.raises(wire.Malformed):
        end.reassemble(wire.ChannelFragment((), False, b"x"))


def test_a_buffered_segment_needs_another_ack_when_it_is_delivered():
    end = channel()
    for sequence in (1, 0):
        end.on_data(sequence, data(sequence), 0)
        assert end.has_gap == bool(sequence)
    end.take_ack(0)
    end.take_buffered()
    assert (end.unacknowledged, end.has_gap) == (1, False)


def test_a_steady_round_trip_leaves_the_clocks_granularity_as_the_margin():
    rtt = RttEstimator(NodeConfig(rto_min=0.001))
    for _ in range(40):
        rtt.sample(0.05)
    assert rtt.timeout == pytest.approx(0.051)


def test_a_new_sample_ends_the_backoff():
    rtt = RttEstimator(CONFIG)
    rtt.back_off()
    assert (rtt.backed_off, rtt.timeout) == (True, 0.5)
    rtt.sample(0.1)
    assert (rtt.backed_off, rtt.timeout) == (False, pytest.approx(0.3))
