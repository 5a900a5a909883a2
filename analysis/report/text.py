"""The metrics of one run or of several seeds as text. Over several runs, each is a mean with its 95 % interval."""

import math
import textwrap
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from roamcast import validity
from roamcast.analysis.comparison.confidence import Estimate, estimate
from roamcast.analysis.definitions.reasons import WITHOUT_RADIO
from roamcast.analysis.definitions.registry import (
    BUILTIN_METRICS,
    FORMS,
    METRICS,
    SAFETY,
    Metric,
    bounds,
    with_counters,
)
from roamcast.analysis.io.catalog import flatten
from roamcast.analysis.report.answers import Answer, answers, hosts_out_of_range
from roamcast.analysis.report.disruption_text import describe
from roamcast.analysis.report.setup_labels import setup_labels
from roamcast.analysis.tracing.sample import costliest
from roamcast.diagnostics import Diagnostic
from roamcast.topologies.scenario.errors import one_line

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.metrics.result import RunResult

# The rows of the brief table, where a run has them. Violations and the metrics of plug-ins are added.
HEADLINE = {
    *("delivered", "ratio", "bound", "ratio_to_bound", "gap_notices"),
    *("latency_mean", "latency_median", "latency_p95", "airtime_per_delivery", "bytes_per_delivery"),
    *("interruptions", "interruption_median", "interruption_worst"),
    *("heal_tables", "heal_bound", "heal_late", "heal_never"),
    *("batteries_empty", "network_lifetime"),
}
# These rows are added where they are not zero.
OCCASIONAL = ("broadcast_share", "repairs", "roam_moves")
# If hosts went down, the table starts with these rows.
CHURN_HEADLINE = (
    *("host_churn", "link_churn", "return_wait_median", "return_ratio", "latency_all_p95"),
    *("ratio", "ratio_all"),
)
TEXT_WIDTH = 107  # characters of a line beside the headings
MAX_BRIEF_FLOWS = 5  # The brief table leaves a longer list of flows to the full one.
OBSERVED_BOUND = "observed bound"
_WORLD_LABELS = {"sim": "simulated (sim)", "field": "in the field", "imported": "imported"}
SAFETY_HOLDS = "Safety holds: no event was delivered twice, without being published, or without a subscription."
SAFETY_UNCHECKED = "No violation of safety was found, but imported files do not show every kind."
SAFETY_VIOLATED = "Safety is VIOLATED: the rows under Correctness count the wrong deliveries."
type Row = tuple[str, str, str, str]  # section, label, value, explanation


