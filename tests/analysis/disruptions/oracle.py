"""The disruptions of a run by brute force, from the rules in docs/reference/disruptions.md.

A gap is an edge between two hosts here, and every question about connectivity is answered by a new search.
"""

import random
from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import groupby

NODES = ({"strategy": "subscription"}, {"strategy": "flood"}, {}, {"preset": "published"})


def random_scenario(seed: int) -> dict:
    """Return a small and sparse network of fast hosts, some of which roam or crash."""
    rng = random.Random(seed)
    hosts = rng.randint(7, 11)
    side = rng.uniform(300, 450)
    return {
        "run": {"seed": seed, "duration": 40, "warm_up": 5, "deadline": 4, "grace": 2},
        "hosts": {"count": hosts},
        "mobility": {"model": "random_waypoint", "area": [side, side], "speed": rng.uniform(4, 16), "pause": 0},
        "radio": {"range": 150},
        "node": dict(NODES[seed % len(NODES)]),
        "workload": {"kinds": 3, "subscriptions": 1, "publish_interval": 2, "roam": list(range(rng.randint(1, 2)))},
        "churn": {"uptime": rng.uniform(15, 60), "downtime": rng.uniform(2, 10)},
    }


def rows(result, table: str, columns: str) -> list[tuple]:
    return list(zip(*result.tables.read(table, columns.split()).to_pydict().values(), strict=True))


def deliveries(result) -> defaultdict[tuple, list[tuple]]:
    """Return the times of publication and delivery by flow, for the measured pairs and all after the window."""
    found = defaultdict(list)
    for *flow, published, delivered in rows(result, "outcomes", "source node client published delivered"):
        found[tuple(flow)] += [(published, delivered)] if delivered else []
    publications = {event: (node, t) for event, node, t in rows(result, "published", "event node t")}
    for event, node, client, t in rows(result, "delivered", "event node client t"):
        source, published = publications[event]
        found[source, node, client] += [(published, t)] if published > result.run.window[1] else []
    return found


def reach(start: int, edges) -> set[int]:
    found = {start}
    while more := {host for edge in edges if found.intersection(edge) for host in edge} - found:
        found |= more
    return found


def service(result) -> set[tuple]:
    """Return (kind, i, j, up, down) of all service links."""
    uptime = rows(result, "uptime", "node up down")
    clients = result.run.roaming
    held = [("link", *link) for link in rows(result, "tree_links", "i j up down")]
    detached = rows(result, "device_detached", "t node attach_sequence")
    for t, client, broker, number in rows(result, "device_admitted", "t node broker attach_sequence"):
        ends = [at for at, *key in detached if at >= t and key == [client, number]]
        ends += [down for host, _, down in uptime if host == client and down >= t]
        held.append(("client", client, broker, t, min(ends)))
    for host, up, down in uptime:
        left = [t for t, node in rows(result, "mode_changed", "t node") if node == host and up <= t <= down]
        if host not in clients and (result.run.mesh_routing or left):
            others = [other for other in result.run.hosts if other not in clients]
            held += [("partition", *sorted((host, other)), min(left, default=up), down) for other in others]
    contacts = rows(result, "contacts", "i j up down")
    return {
        (kind, i, j, max(up, first), min(down, last))
        for kind, i, j, up, down in held
        for a, b, first, last in contacts
        if {a, b} == {i, j} and max(up, first) < min(down, last)
    }


@dataclass(eq=False)
class Gap:
    row: dict
    ends: tuple[int, int]
    own: int | None = None


