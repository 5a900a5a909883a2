"""Checks of [imported]. Its files are read only when the run is made."""

import os
from collections.abc import Iterator

from roamcast.topologies.scenario.errors import Finding, show
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.faults import Corruption, Outage
from roamcast.topologies.scenario.schema.imported import FILE_KEYS, Imported


def check(scenario: Scenario) -> Iterator[Finding]:
    """Check the files, and refuse what only a run of our nodes can do."""
    if scenario.imported is None:
        return
    yield from check_files(scenario.imported)
    if scenario.run.world != "sim":
        yield "run.world", f"{show(scenario.run.world)} with [imported], which runs nothing", 'use "sim"'
    for index, fault in enumerate(scenario.faults):
        if isinstance(fault, Corruption) or (isinstance(fault, Outage) and fault.root):
            yield f"faults[{index}]", "a fault of Roamcast's nodes with [imported]", "leave it out"


def check_files(imported: Imported) -> Iterator[Finding]:
    """Check that the files exist, and make one experiment."""
    for key in ("publications", "receptions"):
        if imported.captures and getattr(imported, key):
            yield f"imported.{key}", "captures as well", "give either the two tables or the captures"
        elif not imported.captures and not getattr(imported, key):
            yield f"imported.{key}", "nothing", "give the tables of publications and receptions, or captures"
    if imported.subscriptions and imported.subscribers:
        yield "imported.subscribers", "subscriptions as well", "give one of the two"
    for key in FILE_KEYS:
        if (name := getattr(imported, key)) and not os.path.exists(name):
            yield f"imported.{key}", f"{show(name)}, which does not exist", "check the path"
