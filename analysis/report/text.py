"""The headline numbers of one run or of several seeds, and the table that is printed.

Over several runs of one scenario every number is a mean with its 95% confidence interval.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from roamcast.analysis.metrics.registry import FORMS, METRICS, OURS, Metric
from roamcast.analysis.quality.notes import Info, as_notes, warnings
from roamcast.analysis.stats.confidence import Estimate, estimate
from roamcast.diagnostics import Diagnostic
from roamcast.topologies.errors import one_line

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.result import RunResult

SAFETY = [metric.key for metric in METRICS if metric.section == "Correctness"]
UNSAFE = "safety (nothing twice, unpublished, unsubscribed) is VIOLATED"
# The rows of the brief table, where a run has them. Losses, violations and the metrics of plug-ins are added.
HEADLINE = {
    *("expected", "delivered", "ratio", "bound", "ratio_to_bound"),
    *("latency_median", "latency_p95", "messages_per_delivery", "bytes_per_delivery"),
    *("roam_moves", "heal_tables", "heal_bound", "heal_late", "heal_never"),
}
# If hosts went down, three rows about churn replace three others.
CHURN_HEADLINE = HEADLINE - {"delivered", "latency_p95", "bytes_per_delivery"} | {
    "ratio_all",
    "host_churn",
    "link_churn",
}
MAX_LOSS_ROWS = 3
Row = tuple[str, str, str, str]  # section, label, value, explanation


class Summary(Mapping[str, float]):
    """Headline numbers by key (METRICS); a number that a run cannot give is nan."""

    def __init__(
        self,
        title: str,
        numbers: Sequence[Mapping[str, float]],
        diagnostics: Sequence[Diagnostic | str] = (),
        reports: Sequence[object] = (),
        seeds: Sequence[int] | None = None,
        invalid: Sequence[str] = (),
    ) -> None:
        self.title, self.notes, self.reports = title, as_notes(diagnostics), list(reports)
        self.diagnostics = list(diagnostics)
        self.invalid = list(invalid)  # why the numbers are about the machine, not about the network
        self.numbers = [dict(n) for n in numbers]
        # one for each of `numbers`
        self.seeds = list(range(1, len(self.numbers) + 1)) if seeds is None else list(seeds)

    @classmethod
    def of_run(cls, result: RunResult) -> Summary:
        """Return the summary of one analysed run."""
        run = result.run
        return cls(run_title(run), [result.numbers], result.diagnostics, seeds=[run.seed], invalid=run.invalid_because)

    def __getitem__(self, key: str) -> float:
        return self.estimate(key).mean

    def __iter__(self) -> Iterator[str]:
        return iter(self.numbers[0] if self.numbers else ())

    def __len__(self) -> int:
        return len(self.numbers[0]) if self.numbers else 0

    def estimate(self, key: str) -> Estimate:
        """The mean of `key` over the runs that have it. Raises KeyError for a key that none has."""
        return estimate(n[key] for n in self.numbers)

    @property
    def correct(self) -> bool:
        """No delivery of any run broke a safety property."""
        return all(n[key] == 0 for n in self.numbers for key in SAFETY)

    @property
    def warnings(self) -> list[str]:
        """The notes on which the user probably has to act."""
        return warnings(self.notes)

    @property
    def infos(self) -> list[str]:
        """The notes that need no action."""
        return [note for note in self.notes if isinstance(note, Info)]

    def brief_rows(self) -> list[Row]:
        """Return about a dozen rows: delivery, latency, cost and the most frequent reasons for losses."""
        known = [m for m in METRICS if m.key in self and not math.isnan(self[m.key])]
        has_churn = self.get("host_churn", 0) > 0 or self.get("ratio_all", 1) < self.get("ratio", 0)
        headline = CHURN_HEADLINE if has_churn else HEADLINE
        rows = [
            self._row(m)
            for m in known
            if (m.key in headline or m not in OURS or m.key in SAFETY and self[m.key])
            and _worth(m, self.estimate(m.key))
        ]
        losses = [m for m in known if m in OURS and m.section == "Lost" and self[m.key]]
        losses.sort(key=lambda m: -self[m.key])
        if len(losses) <= MAX_LOSS_ROWS:
            return [*rows, *map(self._row, losses)]
        frequent, rare = losses[: MAX_LOSS_ROWS - 1], losses[MAX_LOSS_ROWS - 1 :]
        rest = estimate(sum(numbers[m.key] for m in rare) for numbers in self.numbers)
        return [*rows, *map(self._row, frequent), ("Lost", f"{len(rare)} other reasons", show(rest, "count"), "")]

    def rows(self) -> list[Row]:
        """(section, label, value, note) of everything worth a line."""
        return [self._row(m) for m in METRICS if m.key in self and _worth(m, self.estimate(m.key))]

    def _row(self, metric: Metric) -> Row:
        value = self.estimate(metric.key)
        return metric.section, metric.label, show(value, metric.form), self._says(metric, value)

    def _says(self, metric: Metric, found: Estimate) -> str:
        """The runs without a number are often the worst ones, so a mean says when it leaves some out."""
        fewer = f"only {found.runs} of {len(self.numbers)} runs have it" if 0 < found.runs < len(self.numbers) else ""
        return "; ".join(filter(None, [fewer, "" if metric.plain else metric.says]))

    def _by_seed(self) -> list[str]:
        """What each of several runs said, a line a seed."""
        if len(self.numbers) < 2:
            return []
        shown = [m for m in METRICS if m.by_seed and m.key in self]
        width = max(len(str(seed)) for seed in self.seeds)
        return [
            f"{head:<12} {seed:>{width}}: "
            + ", ".join(f"{m.name} {show(Estimate(numbers[m.key], 0.0, 1), m.form)}" for m in shown)
            for head, seed, numbers in zip(["By seed", *[""] * len(self.seeds)], self.seeds, self.numbers, strict=False)
        ]

    def table(self, brief: bool = False, with_warnings: bool = True) -> str:
        """Return the table as plain text. A `brief` one has `brief_rows`, and omits the single seeds and `infos`."""
        rows = self.brief_rows() if brief else self.rows()
        label = max((len(r[1]) for r in rows), default=0)
        value = max((len(r[2]) for r in rows), default=0)
        lines, section = [self.title], None
        for part, name, shown, note in rows:
            head = part if part != section else ""
            section = part
            lines.append(f"{head:<12} {name:<{label}}  {shown:>{value}}  {note}".rstrip())
        verdict = "holds" if self.correct else "VIOLATED, see the report"
        lines.append(f"{'Verdict':<12} safety (nothing twice, unpublished, unsubscribed) {verdict}")
        if misordered := [n["misordered"] for n in self.numbers if not math.isnan(n.get("misordered", math.nan))]:
            lines.append(f"{'':<12} order (node.order) {'VIOLATED, see the report' if any(misordered) else 'holds'}")
        lines += [
            f"{head:<12} NOT VALID, the numbers reflect the machine: {reason}"
            for head, reason in zip(["Validity", *[""] * len(self.invalid)], self.invalid, strict=False)
        ]
        if not brief:
            lines += self._by_seed()
            lines += [f"note: {note}" for note in self.infos]
        if with_warnings:
            lines += [f"warning: {note}" for note in self.warnings]
        return "\n".join(map(one_line, lines))  # names and notes come from files


def run_title(run: Run) -> str:
    """Return one line that identifies a run and its measurement settings."""
    return (
        f"{run.name}: {', '.join(run_labels(run))}; events published {run.window[0]:g}-{run.window[1]:g} s, "
        f"grace {run.grace:g} s, deadline {run.deadline:g} s"
    )


def run_labels(run: Run) -> list[str]:
    """Return the hosts, duration and seed, such as ["30 hosts", "120 s, simulated (sim)", "seed 1"]."""
    hosts = f"{len(run.hosts)} host{'' if len(run.hosts) == 1 else 's'}"
    return [hosts, f"{round(run.ended, 1):g} s, {world_label(run)}", f"seed {run.seed}"]


def world_label(run: Run) -> str:
    """Return the run's world and its kind of time, such as "in real time (netns)"."""
    time = "virtual" if (run.manifest.get("fidelity") or {}).get("virtual_time") else "real"
    return {"sim": "simulated (sim)", "field": "in the field"}.get(run.world, f"in {time} time ({run.world})")


