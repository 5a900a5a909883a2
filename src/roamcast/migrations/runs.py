"""The format of run directories. An earlier run is brought up to date as it is read, and its files stay as they are."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from copy import deepcopy
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.migrations.formats import Format
from roamcast.migrations.renames import MESSAGE_VALUES, RENAMES, Names, Renames

# Raise the version with any change to a run's files, its manifest, its messages or its records.
RUN = Format("a run", 3)
SCHEMA_FILE = "schema.json"  # in a run directory
# The schemas of all releases, for runs that carry none and for captures outside a run.
SCHEMAS = Path(__file__).with_name("schemas")
# A run without a version lists every key of [node] that its release had. These are the newest of each release.
_NEWEST_SETTINGS = {
    "aodv_ttl_start": "0-d4a10aaa.json",
    "gossip_counters": "0-e8e6b767.json",
    "log_bytes": "0-09f0ce3e.json",
    "preset": "0-d0618090.json",
    "spray_copies": "0-4e880993.json",
    "optimize_filter": "0-196b151f.json",
    "gossip_subscribers": "0-b0c97a53.json",
}

type Tables = dict[str, Any]


class RunUpgrade(NamedTuple):
    """Gives what a run has stored the names of today."""

    version: int = RUN.version

    @classmethod
    def of(cls, manifest: Mapping[str, Any], path: object) -> RunUpgrade:
        """Return the upgrade of the run with this manifest, in the folder `path`. Raises NewerFormatError."""
        version = manifest.get("format")
        if not isinstance(version, int):
            version = 0
        RUN.refuse_newer(version, path)
        return cls(version)

    def scenario(self, stored: Tables) -> Tables:
        """Return a copy of a scenario's tables."""
        scenario = deepcopy(stored)
        for renames in _renames_since(self.version):
            _rename_settings(scenario, renames)
        return scenario

    def schema(self, stored: Tables) -> Tables:
        """Return a copy of a schema (node/schema/description.py)."""
        schema = deepcopy(stored)
        for renames in _renames_since(self.version):
            _rename_definitions(schema, renames)
        return schema

    @property
    def outdated_line(self) -> bytes | None:
        """A regular expression that every line with an old name matches, or None if no record has changed."""
        names = {name for step in _record_steps(self.version) for name in step.old_names()}
        alternatives = "|".join(map(re.escape, sorted(names)))
        return f'"(?:{alternatives})"'.encode() if names else None

    def line(self, stored: bytes) -> bytes:
        """Return a line of a record file. A malformed one is left to the parser."""
        try:
            record = json.loads(stored)
            for step in _record_steps(self.version):
                record = step.apply(record)
        except (AttributeError, KeyError, RecursionError, TypeError, ValueError):
            return stored
        return json.dumps(record, separators=(",", ":")).encode()

    def attempt(self, stored: Tables) -> Tables:
        """Return a row of captures/medium.jsonl. The first releases did not log the interferers."""
        return {"interferers": []} | stored


def implied_schema(scenario: Tables) -> Path | None:
    """Return the schema of the release that wrote a run's scenario, or None if the scenario does not list all keys."""
    settings = scenario.get("node", {})
    return next((SCHEMAS / file for key, file in _NEWEST_SETTINGS.items() if key in settings), None)


def released_schemas() -> list[Tables]:
    """Return the schemas of all releases, under the names of today."""
    schemas = []
    for file in sorted(SCHEMAS.glob("*.json")):
        version = int(file.stem.partition("-")[0])
        schemas.append(RunUpgrade(version).schema(json.loads(file.read_bytes())))
    return schemas