class Oracle:
    """`episodes` have the columns of `disruptions`, and `spans` are (start, stop, episode, sides of its gaps)."""

    NOWHERE = -1  # All gaps lead here until two hosts have met.

    def __init__(self, result) -> None:
        self.run = result.run
        self.clients = set(self.run.roaming)
        self.parents = sorted(rows(result, "tree_state", "t node parent"), key=lambda row: row[0])
        self.episodes, self.spans, self.gaps, self.links = [], [], [], []
        uptime = rows(result, "uptime", "node up down")
        starts = {host: min(up for node, up, _ in uptime if node == host) for host, _, _ in uptime}
        self.brokers = starts.keys() - self.clients
        self.late = {host for host, t in starts.items() if t > min(starts.values()) + 5}
        startup = self.begin("startup", 0.0)
        self.gaps = [Gap(startup, (host, self.NOWHERE), host) for host in sorted(starts.keys() - self.late)]
        self.root = self.NOWHERE  # where hosts that have not started yet will look for the network
        changes = [(down, 0, host) for host, _, down in uptime] + [(starts[host], 1, host) for host in self.late]
        changes += [change for link in service(result) for change in ((link[3], 2, link), (link[4], 3, link))]
        contacts = rows(result, "contacts", "i j up down")
        changes += [(t, 4, None) for contact in contacts for t in contact[2:]]
        instants = groupby(sorted(change for change in changes if change[0] < self.run.ended), lambda one: one[0])
        instants = [(t, list(group)) for t, group in instants]
        for (t, group), until in zip(instants, [*(t for t, _ in instants[1:]), self.run.ended], strict=True):
            for _, step, subject in group:
                (self.fall, self.start, self.open, self.close, lambda *_: None)[step](t, subject)
            self.measure(t, until, [(i, j) for i, j, up, down in contacts if up <= t < down])

    def begin(self, kind: str, t: float, host: int | None = None) -> dict:
        self.episodes.append({"kind": kind, "host": host, "broke": t, "joined": None, "protocol_seconds": 0.0})
        return self.episodes[-1]

    def part(self, host: int) -> set[int]:
        return reach(host, [link[1:3] for link in self.links])

    def size(self, host: int) -> int:
        return len(self.part(host)) if self.part(host) & self.brokers else 0

    def side(self, gap: Gap) -> set[int]:
        edges = [link[1:3] for link in self.links] + [other.ends for other in self.gaps if other is not gap]
        return reach(gap.ends[0], edges)

    def inherit(self, hosts: set[int], heir: int) -> None:
        self.root = heir if self.root in hosts else self.root
        for gap in self.gaps:
            gap.ends = tuple(heir if end in hosts else end for end in gap.ends)

    def end(self, gap: Gap, joined: float | None) -> None:
        self.gaps.remove(gap)
        gap.row["joined"] = None if any(other.row is gap.row for other in self.gaps) else joined

    def start(self, t: float, host: int) -> None:
        self.gaps.append(Gap(self.begin("startup", t, host), (host, self.root), host))

    def open(self, t: float, link: tuple) -> None:
        ends = link[1:3]
        if self.part(ends[0]) != self.part(ends[1]):
            between = [gap for gap in self.gaps if len(self.side(gap) & set(ends)) == 1]
            first = {end: next(gap for gap in between if self.part(end) & set(gap.ends)) for end in ends}
            order = sorted(ends, key=lambda end: (self.size(end), first[end].own != end, -self.index(first[end].row)))
            self.end(first[order[0]], t)
            if self.NOWHERE in first[order[1]].ends:
                self.end(first[order[1]], t)
                self.inherit({self.NOWHERE}, ends[0])
            for gap in self.gaps:
                gap.own = None if gap.own in ends and link[0] != "client" else gap.own
        self.links.append(link)

    def close(self, t: float, link: tuple) -> None:
        if link in self.links:
            self.links.remove(link)
            if self.part(link[1]) != self.part(link[2]):
                named = [one[1] for one in self.parents if one[0] <= t and set(one[1:]) == set(link[1:3])]
                child = named[-1:] if link[0] == "link" else []
                smaller, larger = sorted(link[1:3], key=lambda end: (self.size(end), end not in child))
                self.inherit(self.part(smaller), larger)
                own = smaller if link[0] == "client" else None
                self.gaps.append(Gap(self.begin(link[0], t, smaller), (smaller, larger), own))

    def fall(self, t: float, host: int) -> None:
        row = self.begin("host", t, host)
        whole = self.part(host)
        neighbors = sorted({end for link in self.links if host in link[1:3] for end in link[1:3]} - {host})
        self.links = [link for link in self.links if host not in link[1:3]]
        parts = {frozenset(self.part(other)): other for other in neighbors if other in self.brokers}
        heir = self.NOWHERE
        if parts:
            heir = parts.pop(max(parts, key=lambda part: (len(part), max(part))))
        elif older := [gap for gap in self.gaps if whole & set(gap.ends) and gap.own in (None, host)]:
            self.inherit(whole, host)
            gap = min(older, key=lambda gap: len(self.hosts_on(host, gap)))
            heir = sum(gap.ends) - host
            self.end(gap, None)
        self.inherit(whole - self.part(heir), heir)
        self.gaps += [Gap(row, (other, heir)) for other in parts.values()] + [Gap(row, (host, heir), host)]
        for client in self.clients.intersection(neighbors):
            self.gaps.append(Gap(self.begin("client", t, client), (client, heir), client))

    def hosts_on(self, host: int, gap: Gap) -> set[int]:
        """Return the host's side of the gap, with the hosts that have yet to start there."""
        side = self.side(gap)
        if self.root in side:
            side |= self.late - {end for one in self.gaps for end in one.ends} - self.running()
        return side if host in side else (self.brokers | self.clients) - side

    def running(self) -> set[int]:
        return {end for link in self.links for end in link[1:3]}

    def index(self, row: dict) -> int:
        return next(index for index, other in enumerate(self.episodes) if other is row)

    def measure(self, t: float, until: float, contacts: list[tuple[int, int]]) -> None:
        sides = defaultdict(list)
        has_path = Counter()
        for gap in self.gaps:
            side = self.side(gap)
            sides[self.index(gap.row)].append(side)
            usable = self.brokers | {gap.own}
            has_path[self.index(gap.row)] += any(len(side & {*ends}) == 1 and usable >= {*ends} for ends in contacts)
        for index, own in sides.items():
            self.spans.append((t, until, index, own))
            self.episodes[index]["protocol_seconds"] += until - t if has_path[index] else 0.0

    def parted(self, source: int, node: int, t: float) -> list[dict]:
        """Return the episodes that had these hosts on different sides of a gap at this time."""
        found = []
        for start, stop, index, sides in self.spans:
            if start <= t < stop and any((source in side) != (node in side) for side in sides):
                found.append(self.episodes[index])
        return found
