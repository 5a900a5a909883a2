"""The table of settings by metrics, which the text, LaTeX and HTML forms of a comparison share."""

import math
import re
import shutil
import textwrap
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import NamedTuple

from roamcast.analysis.comparison import compare, repetitions
from roamcast.analysis.comparison.compare import Comparison, MetricDifference
from roamcast.analysis.comparison.groups import HASH_KEYS, RunGroup, partition, runs_of
from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.analysis.definitions.registry import FORMS, Metric
from roamcast.analysis.report.studies import key_labels
from roamcast.analysis.report.text import (
    OBSERVED_BOUND,
    align,
    format_mean,
    format_seconds,
    has_observed_bound,
    largest_clock_error,
    mean_bounds,
)
from roamcast.topologies.scenario.errors import one_line

PIPE_WIDTH = 200  # A line may have this many characters if the output is not a terminal.
MAX_KEYS = 6  # The notes name this many of the keys in which settings differ.
MAX_LISTED_SEEDS = 6  # A longer range of seeds is given by its ends.
MAX_COLUMNS = 12  # More metrics than this become the rows of the table, and the settings its columns.
MAX_KEY_COLUMNS = 4  # If more keys distinguish the settings, their labels name the rows instead.
MIN_HEADING_WIDTH = 10  # Headings wrap at their column's width, but not below this many characters.
LATEX_HEADING_WIDTH = 16  # Headings in LaTeX wrap at this many characters.
_MARKS = {  # The symbol and the legend of each verdict.
    compare.DIFFERS: ("*", "differs significantly"),
    compare.INCONCLUSIVE: (
        "?",
        "inconclusive: the interval is too wide to tell; add repetitions, or denser events for a range",
    ),
    compare.SIMILAR: (
        "~",
        f"similar: within {100 * compare.RELATIVE_MARGIN:g} % (percentages: {100 * compare.SHARE_MARGIN:g} point)",
    ),
    compare.EQUAL: ("=", "equal in every run"),
    compare.CONSTANT: ("!", "differs by the same amount in every run"),
}
_LATEX_ESCAPES = str.maketrans(
    {character: f"\\{character}" for character in "&%$#_{}"}
    | {character: f"${character}$" for character in "<>|"}
    | {"\\": r"\textbackslash{}", "~": r"\~{}", "^": r"\^{}", "±": r"$\pm$"}
    | {"≥": r"$\geq$", "∞": r"$\infty$"}
)
# After a line break or a rule, [ and * would begin its argument. Two hyphens would merge into a dash.
_LATEX_SYNTAX = re.compile(r"^ *[\[*]|-(?=-)")


class Setting(NamedTuple):
    """A group of runs, and its comparison with a baseline unless it is one."""

    group: RunGroup
    comparison: Comparison | None = None

    def difference(self, metric: Metric) -> MetricDifference | None:
        """Return the metric's difference from the baseline, if there is one."""
        if not self.comparison:
            return None
        for row in self.comparison.rows:
            if row.metric == metric:
                return row
        return None


class Cell(NamedTuple):
    """A number as text, with its interval and the symbol of its verdict."""

    value: str
    interval: str = ""
    mark: str = ""

    def __str__(self) -> str:
        return " ".join(filter(None, self))


class Row(NamedTuple):
    label: str
    cells: Sequence[Cell]
    values: Sequence[str] = ()  # under the table's `keys`


class Table(NamedTuple):
    """The formatted table. The first row of each block is the baseline of the others."""

    title: str
    headings: list[str]  # of the columns after the labels
    blocks: list[list[Row]]
    notes: list[str]
    keys: Sequence[str] = ()  # whose columns can replace the labels

    def label_headings(self) -> list[str]:
        """Return the headings of the columns that name the rows in print."""
        return list(map(key_labels.heading, self.keys)) or [""]

    def labelled_rows(self, block: Sequence[Row]) -> Iterator[tuple[list[str], Sequence[Cell]]]:
        """Yield the names and cells of a block's rows. A leading value that repeats the row above is left blank."""
        above: Sequence[str] = ()
        for row in block:
            names = list(row.values or [row.label])
            for index, value in enumerate(above[: len(names) - 1]):
                if names[index] != value:
                    break
                names[index] = ""
            above = row.values
            yield [""] * (len(self.label_headings()) - len(names)) + names, row.cells


def blocks(comparisons: Sequence[Comparison]) -> list[list[Setting]]:
    """Return each baseline, followed by the settings that are compared with it."""
    by_baseline: dict[str, list[Setting]] = {}
    for comparison in comparisons:
        block = by_baseline.setdefault(comparison.left.label, [Setting(comparison.left)])
        block.append(Setting(comparison.right, comparison))
    return list(by_baseline.values())


