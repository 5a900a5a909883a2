"""Completes the nodes' settings under one-to-one routing: where the central broker is, and whether flows bypass it."""

from collections.abc import Iterable
from typing import Any

import numpy as np

from roamcast.emulation.workload import strategy_support
from roamcast.mobility import Movement
from roamcast.node.strategies.unicast.packets import DESTINATION, flow_destination, is_flow_filter
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.inputs.churn import churn

SNAPSHOTS = 20  # Times at which the hosts' distances from their center are measured.


def node_settings(scenario: Scenario, hosts: Iterable[int]) -> dict[int, dict[str, Any]]:
    """Return all keys of [node] for each of these hosts, with its overrides and `derived_settings`."""
    derived = derived_settings(scenario, scenario.movement()) if scenario.has_central_broker else {}
    return {host: values | derived for host, values in scenario.node_settings(hosts).items()}


def derived_settings(scenario: Scenario, movement: Movement) -> dict[str, Any]:
    """Return the keys of [node] that follow from the movement and the workload. Most strategies have none."""
    if not scenario.has_central_broker:
        return {}
    place = scenario.node.central_broker
    if place < 0:
        place = most_central_broker(scenario, movement)
    return {"central_broker": place, "direct_flows": scenario.node.direct_flows and _flows_can_be_direct(scenario)}


def describe(scenario: Scenario) -> list[str]:
    """Return a line on the central broker, or none if the workload has only flows between brokers."""
    if not scenario.has_central_broker or not scenario.needs_central_broker:
        return []
    derived = derived_settings(scenario, scenario.movement())
    flows = "" if derived["direct_flows"] else ", also for flows"
    return [f"Central broker: {scenario.naming.describe(derived['central_broker'])}{flows}"]


def most_central_broker(scenario: Scenario, movement: Movement) -> int:
    """Return the most central of the brokers that are down for the shortest time, which is usually never."""
    duration = scenario.run.duration
    downtime = churn(scenario.all_faults(), movement).down()
    remoteness = _remoteness(movement, duration)

    def rank(host: int) -> tuple[float, float]:
        down = sum(min(end, duration) - min(start, duration) for start, end in downtime.get(host, ()))
        return down, remoteness[host]

    return min(scenario.brokers, key=rank, default=0)


def _remoteness(movement: Movement, duration: float) -> np.ndarray:
    """Return each host's summed distance (m) from the center of all. Without positions, minus its contact time."""
    remoteness = np.zeros(len(movement))
    if movement.links is not None:
        contacts = movement.contacts(0.0, 0.0, duration)
        for hosts in (contacts.i, contacts.j):
            np.subtract.at(remoteness, hosts, contacts.down - contacts.up)
        return remoteness
    for time in (np.arange(SNAPSHOTS) + 0.5) * duration / SNAPSHOTS:
        positions = movement.positions(float(time))
        present = ~np.isnan(positions[:, 0])
        if present.any():
            center = positions[present].mean(axis=0)
            remoteness[present] += np.linalg.norm(positions[present] - center, axis=1)
    return remoteness


def _flows_can_be_direct(scenario: Scenario) -> bool:
    """Return whether each event that names a host goes only to that broker, and no other one needs a flow's filter."""
    roaming = set(scenario.workload.roam)
    for _, attributes, host, wanted in strategy_support.expected_deliveries(scenario):
        destination = flow_destination(attributes)
        if destination is not None:
            if destination != host or host in roaming:
                return False
        elif DESTINATION in attributes:  # such as 3.0, which is no id, but matches `to = 3`
            if host in roaming or is_flow_filter(wanted, host):
                return False
    return True
