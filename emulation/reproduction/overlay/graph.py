"""Random trees of dispatchers, and the choice of links that replace broken ones.

cugola-frey-murphy-picco-dynamic-topology, section V-A. The components and the missing links together always form a
tree. A missing link's ends therefore lie in different components, and no link between those two closes a cycle.
"""

from __future__ import annotations

import math
import random
from collections import deque
from heapq import heapify, heappop, heappush

Edge = tuple[int, int]  # the lower end first


def balanced(count: int, degree: int, rng: random.Random) -> list[Edge]:
    """Return a complete tree in breadth-first order, whose inner nodes have `degree` neighbors."""
    edges = []
    parent = 0
    room = degree
    for child in range(1, count):
        if room == 0:
            parent = parent + 1
            room = degree - 1
        edges.append((parent, child))
        room -= 1
    return edges


def scattered(count: int, degree: int, rng: random.Random) -> list[Edge]:
    """Return a random recursive tree: each node joins an earlier one with fewer than `degree` neighbors."""
    edges = []
    free = [0]
    neighbors = [0] * count
    for child in range(1, count):
        at = rng.randrange(len(free))
        parent = free[at]
        edges.append((parent, child))
        for end in (parent, child):
            neighbors[end] += 1
        if neighbors[parent] == degree:
            free[at] = free[-1]
            free.pop()
        free.append(child)
    return edges


def labelled(count: int, degree: int, rng: random.Random) -> list[Edge]:
    """Return a uniformly random labelled tree with this maximum degree.

    A node of degree d occurs d - 1 times in the tree's Pruefer sequence. These multiplicities follow a Poisson
    distribution truncated at degree - 1, conditioned on a sum of count - 2.
    """
    times = range(degree)
    weights = [_poisson_rate(count, degree) ** k / math.factorial(k) for k in times]
    result: list[int] = []
    while len(result) != count - 2:
        result = [node for node, k in enumerate(rng.choices(times, weights, k=count)) for _ in range(k)]
    rng.shuffle(result)
    left = [1 + k for k in _counts(result, count)]
    leaves = [node for node in range(count) if left[node] == 1]
    heapify(leaves)
    edges = []
    for parent in result:
        edges.append((heappop(leaves), parent))
        left[parent] -= 1
        if left[parent] == 1:
            heappush(leaves, parent)
    return _renumber_breadth_first([*edges, (heappop(leaves), heappop(leaves))])


def _poisson_rate(count: int, degree: int) -> float:
    """Return the rate at which the multiplicities sum to count - 2 on average. It only speeds up the sampling."""
    low, high = 0.0, 64.0
    for _ in range(40):
        middle = (low + high) / 2
        weights = [middle**k / math.factorial(k) for k in range(degree)]
        mean = sum(k * weight for k, weight in enumerate(weights)) / sum(weights)
        low, high = (middle, high) if mean < (count - 2) / count else (low, middle)
    return high


def _counts(numbers: list[int], count: int) -> list[int]:
    result = [0] * count
    for number in numbers:
        result[number] += 1
    return result


def kruskal(count: int, degree: int, rng: random.Random) -> list[Edge]:
    """Return a tree built by joining random nodes of different components, up to this maximum degree."""
    part = list(range(count))
    members = [[node] for node in range(count)]
    neighbors = [0] * count
    edges: list[Edge] = []
    while len(edges) < count - 1:
        a, b = rng.randrange(count), rng.randrange(count)
        if part[a] == part[b] or degree in (neighbors[a], neighbors[b]):
            continue
        edges.append((a, b))
        neighbors[a] += 1
        neighbors[b] += 1
        small, large = sorted((part[a], part[b]), key=lambda one: len(members[one]))
        for node in members[small]:
            part[node] = large
        members[large] += members[small]
    return _renumber_breadth_first(edges)


def _renumber_breadth_first(edges: list[Edge]) -> list[Edge]:
    """Renumber a tree in breadth-first order from node 0."""
    near: dict[int, list[int]] = {}
    for a, b in edges:
        near.setdefault(a, []).append(b)
        near.setdefault(b, []).append(a)
    names = {0: 0}
    result = []
    todo = deque([0])
    while todo:
        here = todo.popleft()
        for other in near[here]:
            if other not in names:
                names[other] = len(names)
                result.append((names[here], names[other]))
                todo.append(other)
    return result


def renamed(edges: list[Edge], numbering: str, rng: random.Random) -> list[Edge]:
    """Renumber a tree at random ("chance"), from the "root" or from the "leaves"."""
    names = list(range(len(edges) + 1))
    if numbering == "chance":
        rng.shuffle(names)
    elif numbering == "leaves":
        names.reverse()
    return [edge(names[a], names[b]) for a, b in edges]