def build(comparisons: Sequence[Comparison], trends: Sequence[Comparison] = (), brief: Sequence[str] = ()) -> Table:
    """Return a row per setting and trend, and a column per metric. A single pair also gets a row with its differences.

    With `brief`, the table has only these metrics, and gives each mean with its difference from the baseline.
    """
    settings = blocks(comparisons)
    groups = [setting.group for block in settings for setting in block]
    tested = {metric.key: metric for metric in compare.tested_metrics(comparisons)}
    columns = [Column(tested[key], groups) for key in brief or tested if key in tested]
    headings = [column.heading for column in columns]
    runs = runs_of(groups)
    keys = _key_columns(settings)

    def row(setting: Setting) -> Row:
        cell_of = Column.mean_and_difference if brief and setting.comparison else Column.mean
        cells = [cell_of(column, setting) for column in columns]
        values = [key_labels.value_text(setting.group.runs[0], key, runs) for key in keys]
        return Row(setting.group.label, cells, values)

    def trend_row(trend: Comparison) -> Row:
        cells = [column.difference(Setting(trend.right, trend)) for column in columns]
        return Row(key_labels.trend_name(trend, runs), cells)

    rows = [list(map(row, block)) for block in settings]
    if len(comparisons) == 1 and not brief:
        differences = [column.difference(settings[0][1])._replace(mark="") for column in columns]
        rows[0].append(Row("difference", differences))
    if trends:
        rows.append(list(map(trend_row, trends)))
    notes = list(_notes(comparisons, trends, rows, is_brief=bool(brief)))
    if len(columns) > MAX_COLUMNS:
        headings, rows = _transpose(headings, rows)
        keys = []
    return Table(title(groups), headings, rows, notes, keys)


def _transpose(headings: list[str], row_blocks: list[list[Row]]) -> tuple[list[str], list[list[Row]]]:
    """Return the headings and the single block of a table with a row for each of the former columns."""
    rows = [row for block in row_blocks for row in block]
    transposed = []
    for index, heading in enumerate(headings):
        cells = tuple(row.cells[index] for row in rows)
        transposed.append(Row(heading, cells))
    return [row.label for row in rows], [transposed]


def _key_columns(settings: Sequence[Sequence[Setting]]) -> list[str]:
    """Return the keys whose values name the settings, those that are equal within a block first, or no keys."""
    first_runs = [[setting.group.runs[0] for setting in block] for block in settings]
    runs = [run for block in first_runs for run in block]
    keys = key_labels.distinguishing_keys(runs)
    if len(keys) > MAX_KEY_COLUMNS or len(partition(runs, keys)) < len(runs):
        return []
    return sorted(keys, key=lambda key: any(len(partition(block, [key])) > 1 for block in first_runs))


def as_text(table: Table, width: int = 0) -> str:
    """Return the table with its title and notes. Beyond `width`, or the terminal's, intervals get their own lines."""
    lines = _text_lines(table, stacked=False)
    if max(map(len, lines)) > (width or shutil.get_terminal_size((PIPE_WIDTH, 0)).columns):
        lines = _text_lines(table, stacked=True)
    return "\n".join(map(one_line, [table.title, "", *lines, "", *table.notes]))


def as_latex(table: Table) -> str:
    """Return a `tabular` for the package booktabs. The title and the notes are comments, for use in a caption."""

    def escape(text: str) -> str:
        return _LATEX_SYNTAX.sub(r"{\g<0>}", one_line(text).translate(_LATEX_ESCAPES))

    def heading(text: str) -> str:
        return r"\shortstack[r]{" + r" \\ ".join(map(escape, _wrap(text, LATEX_HEADING_WIDTH))) + "}"

    def cell(content: Cell) -> str:
        text = number(content.value)
        if content.mark:
            text += "$^{" + content.mark.replace("~", r"\sim") + "}$"
        if content.interval:
            text += rf" {{\scriptsize {number(content.interval)}}}"
        return text

    def number(text: str) -> str:
        return text.translate(_LATEX_ESCAPES).replace("-", "$-$").replace("–", "--")

    lines = [r"% Needs \usepackage{booktabs}", *(f"% {one_line(line)}" for line in (table.title, *table.notes))]
    label_headings = table.label_headings()
    lines += [rf"\begin{{tabular}}{{{'l' * len(label_headings)}{'r' * len(table.headings)}}}", r"\toprule"]
    lines.append(" & ".join([*map(escape, label_headings), *map(heading, table.headings)]) + r" \\")
    for block in table.blocks:
        lines.append(r"\midrule")
        for names, cells in table.labelled_rows(block):
            lines.append(" & ".join([*map(escape, names), *map(cell, cells)]) + r" \\")
    return "\n".join([*lines, r"\bottomrule", r"\end{tabular}", ""])


