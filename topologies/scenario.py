"""Reads, completes and writes scenarios: one TOML file says what happens, where and when.

Units are always s, m, m/s, dBm and bit/s. Everything is checked before anything starts. `to_toml` writes
every default, so that a run can be repeated from its own output.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Annotated, Any

import tomli_w
from pydantic import Field, PrivateAttr, TypeAdapter, ValidationError

from roamcast import mobility
from roamcast.mobility import Movement
from roamcast.mobility.models import RandomWaypoint
from roamcast.node.schema import config, secret
from roamcast.topologies import defaults, loader, publications
from roamcast.topologies.churn import Churn, Spans, churn, late_starters
from roamcast.topologies.errors import ScenarioError, from_validation, line
from roamcast.topologies.groups import combine, followers, inherit_area, subtables
from roamcast.topologies.hosts import Naming
from roamcast.topologies.schema.base import Section
from roamcast.topologies.schema.faults import Fault, Faults, HostFault, LinkFault
from roamcast.topologies.schema.groups import Group
from roamcast.topologies.schema.mininet import Mininet
from roamcast.topologies.schema.mobility import Mobility, Outside, Static, Trace, reader_options
from roamcast.topologies.schema.netns import Fidelity, Netns
from roamcast.topologies.schema.node import Node
from roamcast.topologies.schema.obstacles import Obstacles
from roamcast.topologies.schema.radio import LogDistanceRadio, Radio, RadioLink, UnitDiskRadio
from roamcast.topologies.schema.run import Hosts, Run
from roamcast.topologies.schema.workload import Publish, Subscribe, Workload
from roamcast.topologies.spelling import Spelling
from roamcast.topologies.validation import scenario as check

__all__ = [
    "Fault",
    "Fidelity",
    "HostFault",
    "Hosts",
    "LinkFault",
    "LogDistanceRadio",
    "Mobility",
    "Netns",
    "Node",
    "Publish",
    "Radio",
    "RadioLink",
    "RandomWaypoint",
    "Run",
    "Scenario",
    "ScenarioError",
    "Static",
    "Subscribe",
    "Trace",
    "UnitDiskRadio",
    "Workload",
    "build",
    "load",
]


MOST_ERRORS, MOST_ROWS = 10_000, 1000  # findings of the schema that are looked at; rows of a list, where there are more


class Scenario(Section):
    """A complete scenario. Everywhere in it, hosts are ids 0 .. count - 1."""

    run: Run = Field(description="the table [run]")
    hosts: Hosts = Field(description="the table [hosts]")
    mobility: Mobility = Field(description="the table [mobility]")
    groups: dict[str, Group] = Field(default_factory=dict, description="the tables [groups.NAME]")
    radio: Radio = Field(default_factory=UnitDiskRadio, description="the table [radio]")
    node: Node = Field(default_factory=Node, description="the table [node]")
    workload: Workload = Field(description="the table [workload]")
    netns: Netns = Field(default_factory=Netns, description="the table [netns]")
    mininet: Mininet | None = Field(None, description="the table [mininet]")
    faults: Faults = Field((), description="the tables [[faults]]")
    parts: dict[str, str] = Field(
        {}, description="the table [parts]: SHA-256 of parts of the node from outside the checkout, by name"
    )
    _inherited: tuple[str, ...] = PrivateAttr(())

    def __eq__(self, other: object) -> bool:
        """Compare the keys only, whichever files they came from."""
        return isinstance(other, Scenario) and dict(self) == dict(other)

    @property
    def inherited(self) -> tuple[str, ...]:
        """The keys of the base scenario's lists of tables that this scenario replaces."""
        return self._inherited

    @property
    def names(self) -> list[str]:
        """The hosts' names by id; hosts without names have their id as text."""
        return list(self.hosts.names or map(str, range(self.hosts.count or 0)))

    @property
    def naming(self) -> Naming:
        """The names and ids by which people may refer to hosts of this scenario."""
        return Naming(self.hosts.names, len(self.names), self.hosts.numbers)

    @property
    def brokers(self) -> list[int]:
        """The ids of the hosts that are not roaming clients."""
        return sorted(set(range(len(self.names))) - set(self.workload.roam))

    @property
    def expected_events(self) -> float:
        """The mean number of events in a run, without those of workload.log."""
        return self.workload.expected_events(len(self.names), self.run.duration)

    @property
    def has_external_programs(self) -> bool:
        """Whether commands, real devices or a Mininet script may subscribe and publish besides the workload."""
        per_host = any(host.command or host.interface for host in self.hosts.each.values())
        return bool(self.mininet or self.hosts.command or per_host)

    @property
    def spelled_out(self) -> bool:
        """Whether its file lists the defaults too, as a run directory's does. Then nobody need have chosen a value."""
        return config.spells_out(self.node.model_fields_set)

    @property
    def obstacles(self) -> Obstacles | None:
        """The table [radio.obstacles], if there is one."""
        return self.radio.obstacles if isinstance(self.radio, LogDistanceRadio) else None

    @property
    def topology(self) -> str | None:
        """The path in mininet.topology, if there is one."""
        return self.mininet.topology if self.mininet else None

    @property
    def followers(self) -> list[int]:
        """The hosts that move according to [mobility]: those without a position or a group's model."""
        return followers(len(self.names), self.hosts, self.groups)

    @property
    def radio_overrides(self) -> dict[int, float]:
        """The range (m, for unit_disk) or transmit power (dBm, for log_distance) of the hosts that have their own."""
        key = "range" if isinstance(self.radio, UnitDiskRadio) else "tx_power"
        values = [(host, getattr(group, key)) for group in self.groups.values() for host in group.hosts]
        values += [(int(host), getattr(table, key)) for host, table in self.hosts.each.items()]
        return {host: value for host, value in values if value is not None}

    def trace(self) -> Movement | None:
        """The whole trace that hosts follow, with all its hosts; None without a trace. Raises mobility.TraceError."""
        return _trace_of(self.mobility.model_dump()) if isinstance(self.mobility, Trace) else None

    def units(self) -> str | None:
        """A sentence on the units that are assumed for the trace, if any. Raises mobility.TraceError."""
        if not isinstance(self.mobility, Trace) or not (units := _trace_of(self.mobility.model_dump()).units):
            return None
        return f"in {Path(self.mobility.trace).name}, {units}"

    def movement(self) -> Movement:
        """Where the hosts of this run are from 0 to its duration, from a model, places or a trace.

        A BonnMotion copy of the movement reads back as the same movement, bit by bit. Raises mobility.TraceError.
        """
        return combine(self.base_movement(), self.names, self.hosts, self.groups, self.run.seed)

    def base_movement(self) -> Movement:
        """Return the movement of [mobility] alone, without fixed hosts and groups. Raises mobility.TraceError."""
        table, count, duration = self.mobility, max(self.followers, default=0) + 1, self.run.duration
        if isinstance(table, Trace):
            return _trace_of(table.model_dump()).first(count).window(table.start, duration)
        if isinstance(table, Outside):
            return table.moved(count, duration, self.run.seed).window(0.0, duration)
        if isinstance(table, Static):
            paths = [mobility.Trajectory.fixed(position) for position in table.positions]
            return Movement([str(host) for host in range(len(paths))], paths, duration)
        return table.movement(count, duration, self.run.seed)

    def downtime(self) -> Spans:
        """Return the periods in which hosts are absent or stopped by a fault. Raises mobility.TraceError."""
        if isinstance(self.mobility, Trace | Outside):
            return churn(self.faults, self.movement()).down()
        # Hosts of built-in models are always present, so their movement need not be computed.
        return Churn(late_starters(self.faults), [], [f for f in self.faults if isinstance(f, HostFault)]).down()

    def logged_publications(self) -> Sequence[publications.Publication]:
        """Return the rows of workload.log, sorted by time. Raises publications.LogError."""
        return () if self.workload.log is None else publications.read(Path(self.workload.log), self.naming)

    def to_toml(
        self,
        trace: str | None = None,
        log: str | None = None,
        footprints: str | None = None,
        topology: str | None = None,
    ) -> str:
        """The scenario with all its defaults, as TOML; loading it gives an equal scenario, but for the secret.

        It has the SHA-256 of parts from outside the checkout, so that only the same text runs again. `trace`: path of a
        copy of `movement()`, relative to where the text will be; a scenario that follows a trace, or has a
        model from outside, then names this copy instead. `log`: of a copy of workload.log, likewise.
        `footprints`: of a copy of radio.obstacles.file, and `topology`: of mininet.topology, likewise.
        """
        tables = self.model_dump(mode="json", by_alias=True, exclude_none=True)
        tables["hosts"].update(tables["hosts"].pop("each"))
        if isinstance(self.mobility, Outside):  # JSON has no dates
            tables["mobility"]["parameters"] = self.mobility.parameters
        tables["node"]["secret"] = secret.stored(self.node.secret)
        tables["parts"] = {part.name: part.sha256 for part in config.from_outside(tables["node"]).values()}
        for optional in ("parts", "groups"):
            if not tables[optional]:
                del tables[optional]
        if trace is not None and (isinstance(self.mobility, Trace | Outside) or self.mininet and self.mininet.attached):
            tables["mobility"] = {"trace": trace, "start": 0.0, **_options_of_copy(self.movement())}
        if log is not None and self.workload.log is not None:
            tables["workload"]["log"] = log
        if topology is not None and self.topology is not None:
            tables["mininet"]["topology"] = topology
        if footprints is not None and self.obstacles is not None:  # the copy of the movement is in meters
            tables["radio"]["obstacles"] |= {
                "file": footprints,
                "origin": self.obstacles.origin or self.movement().origin,
            }
        return tomli_w.dumps(tables)


