"""What would help? Sweep a scenario, read its budget, sweep the variants to which that points, and rank them.

The result is an ordinary study. Its verdicts are those of `Results.compare`, so they agree with its report.
"""

import html
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.analysis.comparison import compare
from roamcast.analysis.comparison.compare import Comparison, MetricDifference
from roamcast.analysis.comparison.confidence import estimate
from roamcast.analysis.comparison.groups import RunGroup, factors
from roamcast.analysis.comparison.relevant_metrics import BRIEF_METRICS
from roamcast.analysis.definitions.reasons import CAUSES, OUT_OF_RANGE, reason_name
from roamcast.analysis.definitions.registry import BY_KEY, HIGHER
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.study_table import label_of
from roamcast.analysis.report.studies import comparison_table, loss_tables
from roamcast.analysis.report.studies.comparison import ComparisonReport
from roamcast.diagnostics import Diagnostic
from roamcast.experiments.studies import variants
from roamcast.experiments.studies.study import SweepResults, report_warnings
from roamcast.experiments.studies.variants import Variant
from roamcast.node.schema import config
from roamcast.topologies.scenario import examples, loader
from roamcast.topologies.scenario import study as studies
from roamcast.topologies.scenario.errors import ScenarioError, one_line, show
from roamcast.topologies.scenario.lint import unused
from roamcast.topologies.scenario.study import Study

BASELINE = "as given"
DEFAULT_SEEDS = "1-10"
# If fewer pairs than this share were avoidably lost, time ranks the variants in place of delivery.
MIN_LOST_SHARE = 0.001
MIN_PART_SHARE = 0.15  # A part of the budget gets its remedies tried if it has this share of the losses or the delay.
HIDDEN_PARTS = {"detection", "search", "routes"}  # Without a tree, their delay is `unknown`.
DELIVERY_METRICS = ("ratio", "ratio_all")


class Draft(NamedTuple):
    """The arguments of `study.build` for a scenario or a study, whose settings may still be open."""

    path: Path
    tables: dict[str, Any]
    base: studies.Layers = ()
    overrides: Mapping[str, Any] = {}

    @classmethod
    def read(cls, path: Path, overrides: Mapping[str, Any] = {}) -> Draft:
        """Return the draft of a scenario's or a study's file, or of an example. Raises ScenarioError."""
        if studies.is_study(path):
            file = examples.locate(path)
            return cls(file, loader.read(file), (), overrides)
        return cls(path, {}, loader.read_layers(path), overrides)

    def with_seeds(self, seeds: str | None) -> Draft:
        """Return the draft with these seeds, or else with its own or the default ones."""
        given = {} if seeds is None else {"seeds": seeds}
        return self._replace(tables={"seeds": DEFAULT_SEEDS} | self.tables | given)

    @property
    def lists_variants(self) -> bool:
        """Whether the user has given the settings, of which the first is the baseline."""
        return "settings" in self.tables

    @property
    def default_folder(self) -> Path:
        return Path("studies", self.path.stem if self.lists_variants else f"{self.path.stem}-advice")

    def build(self, added: Sequence[Variant] = ()) -> Study:
        """Return the study of the user's settings, or of the baseline and the `added` ones. Raises ScenarioError."""
        settings = [{"label": BASELINE}, *(one.setting() for one in added)]
        return studies.build(self.path, {"settings": settings} | self.tables, self.base, self.overrides)


