"""A scenario with a real device also runs in sim, where the device is a host like any other."""

import re

import pytest

from tests.support import roaming_device, runs
from tests.support.command import here

DEVICE_TABLE = re.compile(r"\[hosts\.3\]\n.*\n.*\n")
CHURN = ("--set", "faults=[]", "--set", "churn.uptime=8", "--set", "churn.downtime=2")


def simulate(folder, name, *options):
    result = here("run", f"{name}.toml", "--world", "sim", "--no-analysis", "--out", name, *options, cwd=folder)
    assert result.returncode == 0, result.stderr
    return result.stderr


@pytest.mark.extended
def test_the_twin_roams_and_crashes_and_the_user_is_told_that_it_is_simulated(tmp_path):
    roaming_device.write(tmp_path)
    assert "host 3 is simulated" in simulate(tmp_path, "walk")
    roaming_device.check(tmp_path / "walk")
    assert '"real":[]' in (tmp_path / "walk/report.html").read_text().replace(" ", "")


@pytest.mark.extended
def test_the_twin_has_the_churn_and_the_records_of_an_emulated_host(tmp_path):
    roaming_device.write(tmp_path)
    (tmp_path / "plain.toml").write_text(DEVICE_TABLE.sub("", roaming_device.FILES["walk.toml"]))
    simulate(tmp_path, "walk", *CHURN)
    assert "is simulated" not in simulate(tmp_path, "plain", *CHURN)
    twin, plain = (runs.contents(tmp_path / name) for name in ("walk", "plain"))
    assert 3 in {record["host"] for record in runs.of_kind(tmp_path / "walk", "host_down")}
    assert {name for name in twin if twin[name] != plain[name]} == {"scenario.toml"}