class Summary(Mapping[str, float]):
    """Mean metrics by key, over one or more runs. A metric that no run has is NaN."""

    def __init__(
        self,
        title: str,
        numbers: Sequence[Mapping[str, float]],
        diagnostics: Sequence[Diagnostic] = (),
        reports: Sequence[object] = (),
        seeds: Sequence[int] | None = None,
        invalid: Sequence[str] = (),
        setup: Sequence[str] = (),
        flows: Sequence[Sequence[str]] = (),
        disruption: str = "",
        out_of_range: str = "",
    ) -> None:
        self.title = title
        self.setup = list(setup)  # protocol, payload and churn
        self.flows = flows  # `flow_table.cells` of a single run with workload.flows
        self.disruption = disruption  # `costliest_disruption` of a single run
        self._out_of_range = out_of_range  # `hosts_out_of_range` of a single run
        self.notes = list(map(str, diagnostics))
        self.reports = list(reports)
        self.diagnostics = list(diagnostics)
        self.invalid = list(invalid)  # why the numbers are about the machine, not about the network
        self.numbers = [dict(n) for n in numbers]
        # one for each of `numbers`
        self.seeds = list(range(1, len(self.numbers) + 1)) if seeds is None else list(seeds)

    @classmethod
    def of_run(cls, result: RunResult) -> Summary:
        """Return the summary of one analysed run."""
        run = result.run
        setup = setup_labels(flatten(run.scenario))
        return cls(
            run_title(run),
            [result.numbers],
            result.diagnostics,
            seeds=[run.seed],
            invalid=run.invalid_because,
            setup=setup,
            disruption=costliest_disruption(result.disruptions.to_dict("records"), run.hosts),
            out_of_range=hosts_out_of_range(result.tables, run.hosts),
        )

    def __getitem__(self, key: str) -> float:
        return self.estimate(key).mean

    def __iter__(self) -> Iterator[str]:
        return iter(self.numbers[0] if self.numbers else ())

    def __len__(self) -> int:
        return len(self.numbers[0]) if self.numbers else 0

    def estimate(self, key: str) -> Estimate:
        """Return a metric's mean over the runs that have a value. Raises KeyError for an unknown key."""
        return estimate(n[key] for n in self.numbers)

    def text(self, metric: Metric) -> str:
        """Return a metric's mean with its unit, or the means of its bounds if they differ."""
        value = format_estimate(self.estimate(metric.key), metric.form)
        return format_bounds(*mean_bounds(self.numbers, metric.key), exact=value)

    @property
    def answers(self) -> list[Answer]:
        """How much arrived, why the rest did not, and what would help, each as a `question` and its `text`."""
        return answers(self, self._out_of_range)

    @property
    def correct(self) -> bool:
        """Whether every delivery of every run was safe."""
        return not any(n[key] > 0 for n in self.numbers for key in SAFETY)

    @property
    def verdict(self) -> str:
        """The sentence on safety. The files of an imported run may not show every kind of violation."""
        if not self.correct:
            return SAFETY_VIOLATED
        is_checked = not any(math.isnan(n[key]) for n in self.numbers for key in SAFETY)
        return SAFETY_HOLDS if is_checked else SAFETY_UNCHECKED

    @property
    def has_churn(self) -> bool:
        """Whether hosts went down, so that the delivery ratio alone would flatter the run."""
        is_flattered = self.get("ratio_all", 1) < self.get("ratio", 0)
        return self.get("host_churn", 0) > 0 or is_flattered or self.no_subscriber_stayed_up

    @property
    def no_subscriber_stayed_up(self) -> bool:
        """Whether every pair's host was down, so that only the metrics over all subscribers have a value."""
        return self.get("expected") == 0 and self.get("expected_all", 0) > 0

    @property
    def warnings(self) -> list[str]:
        """The notes on which the user probably has to act."""
        return [str(item) for item in self.diagnostics if item.level == "warning"]

    @property
    def infos(self) -> list[str]:
        """The notes that need no action."""
        return [str(item) for item in self.diagnostics if item.level == "info"]

    @property
    def routing(self) -> list[str]:
        """The sentences that say when and why the network left the tree. Empty if it stayed on the tree."""
        return [item.text for item in self.diagnostics if item.code == "left-tree"]

    def brief_rows(self) -> list[Row]:
        """Return about a dozen rows: delivery, interruptions, latency and cost."""
        known = [m for m in with_counters(self) if m.key in self and not math.isnan(self[m.key])]
        headline = HEADLINE
        if self.has_churn:
            headline = HEADLINE - {"delivered"} | set(CHURN_HEADLINE)
            known.sort(key=lambda m: CHURN_HEADLINE.index(m.key) if m.key in CHURN_HEADLINE else len(CHURN_HEADLINE))
        if self.no_subscriber_stayed_up:
            headline = headline | {"expected_all", "ratio_all_to_bound"}
        headline = headline | {key for key in OCCASIONAL if self.get(key, 0) > 0}
        if self.get("interruptions") == 0:
            headline.add("interruption_resolution")
        rows = []
        for metric in known:
            is_violation = metric.key in SAFETY and self[metric.key]
            is_wanted = metric.key in headline or metric not in BUILTIN_METRICS or is_violation
            if is_wanted and _is_shown(metric, self.estimate(metric.key)):
                rows.append(self._row(metric))
        return rows

    def rows(self) -> list[Row]:
        """Return the rows of the full table."""
        return [self._row(m) for m in with_counters(self) if m.key in self and _is_shown(m, self.estimate(m.key))]

    def _row(self, metric: Metric) -> Row:
        value = self.estimate(metric.key)
        if metric.key == "bound" and has_observed_bound(self.diagnostics):
            metric = replace(metric, label=OBSERVED_BOUND, description="from the contacts that the nodes observed")
        if metric.section == "Lost":
            metric = replace(metric, description=self._loss_description(metric))
        return metric.section, metric.label, self.text(metric), self._explanation(metric, value)

    def _loss_description(self, metric: Metric) -> str:
        """Return the main clause of a loss reason's description. Without radio links, some reasons say less."""
        description = metric.description
        if math.isnan(self.get("bound", math.nan)):
            description = WITHOUT_RADIO.get(metric.key.removeprefix("lost_"), description)
        return description.partition(";")[0]

    def _explanation(self, metric: Metric, value: Estimate) -> str:
        """Runs without a value are often the worst ones, so the row says when the mean omits some."""
        clauses = []
        if 0 < value.runs < len(self.numbers):
            clauses.append(f"only {value.runs} of {len(self.numbers)} runs have it")
        if metric.is_latency and (error := largest_clock_error(self.numbers)):
            clauses.append(f"clock error ± {format_seconds(error)}")
        if metric.description and not metric.plain:
            clauses.append(metric.description)
        return "; ".join(clauses)

    def _by_seed(self) -> list[str]:
        """Return a line for each seed, if there are several."""
        if len(self.numbers) < 2:
            return []
        shown = [m for m in METRICS if m.by_seed and m.key in self]
        width = max(len(str(seed)) for seed in self.seeds)
        lines = []
        for seed, numbers in zip(self.seeds, self.numbers, strict=False):
            values = [f"{m.name} {format_estimate(Estimate(numbers[m.key], 0.0, 1), m.form)}" for m in shown]
            lines.append(f"{seed:>{width}}: {', '.join(values)}")
        return _under_heading("By seed", lines)

    def table(self, brief: bool = False, with_warnings: bool = True) -> str:
        """Return the table as plain text. A `brief` one has `brief_rows`, and omits the costliest disruption,
        the single seeds and `infos`.
        """
        rows = self.brief_rows() if brief else self.rows()
        lines = [self.title]
        if self.setup:
            lines += _under_heading("Setup", ["; ".join(self.setup)])
        for question, text in self.answers:
            lines += _under_heading(question, textwrap.wrap(text, TEXT_WIDTH, break_on_hyphens=False))
        lines += _metric_lines(rows)
        has_few_flows = len(self.flows[1:]) <= MAX_BRIEF_FLOWS
        if self.flows and (has_few_flows or not brief):
            lines += _under_heading("By flow", align(self.flows))
        if not brief:
            lines += _under_heading("Costliest", self.disruption.splitlines())
        lines += _under_heading("Routing", self.routing)
        lines.append(f"{'Verdict':<12} {self.verdict}")
        if misordered := [n["misordered"] for n in self.numbers if not math.isnan(n.get("misordered", math.nan))]:
            verdict = "is VIOLATED; the report has examples" if any(misordered) else "holds"
            lines.append(f"{'':<12} The order that node.order asks for {verdict}.")
        if self.invalid:
            lines.append(f"{'Validity':<12} NOT VALID: {validity.explain(self.invalid)}")
        if not brief:
            lines += self._by_seed()
            lines += [item.format() for item in self.diagnostics if item.level == "info" and item.code != "left-tree"]
        if with_warnings:
            lines += [f"warning: {note}" for note in self.warnings]
        return "\n".join(map(one_line, lines))  # names and notes come from files


