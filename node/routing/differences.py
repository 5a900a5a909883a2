"""What is still to be sent over several links, grouped so that links with equal differences share a message."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from roamcast.node import wire
from roamcast.node.filters import Filter
from roamcast.node.interfaces import Channels
from roamcast.node.routing.announced import AnnouncedFilters
from roamcast.node.routing.table import FilterHash, parts
from roamcast.node.types import LinkId

MAX_UNSUB = 56  # hashes in one UNSUB, which then fits a datagram

Keys = tuple[FilterHash, ...]


def send_differences(
    channels: Channels,
    unsent: Mapping[LinkId, AnnouncedFilters],
    since_of: Callable[[float | None], int | None],
    rider: LinkId | None,
) -> list[LinkId]:
    """Send the `differences`. Returns the links that the `rider` went over."""
    ridden = []
    for links, message in differences(unsent, since_of, rider):
        channels.send(links, message)
        if type(message) is wire.SubFlush:
            ridden += links
    for link, state in unsent.items():
        state.position = channels.sent_position(link)
    return ridden


def differences(
    unsent: Mapping[LinkId, AnnouncedFilters], since_of: Callable[[float | None], int | None], rider: LinkId | None
) -> Iterator[tuple[list[LinkId], wire.Message]]:
    """Take what is due, as messages with their links: SUB before UNSUB. `since_of` turns a time into a SUB's `since`.
    The last SUB of each link carries the FLUSH of the `rider`."""
    subs: dict[tuple[int | None, Keys], tuple[list[LinkId], dict[FilterHash, Filter]]] = {}
    unsubs: dict[Keys, list[LinkId]] = {}
    for link, state in unsent.items():
        told, since = state.take_subscriptions()
        if told:
            subs.setdefault((since_of(since), tuple(told)), ([], told))[0].append(link)
        if state.to_unsub:
            unsubs.setdefault(tuple(state.to_unsub), []).append(link)
            state.to_unsub = {}
    for (ago, _), (links, filters) in subs.items():
        *pieces, last = parts(filters.values())
        for part in pieces:
            yield links, wire.Sub(part, ago)
        yield links, wire.Sub(last, ago) if rider is None else wire.SubFlush(last, ago, rider)
    for keys, links in unsubs.items():
        for message in withdrawals(keys):
            yield links, message


def withdrawals(keys: Keys) -> list[wire.Unsub]:
    """The UNSUB messages for these filters, each small enough for a datagram."""
    return [wire.Unsub(keys[i : i + MAX_UNSUB]) for i in range(0, len(keys), MAX_UNSUB)]