class Advice(SweepResults):
    """The results of `advise`. They print as the conclusion, the ranked table and the budget.

    Attributes:
        metric: The key of the metric that ranks the variants.
        ranking: The `ComparisonReport` of the variants with the scenario as given, the most helpful first.
    """

    def __init__(self, results: SweepResults, metric: str, tried: Sequence[Variant], is_chosen: bool) -> None:
        vars(self).update(vars(results))
        report = self.compare()
        tested = [one.key for one in compare.tested_metrics(report.comparisons)]
        if is_chosen and metric not in tested:
            report = self.compare(metrics=[*tested, metric])
        # By default, `ratio_all` is tested only if hosts went down. Otherwise it equals `ratio`.
        self.metric = metric if is_chosen or metric in tested else "ratio"
        self._tried = tried
        self._blocks = [
            sorted((setting.comparison for setting in block if setting.comparison), key=self._gain, reverse=True)
            for block in comparison_table.blocks(report.comparisons)
        ]
        ranked = [one for block in self._blocks for one in block]
        conclusions = [*map(one_line, map(self._conclusion, self._blocks)), f"Ranked by {BY_KEY[self.metric].name}."]
        self.ranking: ComparisonReport = replace(report, comparisons=ranked, conclusions=conclusions)

    def __repr__(self) -> str:
        return self.brief()

    def _repr_html_(self) -> str:
        return f'<pre style="white-space: pre">{html.escape(self.brief())}</pre>'

    def brief(self) -> str:
        """Return the conclusion, the variants' ranked differences, the budget and the variants' settings as text."""
        budget = loss_tables.budget([block[0].left for block in self._blocks])
        sections = [self.ranking.brief()]
        if budget.headings:
            sections.append(comparison_table.as_text(budget))
        if self._tried:
            sections.append("\n".join(["Variants:", *map(_describe, self._tried)]))
        return "\n\n".join(sections)

    def write_report(self, path: str | Path, warnings: Sequence[str] = ()) -> None:
        """Write the study's report with the variants in their ranking. It shows `warnings` beside those of the runs."""
        given = [Diagnostic("mixed-runs", "", text) for text in warnings]
        replace(self.ranking, diagnostics=[*given, *self.ranking.diagnostics]).save(path)

    def _row(self, comparison: Comparison) -> MetricDifference | None:
        return comparison_table.Setting(comparison.right, comparison).difference(BY_KEY[self.metric])

    def _gain(self, comparison: Comparison) -> float:
        row = self._row(comparison)
        if row is None or math.isnan(row.difference.mean):
            return -math.inf
        return row.difference.mean if row.metric.better == HIGHER else -row.difference.mean

    def _conclusion(self, block: Sequence[Comparison]) -> str:
        """Return the sentences on one baseline, given its ranked comparisons."""
        baseline = block[0].left
        is_about_losses = self.metric in DELIVERY_METRICS
        shares = _avoidable_shares(baseline, "lost" if is_about_losses else "delay")
        sentences = [f"{baseline.label}:"] if len(self._blocks) > 1 else []
        if shares:
            part = max(shares, key=shares.__getitem__)
            cost = "losses" if is_about_losses else "delay"
            largest = f"{reason_name(part)} ({100 * shares[part]:.0f} %)"
            sentences.append(f"Apart from hosts out of range, the largest cause of {cost} is {largest}.")
        helpful = []
        undecided = 0
        for comparison in block:
            row = self._row(comparison)
            if row is None or self._gain(comparison) < _least_gain(row):
                continue
            if row.verdict in (compare.DIFFERS, compare.CONSTANT):
                helpful.append(comparison.right.runs[0].value("label"))
            elif row.verdict != compare.SIMILAR:
                undecided += 1
        sentences.append(f"What helps: {'; '.join(helpful)}." if helpful else "No variant is shown to help.")
        if undecided:
            sentences.append(f"The gain of {undecided} of the variants may be chance, as more seeds would tell.")
        return " ".join(sentences)


def _least_gain(row: MetricDifference) -> float:
    """Return the gain below which a variant is not worth a change."""
    return MIN_LOST_SHARE if row.metric.form == "share" else compare.RELATIVE_MARGIN * abs(row.left.mean)


def check_metric(metric: str | None) -> None:
    """Raise AnalysisError unless this metric can rank variants."""
    if metric is not None and metric not in BRIEF_METRICS:
        raise AnalysisError(f"`metric=`: found {show(metric)}; give one of {', '.join(BRIEF_METRICS)}")


