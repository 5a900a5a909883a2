"""Checks of the settings that only some worlds support."""

from __future__ import annotations

import os
from collections.abc import Iterator

from roamcast.topologies.errors import Finding, show
from roamcast.topologies.scenario import Scenario
from roamcast.topologies.schema.faults import Corruption, LinkFault
from roamcast.topologies.schema.worlds import MAX_SCRIPT_BYTES, MAX_STATIONS, REDUCED_RANGE_RATE


def check_wmediumd(scenario: Scenario) -> Iterator[Finding]:
    """Refuse radio settings and faults that wmediumd, the medium of Mininet-WiFi, cannot model."""
    if scenario.run.world != "mininet":
        return
    radio = scenario.radio
    alternative = 'run.world = "hwsim", which uses our medium'
    if scenario.obstacles is not None:
        yield (
            "radio.obstacles",
            'obstacles in world "mininet", whose wmediumd does not model them',
            f"use {alternative}",
        )
    elif radio.model != "unit_disk":
        yield (
            "radio.model",
            f'{show(radio.model)} in world "mininet", whose wmediumd has its own model of losses',
            f'use "unit_disk", or {alternative}',
        )
    for key in ("loss", "delay", "links"):
        if found := getattr(radio, key):
            yield (
                f"radio.{key}",
                f'{"some" if key == "links" else f"{found:g}"} in world "mininet", whose wmediumd has none',
                f"use {alternative}",
            )
    if radio.base_rate >= REDUCED_RANGE_RATE and not (scenario.mininet and scenario.mininet.script):
        yield (
            "radio.base_rate",
            f'{radio.base_rate:g} in world "mininet", whose wmediumd does not carry such fast frames up to radio.range',
            f"use at most 6e6, or {alternative}",
        )
    for k, fault in enumerate(scenario.faults):
        if isinstance(fault, LinkFault):
            yield f"faults[{k}].action", f'"{fault.action}" of a link in world "mininet"', f"use {alternative}"


def check_mininet_table(scenario: Scenario) -> Iterator[Finding]:
    """Check the table [mininet] against the world and the hosts."""
    table = scenario.mininet
    path = scenario.topology
    if table is None:
        return
    if scenario.run.world != "mininet":
        yield "mininet", f'this table or its prompt in world "{scenario.run.world}"', 'use the world "mininet"'
    if path is not None:
        if not os.path.isfile(path) or not os.access(path, os.R_OK):
            yield (
                "mininet.topology",
                f"{show(path)}, which is not a readable file",
                "give its path relative to the scenario",
            )
        elif os.path.getsize(path) > MAX_SCRIPT_BYTES:
            yield "mininet.topology", f"a file of more than {MAX_SCRIPT_BYTES >> 20} MiB", "give a Python script"
    if table.attached and (path or table.cli):
        yield "mininet", "topology or cli in a scenario for attach", "leave them out, since the script has the network"
    if len(scenario.names) > MAX_STATIONS:
        yield "hosts", f"{len(scenario.names):,} hosts with [mininet]", f"use at most {MAX_STATIONS}"
    if table.script and scenario.netns.neighbors == "permanent":
        yield "netns.neighbors", '"permanent" in your own network', "call net.staticArp() in the script instead"
    for host, settings in scenario.hosts.each.items():
        if table.script and settings.interface is not None:
            yield f"hosts.{host}.interface", "a real device in your own network", "leave out one of the two"


def check_middleware(scenario: Scenario) -> Iterator[Finding]:
    """Refuse the simulator, and the features that only Roamcast's nodes have, together with [middleware]."""
    if scenario.middleware is None:
        return
    system = show(scenario.middleware.system)
    if scenario.run.world not in ("netns", "hwsim"):
        yield "middleware.system", f'{system} in world "{scenario.run.world}"', 'use the world "netns" or "hwsim"'
    used = {"workload.roam": bool(scenario.workload.roam), "run.journal": scenario.run.journal}
    used |= {f"faults[{k}]": isinstance(fault, Corruption) for k, fault in enumerate(scenario.faults)}
    for source, table in scenario.workload.sources.items():
        used |= {f"{source}.{key}": bool(getattr(table, key, None)) for key in ("lifetime", "retain", "clear")}
    for key in filter(used.get, used):
        yield key, f"a feature of Roamcast's nodes with middleware.system = {system}", "leave it out"
    if scenario.workload.uses_areas:
        yield "workload", f"an area or a radius with middleware.system = {system}", "leave it out"
