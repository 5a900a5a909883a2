"""An estimate of the messages that filtering saves in a scenario, for `roamcast check`.

This applies the recursive form of jaeger-self-managing-thesis, section 3.5.4, to the scenario's own movement and
workload. docs/results/self-stabilizing.md lists the assumptions and compares the estimate with runs.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import NamedTuple, cast

import numpy as np
from scipy.sparse import csr_array
from scipy.sparse.csgraph import breadth_first_order

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.studies.markov.recursive import Array, Traffic, Tree
from roamcast.emulation.workload import flows, schedule
from roamcast.emulation.workload.plan import MAX_COUNTED_EVENTS, all_events, generate
from roamcast.mobility import Movement, TraceError
from roamcast.mobility.models import Model, ParameterError
from roamcast.node.filters import Attributes, Filter, Index, parse
from roamcast.topologies import Scenario
from roamcast.topologies.lint.radio import half_range
from roamcast.topologies.schema.radio import LogDistanceRadio

COVERED = {  # by the model; covering and merging route events as identity does
    "strategy": ("adaptive", "subscription", "hierarchical", "leased"),
    "forwarding": ("identity", "covering", "merging"),
    "advertisements": ("off",),
}
SNAPSHOTS = 8  # of the network, spread evenly over the measured window
# These limits keep `check` quick.
MAX_HOSTS = 500
MAX_CHANGES = 40_000  # subscriptions and unsubscriptions
MAX_FILTERS = 1000
MAX_MATCHED = 2000  # events; of more, a random sample is matched
MOVEMENT_FACTOR = 200  # generating the movement may take this many times fewer steps than a run allows
MIN_PROBABILITY = 1e-12  # in place of probability 0, which has no logarithm


class NoEstimate(Exception):
    """The scenario is outside the model or too large; str() is the reason."""


class Estimate(NamedTuple):
    """Messages per second over all tree links, averaged over the measured window."""

    unfiltered: float  # events, if each crosses every link of its tree
    events: float
    control: float  # subscriptions, unsubscriptions and renewals

    @property
    def saved(self) -> float:
        """In percent of `unfiltered`; negative if filtering costs more than it saves."""
        return 100 * (1 - (self.events + self.control) / self.unfiltered)


def describe(scenario: Scenario) -> str:
    """Return one line with the estimate and its main assumptions, or with the reason why there is none."""
    try:
        result = estimate(scenario)
    except (NoEstimate, TraceError) as reason:
        return f"filtering: savings not estimated, because {reason}"
    (unfiltered, events, control) = result
    saved = result.saved
    return (
        f"filtering: about {abs(saved):.0f} % {'fewer' if saved >= 0 else 'more'} messages than sending every event "
        f"over the whole tree ({events:,.1f} events and {control:,.1f} subscription messages per second, against "
        f"{unfiltered:,.1f}); assumes shortest-path trees, identity forwarding, and no losses, faults or repairs, "
        "so it is optimistic if hosts move"
    )


def estimate(scenario: Scenario) -> Estimate:
    """Estimate the message rates without a run. Raises NoEstimate or mobility.TraceError."""
    _check(scenario)
    node = scenario.node
    filters, load, arrivals = _subscriptions(scenario)
    matches, published = _events(scenario, filters)
    wanted = load @ matches
    refresh = node.refresh if node.strategy == "leased" else math.inf
    hierarchical = node.strategy == "hierarchical" or (node.strategy == "leased" and node.hierarchical)

    def traffic(tree: Tree) -> Traffic:
        return tree.hierarchical() if hierarchical else tree.peer_to_peer()

    total = np.zeros(3)
    for hosts, parents in _trees(scenario):
        # Filters may overlap, but the model's classes may not. Events therefore have classes of their own.
        events = Tree(parents, wanted[hosts], np.zeros_like(wanted[hosts]), published[hosts])
        control = Tree(parents, load[hosts], arrivals[hosts], np.zeros_like(load[hosts]), refresh)
        total += events.flooding, traffic(events).events, sum(traffic(control))
    if not total[0]:
        raise NoEstimate(f"no publisher has a neighbor at any of {SNAPSHOTS} sampled times")
    return Estimate(*(total / SNAPSHOTS).tolist())


def _check(scenario: Scenario) -> None:
    plan = scenario.workload
    hosts = len(scenario.names)
    duration = scenario.run.duration
    for key, covered in COVERED.items():
        if (value := getattr(scenario.node, key)) not in covered:
            raise NoEstimate(f'the model does not cover node.{key} = "{value}"')
    if scenario.middleware or plan.roam or not all(map(scenario.hosts.runs_node, range(hosts))):
        raise NoEstimate("the model needs a broker on every host")
    if scenario.radio_overrides:
        raise NoEstimate("the model needs the same range for all hosts")
    if scenario.link_table() is not None:
        raise NoEstimate("the model does not cover link tables")
    changes = sum(row.expected_changes(duration) * len(row.hosts or range(hosts)) for row in plan.subscribe)
    _limit(hosts, MAX_HOSTS, "hosts")
    _limit(hosts * plan.subscriptions + changes, MAX_CHANGES, "subscriptions and unsubscriptions")
    _limit(scenario.expected_events, MAX_COUNTED_EVENTS, "publications")
    if isinstance(scenario.mobility, Model) and scenario.mobility.speeds():
        try:
            scenario.mobility.check(hosts * MOVEMENT_FACTOR, duration)
        except ParameterError:
            raise NoEstimate("generating the movement would take too long") from None


def _limit(count: float, maximum: int, noun: str) -> None:
    if count > maximum:
        raise NoEstimate(f"it would take too long with more than {maximum:,} {noun}")


def _subscription_periods(scenario: Scenario) -> Iterator[tuple[int, schedule.SubscriptionPeriod]]:
    """Each host's subscriptions, as the run will draw them."""
    plan = scenario.workload
    seed = scenario.run.seed
    end = scenario.run.duration
    all_hosts = range(len(scenario.names))
    for host in all_hosts if plan.hosts is None else plan.hosts:
        yield host, schedule.SubscriptionPeriod(plan.start, None, tuple(generate(plan, host, seed, end)[0]))
    drawn = flows.draw(plan.flows, len(all_hosts), seed)
    for host, text in flows.subscriptions(drawn, scenario.logged_publications()).items():
        yield host, schedule.SubscriptionPeriod(0.0, None, (text,))
    for number, row in enumerate(plan.subscribe):
        hosts = all_hosts if row.hosts is None else row.hosts
        for host in hosts:
            yield from (
                (host, held) for held in schedule.subscription_periods(row, number, host, len(hosts), seed, end)
            )


