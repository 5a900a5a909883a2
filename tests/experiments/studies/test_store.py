"""`reproduce` and `sweep` in a folder that somebody else has prepared."""

import subprocess

import pytest

from roamcast.analysis import AnalysisError
from roamcast.experiments.studies import store
from roamcast.util.atomic_write import TEMP_SUFFIX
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


def test_a_folder_keeps_its_owner_and_loses_only_the_partial_files_of_a_killed_process(tmp_path):
    for name in (f".0a1f{TEMP_SUFFIX}", f"mine{TEMP_SUFFIX}"):
        (tmp_path / name).touch()
    for _ in range(2):
        with store.locked_folder(tmp_path, "study", "park", "table"):
            assert (tmp_path / "study").read_text() == "park\n"
    assert {path.name for path in tmp_path.iterdir()} == {"study", f"mine{TEMP_SUFFIX}"}
    with pytest.raises(AnalysisError, match=r"another command \(its file study\)"):
        store.locked_folder(tmp_path, "evaluation", "park", "page").__enter__()


def test_the_key_of_a_run_ignores_the_order_of_its_parameters():
    assert store.key({"a": 1, "b": {"c": 2, "d": 3}}) == store.key({"b": {"d": 3, "c": 2}, "a": 1})
    assert store.key({"a": 1}) != store.key({"a": 2})
