"""`setup mininet` installs only what is missing. A small repository stands for the real one, and apt is recorded."""

import os
import platform
import shutil
import venv
from types import SimpleNamespace

import pytest

from roamcast.cli.bootstrap import debian
from roamcast.cli.commands import guest, setup
from roamcast.cli.errors import UserError
from roamcast.emulation.guest import cache, packages, uml
from roamcast.emulation.linux import programs
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import installation
from tests.support import mininet_sources
from tests.support.command import here
from tests.support.guest import require_mininet

pytestmark = [
    pytest.mark.needs("git"),
    pytest.mark.skipif(platform.machine() != "x86_64", reason="the guest needs x86-64"),
]
PROGRAMS = (
    installation.DEBIAN_PACKAGES | installation.ACCESS_POINT_PACKAGES | installation.OPTIONAL_PACKAGES | uml.TOOLS
)


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """An ordinary user with sudo, on a kernel without radios. `steps` collects what the set-up does."""

    def add(program):
        if not (path := tmp_path / "bin" / program).exists():
            path.write_text("#!/bin/sh\n")
            path.chmod(0o755)

    def install(names):
        state.steps.append("apt")
        state.packages += names
        for program, package in PROGRAMS.items():
            if package in names:
                add(program)

    def build(source):
        state.steps.append("guest")
        cache.folder().mkdir(parents=True)

    def try_run(needs_sudo):
        state.steps.append("sudo run" if needs_sudo else "run")
        return 6, 6

    def run(*options):
        state.steps.clear()
        return here("setup", "mininet", *options, cwd=tmp_path)

    state = SimpleNamespace(steps=[], packages=[], module="no module", run=run)
    mininet_sources.publish(tmp_path / "makers", monkeypatch)
    venv.create(tmp_path / "python", symlinks=True)
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/git").symlink_to(shutil.which("git"))
    add("sudo")
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("XDG_CACHE_HOME", "PYTHONPATH"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("sys.executable", str(tmp_path / "python/bin/python3"))
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(programs, "SYSTEM_PATH", ())
    monkeypatch.setattr(installation, "OWN_CLONE", tmp_path / "opt/mininet-wifi")
    monkeypatch.setattr(radio, "load_module", lambda: state.module)
    monkeypatch.setattr(uml, "DISK_SPACE", 0)
    monkeypatch.setattr(packages, "DEBIAN_TEMPLATE", tmp_path / "none")
    monkeypatch.setattr(debian, "has_apt", lambda: True)
    monkeypatch.setattr(debian, "not_installed", lambda names: [name for name in names if name not in state.packages])
    monkeypatch.setattr(debian, "install", install)
    monkeypatch.setattr(guest, "build", build)
    monkeypatch.setattr(setup, "_try_run", try_run)
    return state


def test_a_bare_machine_gets_what_was_announced_and_a_second_set_up_only_tries_it(machine):
    first = machine.run()
    assert (first.returncode, machine.steps) == (0, ["apt", "guest", "run"]), first.stderr
    assert {"mininet", "iw", "hostapd", "iputils-ping", "wpasupplicant", "flex", "python-apt-common"} < set(
        machine.packages
    )
    assert f"1. install Debian's packages, as root: {' '.join(machine.packages)}\n" in first.stdout
    assert "sudo" not in first.stdout.splitlines()[-1]
    assert installation.missing() == []
    assert "  1. try a short run\n" in machine.run().stdout
    assert machine.steps == ["run"]


def test_a_kernel_with_radios_needs_no_guest_but_sudo_which_must_find_the_cache(machine, tmp_path, monkeypatch):
    machine.module = radio.NEEDS_ROOT
    assert machine.run().stdout.splitlines()[-1].split()[::2] == ["sudo", "run", "--world"]
    assert machine.steps == ["apt", "sudo run"]
    assert not {"flex", "gcc", "make", "wireless-tools"} & set(machine.packages)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "elsewhere"))
    assert "    sudo --preserve-env=XDG_CACHE_HOME " in machine.run().stdout


def test_without_sudo_root_is_asked_for_the_packages_and_the_guest_replaces_the_radios(machine, tmp_path):
    machine.module = radio.NEEDS_ROOT
    (tmp_path / "bin/sudo").unlink()
    refused = machine.run()
    assert (refused.returncode, machine.steps) == (2, [])
    debian.install(refused.stderr.partition("--no-install-recommends")[2].split())
    assert (machine.run().returncode, machine.steps) == (0, ["guest", "run"])


def test_an_interrupted_set_up_continues_with_a_local_copy(machine, tmp_path):
    (tmp_path / "makers/mininet-wifi").rename(tmp_path / "copy")
    assert "give that copy as --mininet-wifi DIR" in machine.run().stderr
    second = machine.run("--mininet-wifi", "copy")
    assert "  1. fetch Mininet-WiFi at commit " in second.stdout
    assert (second.returncode, machine.steps) == (0, ["guest", "run"])


def test_a_clone_in_opt_is_kept_unless_it_is_broken(machine, tmp_path):
    shutil.copytree(tmp_path / "makers", tmp_path / "opt")
    assert machine.run().returncode == 0
    assert not installation.cache_folder().exists()
    (tmp_path / "opt/mininet-wifi/mn_wifi/net.py").write_text("1 / 0")
    assert machine.run().returncode == 0
    assert installation.clone_folder() == installation.cache_folder()


@pytest.mark.parametrize(
    ("option", "fragment"), [("--mininet-wifi", "found no git repository"), ("--linux", "found no source tarball")]
)
def test_a_wrong_copy_is_refused_before_anything_is_installed(machine, option, fragment):
    done = machine.run(option, "bin")
    assert (done.returncode, done.stdout, machine.steps) == (2, "", [])
    assert f"bin: {fragment}" in done.stderr


@pytest.mark.wifi
def test_the_trial_run_delivers_its_events():
    require_mininet()
    assert setup._try_run(needs_sudo=False) == (6, 6)


@pytest.mark.extended
def test_a_failed_trial_run_is_quoted(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setattr(setup, "TRIAL", "colour = 1")
    with pytest.raises(UserError, match=f"(?s)the run in {tmp_path}.* failed:.*colour"):
        setup._try_run(needs_sudo=False)
