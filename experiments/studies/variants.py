"""The changes that `advise` tries: each mechanism off, another strategy, and remedies for the budget's parts."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any, NamedTuple

from roamcast.node.schema import config
from roamcast.topologies.scenario.scenario import Scenario


class Variant(NamedTuple):
    """A change of the node's or the workload's settings, and the parts of the budget at which it aims."""

    label: str
    node: Mapping[str, Any]
    parts: tuple[str, ...] = ()
    workload: Mapping[str, Any] = {}

    def setting(self) -> dict[str, Any]:
        """Return the variant as a table of a study's [[settings]]."""
        changes = {"node": self.node, "workload": self.workload}
        return {"label": self.label} | {name: dict(values) for name, values in changes.items() if values}


# Reconciliation has two rivals: a refresh as slow as the leader's beacons, and one that is quick but costly.
SWITCHES = (
    Variant("no repair", {"repair": False}),
    Variant("no reconciliation", {"reconcile": "none", "refresh": 2}),
    Variant("no reconciliation, quick refresh", {"reconcile": "none", "refresh": 0.1}),
    Variant("no handoff", {"handoff": False}),
    Variant("no backfill", {"backfill_window": 0, "overhearing": False}),  # overhearing also brings missed events
)
STRATEGIES = (
    Variant("default strategy", {"strategy": "adaptive"}),
    Variant("shortest paths", {"strategy": "shortest_path"}),
)


def candidates(scenario: Scenario, parts: Collection[str]) -> Iterator[Variant]:
    """Yield the variants to try if these parts of the budget are large. Some may not suit the scenario."""
    node = scenario.node.model_dump()
    remedies = [variant for variant in _remedies(node) if not set(variant.parts).isdisjoint(parts)]
    for variant in (*remedies, *STRATEGIES, *SWITCHES):
        would_keep_tree = not variant.node.keys().isdisjoint(config.TREE_STUDY_KEYS)
        if would_keep_tree and "strategy" not in scenario.node.model_fields_set:  # only one thing may change
            variant = variant._replace(node={**variant.node, "strategy": node["strategy"]})
        yield variant


def _remedies(node: Mapping[str, Any]) -> Iterator[Variant]:
    def scaled(key: str, factor: float) -> dict[str, float]:
        return {key: factor * node.get(key, 0)}  # the key of a missing extension suits no scenario

    if "force_beacons" not in config.keys()["strategy"].choices[node["strategy"]].keys:  # it uses the neighbor table
        yield Variant("quicker beacons", scaled("hello_interval", 0.5), ("detection", "return"))
        yield Variant("neighbors at first beacon", {"hello_up": 1}, ("return",))
        yield Variant("slower beacons", scaled("hello_interval", 2), ("congestion",))
    yield Variant("durable subscriptions", {}, ("subscriber_down", "return"), workload={"catch_up": True})
    yield Variant("quicker hellos", scaled("olsr_hello_interval", 0.5), ("detection", "return"))
    yield Variant("link reports", {"olsr_link_reports": True}, ("detection",))
    yield Variant("shorter wait for replies", scaled("request_wait", 0.5), ("search",))
    yield Variant("wider first request", {"aodv_ttl_start": 5}, ("search",))
    yield Variant("quicker leader beacons", scaled("leader_interval", 0.5), ("search", "return"))
    yield Variant("quicker topology updates", scaled("olsr_tc_interval", 0.5), ("search", "routes"))
    yield Variant("quicker route updates", scaled("dsdv_update_interval", 0.5), ("detection", "search", "routes"))
    yield Variant("quicker position beacons", scaled("gpsr_beacon_interval", 0.5), ("detection", "return", "routes"))
    yield Variant("quicker join queries", scaled("odmrp_refresh", 0.5), ("detection", "search", "routes"))
    yield Variant("longer queues", scaled("queue_delay", 2), ("congestion",))
    yield Variant("gossip recovery", {"recovery": "combined"}, ("radio",))
    yield Variant("epidemic carrying", {"carry": "epidemic"}, ("carrying",))
