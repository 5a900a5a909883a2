"""Under sudo, the files that a command creates in the user's folders belong to the user."""

import os
import pwd
import subprocess
import sys
import time
from pathlib import Path

import pytest

from roamcast.emulation.guest import cache
from tests.support import command, runs
from tests.support.guest import NOBODY

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")


@pytest.fixture
def home(tmp_path, monkeypatch) -> Path:
    """A folder of the invoking user, inside one of root."""
    monkeypatch.setitem(command.ENVIRONMENT, "SUDO_UID", str(NOBODY))
    (home := tmp_path / "home").mkdir()
    os.chown(home, NOBODY, NOBODY)
    return home


def of_root(folder: Path) -> set[str]:
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.lstat().st_uid == 0}


def run_python(folder: Path, code: str) -> None:
    time.sleep(0.05)  # so that the existing files are older than the command
    program = f"import os, subprocess\nfrom roamcast.util import sudo\nwith sudo.owned_by_user(): {code}"
    subprocess.run([sys.executable, "-c", program], cwd=folder, env=command.ENVIRONMENT, check=True)


def test_only_new_files_in_the_users_folders_change_their_owner(home):
    (home / "old").touch()
    (home.parent / "target").touch()
    run_python(
        home,
        "open('old', 'w'); open('new', 'w'); open('../outside', 'w'); os.symlink('..', 'link'); os.makedirs('a/b'); "
        "subprocess.run(['touch', 'a/b/by-child']); open('../draft', 'w'); os.rename('../draft', 'moved')",
    )
    assert of_root(home.parent) == {"home/old", "outside", "target"}


def test_an_output_folder_hands_over_only_the_files_that_have_changed(home):
    (home / "data").mkdir()
    (home / "data/old").touch()
    declare = "sudo.declare_output('data'); sudo.declare_output('..')"
    run_python(home, f"{declare}; subprocess.run(['touch', 'data/new', '../x'])")
    assert of_root(home.parent) == {"home/data/old", "x"}


@pytest.mark.expensive
def test_a_run_in_a_folder_of_all_users_belongs_to_the_user(home):
    home.parent.chmod(0o1777)
    scenario = runs.scenario_file(home, runs.CHAIN)
    assert command.roamcast("run", scenario, "--no-analysis", "--out=../shared/first", cwd=home).returncode == 0
    assert of_root(home.parent) == {f"home/{Path(scenario).name}"}


def test_a_killed_command_leaves_a_folder_that_the_user_can_write_to(home):
    run_python(home, "os.makedirs('runs/first/nodes'); os._exit(0)")
    assert (home / "runs").stat().st_uid == NOBODY


@pytest.mark.expensive
def test_a_run_and_its_analysis_belong_to_the_user(home):
    scenario = runs.scenario_file(home.parent, runs.CHAIN)
    assert command.roamcast("run", scenario, "--no-analysis", "--out=runs/a", cwd=home).returncode == 0
    for _ in range(2):  # the second one replaces files
        assert command.roamcast("analyse", "runs/a", cwd=home).returncode == 0
        assert (home / "runs/a/report.html").is_file()
        assert of_root(home) == set()


def test_the_guest_is_that_of_the_invoking_user(monkeypatch):
    monkeypatch.setenv("SUDO_UID", str(NOBODY))
    monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
    assert cache.root() == Path(pwd.getpwuid(NOBODY).pw_dir, ".cache/roamcast/guest")
