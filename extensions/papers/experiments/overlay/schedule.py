"""A run's random tree, reconfigurations and subscriptions, drawn in advance and equal for every protocol.

cugola-frey-murphy-picco-dynamic-topology, section V-A: "the same random sequences were applied to all the protocols".
Each purpose has its own random stream, so a sweep over T_u keeps the reconfigurations, and a sweep over epsilon keeps
the subscriptions.
"""

import random
from typing import NamedTuple

from roamcast.extensions.papers.experiments.overlay.graph import Edge, Graph, balanced, renamed, scattered
from roamcast.extensions.papers.experiments.overlay.parameters import Parameters


class Reconfiguration(NamedTuple):
    """A link breaks at `at` and another takes its place at `replaced`."""

    at: float
    lost: Edge
    replaced: float
    path: tuple[int, ...]  # from lost[0] to lost[1] over the new link
    turn: int  # path[turn], path[turn + 1] is the new link


class Subscription(NamedTuple):
    at: float
    node: int
    pattern: int
    wanted: bool  # False: an unsubscription


class Script(NamedTuple):
    edges: list[Edge]
    reconfigurations: list[Reconfiguration]
    subscriptions: list[Subscription]  # by time
    core: list[int]  # dispatchers of the stable core


GROW = {"balanced": balanced, "recursive": scattered}


def write(parameters: Parameters) -> Script:
    edges = GROW[parameters.tree](parameters.dispatchers, parameters.degree, stream(parameters, "tree"))
    edges = renamed(edges, stream(parameters, "names"))
    core, subscriptions = _subscriptions(parameters)
    return Script(edges, _reconfigurations(parameters, edges), subscriptions, core)


def stream(parameters: Parameters, *purpose: object) -> random.Random:
    return random.Random(":".join(map(str, (parameters.seed, *purpose))))


def _reconfigurations(parameters: Parameters, edges: list[Edge]) -> list[Reconfiguration]:
    """Break random links at regular intervals, and return the reconfigurations in order of time."""
    breaks = stream(parameters, "breaks")
    graph = Graph(parameters.dispatchers, parameters.degree, edges)
    found: list[Reconfiguration] = []
    missing: list[tuple[float, Edge]] = []
    times = [parameters.first + k / parameters.rate for k in range(parameters.changes)]
    for at in [*times, parameters.duration + parameters.repair]:
        while missing and missing[0][0] + parameters.repair <= at:
            broken, lost = missing.pop(0)
            path = graph.replacement(lost, stream(parameters, "replacement", len(found)))
            turn = next(i for i in range(len(path) - 1) if path[i + 1] not in graph.near[path[i]])
            graph.add(path[turn], path[turn + 1])
            found.append(Reconfiguration(broken, lost, broken + parameters.repair, path, turn))
        if graph.edges and at < parameters.last:
            lost = graph.edges[breaks.randrange(len(graph.edges))]
            graph.remove(*lost)
            missing.append((at, lost))
    return found


def _subscriptions(parameters: Parameters) -> tuple[list[int], list[Subscription]]:
    """Return the stable core and all subscriptions. The share of subscribers is equal inside and outside."""
    rng = stream(parameters, "subscribers")
    nodes = list(range(parameters.dispatchers))
    rng.shuffle(nodes)
    inside = round(parameters.core * parameters.dispatchers)
    core = nodes[:inside]
    others = nodes[inside:]
    found = []
    for group in (core, others):
        for node in group[: round(parameters.subscribers * len(group))]:
            own = stream(parameters, "patterns", node)
            held = own.sample(range(parameters.available), parameters.patterns)
            found += [Subscription(own.uniform(0.0, parameters.settled), node, pattern, True) for pattern in held]
            if group is others:
                found += _churn(parameters, node, held, own)
    return sorted(core), sorted(found)


def _churn(parameters: Parameters, node: int, held: list[int], own: random.Random) -> list[Subscription]:
    """Return the changes of a subscriber outside the core, which replaces a pattern at Poisson times."""
    found = []
    at = parameters.settled
    while parameters.churn and parameters.patterns < parameters.available:
        at += own.expovariate(parameters.churn / 2)  # each time two: an unsubscription and a subscription
        if at >= parameters.duration:
            break
        place = own.randrange(len(held))
        new = own.randrange(parameters.available)
        while new in held:
            new = own.randrange(parameters.available)
        found += [Subscription(at, node, held[place], False), Subscription(at, node, new, True)]
        held[place] = new
    return found
