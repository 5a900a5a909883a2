"""Each [node] key that the schema lists for a choice either affects a run with that choice, or gets a warning.

tests/node/schema/test_config_warnings.py has the converse. A new key fails here until one of the networks shows its
effect.
"""

import copy
import hashlib
from functools import cache

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from roamcast.node.schema import config, stabilization

BASE = {
    "run": {"duration": 30, "deadline": 2, "grace": 1},
    "hosts": {"count": 8},
    "workload": {"kinds": 4, "publish_interval": 1.5},
}
NETWORKS = (
    {"mobility": {"area": [420, 300], "speed": [10, 20], "pause": [0, 1]}, "radio": {"loss": 0.1}},
    {
        "mobility": {"area": [500, 250], "speed": [1, 3]},
        "radio": {"loss": 0.3, "retries": 0},
        "workload": {"kinds": 2, "subscriptions": 1, "publish_interval": 0.7},
    },
    {"mobility": {"area": [600, 300], "speed": [4, 8]}, "radio": {"model": "log_distance"}},
    {
        "mobility": {"area": [300, 250], "speed": [0.1, 0.2]},
        "workload": {
            "subscribe": [{"filters": ["v > 1", "v > 3", "v > 5", "v > 7"], "pick": 1}],
            "publish": [{"every": 5, "burst": 8, "gap": 0, "payload": 900, "event": {"v": {"uniform": [0, 9]}}}],
        },
    },
    {"mobility": {"area": [500, 300], "speed": [10, 20], "pause": [0, 1]}, "workload": {"kinds": 20}},
    {  # overloaded
        "run": {"duration": 12, "warm_up": 5, "deadline": 2, "grace": 1},
        "mobility": {"area": [300, 250], "speed": [10, 20], "pause": [0, 1]},
        "radio": {"base_rate": 2e6, "data_rate": 2e6},
        "workload": {
            "subscribe": [{"filters": ["v > 1"]}],
            "publish": [{"every": 1, "burst": 40, "gap": 0, "payload": 900, "event": {"v": 2}}],
        },
    },
)
ONE_TO_ONE = ("aodv", "olsr", "dsdv", "dsr", "gpsr")
# Flows exercise the routes alone. ODMRP needs two attributes that can each name a group.
WORKLOADS = {
    **dict.fromkeys(ONE_TO_ONE, {"flows": {"count": 4}}),
    "odmrp": {
        "subscribe": [{"filters": [f'kind = "a" and topic = "{topic}"' for topic in "xy"], "pick": 1}],
        "publish": [{"every": 3, "event": {"kind": "a", "topic": topic}} for topic in "xy"],
    },
}
LEASES = {"lease": 8.0, "refresh": 2.0, "hop_delay_max": 0.1}
COLORED = {"tree": "colored", "strategy": "colored", "diameter": 4, **LEASES}
NEEDS = {  # other settings that a choice or key requires
    "colored": COLORED,
    "leased": {"forwarding": "covering", **LEASES},
    "wrapped": LEASES,
    "recovery": {"retransmission": False, "backfill_window": 0.0, "cache_bytes": 2000},
}
VALUES = {
    "weak_signal": (-75.0,),
    "channel_queue": (4096,),
    "diameter": (1, 3),
    "hop_delay_min": (0.05,),
    "seeds": ("10.0.0.6",),
    "odmrp_groups": ("topic",),
}
RARE = {  # keys that matter only in situations that these networks do not produce
    ("maodv", "leader_losses"): "a leader's beacons stop although no link breaks",
    ("fixed", "leader_losses"): "a leader's beacons stop although no link breaks",
    ("path", "subscription_timer"): "a path is refused",
    ("associativity", "associativity_drop"): "two links could give way",
    **{(name, "backfill_window"): "the central broker resends events" for name in ONE_TO_ONE},
}


def claims() -> list[tuple[str, str, str]]:
    """Enumerate (selector key, choice, key that the choice uses)."""
    return [
        (name, choice.name, claimed)
        for name, key in config.builtin_keys().items()
        for choice in key.choices.values()
        for claimed in (*choice.keys, *(key.keys if choice.part else ()))
        if (choice.name, claimed) not in RARE
    ]


def others(name: str, value: object) -> tuple[object, ...]:
    if name in VALUES:
        return VALUES[name]
    key = config.builtin_keys()[name]
    if key.choices or key.python is bool:
        return tuple(other for other in key.choices or (False, True) if other != value)
    low, high = key.range
    scaled = (key.python(min(max((value or 1) * factor, low), high)) for factor in (0.7, 2, 0.02, 20))
    return tuple(dict.fromkeys(other for other in scaled if other != value))


@cache
def outcome(network: int, node: tuple[tuple[str, object], ...]) -> tuple[object, ...] | None:
    """The records, the promised time to heal and the shortest lease; None if the scenario is refused."""
    try:
        scenario = build(network, dict(node))
    except topologies.ScenarioError:
        return None
    records = hashlib.sha256()
    observe(scenario, lambda *record: records.update(repr(record).encode()))
    values = scenario.node.model_dump()
    hosts = len(scenario.names)
    return (
        records.digest(),
        stabilization.bound(values, hosts),
        *stabilization.lease_errors(values | {"lease": 0}, hosts),
    )


def build(network: int, node: dict[str, object]) -> topologies.Scenario:
    tables = BASE | NETWORKS[network] | {"node": node}
    tables["workload"] = WORKLOADS.get(node.get("strategy"), tables["workload"])
    return topologies.build(copy.deepcopy(tables))


@pytest.mark.expensive_after(167)
@pytest.mark.extended
@pytest.mark.parametrize(("by", "choice", "key"), claims())
def test_a_key_listed_for_a_choice_affects_the_run_or_gets_a_warning(by, choice, key):
    node = {by: choice} | NEEDS.get(choice, {}) | NEEDS.get(by, {})
    for network in range(len(NETWORKS)):
        usual = outcome(network, tuple(node.items()))
        for value in others(key, getattr(build(network, node).node, key)):
            if (changed := outcome(network, tuple((node | {key: value}).items()))) is None:
                continue
            notes = map(str, runner.warnings(build(network, node | {key: value})))
            if changed != usual or any(note.startswith(f"node.{key}: with") for note in notes):
                return
    pytest.fail(f"{key} changes nothing with {by} = {choice}")