def _options_of_copy(movement: Movement) -> dict[str, object]:
    """How to read a run directory's copy of a movement: it is what hosts did, however fast or late."""
    if movement.links is not None:
        return {"format": "contacts", "time_zero": "file"}
    origin = {} if movement.origin is None else {"origin": list(movement.origin)}
    return {"format": "bonnmotion", "teleports": "line", **origin}


def load(path: str | Path, overrides: Mapping[str, Any] = {}) -> Scenario:
    """Read, complete and check a scenario, with what it extends (`base`).

    overrides: values that replace the file's, under dotted keys ("run.seed": 3) or as tables.
    Raises ScenarioError with every problem found, one line each: file, key, finding, cure.
    """
    path = Path(path)
    return extend(path, loader.layers(path), overrides)


def extend(
    path: Path, below: Sequence[tuple[Path, loader.Tables]], values: Mapping[str, Any], source: str = "override"
) -> Scenario:
    """The scenario of `file.layers` with other values on top, whose paths are relative to `path`. `source` names them
    in errors. Raises ScenarioError, as `load` does."""
    layers = [(path, loader.layer(values, loader.whole(below), source)), *below]
    try:
        scenario = build(loader.whole(layers), path)
    except ScenarioError as error:
        raise loader.blamed(error, layers) from None
    scenario._inherited = loader.replaced_lists(below)
    return scenario


