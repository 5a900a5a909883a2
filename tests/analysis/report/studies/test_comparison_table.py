"""The cells, names and notes of the table of a comparison."""

import pytest

from roamcast.analysis import Results
from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.report.studies import comparison_table
from roamcast.analysis.report.studies.comparison_table import Cell, Row, Table, as_latex, as_text, format_seeds
from roamcast.diagnostics import Diagnostic
from tests.analysis.support.summaries import samples

CELLS = [Cell("-1.5", "± 0.25", "~")]


@pytest.mark.parametrize(
    ("seeds", "text"),
    [
        (range(6, 0, -1), "1, 2, 3, 4, 5, 6"),
        (range(7, 0, -1), "1 to 7"),
        ([1, 2, 3, 4, 5, 6, 8], "1, 2, 3, 4, 5, 6, 8"),
    ],
)
def test_only_a_long_range_without_gaps_is_given_by_its_ends(seeds, text):
    assert format_seeds(seeds) == text


def test_only_leading_values_that_repeat_the_row_above_are_blank():
    block = [*(Row("", CELLS, list(names)) for names in ("axp", "axq", "axq", "ayq", "byq")), Row("difference", CELLS)]
    table = Table("", ["ratio"], [block], [], ["one", "two", "three"])
    names = ["".join(name or "_" for name in names) for names, _ in table.labelled_rows(block)]
    assert names == ["axp", "__q", "__q", "_yq", "byq", "__difference"]


def test_intervals_get_their_own_line_only_if_the_table_is_too_wide():
    table = Table("title", ["ratio"], [[Row("old", CELLS)]], ["note"])
    wide, narrow = ([line.split() for line in as_text(table, width).splitlines()[3:-2]] for width in (80, 12))
    assert (wide, narrow) == ([["old", "-1.5", "±", "0.25", "~"]], [["old", "-1.5", "~"], ["±", "0.25"]])


def test_latex_has_minus_signs_and_marks_and_a_label_stays_text():
    lines = as_latex(Table("title", ["ratio"], [[Row("[a_b]--", CELLS)]] * 2, [])).splitlines()
    row = r"{[}a\_b]{-}- & $-$1.5$^{\sim}$ {\scriptsize $\pm$ 0.25} \\"
    assert lines[-6:-2] == [r"\midrule", row] * 2


def test_a_pair_has_its_means_its_difference_and_notes_on_the_clocks_and_the_test():
    def side(delays, errors):
        return [{"latency_mean": delay, "clock_error": error, "bound": 1.0} for delay, error in zip(delays, errors)]

    observed = [Diagnostic("observed-bound", "", "")]
    runs = samples(side([0.1, 0.11, 0.12], [0.001, 0.004, 0.002]), diagnostics=observed)
    runs += samples(side([0.2, 0.22, 0.24], [0.0] * 3), {"node.reconcile": "path"})
    table = comparison_table.build(Results(runs).compare(metrics=["latency_mean", "bound"]).comparisons)
    assert table.headings == ["mean end-to-end delay (ms)", "observed bound (%)"]
    # Half an interval is 4.303 / sqrt(3) standard deviations.
    assert [[row.label, *map(str, row.cells)] for row in table.blocks[0]] == [
        ["timed", "110 ± 25", "100.0 ± 0.0"],
        ["path", "220 ± 50 *", "100.0 ± 0.0 ="],
        ["difference", "+110 [85, 135]", "0.0"],
    ]
    assert table.notes == [
        "The settings that are compared with each other differ in node.reconcile.",
        "The latencies of real devices have a clock error of ± 4.00 ms.",
        "Compared with timed (paired t-test):",
        "  * differs significantly",
        "  = equal in every run",
    ]


def test_the_title_says_what_the_repetitions_are():
    def title(runs):
        return comparison_table.title([RunGroup("", runs)]).removeprefix("park: means with 95 % confidence intervals ")

    own_files = samples([1, 1], {"mobility.trace": "walk-{seed}.csv"})
    pooled = [
        run
        for name in "abc"
        for run in samples([1, 1], pooled_files=name, repetition_keys=frozenset({"mobility.trace"}))
    ]
    assert title(samples([1], first_seed=4)) == "park: seed 4"
    assert title(own_files) == "over the seeds 1, 2, each with its own mobility.trace"
    assert title(pooled) == "over the 3 files of mobility.trace, each averaged over the seeds 1, 2"
    assert title(pooled[::2]) == "over the 3 files of mobility.trace"