def align(rows: Sequence[Sequence[str]], gap: str = "  ") -> list[str]:
    """Return a line for each row of cells. The first column is flush left, and the others are flush right."""
    first, *others = (max(map(len, column)) for column in zip(*rows, strict=True))
    return [gap.join([label.ljust(first), *map(str.rjust, cells, others)]).rstrip() for label, *cells in rows]


def costliest_disruption(rows: Sequence[Mapping[str, Any]], names: Mapping[int, str]) -> str:
    """Return two lines on the row of `disruptions` that cost most of what was avoidable. Empty if nothing was."""
    ranked = costliest(rows)
    if not ranked:
        return ""
    row = ranked[0]
    text = f"{row['id']}: {describe(row, names)} at {row['broke']:.1f} s"
    if (row["protocol_seconds"] or 0) > 0:
        text += f"; the protocol took {format_duration(row, 'protocol_seconds')}"
    text += f"\npairs: {format_cost(row)}"
    if row["avoidable_pairs"] is not None and row["avoidable_pairs"] < row["lost_pairs"]:
        text += f"; {int(row['avoidable_pairs']) or 'none'} of the losses were avoidable"
    return text


def format_cost(row: Mapping[str, Any]) -> str:
    """Return the lost and delayed pairs of a row of `disruptions`."""
    lost = f"{row['lost_pairs']:,} lost"
    if down := row["lost_pairs"] - row["lost_expected_pairs"]:
        lost += f" ({down:,} in or near their host's downtime)"
    return f"{lost}, {row['delayed_pairs']:,} delayed"


