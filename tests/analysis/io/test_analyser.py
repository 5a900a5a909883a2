"""Analyses that are repeated, because their code has changed or because the user asks."""

import json

import pytest

import roamcast
from roamcast.analysis import AnalysisError, analyse, load
from roamcast.analysis.io import analyser, warehouse
from roamcast.analysis.io.run import read
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.spark import scheduling
from roamcast.compiled import SOURCES
from tests.analysis.support.ingest import tiny_run
from tests.support.command import here
from tests.support.inputs.study import STUDY, write_study

WRONG = 0.123


def falsify(tables, signature=None):
    """Make the stored ratios wrong, as a bug of other code would have. `signature` replaces that of today's code."""
    for path in tables.glob("_commits/*.json"):
        marker = json.loads(path.read_text())
        marker["summary"]["numbers"]["ratio"] = WRONG
        if signature is not None:
            marker["inputs"] = marker["inputs"].removesuffix(analyser.signature()) + signature
        path.write_text(json.dumps(marker))


def ratios(results):
    return [run.metrics["ratio"] for run in results.runs]


def codes(results):
    return {warning.code for warning in results.warnings}


def test_the_signature_covers_the_definitions_and_all_its_sources_exist():
    assert all((SOURCES / name).exists() for name in analyser.SOURCES)
    assert any((SOURCES / name / "definitions/registry.py").exists() for name in analyser.SOURCES)


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize(
    ("signature", "suffix"), [("", ""), ("@code@0.4.1", "-0.4.1"), (f"@code@{roamcast.__version__}", None)]
)
def test_only_the_results_of_another_release_are_kept_although_their_format_is_current(tmp_path, signature, suffix):
    path = tiny_run(tmp_path / "run")
    analyse_run(path)
    outcomes = load(path).to_pandas("outcomes")
    falsify(path / "tables", signature)
    for _ in range(2):
        with warehouse.analysing(read(path)):
            analyse_run(path)
    assert ratios(load(path)) != [WRONG]
    kept = list(path.glob("results-*"))
    if suffix is None:
        assert not kept
        return
    assert kept == [path / f"results-v{warehouse.migrations.TABLES.version}{suffix}"]
    earlier = load(kept[0] / "tables")
    assert ratios(earlier) == [WRONG]
    assert earlier.to_pandas("outcomes").equals(outcomes)


@pytest.mark.extended
def test_a_run_is_analysed_again_after_a_change_of_the_code_or_by_force(tmp_path, monkeypatch):
    path = tiny_run(tmp_path / "run")
    right = [analyse_run(path).numbers["ratio"]]
    falsify(path / "tables", f"@edited@{roamcast.__version__}")
    assert ratios(load(path)) == right
    falsify(path / "tables")
    assert ratios(load(path)) == [WRONG]
    assert here("analyse", "run", "--force", "--no-reports", cwd=tmp_path).returncode == 0
    assert ratios(load(path)) == right
    falsify(path / "tables")
    monkeypatch.setattr(scheduling, "MAX_SMALL_RUN", 0)
    assert ratios(analyse(path, reports=False, force=True)) == right
    refused = here("analyse", "run/tables", "--force", cwd=tmp_path)
    assert refused.returncode == 2
    assert "--force analyses no warehouse" in refused.stderr


@pytest.mark.extended
def test_a_stale_study_warns_and_its_kept_records_give_todays_numbers(tmp_path):
    out = tmp_path / "out"
    first = roamcast.sweep(write_study(tmp_path, STUDY.replace("1-2", "1")), out, keep="records")
    assert "stale-results" not in codes(first)

    falsify(out / "tables", "")  # by another release
    assert ratios(analyse(out)) == [WRONG, WRONG]
    falsify(out / "tables", f"@edited@{roamcast.__version__}")
    renewed = analyse(out)
    assert ratios(renewed) == ratios(first)
    assert list(renewed.settings()) == list(first.settings())
    assert "stale-results" not in codes(renewed)
    assert ratios(load(out)) == [WRONG, WRONG]
    assert "stale-results" in codes(load(out))

    for directory in (out / "runs").iterdir():
        falsify(directory / "tables")
    assert ratios(analyse(out, force=True)) == ratios(first)
    (out / "runs").rename(tmp_path / "away")
    with pytest.raises(AnalysisError, match="`force=` needs the records"):
        analyse(out, force=True)
