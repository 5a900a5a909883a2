"""Batteries, from the scenario to the results."""

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import html
from roamcast.experiments.studies.backends import measure_scenario
from tests.support import runs
from tests.support.inputs.scenarios import SCENARIOS, chain


@pytest.mark.extended
def test_a_relay_stops_when_its_battery_is_empty(tmp_path):
    result = analyse_run(runs.run(SCENARIOS / "battery.toml", tmp_path / "run"))
    numbers = result.numbers
    assert numbers["ratio"] == 0.5
    assert 49.9 < numbers["network_lifetime"] < 41 / 0.82
    assert numbers["availability"] == pytest.approx((2 * 80 + 40) / (3 * 80), abs=0.001)
    hosts = result.tables.read("energy").to_pandas().set_index("node")
    assert hosts["energy"].sum() == pytest.approx(numbers["energy"], abs=1e-3)
    assert hosts["above_idle"].sum() == pytest.approx(numbers["energy_above_idle"], abs=1e-4)
    assert hosts.loc[1, "energy"] == pytest.approx(41 - 10 * 0.82, abs=0.01)
    assert hosts["battery_left"].dropna().to_dict() == {1: 0}
    assert f"<td>{numbers['network_lifetime']:.2f}</td>" in html.render(result)
    assert not result.diagnostics


def test_a_battery_drains_only_while_its_host_is_up_and_ends_all_restarts():
    changes = {2: "crash", 5: "start", 12: "stop", 14: "start"}
    faults = [{"at": at, "host": 1, "action": action} for at, action in changes.items()]
    run = {"duration": 21, "deadline": 1, "grace": 0}
    keys = {"run": run, "faults": faults, "hosts.1.battery": 8, "radio.idle_consumption": 1, "node.strategy": "flood"}
    numbers = measure_scenario(chain(keys | {"workload.publish_interval": 0}))["numbers"]
    assert numbers["batteries_empty"] == 1
    assert numbers["network_lifetime"] == pytest.approx(8 + 3, abs=0.002)
    assert numbers["availability"] == pytest.approx((2 * 20 + 8) / 60, abs=0.001)
