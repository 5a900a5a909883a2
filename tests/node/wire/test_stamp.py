"""The stamp of a retained event."""

import math

import cbor2
import pytest

from roamcast.node import wire
from roamcast.node.wire.options import MAX_REVISION, EventOptions
from roamcast.node.wire.stamp import NO_STAMP, Stamp, stamp_of, with_stamp, with_uncertainty, with_wait

PLAIN = wire.Event(1, 1, 1, 0.0, 0, {}, b"")
VALUE = PLAIN._replace(options=EventOptions(retain="key").encode())


@pytest.mark.parametrize("stamp", [NO_STAMP, Stamp(3, 1.5, math.inf), Stamp(MAX_REVISION, 4e9, 4e9, 4e9)])
def test_a_stamp_survives_a_hop(stamp):
    sent = wire.forwarded(with_stamp(VALUE, stamp))
    assert stamp_of(wire.decode_message(wire.encode_message(sent))) == stamp_of(sent) == stamp


def test_waits_and_uncertainties_add_up_on_a_retained_event_only():
    def delayed(event):
        return with_uncertainty(with_wait(with_wait(event, 2.0), 0.09), 3.0)

    assert stamp_of(delayed(delayed(VALUE))) == Stamp(0, 4.0, 6.0)
    assert delayed(PLAIN) is PLAIN


@pytest.mark.parametrize("fields", [5, [1, 2], [1, -1, 0, None], ["a", 0, 0, None], [1, 0, 0.5, None]])
def test_a_malformed_stamp_counts_as_none(fields):
    assert stamp_of(VALUE._replace(stamp=cbor2.dumps(fields))) == NO_STAMP
