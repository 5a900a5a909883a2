"""Errors in [middleware], and missing prerequisites."""

import sys

import pytest

import roamcast
from roamcast import topologies
from roamcast.emulation.linux import programs
from roamcast.emulation.middleware import registry
from roamcast.emulation.worlds.base import WorldError
from roamcast.node.schema.plugins import PluginError

MQTT = {"run.world": "netns", "middleware.system": "mqtt"}


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"run.world": "sim"}, 'middleware.system: .*"netns", "hwsim" or "mininet"'),
        ({"middleware.system": "dds"}, 'middleware.system: found "dds"; expected "mqtt", "zenoh"'),
        ({"middleware.settings.qos": 3}, "middleware.settings.qos: found 3"),
        ({"middleware.settings.keep_alive": 3}, "middleware.settings.keep_alive: .*unknown key.*keepalive"),
        ({"middleware.settings.broker": 12}, "middleware.settings.broker: found 12; expected an id from 0 to 11"),
        ({"workload.roam": [1]}, "workload.roam: "),
        ({"workload.radius": 50}, "workload: found an area"),
    ],
)
def test_a_mistake_gets_one_error(changes, message):
    with pytest.raises(roamcast.ScenarioError, match=message) as error:
        roamcast.Scenario("park-12", MQTT | changes)
    assert "\n" not in str(error.value)


@pytest.mark.parametrize(("system", "broker"), [("mqtt", "west"), ("zenoh", None)])
def test_only_the_same_system_inherits_settings(system, broker):
    scenario = topologies.load("access-points-mqtt", {"middleware.system": system})
    assert scenario.middleware.settings.get("broker") == broker
    assert registry.selected(scenario).name == system


def test_a_missing_daemon_is_reported_before_the_run(tmp_path, monkeypatch):
    monkeypatch.setattr(programs, "which", lambda name: None if name == "mosquitto" else name)
    with pytest.raises(WorldError, match="(?m)^middleware mqtt needs mosquitto; .* apt install mosquitto$"):
        roamcast.record(roamcast.Scenario("park-12", MQTT), tmp_path / "run")
    assert not (tmp_path / "run").exists()


def test_a_missing_library_names_its_package(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "paho.mqtt.client", None)
    with pytest.raises(WorldError, match="pip install paho-mqtt"):
        roamcast.record(roamcast.Scenario("park-12", MQTT), tmp_path / "run")


def test_an_incomplete_adapter_is_refused(tmp_path, monkeypatch):
    (tmp_path / "mine.py").write_text("from roamcast.emulation.middleware import Adapter as ADAPTER")
    monkeypatch.setenv(registry.ADAPTERS[1], str(tmp_path / "mine.py"))
    with pytest.raises(PluginError, match="start, subscribe and publish"):
        roamcast.Scenario("park-12", MQTT | {"middleware.system": "mine"})
