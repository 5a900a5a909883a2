"""Positions from gpsd, and their settings."""

import io
import json
import os
import socket
import subprocess
import sys
from contextlib import contextmanager, nullcontext
from types import SimpleNamespace

import pytest
import trio
import trio.testing

from roamcast.node.host import checks, gpsd, settings
from roamcast.node.host.gpsd import parse_fix
from roamcast.node.host.recording.journal_replay import replay
from tests.node.support.host.field_hosts import environment, until
from tests.support.command import here
from tests.support.gpsd import START, gpsfake, write_nmea
from tests.support.trio_tests import trio_test


@pytest.mark.parametrize(
    "line",
    [
        b'{"class":"TPV","mode":1,"lat":1.0,"lon":2.0}',
        b'{"class":"TPV","mode":3}',
        b'{"class":"TPV","mode":3,"lat":NaN,"lon":2.0}',
        b'{"class":"GST","mode":3,"lat":1.0,"lon":2.0}',
        b"[]",
        b"\xff",
    ],
)
def test_a_line_without_a_fix_is_ignored(line):
    assert parse_fix(line, (1, 2)) is None


def test_without_an_origin_a_fix_has_only_degrees():
    assert parse_fix(b'{"class":"TPV","mode":2,"lat":1.5,"lon":-2}', None) == (None, None, 1.5, -2.0, None)


@pytest.mark.parametrize(
    "line", ['gpsd = "pi:port"', 'gpsd = "/dev/ttyUSB0"', "origin = [120, 45]", "position = [1]", 'position = "1,2"']
)
def test_a_bad_setting_is_refused(tmp_path, line):
    (tmp_path / "node.toml").write_text(line)
    with pytest.raises(settings.SettingsError, match=f"node.toml: {line.split()[0]}: found .*; expected"):
        settings.read(tmp_path / "node.toml")


