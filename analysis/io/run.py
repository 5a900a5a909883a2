"""A run directory, on disk or on S3: its scenario, its manifest and its record files.

The scenario of a run is validated and has every default written out, so it is read as plain TOML.
"""

import json
import math
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Any, NamedTuple

from roamcast import toml_file
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.filesystem import AnyPath, PathLike, as_path
from roamcast.migrations.formats import NewerFormatError
from roamcast.migrations.runs import RunUpgrade

CLEAN_OUTCOMES = ("complete", "interrupted")  # after which a run has all its records
SUMMARY_FILE = "summary.json"  # in the run directory
REPORT_FILE = "report.html"
_RECORD_FILE = re.compile(r"(0|[1-9][0-9]*)\.jsonl")


class MeasurementConfig(NamedTuple):
    """The settings that decide which events count, and how. Times are in s."""

    window: tuple[float, float]
    grace: float
    deadline: float
    radio_known: bool
    mesh_routing: bool
    retransmits: bool
    clocks: Mapping[int, float] = {}  # see Run.clocks
    ended: float = math.inf
    unmeasured: Collection[str] = ()  # see Run.unmeasured

    def due(self, since: float) -> float:
        """Return the time by which an event has to arrive: one deadline after `since`, or at the end of the run."""
        return min(since + self.deadline, self.ended)

    def max_clock_offset(self, first: int, second: int) -> float | None:
        """Return the largest possible offset between two hosts' clocks, or None if they share a clock."""
        if not self.clocks or first == second:
            return None
        return self.clocks.get(first, math.inf) + self.clocks.get(second, math.inf)

    @property
    def clock_error(self) -> float:
        """The largest possible offset between any two clocks whose errors have a bound. NaN without real devices."""
        errors = sorted(error for error in self.clocks.values() if error < math.inf)
        return sum(errors[-2:]) if len(errors) > 1 else math.nan


