"""Derives the scenario of an experiment from its files: the hosts, the duration and the measured window."""

import math
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from roamcast import mobility
from roamcast.experiments.imported import reading
from roamcast.experiments.imported.traffic import ExperimentError, Traffic
from roamcast.mobility import LinkTable, Movement
from roamcast.mobility.io.options import TABLE_OPTIONS, Options
from roamcast.mobility.io.tables import availability, links
from roamcast.mobility.io.tables.times import MIN_UNIX_TIME
from roamcast.topologies import Scenario, ScenarioError
from roamcast.topologies.scenario import loader
from roamcast.topologies.scenario.errors import format_problem
from roamcast.topologies.scenario.file_names import FileNames
from roamcast.topologies.scenario.inputs import clock
from roamcast.topologies.scenario.inputs.traces import read_trace
from roamcast.topologies.scenario.keys import Tables
from roamcast.topologies.scenario.schema.imported import ALL, Imported
from roamcast.topologies.scenario.schema_errors import from_validation
from roamcast.topologies.scenario.validation.imported import check_files

PATH = Path("import")  # the place that errors name
_KEYS = {
    "uptime": "churn.trace",
    "movement": "mobility.trace",
    "range": "radio.range",
    "contacts": "radio.links",
    "seed": "run.seed",
}


def key_of(option: str) -> str:
    """Return the scenario's key for an option of `roamcast import`."""
    return _KEYS.get(option, f"imported.{option}")


def derive(layers: Sequence[tuple[Path, Tables]], values: Mapping[str, Any], scratch: Path) -> tuple[Scenario, Traffic]:
    """Return the scenario of an experiment, and its traffic. Raises RoamcastError.

    `layers` are those of a scenario that the experiment has followed, if any, and `values` override them. The file in
    radio.links may have contacts of any format; the scenario then names a copy in the folder `scratch`.
    """
    tables, names = loader.merge_and_name_files(loader.with_overrides(PATH, layers, values, "import"), {})
    imported = _validate(tables.get("imported", {}))
    traffic = reading.read(imported)
    tables.pop("middleware", None)  # Whatever the scenario would run, the experiment has taken its place.
    tables.setdefault("run", {}).setdefault("name", imported.system)
    tables["run"]["world"] = "sim"
    if not layers:
        _complete(tables, imported, traffic, scratch)
    scenario = loader.build(tables, PATH)
    # Repetitions that are imported one by one have other files, and are one setting all the same.
    written = {key: name for key, name in names.written.items() if not key.startswith("imported.")}
    scenario.set_file_names(FileNames(written, names.filled))
    return scenario, traffic


def _validate(table: Tables) -> Imported:
    try:
        imported = Imported.model_validate(table)
    except ValidationError as error:
        problems, _, _ = from_validation(PATH, error, Imported)
        raise ScenarioError(problems) from None
    if problems := [format_problem(PATH, *finding) for finding in check_files(imported)]:
        raise ScenarioError(problems)
    return imported


def _complete(tables: Tables, imported: Imported, traffic: Traffic, scratch: Path) -> None:
    """Add what the files tell, so that every publication is measured, and all files follow one clock."""
    extent = clock.Extent(min(traffic.times()), max(traffic.times()), traffic.is_dated, traffic.is_clock)
    start = clock.place(extent, clock.Axis(), "imported.start", imported.start).start
    has_links = "radio" in tables
    if "trace" in tables.get("mobility", {}):
        start = _follow_movement(tables["mobility"], start, is_dated=traffic.is_dated)
        has_links |= read_trace(tables["mobility"]).links is not None
    tables["imported"]["start"] = clock.stored_start(extent, start)
    tables["imported"].setdefault("radio_known", has_links)
    run = tables["run"]
    run.setdefault("duration", max(math.floor(extent.last - start), 0) + 1)
    run.setdefault("grace", 0.0)
    run.setdefault("window", [run.get("warm_up", 0.0), run["duration"]])

    hosts = set(traffic.hosts)
    if imported.subscribers != (ALL,):
        hosts.update(imported.subscribers or ())
    if "trace" in tables.get("churn", {}):
        hosts.update(_follow_uptime(tables["churn"], start))
    if isinstance(tables.get("radio", {}).get("links"), str):
        hosts.update(_follow_contacts(tables["radio"], start, scratch))
    if "mobility" not in tables:
        tables["mobility"] = {"model": "none"}
        if not tables.setdefault("hosts", {}).keys() & {"count", "names"}:
            tables["hosts"] |= {"names": _in_order(hosts), "numbers": "names"}


def _follow_movement(table: Tables, start: float, is_dated: bool) -> float:
    """Let a trace begin at `start` (s), or else as soon as it can. Return that time."""
    table.setdefault("format", mobility.format_of(table["trace"], table.get("columns")))
    if mobility.FORMATS[table["format"]].takes("absent"):  # A log of positions does not tell when a host ran.
        table.setdefault("absent", "stay")
    zero = read_trace(table).time_offset
    if is_dated and not zero:  # It counts from the start of the experiment.
        return start
    if not is_dated and 0 < zero < MIN_UNIX_TIME:
        table.setdefault("time_zero", "file")
        zero = read_trace(table).time_offset
    if not is_dated and zero >= MIN_UNIX_TIME:
        raise ExperimentError(f"{table['trace']}: found dates, but the logs have none; write both in one way")
    if start > zero:
        table.setdefault("start", round(start - zero, 6))
    return max(start, zero)


def _table_options(table: Tables) -> dict[str, Any]:
    return {key: table[key] for key in TABLE_OPTIONS if key in table}


def _follow_uptime(table: Tables, start: float) -> Iterable[str]:
    """Let a table of uptime begin at `start` (s), and return its hosts."""
    with suppress(ValidationError):  # The scenario's check reports it.
        uptime = availability.read(Path(table["trace"]), Options(**_table_options(table)))
        if uptime.is_dated and start < MIN_UNIX_TIME:  # Its key counts from the first row.
            table.setdefault("start", start - uptime.first)
        elif start and (uptime.is_dated or start < MIN_UNIX_TIME):
            table.setdefault("start", start)
        return uptime.sessions
    return ()


def _follow_contacts(radio: Tables, start: float, scratch: Path) -> Iterable[str]:
    """Replace radio.links with a link table that counts from `start` (s), and return its hosts."""
    options = radio.pop("links_options", {})
    contacts = mobility.read(radio["links"], **options)
    if contacts.links is None:
        raise ExperimentError(f"{radio['links']}: found positions, and no contacts; give it as the movement")
    counts_from_start = start >= MIN_UNIX_TIME > contacts.time_offset
    shift = -contacts.time_offset if counts_from_start else start - contacts.time_offset
    table = (contacts.link_table or _as_link_table(contacts)).window(shift, math.inf)
    radio["links"] = str(scratch / links.LINKS)
    links.write(table, contacts.names, Path(radio["links"]))
    return contacts.names


def _as_link_table(contacts: Movement) -> LinkTable:
    assert contacts.links is not None
    rows = []
    for i, j, up, down in contacts.links[["i", "j", "up", "down"]].tolist():
        for sender, receiver in ((i, j), (j, i)):
            rows += [(up, sender, receiver, 1.0, math.nan), (down, sender, receiver, 0.0, math.nan)]
    return LinkTable(rows)


def _in_order(names: Iterable[str]) -> list[str]:
    """Sort names by the values of their numbers, so that h2 comes before h10."""
    return sorted(names, key=lambda name: (re.sub(r"\d+", lambda number: number[0].zfill(20), name), name))
