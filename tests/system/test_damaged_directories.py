"""Commands on damaged run directories and studies: no traceback, and no lost file."""

import json
import shutil
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.analysis.io import study_table
from roamcast.analysis.live import server
from roamcast.cli.main import main
from roamcast.emulation import runner
from roamcast.experiments.studies import store

CHAIN = Path(__file__).resolve().parents[2] / "topologies" / "chain-5.toml"


@pytest.fixture(scope="module")
def analysed(tmp_path_factory):
    scenario = topologies.load(CHAIN, {"run.duration": 30})
    path = runner.run(scenario, tmp_path_factory.mktemp("analysed") / "run", lambda *_: None)
    assert main(["capture", "ingest", str(path)]) == main(["analyse", str(path)]) == 0
    return path


@pytest.fixture
def run(analysed, tmp_path):
    return shutil.copytree(analysed, tmp_path / "run")


@pytest.fixture
def cli(tmp_path, monkeypatch, capsys):
    """Return a function that runs a command, asserts its exit code, and returns its output."""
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
    study_table.write(
        Path(), study_table.Table([], [study_table.Row(label, {}, 1, {"ratio": ratio}) for label, ratio in rows])
    )


@pytest.mark.expensive
def test_one_damaged_run_does_not_break_a_list(run):
    [marker] = run.glob("tables/_commits/*.json")
    marker.write_text(marker.read_text()[:100])
    assert server.list_runs(run.parent)[0].ratio is None
    change(run / "manifest.json", started="0001-01-01T00:00:00+10:00")
    assert len(server.list_runs(run.parent)) == 1


@pytest.mark.expensive
def test_a_figure_of_runs_notes_what_it_does_not_show(run, cli):
    change(run / "manifest.json", fidelity={"valid": False, "invalid_because": ["late"]})
    with (run / "nodes" / "0.jsonl").open("a") as log:
        log.write("\n")
    text = cli(0, "plot run run --over time --out .")
    assert "late; remove that cause, and repeat the run [invalid-run]" in text
    assert "[changed-files]" in text
    assert "1 seeds each" in text


@pytest.mark.expensive
@pytest.mark.parametrize("out", ["run/manifest.json", "runs.csv"])
def test_no_output_replaces_a_file_of_a_run_or_study(run, cli, out):
    write_table(("a", 1), ("b", 1))
    assert "belongs to" in cli(2, f"compare . --out {out}")


@pytest.mark.parametrize("name", ["runs.csv", "study"])
def test_a_sweep_overwrites_no_unrelated_file(cli, name):
    write_study("node.hello_interval")
    Path(name).write_bytes(b"\xff")
    assert "another --out" in cli(2, "sweep s.toml --out .")
    assert Path(name).read_bytes() == b"\xff"


def test_a_sweep_removes_only_its_own_temporary_files(tmp_path):
    for name in ("trial.1", "film.part", ".0123.part"):
        (tmp_path / name).touch()
    store.remove_temporary_files(tmp_path)
    assert {path.name for path in tmp_path.iterdir()} == {"trial.1", "film.part"}


def test_the_error_for_a_key_below_a_scalar_names_the_study_file(cli):
    write_study("run.duration.x")
    assert "s.toml: run.duration.x" in cli(2, "sweep s.toml")


@pytest.mark.extended
def test_a_figure_is_written_in_all_formats_or_none(cli):
    write_table(("a", 1))
    Path("figure-ratio.png").mkdir()
    cli(2, "plot .")
    assert not Path("figure-ratio.svg").exists()


@pytest.mark.parametrize("command", ["capture frames", "plot", "serve"])
def test_an_overlong_name_gives_a_one_line_error(cli, command):
    assert cli(2, f"{command} {'x' * 300}").count("\n") == 1