def advise(draft: Draft, sweep: Callable[[Study], SweepResults], metric: str | None = None) -> Advice:
    """Run the draft and its variants through `sweep`, and rank them. Raises RoamcastError."""
    check_metric(metric)
    study = draft.build()
    if not draft.lists_variants and study.settings[0].scenario.imported:
        raise ScenarioError.at(draft.path, "imported", "an experiment that cannot be varied", "give a simulation")
    if not draft.lists_variants and study.settings[0].scenario.middleware:
        hint = "list the changes to try as the [[settings]] of a study, after the baseline"
        raise ScenarioError.at(draft.path, "middleware", "a system whose settings Roamcast does not know", hint)
    results = sweep(study)
    if not results.runs:
        raise AnalysisError(f"every run failed; {results.failed[0]}")
    first = results.where(label=label_of(study.settings[0].label))
    baselines = [RunGroup(label, setting.runs) for label, setting in first.settings().items()]
    if metric and not any(baseline.values(metric) for baseline in baselines):
        raise AnalysisError(f"`metric=`: the baseline's runs have no value for {metric}; choose another one")
    tried = []
    if not draft.lists_variants:
        tried = list(suitable_variants(draft, large_parts(baselines)))
        study = draft.build(tried)
        results = sweep(study)
    if not factors(results.runs):
        raise AnalysisError(
            results.failed[0] if results.failed else f"{draft.path}: found no variant; add [[settings]]"
        )
    advice = Advice(results, metric or _default_metric(baselines), tried, is_chosen=metric is not None)
    advice.write_report(advice.report, report_warnings(study, advice.outcome.table))
    return advice


def large_parts(baselines: Sequence[RunGroup]) -> set[str]:
    """Return the parts of the budget that have much of a baseline's avoidable losses, or of its delay."""
    budgets = (_avoidable_shares(baseline, quantity) for baseline in baselines for quantity in ("lost", "delay"))
    parts = {part for shares in budgets for part, share in shares.items() if share >= MIN_PART_SHARE}
    return parts | HIDDEN_PARTS if "unknown" in parts else parts


def suitable_variants(draft: Draft, parts: set[str]) -> Iterator[Variant]:
    """Yield the variants for these parts of the budget that are valid in the draft, and change something there."""
    for variant in variants.candidates(draft.build().settings[0].scenario, parts):
        try:
            scenario = draft.build([variant]).settings[-1].scenario
        except ScenarioError:  # it conflicts with the scenario, or equals it
            continue
        without_effect = {item.key for item in unused.check(scenario)}
        if without_effect.isdisjoint(f"node.{key}" for key in variant.node):
            yield variant


def _mean(group: RunGroup, key: str) -> float:
    return estimate(group.values(key).values()).mean


def _default_metric(baselines: Sequence[RunGroup]) -> str:
    has_losses = any(_mean(one, "avoidable_losses") >= MIN_LOST_SHARE * _mean(one, "expected_all") for one in baselines)
    has_times = all(one.values("interruption_time") for one in baselines)
    return "interruption_time" if has_times and not has_losses else "ratio_all"


def _avoidable_shares(baseline: RunGroup, quantity: str) -> dict[str, float]:
    """Return each cause's share of this quantity, which is "lost" or "delay". No variant brings hosts into range."""
    means = {part: _mean(baseline, f"budget_{quantity}_{part}") for part in CAUSES if part != OUT_OF_RANGE}
    costs = {part: mean for part, mean in means.items() if mean > 0}
    return {part: cost / sum(costs.values()) for part, cost in costs.items()}


def _describe(variant: Variant) -> str:
    changes = {**variant.node, **{f"workload.{key}": value for key, value in variant.workload.items()}}
    values = ", ".join(f"{key} = {config.as_text(value)}" for key, value in changes.items())
    aim = f" (aims at {', '.join(variant.parts)})" if variant.parts else ""
    return f"  {variant.label}: {values}{aim}"
