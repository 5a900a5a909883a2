"""Applies the defaults that depend on other values, and resolves paths and host names.

This runs before the schema, so the tables may contain anything. Invalid values are left for the schema to report.
"""

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from roamcast import mobility
from roamcast.mobility.io.detect import by_name, side_files
from roamcast.mobility.statistics import run_duration
from roamcast.node.schema import config
from roamcast.node.schema.ieee80211 import default_rates
from roamcast.topologies.scenario import host_references
from roamcast.topologies.scenario.errors import format_problem, one_line, show
from roamcast.topologies.scenario.groups import add_hosts, name_trace_members, names_beside_trace, rows_of, subtables
from roamcast.topologies.scenario.inputs import link_table
from roamcast.topologies.scenario.inputs.error import options_hint
from roamcast.topologies.scenario.schema.imported import FILE_KEYS
from roamcast.topologies.scenario.schema.mobility import kind_of
from roamcast.topologies.scenario.schema.radio import LinksOptions

type Tables = dict[str, Any]
MAX_NUMBER = 1e15  # a TOML integer can be too large to convert to float


def apply(path: Path, tables: Tables, read_trace: Callable[[Tables], mobility.Movement]) -> tuple[list[str], set[str]]:
    """Complete `tables` in place. Return the problems that the schema cannot see, and the names of their tables."""
    run = _table(tables, "run")
    run.setdefault("name", one_line(path.stem)[:64] or "scenario")
    if run.get("world") == "field" and "mobility" in tables:  # a collected walk, which is replayed
        run["world"] = "sim"
    radio = _table(tables, "radio")
    node = _table(tables, "node")
    rates = default_rates(radio.get("standard")) | radio
    for rate in ("base_rate", "data_rate"):
        if rate in rates:
            node.setdefault(rate, rates[rate])
    if "imported" in tables:  # Its traffic is not the generator's, unless the scenario says so.
        tables.setdefault("workload", {"kinds": 0})
    workload = _table(tables, "workload")
    strategy = config.keys()["strategy"].choices.get(str(node.get("strategy")))
    if strategy and "force_beacons" in strategy.keys:
        # The analysis needs no beacons, because the world records the radio links.
        node.setdefault("force_beacons", bool(workload.get("roam") or workload.get("catch_up")))
    parts = (config.keys()[key].choices.get(str(node.get(key))) for key in config.PLUGIN_KEYS)
    if any(part and {"positions", "locations"}.intersection(part.supplies) for part in parts):
        workload.setdefault("positions", True)
    if strategy:
        node.setdefault("tree", config.suitable_trees(strategy.name)[0])
    for name, parameter in config.declared_parameters(node).items():
        _table(node, "parameters").setdefault(name, parameter.default)
    workload.setdefault("kinds", 0 if _is_explicit(workload) else 20)
    workload.setdefault("subscriptions", 0 if workload["kinds"] == 0 else 2)
    _inherit_payload(workload)
    for table, key in (
        (workload, "log"),
        (radio, "links"),
        (radio.get("obstacles"), "file"),
        (tables.get("mininet"), "topology"),
        (tables.get("churn"), "trace"),
        *((tables.get("imported"), key) for key in FILE_KEYS),
    ):
        if isinstance(table, dict) and isinstance(table.get(key), str):
            # The file's reader reports an invalid path.
            with suppress(OSError, RuntimeError, ValueError):
                table[key] = str((path.parent / table[key]).resolve())
    explicit = set(_table(tables, "hosts"))
    problems = _complete_hosts(path, tables, read_trace)
    group_problems = _complete_group_traces(path, tables, read_trace, has_base=not problems)
    _complete_window(run)
    link_problems = _complete_from_links(path, tables)
    add_hosts(_table(tables, "hosts"), tables.get("groups"), explicit)
    broken = {"mobility", "hosts"} if problems else set()  # the hosts may be those of the trace
    if group_problems:
        problems += group_problems
        broken |= {"groups", "hosts"}
    if link_problems:
        problems += link_problems
        broken |= {"radio", "hosts"}
    unknown, unresolved = host_references.resolve(path, tables)
    return problems + unknown, broken | unresolved