def largest_clock_error(runs: Iterable[Mapping[str, float]]) -> float:
    """Return the largest `clock_error` (s) among the metrics of some runs, or 0 without real devices' clocks."""
    return max((numbers["clock_error"] for numbers in runs if numbers.get("clock_error", 0) > 0), default=0.0)


def has_observed_bound(diagnostics: Sequence[Diagnostic]) -> bool:
    """Return whether the bound of a run with these diagnostics comes from observed contacts."""
    return any(item.code == "observed-bound" for item in diagnostics)


def run_title(run: Run) -> str:
    """Return one line that identifies a run and its measurement settings."""
    return f"{run.name}: {', '.join(run_labels(run))}; {window_label(run.window, run.grace, run.deadline)}"


def window_label(window: Sequence[float], grace: float, deadline: float) -> str:
    """Return the clause of a title that tells which events are measured. Times are in seconds."""
    return f"events published {window[0]:g}-{window[1]:g} s, grace {grace:g} s, deadline {deadline:g} s"


def run_labels(run: Run) -> list[str]:
    """Return the hosts, duration and seed, such as ["30 hosts", "120 s, simulated (sim)", "seed 1"]."""
    hosts = f"{len(run.hosts)} host{'' if len(run.hosts) == 1 else 's'}"
    if run.middleware:
        hosts += f" with {run.middleware}"
    return [hosts, f"{round(run.ended, 1):g} s, {world_label(run)}", f"seed {run.seed}"]


def world_label(run: Run) -> str:
    """Return the run's world and its kind of time, such as "in real time (netns)"."""
    if (run.manifest.get("fidelity") or {}).get("desk"):
        return "on real nodes (desk replay)"
    time = "virtual" if (run.manifest.get("fidelity") or {}).get("virtual_time") else "real"
    return _WORLD_LABELS.get(run.world, f"in {time} time ({run.world})")


def notes_cell(notes: Sequence[object]) -> str:
    """Return the content of the column `notes` in a CSV file, with one note per line."""
    return "\n".join(one_line(str(note)) for note in notes)


def _under_heading(heading: str, texts: Sequence[str]) -> list[str]:
    """Return a line for each text. The first line has the heading in the table's left column."""
    lines = []
    for text in texts:
        lines.append(f"{heading:<12} {text}")
        heading = ""
    return lines


