"""The device checks of `roamcast doctor`, on recorded output of iw and on the kernel's virtual radios."""

import errno
import json
import shlex
from dataclasses import replace
from types import SimpleNamespace

import pytest

from roamcast.node.host import checks, gpsd
from roamcast.node.host.network import problems
from roamcast.node.host.network.interface import InterfaceState
from tests.node.support.host.iw_output import HWSIM, MANET, PHY, REG
from tests.support import guest
from tests.support.command import here


@pytest.mark.parametrize(
    ("name", "changes", "saving", "fixes"),
    [
        ("wlan0", {}, "off", {}),
        ("wlan3", {}, "on", {"mode": "JOIN", "channel": "JOIN", "power saving": "wlan3 set power_save off"}),
        ("wlan0", {"name": "other", "channel": 11}, "off", {"mode": "JOIN", "channel": "JOIN"}),
        ("wlan0", {"channel": 12, "country": "FR"}, "off", {"channel": "forbidden", "regulatory domain": "set FR"}),
    ],
)
def test_radio_problems_and_their_fixes(name, changes, saving, fixes):
    outputs = {"dev": HWSIM, "info": PHY, "get": REG, "power_save": f"Power save: {saving}\n"}
    results = checks.check_radio(name, replace(MANET, **changes), "JOIN", lambda *words: outputs[words[-1]])
    found = {check.name: check.fix for check in results if check.level == "problem"}
    assert found.keys() == fixes.keys()
    assert all(fixes[key] in found[key] for key in fixes)


def test_the_command_checks_a_node_file(tmp_path):
    (tmp_path / "node.toml").write_text('interface = ["lo", "wlan9"]\nrecords = "new/0.jsonl"\ndisk = 10_000_000')
    result = here("doctor", "--config", "node.toml", cwd=tmp_path)
    assert result.returncode == 1
    for text in ("ok       address: 127.0.0.1", "problem  interface: wlan9 does not", "clock: ", "problem  disk"):
        assert text in result.stdout


@pytest.mark.wifi
def test_the_fix_repairs_a_real_radio(tmp_path):
    (tmp_path / "node.toml").write_text('interface = "wlan0"\ndisk = 1\nradio = {ibss = "walk", channel = 6}')
    command = shlex.join(guest.CLI)
    script = f"""
        {guest.CLI[0]} -c 'from tests.emulation.worlds.hwsim.field import make_radios; make_radios(1)'
        {command} doctor --config node.toml --json > before
        {command} radio up wlan0 --config node.toml
        {command} doctor --config node.toml --json > after
    """
    result = guest.roamcast(tmp_path, "guest", "run", "--", "sh", "-c", script)
    assert (result.returncode, result.stderr) == (1, "")  # the guest has no country and a read-only disk
    before, after = ({c["name"]: c for c in json.loads((tmp_path / name).read_text())} for name in ("before", "after"))
    for name in ("interface", "mode", "channel", "address"):
        assert before[name]["fix"] == "sudo roamcast radio up wlan0 --config node.toml"
        assert after[name]["level"] == "ok"


UP = InterfaceState(3, True, "10.0.0.7", "255.255.255.255")


def test_without_a_network_any_ad_hoc_cell_and_any_country_will_do():
    def results(name, country):
        outputs = {"dev": HWSIM, "info": PHY, "get": country, "power_save": ""}
        return [check[:3] for check in checks.check_radio(name, None, "JOIN", lambda *words: outputs[words[-1]])]

    assert results("wlan0", REG) == [
        ("mode", "ok", 'IBSS in "manet"'),
        ("channel", "ok", "1 (2412 MHz)"),
        ("power saving", "ok", "not supported"),
        ("regulatory domain", "ok", "US"),
    ]
    assert results("wlan3", "country 00: DFS-UNSET") == [
        ("mode", "problem", "managed, but should be IBSS or mesh point"),
        ("channel", "problem", "none"),
        ("power saving", "ok", "not supported"),
        ("regulatory domain", "problem", "not set"),
    ]


