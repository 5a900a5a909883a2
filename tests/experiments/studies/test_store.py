"""`reproduce` and `sweep` in a folder that somebody else has prepared."""

from __future__ import annotations

import subprocess

import pytest

from tests.support.checkout import ROOT
from tests.support.command import ENVIRONMENT, here
from tests.support.inputs.study import STUDY, write_study
from tests.support.module_shadowing import as_installed, poisoned

SWEEP = "sweep", "mine.toml"
REPRODUCE = "reproduce", "self-stabilizing", "--figure", "3.3", "--seeds", "1"


@pytest.mark.expensive
@pytest.mark.parametrize("words", [REPRODUCE, SWEEP], ids=lambda w: w[0])
def test_output_symlinks_are_not_written_through_or_echoed(tmp_path, words):
    write_study(tmp_path, STUDY.replace("1-2", "1-1"))
    (file := tmp_path / "victim").write_text("root:hush")
    (folder := tmp_path / "victims").mkdir()
    assert here(*words, "--out", "out", cwd=tmp_path).returncode == 0
    assert len(outputs := list((tmp_path / "out").iterdir())) > 4
    for output in outputs:
        aside = output.rename(tmp_path / "aside")
        output.symlink_to(folder if aside.is_dir() else file)
        done = here(*words, "--out", "out", cwd=tmp_path)
        assert done.returncode == 2, output
        assert "symbolic link" in done.stderr, output
        assert "hush" not in done.stderr, output
        assert file.read_text() == "root:hush"
        assert not list(folder.iterdir())
        output.unlink()
        aside.rename(output)


@pytest.mark.expensive
@pytest.mark.parametrize("words", [REPRODUCE, SWEEP], ids=lambda w: w[0])
def test_files_in_the_working_directory_are_not_imported(tmp_path, words):
    (folder := tmp_path / "theirs").mkdir()
    write_study(poisoned(folder, marker := tmp_path / "ran"))
    command = [*as_installed(tmp_path), *words, "--out", "out"]
    subprocess.run(command, cwd=folder, env=ENVIRONMENT | {"PYTHONPATH": f"{ROOT}/src:{ROOT}"}, check=True)
    assert not marker.exists(), marker.read_text()
