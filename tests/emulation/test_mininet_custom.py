"""A user's own Mininet-WiFi network, as far as it needs no radios. The rest is in tests/hwsim/test_mininet_own.py."""

from __future__ import annotations

import contextlib
import os
import runpy
import socket
import subprocess
import sys

import pytest

from roamcast import topologies
from roamcast.cli.main import main
from roamcast.emulation.worlds.mininet import driver, wmediumd
from roamcast.emulation.worlds.mininet.custom import Tracks
from roamcast.emulation.worlds.mininet.links import Links, delivery
from tests.support import runs

SCENARIO = f'base = "{runs.LIBRARY / "chain-5.toml"}"\n[run]\nworld = "mininet"\n[mininet]\ntopology = "mine.py"\n'


@pytest.fixture
def scenario(tmp_path):
    (tmp_path / "mine.py").write_text(f"open({str(tmp_path / 'ran')!r}, 'w')")
    return runs.scenario_file(tmp_path, SCENARIO)


def test_a_topology_script_needs_consent(scenario, tmp_path, capsys):
    assert main(["check", str(scenario)]) == 0
    assert main(["run", str(scenario), "--no-analysis", "--out", str(tmp_path / "run")]) == 2
    for said in capsys.readouterr():
        assert str(tmp_path / "mine.py") in said and "--allow-commands" in said
    assert not (tmp_path / "ran").exists() and not (tmp_path / "run").exists()


def test_the_script_of_a_base_is_found_next_to_the_base(scenario, tmp_path):
    (tmp_path / "other").mkdir()
    above = runs.scenario_file(tmp_path / "other", f'base = "{scenario}"')
    assert topologies.load(above).topology == str(tmp_path / "mine.py")


@pytest.mark.parametrize(
    ("key", "value", "sign"),
    [
        ("run.world", "sim", 'in world "sim"'),
        ("mininet.topology", "other.py", "not a readable file"),
        ("mininet.topology", "a\0b", "not a readable file"),
        ("mininet.topolgy", "mine.py", "topology"),
        ("mininet.attached", "a.py", "in a scenario for attach"),
        ("netns.neighbors", "permanent", "staticArp"),
        ("hosts.2.interface", "eth1", "a real device in your own network"),
    ],
)
def test_what_does_not_go_with_a_script_is_refused(scenario, key, value, sign):
    with pytest.raises(topologies.ScenarioError, match=sign):
        topologies.load(scenario, {key: value})


@pytest.mark.parametrize(
    "text", ["import json\njson.loads('x')", "\ndef (", "\nraise ValueError('a\\nb')", "\nraise SystemExit('no')"]
)
def test_an_error_in_a_script_is_one_sentence_with_its_line(tmp_path, text):
    (path := tmp_path / "mine.py").write_text(text)
    with pytest.raises(driver.Failed, match=r"^\S+mine.py: .*line 2.*script$"), driver.blamed(str(path)):
        runpy.run_path(str(path))


@pytest.mark.parametrize(
    ("line", "refused"),
    [
        ("options = {'noise_th': -85}", True),
        ("OPTION = {'noise_th': -85}", True),
        ("if __name__ == '__main__': OPTIONS = {'noise_th': -85}", True),
        ("def topology(net, stations): OPTIONS = {'noise_th': -85}", True),
        ("OPTIONS = {'noise_th': -85}", False),
        ("options = {'ssid': 'mine'}; dict(**options)", False),
    ],
)
def test_options_that_would_not_reach_mininet_wifi_are_refused(tmp_path, line, refused):
    (path := tmp_path / "mine.py").write_text(f"def topology(net, stations): pass\n{line}\n")
    with pytest.raises(driver.Failed, match="line 2: .* nothing reads") if refused else contextlib.nullcontext():
        driver.read_script(str(path))


def test_a_traceback_is_logged_before_the_run_hears_of_the_failure():
    here, there = socket.socketpair()
    with here, there:
        with there.makefile("w") as log, contextlib.redirect_stderr(log), driver.reporting(there):
            log.reconfigure(line_buffering=True)
            raise SystemExit(3)
        assert b'SystemExit: 3\n{"failed"' in here.recv(1 << 16)


def test_attach_needs_only_the_standard_library():
    subprocess.run([sys.executable, "-S", "-c", "from roamcast.mininet import attach"], cwd=runs.ROOT, check=True)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may exceed the limit on socket buffers")
def test_only_the_netlink_socket_of_another_process_is_widened():
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW) as netlink, socket.socket(socket.AF_UNIX) as other:
        with subprocess.Popen(["cat"], stdin=-1, stdout=-1, pass_fds=[netlink.fileno(), other.fileno()]) as process:
            os.write(process.stdin.fileno(), b"\n")
            process.stdout.readline()  # it has started
            driver.widen(process.pid)
        wide, narrow = (one.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) for one in (netlink, other))
    assert wide >= driver.RECEIVE_BUFFER > narrow


def pair(distance: float) -> dict:
    radio = [wmediumd.TX_POWER, wmediumd.GAIN, 2.412]
    settings = {"cells": ["a", "a"], "radios": [radio, radio], "noise": -91, "exponent": 4, "system_loss": 1}
    return {"places": [[0, 0, 0], [distance, 0, 0]], **settings}


def test_links_end_at_wmediumds_edge():
    edge = wmediumd.edge(4, -91)
    assert [delivery(pair(distance)).sum() for distance in (0, edge - 0.01, edge + 0.01)] == [2, 2, 0]


def test_a_frame_long_after_the_end_of_its_link_makes_the_links_unknown():
    now, records = 0.0, []
    links = Links("ab", lambda: now, lambda kind, **_: records.append(kind))
    links.follow(pair(10))
    now = 5.0
    links.follow(pair(500))
    links.heard(0, 1)
    assert links.unknown is None and records == ["radio_up"] * 2 + ["radio_down"] * 2
    now = 7.0
    links.heard(0, 1)
    assert "host b heard host a at 7.0 s" in links.unknown


@pytest.mark.parametrize(("error", "known"), [(0.0, False), (0.8, True)])
def test_a_silent_link_makes_the_links_unknown_unless_it_is_lossy(error, known):
    links = Links("ab", lambda: 0.0, lambda kind, **_: None)
    links.follow({"cells": ["a", "a"], "errors": [[0, 1, error]]})
    for _ in range(11):
        links.sent(0)
    assert (links.unknown is None) == known


def test_a_station_that_jumps_is_not_shown_walking():
    tracks = Tracks(1)
    for step in range(1, 100):
        tracks.add(step / 10, [[0.0 if step < 50 else 80.0, 0.0, 0.0]])
    assert [tracks.movement(10).positions(t)[0][0] for t in (0, 4.9, 5.0, 9.9)] == [0, 0, 80, 80]
    tracks.add(10, [None])
    assert tracks.movement(10) is None
