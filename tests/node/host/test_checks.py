"""The device checks of `roamcast doctor`, on recorded output of iw and on the kernel's virtual radios."""

import json
import shlex
from dataclasses import replace

import pytest

from roamcast.node.host import checks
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
