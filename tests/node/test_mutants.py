"""Every mutant still applies and compiles, and the runner works."""

from __future__ import annotations

import shutil

import pytest

from tests.mutants import ROOT, Mutant, groups
from tests.mutants.__main__ import FOLDERS, TESTS, first_failure, main
from tests.mutants.__main__ import tests_of as files_of
from tests.mutants.operators import FILES, sample


@pytest.mark.parametrize("group", groups())
def test_each_mutant_applies_and_compiles(group):
    mutants = groups()[group]
    assert len({mutant.name for mutant in mutants}) == len(mutants)
    for mutant in mutants:
        assert mutant.file.startswith(FOLDERS[group]) and mutant.does
        compile(mutant.applied((ROOT / mutant.file).read_text()), mutant.file, "exec")


def test_each_group_has_tests_and_all_of_them_exist():
    assert all(any(ROOT.glob(pattern)) for pattern in FILES.values())
    assert set(TESTS) == set(FILES) == set(groups())
    assert not [name for group in TESTS for name in files_of(group) if not (ROOT / name).exists()]


@pytest.mark.parametrize("text", ["b", "a a"])
def test_a_mutant_without_a_unique_match_is_refused(text):
    with pytest.raises(ValueError, match="not once"):
        Mutant("one", "file.py", "a", "b", "").applied(text)


def test_random_mutants_depend_only_on_the_seed():
    drawn = sample(["channel"], 30, 5)
    assert drawn == sample(["channel"], 30, 5) != sample(["channel"], 30, 6)
    for mutant in drawn["channel"]:
        compile(mutant.applied((ROOT / mutant.file).read_text()), mutant.file, "exec")


def test_a_group_without_mutants_is_named(capsys):
    assert main(["cellar"]) == 2
    assert "no mutants of cellar; there are those of reconcile" in capsys.readouterr().err


@pytest.mark.extended
def test_the_time_limit_counts_cpu_time_only(tmp_path):
    shutil.copytree(ROOT / "tests/mutants", tmp_path / "tests/mutants")
    for name, body in (("spins", "while True:\n        pass"), ("waits", "__import__('time').sleep(5.5)")):
        (tmp_path / f"test_{name}.py").write_text(f"def test_it():\n    {body}\n")
    assert first_failure(tmp_path, ["test_spins.py"], cpu_limit=2) == "hangs for 2 s of processor time"
    assert first_failure(tmp_path, ["test_waits.py"], cpu_limit=5) == ""