def build(tables: dict[str, Any], path: Path = Path("scenario"), notes: Sequence[str] = ()) -> Scenario:
    """Complete and check a scenario given as tables; errors name `path`, and traces are relative to it.

    `notes`: `Scenario.inherited` of the scenario that the tables spell out. Raises ScenarioError, as `load` does.
    """
    problems, broken = defaults.defaults(path, tables, _trace_of)
    spelling = Spelling(tables["mobility"])
    if spelling.conflicts:
        problems += [line(path, *conflict) for conflict in spelling.conflicts]
        broken.add("mobility")
    for name, group in subtables(tables.get("groups")).items():
        conflicts = Spelling(group.get("mobility")).conflicts
        problems += [line(path, f"groups.{name}.{key}", found, hint) for key, found, hint in conflicts]
    inherit_area(tables.get("groups"), tables["mobility"])
    more = 0
    try:
        scenario = Scenario.model_validate(tables)
    except ValidationError as error:
        told, invalid, more = from_validation(path, _fewer(error, tables), Scenario)
        problems, broken = told + problems, broken | invalid
        scenario = _sound_part(tables, broken)
    problems += check.problems(path, scenario, lambda: _trace_of(tables["mobility"]), broken)
    if problems := problems or check.obstacles(path, scenario):
        raise ScenarioError(map(spelling.as_written, problems), more)
    scenario._inherited = tuple(notes)
    return scenario


def _fewer(error: ValidationError, tables: dict[str, Any]) -> ValidationError:
    """The same findings, of the first rows of long lists where there are very many: each takes a kilobyte once it is
    looked at."""
    if error.error_count() <= MOST_ERRORS:
        return error

    def shortened(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: shortened(item) for key, item in value.items()}
        return [shortened(item) for item in value[:MOST_ROWS]] if isinstance(value, list) else value

    try:
        Scenario.model_validate(shortened(tables))
    except ValidationError as shorter:
        return shorter
    return error  # the wrong ones come later


def _sound_part(tables: Mapping[str, Any], broken: set[str]) -> Scenario:
    """A scenario that lacks its broken tables, for checks of the others."""
    sound = {}
    for name, field in Scenario.model_fields.items():
        if name in broken:
            continue
        if name in tables:
            kind: Any = Annotated[(field.annotation, *field.metadata)] if field.metadata else field.annotation
            sound[name] = TypeAdapter(kind).validate_python(tables[name])
        else:
            sound[name] = field.get_default(call_default_factory=True)
    return Scenario.model_construct(**sound)


def _trace_of(motion: Mapping[str, Any]) -> mobility.Movement:
    options = tuple(sorted(reader_options(motion).items()))
    return _read_trace(motion["trace"], motion["format"], options, _stamp(motion["trace"]))


def _stamp(trace: str) -> tuple[object, ...] | None:
    """What changes when one of its files does, so that a trace is read once and not served stale."""
    try:
        return tuple((path, path.stat().st_mtime_ns, path.stat().st_size) for path in mobility.files_of(Path(trace)))
    except (OSError, ValueError, mobility.TraceError):  # the reader reports it
        return None


@lru_cache(maxsize=4)
def _read_trace(trace: str, format: str, options: tuple[tuple[str, object], ...], stamp: object) -> mobility.Movement:
    return mobility.read(trace, format, **dict(options))
