"""The publishers' latest sequence numbers."""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.adaptive.sources import HEADER_BYTES, Sources


def event(sequence, epoch=1):
    return wire.Event(7, epoch, sequence, 0.0, 1, {}, bytes(100 - HEADER_BYTES))


def test_events_that_went_elsewhere_count_once_towards_the_load():
    sources = Sources()
    assert [sources.add(event(sequence)) for sequence in (1, 5, 3, 6)] == [False, False, True, False]
    assert sources.published_bytes == 600


def test_neither_a_restart_nor_a_forged_number_makes_later_events_look_overtaken():
    sources = Sources()
    assert not any(map(sources.add, [event(9), event(1 << 30), event(10), event(1, epoch=2)]))
    assert sources.published_bytes == 400
