"""Splitting messages into segments."""

import pytest

from roamcast.node import wire
from roamcast.node.link.reliable.segment import aggregate_bytes, split
from tests.node.support.lossy_air import event_of_size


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
    ],
)
def test_only_the_fragments_of_events_count_as_event_traffic(message, kind):
    assert type(split(message)[0].to_message(())) is kind


@pytest.mark.parametrize("recipients", [1, 8])
def test_the_size_bound_is_reached_with_the_largest_numbers(recipients):
    segment = split(wire.Unsub((bytes(8),) * 200))[0]
    assert wire.encoded_size(segment.to_message(((2**32 - 1,) * 3,) * recipients)) == segment.max_size(recipients)


def test_an_aggregate_takes_two_milliseconds_and_leaves_room_for_an_ack():
    assert [aggregate_bytes(rate) for rate in (1e6, 4e6, 54e6)] == [500, 1000, wire.MAX_BODY - 32]
