"""`doctor`, `run` and `guest build` report all missing prerequisites at once."""

from __future__ import annotations

import platform
import venv
from pathlib import Path

import pytest

from roamcast.cli.commands import doctor
from roamcast.emulation import worlds
from roamcast.emulation.guest import cache
from roamcast.emulation.linux import programs
from roamcast.emulation.worlds.mininet import installation
from tests.support import runs
from tests.support.command import here
from tests.support.java import fake_java

pytestmark = pytest.mark.skipif(platform.machine() != "x86_64", reason="the guest needs x86-64")
DOCTOR = ("doctor", "mininet", "--virtual-time")


@pytest.fixture(autouse=True)
def bare_machine(tmp_path, monkeypatch):
    """No guest, and only the programs and modules in the relative folders bin and lib."""
    venv.create(tmp_path / "python", symlinks=True)
    monkeypatch.setattr("sys.executable", str(tmp_path / "python/bin/python3"))
    monkeypatch.setattr(programs, "SYSTEM_PATH", ())
    for name, value in {
        "PATH": "bin",
        "JAVA_HOME": str(fake_java(tmp_path / "java", "17.0.1")),
        "PYTHONPATH": "lib",
        "XDG_CACHE_HOME": str(tmp_path),
    }.items():
        monkeypatch.setenv(name, value)


def install(path: Path, text: str = "") -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def test_the_overview_covers_every_world(tmp_path):
    done = here("doctor", cwd=tmp_path)
    assert set(doctor.WORLDS) == set(worlds.WORLDS)
    assert done.returncode == 0
    assert done.stdout.startswith("sim: ready\n")
    assert all(f"\n{name}" in done.stdout for name in doctor.WORLDS[1:])


def test_an_old_java_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr("roamcast.cli.bootstrap.java.JVMS", tmp_path / "none")
    assert here("doctor", "sim", cwd=tmp_path).stdout == "sim: ready\nanalysis: ready\n"
    monkeypatch.setenv("JAVA_HOME", str(fake_java(tmp_path / "old", "11.0.1")))
    assert "analysis: not ready\n  - Spark needs Java 17" in here("doctor", "sim", cwd=tmp_path).stdout


def test_doctor_run_and_build_list_the_same_problems(tmp_path):
    done = here(*DOCTOR, cwd=tmp_path)
    assert done.returncode == 1
    for fix in ("vagrant up", installation.UPSTREAM, "install.sh -Wl", "install iw rfkill", "install gcc", "--source"):
        assert fix in done.stdout
    problems = [line.removeprefix("  - ") for line in done.stdout.splitlines() if line.startswith("  - ")]
    run = here("run", runs.LIBRARY / "chain-5.toml", "--world=mininet", "--virtual-time", "--no-analysis", cwd=tmp_path)
    build = here("guest", "build", cwd=tmp_path)
    assert run.returncode == build.returncode == 2
    assert not (tmp_path / "runs").exists()
    assert all(problem in run.stderr for problem in problems)
    assert all(problem in build.stderr for problem in problems if "build the guest once" not in problem)


def test_an_installation_on_the_callers_search_paths_is_ready(tmp_path):
    cache.folder().mkdir(parents=True)
    install(tmp_path / "lib/mn_wifi/net.py", "import bitstring, FlightRadar24; from mininet.util import fmtBps")
    install(tmp_path / "lib/mininet/util.py")
    for program in (*installation.INSTALLER_OPTIONS, *installation.DEBIAN_PACKAGES):
        install(tmp_path / "bin" / program)
    done = here(*DOCTOR, cwd=tmp_path)
    assert done.returncode == 0, done.stdout


def test_mininet_is_listed_before_mininet_wifi_is_installed(tmp_path):
    output = here(*DOCTOR, cwd=tmp_path).stdout
    assert "Mininet-WiFi is not installed" in output
    assert "sudo apt install mininet" in output


def test_any_other_import_error_is_quoted(tmp_path):
    install(tmp_path / "lib/mn_wifi/net.py", "raise ValueError('broken')")
    install(tmp_path / "lib/mininet/util.py")
    assert "cannot import Mininet-WiFi (ValueError: broken)" in here(*DOCTOR, cwd=tmp_path).stdout


def test_another_python_on_the_path_is_used(tmp_path):
    venv.create(tmp_path, symlinks=True)
    install(next(tmp_path.glob("lib/*/site-packages")) / "mn_wifi/net.py")
    assert installation.find_python(tmp_path)[0] == str(tmp_path / "bin/python3")
