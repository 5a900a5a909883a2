"""Finds a delivery that the workload expects, and that the strategy says it cannot make."""

from collections import defaultdict
from collections.abc import Iterator
from itertools import groupby, islice
from operator import itemgetter
from types import SimpleNamespace

from roamcast.emulation.workload import flows, plan
from roamcast.node.config import NodeConfig, implementations
from roamcast.node.filters import Attributes, Filter, parse
from roamcast.node.strategies.strategy import MeshStrategy
from roamcast.topologies import Scenario

MAX_EVENTS = 50_000  # Events of each table that are drawn; the later ones come from the same distributions.
MAX_COMPARISONS = 1_000_000  # Comparisons of filters with events, after which the workload is accepted.


def first_problem(scenario: Scenario) -> str | None:
    """Return the error for the first event and subscriber that `MeshStrategy.why_undeliverable` refuses, if any."""
    strategy = implementations("strategy")[scenario.node.strategy]
    check = getattr(strategy, "why_undeliverable", None)
    if check is None or check.__func__ is MeshStrategy.why_undeliverable.__func__:  # type: ignore[attr-defined]
        return None
    parameters = SimpleNamespace(**NodeConfig(**scenario.node.model_dump()).settings())
    for source, attributes, host, wanted in expected_deliveries(scenario):
        node = None if host in scenario.workload.roam else host
        if reason := check(attributes, node, wanted, parameters):
            found = f"an event for {scenario.naming.describe(host)}, which subscribes to `{wanted}`"
            return f'{source}: found {found}, with node.strategy = "{scenario.node.strategy}"; {reason}'
    return None


def expected_deliveries(scenario: Scenario) -> Iterator[tuple[str, Attributes, int, Filter]]:
    """Yield each distinct event's table and attributes, with each other host that may want it, and its filter."""
    subscribers = _subscribers(scenario)
    checked = set()
    for source, events in groupby(plan.all_events(scenario), itemgetter(0)):
        for _, publisher, event in islice(events, MAX_EVENTS):
            key = publisher, tuple(event.attributes.items())
            if key in checked:
                continue
            checked.add(key)
            if len(checked) * len(subscribers) > MAX_COMPARISONS:
                return
            for wanted in (wanted for wanted in subscribers if wanted.matches(event.attributes)):
                for host in sorted(subscribers[wanted] - {publisher}):
                    yield source, event.attributes, host, wanted


def _subscribers(scenario: Scenario) -> dict[Filter, set[int]]:
    """Return the hosts that may subscribe to each filter at some time."""
    workload = scenario.workload
    run = scenario.run
    everyone = range(len(scenario.names))
    hosts: defaultdict[str, set[int]] = defaultdict(set)
    for host in workload.hosts or everyone:
        for text in plan.generate(workload, host, run.seed, run.duration)[0]:
            hosts[text].add(host)
    for table in workload.subscribe:
        for text in table.all_filters:
            hosts[text].update(table.hosts or everyone)
    drawn = flows.draw(workload.flows, len(everyone), run.seed)
    for host, text in flows.subscriptions(drawn, scenario.logged_publications()).items():
        hosts[text].add(host)
    found: defaultdict[Filter, set[int]] = defaultdict(set)
    for text in hosts:
        found[parse(text)] |= hosts[text]
    return found
