"""The cells, names and notes of the table of a comparison."""

import pytest

from roamcast.analysis.report.studies.comparison_table import Cell, Row, Table, as_latex, as_text, format_seeds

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
