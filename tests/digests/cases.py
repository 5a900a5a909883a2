"""Small scenarios that together use each choice and each switch of the node's settings."""

import copy
import zlib
from collections.abc import Iterator
from typing import Any

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.workload.validation import WorkloadError
from roamcast.node.schema import config

type Values = dict[str, Any]

DURATION = 24  # s
LONGEST_TIMER = 8.0  # s; longer settings are shortened, so that everything expires within a run
MAX_KEYS = 4  # that one run changes
NOT_DETUNED = ("time_scale", "base_rate", "data_rate", "hop_delay_min", "weak_signal")
MOBILITY = {"model": "random_waypoint", "area": [380, 380], "speed": [5, 15], "pause": 0}
WORKLOAD = {"kinds": 6, "subscriptions": 2, "publish_interval": 2, "payload": 20, "roam": [9, 10]}
BASE = {
    "run": {"duration": DURATION, "warm_up": 5, "deadline": 5, "grace": 2},
    "hosts": {"count": 11},
    "mobility": MOBILITY,
    "radio": {"range": 150, "loss": 0.03},
    "churn": {"uptime": 60, "downtime": 3, "crash_share": 0.5},
    "workload": WORKLOAD,
}
FLOWS = {"workload": {"flows": [{"count": 6, "every": 0.5, "payload": 20}]}}
# A choice runs in the first of these in which it is valid and has an effect.
CONTEXTS = (
    {"strategy": "subscription"},
    {"strategy": "leased"},
    {"strategy": "colored", "tree": "colored", "diameter": 4, "hop_delay_max": 0.02},
    {"strategy": "subscription", "secret": "emulated"},
    {"strategy": "dsr"},
)
# What the node's settings cannot express. These run with the default strategy.
CONDITIONS: dict[str, Values] = {
    "durable": {"workload": WORKLOAD | {"catch_up": True}},
    "large-events": {"workload": WORKLOAD | {"payload": 5000}},
    "fading": {"radio": {"model": "log_distance", "range": 150}},
    "overload": {"radio": {"standard": "802.11b"}, "workload": WORKLOAD | {"publish_interval": 1, "payload": 1000}},
    "rts": {"radio": {"range": 150, "loss": 0.03, "rts_threshold": 100}},
    "crowd": {"hosts": {"count": 20}},
    "sparse": {"mobility": MOBILITY | {"area": [600, 600]}},
}


def detuned(name: str, value: float) -> float:
    """Lower a default by up to a fifth, so that no two settings have the same value, and a mix-up shows."""
    share = zlib.crc32(name.encode()) / 2**32
    return round(value * (0.8 + 0.2 * share), 4)


def scenario_of(node: Values, sections: Values | None = None) -> topologies.Scenario:
    """Return BASE with these settings and sections. Raises ScenarioError and WorkloadError."""
    tables = dict(BASE)
    if node["strategy"] in ("aodv", "olsr"):
        tables |= FLOWS
    tables |= sections or {}
    tables["node"] = _detuned_settings() | node
    scenario = topologies.build(copy.deepcopy(tables))
    runner.check(scenario)
    return scenario


def scenarios() -> Iterator[tuple[str, topologies.Scenario]]:
    """Yield each case with its name."""
    for name, sections in CONDITIONS.items():
        yield name, scenario_of({"strategy": "adaptive"}, sections)
    for chosen in _packed_choices():
        name = ",".join(f"{key}={config.as_text(value)}" for key, value in chosen.items())
        yield name, _in_context(chosen)


def _detuned_settings() -> Values:
    settings = {}
    for name, key in config.builtin_keys().items():
        if key.kind == "float" and name not in NOT_DETUNED:
            default = min(key.default, LONGEST_TIMER) if key.unit == "s" else key.default
            settings[name] = detuned(name, default)
    return settings | {"refresh": 1.9}  # a lease must outlast several of these


def _in_context(chosen: Values) -> topologies.Scenario | None:
    """Return the first valid scenario in which all these settings have an effect. Some exclude roaming clients."""
    without_clients = {"workload": WORKLOAD | {"roam": []}}
    for context in CONTEXTS:
        for sections in ({}, without_clients):
            try:
                scenario = scenario_of(context | chosen, sections)
            except topologies.ScenarioError, WorkloadError:
                continue
            unused = {name for names, _ in config.unused_keys(scenario.node.model_dump()) for name in names}
            if unused.isdisjoint(chosen):
                return scenario
    return None


def _choices() -> Iterator[Values]:
    """Yield each value that is no default, together with a choice that reads it.

    The order is alphabetical, so that the cases do not depend on where a key is declared.
    """
    for name, key in sorted(config.builtin_keys().items()):
        values = [choice for choice in sorted(key.choices) if choice != key.default]
        if key.kind == "bool":
            values = [not key.default]
        for value in values:
            for reader in _readers(name):
                yield reader | {name: value}


def _readers(name: str) -> list[Values]:
    """Return each reconciler that reads a key, or else the first choice that does."""
    keys = config.builtin_keys()
    reconcilers = [{"reconcile": choice.name} for choice in keys["reconcile"].choices.values() if name in choice.keys]
    if reconcilers:
        return reconcilers
    for owner in keys.values():
        for choice in owner.choices.values():
            if name in choice.keys or (name in owner.keys and choice.part):
                return [{owner.name: choice.name}]
    return [{}]


def _packed_choices() -> list[Values]:
    """Combine the choices into few runs. A switch may disable what a choice selects, so it joins only switches."""
    selections: list[Values] = []
    switches: list[Values] = []
    for chosen in filter(_in_context, _choices()):
        is_switch = "preset" in chosen or any(type(value) is bool for value in chosen.values())
        runs = switches if is_switch else selections
        for run in runs:
            agrees = chosen | run == run | chosen
            if len(run) < MAX_KEYS and agrees and _in_context(run | chosen):
                run |= chosen
                break
        else:
            runs.append(chosen)
    return selections + switches
