"""`doctor`, `run` and `guest build` report all missing prerequisites at once."""

import os
import platform
import venv
from pathlib import Path

import pytest

from roamcast.cli.commands import doctor
from roamcast.emulation import worlds
from roamcast.emulation.guest import cache, packages, uml
from roamcast.emulation.linux import programs
from roamcast.emulation.worlds.hwsim import radio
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
    monkeypatch.setattr(doctor, "_try_spark", list)  # this machine's Java is only a script
    monkeypatch.setattr(packages, "DEBIAN_TEMPLATE", tmp_path / "none")
    monkeypatch.setattr(installation, "OWN_CLONE", tmp_path / "opt/mininet-wifi")
    for name, value in {
        "PATH": "bin",
        "JAVA_HOME": str(fake_java(tmp_path / "java", "17.0.1")),
        "PYTHONPATH": "lib",
        "XDG_CACHE_HOME": str(tmp_path),
    }.items():
        monkeypatch.setenv(name, value)


def install(path: Path, text: str = "#!/bin/sh\n") -> None:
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
    for fix in ("`roamcast setup mininet`", "--source"):
        assert fix in done.stdout
    of_world = done.stdout.partition("access points in mininet")[0]
    problems = [line.removeprefix("  - ") for line in of_world.splitlines() if line.startswith("  - ")]
    run = here("run", runs.LIBRARY / "chain-5.toml", "--world=mininet", "--virtual-time", "--no-analysis", cwd=tmp_path)
    build = here("guest", "build", cwd=tmp_path)
    assert run.returncode == build.returncode == 2
    assert not (tmp_path / "runs").exists()
    assert all(problem in run.stderr for problem in problems)
    assert all(problem in build.stderr for problem in problems if problem.startswith("the guest needs"))


def test_a_run_names_only_the_set_up_for_all_that_is_missing(tmp_path, monkeypatch):
    monkeypatch.setattr(radio, "_is_loaded", lambda: False)
    monkeypatch.setattr(uml, "DISK_SPACE", 0)
    parts, guest = here("run", "chain-5", "--world=mininet", "--no-analysis", cwd=tmp_path).stderr.splitlines()
    assert parts.startswith("roamcast: world mininet needs Mininet-WiFi, Mininet, iw, ")
    assert "needs a guest" in guest
    assert all(line.endswith("; run `roamcast setup mininet`") for line in (parts, guest))


def test_an_installation_on_the_callers_search_paths_is_ready(tmp_path):
    cache.folder().mkdir(parents=True)
    install(tmp_path / "lib/mn_wifi/net.py", "import bitstring, FlightRadar24; from mininet.util import fmtBps")
    install(tmp_path / "lib/mininet/util.py")
    for program in installation.DEBIAN_PACKAGES:
        install(tmp_path / "bin" / program)
    done = here(*DOCTOR, cwd=tmp_path)
    assert done.returncode == 0, done.stdout


def test_one_apt_command_installs_all_that_the_set_up_does_not(tmp_path):
    output = here(*DOCTOR, cwd=tmp_path).stdout
    assert "access points needs hostapd, brctl; run `roamcast setup mininet`" in output
    [command] = [line.split() for line in output.splitlines() if "apt install" in line]
    assert {"gcc", "mosquitto", "babeld"} < set(command)
    assert len(set(command)) == len(command)


def test_the_apt_command_includes_kmod_until_a_guest_makes_it_unnecessary(tmp_path, monkeypatch):
    monkeypatch.setattr(radio, "_is_loaded", lambda: False)
    [command] = [line for line in here("doctor", "hwsim", cwd=tmp_path).stdout.splitlines() if "apt install" in line]
    assert "kmod" in command.split()
    assert "kmod" not in here("doctor", "hwsim", "--virtual-time", cwd=tmp_path).stdout
    cache.folder().mkdir(parents=True)
    assert here("doctor", "hwsim", cwd=tmp_path).returncode == 0


@pytest.fixture
def installed(tmp_path, monkeypatch) -> Path:
    """Everything is in the fixed folder or in the system's. Returns the path of iw."""
    monkeypatch.setattr(programs, "SYSTEM_PATH", (str(tmp_path / "system"),))
    for program in installation.DEBIAN_PACKAGES:
        install(tmp_path / "system" / program)
    install(tmp_path / "opt/mininet-wifi/mn_wifi/net.py")
    install(tmp_path / "opt/mininet-wifi/mininet/util.py")
    return tmp_path / "system/iw"


@pytest.fixture
def unloaded_module(tmp_path, monkeypatch, installed) -> None:
    """An ordinary user, on a kernel whose module is not loaded yet."""
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(radio, "_is_loaded", lambda: False)
    install(tmp_path / "system/modinfo")


def test_the_kernels_own_module_is_preferred_to_building_a_guest(tmp_path, unloaded_module):
    done = here("doctor", "mininet", cwd=tmp_path)
    assert done.returncode == 0
    assert done.stdout.startswith("mininet (with sudo): ready\n")
    assert f"sudo {runs.ROOT}/roamcast run chain-5 --world mininet\n" in done.stdout
    assert "repeat the command with sudo" in here("run", "chain-5", "--world=mininet", cwd=tmp_path).stderr


def test_access_points_are_ready_only_with_their_world(tmp_path, installed, unloaded_module):
    for program in installation.ACCESS_POINT_PACKAGES:
        install(tmp_path / "system" / program)
    assert "access points in mininet: ready" in here("doctor", "mininet", cwd=tmp_path).stdout
    installed.unlink()
    assert "access points in mininet: not ready" in here("doctor", "mininet", cwd=tmp_path).stdout


def test_a_program_that_sudo_would_not_find_counts_as_missing(tmp_path, installed, unloaded_module):
    installed.unlink()
    install(tmp_path / "bin/iw")
    assert "needs iw" in here("doctor", "mininet", cwd=tmp_path).stdout


@pytest.mark.parametrize("is_loaded", [False, True])
def test_without_root_a_built_guest_is_always_used(tmp_path, monkeypatch, unloaded_module, is_loaded):
    monkeypatch.setattr(radio, "_is_loaded", lambda: is_loaded)
    cache.folder().mkdir(parents=True)
    assert here("doctor", "mininet", cwd=tmp_path).stdout.startswith("mininet (in the guest, in virtual time): ready")


def test_an_import_error_is_quoted(tmp_path):
    install(tmp_path / "lib/mn_wifi/net.py", "raise ValueError('broken')")
    install(tmp_path / "lib/mininet/util.py")
    output = here(*DOCTOR, cwd=tmp_path).stdout
    assert f"cannot import Mininet-WiFi (ValueError: broken); remove {tmp_path}/lib/mn_wifi, and run" in output


def test_another_python_on_the_path_is_used(tmp_path):
    venv.create(tmp_path, symlinks=True)
    install(next(tmp_path.glob("lib/*/site-packages")) / "mn_wifi/net.py")
    assert installation.find_python(tmp_path)[0] == str(tmp_path / "bin/python3")


def test_a_folder_that_only_has_the_name_of_mininet_is_no_installation(tmp_path):
    install(tmp_path / "lib/mn_wifi/net.py")
    install(tmp_path / "lib/mininet/manifest.json")  # a run's directory
    assert installation.find_python(tmp_path)[1] == ["mininet"]

    venv.create(tmp_path, symlinks=True)
    install(next(tmp_path.glob("lib/*/site-packages")) / "mininet/util.py")
    assert installation.find_python(tmp_path) == (str(tmp_path / "bin/python3"), [])
