"""The size of an offer of stored events, and the raised revisions (write_order.py) that it states."""

import struct
from collections.abc import Sequence

from roamcast.node import wire
from roamcast.node.wire.events import AnyEvent, key_of
from roamcast.node.wire.stamp import stamp_of

BATCH_EVENTS = 32  # Most events in one offer.
BATCH_BYTES = 16384  # Most bytes of events in one offer; a larger event goes alone.
_REVISION = struct.Struct("!I")


def make_offer(events: Sequence[tuple[AnyEvent, int]]) -> wire.CarryOffer:
    """Return the offer of events, each with its copies for spray and wait."""
    rows = tuple((*key_of(event), copies, event.attributes if copies else {}) for event, copies in events)
    revisions = [stamp_of(event).revision for event, _ in events]
    return wire.CarryOffer(rows, b"".join(map(_REVISION.pack, revisions)) if any(revisions) else b"")


def raised_revisions(offer: wire.CarryOffer) -> list[int]:
    """Return the revision in the stamp of each offered event."""
    if len(offer.revisions) != _REVISION.size * len(offer.events):
        return [0] * len(offer.events)
    return [revision for (revision,) in _REVISION.iter_unpack(offer.revisions)]
