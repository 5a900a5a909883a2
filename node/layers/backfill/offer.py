"""Converts between BACKFILL_OFFER and the list of its events, each with the filters that it matches."""

from collections.abc import Collection, Sequence

from roamcast.node import schema, wire
from roamcast.node.core.routing.table import FilterHash

MAX_OFFERED_EVENTS = schema.bound("BACKFILL_OFFER", "events")
MAX_OFFERED_FILTERS = schema.bound("BACKFILL_OFFER", "filters")

# An id with its publication time, and filters. Without filters, the receiver requests the event unless it has seen it.
type Item = tuple[tuple[int, int, int, float], Collection[FilterHash]]


def offer_of(items: Sequence[Item]) -> wire.BackfillOffer:
    """Return the offer of at most MAX_OFFERED_EVENTS items. It names either all of an event's filters or none."""
    matches: dict[FilterHash, int] = {}
    for index, (_, keys) in enumerate(items):
        new_keys = [key for key in keys if key not in matches]
        if len(matches) + len(new_keys) <= MAX_OFFERED_FILTERS:
            for key in keys:
                matches[key] = matches.get(key, 0) | 1 << index
    return wire.BackfillOffer(tuple([version for version, _ in items]), tuple(sorted(matches.items())))


def filters_of(offer: wire.BackfillOffer, index: int) -> list[FilterHash]:
    """Return the filters that the offer names for the event at an index."""
    return [key for key, matching in offer.filters if matching >> index & 1]