def notes_cell(notes: Sequence[object]) -> str:
    """Notes for the column `notes` of a CSV file, one per line. They stand in the first row of what they are about."""
    return "\n".join(one_line(str(note)) for note in notes)


def _worth(metric: Metric, found: Estimate) -> bool:
    """Whether the table has a line for it."""
    known = not math.isnan(found.mean)
    return {"always": True, "known": known, "some": known and found.mean > 0, "never": False}[metric.shown]


def seconds(x: float) -> str:
    """A time with three significant digits, in ms or s."""
    factor, unit = _scale(x)
    return f"{x * factor:,.{_digits(x * factor)}f}{unit}"


def _scale(x: float) -> tuple[float, str]:
    return (1000, " ms") if abs(x) < 0.9995 else (1, " s")  # what rounds to 1000 ms is 1 s


def _digits(x: float) -> int:
    """Decimals that leave three significant digits; of less than 0.001 only those down to there."""
    rounded = float(f"{x:.2e}")
    return 0 if rounded == 0 else min(3, max(0, 2 - math.floor(math.log10(abs(rounded)))))


def show(found: Estimate, form: str) -> str:
    """A number with its unit, and the confidence interval when there are several runs."""
    if math.isnan(found.mean):
        return "-"
    if found.runs < 2:
        return one(found.mean, form)
    factor, unit, _, digits = FORMS[form]
    if form == "seconds":
        factor, unit = _scale(found.mean)
        digits = _digits(found.mean * factor)
    ends = found.interval(form)
    if form == "share" and (ends[0] == 0 or ends[1] == 1) and found.half:
        low, high = (f"{end * factor:.{digits}f}" for end in ends)
        return f"{found.mean * factor:.{digits}f} [{low}, {high}]{unit}"
    return f"{found.mean * factor:,.{digits}f} ± {found.half * factor:,.{digits}f}{unit}"


def one(x: float, form: str) -> str:
    """The number of one run with its unit."""
    if form == "seconds":
        return seconds(x)
    factor, unit, digits, of_mean = FORMS[form]
    return f"{x * factor:,.{digits if form != 'count' or x == int(x) else of_mean}f}{unit}"


format_estimate, format_value, format_seconds = show, one, seconds
