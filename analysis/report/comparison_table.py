"""The title, cells and conclusions of one comparison, which its text, LaTeX and HTML forms share."""

from __future__ import annotations

import math
from collections.abc import Sequence

from roamcast.analysis.metrics.registry import FORMS
from roamcast.analysis.report.text import OBSERVED_BOUND, format_mean, has_observed_bound
from roamcast.analysis.stats.compare import CONSTANT, DIFFERS, EQUAL, NOISE, UNCLEAR, Comparison, MetricDifference
from roamcast.analysis.stats.confidence import Estimate
from roamcast.analysis.stats.groups import format_value
from roamcast.topologies.errors import one_line

MAX_KEYS = 6  # in a title
_LATEX_ESCAPES = str.maketrans(
    {character: f"\\{character}" for character in "&%$#_{}"}
    | {character: f"${character}$" for character in "<>|"}
    | {"\\": r"\textbackslash{}", "~": r"\~{}", "^": r"\^{}", "±": r"$\pm$"}
)


def title(comparison: Comparison) -> str:
    """Return one line with the groups, their seeds and the keys in which they differ."""
    left, right = comparison.left, comparison.right
    keys = [f"{key} {format_value(a)[:40]} | {format_value(b)[:40]}" for key, (a, b) in comparison.settings.items()]
    more = f" and {len(keys) - MAX_KEYS} more" if len(keys) > MAX_KEYS else ""
    seeds = " | ".join(dict.fromkeys(", ".join(map(str, sorted(group.seeds))) for group in (left, right)))
    differences = f"differ in {', '.join(keys[:MAX_KEYS])}{more}" if keys else "the settings are the same"
    return f"{left.runs[0].name}, {left.label} | {right.label}: seeds {seeds}; {differences}"


def cells(comparison: Comparison) -> list[list[str]]:
    """Return a header and a row per metric: section, label, left, right, difference, and if tested p and verdict."""
    header = ["", "", comparison.left.label, comparison.right.label]
    header += ["difference [95% CI]", "p", ""] if comparison.test else ["difference"]
    return [header, *(_cells(row, comparison)[: len(header)] for row in comparison.rows)]


def conclusions(comparison: Comparison) -> list[str]:
    """Return sentences that name the test and summarize its verdicts."""
    if comparison.test is None:
        return ["One run per side cannot tell a difference from noise: give several seeds per side for a verdict."]
    left, right = comparison.left.seeds, comparison.right.seeds
    shared = sorted(set(left) & set(right))
    samples = f"seed by seed over {len(shared)} seeds" if comparison.paired else f"{len(left)} and {len(right)} seeds"
    lines = [f"Test: {comparison.test}, {samples}. p is after Holm's correction for {comparison.test_count} tests."]
    if not comparison.paired and len(shared) > 1:
        lines.append(f"Both sides have the seeds {', '.join(map(str, shared))}: compare only these for a paired test.")
    headings = {
        DIFFERS: "Significant",
        UNCLEAR: "Significant only before the correction",
        CONSTANT: "The same difference in every run",
    }
    for verdict, heading in headings.items():
        names = [row.metric.name for row in comparison.rows if row.verdict == verdict]
        if names or verdict == DIFFERS:
            lines.append(f"{heading}: {'; '.join(names) or 'nothing'}.")
    verdicts = [row.verdict for row in comparison.rows]
    return [*lines, f"Within noise: {verdicts.count(NOISE)} metrics. Equal in every run: {verdicts.count(EQUAL)}."]


def as_text(comparison: Comparison) -> str:
    """Return the title, the aligned cells and the conclusions."""
    rows = cells(comparison)
    lines = []
    section = None
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        shown = ["" if row[0] == section else row[0], *row[1:]]
        section = row[0]
        lines.append(
            "  ".join(f"{cell:{align}{width}}" for cell, align, width in zip(shown, "<<>>>><", widths)).rstrip()
        )
    return "\n".join(map(one_line, [title(comparison), *lines, "", *conclusions(comparison)]))


def as_latex(comparisons: Sequence[Comparison]) -> str:
    """Return one `tabular` with a block of rows for each comparison."""
    lines = [r"% Needs \usepackage{booktabs}", r"\begin{tabular}{lrrrrl}"]
    for index, comparison in enumerate(comparisons):
        header, *rows = ([one_line(cell).translate(_LATEX_ESCAPES) for cell in row] for row in cells(comparison))
        lines += [f"% {one_line(title(comparison))}", f"% {conclusions(comparison)[0]}"]
        lines += [r"\midrule" if index else r"\toprule", " & ".join(header[1:]) + r" \\", r"\midrule"]
        for row, (_, label, *values) in zip(comparison.rows, rows, strict=True):
            name = label if label == OBSERVED_BOUND else row.metric.name.translate(_LATEX_ESCAPES)
            lines.append(" & ".join([name, *(value.replace("-", "$-$") for value in values)]) + r" \\")
    return "\n".join([*lines, r"\bottomrule", r"\end{tabular}", ""])


def _cells(row: MetricDifference, comparison: Comparison) -> list[str]:
    known = [abs(side.mean) for side in (row.left, row.right) if side.runs]
    factor, unit, *_ = FORMS[row.metric.form]
    if row.metric.form == "seconds" and (max(known) < 1 or any(0 < mean < 0.1 for mean in known)):
        factor, unit = 1000, " ms"  # otherwise the smaller mean would round to zero
    change = row.difference
    half_widths = [
        factor * half for half in (row.left.half, row.right.half, (change.high - change.low) / 2) if half > 1e-12
    ]
    digits = _decimals(half_widths, [factor * mean for mean in known])
    is_paired = comparison.paired and comparison.test is not None
    sizes = len(comparison.left.seeds), len(comparison.right.seeds)

    def number(value: float) -> str:
        return "-" if math.isnan(value) else f"{round(value * factor, digits) + 0.0:,.{digits}f}"

    def coverage(runs: int, total: int) -> str:
        return f" ({runs} of {total} runs)" if runs < total else ""

    def mean(side: Estimate, total: int) -> str:
        text = format_mean(side, row.metric.form, number) if side.runs > 1 else number(side.mean)
        return f"{text}{unit}{'' if is_paired else coverage(side.runs, total)}" if side.runs else "-"

    observed = any(has_observed_bound(side.runs[0].diagnostics) for side in (comparison.left, comparison.right))
    interval = f" [{number(change.low)}, {number(change.high)}]" if change.high > change.low else ""
    return [
        row.metric.section,
        OBSERVED_BOUND if row.metric.key == "bound" and observed else row.metric.label,
        *map(mean, (row.left, row.right), sizes),
        f"{'+' if change.mean > 0 else ''}{number(change.mean)}{interval}",
        "" if math.isnan(row.p_holm) else "<0.001" if row.p_holm < 0.001 else f"{row.p_holm:.3f}",
        row.verdict + (coverage(row.runs, max(sizes)) if is_paired else ""),
    ]


def _decimals(half_widths: list[float], magnitudes: list[float]) -> int:
    """Return the decimals that give the narrowest interval two significant digits, or else the largest mean three."""
    if half_widths:
        return min(4, max(0, 1 - math.floor(math.log10(min(half_widths)))))
    if all(value == round(value) for value in magnitudes):
        return 0
    return min(4, max(0, 2 - math.floor(math.log10(max(magnitudes)))))
