"""The stopping rule on given numbers, and the input files that identify a run."""

import json
import math
import tomllib

import pytest

from roamcast import __version__
from roamcast.analysis import AnalysisError
from roamcast.experiments.studies import study
from roamcast.experiments.studies.stored_runs import RunResult
from roamcast.topologies.scenario.keys import PATH_KEYS
from tests.analysis.support.summaries import marker
from tests.support.inputs.study import BASE, STUDY, write_study


def run_seeds(folder, half_width, ratio):
    """Return the number of seeds in each round. The first setting has one ratio, and the second `ratio(seed)`."""
    rounds = []

    class Sweep(study._Sweep):
        def _execute(self, planned):
            rounds.append(max(run.seed for run in planned))
            for run in planned:
                assert run.run_id not in self._results
                value = 0.5 if run.setting is given.settings[0] else ratio(run.seed)
                self._results[run.run_id] = RunResult({"ratio": value})

    rule = f'[stop]\nmetric = "ratio"\nhalf_width = {half_width}\nleast = 3\n'
    given = write_study(folder, STUDY.replace("1-2", "1-14") + rule)
    seeds, widest = Sweep(given, folder, None, "tables", set(), 1, ())._run_seeds()
    assert (widest <= half_width) == (seeds < 14)
    return rounds


@pytest.mark.parametrize(
    ("half_width", "rounds"), [(0.25, [3]), (0.24, [3, 4]), (0.2, [3, 5]), (0.001, [3, 6, 12, 14])]
)
def test_the_widest_setting_decides_and_the_seeds_at_most_double(tmp_path, half_width, rounds):
    assert run_seeds(tmp_path, half_width, lambda seed: seed % 3 / 10) == rounds  # ± 0.248 after three seeds


def test_one_run_with_the_metric_gives_no_interval(tmp_path):
    assert run_seeds(tmp_path, 0.1, lambda seed: 0.5 if seed in (1, 5) else math.nan) == [3, 6]


@pytest.mark.parametrize("key", [*(key for key in PATH_KEYS if key != "workload.flows"), "groups.cars.mobility.trace"])
def test_each_input_file_counts_by_its_content_and_not_by_its_name(tmp_path, key):
    def run_key(name, content):
        (tmp_path / name).write_text(content)
        value = str(tmp_path / name)
        for part in reversed(key.split(".")):
            value = {part: value}
        return study._key({"mobility": {}, "workload": {}, "radio": {}} | value)

    assert run_key("a.csv", "1") == run_key("b.csv", "1") != run_key("c.csv", "2")


def finished(params, **entries):
    """Return a worker's result, whose ratio is a tenth of the seed."""
    seed = params["scenario"]["run"]["seed"]
    stored = marker(params["scenario"], {"ratio": seed / 10}, version=__version__, commit="abc")
    return {"files": {f"_commits/{params['run_id']}.json": json.dumps(stored)}, **entries}


@pytest.mark.extended
def test_a_second_sweep_repeats_only_the_failed_runs_and_those_of_other_code(tmp_path, monkeypatch):
    def sweep(results):
        def run_all(run, pending, on_result, *_):
            for params in pending:
                on_result(params, results.get(params["scenario"]["run"]["seed"], finished)(params))

        reports = []
        monkeypatch.setattr(study.engine, "run_all", run_all)
        return study.sweep(given, tmp_path / "out", lambda *counts: reports.append(counts)), reports

    monkeypatch.setattr(study._Sweep, "_write_report", lambda *_: None)
    given = write_study(tmp_path, STUDY.replace("1-2", "1-3").replace(', "strawman"', ""))
    failure = {"failed": "no\nmemory", "logs": {"hosts.log": "killed"}}

    first, reports = sweep(
        {
            1: lambda params: finished(params, notes=["a", "b"]),
            2: lambda params: failure,
            3: lambda params: finished(params, code="older"),
        }
    )

    assert reports == [(0, 3, 0), (1, 3, 0), (2, 3, 1), (3, 3, 1)]
    assert [(row.seed, row.notes, row.commit) for row in first.table.rows] == [
        (1, "a\nb", "abc"),
        (2, "", None),
        (3, study.OTHER_CODE, "abc"),
    ]
    stem = tmp_path / "out/failed" / first.table.rows[1].run_id
    assert first.table.rows[1].failed.endswith(f"log: {stem}.hosts.log; to repeat the run: roamcast run {stem}.toml")
    assert tomllib.loads(stem.with_suffix(".toml").read_text())["run"]["seed"] == 2
    assert stem.with_suffix(".hosts.log").read_text() == "killed"

    second, _ = sweep({})

    assert (second.done, second.reused, second.other_code, second.seeds) == (2, 1, 1, 3)
    assert [(row.numbers["ratio"], row.notes) for row in second.table.rows] == [(0.1, "a\nb"), (0.2, ""), (0.3, "")]
    assert not list(stem.parent.iterdir())
    given = write_study(tmp_path, STUDY.replace("1-2", "8-9"))
    with pytest.raises(AnalysisError, match="holds the results of 3 runs, but none belongs to this study"):
        sweep({})


@pytest.mark.parametrize(
    ("keep", "capture", "is_kept"), [("tables", False, False), ("records", False, True), ("captures", True, True)]
)
def test_a_worker_is_asked_for_the_files_that_the_sweep_keeps(tmp_path, monkeypatch, keep, capture, is_kept):
    monkeypatch.setattr(study, "MAX_DEFAULT_REPORTS", 3)
    given = write_study(tmp_path, base=BASE.replace("[run]", "[run]\njournal = true"))
    sweep = study._Sweep(given, tmp_path, None, keep, set(), 1, ())
    requests = [sweep._params(run) for run in sweep._plan(given.seeds)]

    assert [(one["setting"], one["scenario"]["run"]["seed"], one["report"]) for one in requests] == [
        (f"reconcile={name}", seed, is_kept and seed == 1) for name in ("path", "strawman") for seed in (1, 2)
    ]
    output = {"name": "mine", "capture": capture, "journal": is_kept}
    assert requests[-1]["scenario"]["run"].items() >= output.items()
    assert requests[-1]["folder"] == (str(tmp_path) if is_kept else None)


def test_emulations_run_before_simulations_and_each_gets_its_options(tmp_path, monkeypatch):
    calls = []
    for name, module in (("emulated", "emulated"), ("simulated", "engine")):
        monkeypatch.setattr(
            f"roamcast.experiments.studies.{module}.run_all",
            lambda run, runs, on_result, *options, name=name: calls.append((name, runs, *options)),
        )
    monkeypatch.setattr("roamcast.analysis.spark.session.get_session", lambda *_, **__: calls.append("Spark"))
    sim, netns = ({"scenario": {"run": {"world": world}}} for world in ("sim", "netns"))
    sweep = study._Sweep(write_study(tmp_path), tmp_path, None, "tables", set(), 3, ("master", "remote", "session"))
    sweep._run_all([sim, netns], print)
    assert calls == ["Spark", ("emulated", [netns], 3), ("simulated", [sim], 3, "master", "remote", "session", [])]


def test_a_table_that_no_sweep_made_is_not_replaced(tmp_path):
    (tmp_path / "runs.csv").write_text("mine")
    with pytest.raises(AnalysisError, match="runs.csv: would be replaced, but no sweep made this folder"):
        study.sweep(write_study(tmp_path), tmp_path)