class Column:
    """Formats one metric in the same unit for all settings."""

    def __init__(self, metric: Metric, groups: Sequence[RunGroup]) -> None:
        self._metric = metric
        self._factor, unit, *_ = FORMS[metric.form]
        means = [group.estimate(metric.key).mean for group in groups]
        if metric.form == "seconds" and any(0 < mean < 1 for mean in means):
            self._factor, unit = 1000, "ms"
        is_observed = metric.key == "bound" and any(has_observed_bound(group.runs[0].diagnostics) for group in groups)
        name = OBSERVED_BOUND if is_observed else metric.name
        self.heading = f"{name} ({unit.strip()})" if unit else name

    def mean(self, setting: Setting) -> Cell:
        mean = setting.group.estimate(self._metric.key)
        if not mean.runs:
            return Cell("-")
        text = format_mean(mean, self._metric.form, lambda value: self._number(value, mean.mean))
        value, _, interval = text.partition(" ")
        if mean.runs == 1:
            interval = ""
        if span := self._range(setting.group):
            value, interval = span, ""
        if mean.runs < len(setting.group.repetitions):
            interval += f" ({mean.runs} of {len(setting.group.repetitions)} runs)"
        return Cell(value, interval.strip(), _mark(setting.difference(self._metric)))

    def _range(self, group: RunGroup) -> str:
        """Return the means of a duration's two bounds, or "" if they agree."""
        least, most = mean_bounds((run.metrics for run in group.runs), self._metric.key)
        if math.isinf(most):
            return f"≥{self._number(least, least)}"
        if not least < most or self._number(least, most) == self._number(most, most):
            return ""
        return f"{self._number(least, most)}–{self._number(most, most)}"

    def mean_and_difference(self, setting: Setting) -> Cell:
        change = self.difference(setting)
        beside = "" if change.value == "-" else f"({change._replace(mark='')})"
        return Cell(self.mean(setting).value, beside, change.mark)

    def difference(self, setting: Setting) -> Cell:
        row = setting.difference(self._metric)
        if row is None or math.isnan((change := row.difference).mean):
            return Cell("-")
        scale = max(abs(row.left.mean), abs(row.right.mean))
        mean, low, high = (self._number(value, scale) for value in change[:3])
        interval = f"[{low}, {high}]" if change.high > change.low else ""
        return Cell(f"+{mean}" if change.mean > 0 else mean, interval, _mark(row))

    def _number(self, value: float, scale: float) -> str:
        """Return a value with the decimals that give `scale` three significant digits, or one for a percentage."""
        if math.isinf(value):
            return "∞" if value > 0 else "-∞"
        scale = abs(scale * self._factor)
        if self._metric.form == "share":
            digits = 1
        elif scale == 0 or (self._metric.form == "count" and scale % 1 == 0 and value % 1 == 0):
            digits = 0
        else:
            digits = min(4, max(0, 2 - math.floor(math.log10(scale))))
        return f"{round(value * self._factor, digits) + 0.0:,.{digits}f}"


def _mark(row: MetricDifference | None) -> str:
    return _MARKS[row.verdict][0] if row and row.verdict in _MARKS else ""


def title(groups: Sequence[RunGroup]) -> str:
    """Return the name of the runs, and a description of their repetitions."""
    names = ", ".join(dict.fromkeys(group.runs[0].name for group in groups))
    runs = runs_of(groups)
    seeds = " | ".join(dict.fromkeys(format_seeds(group.seeds) for group in groups))
    if all(len(group.repetitions) == 1 for group in groups):
        return f"{names}: seed {seeds}"
    over = f"the seeds {seeds}"
    if runs[0].pooled_files:
        counts = " | ".join(dict.fromkeys(str(len(group.repetitions)) for group in groups))
        over = f"the {counts} {repetitions.describe(runs)}"
        if len(groups[0].seeds) > 1 and len(groups[0].runs) > len(groups[0].repetitions):
            over += f", each averaged over the seeds {seeds}"
    elif keys := repetitions.files_by_seed(runs):
        over += f", each with its own {' and '.join(keys)}"
    return f"{names}: means with 95 % confidence intervals over {over}"


def format_seeds(seeds: Sequence[int]) -> str:
    """Return the seeds in ascending order, or the two ends of a long range."""
    ordered = sorted(seeds)
    if len(ordered) > MAX_LISTED_SEEDS and ordered[-1] - ordered[0] == len(ordered) - 1:
        return f"{ordered[0]} to {ordered[-1]}"
    return ", ".join(map(str, ordered))