def edge(a: int, b: int) -> Edge:
    return (a, b) if a < b else (b, a)


TWO_COMPONENT_RULES = {"any_two": "uniform", "end_any": "seeker"}


class Graph:
    """The current links. `near` holds each dispatcher's neighbors in insertion order."""

    def __init__(self, count: int, degree: int, edges: list[Edge]) -> None:
        self.degree = degree
        self.edges: list[Edge] = []
        self.near: list[dict[int, None]] = [{} for _ in range(count)]
        for a, b in edges:
            self.add(a, b)

    def add(self, a: int, b: int) -> None:
        self.near[a][b] = self.near[b][a] = None
        self.edges.append(edge(a, b))

    def remove(self, a: int, b: int) -> None:
        del self.near[a][b], self.near[b][a]
        self.edges.remove(edge(a, b))

    def part(self, start: int) -> dict[int, int]:
        """Return the component of `start`, mapping each node to its predecessor in a breadth-first search."""
        result = {start: start}
        todo = deque([start])
        while todo:
            here = todo.popleft()
            for other in self.near[here]:
                if other not in result:
                    result[other] = here
                    todo.append(other)
        return result

    def distances(self, start: int) -> list[int]:
        """Return the hop count from `start` to each dispatcher, or -1 for an unreachable one."""
        result = [-1] * len(self.near)
        for node, before in self.part(start).items():
            result[node] = result[before] + 1
        return result

    def replacement(self, lost: Edge, rule: str, rng: random.Random) -> tuple[int, ...]:
        """Choose a link that replaces `lost`, by a rule of parameters.REPLACEMENTS.

        Return the reconfiguration path from the lower old end over the new link to the higher old end. No dispatcher
        exceeds `degree`, and the lost link returns only if there is no alternative.

        `any_two` and `end_any` may join other components than those of the lost link, and then return only the new
        link. With just two components, they equal `uniform` and `seeker`.
        """
        if rule in TWO_COMPONENT_RULES:
            if len(self.part(lost[0])) + len(self.part(lost[1])) != len(self.near) or lost[1] in self.part(lost[0]):
                return self._join_any_components(lost, rule, rng)
            rule = TWO_COMPONENT_RULES[rule]
        ends = list(lost)
        parts = [self.part(end) for end in ends]
        sides = [[node for node in part if len(self.near[node]) < self.degree] for part in parts]
        keep = self._shared_end(ends, sides, rule, rng)
        if keep is not None:
            sides[keep] = [ends[keep]]
        while True:
            new = [side[rng.randrange(len(side))] for side in sides]
            if new != ends or len(sides[0]) * len(sides[1]) == 1:
                break
        back, onward = (self._path_to_start(part, node) for part, node in zip(parts, new))
        return tuple(back[::-1]) + tuple(onward)

    def _join_any_components(self, lost: Edge, rule: str, rng: random.Random) -> tuple[int, ...]:
        """Join any two components. With `end_any`, prefer an old end as one end of the new link.

        Every component has a node below the maximum degree, because a tree's mean degree is less than two.
        """
        part_of: dict[int, int] = {}
        for node in range(len(self.near)):
            if node not in part_of:
                part_of |= dict.fromkeys(self.part(node), node)
        eligible, room = ([node for node in nodes if len(self.near[node]) < self.degree] for nodes in (lost, part_of))
        seeker = eligible[rng.randrange(len(eligible))] if eligible and rule == "end_any" else None
        while True:
            one = room[rng.randrange(len(room))] if seeker is None else seeker
            other = room[rng.randrange(len(room))]
            if part_of[one] != part_of[other] and edge(one, other) != lost:
                break
        if {part_of[one], part_of[other]} != {part_of[end] for end in lost}:
            return one, other
        if part_of[one] != part_of[lost[0]]:
            one, other = other, one
        back, onward = (self._path_to_start(self.part(end), node) for end, node in zip(lost, (one, other)))
        return tuple(back[::-1]) + tuple(onward)

    @staticmethod
    def _shared_end(ends: list[int], sides: list[list[int]], rule: str, rng: random.Random) -> int | None:
        """Return the index of the old end that the new link must share, or None if any link is allowed."""
        eligible = [place for place in (0, 1) if ends[place] in sides[place]]
        if rule == "uniform" or not eligible:
            return None
        if rule == "seeker" or len(eligible) == 1:
            return eligible[rng.randrange(len(eligible))]
        # as many links to choose from as there are others on the far side
        return int(rng.randrange(max(len(sides[0]) + len(sides[1]) - 2, 1)) >= len(sides[1]) - 1)

    @staticmethod
    def _path_to_start(part: dict[int, int], node: int) -> list[int]:
        """Return the path from `node` to the start of its component's search."""
        path = [node]
        while part[node] != node:
            node = part[node]
            path.append(node)
        return path
