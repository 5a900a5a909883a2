"""Checks of [node], and of the node settings of single hosts and groups."""

from collections.abc import Iterator, Mapping
from typing import Any

from roamcast.node.schema import config, stabilization
from roamcast.topologies.scenario.errors import Finding, show
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.validation.hosts import check_id

_RATES = ("base_rate", "data_rate")
# Besides the keys marked `shared`: those that neighbors or the analysis assume, or that stand for several others.
_NETWORK_WIDE = ("secret", "retransmission", "traffic_interval", "preset", *_RATES)


def check(scenario: Scenario) -> Iterator[Finding]:
    """Check the values of [node], and their agreement with [radio]."""
    node = scenario.node
    radio = scenario.radio
    for key, found, hint in _value_problems(node.model_dump()):
        yield f"node.{key}", found, hint
    for key in ("signatures", "encryption"):
        if getattr(node, key) and not node.secret:
            yield f"node.{key}", "true without a group key", 'set node.secret = "emulated" as well'
    for rate in _RATES:
        if getattr(node, rate) != getattr(radio, rate):
            yield (
                f"node.{rate}",
                f"{getattr(node, rate):g} with radio.{rate} = {getattr(radio, rate):g}",
                f"leave node.{rate} out to use the radio's",
            )


def check_central_broker(scenario: Scenario) -> Iterator[Finding]:
    """Check that the central broker is one of the scenario's brokers."""
    node = scenario.node
    yield from check_id("node.central_broker", node.central_broker, len(scenario.names))
    if node.central_broker in scenario.workload.roam:
        found = f"{scenario.naming.describe(node.central_broker)}, which is a roaming client"
        yield "node.central_broker", found, "choose a host that is not in workload.roam, or leave the key out"


def check_overrides(scenario: Scenario) -> Iterator[Finding]:
    """Check that hosts differ only where they may, and that each host's settings are valid together."""
    common = scenario.node.model_dump()
    if any(_value_problems(common)):  # `check` reports these
        return
    reported = set(stabilization.lease_errors(common))
    tables = scenario.node_tables
    last_table = {host: table for table, (_, hosts) in tables.items() for host in hosts}
    settings = scenario.node_settings(last_table)
    for table, (given, hosts) in tables.items():
        shared = [key for key in given if key in _NETWORK_WIDE or _is_shared(key, given[key], common.get(key))]
        differing = [key for key in shared if given[key] != common[key]]
        for key in differing:
            found = "another key" if key == "secret" else f"{show(given[key])} with node.{key} = {show(common[key])}"
            place = "[radio]" if key in _RATES else "[node]"
            yield f"{table}.{key}", found, f"this setting must be equal on all hosts, so set it only in {place}"
        if differing:
            return  # the values of other tables may depend on this one
        # A member without a table of its own stands for all others; the rest have their turn later.
        for host in [host for host in hosts if table == last_table[host]][:1]:
            for problem in [*_value_problems(settings[host])] or stabilization.lease_errors(settings[host]):
                if problem not in reported:
                    reported.add(problem)
                    yield f"{table}.{problem[0]}", *problem[1:]


def _is_shared(key: str, *values: object) -> bool:
    return key in config.keys() and any(config.is_shared(key, value) for value in values)


def _value_problems(values: Mapping[str, Any]) -> Iterator[Finding]:
    for key, found, hint in config.value_errors(values):
        yield key, found, f"expected {hint}"
    yield from config.conflicts(values)