def _notes(
    comparisons: Sequence[Comparison], trends: Sequence[Comparison], rows: Sequence[Sequence[Row]], is_brief: bool
) -> Iterator[str]:
    """Yield the keys in which the settings differ, the test, and the legend of the verdicts that occur."""
    if not is_brief:
        yield _differences_note(comparisons)
    if error := largest_clock_error(run.metrics for comparison in comparisons for run in comparison.runs):
        yield f"The latencies of real devices have a clock error of ± {format_seconds(error)}."
    tests = dict.fromkeys(f"{comparison.test}-test" for comparison in comparisons if comparison.test)
    if not tests:
        yield "One run per setting cannot tell a difference from chance: give several seeds for a verdict."
        return

    settings = blocks(comparisons)
    if len(settings) > 1:
        baseline = "the first setting of each block"
    else:
        baseline = settings[0][0].group.label
    method = " or ".join(tests)
    test_count = comparisons[0].test_count
    if test_count > 1:
        method += f", Holm's correction for {test_count} tests"
    if any(set("≥–") & set(cell.value) for block in rows for row in block for cell in row.cells):
        yield "A range has the bounds of a duration that lost events do not time exactly. The verdict holds for both."
    if trends:
        yield f"A trend is the change along a fitted line (Holm's correction for {trends[0].test_count} tests)."
    yield f"{'In parentheses are the differences from' if is_brief else 'Compared with'} {baseline} ({method}):"

    marks = {cell.mark for block in rows for row in block for cell in row.cells}
    yield from (f"  {mark} {legend}" for mark, legend in _MARKS.values() if mark in marks)

    shared = _unpaired_shared_seeds(comparisons)
    if len(shared) > 1:
        seeds = ", ".join(map(str, shared))
        yield f"The settings share the seeds {seeds}: compare only these for a paired test."


def _differences_note(comparisons: Sequence[Comparison]) -> str:
    """Return a sentence that names the keys in which the settings differ."""
    differing = dict.fromkeys(key for comparison in comparisons for key in comparison.settings)
    if not differing:
        return "The settings are the same."
    keys = [key for key in differing if not key.startswith(HASH_KEYS)]
    if not keys:
        keys = [f"the content of {key.partition('.')[2]}" for key in differing]
    return f"The settings that are compared with each other differ in {enumerate_briefly(keys, MAX_KEYS)}."


def _unpaired_shared_seeds(comparisons: Sequence[Comparison]) -> list[int]:
    """Return the seeds that all settings of the unpaired comparisons have, unless the repetitions are files."""
    unpaired = [comparison for comparison in comparisons if not comparison.paired]
    is_pooled = comparisons[0].left.runs[0].pooled_files
    if not unpaired or is_pooled:
        return []
    shared = set(unpaired[0].left.seeds)
    for comparison in unpaired:
        shared.intersection_update(comparison.left.seeds, comparison.right.seeds)
    return sorted(shared)


def _wrap(heading: str, width: int) -> list[str]:
    return textwrap.wrap(heading, width, break_long_words=False, break_on_hyphens=False)


def _text_lines(table: Table, stacked: bool) -> list[str]:
    """Return the aligned lines. Each column ends with two characters for the marks."""
    body: list[list[str]] = []
    for block in table.blocks:
        if body:
            body.append([""] * (len(table.headings) + 1))  # an empty line between blocks
        for row in block:
            body += _row_lines(row, stacked)
    widths = [max(map(len, column)) for column in zip(*body, strict=True)]
    return align(_header_lines(table.headings, widths[1:]) + body, gap=" ")


def _row_lines(row: Row, stacked: bool) -> list[list[str]]:
    """Return the texts of a row's line. If `stacked` is set, any intervals get a second line."""
    values = [row.label]
    for cell in row.cells:
        text = cell.value
        if not stacked:
            text = f"{cell.value} {cell.interval}".strip()
        values.append(f"{text} {cell.mark:1}")
    if stacked and any(cell.interval for cell in row.cells):
        intervals = [f"{cell.interval}  " for cell in row.cells]
        return [values, ["", *intervals]]
    return [values]


def _header_lines(headings: Sequence[str], widths: Sequence[int]) -> list[list[str]]:
    """Return the texts of the header's lines. Headings wrap at their column's width, and all end on the last line."""
    bottom_up = []
    for heading, width in zip(headings, widths, strict=True):
        parts = _wrap(heading, max(width - 2, MIN_HEADING_WIDTH))
        bottom_up.append([f"{part}  " for part in reversed(parts)])
    lines = [["", *parts] for parts in zip_longest(*bottom_up, fillvalue="  ")]
    return lines[::-1]