def free_port(kind):
    with socket.socket(type=kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


@pytest.mark.expensive
@pytest.mark.needs("gpsd", "gpsfake")
def test_a_node_follows_a_gpsd_that_starts_late_and_restarts(tmp_path):
    port = free_port(socket.SOCK_STREAM)
    log = tmp_path / "log"
    journal = tmp_path / "journal"
    options = f"--id 1 --bind 127.0.0.1 --broadcast 127.255.255.255 --port {free_port(socket.SOCK_DGRAM)} "
    options += f"--gpsd localhost:{port} --origin -33,151 --state state --records records --journal journal"
    command = [sys.executable, "-m", "roamcast.cli", "node", *options.split()]
    with log.open("w") as errors, subprocess.Popen(command, cwd=tmp_path, env=environment(), stderr=errors) as node:
        try:
            until(lambda: "check that gpsd runs" in log.read_text(), "a failed attempt")
            for count, fix in enumerate([(-33.001, 151.0), (-33.0, 151.001)], 1):
                with gpsfake(write_nmea(tmp_path / "walk.nmea", [fix] * 100), port, 0.1):
                    until(lambda count=count: log.read_text().count("receiving positions") == count, "a fix")
        finally:
            node.terminate()
    assert node.returncode == 0
    records = map(json.loads, (tmp_path / "records").read_text().splitlines())
    first, *_, last = positions = [record for record in records if record["kind"] == "position"]
    assert (first["x"], first["y"], last["x"], last["y"]) == pytest.approx((0, -110.9, 93.45, 0), abs=0.02)
    assert first["latitude"] == -33.001
    assert START <= first["unix_time"] < START + 100
    assert [record for record in replay(journal) if record["kind"] == "position"] == positions


def answering_check(port: int) -> checks.Check:
    """Return the check of a gpsd, once it has started."""
    until(lambda: "no gpsd" not in checks.check_gpsd(f"127.0.0.1:{port}").found, "gpsd does not start")
    return checks.check_gpsd(f"127.0.0.1:{port}")


@contextmanager
def gpsd_of(receivers: list[str], control):
    """Run gpsd with a control socket, as Debian does, and yield its port."""
    port = free_port(socket.SOCK_STREAM)
    with subprocess.Popen(["gpsd", "-N", "-S", str(port), "-F", control, *receivers]) as daemon:
        try:
            yield port
        finally:
            daemon.kill()


def test_the_doctor_names_a_gpsd_that_does_not_run(tmp_path):
    address = f"127.0.0.1:{free_port(socket.SOCK_STREAM)}"
    (tmp_path / "node.toml").write_text(f'interface = "lo"\nport = {free_port(socket.SOCK_DGRAM)}\ngpsd = "{address}"')
    result = here("doctor", "--config", "node.toml", cwd=tmp_path)
    assert result.returncode == 1
    assert f"problem  gps: no gpsd answers at {address}" in result.stdout


@pytest.mark.expensive
@pytest.mark.needs("gpsd")
@pytest.mark.parametrize("receiver", ["unnamed", "unplugged", "silent"])
def test_a_gpsd_without_a_working_receiver_is_a_problem(tmp_path, receiver):
    primary, secondary = os.openpty()
    paths = {"unnamed": [], "unplugged": [str(tmp_path / "ttyUSB0")], "silent": [os.ttyname(secondary)]}
    with open(primary), open(secondary), gpsd_of(paths[receiver], tmp_path / "control") as port:
        check = answering_check(port)
    assert check.level == "problem"
    assert "/etc/default/gpsd" in check.fix


@pytest.mark.expensive
@pytest.mark.needs("gpsd", "gpsfake")
@pytest.mark.parametrize(("status", "level", "found"), [("A", "ok", "has a fix"), ("V", "note", "has no fix yet")])
def test_a_receiver_without_a_fix_is_no_problem(tmp_path, status, level, found):
    port = free_port(socket.SOCK_STREAM)
    with gpsfake(write_nmea(tmp_path / "walk.nmea", [(48, 11)] * 600, status=status), port, 0.1):
        until(lambda: answering_check(port).level != "problem", "the receiver is not heard")
        check = answering_check(port)
    assert check.level == level
    assert check.found.endswith(found)


def test_a_fix_has_meters_east_and_north_of_the_origin_and_the_receivers_time():
    report = {"class": "TPV", "mode": 2, "lat": 60.001, "lon": 9.999, "time": "2027-01-15T08:00:00.500Z"}
    fix = parse_fix(json.dumps(report).encode(), (60.0, 10.0))
    assert fix[:2] == pytest.approx((-55.7, 111.3), abs=0.2)
    assert fix[2:] == (60.001, 9.999, 1_800_000_000.5)


def report(latitude, mode=3):
    return json.dumps({"class": "TPV", "mode": mode, "lat": latitude, "lon": 11.0}).encode() + b"\n"


def test_an_address_has_gpsds_own_port_by_default():
    texts = "phone", "10.0.0.7:3000", "[::1]:3000", "phone/gps", ":3000"
    assert list(map(gpsd.parse_address, texts)) == [("phone", 2947), ("10.0.0.7", 3000), ("::1", 3000), None, None]


@pytest.mark.parametrize(
    ("paths", "reports", "are_heard", "have_fix"),
    [
        ([], [report(48)], False, False),
        (["/dev/a", "/dev/b"], [], False, False),
        (["/dev/a"], [b'{"class": "SKY"}\n'], True, False),
        (["/dev/a"], [report(48, mode=1), report(48), b'{"class": "SKY"}\n'], True, True),
    ],
)
def test_a_probe_watches_until_the_first_fix(monkeypatch, paths, reports, are_heard, have_fix):
    class Silent(io.BytesIO):
        def readline(self, limit):
            if line := super().readline(limit):
                return line
            raise TimeoutError

    devices = json.dumps({"class": "DEVICES", "devices": [{"path": path} for path in paths]}).encode()
    sent = []
    stream = Silent(b"".join([b'{"class": "VERSION"}\n', devices, b"\n", *reports]))
    connection = nullcontext(SimpleNamespace(makefile=lambda mode: stream, sendall=sent.append))
    monkeypatch.setattr(gpsd, "socket", SimpleNamespace(create_connection=lambda address, timeout: connection))
    monkeypatch.setattr(gpsd, "time", SimpleNamespace(monotonic=lambda: 5000.0))
    assert gpsd.probe("localhost", 2947) == (paths, are_heard, have_fix)
    assert sent == [b'?WATCH={"enable":true,"json":true};\n']


@trio_test(virtual_time=True)
async def test_the_node_gets_the_latest_fix_about_once_a_second_and_reconnects_after_a_silence(monkeypatch, capsys):
    async def connect(host, port):
        connections.append((trio.current_time(), host, port))
        own, far = trio.testing.memory_stream_pair()
        nursery.start_soon(serve, far)
        return own

    async def serve(stream):
        assert (await stream.receive_some()).startswith(b"?WATCH")
        for chunk in (report(48) + report(49), report(50) + report(51)[:9], report(51)[9:]):
            await stream.send_all(chunk)
            await trio.sleep(0.5)

    def on_fix(fix):
        fixes.append((trio.current_time(), fix.latitude, fix.x))

    connections, fixes = [], []
    monkeypatch.setattr(trio, "open_tcp_stream", connect)
    with trio.move_on_after(40):
        async with trio.open_nursery() as nursery:
            await gpsd.GpsdClient("localhost:3000", (48.0, 11.0), on_fix).run()
    assert connections == [(0, "localhost", 3000), (1 + 30 + 2, "localhost", 3000)]
    assert fixes == [(0, 49, 0), (1, 51, 0), (33, 49, 0), (34, 51, 0)]
    said = [line.split(": ")[2].partition(";")[0] for line in capsys.readouterr().err.splitlines()]
    assert said == ["receiving positions", "no reports", "receiving positions"]