def upgrade_scenario_file(tables: Tables, path: Path) -> int:
    """Update the tables of a run's scenario.toml in place, and return the run's format. Other files are current.

    Raises NewerFormatError for a newer run.
    """
    if path.name != "scenario.toml":
        return RUN.version
    if path.with_name("run.json").exists():  # a device's copy, whose fleet does not name the format of runs
        tables.update(RunUpgrade(0).scenario(tables))
    try:
        manifest = dict(json.loads(path.with_name("manifest.json").read_bytes()))
    except (OSError, TypeError, ValueError):
        return RUN.version
    upgrade = RunUpgrade.of(manifest, path.parent)
    if upgrade.version == 0 and "roamcast" in manifest and implied_schema(tables):
        tables.setdefault("generated", True)  # it lists all defaults, but the earlier releases did not say so
    tables.update(upgrade.scenario(tables))
    return upgrade.version


class _RecordStep(NamedTuple):
    """The renames of one format, indexed by kind."""

    kinds: Names
    fields: dict[str, dict[str, str]]
    values: dict[str, list[tuple[list[str], Names]]]  # with the path to each field

    def old_names(self) -> Iterator[str]:
        yield from self.kinds
        for names in self.fields.values():
            yield from names
        for places in self.values.values():
            for _, renamed in places:
                yield from renamed

    def apply(self, record: Tables) -> Tables:
        kind = record["kind"] = self.kinds.get(record["kind"], record["kind"])
        record = _with_keys(record, self.fields.get(kind, {}))
        for (*lists, field), names in self.values.get(kind, ()):
            items = record[lists[0]] if lists else [record]
            for item in items:
                item[field] = names.get(item[field], item[field])
        return record


@cache
def _record_steps(version: int) -> list[_RecordStep]:
    steps = []
    for renames in _renames_since(version):
        values: dict[str, list[tuple[list[str], Names]]] = {}
        for place, names in _by_place({**renames.values, MESSAGE_VALUES: renames.messages}).items():
            kind, *path = place.split(".")
            values.setdefault(kind, []).append((path, names))
        steps.append(_RecordStep(renames.kinds, _by_place(renames.fields), values))
    return steps


def _renames_since(version: int) -> list[Renames]:
    return [renames for first, renames in RENAMES.items() if first > version]


def _rename_definitions(schema: Tables, renames: Renames) -> None:
    schema["messages"] = _with_keys(schema["messages"], renames.messages)
    message_fields = _by_place(renames.message_fields)
    for name, message in schema["messages"].items():
        for field in message["fields"]:
            field["name"] = message_fields.get(name, {}).get(field["name"], field["name"])
    record_fields = _by_place(renames.fields)
    records = _with_keys(schema["records"], renames.kinds)
    schema["records"] = {kind: _with_keys(fields, record_fields.get(kind, {})) for kind, fields in records.items()}


def _rename_settings(scenario: Tables, renames: Renames) -> None:
    for name, keys in _by_place(renames.settings).items():
        for table in _tables_named(scenario, name):
            for old, new in keys.items():
                value = table.pop(old, None)
                if value is not None and new is not None:
                    table[new] = value
    for place, choices in _by_place(renames.choices).items():
        name, key = place.split(".")
        for table in _tables_named(scenario, name):
            if isinstance(table.get(key), str):
                table[key] = choices.get(table[key], table[key])


def _tables_named(scenario: Tables, name: str) -> list[Tables]:
    """Return the table [name], and those of this name for single hosts and for groups."""
    owners = [scenario]
    for section in (scenario.get("hosts"), scenario.get("groups")):
        if isinstance(section, dict):
            owners += [owner for owner in section.values() if isinstance(owner, dict)]
    return [owner[name] for owner in owners if isinstance(owner.get(name), dict)]


def _by_place[T](table: Mapping[str, Mapping[str, T]]) -> dict[str, dict[str, T]]:
    """Return a table of `Renames` with one place for each key."""
    found: dict[str, dict[str, T]] = {}
    for places, names in table.items():
        for place in places.split():
            found.setdefault(place, {}).update(names)
    return found


def _with_keys(table: Tables, names: Names) -> Tables:
    return {names.get(key, key): value for key, value in table.items()}
