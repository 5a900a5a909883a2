"""`roamcast run --seeds`."""

import pytest

from roamcast import topologies
from roamcast.analysis import load
from roamcast.analysis.live.server import find_runs
from roamcast.emulation import runner
from tests.support.command import here
from tests.support.inputs.study import BASE


@pytest.mark.expensive
def test_seeds_are_a_resumable_sweep_whose_runs_equal_single_runs(tmp_path):
    (tmp_path / "below.toml").write_text(BASE + "until = 15")
    (tmp_path / "base.toml").write_text('base = "below.toml"\nrun.duration = 21')

    def run_seeds(*options):
        common = "--set", "node.reconcile=strawman", "--no-capture", "--out", "runs/mine"
        done = here("run", "base.toml", *common, "--seeds", *options, cwd=tmp_path)
        assert done.returncode == 0, done.stderr
        return {run.seed: run for run in load(tmp_path / "runs").runs}

    first = run_seeds("5")[5]
    overrides = {"run.seed": 5, "node.reconcile": "strawman", "run.capture": False}
    alone = runner.run(topologies.load(tmp_path / "base.toml", overrides), tmp_path / "alone")
    for name in ("world.jsonl", *(f"nodes/{host}.jsonl" for host in range(5)), "scenario.toml"):
        assert (alone / name).read_bytes() == (first.path / name).read_bytes()

    written = first.report.stat().st_mtime_ns
    assert list(run_seeds("3,5")) == [3, 5]
    assert first.report.stat().st_mtime_ns == written
    assert len(find_runs(tmp_path / "runs")) == 2
    assert len(list(run_seeds("5", "--journal")[5].path.glob("journals/*"))) == 5


@pytest.mark.parametrize(
    "options, said",
    [
        (["--seeds", "3-1"], '--seeds: found the range "3-1", which runs backwards; give "1-3"'),
        (["--seeds", "1", "--seed", "2"], "--seed: not allowed with argument --seeds"),
        (["--seeds", "1", "--measure"], "--seeds: found together with --measure"),
        (["--seeds", "1-1,000"], "--seeds: found"),
        (["--seeds", "1-2", "--watch"], "--watch: found together with --seeds"),
        (["--seeds", "1-1001"], "seeds: found 1,001 runs"),
        (["--seeds", "1-2", "--no-analysis"], "--no-analysis: found together with --seeds"),
        (["--set", "run"], '--set: found "run"; give KEY=VALUE'),
        (["--set", "=3"], "--set: found"),
        (["--set", "run.seed=1", "--seed", "2"], "--set run.seed: found its value twice"),
        (["--set", "a.b=1", "--set", "a.b=2"], "--set a.b: found its value twice"),
        (["--set", "run.duration=[1"], '--set run.duration: found "[1"; give a value'),
        (["--set", "run.duration=1\nx = 2"], "--set run.duration: found"),
        (["--set", "node.reconcil=path"], '--set node.reconcil: found an unknown key; did you mean "reconcile"?'),
        (["--set", "radio.range=-3"], "--set radio.range: found -3"),
    ],
)
def test_invalid_run_options_give_a_one_line_error(tmp_path, options, said):
    (tmp_path / "base.toml").write_text(BASE)
    done = here("run", "base.toml", *options, cwd=tmp_path)
    assert done.returncode == 2, done.stderr
    assert done.stderr.startswith(f"roamcast: {said}"), done.stderr
    assert len(done.stderr.splitlines()) == 1, done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["base.toml"]
