"""`roamcast run --seeds`."""

from __future__ import annotations

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from tests.support.command import here
from tests.support.study import BASE


@pytest.mark.extended
def test_several_seeds_have_a_run_directory_each_as_if_run_alone(tmp_path):
    (tmp_path / "below.toml").write_text(BASE + "until = 15")
    (tmp_path / "base.toml").write_text('base = "below.toml"\nrun.duration = 21')
    done = here(
        "run",
        "base.toml",
        "--seeds",
        "3,5",
        "--set",
        "node.reconcile=strawman",
        "--set",
        "run.capture=false",
        "--out",
        "runs",
        "--no-analysis",
        cwd=tmp_path,
    )
    assert done.returncode == 0, done.stderr
    assert sorted(path.name for path in (tmp_path / "runs").iterdir()) == ["s3", "s5"]
    alone = runner.run(
        topologies.load(tmp_path / "base.toml", {"run.seed": 5, "node.reconcile": "strawman", "run.capture": False}),
        tmp_path / "alone",
    )
    for name in ("world.jsonl", *(f"nodes/{host}.jsonl" for host in range(5)), "scenario.toml"):
        assert (alone / name).read_bytes() == (tmp_path / "runs" / "s5" / name).read_bytes()


@pytest.mark.parametrize(
    "options, said",
    [
        (["--seeds", "3-1"], '--seeds: found the range "3-1", which runs backwards; give "1-3"'),
        (["--seeds", "1", "--seed", "2"], "--seed: not allowed with argument --seeds"),
        (["--seeds", "1", "--measure"], "--seeds: found together with --measure"),
        (["--seeds", "1-1,000"], "--seeds: found"),
        (["--seeds", "1-2", "--world", "netns"], "--seeds: found together with world netns"),
        (["--seeds", "1-2", "--watch"], "--watch: found together with world sim"),
        (["--seeds", "1-1001"], "--seeds: found 1,001 runs"),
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
def test_options_of_run_that_will_not_do_are_one_sentence(tmp_path, options, said):
    (tmp_path / "base.toml").write_text(BASE)
    done = here("run", "base.toml", *options, cwd=tmp_path)
    assert (
        done.returncode == 2 and done.stderr.startswith(f"roamcast: {said}") and len(done.stderr.splitlines()) == 1
    ), done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["base.toml"]
