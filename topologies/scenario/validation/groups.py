"""Checks of [groups.NAME], and of the position and radio keys of [hosts.N]."""

from collections.abc import Iterator

from roamcast.mobility import Movement
from roamcast.mobility.models import ParameterError
from roamcast.node.schema.key import alternatives
from roamcast.topologies.scenario.errors import Finding, show
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.mobility import Static, Trace
from roamcast.topologies.scenario.schema.worlds import OWN_LINKS
from roamcast.topologies.scenario.validation.mobility import check_group_trace

RADIO_KEYS = ("range", "tx_power")


def check_groups(scenario: Scenario) -> Iterator[Finding]:
    """Check the members and the mobility model of each group."""
    count = len(scenario.names)
    membership = dict[int, str]()
    for name, group in scenario.groups.items():
        key = f"groups.{name}"
        size = len(group.hosts)
        if not size:
            yield key, "no members", "add hosts = [...] for existing hosts, or count for new ones"
        elif group.count not in (None, size):
            yield f"{key}.count", f"{group.count} together with {size} hosts", "give either count or hosts"
        for host in group.hosts:
            if host >= count:
                yield f"{key}.hosts", f"host {host}", f"expected an id from 0 to {count - 1}"
            elif host in membership:
                found = f"host {scenario.names[host]}, which is already in {membership[host]}"
                yield f"{key}.hosts", found, "list each host once, in one group"
            membership[host] = key
        if isinstance(group.mobility, Static):
            if (positions := len(group.mobility.positions)) != size:
                yield f"{key}.mobility.positions", f"{positions} for {size} hosts", "expected one per host"
        elif isinstance(group.mobility, Trace):
            yield from check_group_trace(scenario, f"{key}.mobility", group.mobility, size)
        elif group.mobility:
            try:
                group.mobility.check(size, scenario.run.duration)
            except ParameterError as error:
                yield f"{key}.mobility.{error.key}", error.found, error.hint


def check_group_name(key: str, name: str, scenario: Scenario) -> Iterator[Finding]:
    """Check that a group of this name exists."""
    if name not in scenario.groups:
        hint = f"expected {alternatives(scenario.groups)}" if scenario.groups else "define it in [groups.NAME]"
        yield key, f"{show(name)}, which is not a group", hint


def check_overrides(scenario: Scenario, source: Movement | None) -> Iterator[Finding]:
    """Check that the radio, the world and the trace or plug-in (`source`) support the per-host settings."""
    tables = {f"hosts.{scenario.names[int(host)]}": dict(table) for host, table in scenario.hosts.each.items()}
    tables |= {f"groups.{name}": dict(group) for name, group in scenario.groups.items()}
    for name, table in tables.items():
        for setting in ("position", "location", "mobility", *RADIO_KEYS):
            if table.get(setting) is None:
                continue
            key = f"{name}.{setting}"
            uses_power = setting == "tx_power" and scenario.radio.model != "unit_disk"  # for a table of path losses
            if source is not None and source.links is not None and not uses_power:
                yield key, "a contact trace or graph, which has no positions", "leave it out, and edit the links"
            elif setting in RADIO_KEYS and scenario.mininet and scenario.mininet.script:
                yield key, f"a setting {OWN_LINKS}", "leave out one of the two"
            elif scenario.mininet and scenario.mininet.attached:
                yield key, "a scenario for attach, whose script places the stations", "leave it out"
            elif setting == "tx_power" and scenario.radio.model == "unit_disk":
                yield key, 'radio.model = "unit_disk"', 'use range, or radio.model = "log_distance"'
            elif setting == "tx_power" and table["range"]:
                yield key, "a range as well, which sets the power", "give one of the two"
            elif setting == "location" and table["position"]:
                yield key, "a position as well", "give one of the two"
            elif setting == "location" and (source is None or source.origin is None):
                yield key, "degrees, but the movement has no origin", "use position = [x, y], in m"
