"""A scenario's stabilization time, and checks of the lease and the diameter that it rests on."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import numpy as np

from roamcast.node.schema import config, stabilization
from roamcast.topologies.schema.mobility import Static
from roamcast.topologies.schema.radio import UnitDiskRadio

if TYPE_CHECKING:
    from roamcast.topologies.scenario import Scenario

MOST_PLACES = 2000  # beyond this, a stated diameter is not compared with the positions


def problems(scenario: Scenario) -> Iterator[config.Finding]:
    """A lease that is too short, or a diameter that no tree of these hosts can have."""
    values, count = scenario.node.model_dump(), len(scenario.brokers)
    if stabilization.bound(values, count) is None or any(config.faults(values)):
        return
    for key, found, cure in stabilization.too_short(values, count):
        yield f"node.{key}", found, cure
    root = scenario.node.root
    if scenario.node.tree == "colored" and not (root < len(scenario.names) and scenario.hosts.runs_node(root)):
        yield "node.root", f"{root}, which runs no broker", "give the id of a host that does"
    stated = scenario.node.diameter
    if stated and stated < (least := _least_diameter(scenario)):
        yield (
            "node.diameter",
            f"{stated}, but two brokers are {least} radio hops apart",
            f"use at least {least}, or leave it out to allow for any tree",
        )


def _least_diameter(scenario: Scenario) -> int:
    """A number of hops that every spanning tree reaches; 0 if the radio links are not known in advance."""
    motion, radio, count = scenario.mobility, scenario.radio, len(scenario.names)
    if not isinstance(motion, Static) or not isinstance(radio, UnitDiskRadio) or radio.links:
        return 0
    if scenario.radio_overrides or len(scenario.followers) < count:
        return 0
    well_formed = len(motion.positions) == count and len(set(map(len, motion.positions))) == 1
    if not well_formed or not 2 < len(scenario.brokers) <= MOST_PLACES:
        return 0
    from scipy.sparse.csgraph import connected_components, dijkstra  # slow to import, and rarely needed
    from scipy.spatial.distance import cdist

    places = np.array(motion.positions)[scenario.brokers]
    in_range = cdist(places, places) <= radio.range
    one_per_partition = np.unique(connected_components(in_range)[1], return_index=True)[1]
    outermost = dijkstra(in_range, indices=one_per_partition, min_only=True).argmax()
    hops = dijkstra(in_range, indices=outermost)
    return int(hops[np.isfinite(hops)].max())


def promise(scenario: Scenario) -> Iterator[str]:
    """For `check`: the stabilization time and its assumptions, a line each; nothing if the strategy has none."""
    node, count = scenario.node, len(scenario.brokers)
    values = node.model_dump()
    bound, times = stabilization.bound(values, count), stabilization.timing(values, count)
    if bound is None:
        return
    yield f"routing heals within {bound.seconds:g} s of the last fault or tree change (equation {bound.equation})"
    if not node.diameter:
        origin = f"the most that {count} brokers can have"
    elif node.diameter < count - 1:
        origin = f"node.diameter; the tree does not enforce it, and {count} brokers can reach {count - 1}"
    else:
        origin = "node.diameter"
    yield (
        f"this assumes a diameter of at most {times.diameter} ({origin}) and {times.hop_delay_min:g} to "
        f"{times.hop_delay_max:g} s per hop (node.hop_delay_min, node.hop_delay_max)"
    )
    if node.tree == "colored":
        yield f"only brokers that can reach the root, {scenario.naming.who(node.root)}, are in the tree (node.root)"
    if node.strategy == "leased":
        yield from _all_bounds(times)
    else:
        rebuild = stabilization.rebuild_time(times, node.advertisements == "on")
        source = "equation 4.2" if node.strategy == "colored" else "theorem 1"
        yield f"a table is rebuilt within {rebuild.seconds:g} s ({source}); the lease is {times.lease:g} s"


def _all_bounds(times: stabilization.Timing) -> Iterator[str]:
    bounds = {
        **{name: stabilization.leased_bound(times, name) for name in ("flooding", "simple", "identity", "covering")},
        "merging": stabilization.leased_bound(times, "merging"),
        **{f"{name} variant 2": stabilization.leased_bound(times, name, 2) for name in ("covering", "merging")},
        "general bound": stabilization.general_bound(times),
    }
    yield "time to heal (and equation) by node.forwarding: " + ", ".join(
        f"{name} {one.seconds:g} s ({one.equation})" for name, one in bounds.items()
    )
    gap = stabilization.renewal_gap(times)
    yield f"forwarded renewals are at most {gap.seconds:g} s apart ({gap.equation}); the lease is {times.lease:g} s"
