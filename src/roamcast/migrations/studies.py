"""A study's table of runs, `runs.parquet`, as earlier versions wrote it."""

import json
from collections.abc import Iterable, Mapping
from typing import Any

import pyarrow as pa

from roamcast.migrations import metrics

VERSION_KEY = b"roamcast.format"  # in the metadata of the table's schema
RESULTS = "results"  # until version 21, the folder with a file for each run
# Until version 21, the table named no version. Each of these columns first appeared in one; 18 added none to 16.
_FIRST_COLUMNS = {"version": 21, "expected_all": 16, "goodput": 13, "run_id": 10}
_LATER_COLUMNS = {"study": "", "run_id": "", "version": None, "commit": None}


def version_of(schema: pa.Schema) -> int:
    """Return the version of the format of a table of runs."""
    if VERSION_KEY in (schema.metadata or {}):
        return int(schema.metadata[VERSION_KEY])
    return next((version for column, version in _FIRST_COLUMNS.items() if column in schema.names), 0)


def upgrade(table: pa.Table) -> pa.Table:
    """Return a table of runs with today's columns. A scenario key's column is the one with `key` in its metadata."""
    if VERSION_KEY in (table.schema.metadata or {}):
        return table
    names = metrics.rename(dict.fromkeys(table.column_names))
    fields = []
    for name, field in zip(names, table.schema, strict=True):
        metadata = field.metadata or {}
        if metadata.get(b"is") == b"key":  # its name was the dotted key
            metadata[b"key"] = name.encode()
        fields.append(pa.field(name, field.type, metadata=metadata))
    table = pa.table(table.columns, schema=pa.schema(fields))
    for name, value in _LATER_COLUMNS.items():
        if name not in table.column_names:
            table = table.append_column(name, pa.array([value] * len(table), pa.string()))
    return table


class FirstResults:
    """The result files of a study of version 0. It had no warehouse, so only they have the runs' scenarios."""

    def __init__(self, texts: Iterable[str]) -> None:
        self._by_seed: dict[int, list[dict[str, Any]]] = {}
        for text in texts:
            try:
                result = json.loads(text.partition("\n")[2])  # the first line is a checksum
            except ValueError:  # the table has the run's numbers all the same
                continue
            self._by_seed.setdefault(result["parameters"]["run"]["seed"], []).append(result)

    def find(self, seed: int, values: Mapping[str, Any], numbers: Mapping[str, float]) -> dict[str, Any] | None:
        """Return the result behind a row of the table, with the scenario as `parameters`, and the run's `key`."""
        known = {key: value for key, value in numbers.items() if value == value}
        for result in self._by_seed.get(seed, ()):
            has_numbers = known.items() <= metrics.rename(result.get("numbers", {})).items()
            if has_numbers and all(_has_value(result["parameters"], *item) for item in values.items()):
                return result
        return None


def _has_value(scenario: Any, key: str, value: object) -> bool:
    for name in key.split("."):
        scenario = scenario.get(name) if isinstance(scenario, dict) else None
    return value in (scenario, json.dumps(scenario))  # the table has lists as JSON text
