"""Labels stay as users wrote them, in figures, LaTeX tables and exports."""

import csv
import io
import warnings

import pytest
from matplotlib.figure import Figure

from roamcast.analysis import load
from roamcast.analysis.io import study_table
from roamcast.analysis.report import charts
from roamcast.analysis.report.labels import glyph_warning, missing_glyphs
from tests.support.command import here

LABELS = ["_old", "[2] tree", "=new", r"$5 \to $9 or $\x$", "*a--b"]


def write_study(folder, labels):
    rows = [
        study_table.Row(f"{label}: range={radius}", {"radio.range": radius}, seed, {"ratio": (index + seed) / radius})
        for index, label in enumerate(labels)
        for radius in (100, 150)
        for seed in (1, 2)
    ]
    rows = [row._replace(run_id=f"run-{index}") for index, row in enumerate(rows)]
    study_table.write(folder, study_table.Table([study_table.Column("radio.range", "m", "", "")], rows, "labels"))
    (folder / study_table.STUDY_FILE).write_text("labels")
    return load(folder)


def drawn(figure, texts):
    figure.savefig(io.BytesIO(), format="svg")  # would fail at the formula
    return [text.get_text() for text in texts]


@pytest.mark.extended
def test_a_legend_has_every_label(tmp_path):
    results = write_study(tmp_path, LABELS)
    figure = results.plot("ratio")
    assert drawn(figure, figure.legends[0].get_texts()) == LABELS
    axes = Figure().subplots()
    axes.plot([1], label="_hidden by the user")
    assert drawn(results.plot(ax=axes), axes.get_legend().get_texts()) == LABELS
    svg = charts.metric_against_key(results.chart()).svg
    assert all(f">{label}<" in svg for label in LABELS)


@pytest.mark.extended
def test_rows_and_panels_have_every_label(tmp_path):
    results = write_study(tmp_path, LABELS)
    figure = results.plot("ratio", x="label")
    assert drawn(figure, figure.axes[0].get_yticklabels()) == LABELS
    figure = results.plot("ratio", panels="label")
    assert drawn(figure, [axes.title for axes in figure.axes]) == LABELS
    figure = results.plot("ratio", against=LABELS[3])
    assert r"$\x$" in drawn(figure, [figure.axes[0].yaxis.label])[0]


def test_a_row_of_a_latex_table_begins_with_text(tmp_path):
    rows = write_study(tmp_path, LABELS).where({"radio.range": 100}).compare(by="label").to_latex().splitlines()[-7:-2]
    assert [row.partition(" & ")[0] for row in rows] == [
        r"\_old",
        "{[}2] tree",
        "=new",
        r"\$5 \textbackslash{}to \$9 or \$\textbackslash{}x\$",
        "{*}a{-}-b",
    ]


def test_csv_files_have_no_formula_and_parquet_has_the_exact_label(tmp_path):
    results = write_study(tmp_path, ["=new", "@old"])
    results.where({"radio.range": 100}).compare(by="label").save(tmp_path / "compared.csv")
    texts = [(tmp_path / name).read_text() for name in ("runs.csv", "compared.csv")]
    for text in (*texts, charts.metric_against_key(results.chart()).csv):
        cells = [cell for row in csv.reader(text.splitlines()) for cell in row]
        assert any(cell.startswith("'=new") for cell in cells)
        assert not any(cell.startswith(("=", "@")) for cell in cells)
    assert study_table.read(tmp_path).rows[0].setting == "=new: range=100"


@pytest.mark.extended
def test_missing_glyphs_give_one_warning(tmp_path):
    results = write_study(tmp_path, ["树", "洪泛"])
    with warnings.catch_warnings(action="error"):
        assert ">洪泛<" in charts.metric_against_key(results.chart()).svg  # a browser has its own fonts
    [line] = here("plot", ".", "--metric", "ratio", cwd=tmp_path).stderr.splitlines()
    assert "in place of 树 洪 泛" in line
    assert line.endswith("[missing-glyphs]")
    with pytest.warns(UserWarning, match="missing-glyphs") as caught:
        results.plot("ratio")._repr_png_()
    assert len(caught) == 1


def test_missing_glyphs_are_collected_and_listed_once_and_other_warnings_pass():
    with pytest.warns(UserWarning, match="other") as caught, missing_glyphs() as missing:
        for text in (*(f"Glyph {ord(glyph)} (X) missing from font" for glyph in "树洪树"), "other"):
            warnings.warn(text, stacklevel=1)
    assert len(caught) == 1
    assert "in place of 树 洪, which" in glyph_warning(missing).message
    assert "a b c d e f g h i j k l ..., which" in glyph_warning("abcdefghijklm").message