def _complete_window(run: Tables) -> None:
    """Measure from the end of the warm-up until one deadline before the end, unless a window is given."""
    duration: Any = run.get("duration")
    warm_up = run.get("warm_up", 0.0)
    deadline = run.get("deadline", 10.0)
    if "window" not in run:
        numbers = all(
            type(value) in (int, float) and abs(value) <= MAX_NUMBER for value in (duration, warm_up, deadline)
        )
        run["window"] = [float(warm_up), float(duration - deadline)] if numbers else [0.0, 0.0]


def _complete_duration(run: Tables, trace: mobility.Movement, start: Any) -> None:
    """Replay the rest of the trace without its tail, unless a duration is given."""
    if "duration" in run or type(start) not in (int, float) or not 0 <= start <= MAX_NUMBER:
        return
    if (duration := run_duration(trace, start)) is not None:
        run["duration"] = duration


def _is_explicit(workload: Tables) -> bool:
    """Return whether [workload] has explicit events or subscriptions, which switch the generator off by default."""
    return workload.get("flows") == {} or any(workload.get(key) for key in ("subscribe", "publish", "flows", "log"))


def _inherit_payload(workload: Tables) -> None:
    """Give workload.payload to the tables without a payload of their own."""
    payload = workload.get("payload")
    for _, table in (*rows_of(workload.get("flows")), *rows_of(workload.get("publish"))):
        if type(payload) is int:
            table.setdefault("payload", payload)


def _table(tables: Tables, name: str) -> Tables:
    """Return the named table, creating it if necessary, or a throwaway table if the value has another type."""
    table = tables.setdefault(name, {})
    return table if isinstance(table, dict) else {}


def _complete_hosts(path: Path, tables: Tables, read_trace: Callable[[dict[str, Any]], mobility.Movement]) -> list[str]:
    """Take the number and names of the hosts from the positions or the trace, unless given. Return any problems."""
    hosts = _table(tables, "hosts")
    table = _table(tables, "mobility")
    host_tables = [key for key, value in hosts.items() if isinstance(value, dict)]
    if host_tables:  # [hosts.N]: the schema knows them as hosts.each
        hosts.setdefault("each", {key: hosts.pop(key) for key in host_tables})  # a stray `each` stays, to be refused
    if isinstance(hosts.get("names"), list) and hosts.get("count") == len(hosts["names"]):
        del hosts["count"]
    given = "count" in hosts or "names" in hosts
    if isinstance(table.get("positions"), list) and not given:
        hosts["count"] = len(table["positions"])
    if not isinstance(table.get("trace"), str):
        return []
    if not given:
        hosts["count"] = 1  # a placeholder, so that an unreadable trace is the only error
    if problem := _resolve_trace(path, table):
        return [problem]
    if not isinstance(table["format"], str) or table["format"] not in mobility.FORMATS:
        return []  # reported by the schema
    try:
        trace = read_trace(table)
    except mobility.TraceError as error:
        return [_trace_problem(path, error)]
    _name_hosts(hosts, trace, len(trace) if not given else hosts.get("count"))
    _choose_radio_model(tables, trace)
    _complete_duration(_table(tables, "run"), trace, table.get("start", 0.0))
    return []