@pytest.mark.parametrize(
    ("name", "state", "network", "fixes"),
    [
        ("eth0", UP, None, {}),
        ("eth0", UP, MANET, {"interface": "choose a radio"}),
        ("eth0", UP._replace(up=False, address=None), None, {"interface": "eth0 up", "address": "N/24 dev eth0"}),
        ("wlan0", UP, MANET, {}),
        ("wlan0", UP._replace(up=False, address=None), MANET, {"interface": "JOIN", "address": "JOIN"}),
        ("wlan1", UP, MANET, {"interface": "rfkill unblock", "mode": "apt install iw"}),
    ],
)
def test_a_cable_a_radio_and_a_blocked_radio_have_their_own_fixes(tmp_path, monkeypatch, name, state, network, fixes):
    for radio, switch in (("wlan0", "1\n"), ("wlan1", "0\n")):
        (tmp_path / radio / "phy80211/rfkill0").mkdir(parents=True)
        (tmp_path / radio / "phy80211/rfkill0/state").write_text(switch)
    outputs = {"dev": HWSIM, "info": PHY, "get": REG, "power_save": "Power save: off\n"}
    monkeypatch.setattr(checks, "INTERFACES", tmp_path)
    monkeypatch.setattr(checks, "interface_state", lambda name, family: state)
    monkeypatch.setattr(checks, "_iw", lambda *words: outputs[words[-1]])
    results = checks.check_interface(name, "ipv4", network, "JOIN")
    found = {check.name: check.fix for check in results if check.level != "ok"}
    assert found.keys() == fixes.keys()
    assert all(fixes[key] in found[key] for key in fixes)


def answer(outcome):
    """Return a probe that returns the outcome, or raises it."""

    def probe(*arguments):
        if isinstance(outcome, OSError):
            raise outcome
        return outcome

    return probe


NOT_ROOT = OSError(errno.EPERM, "not permitted")
FIREWALL = problems.firewall("wlan0", 7000, is_outgoing=False)
SHARED = problems.shared_address("10.0.0.7", "node 1", "node 2")


@pytest.mark.parametrize(
    ("family", "reported", "echo", "owner", "expected"),
    [
        ("ipv4", None, True, None, [("ok", "port 7000 is open on wlan0"), ("ok", "no other host in range")]),
        ("ipv4", None, False, "02:ab", [("problem", "drops incoming"), ("problem", "02:ab both have")]),
        ("ipv4", None, NOT_ROOT, NOT_ROOT, [("problem", "drops outgoing"), ("note", "not checked")]),
        ("ipv6", None, OSError(errno.EADDRINUSE, "in use"), "02:ab", [("note", "not checked (in use)")]),
        ("ipv4", [], False, NOT_ROOT, [("ok", "port 7000 is open on wlan0")]),
        ("ipv4", [FIREWALL, SHARED], True, None, [("problem", FIREWALL.found), ("problem", SHARED.found)]),
    ],
)
def test_the_network_is_probed_unless_the_node_has_reported(monkeypatch, family, reported, echo, owner, expected):
    states = {"gone": None, "down": UP._replace(up=False), "bare": UP._replace(address=None), "wlan0": UP}
    monkeypatch.setattr(checks, "interface_state", lambda name, family, address: states[name])
    monkeypatch.setattr(checks, "probes", SimpleNamespace(hears_own_broadcast=answer(echo), other_owner=answer(owner)))
    results = checks.check_network(list(states), family, 7000, reported, None)
    for check, (level, text) in zip(results, expected, strict=True):
        assert (check.level, text in check.found) == (level, True), check


def test_only_a_receiver_that_gpsd_does_not_hear_is_a_problem(monkeypatch):
    receivers = {
        1: gpsd.Receivers([], False, False),
        2: gpsd.Receivers(["/dev/a", "/dev/b"], False, False),
        3: gpsd.Receivers(["/dev/a"], True, False),
        4: gpsd.Receivers(["/dev/a"], True, True),
    }
    monkeypatch.setattr(gpsd, "probe", lambda host, port: receivers[port])
    assert [checks.check_gpsd(f"localhost:{port}")[1:3] for port in receivers] == [
        ("problem", "gpsd has no receiver"),
        ("problem", "gpsd hears nothing from /dev/a, /dev/b"),
        ("note", "/dev/a has no fix yet"),
        ("ok", "/dev/a has a fix"),
    ]


def test_the_records_so_far_count_as_room_for_the_budget(tmp_path, monkeypatch):
    usage = SimpleNamespace(free=5_000_000 - 30)
    monkeypatch.setattr(checks, "shutil", SimpleNamespace(disk_usage=lambda folder: usage))
    (tmp_path / "0.jsonl").write_bytes(bytes(10))
    assert checks.check_disk(tmp_path / "0.jsonl", 5).level == "problem"
    (tmp_path / "0.jsonl.1").write_bytes(bytes(20))
    assert checks.check_disk(tmp_path / "0.jsonl", 5).level == "ok"


@pytest.mark.parametrize(("state", "level"), [(0, "ok"), (1, "ok"), (5, "note"), (-1, "note")])
def test_a_clock_is_synchronized_unless_adjtimex_reports_an_error(monkeypatch, state, level):
    library = SimpleNamespace(adjtimex=lambda buffer: state)
    monkeypatch.setattr(
        "roamcast.node.host.boot.ctypes", SimpleNamespace(CDLL=lambda name: library, create_string_buffer=bytes)
    )
    assert checks.check_clock().level == level
