"""Replaces the names of hosts and groups in a scenario by the hosts' ids.

This runs before the schema, so the tables may contain anything. Invalid values are left for the schema to report.
"""

import re
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from roamcast.node.schema import seeds
from roamcast.topologies.scenario.errors import (
    MAX_REPORTED,
    close_matches,
    did_you_mean,
    format_problem,
    key_text,
    show,
)
from roamcast.topologies.scenario.groups import rows_of, subtables
from roamcast.topologies.scenario.hosts import MAX_SEARCHED, HostError, Naming
from roamcast.topologies.scenario.keys import Tables

type Location = tuple[Any, ...]
type Lookup = Callable[[Any], object]  # raises HostError
type Reader = Callable[[Any, Location], Any]  # returns a key's value with ids
DEFAULT_SEEDS = 3  # hosts


def resolve(path: Path, tables: Tables) -> tuple[list[str], set[str]]:
    """Replace every reference to a host by its id, in place. Return the problems and the names of their tables."""
    hosts = subtables(tables).get("hosts", {})
    resolver = _Resolver(path, naming_of(hosts))
    resolver.groups(subtables(tables.get("groups")))
    for location, table, readers in _references(tables, resolver):
        for key, read in readers.items():
            if key in table:
                table[key] = read(table[key], (*location, key))
    resolver.seeds(subtables(tables).get("node", {}))
    resolver.central_broker(subtables(tables).get("node", {}))
    if isinstance(hosts.get("each"), dict):
        hosts["each"] = resolver.host_tables(hosts["each"])
    if hosts.get("numbers") == "names" or ("numbers" not in hosts and resolver.naming.is_ambiguous):
        hosts["numbers"] = "ids"  # all references are ids now
    return resolver.problems, resolver.broken


def naming_of(hosts: Tables) -> Naming:
    """Return the naming of an unvalidated table [hosts]."""
    names = hosts.get("names")
    count = hosts.get("count")
    numbers = hosts.get("numbers")
    valid = isinstance(names, list) and all(isinstance(name, str) for name in names)
    return Naming(
        names if valid else None, count if type(count) is int else 0, numbers if isinstance(numbers, str) else None
    )


def _references(tables: Tables, resolver: _Resolver) -> Iterator[tuple[Location, Tables, dict[str, Reader]]]:
    """Yield each table that refers to hosts, with its location and the method that reads each of its keys."""
    sections = subtables(tables)
    workload = sections.get("workload", {})
    one: Reader = resolver.host
    many: Reader = resolver.hosts
    yield ("workload",), workload, {"roam": many, "hosts": many}
    yield ("node",), sections.get("node", {}), {"root": one}
    yield ("churn",), sections.get("churn", {}), {"hosts": many}
    for location, rows, readers in (
        (("workload", "flows"), workload.get("flows"), {"hosts": many, "to": many, "pairs": resolver.pairs}),
        (("workload", "subscribe"), workload.get("subscribe"), {"hosts": many}),
        (("workload", "publish"), workload.get("publish"), {"hosts": many}),
        (("radio", "links"), sections.get("radio", {}).get("links"), {"from": one, "to": one}),
        (("faults",), tables.get("faults"), {"host": one, "link": resolver.single_hosts, "hosts": many}),
    ):
        for index, row in rows_of(rows):
            yield (*location, index), row, readers