def _metric_lines(rows: Sequence[Row]) -> list[str]:
    """Return the rows in aligned columns. Only the first row of a section names the section."""
    label_width = max((len(label) for _, label, _, _ in rows), default=0)
    value_width = max((len(value) for _, _, value, _ in rows), default=0)
    lines = []
    previous_section = None
    for section, label, value, explanation in rows:
        heading = section if section != previous_section else ""
        previous_section = section
        line = f"{heading:<12} {label:<{label_width}}  {value:>{value_width}}  {explanation}"
        lines.append(line.rstrip())
    return lines


def _is_shown(metric: Metric, value: Estimate) -> bool:
    """Return whether the table has a row for the metric."""
    known = not math.isnan(value.mean)
    return {"always": True, "known": known, "some": known and value.mean > 0, "never": False}[metric.shown]


def format_seconds(x: float) -> str:
    """Return a time with three significant digits, in ms or s."""
    factor, unit = _time_unit(x)
    return f"{x * factor:z,.{_decimals(x * factor)}f}{unit}"


def mean_bounds(runs: Iterable[Mapping[str, float]], key: str) -> tuple[float, float]:
    """Return the means of a metric's two `bounds`, over the runs that have it."""
    known = [both for numbers in runs if not math.isnan((both := bounds(numbers, key))[0])]
    if not known:
        return math.nan, math.nan
    return sum(least for least, _ in known) / len(known), sum(most for _, most in known) / len(known)


def format_bounds(least: float, most: float, exact: str) -> str:
    """Return a duration as the range between its bounds (s), or as the text `exact` if they agree or are NaN."""
    if math.isinf(most):
        return f"at least {format_seconds(least)}"
    if not least < most or format_seconds(least) == format_seconds(most):
        return exact
    return f"{format_seconds(least)} to {format_seconds(most)}" if least else f"at most {format_seconds(most)}"


def format_duration(row: Mapping[str, Any], column: str) -> str:
    """Return a column of `interruptions` or of `disruptions` with its bounds, or "unknown"."""
    numbers = {key: value for key in (column, f"{column}_min", f"{column}_max") if (value := row.get(key)) is not None}
    if math.isnan(numbers.get(column, math.nan)):
        return "unknown"
    return format_bounds(*bounds(numbers, column), exact=format_seconds(numbers[column]))


def _time_unit(x: float) -> tuple[float, str]:
    return (1000, " ms") if abs(x) < 0.9995 else (1, " s")  # avoids "1000 ms"


def _decimals(x: float) -> int:
    """Return the number of decimals for three significant digits, but at most three."""
    rounded = float(f"{x:.2e}")
    return 0 if rounded == 0 else min(3, max(0, 2 - math.floor(math.log10(abs(rounded)))))


def format_estimate(value: Estimate, form: str) -> str:
    """Return a mean with its unit, and with its confidence interval if there are several runs."""
    if math.isnan(value.mean):
        return "-"
    if value.runs < 2:
        return format_value(value.mean, form)
    factor, unit, _, digits = FORMS[form]
    if form == "seconds":
        factor, unit = _time_unit(value.mean)
        digits = _decimals(value.mean * factor)
    return format_mean(value, form, lambda x: f"{x * factor:,.{digits}f}") + unit


def format_mean(value: Estimate, form: str, number: Callable[[float], str]) -> str:
    """Return "mean ± half", or "mean [low, high]" if the interval is clipped. `number` formats each value."""
    low, high = value.interval(form)
    if low > value.mean - value.half or high < value.mean + value.half:
        return f"{number(value.mean)} [{number(low)}, {number(high)}]"
    return f"{number(value.mean)} ± {number(value.half)}"


def format_value(x: float, form: str) -> str:
    """Return a value with its unit. `form` is a key of FORMS."""
    if form == "seconds":
        return format_seconds(x)
    factor, unit, digits, mean_digits = FORMS[form]
    return f"{x * factor:,.{digits if form != 'count' or x == int(x) else mean_digits}f}{unit}"