def _complete_group_traces(
    path: Path, tables: Tables, read_trace: Callable[[Tables], mobility.Movement], has_base: bool
) -> list[str]:
    """Take a group's members from its own trace, unless given. Return any problems."""
    problems = []
    base = _table(tables, "mobility")
    hosts = _table(tables, "hosts")
    has_trace = has_base and isinstance(base.get("trace"), str) and str(base["format"]) in mobility.FORMATS
    origin = read_trace(base).origin if has_trace else None
    for name, group in subtables(tables.get("groups")).items():
        table = subtables(group).get("mobility", {})
        key = f"groups.{name}.mobility.trace"
        if not isinstance(table.get("trace"), str):
            continue
        if problem := _resolve_trace(path, table, key):
            problems.append(problem)
            continue
        if str(table["format"]) not in mobility.FORMATS:
            continue  # reported by the schema
        try:
            trace = read_trace(table)
        except mobility.TraceError as error:
            problems.append(_trace_problem(path, error, key))
            continue
        if trace.projected:  # all traces in degrees share one plane
            origin = origin or trace.origin
            table.setdefault("origin", list(origin or ()))
        if tables["mobility"] == {} and not hosts.keys() & {"count", "names"}:
            base["positions"] = [[0.0, 0.0]]  # no host is left to follow [mobility]
        name_trace_members(hosts, name, group, trace.names)
        _complete_duration(_table(tables, "run"), trace, table.get("start", 0.0))
    return problems


def _complete_from_links(path: Path, tables: Tables) -> list[str]:
    """Let the file radio.links stand in for a missing [mobility] and [hosts]. Return any problems."""
    file = _table(tables, "radio").get("links")
    if not isinstance(file, str):
        return []
    hosts = _table(tables, "hosts")
    if tables["mobility"] == {}:
        tables["mobility"]["model"] = "none"
    names_hosts = kind_of(tables["mobility"]) == "none" and not hosts.keys() & {"count", "names"}
    options = None
    with suppress(ValidationError):  # the schema reports it
        options = LinksOptions.model_validate(tables["radio"].get("links_options", {}))
    try:
        links = link_table.read(file, options)
    except mobility.TraceError as error:
        if names_hosts:
            hosts["count"] = 1  # a placeholder, so that the file is the only error
        return [f"{path}: radio.links: {error}{options_hint(error.problem, 'radio.links_options')}"]
    if names_hosts:
        _name_hosts(hosts, links, len(links))
    _choose_radio_model(tables, links)
    return []


def _choose_radio_model(tables: Tables, movement: mobility.Movement) -> None:
    """Default to a model with a transmit power if the movement's links are given by their path loss."""
    if movement.link_table is not None and movement.link_table.has_path_loss:
        _table(tables, "radio").setdefault("model", "log_distance")


def _resolve_trace(path: Path, table: Tables, key: str = "mobility.trace") -> str | None:
    """Make the trace's path absolute and detect its format. Return the problem, if any."""
    name = table["trace"]
    try:
        given = path.parent / name
        keep_link = os.path.islink(given) and side_files(given)  # side files are next to the link, not its target
        table["trace"] = str(given.parent.resolve() / given.name if keep_link else given.resolve())
    except mobility.TraceError as error:
        return f"{path}: {key}: {error}"
    except OSError, RuntimeError, ValueError:  # a symlink loop, too long a name, or a NUL byte
        return format_problem(path, key, show(table["trace"]), "expected the name of a file")
    if "format" in table:
        return None
    table["format"] = "bonnmotion"  # so that the schema does not report it as missing too
    if not name or (not os.path.exists(table["trace"]) and not by_name(given, mobility.FORMATS.values())):
        return format_problem(
            path,
            key,
            f"{show(name)}, which is not a file",
            "give the path of a trace, relative to the scenario",
        )
    try:
        columns = table.get("columns")
        table["format"] = mobility.format_of(table["trace"], columns if isinstance(columns, str) else None)
    except mobility.TraceError as error:
        return _trace_problem(path, error, key)
    return None


def _trace_problem(path: Path, error: mobility.TraceError, key: str = "mobility.trace") -> str:
    missing = error.problem.startswith("no such file")
    return f"{path}: {key}: {error}{'; the path is relative to the scenario' if missing else ''}"


def _name_hosts(hosts: Tables, trace: mobility.Movement, count: object) -> None:
    """Set hosts.names to the names of the trace, or hosts.count if these are the ids."""
    if type(count) is not int or "names" in hosts:
        return
    names = names_beside_trace(hosts, trace.names, count)[:count]
    if 0 < count == len(names):
        hosts.pop("count", None)
        if names == [str(k) for k in range(count)]:
            hosts["count"] = count
        else:
            hosts["names"] = names
