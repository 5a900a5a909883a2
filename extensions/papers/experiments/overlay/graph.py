"""Random trees of dispatchers, and the choice of links that replace broken ones.

cugola-frey-murphy-picco-dynamic-topology, section V-A. The components and the missing links together always form a
tree. A missing link's ends therefore lie in different components, and no link between those two closes a cycle.
"""

import math
import random
from collections import deque
from heapq import heapify, heappop, heappush

type Edge = tuple[int, int]  # the lower end first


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


def renamed(edges: list[Edge], rng: random.Random) -> list[Edge]:
    """Renumber a tree at random."""
    names = list(range(len(edges) + 1))
    rng.shuffle(names)
    return [edge(names[a], names[b]) for a, b in edges]


def edge(a: int, b: int) -> Edge:
    return (a, b) if a < b else (b, a)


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

    def replacement(self, lost: Edge, rng: random.Random) -> tuple[int, ...]:
        """Choose a link that replaces `lost`: a random old end connects to a random dispatcher on the other side.

        Return the reconfiguration path from the lower old end over the new link to the higher old end. No dispatcher
        exceeds `degree`, and the lost link returns only if there is no alternative.
        """
        ends = list(lost)
        parts = [self.part(end) for end in ends]
        sides = [[node for node in part if len(self.near[node]) < self.degree] for part in parts]
        if eligible := [place for place in (0, 1) if ends[place] in sides[place]]:
            keep = eligible[rng.randrange(len(eligible))]
            sides[keep] = [ends[keep]]
        while True:
            new = [side[rng.randrange(len(side))] for side in sides]
            if new != ends or len(sides[0]) * len(sides[1]) == 1:
                break
        back, onward = (self._path_to_start(part, node) for part, node in zip(parts, new))
        return tuple(back[::-1]) + tuple(onward)

    @staticmethod
    def _path_to_start(part: dict[int, int], node: int) -> list[int]:
        """Return the path from `node` to the start of its component's search."""
        path = [node]
        while part[node] != node:
            node = part[node]
            path.append(node)
        return path
