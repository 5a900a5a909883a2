"""What readers must know about runs that an earlier version analysed. The facts are in `roamcast.migrations`."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.analysis.io import study_table
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.analysis.io.schema import RUN_TABLES, TABLES
from roamcast.diagnostics import Diagnostic
from roamcast.migrations import studies
from roamcast.migrations.metrics import key_of_definition
from roamcast.migrations.tables import Marker, is_earlier, table_names, version_of

MAX_NAMED_METRICS = 4


def lacking_tables(marker: Marker) -> list[str]:
    """Return the tables that did not exist when a run was analysed."""
    if not is_earlier(marker):
        return []
    existed = {*RUN_TABLES, *table_names(version_of(marker))}
    return [table for table in TABLES if table not in existed]


def format_note(marker: Marker) -> Iterator[Diagnostic]:
    """Yield a warning for a run of an earlier format, since a query would take a lacking table for an empty one."""
    if not is_earlier(marker):
        return
    message = f"the results are as stored in version {version_of(marker)} of the tables, with the definitions of then"
    lacking = lacking_tables(marker)
    if "outcomes" in lacking:
        message += ", and with no table but `runs`"
    elif lacking:
        message += f", and without the tables {', '.join(lacking)}"
    yield Diagnostic("earlier-format", "", message)


def separate_keys(runs: Sequence[tuple[Marker, Collection[str]]]) -> list[dict[str, str]]:
    """Return the new keys of those metrics of each run that another of the runs has with a later definition.

    A run is given as its marker and the keys of its metrics.
    """
    versions = [version_of(marker) for marker, _ in runs]
    latest: defaultdict[str, int] = defaultdict(int)  # by key
    for version, (_, keys) in zip(versions, runs, strict=True):
        for key in keys:
            latest[key] = max(latest[key], version)
    renamed = []
    for version, (_, keys) in zip(versions, runs, strict=True):
        own = {key: key_of_definition(key, version) for key in keys}
        renamed.append({key: name for key, name in own.items() if name != key_of_definition(key, latest[key])})
    return renamed


def separation_warning(renamed: Mapping[str, str]) -> Diagnostic:
    """Return the warning for a run whose metrics have got other keys."""
    names = enumerate_briefly(renamed.values(), MAX_NAMED_METRICS)
    message = f"later runs have other definitions of some metrics, so the earlier ones are kept apart: {names}"
    return Diagnostic("earlier-format", "", message)


class StoredScenarios:
    """The scenarios of a study from before warehouses."""

    def __init__(self, folder: AnyPath, table: study_table.Table) -> None:
        has_warehouse = any(row.run_id for row in table.rows)
        paths: list[AnyPath] = [] if has_warehouse else [*(folder / studies.RESULTS).glob("*.json")]
        self._results = studies.FirstResults(path.read_text("utf-8", "replace") for path in paths)

    def find(self, row: study_table.Row) -> tuple[str, dict[str, Any]] | None:
        """Return an id for a row's run and the tables of its scenario, or None if they are unknown."""
        result = self._results.find(row.seed, row.values, row.numbers)
        if result is None:
            return None
        return f"s{row.seed}-{result['key'][:12]}", result["parameters"]
