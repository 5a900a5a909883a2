"""The publishers' latest sequence numbers."""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.adaptive.offered_load import HEADER_BYTES, OfferedLoad


def event(sequence, epoch=1):
    return wire.Event(7, epoch, sequence, 0.0, 1, {}, bytes(100 - HEADER_BYTES))


def test_events_that_went_elsewhere_count_once_towards_the_load():
    offered_load = OfferedLoad()
    assert [offered_load.add(event(sequence)) for sequence in (1, 5, 3, 6)] == [False, False, True, False]
    assert offered_load.published_bytes == 600


def test_a_jump_counts_up_to_64_events():
    offered_load = OfferedLoad()
    for sequence in (1, 65, 130):
        offered_load.add(event(sequence))
    assert offered_load.published_bytes == 100 * (1 + 64 + 1)


def test_neither_a_restart_nor_a_forged_number_makes_later_events_look_overtaken():
    offered_load = OfferedLoad()
    assert not any(map(offered_load.add, [event(9), event(1 << 30), event(10), event(1, epoch=2)]))
    assert offered_load.published_bytes == 400
