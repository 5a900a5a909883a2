"""Matches an event against all filters of a node at once.

Fabret et al., "Filtering algorithms and implementation for very fast publish/subscribe systems", SIGMOD 2001. Each
filter is stored in the cluster of one of its equalities, its *access predicate*, and an event visits only the clusters
of its own values. Filters without an equality share one cluster. A small cluster is searched linearly. A large one is
grouped by attributes, and large groups use a bitmap index (bitmap.py).

A filter that is a single equality, a *topic*, needs no cluster: a hash table leads from its value to its hops. Every
node of a tree holds every topic, so their size decides the memory of a large simulation.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable

from roamcast.node.filters.bitmap import BLOCK_SIZE, Block, Entry, Hops, key_of
from roamcast.node.filters.language import Attributes, Constraint, Filter

_MAX_LINEAR = 8  # up to this many filters, a linear search is faster and smaller


class Index:
    """A set of (filter, hop) pairs, where a hop is any hashable. Its length counts distinct filters."""

    def __init__(self) -> None:
        self._topics: dict[str, dict[Hashable, Hops]] = {}  # by attribute and value
        self._entries: dict[bytes, Entry] = {}  # all other filters, by their keys
        self._clusters: dict[Constraint, _Cluster] = {}  # by access predicate
        # The clusters by attribute and value. An `in` appears under each of its values.
        self._equal: dict[str, dict[Hashable, dict[Constraint, _Cluster]]] = {}
        self._others = _Cluster()  # filters without an equality

    def __len__(self) -> int:
        return len(self._entries) + sum(map(len, self._topics.values()))

    def add(self, filter: Filter, hop: Hashable) -> bool:
        """Add a pair and return whether it is new."""
        if topic := _topic_of(filter):
            hops = self._topics.setdefault(topic.name, {}).setdefault(key_of(topic.values[0]), {})
            is_new = hop not in hops
            hops[hop] = None
            return is_new
        entry = self._entries.get(filter.key)
        if entry is None:
            entry = self._entries[filter.key] = Entry(filter, self._access_of(filter))
            entry.hops[hop] = None
            self._cluster_for(entry.access).add(entry)
            return True
        if hop in entry.hops:
            return False
        entry.hops[hop] = None
        if entry.block is not None:
            entry.block.add_hop(entry, hop)
        return True

    def remove(self, filter: Filter, hop: Hashable) -> bool:
        """Remove a pair and return whether it existed."""
        if topic := _topic_of(filter):
            return self._remove_topic(topic, hop)
        entry = self._entries.get(filter.key)
        if entry is None or hop not in entry.hops:
            return False
        if len(entry.hops) == 1:
            del self._entries[filter.key]
            cluster = self._cluster_for(entry.access)
            cluster.remove(entry)
            if entry.access is not None and not cluster.size:
                self._discard(entry.access)
        elif entry.block is not None:
            entry.block.remove_hop(entry, hop)
        del entry.hops[hop]
        return True

    def match(self, attributes: Attributes) -> set[Hashable]:
        """Return the hops that have a filter matching these attributes."""
        hops: set[Hashable] = set()
        topics = self._topics
        equal = self._equal
        # Only the names in both tables matter, so each loop runs over the smaller table.
        names = topics if len(topics) < len(attributes) else attributes
        for name in names:
            if name in topics and name in attributes:
                hops.update(topics[name].get(key_of(attributes[name]), ()))
        access_names = equal if len(equal) < len(attributes) else attributes
        for name in access_names:
            if name in equal and name in attributes:
                clusters = equal[name].get(key_of(attributes[name]))
                if clusters is not None:
                    for cluster in clusters.values():
                        cluster.match(attributes, hops)
        if self._others.size:
            self._others.match(attributes, hops)
        return hops

    def _remove_topic(self, topic: Constraint, hop: Hashable) -> bool:
        values = self._topics.get(topic.name, {})
        key = key_of(topic.values[0])
        if hop not in values.get(key, ()):
            return False
        del values[key][hop]
        if not values[key]:
            del values[key]
        if not values:
            del self._topics[topic.name]
        return True

    def _access_of(self, filter: Filter) -> Constraint | None:
        """Choose the filter's access predicate: the equality with the smallest cluster."""
        equalities = (one for one in filter.constraints if one.op in ("=", "in"))
        return min(equalities, key=self._access_cost, default=None)

    def _access_cost(self, constraint: Constraint) -> tuple[int, bool]:
        cluster = self._clusters.get(constraint)
        return cluster.size if cluster else 0, constraint.op == "in"

    def _cluster_for(self, access: Constraint | None) -> _Cluster:
        """Return the cluster of an access predicate, creating it if necessary."""
        if access is None:
            return self._others
        cluster = self._clusters.get(access)
        if cluster is None:
            cluster = self._clusters[access] = _Cluster()
            values = self._equal.setdefault(access.name, {})
            for value in access.values:
                values.setdefault(key_of(value), {})[access] = cluster
        return cluster

    def _discard(self, access: Constraint) -> None:
        del self._clusters[access]
        values = self._equal[access.name]
        for value in access.values:
            key = key_of(value)
            del values[key][access]
            if not values[key]:
                del values[key]
        if not values:
            del self._equal[access.name]


