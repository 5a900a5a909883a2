"""Eight containers in a chain, of which only the first has a cable."""

import json
import math
import signal
import time

import cbor2
import pytest

from roamcast import analysis
from roamcast.extensions.deployment.fleet import bundle, config
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.management import command
from roamcast.node import schema
from roamcast.node.schema.ieee80211 import EXTRA_HEADER_BYTES, STANDARDS
from tests.analysis.support.browser import chromium
from tests.support.command import ENVIRONMENT, here, start
from tests.support.machines import testbed

pytestmark = [pytest.mark.expensive, pytest.mark.needs(*testbed.PROGRAMS, "chromedriver")]
PORT = schema.header().port + 1
# A member that offers the command in /tmp/command to its neighbors, under a high number.
ATTACK = f"""
import socket
from pathlib import Path
from roamcast.extensions.deployment.fleet.management.endpoint import *
from roamcast.node.host.keys import keyfile

signed = Path("/tmp/command").read_bytes()
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", {PORT}))
udp.settimeout(30)
keys = keyfile.read(Path("/etc/roamcast/group.keys"))
member = Endpoint(7, keys, lambda datagram, _: udp.sendto(datagram, ("10.77.0.16", {PORT})))
member.send(Advertisement(2**60 + sum(signed), len(signed)))
while True:
    if isinstance(request := member.decode(udp.recv(2000), ""), BlockRequest):
        member.send(Block(request.nonce, 0.0, signed[request.offset :][:1000]))
        if request.offset + 1000 >= len(signed):
            break
"""


@pytest.fixture(scope="module")
def bed(tmp_path_factory, container_platform):
    with testbed.Bed(tmp_path_factory.mktemp("bed"), 8) as bed, pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", bed.environment["PATH"])
        patch.setitem(ENVIRONMENT, "PATH", bed.environment["PATH"])
        bed.places = {}
        bed.frames = []  # of the management protocol
        bed.on_frame = lambda _, frame: frame[36:38] == PORT.to_bytes(2) and bed.frames.append(frame)
        fleet(bed, "deploy")
        fleet(bed, "start")
        for n in range(8):
            move(bed, n, 70 * n, 25 * (n % 2))
            bed.cable(n, n == 0)
        bed.position = lambda n, _: bed.places[n]
        yield bed


def fleet(bed, verb, *options, code=0):
    result = here("fleet", verb, "fleet.toml", "-q", *options, cwd=bed.folder)
    print(result.stdout, result.stderr)
    assert result.returncode == code
    return result


def move(bed, n: int, x: float, y: float) -> None:
    bed.devices[n].shell(f"python3 -c 'import roamcast; roamcast.Client(\"{agent.CONTROL}\").set_position({x}, {y})'")
    bed.places[n] = x, y


def on_card(device, path):
    return device.root / path.relative_to("/")


def log(device) -> str:
    return device.shell(f"journalctl --unit {agent.MANAGER_UNIT} --unit {agent.EXECUTOR_UNIT}")


def airtime(frame: bytes) -> float:
    """Return the s that a frame takes on the tutorial's radio, with its back-off and its acknowledgement."""
    phy = STANDARDS["802.11g"]
    size = len(frame) + EXTRA_HEADER_BYTES
    is_broadcast = frame[0] & 1
    sending = phy.frame_time(size, 1e6) if is_broadcast else phy.frame_time(size, phy.data_rate) + phy.ack_time(1e6)
    return phy.difs + phy.cw_min / 2 * phy.slot + sending


def test_watching_and_controlling_a_fleet_through_one_device(bed, tmp_path):
    follow_a_distant_host_on_the_map(bed, tmp_path)
    start_a_second_run_while_a_device_is_away(bed)
    stop_and_attack_a_rebooted_device(bed)
    collect_and_turn_management_off(bed)


def follow_a_distant_host_on_the_map(bed, tmp_path):
    assert not bed.frames
    server = start("serve", "fleet.toml", "--port", 0, cwd=bed.folder)
    try:
        with chromium(tmp_path / "profile", tmp_path) as browser:

            def wait(condition: str) -> None:
                testbed.wait_for(lambda: browser.execute_script(f"const {{data, $}} = player; return {condition}"))

            browser.get(server.stdout.readline().split()[4])
            wait("$('count-hosts').textContent == 8 && data.hosts.every((host) => host.position)")
            began = time.monotonic()
            bed.frames.clear()
            delays = []
            for y in (-40, 50, -30, 40, -50):
                move(bed, 3, 210, y)
                moved = time.monotonic()
                wait(f"data.waypoints[3][2] == {10 * y}")  # the animation has arrived
                delays.append(time.monotonic() - moved)
            share = sum(map(airtime, bed.frames)) / (time.monotonic() - began)
            print(f"delays: {delays}; airtime of all devices together: {share:.2%}")
            assert max(delays) < 10
            assert 0 < share < 0.01
            bed.places[7] = math.inf, 0
            wait("data.names[7].includes('s ago') && $('count-hosts').textContent == 7")
            browser.save_screenshot(bed.folder / "map.png")
    finally:
        server.send_signal(signal.SIGINT)
        server.communicate(timeout=60)
    result = fleet(bed, "status", code=1)
    assert result.stdout.count("running") == 7
    assert "3 hops" in result.stdout.splitlines()[4]
    assert "(id 7): unreachable by SSH and over the mesh" in result.stderr


