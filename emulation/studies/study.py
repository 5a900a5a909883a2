"""A person's own study (topologies/study.py): its runs, when there are seeds enough, and its table.

All is in one folder: study (its name), results/ (a file a run), and the table (analysis/table.py). A run is known by
its content, the complete scenario and the trace that it follows: what is there and was made by the same code is not run
again.
"""

from __future__ import annotations

import difflib
import hashlib
import json
import math
import tomllib
from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.analysis import table
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.metrics import BY_KEY
from roamcast.analysis.statistics import estimate
from roamcast.emulation import runner
from roamcast.emulation.reproduction.sweep import Report
from roamcast.emulation.studies import engine, measure, results, simulators
from roamcast.emulation.studies.folder import alone
from roamcast.emulation.studies.inputs import Inputs, files_in
from roamcast.mobility import plugins
from roamcast.mobility.io.detect import files_of
from roamcast.node.schema import config
from roamcast.topologies.errors import describe_key, one_line, show
from roamcast.topologies.keys import split_key
from roamcast.topologies.scenario import Scenario
from roamcast.topologies.schema.aliases import PAIRS
from roamcast.topologies.study import Setting, Stop, Study
from roamcast.util.atomic_write import check_destination
from roamcast.util.stages import stage

WIDEST = 0.25  # half of an interval, as a share of all that a metric can be: wider ones say nothing
OTHER_CODE = "other code made this run: its worker has another checkout, or the code changed during the sweep"


class StudyError(Exception):
    """A study that cannot be swept; str() is one sentence."""


class Planned(NamedTuple):
    setting: Setting
    seed: int
    key: str  # of its content
    given: dict[str, Any]  # for simulators.done


class Outcome(NamedTuple):
    table: table.Table
    done: int  # runs made now
    found: int  # that were there
    other_code: int  # of those made now: were there, made by other code
    seeds: int  # of each setting
    widest: float  # the widest half of an interval of the stopping rule's metric; nan without a rule


def notes(study: Study) -> list[str]:
    """Checks what `topologies` cannot, and returns what a person should know of the settings, each note once. Raises
    StudyError, emulation.workload.WorkloadError and mobility.TraceError."""
    for setting in study.settings:
        if setting.scenario.run.world != "sim":
            raise StudyError(
                f'{study.path}: run.world: found "{setting.scenario.run.world}"; a sweep only simulates, so give "sim"'
            )
        runner.check(setting.scenario)
    if study.stop is not None and study.stop.metric not in BY_KEY:
        near = difflib.get_close_matches(study.stop.metric, BY_KEY, 1)
        raise StudyError(
            f"{study.path}: stop.metric: found {show(study.stop.metric)}, which is not a metric; "
            + (f'did you mean "{near[0]}"?' if near else "docs/analysis.md lists them by their keys")
        )
    return [*_wide(study), *_of_settings(study)]


def _of_settings(study: Study) -> Iterator[str]:
    """Each note once. One that holds for some settings only says so."""
    labels: dict[str, list[str]] = {}
    for setting in study.settings:
        for note in dict.fromkeys(measure.notes(setting.scenario)):
            labels.setdefault(note, []).append(setting.label)
    for note, (first, *others) in labels.items():
        more = f" and {len(others)} more of {len(study.settings)}" if others else ""
        yield note if len(others) + 1 == len(study.settings) else f"{note} (in the setting {show(first)}{more})"


def _wide(study: Study) -> Iterator[str]:
    """A stopping rule that every interval fulfils, as a share in percent or a time in ms would be."""
    if study.stop is None:
        return
    metric, half = BY_KEY[study.stop.metric], study.stop.half_width
    longest = min(setting.scenario.run.deadline for setting in study.settings)
    if metric.form == "share" and half >= WIDEST:
        yield (
            f"stop.half_width: {half:g} for a share, from 0 to 1, so the sweep ends after {study.stop.least} seeds "
            "regardless of the results; expected a share, not %"
        )
    elif metric.form == "seconds" and metric.section == "Latency" and half >= WIDEST * longest:
        yield (
            f"stop.half_width: {half:g} s, and no latency exceeds run.deadline = {longest:g} s, so the sweep ends "
            f"after {study.stop.least} seeds regardless of the results; expected s, not ms"
        )


def sweep(
    study: Study,
    out: Path,
    report: Report = lambda done, of, failed: None,
    at_once: int | None = None,
    master: str | None = None,
) -> Outcome:
    """Do what is missing of a study in `out`, and write its table. Raises AnalysisError, one line; whatever ends this
    early keeps what is done."""
    names = (table.NAME, "runs.csv", "columns.csv")
    try:
        if not (out / "study").exists():
            for path in (out / name for name in names if (out / name).is_file()):
                raise AnalysisError(f"{path}: would be replaced, but no sweep made this folder; give another --out")
        with alone(out, "study", study.name, "table") as folder:
            for name in names:
                check_destination(out / name)
            return _Sweep(study, out, folder, report, at_once, master).outcome()
    except OSError as error:
        raise AnalysisError(
            f"{error.filename or out}: cannot be written: {error.strerror}; finished runs are kept"
        ) from None


