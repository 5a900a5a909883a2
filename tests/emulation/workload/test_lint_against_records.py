"""For random workloads and faults, the plan and the warnings agree with the records of a simulation."""

import math
import random
from collections import Counter
from typing import Any

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload import plan
from roamcast.emulation.worlds.sim.world import ScenarioSimulation
from roamcast.node.filters import parse
from roamcast.topologies.scenario.inputs.churn import is_down

SEEDS = 40
END = 6.3
TIMES = [round(0.7 * k, 1) for k in range(9)]  # several are no multiple of 0.7 in floating point
FILTERS = ("table = 0", "table = 1", "table <= 0")


class Records:
    """emulation.worlds.sim.world.Recorders in memory."""

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.all = list[dict[str, Any]]()

    def node_records(self, node: int):
        return lambda kind, **fields: self.all.append({"t": self.clock.time, "host": node, "kind": kind, **fields})

    def world_records(self):
        return self.node_records(-1)

    def flush(self) -> None:
        pass


def some(draw: random.Random, *groups: dict) -> dict:
    return {key: value for group in groups if draw.random() < 0.35 for key, value in group.items()}


def span(draw: random.Random) -> dict:
    at, until = sorted(draw.sample(TIMES, 2))
    return some(draw, {"at": at}, {"until": until}, {"hosts": draw.sample(range(3), draw.choice((1, 2)))})


def publish(draw: random.Random, number: int) -> dict:
    row = {"event": {"table": number}, **span(draw), **some(draw, {"spread": draw.choice((0, 0.7))}, {"burst": 3})}
    if draw.random() < 0.7:
        chance = draw.choice(({"jitter": 0.2}, {"process": "poisson"}))
        row |= {"every": draw.choice((0.7, 2.1, 4.0)), **some(draw, chance, {"on": 1.4, "off": 2.1})}
    return row


def tables(draw: random.Random) -> dict:
    faults = []
    for host in range(3):
        actions = ["start", draw.choice(("crash", "stop"))][:: draw.choice((1, -1))]
        for at, action in zip(sorted(draw.choices(TIMES, k=draw.choice((0, 0, 1, 2)))), actions):
            faults.append({"at": at, "host": host, "action": action})
    subscribe = [{"filter": text, **span(draw), **some(draw, {"on": 2.1, "off": 0.7})} for text in FILTERS]
    return {
        "run": {"duration": END, "grace": 0.45, "deadline": 0.45, "warm_up": draw.choice((0, 0, 2.8))},
        "mobility": {"positions": [[0, 0], [50, 0], [0, 50]]},
        "workload": {"publish": [publish(draw, k) for k in range(2)], "subscribe": subscribe},
        "faults": faults,
    }


def simulate(scenario: topologies.Scenario) -> list[dict[str, Any]]:
    clock = Clock()
    records = Records(clock)
    ScenarioSimulation(scenario, scenario.movement(), records, clock)
    clock.run(END)
    return records.all


def subscription_intervals(records: list[dict[str, Any]], table: int) -> list[tuple[int, float, float]]:
    """(host, from, until) of each subscription of a table."""
    found = []
    since = dict[int, float]()
    wanted = parse(FILTERS[table]).hash.hex()
    for one in records:
        own = one["kind"].endswith("subscribed") and one["hash"] == wanted
        if own and one["kind"] == "subscribed":
            since[one["host"]] = one["t"]
        elif (own or one["kind"] == "host_down") and one["host"] in since:
            found.append((one["host"], since.pop(one["host"]), one["t"]))
    return found + [(host, begin, math.inf) for host, begin in since.items()]


@pytest.mark.extended_after(4)
@pytest.mark.parametrize("seed", range(SEEDS))
def test_the_records_and_the_warnings_account_for_every_table(seed):
    scenario = topologies.build(tables(random.Random(seed)))
    run = scenario.run
    records = simulate(scenario)
    warnings = {warning.key: warning.code for warning in runner.warnings(scenario)}
    events = [(r["attributes"][0]["value"]["n"], r["host"], r["t"]) for r in records if r["kind"] == "published"]
    measured = [event for event in events if run.window[0] <= event[2] <= run.last_measured]
    downtime = scenario.downtime()
    planned = Counter(key for key, host, event in plan.all_events(scenario) if not is_down(downtime, host, event.time))
    for k, row in enumerate(scenario.workload.publish):
        key = f"workload.publish[{k}]"
        assert planned[key] == sum(table == k for table, _, _ in events)
        assert all(t < (row.until or END) - 1e-9 for table, _, t in events if table == k)
        assert (warnings.get(key) == "unmeasured-events") == all(table != k for table, _, _ in measured)
    for k in range(3):
        unserved = not any(
            table == k % 2 and publisher != host and begin + run.grace <= t <= end - run.deadline
            for host, begin, end in subscription_intervals(records, k)
            for table, publisher, t in measured
        )
        assert (f"workload.subscribe[{k}]" in warnings) == (unserved and bool(measured))
