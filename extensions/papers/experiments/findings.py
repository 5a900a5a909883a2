"""The findings of an evaluation, computed from its stored results: verdicts, curves and tables."""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from roamcast.experiments.studies import store
from roamcast.experiments.studies.engine import Params, Result
from roamcast.extensions.papers.experiments import result_files, simulators, verdicts
from roamcast.extensions.papers.experiments.evaluation import Claim, Evaluation, Table
from roamcast.extensions.papers.experiments.points import mean
from roamcast.extensions.papers.experiments.runs import Runs
from roamcast.extensions.papers.experiments.verdicts import Condition, Range
from roamcast.util import csv_export
from roamcast.util.atomic_write import write_atomic


class Judgment(NamedTuple):
    """A claim with its measured conditions."""

    claim: Claim
    conditions: list[Condition]

    @property
    def verdict(self) -> str:
        return verdicts.judge(self.conditions)

    @property
    def seeds(self) -> int:
        return min(mean(condition.sample).runs for condition in self.conditions)

    @property
    def paper(self) -> str:
        """The allowed ranges, in the order of `ours`."""
        return "; ".join(f"{allowed.text} {allowed.unit}".strip() for allowed, _ in self._by_range())

    @property
    def ours(self) -> str:
        return "; ".join(f"{', '.join(values)} {allowed.unit}".strip() for allowed, values in self._by_range())

    @property
    def cause(self) -> str:
        """The explanation of a disagreement, or "" if there is no disagreement to explain."""
        if self.verdict == "differs":
            return self.claim.cause or "Open: we have not found the cause."
        return self.claim.cause if self.verdict == "unsure" else ""

    def _by_range(self) -> list[tuple[Range, list[str]]]:
        return [
            (allowed, [f"{condition.label} {mean(condition.sample)}".strip() for condition in group])
            for allowed, group in groupby(self.conditions, lambda condition: condition.allowed)
        ]


class Findings:
    """Reads the results in `folder`. `seeds` is as in `Runs`.

    Attributes:
        results: The usable results, by the key of their run.
        missing: A description of each run that has none.
    """

    def __init__(self, evaluation: Evaluation, folder: Path, seeds: int | None = None) -> None:
        self.evaluation = evaluation
        self.results: dict[str, Result] = {}
        self.missing: list[str] = []
        for params in evaluation.required_runs(seeds):
            self._read(folder, params)
        runs = Runs(lambda params: self.results.get(store.key(params)), evaluation.seed_key, seeds)
        self.judgments = [Judgment(claim, claim.check(runs)) for claim in evaluation.claims]
        self.charts = [(chart, chart.curves(runs)) for chart in evaluation.charts]
        self.tables = [(table, _rows(table, runs)) for table in evaluation.tables]

    def _read(self, folder: Path, params: Params) -> None:
        key = store.key(params)
        try:
            result = result_files.read(folder / f"{key}.json")
        except FileNotFoundError, result_files.CorruptResult:
            result = {"failed": "not there"}
        if "failed" in result:
            description = " ".join(f"{name}={value}" for name, value in params.items())
            self.missing.append(f"{description}: {result['failed']}")
        else:
            self.results[key] = result

    @property
    def other_code(self) -> int:
        """The number of results from another version of the code."""
        code = simulators.BACKENDS[self.evaluation.seed_key].code
        return sum(result.get("code") != code for result in self.results.values())

    @property
    def summary(self) -> str:
        """A sentence on the runs, with the check of their subscription tables if the simulator makes one."""
        results = self.results.values()
        text = f"{len(results):,} runs took {sum(result['cpu'] for result in results) / 60:.1f} CPU minutes"
        if wrong := [result["wrong"] for result in results if "wrong" in result]:
            text += f", and left {sum(wrong):,} wrong entries in subscription tables"
        return text + "."


def _rows(table: Table, runs: Runs) -> list[list[str]]:
    """Return a table as text, beginning with its heading."""
    cells = table.cells(runs)
    rows = [["", *next(iter(cells.values())), "seeds"]]
    for name, samples in cells.items():
        points = [mean(sample) for sample in samples.values()]
        rows.append([name, *map(str, points), str(min(point.runs for point in points))])
    return rows


def count_verdicts(judgments: Iterable[Judgment]) -> str:
    """Return a text such as "12 agrees, 3 differs"."""
    counts = Counter(judgment.verdict for judgment in judgments)
    return ", ".join(f"{counts[verdict]} {verdict}" for verdict in verdicts.VERDICTS if counts[verdict])


def write_verdicts(path: Path, evaluations: Iterable[Findings]) -> None:
    """Write a CSV file with a row for each condition of each claim."""
    rows: list[Sequence[object]] = [
        "evaluation figure section claim quantity unit allowed_low allowed_high mean low high seeds verdict".split()
    ]
    for findings in evaluations:
        for claim, conditions in findings.judgments:
            for condition in conditions:
                allowed, point = condition.allowed, mean(condition.sample)
                numbers = [f"{round(value, 9):.6g}" for value in (*allowed[:2], *point[:3])]
                quantity = [condition.label, allowed.unit, *numbers, point.runs, condition.verdict]
                rows.append([findings.evaluation.name, claim.figure, claim.section, claim.statement, *quantity])
    write_csv(path, rows)


def write_csv(path: Path, rows: Iterable[Sequence[object]]) -> None:
    write_atomic(path, csv_export.from_rows(rows))