def alike(found: table.Table) -> Iterator[str]:
    """Settings that gave the same numbers with every seed, a sentence for each set of keys in which they differ. This
    finds a key without effect whatever the reason, which the notes before a run cannot."""
    runs: dict[str, list[table.Row]] = {}
    for row in found.rows:
        runs.setdefault(row.setting, []).append(row)
    earlier: dict[str, list[table.Row]] = {}  # by numbers: a row of each setting
    pairs: dict[str, list[tuple[str, str]]] = {}  # by keys
    for rows in (rows for rows in runs.values() if not any(row.failed for row in rows)):
        own, same = rows[0], earlier.setdefault(json.dumps([row.numbers for row in rows], sort_keys=True), [])
        differences = [([key for key in own.values if own.values[key] != row.values[key]], row) for row in same]
        if differences:
            keys, nearest = min(differences, key=lambda one: len(one[0]))
            pairs.setdefault(", ".join(keys or own.values), []).append((nearest.setting, own.setting))
        same.append(own)
    for named, ((one, other), *rest) in pairs.items():
        more = f" (and in {len(rest)} more pair{'s' * (len(rest) > 1)})" if rest else ""
        yield f'{named}: no effect on any number between the settings "{one}" and "{other}"{more}'


class _Sweep:
    def __init__(
        self, study: Study, out: Path, folder: Path, report: Report, at_once: int | None, master: str | None
    ) -> None:
        self._study, self._out, self._folder, self._report = study, out, folder, report
        self._at_once, self._master = at_once, master
        self._code = simulators.simulator("analyse").code
        self._results: dict[str, dict[str, Any]] = {}
        self._done = self._found = self._other_code = 0
        self._tables = [_tables(setting.scenario) for setting in study.settings]
        self._inputs = Inputs(self._tables)

    def outcome(self) -> Outcome:
        self._refuse_strangers()
        seeds, stop, widest = self._study.seeds, self._study.stop, math.nan
        count = len(seeds) if stop is None else stop.least
        while True:
            planned = list(self._plan(seeds[:count]))
            with stage(f"runs up to {count} seeds"):
                self._do([one for one in planned if one.key not in self._results])
            if stop is None:
                break
            widest = max(
                _half(self._results, [one for one in planned if one.setting is setting], stop)
                for setting in self._study.settings
            )
            if widest <= stop.half_width or count == len(seeds):
                break
            count = min(len(seeds), _next(count, widest / stop.half_width))
        with stage("write the table"):
            found = self._table(planned)
            table.write(self._out, found)
        return Outcome(found, self._done, self._found, self._other_code, count, widest)

    def _plan(self, seeds: Sequence[int]) -> Iterator[Planned]:
        for setting, tables in zip(self._study.settings, self._tables, strict=True):
            for seed in seeds:
                scenario = tables | {"run": tables["run"] | {"seed": seed}}
                yield Planned(setting, seed, _key(scenario), {"scenario": scenario})

    def _refuse_strangers(self) -> None:
        there = {path.stem for path in self._folder.glob("*.json")}
        if there and not any(one.key in there for one in self._plan(self._study.seeds)):
            raise AnalysisError(
                f"{self._out}: holds the results of {len(there)} runs, but none belongs to this study: they come "
                "from another one, or the scenario was changed; give another --out, or remove the folder"
            )

    def _do(self, planned: list[Planned]) -> None:
        """All of them have a result after that, read or made."""
        todo = []
        for one in planned:
            known = self._read(one.key)
            if known is None or "failed" in known or known.get("code") != self._code:
                self._other_code += known is not None and "failed" not in known
                todo.append(one.given | {"key": one.key})
            else:
                self._results[one.key] = known
                self._found += 1
        ended = failed = 0

        def keep(given: dict[str, Any], result: dict[str, Any]) -> None:
            nonlocal ended, failed
            key = given["key"]
            if path := self._inputs.changed():  # the run may have read another file than its key says
                raise AnalysisError(f"{path}: changed during the sweep; earlier runs are kept, so start it again")
            if result.get("code", self._code) != self._code:
                result = result | {"notes": [OTHER_CODE, *result.get("notes", ())]}
            results.keep(self._folder / f"{key}.json", result | {"key": key, "parameters": given["scenario"]})
            self._results[key] = result
            ended, failed = ended + 1, failed + ("failed" in result)
            self._report(ended, len(todo), failed)

        if todo:
            self._report(0, len(todo), 0)
            engine.work(simulators.done, todo, keep, self._at_once, self._master)
        self._done += ended

    def _read(self, key: str) -> dict[str, Any] | None:
        try:
            return results.read(self._folder / f"{key}.json")
        except (FileNotFoundError, results.Damaged):
            return None

    def _table(self, planned: Sequence[Planned]) -> table.Table:
        keys = [table.Column(key, (known := describe_key(key, Scenario))[0], "", known[1]) for key in self._study.keys]
        values = {
            setting.label: _values(tables, self._study.keys)
            for setting, tables in zip(self._study.settings, self._tables, strict=True)
        }
        return table.Table(
            keys,
            [
                table.Row(
                    one.setting.label,
                    values[one.setting.label],
                    one.seed,
                    _numbers(self._results[one.key]),
                    one_line(self._results[one.key].get("failed", "")),
                    "\n".join(map(one_line, self._results[one.key].get("notes", ()))),
                )
                for one in planned
            ],
        )