def start_a_second_run_while_a_device_is_away(bed):
    scenario = bed.folder / "walk.toml"
    scenario.write_text("node.max_links = 9\n" + scenario.read_text().replace("event = {", "event = { run = 2,"))
    result = fleet(bed, "start", code=1)
    assert result.stdout.count("started, over the mesh") == 6
    assert "(id 7): unreachable by SSH and over the mesh; it follows" in result.stderr
    bed.places[7] = 490, 25
    testbed.wait_for(lambda: "in run" in log(bed.devices[7]))
    runs = [json.loads(on_card(device, agent.RUN_FILE).read_text()) for device in bed.devices]
    assert len({run["id"] for run in runs}) == 1
    print("errors of the start:", errors := [run["start"] - run["begins"] for run in runs])  # one wall clock for all
    assert max(map(abs, errors)) < 0.5
    assert all("max_links = 9" in on_card(device, agent.NODE_FILE).read_text() for device in bed.devices)
    assert '"event": "7.' in bed.devices[0].shell("roamcast sub -C 80 -W 60 'run = 2'")
    assert fleet(bed, "status").stdout.count("running") == 8
    assert fleet(bed, "start").stdout.count("running") == 8


def stop_and_attack_a_rebooted_device(bed):
    victim, attacker = bed.devices[6:]
    recorded = [frame for frame in bed.frames if frame[29] == 15]  # sent by device 5
    genuine = cbor2.loads(on_card(victim, agent.STATE / "command.cbor").read_bytes())[0]
    assert fleet(bed, "stop").stdout.count("stopped") == 8
    victim.power_off()
    victim.power_on()
    testbed.wait_for(lambda: f":{PORT:04X}" in victim.shell("cat /proc/net/udp"))
    files = [*on_card(victim, agent.CONFIG).iterdir(), on_card(victim, agent.STATE / "command.cbor")]
    before = {path: path.read_bytes() for path in files}
    key = bundle.command_key(config.load(bed.folder / "fleet.toml"))
    assert not any(key.hex().encode() in data for data in before.values())
    attacks = {"replayed": genuine, "forged": bytes(64) + genuine[64:], "malformed": command.sign(["reboot"], key)}
    attacker.shell(f"systemctl stop {agent.MANAGER_UNIT}")
    (attacker.root / "tmp/attack.py").write_text(ATTACK)
    for kind, signed in attacks.items():
        (attacker.root / "tmp/command").write_bytes(signed)
        attacker.shell(f"{agent.SOFTWARE}/bin/python /tmp/attack.py")
        testbed.wait_for(lambda kind=kind: f"rejected a {kind} command from 10.77.0.17" in log(victim))
    attacker.shell(f"systemctl start {agent.MANAGER_UNIT}")
    for frame in recorded:  # as an outsider can
        bed.inject(6, frame)
        time.sleep(0.005)
    testbed.wait_for(lambda: "rejected a replayed block" in log(victim))
    assert fleet(bed, "status").stdout.count("stopped") == 8
    assert all(path.read_bytes() == data for path, data in before.items())


def collect_and_turn_management_off(bed):
    for n in range(8):
        bed.cable(n, True)
    assert "Management traffic" in fleet(bed, "collect", "--out", "second").stdout
    traffic = json.loads((bed.folder / "second/management.json").read_text())
    assert all(traffic[str(n)]["status_bytes"] for n in range(8))
    assert analysis.load(str(bed.folder / "second")).metrics()["ratio"].item() > 0.95
    path = bed.folder / "fleet.toml"
    path.write_text("management = false\n" + path.read_text())
    fleet(bed, "deploy")
    bed.frames.clear()
    bed.cable(1, False)
    assert "mesh" not in fleet(bed, "status", code=1).stderr
    assert not bed.frames
    assert not any(f":{PORT:04X}" in device.shell("cat /proc/net/udp") for device in bed.devices)
