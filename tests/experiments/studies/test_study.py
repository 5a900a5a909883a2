"""Sweeps: the table, reuse of results, failures and the stopping rule."""

import json
import signal
import time
from pathlib import Path

import pytest

from roamcast import __version__, api, topologies
from roamcast.analysis import AnalysisError, analyse
from roamcast.analysis.definitions.registry import METRICS
from roamcast.analysis.io import study_table
from roamcast.cli.commands import sweep as sweep_command
from roamcast.emulation import runner
from roamcast.experiments.studies import backends, study
from roamcast.mobility import plugins
from roamcast.topologies.scenario import study as studies
from tests.analysis.support.summaries import marker
from tests.support.command import here, roamcast, start
from tests.support.inputs.study import BASE, STUDY, write_study

FILES = ("runs.parquet", "runs.csv", "columns.csv")


def contents(folder: Path) -> list[bytes]:
    return [(folder / name).read_bytes() for name in FILES]


def test_the_command_sweeps_on_spark_and_reuses_its_results(tmp_path):
    write_study(tmp_path, STUDY.replace('"1-2"', '"1"'))
    done = here("sweep", "mine.toml", "--out", "out", "-j", 1, cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    rows = study_table.read(tmp_path / "out").rows
    assert [row.values["node.reconcile"] for row in rows] == ["path", "strawman"]
    assert all(row.numbers["delivered"] > 0 for row in rows)
    again = study.sweep(studies.load(tmp_path / "mine.toml"), tmp_path / "out")
    assert (again.done, again.reused) == (0, 2)


@pytest.mark.expensive
def test_a_sweep_has_every_metric_and_is_repeatable_and_resumable(tmp_path):
    given = write_study(tmp_path)
    out = tmp_path / "out"
    progress = []
    first = study.sweep(given, out, lambda *counts: progress.append(counts))
    assert (first.done, first.reused, first.other_code) == (4, 0, 0)
    assert progress == [(done, 4, 0) for done in range(5)]
    original = contents(out)
    rows = study_table.read(out).rows
    assert [(row.values["node.reconcile"], row.seed) for row in rows] == [
        ("path", 1),
        ("path", 2),
        ("strawman", 1),
        ("strawman", 2),
    ]

    # The numbers are those of a run with a directory, and with captures, which alone give the cost of reconciliation.
    scenario = topologies.load(tmp_path / "base.toml", {"node.reconcile": "path", "run.seed": 2, "run.capture": True})
    summary = analyse(runner.run(scenario, tmp_path / "run")).summary()
    assert len(summary) > 60
    assert {key: value for key, value in summary.items() if value == value} == {
        key: value for key, value in rows[1].numbers.items() if value == value and key in summary
    }
    assert set(rows[1].numbers) == {metric.key for metric in METRICS}

    markers = sorted(out.glob("tables/_commits/*.json"))
    assert (study.sweep(given, out).done, contents(out)) == (0, original)
    markers[0].unlink()
    markers[1].write_bytes(markers[1].read_bytes()[:-30])  # torn
    old = json.loads(markers[2].read_text())
    old["sweep"]["code"] = "older"
    markers[2].write_text(json.dumps(old))
    again = study.sweep(given, out, jobs=1)
    assert (again.done, again.reused, again.other_code) == (3, 1, 1)
    assert contents(out) == original
    assert study.sweep(write_study(tmp_path), tmp_path / "second").done == 4
    assert contents(tmp_path / "second") == original

    more = study.sweep(write_study(tmp_path, STUDY.replace("1-2", "1-3")), out)
    assert (more.done, more.reused) == (2, 4)
    assert len(list(out.glob("tables/outcomes/**/*.parquet"))) == 2
    pairs = analyse(out).sql("SELECT run_id, count(*) FROM outcomes GROUP BY ALL").collect()
    assert dict(pairs) == analyse(out).to_pandas("outcomes")["run_id"].value_counts().to_dict()
    assert len(pairs) == 6
    with pytest.raises(AnalysisError, match="out: holds the results of 6 runs, but none belongs to this study"):
        study.sweep(write_study(tmp_path, base=BASE.replace("20", "21")), out)
    (tmp_path / "other.toml").write_text(STUDY)
    with pytest.raises(
        AnalysisError, match="out: holds the study 'mine', whose table would be lost; give another `out=`"
    ):
        study.sweep(studies.load(tmp_path / "other.toml"), out)


@pytest.mark.expensive
def test_a_run_made_by_a_worker_with_different_code_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(backends, "source_digest", lambda *_: "another checkout")  # not in Spark's workers
    one = STUDY.replace('"1-2"', '"1"').replace(', "strawman"', "")
    [row] = study.sweep(write_study(tmp_path, one), tmp_path / "out").table.rows
    assert row.notes.startswith(study.OTHER_CODE)


@pytest.mark.extended
def test_runs_are_not_kept_if_their_log_was_changed_during_the_sweep(tmp_path, monkeypatch):
    def work(run, pending, ended, *_):
        ended(pending[0], run(pending[0]))
        log.write_text("time,host,kind\n5,0,k00\n6,1,k01\n")
        ended(pending[1], run(pending[1]))

    monkeypatch.setattr(study.engine, "run_all", work)
    (log := tmp_path / "log.csv").write_text("time,host,kind\n5,0,k00\n")
    with pytest.raises(AnalysisError, match="log.csv: changed during the sweep"):
        study.sweep(write_study(tmp_path, base=BASE + 'log = "log.csv"'), tmp_path / "out")
    assert len(study_table.read(tmp_path / "out").rows) == 1


@pytest.mark.extended
def test_settings_with_the_same_numbers_are_noted(tmp_path, monkeypatch, capsys):
    def work(run, pending, ended, *_):
        for given in pending:
            node = given["scenario"]["node"]
            seed = given["scenario"]["run"]["seed"]
            ratio = node["hello_interval"] * (1 if seed == 1 or node["digest"] else 0.5)
            stored = marker(given["scenario"], {"ratio": ratio, "latency_median": None})
            stored["summary"]["seed"] = seed
            ended(given, {"files": {f"_commits/{given['run_id']}.json": json.dumps(stored | {"version": __version__})}})

    monkeypatch.setattr(study.engine, "run_all", work)
    grid = "node.hello_interval = [0.5, 1]\nnode.digest = [true, false]\n"
    assert not list(
        study.ineffective_keys(
            study.sweep(write_study(tmp_path, STUDY.partition("node")[0] + grid), tmp_path / "a").table
        )
    )
    given = write_study(tmp_path, STUDY + grid)
    sweep_command.print_outcome(given, api.sweep(given, tmp_path / "b"))
    [note] = [line for line in capsys.readouterr().err.splitlines() if line.startswith("warning")]
    assert note.startswith('warning: node.reconcile: no effect on any number between the settings "reconcile=path, ')
    assert note.endswith("(and in 3 more pairs)")


@pytest.mark.expensive
def test_a_run_that_fails_is_named_and_the_rest_is_kept(tmp_path):
    """A trace that lost a host after the check."""
    (tmp_path / "trace.movements").write_text("0 0 0 20 0 0\n0 1 1 20 1 1\n")
    (tmp_path / "gone.movements").write_text("0 0 0 20 5 5\n0 1 1 20 2 2\n")
    write_study(
        tmp_path,
        STUDY.replace("node.reconcile", "mobility.trace").replace(
            '"path", "strawman"', '"trace.movements", "gone.movements"'
        ),
        BASE.replace("area = [150, 150]\nspeed = [2, 8]", 'trace = "trace.movements"').replace(
            "count = 5", "count = 2"
        ),
    )
    given = studies.load(tmp_path / "mine.toml")
    (tmp_path / "gone.movements").write_text("0 0 0 20 5 5\n")  # of one host, where two were checked
    outcome = study.sweep(given, tmp_path / "out")
    assert [bool(row.failed) for row in outcome.table.rows] == [False, False, True, True]
    assert "the trace has 1" in outcome.table.rows[2].failed
    assert "ratio" not in outcome.table.rows[2].numbers
    (tmp_path / "gone.movements").write_text("0 0 0 20 5 5\n0 1 1 20 2 2\n")
    again = study.sweep(given, tmp_path / "out")
    assert (again.done, again.reused) == (2, 2)
    assert not any(row.failed for row in again.table.rows)


@pytest.mark.expensive
def test_seeds_are_added_until_the_intervals_are_narrow(tmp_path):
    text = STUDY.replace("1-2", "1-12") + '[stop]\nmetric = "bytes_per_host_second"\nhalf_width = {}\nleast = 3\n'
    wide = study.sweep(write_study(tmp_path, text.format(1e9)), tmp_path / "out")
    assert (wide.seeds, wide.done) == (3, 6)
    assert 0 < wide.widest < 1e9
    narrow = study.sweep(write_study(tmp_path, text.format(wide.widest / 1.2)), tmp_path / "out")
    assert 3 < narrow.seeds <= 12
    assert narrow.reused == 6
    assert narrow.done == 2 * narrow.seeds - 6
    never = study.sweep(write_study(tmp_path, text.format(1e-9)), tmp_path / "out")
    assert never.seeds == 12
    assert len(never.table.rows) == 24
    assert never.widest > 1e-9
    assert study._next_seed_count(5, 1.1) == 7
    assert study._next_seed_count(5, 100) == study._next_seed_count(5, float("inf")) == 10
    assert study._next_seed_count(5, 1.0001) == 6


@pytest.mark.parametrize(
    "text, message",
    [
        (STUDY.replace("path", "pth"), 'node.reconcile: found "pth"; expected'),
        (
            STUDY + "run.capture = [true, false]",
            "run.capture: found a value for each setting; leave it out; it changes no number",
        ),
        (
            STUDY.replace("1-2", "1-9") + '[stop]\nmetric = "ration"\nhalf_width = 1',
            'stop.metric: found "ration", which is not a metric; did you mean "ratio"?',
        ),
        (STUDY.replace("1-2", "2-1"), 'seeds: found the range "2-1", which runs backwards'),
    ],
)
def test_a_refused_study_leaves_nothing_behind(tmp_path, text, message):
    (tmp_path / "base.toml").write_text(BASE)
    (tmp_path / "mine.toml").write_text(text)
    done = here("sweep", "mine.toml", cwd=tmp_path)
    assert done.returncode == 2, done.stderr
    assert done.stdout == "", done.stderr
    assert done.stderr.startswith(f"roamcast: mine.toml: {message}"), done.stderr
    assert len(done.stderr.splitlines()) == 1
    assert sorted(path.name for path in tmp_path.iterdir()) == [
        "base.toml",
        "mine.toml",
    ]


def test_a_warning_names_a_setting_unless_it_applies_to_all(tmp_path):
    grid = STUDY.partition("node")[0] + 'node.gossip_interval = [2, 3]\nnode.recovery = ["none"%s]'
    [some], [every] = (study.check(write_study(tmp_path, grid % more)) for more in (', "push"', ""))
    assert some == f'{every} (in the setting "gossip_interval=2, recovery=none" and 1 more of 4)'


def test_a_sweep_warns_that_it_keeps_no_journal(tmp_path):
    [warning] = study.check(write_study(tmp_path, base=BASE.replace("[run]", "[run]\njournal = true")))
    assert warning == "run.journal: has no effect without a run directory [unused-key]"


@pytest.mark.expensive
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_a_killed_sweep_keeps_its_finished_runs(tmp_path, number):
    write_study(tmp_path, STUDY.replace("1-2", "1-5"))
    process = start("sweep", "mine.toml", "-j", "2", cwd=tmp_path, start_new_session=True)
    folder = tmp_path / "studies" / "mine" / "tables" / "_commits"
    until = time.monotonic() + 300
    while time.monotonic() < until and len(list(folder.glob("*.json"))) < 3:
        time.sleep(0.02)
    process.send_signal(number)
    process.communicate(timeout=120)
    kept = {path: json.loads(path.read_text())["inputs"] for path in folder.glob("*.json")}
    assert 3 <= len(kept) < 10
    done = roamcast("sweep", "mine.toml", "-j", "2", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert f"{10 - len(kept)} runs done; {len(kept)} results reused" in done.stdout
    assert "s left" in done.stderr
    assert all(json.loads(path.read_text())["inputs"] == inputs for path, inputs in kept.items())
    assert len(list(folder.glob("*.json"))) == 10


def test_a_study_is_refused_as_a_scenario(tmp_path):
    write_study(tmp_path)
    done = here("run", "mine.toml", cwd=tmp_path)
    assert (done.returncode, done.stderr) == (
        2,
        "roamcast: mine.toml: a study, not a scenario; `roamcast sweep mine.toml` runs it\n",
    )


def test_a_changed_log_or_model_invalidates_cached_runs(tmp_path, monkeypatch):
    """The file names stay the same, and only their content changes."""
    (tmp_path / "x.toml").write_text(
        '[run]\nduration = 20\n[hosts]\ncount = 2\n[mobility]\nmodel = "plugin"\nname = '
        '"still"\n[workload]\nlog = "log.csv"\n'
    )
    monkeypatch.setenv("ROAMCAST_MOBILITY_PLUGINS", str(tmp_path / "still.py"))
    model = (
        "from roamcast.mobility import Movement, Trajectory\nimport numpy as np\ndef "
        "still(hosts, duration, seed):\n    return Movement([str(h) for h in range(hosts)], "
        "[Trajectory(np.zeros(1), np.array([[{}, 0.0]])) for h in range(hosts)], "
        "duration)\nMODELS = {{'still': still}}\n"
    )
    keys = []
    for place, value in ((1, 1), (2, 1), (2, 2), (2, 2)):
        (tmp_path / "still.py").write_text(model.format(place))
        (tmp_path / "log.csv").write_text(f"time,host,a\n1,0,{value}\n")
        for cached in (plugins.load, study._digest):
            cached.cache_clear()
        tables = study._tables(topologies.load(tmp_path / "x.toml"))
        keys.append((study._key(tables), study.plugin_digest(tables)))
    plugins.load.cache_clear()
    study._digest.cache_clear()
    assert len(set(keys)) == 3
    assert keys[2] == keys[3]
    (tmp_path / "more.py").write_text("METRICS = []\n")
    monkeypatch.setenv("ROAMCAST_METRIC_PLUGINS", str(tmp_path / "more.py"))
    assert (study._key(tables), study.plugin_digest(tables)) not in keys