def _tables(scenario: Scenario) -> dict[str, Any]:
    """A scenario as tables. Its name, and what is kept beside the records, change no number."""
    tables = tomllib.loads(scenario.to_toml())
    tables["run"] |= {"name": "sweep", "capture": False, "journal": False}
    return tables


def _key(scenario: dict[str, Any]) -> str:
    """Of a run's content: of a trace, a log, a map, a model and metrics from outside, what is in it counts, not
    where it lies."""
    motion, workload = dict(scenario["mobility"]), dict(scenario["workload"])
    if "trace" in motion:
        motion["trace"] = _digest(motion["trace"], beside=True)
    if "log" in workload:
        workload["log"] = _digest(workload["log"])
    if obstacles := scenario["radio"].get("obstacles"):
        obstacles = obstacles | {"file": _digest(obstacles["file"])}
        scenario = scenario | {"radio": scenario["radio"] | {"obstacles": obstacles}}
    events = [row.get("event", {}) for row in (workload, *workload.get("publish", ()))]
    drawn = [[name for name, value in event.items() if isinstance(value, dict)] for event in events]
    if any(names != sorted(names) for names in drawn):  # attributes are drawn in their order, which a key would lose
        workload["order"] = drawn
    if motion.get("model") == "outside":
        motion["sha256"] = plugins.code(plugins.models()[motion["name"]])
        if files := list(files_in(motion.get("parameters"))):
            motion["files"] = [_digest(named, beside=True) for named in files]
    if parts := config.from_outside(scenario["node"]):
        scenario = scenario | {"parts": {part.name: plugins.code(part) for part in parts.values()}}
    metrics = sorted(map(plugins.code, plugins.parts(plugins.METRICS)))
    return results.key(
        scenario | {"mobility": motion, "workload": workload} | ({"metrics": metrics} if metrics else {})
    )


@cache
def _digest(trace: str, beside: bool = False) -> str:
    """`beside`: with the side files that say how it is read, or all files of a folder."""
    if beside:
        named = Path(trace).is_dir()  # the files of a folder name its hosts
        return "".join((path.name if named else "") + _digest(str(path)) for path in files_of(Path(trace)))
    with open(trace, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _values(tables: dict[str, Any], keys: Sequence[str]) -> dict[str, Any]:
    """What the keys of a study are in one setting, defaults included."""
    hosts = tables["hosts"]
    tables = tables | {"hosts": {"count": len(hosts.get("names", ()))} | hosts}  # names replace the count
    motion = tables["mobility"]
    halves = {name: half for pair, names in PAIRS.items() for name, half in zip(names, motion.get(pair, ()))}
    tables["mobility"] = halves | motion  # a study may vary `maxspeed`, which a scenario keeps in `speed`
    found = {}
    for key in keys:
        value: Any = tables
        for name in split_key(key):
            value = value.get(name) if isinstance(value, dict) else None
        found[key] = json.loads(json.dumps(value, default=str))  # a table has no dates
    return found


def _numbers(result: dict[str, Any]) -> dict[str, float]:
    return {key: math.nan if value is None else value for key, value in result.get("numbers", {}).items()}


def _half(known: dict[str, dict[str, Any]], planned: Sequence[Planned], stop: Stop) -> float:
    """Half of the interval of one setting; inf with fewer than two runs that have the metric."""
    numbers = [_numbers(known[one.key]) for one in planned]
    found = estimate(one.get(stop.metric, math.nan) for one in numbers)
    return found.half if found.runs > 1 else math.inf


def _next(count: int, too_wide: float) -> int:
    """Seeds to look again at: as many as an interval that narrows with the root of their number needs; twice as many at
    most."""
    return min(2 * count, max(count + 1, math.ceil(count * min(too_wide, 2.0) ** 2)))
