"""Follows docs/tutorials/field-test.md on eight containers, with a power cut and an unreachable device."""

import base64
import json
import shlex
import time
import tomllib

import pytest

from roamcast import analysis
from tests.support import pages
from tests.support.command import here
from tests.support.inputs import fleet_file
from tests.support.machines import testbed

COMMANDS = [shlex.split(line)[1:] for block in pages.blocks(testbed.TUTORIAL, "sh") for line in block.splitlines()]
POWER_CUT = 2
UNREACHABLE = 6


def test_the_tutorial_has_six_commands():
    assert [words[1] for words in COMMANDS] == ["wheels", "deploy", "start", "status", "stop", "collect"]


def test_the_walk_past_three_brokers_has_one_roaming_client(tmp_path):
    fleet = fleet_file.load(tmp_path, '"walk.toml"', '"path.toml"')
    assert [device.id for device in fleet.devices if device.roams] == [3]


@pytest.mark.expensive
@pytest.mark.needs(*testbed.PROGRAMS, "gpsd", "gpsfake", "mosquitto", "mosquitto_pub")
def test_from_fresh_devices_to_an_analysed_walk(tmp_path, monkeypatch, container_platform, spark):
    wheels, deploy, start, status, stop, collect = COMMANDS
    printed = []

    def laptop(words, unreachable=False):
        result = bed.roamcast(*words)
        printed.append(result.stdout + result.stderr)
        print(printed[-1])
        assert result.returncode == unreachable
        assert result.stderr.count(f"roam-{UNREACHABLE}.local (id {UNREACHABLE}): unreachable") == unreachable
        return result.stdout

    with testbed.Bed(tmp_path, 8) as bed:
        text = (tmp_path / "fleet.toml").read_text()
        for device in (bed.devices[0], bed.devices[7]):
            device.shell("systemctl start mosquitto")
            text = text.replace(f'"{device.host}"', f'"{device.host}", mqtt = ["sensors/#"]')
        (tmp_path / "fleet.toml").write_text(text)
        laptop([*wheels, *container_platform])
        assert laptop(deploy).count("installed") == 8
        assert "downloading" not in printed[-1]
        assert laptop(start).count("started") == 8
        assert laptop(status).count("running") == 8
        walk(bed)
        bed.cable(UNREACHABLE, False)
        assert laptop(stop).count("stopped") == 8
        assert f"(id {UNREACHABLE}): stopped, over the mesh" in printed[-1]
        assert "7 nodes" in laptop([*collect, "--no-analysis"], unreachable=True)
        bed.cable(UNREACHABLE, True)
        assert laptop(stop).count("was not running") == 8

        cards = {path: path.read_bytes() for path in tmp_path.glob("devices/*/var/lib/roamcast/runs/*/*")}
        monkeypatch.setenv("PATH", bed.environment["PATH"])
        result = here(*collect, cwd=tmp_path)  # shares this process's Spark
        printed.append(result.stdout + result.stderr)
        print(printed[-1])
        assert result.returncode == 0
        assert "8 nodes" in result.stdout
        assert result.stdout.count("of which 0 kB are new") == 7
        assert "on the map: 0, 1, 2, 3, 4, 5, 6, 7" in result.stdout
        assert cards
        assert all(path.read_bytes() == data for path, data in cards.items())
        assert (tmp_path / "runs/walk/report.html").is_file()
        assert_no_secret_leaks(bed, "".join(printed))

    records = list(map(json.loads, (tmp_path / f"runs/walk/nodes/{POWER_CUT}.jsonl").read_text().splitlines()))
    _, rebooted = (record["t"] for record in records if record["kind"] == "node_started")
    assert {"published", "delivered", "position"} <= {record["kind"] for record in records if record["t"] > rebooted}

    for line in pages.blocks(testbed.TUTORIAL, "bash")[0].splitlines():
        result = here(*shlex.split(line)[1:], cwd=tmp_path)
        print(result.stdout)
        assert result.returncode == 0, result.stderr
    walked, replayed = (delivery(tmp_path / "runs" / name) for name in ("walk", "replay"))
    print(walked, replayed)
    assert 0.6 < walked < 0.93  # the split must cost events, or any replay would agree
    assert replayed == pytest.approx(walked, abs=0.03)


def delivery(run) -> float:
    return analysis.load(str(run)).metrics()["ratio"].item()


def walk(bed: testbed.Bed) -> None:
    def until(t: float) -> None:
        time.sleep(max(t - bed.elapsed(), 0))

    first = bed.devices[0]
    last = bed.devices[7]
    victim = bed.devices[POWER_CUT]
    last.shell("mosquitto_sub -v -t 'sensors/+' > /tmp/received 2>&1 &")
    bed.begin_walk()
    until(26)  # the two ends of the line are four hops apart
    first.shell("mosquitto_pub -q 1 -t sensors/door -m wide-open")
    until(40)
    assert (last.root / "tmp/received").read_text()
    victim.power_off()
    until(50)
    victim.power_on()
    victim.start_gps(bed.elapsed())
    until(85)
    assert (last.root / "tmp/received").read_text() == "sensors/door wide-open\n"


def assert_no_secret_leaks(bed: testbed.Bed, printed: str) -> None:
    assert len(bed.air) > 100_000
    assert b"heartbeat" not in bed.air
    assert b"wide-open" not in bed.air
    file = (bed.folder / "fleet.keys").read_bytes()
    key = tomllib.loads(file.decode())["keys"]["0"]
    journals = "".join(device.shell("journalctl --all") for device in bed.devices)
    assert "COMMAND=" in journals  # sudo logs every command line
    paths = [bed.folder / "ssh/commands", *bed.folder.glob("runs/**/*"), *bed.folder.glob("fleet.records/**/*")]
    for data in [bed.air, (printed + journals).encode(), *(path.read_bytes() for path in paths if path.is_file())]:
        assert not any(form in data for form in (key.encode(), bytes.fromhex(key), base64.b64encode(file)[-64:]))
    assert bed.devices[0].shell("stat -c '%a %U' /etc/roamcast/group.keys") == "600 roamcast\n"