class _Cluster:
    """The filters of one access predicate, or of none."""

    __slots__ = ("bare", "linear", "groups", "size")

    def __init__(self) -> None:
        self.size = 0
        self.bare: Entry | None = None  # the filter that is nothing but the access predicate
        self.linear: dict[Filter, Entry] | None = {}  # the other filters; None once they are in `groups`
        # By one of a group's attributes, and then by all of them.
        self.groups: dict[str, dict[tuple[str, ...], _Group]] = {}

    def add(self, entry: Entry) -> None:
        self.size += 1
        if not entry.residual:
            self.bare = entry
        elif self.linear is None:
            self._group(entry)
        else:
            self.linear[entry.filter] = entry
            if len(self.linear) > _MAX_LINEAR:
                entries = self.linear
                self.linear = None
                for one in entries.values():
                    self._group(one)

    def remove(self, entry: Entry) -> None:
        self.size -= 1
        if entry is self.bare:
            self.bare = None
        elif self.linear is not None:
            del self.linear[entry.filter]
        else:
            self._ungroup(entry)
            if self.size <= _MAX_LINEAR // 2:  # hysteresis
                entries = [
                    one for groups in self.groups.values() for group in groups.values() for one in group.take_entries()
                ]
                self.linear = {one.filter: one for one in entries}
                self.groups = {}

    def match(self, attributes: Attributes, hops: set[Hashable]) -> None:
        """Add the hops of the filters that match, given that the access predicate is satisfied."""
        if self.bare is not None:
            hops.update(self.bare.hops)
        if self.linear is not None:
            if self.linear:
                _match_each(self.linear.values(), attributes, hops)
            return
        groups = self.groups
        names = groups if len(groups) < len(attributes) else attributes
        for name in names:
            if name in groups and name in attributes:
                for group in groups[name].values():
                    group.match(attributes, hops)

    def _group(self, entry: Entry) -> None:
        names = _names(entry)
        for name in names:
            group = self.groups.get(name, {}).get(names)
            if group is not None:
                break
        else:
            name = min(names, key=lambda one: len(self.groups.get(one, ())))
            group = self.groups.setdefault(name, {})[names] = _Group(names)
        group.add(entry)

    def _ungroup(self, entry: Entry) -> None:
        names = _names(entry)
        name = next(one for one in names if names in self.groups.get(one, ()))
        group = self.groups[name][names]
        group.remove(entry)
        if not group.size:
            del self.groups[name][names]
            if not self.groups[name]:
                del self.groups[name]


class _Group:
    """The filters of a cluster that constrain the same attributes."""

    __slots__ = ("blocks", "linear", "names", "size")

    def __init__(self, names: tuple[str, ...]) -> None:
        self.names = names
        self.size = 0
        self.linear: dict[Filter, Entry] | None = {}
        self.blocks: list[Block] = []  # used once `linear` is None

    def add(self, entry: Entry) -> None:
        self.size += 1
        if self.linear is None:
            self._add_to_block(entry)
            return
        self.linear[entry.filter] = entry
        if len(self.linear) > _MAX_LINEAR:
            entries = self.linear
            self.linear = None
            for one in entries.values():
                self._add_to_block(one)

    def remove(self, entry: Entry) -> None:
        self.size -= 1
        if self.linear is not None:
            del self.linear[entry.filter]
            return
        block = entry.block
        assert block is not None
        block.remove(entry)
        if not len(block):
            self.blocks.remove(block)
        if self.size <= _MAX_LINEAR // 2:
            self.linear = {one.filter: one for one in self.take_entries()}

    def take_entries(self) -> Iterable[Entry]:
        """Return all entries and discard the blocks."""
        entries = list(self.linear.values()) if self.linear is not None else []
        for block in self.blocks:
            for entry in block.entries():
                entry.block = None
                entries.append(entry)
        self.blocks = []
        return entries

    def match(self, attributes: Attributes, hops: set[Hashable]) -> None:
        if self.linear is not None:
            _match_each(self.linear.values(), attributes, hops)
            return
        for name in self.names:
            if name not in attributes:
                return
        for block in self.blocks:
            block.match(attributes, hops)

    def _add_to_block(self, entry: Entry) -> None:
        block = next((one for one in self.blocks if len(one) < BLOCK_SIZE), None)
        if block is None:
            block = Block()
            self.blocks.append(block)
        block.add(entry)


def _topic_of(filter: Filter) -> Constraint | None:
    """Return the filter's only constraint, if that is an equality."""
    constraints = filter.constraints
    return constraints[0] if len(constraints) == 1 and constraints[0].op == "=" else None


def _names(entry: Entry) -> tuple[str, ...]:
    """Return the distinct attributes of an entry's residual constraints, in order."""
    return tuple(dict.fromkeys(constraint.name for constraint in entry.residual))


def _match_each(entries: Iterable[Entry], attributes: Attributes, hops: set[Hashable]) -> None:
    for entry in entries:
        if not hops.issuperset(entry.hops) and entry.filter.matches(attributes):
            hops.update(entry.hops)
