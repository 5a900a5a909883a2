"""The copy of a study that a sweep makes before it replaces results."""

import json

import pytest

from roamcast import __version__, load
from roamcast.experiments.studies import backends, study
from tests.analysis.support.summaries import marker
from tests.support.command import here
from tests.support.inputs.study import STUDY, write_study


@pytest.mark.extended
def test_each_version_of_the_code_leaves_one_copy_also_if_its_sweep_resumes(tmp_path, monkeypatch):
    def sweep(code, ratio, interrupt=False):
        def run_all(run, pending, on_result, *_):
            for params in pending:
                stored = marker(params["scenario"], {"ratio": ratio}, version=__version__)
                on_result(params, {"files": {f"_commits/{params['run_id']}.json": json.dumps(stored)}})
                if interrupt:
                    raise KeyboardInterrupt

        monkeypatch.setattr(study.engine, "run_all", run_all)
        monkeypatch.setattr(backends, "source_digest", lambda packages: code)
        return study.sweep(given, out).earlier_results

    def ratios(folder):
        return load(folder).metrics()["ratio"].tolist()

    monkeypatch.setattr(study._Sweep, "_write_report", lambda *_: None)
    given = write_study(tmp_path)
    out = tmp_path / "out"
    assert sweep("first", 0.1) is sweep("first", 0.9) is None
    table = (out / "runs.csv").read_bytes()
    with pytest.raises(KeyboardInterrupt):
        sweep("second", 0.2, interrupt=True)
    assert sweep("second", 0.2) == out / "results-1"
    assert sweep("third", 0.3) == out / "results-2"
    assert sweep("third", 0.9) is None

    assert [ratios(out / name) for name in ("results-1", "results-2", "")] == [[0.1] * 4, [0.2] * 4, [0.3] * 4]
    assert (out / "results-1/runs.csv").read_bytes() == table
    assert sorted(path.name for path in out.rglob("*results*")) == ["results-1", "results-2"]


@pytest.mark.extended
def test_the_copy_has_the_tables_and_the_records_and_can_be_compared(tmp_path):
    write_study(tmp_path, STUDY.replace("1-2", "1").replace(', "strawman"', ""))
    command = ("sweep", "mine.toml", "--out", "out", "--keep", "records")
    assert "Earlier results" not in here(*command, cwd=tmp_path).stdout
    before = load(tmp_path / "out").to_pandas("published")
    [path] = tmp_path.glob("out/tables/_commits/*.json")
    stored = json.loads(path.read_text())
    stored["sweep"]["code"] = "older"
    path.write_text(json.dumps(stored))

    assert "Earlier results: out/results-1\n" in here(*command, cwd=tmp_path).stdout

    earlier = load(tmp_path / "out/results-1")
    assert earlier.to_pandas("published").equals(before)
    assert list(earlier.runs[0].path.glob("nodes/*"))
    assert earlier.runs[0].path.is_relative_to(tmp_path / "out/results-1")
    assert here("compare", "out/results-1", "--with", "out", cwd=tmp_path).returncode == 0
