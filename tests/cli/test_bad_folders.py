"""Damaged tables, other people's files and odd values: no traceback, no lost file, no wrong number without a note."""

from __future__ import annotations

import json
import math
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from roamcast import topologies
from roamcast.analysis import serve, stored, table
from roamcast.cli.main import main
from roamcast.emulation import runner
from roamcast.emulation.studies import store

CHAIN = Path(__file__).resolve().parents[2] / "topologies" / "chain-5.toml"


@pytest.fixture(scope="module")
def analysed(tmp_path_factory):
    scenario = topologies.load(CHAIN, {"run.duration": 30})
    path = runner.run(scenario, tmp_path_factory.mktemp("analysed") / "run", lambda *_: None)
    assert main(["ingest", str(path)]) == main(["analyse", str(path)]) == 0
    return path


@pytest.fixture
def run(analysed, tmp_path):
    return shutil.copytree(analysed, tmp_path / "run")


@pytest.fixture
def said(tmp_path, monkeypatch, capsys):
    """said(exit code, words) -> all output of the command."""
    monkeypatch.chdir(tmp_path)

    def command(code, words):
        capsys.readouterr()
        assert main(words.split()) == code
        return "".join(capsys.readouterr())

    return command


def change(path, **values):
    path.write_text(json.dumps(json.loads(path.read_text()) | values))


def write_study(key):
    Path("s.toml").write_text(f'base = "{CHAIN}"\nseeds = "1"\n[grid]\n{key} = [1]')


def write_table(*rows):
    table.write(Path(), table.Table([], [table.Row(label, {}, 1, {"ratio": ratio}) for label, ratio in rows]))


@pytest.mark.parametrize(
    ("name", "words"), [("delivered", "analyse run"), ("frames", "frames run"), ("traffic", "compare run other")]
)
def test_a_table_that_lost_a_part_is_written_again(run, said, name, words):
    shutil.copytree(run, "other")
    part = next((run / "tables" / f"{name}.parquet").rglob("part-*"))
    part.unlink()
    said(0, words)
    assert part.exists()


def test_an_analysis_keeps_a_file_among_its_tables(run, said):
    (run / "tables" / "mine.csv").touch()
    said(0, "analyse run")
    assert (run / "tables" / "mine.csv").exists()


def test_an_analysis_notes_another_version(run, said):
    change(run / "manifest.json", roamcast="9.0")
    assert "version 9.0" in said(0, "analyse run")


def test_a_damaged_summary_is_written_again(run, said):
    shutil.copytree(run, "other")
    change(run / "summary.json", notes=5)
    assert "analysing it first" in said(0, "compare run other")


def test_one_damaged_run_does_not_break_a_list(run, said):
    change(run / "summary.json", numbers={"ratio": 10**400})
    assert serve.listed(run.parent)[0][0].ratio == "–"
    change(run / "manifest.json", started="0001-01-01T00:00:00+10:00")
    said(0, "runs --folder .")


def test_a_figure_of_runs_notes_what_it_does_not_show(run, said):
    change(run / "manifest.json", fidelity={"valid": False, "invalid_because": ["late"]})
    (run / "nodes" / "0.jsonl").touch()
    text = said(0, "plot run run --over time --out .")
    assert "not valid: late" in text and "has changed" in text and "1 of 2 runs" in text


@pytest.mark.parametrize("out", ["run/manifest.json", "runs.csv"])
def test_no_output_replaces_a_file_of_a_run_or_study(run, said, out):
    write_table(("a", 1), ("b", 1))
    assert "belongs to" in said(2, f"compare . --out {out}")


def test_a_run_under_two_names_is_one_to_keep(run, said):
    said(0, f"runs remove run {run} --keep 1 --yes")
    assert run.exists()


def test_a_run_inside_another_is_not_removed_with_it(analysed, run, said):
    inner = shutil.copytree(analysed, run / "inner")
    assert "contains another run" in said(2, "runs remove run --yes") and inner.exists()


@pytest.mark.parametrize("name", ["runs.csv", "study"])
def test_a_sweep_replaces_no_file_of_somebody_else(said, name):
    write_study("node.hello_interval")
    Path(name).write_bytes(b"\xff")
    assert "another --out" in said(2, "sweep s.toml --out .") and Path(name).read_bytes() == b"\xff"


def test_a_sweep_removes_only_its_own_scratch(tmp_path):
    for name in ("trial.1", "film.part", ".0123.part"):
        (tmp_path / name).touch()
    store.remove_temporary_files(tmp_path)
    assert {path.name for path in tmp_path.iterdir()} == {"trial.1", "film.part"}


def test_new_tables_replace_ours_and_keep_those_of_the_user(tmp_path):
    run = SimpleNamespace(path=tmp_path, tables=tmp_path / "tables")
    run.tables.mkdir()
    for name in ("mine.parquet", "notes.txt", "moves.parquet", "delivered.parquet", "frames.parquet"):
        (run.tables / name).touch()
    with stored.growing(run) as new:
        (new / "outcomes.parquet").touch()
    assert {path.name for path in run.tables.iterdir()} == {"mine.parquet", "notes.txt", "outcomes.parquet"}


def test_a_key_inside_a_value_names_the_study(said):
    write_study("run.duration.x")
    assert "s.toml: run.duration.x" in said(2, "sweep s.toml")


@pytest.mark.parametrize(("row", "why"), [(("a", 0), "twice"), (("b", math.inf), "finite"), (("$\\x$", 1), "formula")])
def test_a_table_that_cannot_be_drawn_is_refused(said, row, why):
    write_table(("a", 1), row)
    assert why in said(2, "plot .")


def test_a_figure_is_written_in_all_formats_or_none(said):
    write_table(("a", 1))
    Path("figure-ratio.png").mkdir()
    said(2, "plot .")
    assert not Path("figure-ratio.svg").exists()


@pytest.mark.parametrize("command", ["frames", "plot", "serve", "runs show"])
def test_a_name_that_is_too_long_is_one_sentence(said, command):
    assert said(2, f"{command} {'x' * 300}").count("\n") == 1


@pytest.mark.parametrize("draw", ["uniform = [-1e308, 1e308]", "choice = [1, 2], weights = [1e308, 1e308]"])
def test_a_distribution_that_overflows_is_refused(said, draw):
    Path("w.toml").write_text(CHAIN.read_text().replace("value = 35", f"value = {{ {draw} }}"))
    assert "expected numbers between" in said(2, "check w.toml")


def test_the_replay_window_is_idle_only_where_nothing_replays(said):
    for strategy, idle in (("hierarchical", False), ("event", True)):
        Path("w.toml").write_text(f'base = "{CHAIN}"\n[node]\nstrategy = "{strategy}"\nreplay_window = 5')
        assert ("replay_window: has no effect" in said(0, "check w.toml")) == idle


def test_outcomes_with_a_part_too_many_or_too_few_are_not_drawn(run, said):
    outcomes = run / "tables" / "outcomes.parquet"
    shutil.copy(outcomes / "part-0.parquet", outcomes / "part-1.parquet")
    assert "analyse it again" in said(2, "plot run --over time --out .")
