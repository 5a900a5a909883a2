"""The unit that `roamcast node --unit` prints."""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from roamcast.extensions.deployment import systemd
from roamcast.node.host import settings
from tests.node.support.host.field_hosts import (
    environment,
)


def unit(folder: Path) -> str:
    return print_unit(folder, folder / "1.jsonl").stdout


def print_unit(folder: Path, records: Path) -> subprocess.CompletedProcess[str]:
    (folder / "node.toml").write_text(f'id = 1\ninterface = "wlan0"\nrecords = "{records}"\n')
    return subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", "node", "--config", str(folder / "node.toml"), "--unit"],
        env=environment(),
        capture_output=True,
        text=True,
        check=True,
    )


@pytest.fixture
def public():
    """A folder that every user may enter, unlike pytest's own."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        os.chmod(folder, 0o755)
        yield Path(folder)


@pytest.mark.extended
def test_a_private_folder_on_the_way_to_the_nodes_files_is_named(public):
    home = public / "pi"
    home.mkdir(0o700)
    assert f"may not enter {home} for {home}/node.toml" in print_unit(home, Path("1.jsonl")).stderr
    assert f"may not enter {home} for {home}/1.jsonl" in print_unit(public, home / "1.jsonl").stderr
    home.chmod(0o711)
    assert str(public) not in print_unit(home, home / "1.jsonl").stderr


def test_a_link_does_not_hide_a_private_folder(public):
    (public / "pi/venv").mkdir(parents=True)
    (public / "pi").chmod(0o750)
    (public / "link").symlink_to(public / "pi/venv")
    assert systemd.closed_folder(public / "link/bin/roamcast") == public / "pi"
    assert systemd.closed_folder(public / "missing/roamcast") is None


def test_the_unit_sets_the_radio_up_and_runs_this_node(tmp_path):
    shown = unit(tmp_path)
    starts = re.findall(r"^ExecStart(?:Pre=\+|=)(\S+) (.*)$", shown, re.MULTILINE)
    assert [rest for _, rest in starts] == [
        f"radio up --config {tmp_path}/node.toml --take",
        f"node --config {tmp_path}/node.toml",
    ]
    assert all(Path(program).is_file() for program, _ in starts)
    assert "$" not in shown.replace("$MAINPID", "")
    assert "RestartForceExitStatus=SIGHUP" in shown.splitlines(), "a reload would stop a node that is starting"


@pytest.mark.needs("systemd-analyze")
@pytest.mark.extended
def test_systemd_rates_the_unit_as_hardened(tmp_path):
    path = tmp_path / "roamcast.service"
    path.write_text(unit(tmp_path))
    words = ["systemd-analyze", "security", "--offline=true", "--threshold=20", path]  # an exposure of 2.0
    done = subprocess.run(words, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert {"User=roamcast", "CapabilityBoundingSet="} <= set(path.read_text().splitlines())


@pytest.mark.needs("systemd-analyze")
@pytest.mark.extended
def test_systemd_reads_paths_with_spaces_and_percent_signs_literally(tmp_path):
    folder = tmp_path / "100%h my walk"
    folder.mkdir()
    path = tmp_path / "roamcast.service"
    path.write_text(unit(folder))
    words = ["systemd-analyze", "verify", "--man=no", path]
    debug = os.environ | {"SYSTEMD_LOG_LEVEL": "debug"}
    understood = subprocess.run(words, env=debug, capture_output=True, text=True).stdout
    assert f'node --config "{folder}/node.toml"' in understood
    assert f"ReadWritePaths: {folder} /var" in understood


@pytest.mark.needs("systemd-analyze")
@pytest.mark.extended
def test_systemd_accepts_the_unit(tmp_path):
    path = tmp_path / "roamcast.service"
    path.write_text(unit(tmp_path))
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", path], capture_output=True, text=True)
    complaints = [line for line in done.stderr.splitlines() if "roamcast" in line]
    assert done.returncode == 0, done.stderr
    assert not complaints, done.stderr


def test_the_unit_opens_only_the_folders_that_the_node_writes_to_outside_its_own():
    keys = {"records": "runs/1.jsonl", "control": "/run/roamcast/a/c", "journal": "/mnt/card/j", "keys": "/etc/r/k"}
    file = settings.parse(Path("node.toml"), keys)
    assert systemd.writable_folders(file) == {Path("/var/lib/roamcast"), Path("/mnt/card")}
    assert sorted(systemd.node_files(file)) == [Path("/etc/r/k"), Path("/mnt/card/j")]


def test_systemd_gets_each_path_literally():
    lines = systemd.unit(Path("/opt/$a%h/run"), Path("/etc/$b 50%"), [Path("/z"), Path("/my card")]).splitlines()
    assert 'ExecStart=/opt/$a%%h/run node --config "/etc/$$b 50%%"' in lines
    assert {'ReadWritePaths="/my card" /z', "User=roamcast", "ProtectSystem=strict"} <= set(lines)
    for name in ('a"b', "a'b", "a\\b", "a\nb"):
        with pytest.raises(settings.SettingsError, match="without quotes"):
            systemd.unit(Path("/run"), Path(name), [])