class _Resolver:
    """Looks up references, and collects the problems. An unknown host becomes host 0, so that it is reported once."""

    def __init__(self, path: Path, naming: Naming) -> None:
        self.naming = naming
        self.problems: list[str] = []
        self.broken: set[str] = set()
        self._path = path
        self._members: dict[str, list[Any]] = {}  # by the group's name

    def groups(self, groups: dict[str, Tables]) -> None:
        """Resolve the groups' members. A host with the name of a group takes precedence over it."""
        for name, group in groups.items():
            if "hosts" in group:
                group["hosts"] = self.single_hosts(group["hosts"], ("groups", name, "hosts"))
        for name, group in groups.items():
            if isinstance(group.get("hosts"), list) and self.naming.find(name) is None:
                self._members[name] = group["hosts"]

    def host(self, value: Any, location: Location, lookup: Lookup | None = None) -> Any:
        """Return the id of one host, or what `lookup` makes of it."""
        if not isinstance(value, str) and type(value) is not int:
            return value
        if len(self.problems) >= MAX_REPORTED:  # each further hint would search all names
            self.broken.add(location[0])
            return 0
        try:
            return (lookup or self.naming.host)(value)
        except HostError as error:
            if value in self._members:
                self._report(location, f"{show(value)}, which is a group", "give a single host here")
            else:
                self._report(location, error.found, error.hint)
            return 0

    def single_hosts(self, value: Any, location: Location) -> Any:
        """Return the ids of a list in which no group may stand."""
        if not isinstance(value, list):
            return value
        return [self.host(item, (*location, index)) for index, item in enumerate(value)]

    def pairs(self, value: Any, location: Location) -> Any:
        """Return the ids of a list of pairs."""
        if not isinstance(value, list):
            return value
        return [self.single_hosts(pair, (*location, index)) for index, pair in enumerate(value)]

    def hosts(self, value: Any, location: Location, lookup: Lookup | None = None) -> Any:
        """Return the ids of a list of hosts and groups. A single name needs no list."""
        if isinstance(value, str):
            return self._expand(value, location, lookup)
        if not isinstance(value, list):
            return value
        return [host for index, item in enumerate(value) for host in self._expand(item, (*location, index), lookup)]

    def _expand(self, item: Any, location: Location, lookup: Lookup | None) -> list[Any]:
        if isinstance(item, str) and item in self._members:
            return list(self._members[item])
        return [self.host(item, location, lookup or self._host_beside_groups)]

    def _host_beside_groups(self, value: int | str) -> int:
        """Return a host's id. Raises HostError, whose hint may name a similar group."""
        try:
            return self.naming.host(value)
        except HostError:
            near = close_matches(str(value), [*self._members, *(self.naming.names or ())[:MAX_SEARCHED]])
            if near and near[0] in self._members:
                raise HostError(f"{show(value)}, which is no host or group", did_you_mean(*near)) from None
            raise

    def seeds(self, node: Tables) -> None:
        """Replace a list in node.seeds by the addresses of its hosts, or give a fixed tree its default."""
        if node.get("tree") == "fixed" and node.get("seeds", "") in ("", []):
            node["seeds"] = seeds.join(seeds.FIRST_HOST + host for host in range(min(self.naming.count, DEFAULT_SEEDS)))
        elif isinstance(node.get("seeds"), list):
            listed = self.hosts(node["seeds"], ("node", "seeds"), partial(_seed_address, self.naming))
            node["seeds"] = seeds.join(seeds.FIRST_HOST + seed if type(seed) is int else seed for seed in listed)

    def central_broker(self, node: Tables) -> None:
        """Replace node.central_broker by its id, unless the world is to choose the host."""
        if node.get("central_broker", -1) != -1:
            node["central_broker"] = self.host(node["central_broker"], ("node", "central_broker"))

    def host_tables(self, tables: Tables) -> Tables:
        """Return the tables [hosts.N] under the hosts' ids."""
        each: Tables = {}
        for key, table in tables.items():
            before = len(self.problems)
            host = str(self.host(key, ("hosts", key), self.naming.table_host))
            if len(self.problems) > before:  # do not attribute an unknown host's table to host 0
                continue
            if host in each and "hosts" not in self.broken:
                found = f"a second table for {self.naming.describe(int(host))}"
                self._report(("hosts", key), found, "give one table per host")
            each[host] = table
        return each

    def _report(self, location: Location, found: str, hint: str) -> None:
        self.broken.add(location[0])
        self.problems.append(format_problem(self._path, key_text(location), found, hint))


def _seed_address(naming: Naming, seed: int | str) -> int | str:
    """Return a seed's address if it is given as one, or else its host's id. Raises HostError."""
    if isinstance(seed, str) and re.fullmatch(r"[0-9]+\.[0-9.:]+", seed):
        return seed
    return naming.existing(seed)