@dataclass(frozen=True)
class Run:
    """The description of one run. Times are in s since its start."""

    path: AnyPath
    name: str
    world: str
    seed: int
    duration: float  # as planned
    ended: float  # NaN for a killed run, until `with_end`
    warm_up: float
    grace: float
    deadline: float
    window: tuple[float, float]  # events published in this interval count
    hosts: dict[int, str]  # names by id
    area: tuple[float, float] | None  # width and height in m, if the area begins at the origin
    scenario: dict[str, Any] = field(repr=False)
    manifest: dict[str, Any] = field(repr=False)  # empty if missing or unreadable
    logs: tuple[AnyPath, ...] = ()  # the record files of the hosts, then the world's
    missing_hosts: tuple[int, ...] = ()  # hosts whose record file is missing
    has_world_records: bool = False
    upgrade: RunUpgrade = RunUpgrade()  # for its other files; `scenario` has had it

    @property
    def tables(self) -> AnyPath:
        """The folder of the run's own warehouse."""
        return self.path / "tables"

    @property
    def contacts_only(self) -> bool:
        """Whether hosts followed a contact trace or a link table, and had no positions."""
        return self.world != "field" and (self.links_only or self._setting("mobility", "format") == "contacts")

    @property
    def links_only(self) -> bool:
        """Whether the scenario's network consists of a link table alone."""
        return bool(self._setting("mobility", "model") == "none")

    def per_host(self, key: str) -> dict[int, Any]:
        """Return the value of `key` for each host that has one in its group or, with precedence, in [hosts.N]."""
        tables = [(host, group) for group in self.scenario.get("groups", {}).values() for host in group["hosts"]]
        tables += [(int(host), table) for host, table in self.scenario.get("hosts", {}).items() if host.isdecimal()]
        return {host: table[key] for host, table in tables if key in table}

    @property
    def placed_hosts(self) -> set[int]:
        """The hosts that have a fixed position or a group's model instead of following [mobility]."""
        return {host for key in ("position", "location", "mobility") for host in self.per_host(key)}

    @property
    def measurement(self) -> MeasurementConfig:
        """The settings that the delivery analysis needs."""
        return MeasurementConfig(
            self.window,
            self.grace,
            self.deadline,
            self.radio_known,
            self.mesh_routing,
            self.retransmits,
            self.clocks,
            self.duration,
            self.unmeasured,
        )

    @property
    def is_imported(self) -> bool:
        """Whether the records were made from the logs or captures of another system."""
        return "imported" in self.manifest

    @property
    def unmeasured(self) -> frozenset[str]:
        """What the files of an imported run do not tell, such as "uptime" (metrics/imported.py)."""
        return frozenset(self.manifest.get("imported", {}).get("unmeasured", ()))

    @property
    def clocks(self) -> dict[int, float]:
        """Each host's largest clock error over its incarnations, inf if unknown. Empty without real devices."""
        errors: dict[int, float] = {}
        for clock in self.manifest.get("clocks", ()):
            is_bounded = clock.get("error") is not None and clock.get("method") != "one way"
            errors[clock["node"]] = max(errors.get(clock["node"], 0.0), clock["error"] if is_bounded else math.inf)
        return errors

    @property
    def radio_known(self) -> bool:
        """Whether the world recorded which radio links existed."""
        return self.has_world_records and self.links_unknown is None

    @property
    def links_observed(self) -> bool:
        """Whether the radio links are contacts that real nodes observed, instead of a world's ground truth."""
        return self.radio_known and self.world == "field"

    @property
    def links_unknown(self) -> str | None:
        """The reason why the radio links of a user's Mininet-WiFi network or of an import are unknown, or None."""
        if "links" in self.unmeasured:
            return "the import had no contacts, and no movement with a range"
        if "mininet" not in self.scenario or self.is_imported:
            return None
        if not (links := self.manifest.get("fidelity", {}).get("links")):
            return "the run ended before they were checked"
        return None if links.get("known") else str(links.get("reason"))

    @property
    def middleware(self) -> str | None:
        """The system that ran in place of Roamcast's nodes, if any."""
        return str(self._setting("middleware", "system", "")) or None

    @property
    def mesh_routing(self) -> bool:
        """Whether the hosts keep no tree."""
        return bool(self.middleware or self._setting("node", "tree") == "none")

    @property
    def retransmits(self) -> bool:
        """Whether events are sent over tree links until they are acknowledged."""
        return bool(self._setting("node", "retransmission", True))

    @property
    def order(self) -> str | None:
        """The ordering guarantee: "fifo", "causal" or None."""
        order = self._setting("node", "order")
        return order if order in ("fifo", "causal") and not self.middleware else None

    @property
    def node(self) -> dict[str, Any]:
        """The table [node], in which a plug-in has the name of the built-in part that it extends."""
        parts = self.manifest.get("parts", ())
        bases = {part["key"].removeprefix("node."): part["base"] for part in parts if "base" in part}
        return {**self.scenario.get("node", {}), **bases}

    @property
    def exchanges(self) -> bool:
        """Whether nodes replace working tree links on purpose."""
        by_plugin = any(part.get("exchanges") for part in self.manifest.get("parts", ()))
        return by_plugin or self.node.get("make_before_break") == "on" or self.node.get("optimize", "none") != "none"

    @property
    def roaming(self) -> tuple[int, ...]:
        """The hosts that are roaming clients instead of brokers."""
        return tuple(self.manifest.get("roaming") or self._setting("workload", "roam", ()))

    @property
    def hands_off(self) -> bool:
        """Whether a roaming client's new broker fetches its buffer from the former one."""
        return bool(self._setting("node", "handoff", True))

    @property
    def epoch(self) -> float | None:
        """The Unix time of the run's time 0, or None without a manifest."""
        if (epoch := self.manifest.get("epoch")) is not None:
            return float(epoch)
        started = self.manifest.get("started")
        return datetime.fromisoformat(started).timestamp() if started else None

    @property
    def ended_cleanly(self) -> bool:
        """Whether the run shut down normally, and so wrote all its records."""
        return self.manifest.get("outcome") in CLEAN_OUTCOMES

    @property
    def invalid_because(self) -> list[str]:
        """The reasons why the numbers reflect the machine instead of the scenario. Empty for a valid run."""
        return list(self.manifest.get("fidelity", {}).get("invalid_because") or ())

    def _setting(self, section: str, key: str, default: object = None) -> Any:
        return self.scenario.get(section, {}).get(key, default)


def read(location: PathLike) -> Run:
    """Return the run in a folder or at an `s3://` URI, without reading its records. Raises AnalysisError."""
    path = as_path(location)
    try:
        manifest = _read_manifest(path)
        upgrade = RunUpgrade.of(manifest, path)
        if not (path / "scenario.toml").is_file():
            raise AnalysisError(f"{path}: {_explain_missing_scenario(path)}")
        text = toml_file.decode((path / "scenario.toml").read_bytes())
        scenario = upgrade.scenario(toml_file.parse(text))
        run = replace(_parse(path, scenario, manifest), upgrade=upgrade)
        if run.world == "field" and not run.manifest.get("clocks"):
            raise AnalysisError(
                f"{path / 'manifest.json'}: says nothing about clocks, and every field node writes its "
                f"records by its own clock; align them: `roamcast fleet collect {path / 'nodes'}`"
            )
        return _with_record_files(run)
    except NewerFormatError as error:
        raise AnalysisError(str(error)) from None
    except OSError as error:
        raise AnalysisError(f"{error.filename or path}: cannot be read: {error.strerror}") from None
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        reason = f"it has no {error}" if isinstance(error, KeyError) else error
        raise AnalysisError(
            f"{path / 'scenario.toml'}: not in the form that `roamcast run` writes ({reason}); "
            "give a run directory that it wrote"
        ) from None


