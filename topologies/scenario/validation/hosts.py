"""Checks of [hosts], and of references to hosts."""

from collections import Counter
from collections.abc import Iterator, Sequence

from roamcast.topologies.scenario.errors import Finding, show
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.run import Hosts, HostSettings


def check(scenario: Scenario) -> Iterator[Finding]:
    """Check the number, names and programs of the hosts."""
    hosts = scenario.hosts
    if hosts.count is None and hosts.names is None:
        yield "hosts.count", "nothing", "add it (how many hosts), or hosts.names"
    if hosts.count is not None and hosts.names is not None:
        yield "hosts.count", f"{hosts.count} together with {len(hosts.names)} names", "leave hosts.count out"
    if hosts.names is not None and len(set(hosts.names)) < len(hosts.names):
        yield "hosts.names", f"{show(first_duplicate(hosts.names))} twice", "expected names that differ"
    for key in hosts.each:
        yield from check_id(f"hosts.{key}", int(key), len(scenario.names))
    if scenario.run.world == "sim":
        tables: list[tuple[str, Hosts | HostSettings]] = [
            ("hosts", hosts),
            *((f"hosts.{key}", settings) for key, settings in hosts.each.items()),
        ]
        for key, table in tables:
            if table.command is not None or table.node is False:
                found = "command" if table.command is not None else "node"
                yield f"{key}.{found}", 'a setting for world "sim", which runs our node only', 'use run.world = "netns"'
    yield from _check_devices(scenario)


def _check_devices(scenario: Scenario) -> Iterator[Finding]:
    """Check the hosts that are real devices behind interfaces of this machine."""
    ports = {key: table for key, table in scenario.hosts.each.items() if table.interface is not None}
    for key, table in ports.items():
        if scenario.run.world == "sim" and table.ssh is None:
            found = 'a device whose programs world "sim" cannot simulate'
            yield f"hosts.{key}.interface", found, 'use run.world = "netns", or give `ssh`'
        if table.command:
            yield f"hosts.{key}.command", "a program for a host that is a real device", "leave it out"
        if table.node and table.ssh is None:
            yield f"hosts.{key}.node", "a program for a host that is a real device", "leave it out, or give `ssh`"
        if scenario.netns.neighbors == "permanent":
            found = '"permanent", but the address of a real device is not known'
            yield "netns.neighbors", f"{found} (hosts.{key}.interface)", 'use "frames"'
    duplicates = [name for name, count in Counter(table.interface for table in ports.values()).items() if count > 1]
    for interface in duplicates:
        yield "hosts", f"interface {show(interface)} for two hosts", "expected one interface per host"
    yield from _check_started_devices(scenario)


def _check_started_devices(scenario: Scenario) -> Iterator[Finding]:
    """Check the real devices that the run starts over SSH."""
    tables = {int(key): table for key, table in scenario.hosts.each.items() if table.ssh is not None}
    for host, table in tables.items():
        device = f"{scenario.naming.describe(host)}, a real device that runs Roamcast's node"
        if table.interface is None:
            yield f"hosts.{host}.interface", "nothing beside `ssh`", "add the local interface that leads to the device"
        if table.node is False:
            yield f"hosts.{host}.node", f"false for {device}", "leave out `node` or `ssh`"
        if scenario.middleware is not None:
            yield "middleware", f"this table with {device}", "leave out one of the two"
    names = Counter(table.ssh for table in tables.values())
    for name in (name for name, count in names.items() if count > 1):
        yield "hosts", f"ssh {show(name)} for two hosts", "expected one device per host"


def check_id(key: str, host: int, count: int) -> Iterator[Finding]:
    """Check that an id belongs to one of `count` hosts."""
    if host >= count:
        yield key, f"host {host}", f"expected an id from 0 to {count - 1}"


def first_duplicate[T](values: Sequence[T]) -> T:
    """Return the first value that occurs more than once. There must be one."""
    counts = Counter(values)
    return next(value for value in values if counts[value] > 1)
