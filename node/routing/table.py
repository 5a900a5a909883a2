"""The subscription table: which hop wants events that match which filter.

cugola-murphy-picco-mobile-environment, section 2 and section 6 (SubscriptionTable). A hop is a
tree link's incarnation (`LinkId`) or the name of a local client (`str`); the table does not care
which, except that `match` tells the two apart. Per hop it has a digest of the
filters' hashes, so that two ends of a link can compare what one told with what the other holds.

An entry that is *retired* no longer counts as its hop's, but stays in the indexes until a later slice removes it.

Programs, devices and links each have an index. Programs are matched exactly. The other two chose their filters
elsewhere, so they have a limit (effort.py): beyond it all devices, or all links, get the event and sort it out.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from hashlib import blake2s
from typing import Any, cast

from roamcast.node.filters import Attributes, Filter, Index
from roamcast.node.filters.candidates import Candidates
from roamcast.node.filters.language import HASH_BYTES
from roamcast.node.filters.meter import UNLIMITED, Meter, may_match
from roamcast.node.filters.shrinking import take
from roamcast.node.ids import PREFIX, LinkId
from roamcast.node.routing.effort import Effort

Hop = LinkId | str
FilterHash = bytes  # Filter.hash

MAX_FILTERS_PER_LINK = 4096  # held for one link; more are refused and recorded
MAX_TOLD_BYTES = 196608  # of the filters told over one link, so that they fit its channel's queue all at once
MAX_TOLD_FOOTPRINT = 24 << 20  # of the same filters, so that the far end has room for them (room.py)
MAX_DEVICES_FOOTPRINT = 36 << 20  # of the entries of devices; a little more than all their shares (roaming/shares.py)
MAX_PART = 64  # filters in one message (schema/messages.toml)
PART_BYTES = 900  # of filters in one message, which then fits a datagram; a longer filter goes alone

_NOTHING: Mapping[FilterHash, Filter] = {}
_NOBODY: Mapping[Hop, None] = {}


def digest_of(keys: Iterable[FilterHash]) -> bytes:
    """The digest of a set of filters. A sum or an exclusive or would be cheaper to update, but a member could choose
    filters that make up for a missing one."""
    return blake2s(b"".join(sorted(keys)), digest_size=HASH_BYTES, person=b"digest").digest()


def parts(filters: Iterable[Filter]) -> Iterator[tuple[Filter, ...]]:
    """Cut many filters into what one message carries."""
    part: list[Filter] = []
    size = 0
    for one in filters:
        size += len(one.key)
        if part and (size > PART_BYTES or len(part) == MAX_PART):
            yield tuple(part)
            part, size = [], len(one.key)
        part.append(one)
    if part:
        yield tuple(part)


class SubscriptionTable:
    """Pairs (hop, filter), found by either; the order of insertion decides all iteration."""

    def __init__(self) -> None:
        self._filters: dict[FilterHash, Filter] = {}
        self._hops: dict[FilterHash, dict[Hop, None]] = {}  # a dict is a set that keeps its order
        self._of: dict[Hop, dict[FilterHash, Filter]] = {}
        self._clients: dict[FilterHash, int] = {}  # how many of a filter's hops are no links, if any
        self._digests: dict[Hop, bytes] = {}  # computed when asked for, and kept until the hop's entries change
        self.programs, self.devices, self.links = Index(), Index(), Index()  # hops by what an event matches
        self.effort: Effort | None = None  # a strategy sets it; without one, all matching is exact
        # entries beyond the first with the same hop and filter; simple forwarding gives each its own hash
        self._repeats: dict[tuple[Hop, bytes], int] = {}
        self._by_filter: Index | None = None  # answers with hashes; made when first asked
        self.lost: set[LinkId] = set()  # closed links whose entries are still being removed; they match nothing
        self.leaving: dict[Hop, dict[FilterHash, Filter]] = {}  # retired; `hops_of` still lists them
        self.cover: Candidates | None = None  # the distinct filters; covering sets it while the table is empty
        self.footprint = 0  # of the distinct filters
        self.left = 0  # likewise of those that have left since the last purge (leftovers.py)
        self.footprint_of_links = 0  # of the entries of all links, the retired ones included
        self._footprints: dict[LinkId, int] = {}  # likewise of each
        self.footprint_of_devices = 0  # likewise of all devices

    def __len__(self) -> int:
        """Distinct filters."""
        return len(self._filters)

    def __iter__(self) -> Iterator[tuple[FilterHash, Filter]]:
        return iter(self._filters.items())

    def distinct(self) -> list[Filter]:
        """A copy of the filters."""
        return list(self._filters.values())

    def remaining(self) -> Iterator[Filter]:
        """The filters of now, for a slow job. It keeps none alive that leaves before its turn."""
        return (one for key in list(self._filters) if (one := self._filters.get(key)) is not None)

    def add(self, hop: Hop, wanted: Filter) -> bool:
        """Enter the pair; False if it was there."""
        key = wanted.hash
        hops = self._hops.get(key)
        if hops is None:
            known = self._filters[key] = wanted
            self._hops[key] = {hop: None}
            self.footprint += wanted.footprint
            if self._by_filter is not None:
                self._by_filter.add(wanted, key)
            if self.cover is not None:
                self.cover.add(wanted)
        elif hop in hops:
            retired = _pop(self.leaving, hop, key)
            if retired is not None:
                self._own(hop, retired)
            return retired is not None
        else:
            known = self._filters[key]  # one object a filter, however many hops want it
            hops[hop] = None
        self._own(hop, known)
        self._count(hop, known, 1)
        if not self._index_of(hop).add(known, hop):
            self._repeats[hop, known.key] = self._repeats.get((hop, known.key), 0) + 1
        return True

    def _count(self, hop: Hop, known: Filter, entries: int) -> None:
        more = entries * known.footprint
        if type(hop) is LinkId:
            self.footprint_of_links += more
            if footprint := self._footprints.pop(hop, 0) + more:
                self._footprints[hop] = footprint
        elif type(hop) is str and (clients := self._clients.pop(known.hash, 0) + entries):
            self._clients[known.hash] = clients
        if self._index_of(hop) is self.devices:
            self.footprint_of_devices += more

    def surplus(self, given_up: Mapping[Hop, Iterable[FilterHash]]) -> list[tuple[Hop, FilterHash]]:
        """Which of these entries cannot wait for their slice. A device gets its share back at once, so it could fill
        the memory with filters that it has given up."""
        excess = self.footprint_of_devices - MAX_DEVICES_FOOTPRINT
        found: list[tuple[Hop, FilterHash]] = []
        for hop in given_up if excess > 0 else ():
            for key in given_up[hop] if self._index_of(hop) is self.devices else ():
                if hop in self.hops_of(key):
                    found.append((hop, key))
                    if (excess := excess - self._filters[key].footprint) <= 0:
                        return found
        return found

    def footprint_of(self, link: LinkId) -> int:
        return self._footprints.get(link, 0)

    def _index_of(self, hop: Hop) -> Index:
        if isinstance(hop, str):
            return self.devices if hop.startswith(PREFIX) else self.programs
        return self.links

    def _own(self, hop: Hop, known: Filter) -> None:
        self._of.setdefault(hop, {})[known.hash] = known
        self._digests.pop(hop, None)

    def _disown(self, hop: Hop, key: FilterHash) -> Filter | None:
        known = _pop(self._of, hop, key)
        if known is not None:
            self._digests.pop(hop, None)
        return known

    def retire(self, hop: Hop, key: FilterHash) -> None:
        """The cheap half of `remove`, which must follow unless `add` brings the pair back."""
        if (known := self._disown(hop, key)) is not None:
            self.leaving.setdefault(hop, {})[key] = known

    def remove(self, hop: Hop, key: FilterHash) -> Filter | None:
        """Take the pair out and return its filter; None if it was not there."""
        known = self._disown(hop, key)
        if known is None and (known := _pop(self.leaving, hop, key)) is None:
            return None
        hops = self._hops[key]
        take(hops, hop)
        self._count(hop, known, -1)
        if not hops:
            del self._hops[key], self._filters[key]
            self.footprint -= known.footprint
            self.left += known.footprint
            if self._by_filter is not None:
                self._by_filter.remove(known, key)
            if self.cover is not None:
                self.cover.discard(known)
        repeats = self._repeats.pop((hop, known.key), 0) if self._repeats else 0
        if not repeats:
            self._index_of(hop).remove(known, hop)
        elif repeats > 1:
            self._repeats[hop, known.key] = repeats - 1
        return known

    def filters_of(self, hop: Hop) -> Mapping[FilterHash, Filter]:
        """A live view: copy before changing the table."""
        return self._of.get(hop, _NOTHING)

    def by_hop(self) -> Mapping[Hop, Mapping[FilterHash, Filter]]:
        """A live view of all entries."""
        return self._of

    def filter(self, key: FilterHash) -> Filter:
        """KeyError when no hop wants it."""
        return self._filters[key]

    def hops_of(self, key: FilterHash) -> Mapping[Hop, None]:
        """A live view of the hops that want this filter."""
        return self._hops.get(key, _NOBODY)

    def is_local(self, key: FilterHash) -> bool:
        """Whether a local client wants it."""
        return key in self._clients

    def digest(self, hop: Hop) -> bytes:
        if hop not in self._of:
            return digest_of(())
        if hop not in self._digests:
            self._digests[hop] = digest_of(self._of[hop])
        return self._digests[hop]

    def by_filter(self) -> Index:
        """The index that `matching` needs. Making it for a large table takes a while."""
        if self._by_filter is None:
            self._by_filter = Index()
            for key, wanted in self._filters.items():
                self._by_filter.add(wanted, key)
        return self._by_filter

    def matching(self, attributes: Attributes, meter: Meter = UNLIMITED) -> list[FilterHash]:
        """Hashes of all filters that an event matches, in their order; only of some if the meter runs out."""
        return sorted(cast("set[FilterHash]", self.by_filter().match(attributes, meter)))

    def match(self, attributes: Attributes, arrival: LinkId | None = None) -> tuple[list[LinkId], list[str]]:
        """Links and local clients that want an event, each in order and once. Beyond the limit of `effort`, they
        include links and devices that do not. `arrival`: the link that brought the event, whose rate it uses."""
        clients = self._wanting(self.programs, attributes, None, arrival) if self.programs else []
        if self.devices:  # before the links, which could use up the steps: devices have small buffers
            clients += self._wanting(self.devices, attributes, self.effort, arrival)
        links = self._wanting(self.links, attributes, self.effort, arrival) if self.links else []
        if self.lost:
            links = [link for link in links if link not in self.lost]
        # the index answers with a set, whose order hangs on the process's string hashes
        links.sort()
        clients.sort()
        return links, clients

    def _wanting(
        self, index: Index, attributes: Attributes, effort: Effort | None, arrival: LinkId | None
    ) -> list[Any]:
        """The hops of one index that get the event."""
        if effort is not None:
            effort.next_event(arrival)
        meter = effort or UNLIMITED
        hops = cast("set[Hop]", index.match(attributes, meter))
        if meter.is_exhausted:
            hops = {hop for hop in self._of if self._index_of(hop) is index}
        elif self.leaving:
            hops -= {hop for hop in self.leaving if hop in hops and not self._still_wants(hop, attributes, meter)}
        if effort is not None:
            effort.matched(arrival)
        return list(hops)

    def _still_wants(self, hop: Hop, attributes: Attributes, meter: Meter) -> bool:
        """The index may have matched a retired entry. That does a link no harm, but a client must not see the event."""
        own = self.filters_of(hop)
        return bool(own) if type(hop) is LinkId else may_match(own.values(), attributes, meter)


def _pop(entries: dict[Hop, dict[FilterHash, Filter]], hop: Hop, key: FilterHash) -> Filter | None:
    own = entries.get(hop)
    if own is None:
        return None
    known = take(own, key) if key in own else None
    if not own:
        del entries[hop]
    return known
