"""Estimating a run's CPU load before it starts.

The constants were fitted to the shipped scenarios: datagram counts in `sim`, and CPU times in `netns` on a machine
where `_benchmark` takes REFERENCE seconds. They hold for the plain build near the limit; a small run costs more per
datagram, because fewer share a wake-up. Host commands are not included.
"""

import os
import time
from typing import NamedTuple

import numpy as np

from roamcast.emulation.radio.medium import propagation_of
from roamcast.mobility import Movement
from roamcast.topologies import Scenario

LEADER_SHARE = 2.5  # datagrams of a host for each beacon of its leader, acknowledgements and repairs included
EVENT_SHARE = 0.3  # datagrams of a host for each event of the network, retransmissions included
UNICAST_RECEIVERS = 1.05  # mean receivers of a datagram other than a beacon
NODE_SENT, NODE_RECEIVED = 140e-6, 90e-6  # s of processor time for each datagram, the kernel's included
MEDIUM_SENT, MEDIUM_RECEIVED = 40e-6, 22e-6  # the same in the medium
REFERENCE = 1.7e-3  # s
LOOPS = 5
MAX_UTILIZATION = 0.75  # lateness grows above this


class Forecast(NamedTuple):
    processors: float  # cores kept busy
    available: int
    medium: float  # the medium's share of one core

    @property
    def overloaded(self) -> bool:
        return self.processors > MAX_UTILIZATION * self.available or self.medium > MAX_UTILIZATION

    def __str__(self) -> str:
        text = f"expected load: about {max(self.processors, 0.1):.1f} of {self.available} cores"
        if self.medium > MAX_UTILIZATION:
            return f"{text}, {self.medium:.1f} of one core by the medium: more than it can handle in time"
        return f"{text}: more than this machine can handle in time" if self.overloaded else text


def forecast(scenario: Scenario, movement: Movement, speed: float | None = None) -> Forecast:
    """Return the expected load. `speed` is relative to the reference machine, and is measured by default."""
    hosts = len(movement)
    node = scenario.node
    beacons = 1.0 / (node.hello_interval * node.time_scale)
    nodes = sum(scenario.hosts.emulates_node(host) for host in range(hosts))
    sent = nodes * (
        beacons + LEADER_SHARE / (node.leader_interval * node.time_scale) + EVENT_SHARE * events(scenario, hosts)
    )
    received = nodes * beacons * degree(scenario, movement) + (sent - nodes * beacons) * UNICAST_RECEIVERS
    slowdown = _slowdown() if speed is None else 1.0 / speed
    medium = slowdown * (sent * MEDIUM_SENT + received * MEDIUM_RECEIVED)
    return Forecast(
        medium + slowdown * (sent * NODE_SENT + received * NODE_RECEIVED), len(os.sched_getaffinity(0)), medium
    )


def events(scenario: Scenario, hosts: int) -> float:
    """Return the workload's peak publication rate over all hosts, in events per second."""
    workload = scenario.workload
    rate = hosts / workload.publish_interval if workload.kinds and workload.publish_interval else 0.0
    explicit = (table.source_count(hosts) * table.peak_rate() for table in workload.sources.values())
    log = scenario.logged_publications()
    return rate + sum(explicit) + (len(log) / max(log[-1].time - log[0].time, 1.0) if log else 0.0)


def degree(scenario: Scenario, movement: Movement) -> float:
    """Return the mean number of radio neighbors per host over the run."""
    duration = scenario.run.duration
    reach = propagation_of(scenario.radio, movement, scenario.run.seed, scenario.radio_overrides).reach
    contacts = movement.contacts(float(np.median(reach)), 0.0, duration)
    spans = np.minimum(contacts["down"], duration) - contacts["up"]
    return float(2.0 * spans.sum() / duration / len(movement))


def _slowdown() -> float:
    """Return the slowdown relative to the reference machine; 0 in virtual time."""
    return min(_benchmark() for _ in range(LOOPS)) / REFERENCE


def _benchmark() -> float:
    """Return the CPU seconds of a small dictionary workload."""
    began = time.process_time()
    table: dict[int, tuple[int, str]] = {}
    for k in range(12_000):
        table[k & 255] = (k, str(k))
        table.get(k * 7 & 255)
    return time.process_time() - began
