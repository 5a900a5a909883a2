"""Splitting messages into segments."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.reliable.segment import QueuedMessage, aggregate_bytes, fragment_room
from tests.node.support.lossy_air import event_of_size


def split(message, links=2):
    return QueuedMessage(message, 2**32 - 1, links=links).all_segments()


@pytest.mark.parametrize("sizes", [[1024], [1024, 1], [1024, 1024]])
def test_an_event_over_one_kib_is_fragmented(sizes):
    segments = split(event_of_size(sum(sizes)))
    assert [segment.size for segment in segments] == sizes
    assert [segment for segment in segments if segment.last] == segments[-1:]
    assert type(segments[0].to_message(())) is (wire.Data if len(sizes) == 1 else wire.ChannelEventFragment)


@pytest.mark.parametrize(
    ("message", "kind"),
    [
        (wire.Unsub((bytes(8),) * 200), wire.ChannelFragment),
        (wire.Late(0, event_of_size(2000)), wire.ChannelEventFragment),
        (wire.Publish(event_of_size(2000)), wire.ChannelEventFragment),
    ],
)
def test_only_the_fragments_of_events_count_as_event_traffic(message, kind):
    assert type(split(message)[0].to_message(())) is kind


@pytest.mark.parametrize("recipients", [1, 8])
@pytest.mark.parametrize("message", [wire.Unsub((bytes(8),) * 200), event_of_size(2000)], ids=["control", "event"])
def test_the_size_bound_is_reached_with_the_largest_numbers(message, recipients):
    segment = split(message)[0]
    assert wire.encoded_size(segment.to_message(((2**32 - 1,) * 3,) * recipients)) == segment.max_size(recipients)


def test_the_fragments_for_a_single_link_are_longer():
    assert [segment.size for segment in split(event_of_size(2000), links=1)] == [1100, 900]


def test_the_first_channel_to_reach_a_fragment_decides_its_size():
    message = QueuedMessage(event_of_size(2000), links=2)
    assert message.segment(0, 300) is message.segment(0, 900)
    assert [segment.size for segment in message.all_segments()] == [300, 1024, 676]


def test_no_fragment_under_100_bytes_is_cut_to_fill_a_datagram():
    assert [fragment_room(free) for free in (128, 129)] == [0, 100]


def test_an_aggregate_takes_two_milliseconds_and_leaves_room_for_an_ack():
    assert [aggregate_bytes(rate) for rate in (1e6, 4e6, 54e6)] == [500, 1000, wire.MAX_BODY - 32]