def _subscriptions(scenario: Scenario) -> tuple[list[Filter], Array, Array]:
    """The distinct filters, and `load` and `arrivals` of shape (hosts, filters).

    They describe the Markov chain that is empty as long (3.35) and toggles as often (3.29) as the planned subscription.
    """
    low, high = scenario.run.window
    spans = defaultdict(list)
    for host, (begin, until, texts) in _subscription_periods(scenario):
        for text in texts:
            spans[text].append((host, begin, math.inf if until is None else until))
    _limit(len(spans), MAX_FILTERS, "filters")
    columns: dict[Filter, int] = {}
    held, toggles = np.zeros((2, len(scenario.names), len(spans)))
    for text, periods in spans.items():
        column = columns.setdefault(parse(text), len(columns))
        for host, begin, end in periods:
            held[host, column] += max(min(end, high) - max(begin, low), 0)
            toggles[host, column] += (low < begin < high) + (low < end < high)
    empty = np.maximum(1 - held / (high - low), MIN_PROBABILITY)
    arrivals = np.where(empty > MIN_PROBABILITY, toggles / (high - low) / (2 * empty), 0)
    return list(columns), -np.log(empty[:, : len(columns)]), arrivals[:, : len(columns)]


def _events(scenario: Scenario, filters: list[Filter]) -> tuple[Array, Array]:
    """Events that match the same filters form a class.

    Returns which filters match, as 0 or 1 of shape (filters, classes), and events per second of shape (hosts, classes).
    """
    low, high = scenario.run.window
    events = [(host, event[1]) for _, host, event in all_events(scenario) if low <= event[0] < high]
    if not events:
        raise NoEstimate("the workload publishes nothing in the measured window")
    sample = keyed_random.stream(scenario.run.seed, "savings").sample(events, min(len(events), MAX_MATCHED))
    index = Index()
    for row, filter in enumerate(filters):
        index.add(filter, row)
    classes: dict[frozenset[int], Counter[int]] = defaultdict(Counter)
    for host, attributes in sample:
        classes[frozenset(cast("set[int]", index.match(cast(Attributes, attributes))))][host] += 1
    matches = np.zeros((len(filters), len(classes)))
    published = np.zeros((len(scenario.names), len(classes)))
    for column, (rows, publishers) in enumerate(classes.items()):
        matches[list(rows), column] = 1
        published[list(publishers), column] = list(publishers.values())
    return matches, published * len(events) / len(sample) / (high - low)


def _trees(scenario: Scenario) -> Iterator[tuple[list[int], list[int]]]:
    """The hosts and `parents` of each connected part in each snapshot. As in `maodv`, the lowest id is the root."""
    radio = scenario.radio
    movement = scenario.movement()
    (low, high) = scenario.run.window
    radius = half_range(radio, radio.broadcast_sensitivity) if isinstance(radio, LogDistanceRadio) else radio.range
    for snapshot in range(SNAPSHOTS):
        adjacent = _in_range(movement, radius, low + (high - low) * (snapshot + 0.5) / SNAPSHOTS)
        graph = csr_array(adjacent, dtype=float)
        unvisited = set(np.flatnonzero(adjacent.any(axis=0)).tolist())
        while unvisited:
            order, predecessors = breadth_first_order(graph, min(unvisited))
            numbers = {host: number for number, host in enumerate(order.tolist())}
            unvisited -= numbers.keys()
            yield list(numbers), [numbers[parent] for parent in predecessors[order[1:]].tolist()]


def _in_range(movement: Movement, radius: float, time: float) -> np.ndarray:
    """(hosts, hosts) of bool: which different hosts are within `radius` (m) of each other at `time` (s)."""
    adjacent = np.zeros((len(movement), len(movement)), dtype=bool)
    contacts = movement.contacts(radius, time, time + 1e-6)
    adjacent[contacts.i, contacts.j] = adjacent[contacts.j, contacts.i] = True
    return adjacent
