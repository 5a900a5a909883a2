"""A note on a workload that has more events than a flooding node repeats (node/routing/repeats.py)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from roamcast.emulation.workload.driver import MOST_COUNTED, by_publisher
from roamcast.node.bucket import Bucket
from roamcast.node.routing.repeats import REPEATS
from roamcast.topologies import Scenario
from roamcast.topologies.schema.workload import planned_events


def notes(scenario: Scenario) -> Iterator[str]:
    if scenario.node.strategy == "flood" and (found := _excess(scenario)):
        yield (
            f"node.strategy: a flooding node repeats {REPEATS[0]} events at once and then {REPEATS[1]} a second, but "
            f"{found}; where they all reach a node, some wait or go no further, so the results are not those of "
            "unlimited flooding; publish fewer events"
        )


def _excess(scenario: Scenario) -> str | None:
    """What the node meets that publishes least: its own events have no rate. A large workload is not drawn."""
    if (planned := planned_events(scenario)) > MOST_COUNTED:
        mean = planned / scenario.run.duration
        return f"the workload has {mean:,.0f} a second on average" if mean > REPEATS[1] else None
    events = sorted((event[0], host) for host, event in by_publisher(scenario))
    own = Counter(host for _, host in events)
    quiet = min(range(len(scenario.names)), key=own.__getitem__)
    bucket = Bucket(*REPEATS, 0.0)
    beyond = [time for time, host in events if host != quiet and not bucket.take(1, time)]
    return f"from {beyond[0]:.1f} s on, the workload exceeds that by {len(beyond):,} events" if beyond else None