def with_end(run: Run, last: float) -> Run:
    """Return the run with a known end. A killed run ended with its last record, at `last` s.

    If the run was cut short, the window shrinks to the events whose deadline is before the end.
    """
    ended = min(run.duration, last if math.isnan(run.ended) else run.ended)
    start, stop = run.window
    if ended < run.duration:
        stop = min(stop, ended - run.deadline)
    stop = round(stop, 9)  # 10.6 - 0.3 < 10.3
    return replace(run, ended=ended, window=(start, max(start, stop)))


def _explain_missing_scenario(path: AnyPath) -> str:
    hint = "give a run directory, as `roamcast run` or `roamcast fleet collect` writes it"
    if not path.exists():
        return f"no such folder; {hint}"
    for parent in (path.parent, path.parent.parent):
        if (parent / "scenario.toml").is_file() and (parent / "nodes").is_dir():
            return f"part of a run directory; give the whole one: {parent}"
    if not path.is_dir():
        return f"not a folder; {hint}"
    if any(path.glob("*.jsonl")):
        hint = f"`roamcast fleet collect {path}` makes one from these records"
    return f"not a run directory, it has no scenario.toml; {hint}"


def _read_manifest(path: AnyPath) -> dict[str, Any]:
    try:
        manifest = json.loads((path / "manifest.json").read_bytes())
    except FileNotFoundError, NotADirectoryError, ValueError:
        return {}
    if not isinstance(manifest, dict):
        return {}
    return manifest | {"fidelity": manifest.get("fidelity") or {}}


def _parse(path: AnyPath, scenario: dict[str, Any], manifest: dict[str, Any]) -> Run:
    settings = scenario["run"]
    hosts = scenario.get("hosts", {})

    def seconds(key: str, value: object) -> float:
        if not isinstance(value, int | float) or not 0 <= value < math.inf:
            raise ValueError(f"run.{key}: found {value!r}, expected a number of seconds")
        return float(value)

    duration = seconds("duration", settings["duration"])
    warm_up = seconds("warm_up", settings.get("warm_up", 0.0))
    deadline = seconds("deadline", settings.get("deadline", 10.0))
    start, stop = map(float, settings.get("window") or (warm_up, duration - deadline))
    if not start <= stop:
        raise ValueError(f"run.window is {start:g} to {stop:g}")
    ended = None if manifest.get("outcome", "running") in ("running", "killed") else manifest.get("ended")
    area = scenario.get("mobility", {}).get("area")
    return Run(
        path=path,
        name=str(settings.get("name", path.name)),
        world=str(settings.get("world", "sim")),
        seed=int(settings.get("seed", 0)),
        duration=duration,
        ended=float(ended) if isinstance(ended, int | float) else math.nan,
        warm_up=warm_up,
        grace=seconds("grace", settings.get("grace", 5.0)),
        deadline=deadline,
        window=(start, stop),
        hosts=dict(enumerate(map(str, hosts.get("names") or range(hosts.get("count", 0))))),
        area=(float(area[0]), float(area[1])) if area and len(area) in (2, 3) else None,
        scenario=scenario,
        manifest=manifest,
    )


def _with_record_files(run: Run) -> Run:
    folder = run.path / "nodes"
    world = run.path / "world.jsonl"
    names = [file.name for file in folder.iterdir()] if folder.is_dir() else []
    recorded = {int(match[1]) for name in names if (match := _RECORD_FILE.fullmatch(name))}
    hosts = run.hosts
    if run.world == "field":  # testers choose their ids freely
        given = run.manifest.get("names", {})
        known = recorded.union(run.manifest.get("nodes", ()))
        hosts = {host: given.get(str(host), str(host)) for host in sorted(known)}
    logs = [folder / f"{host}.jsonl" for host in hosts if host in recorded]
    has_world = world.is_file()
    return replace(
        run,
        hosts=hosts,
        logs=(*logs, world) if has_world else tuple(logs),
        missing_hosts=tuple(sorted(hosts.keys() - recorded.union(run.manifest.get("never_up", ())))),
        has_world_records=has_world and world.stat().st_size > 0,
    )
