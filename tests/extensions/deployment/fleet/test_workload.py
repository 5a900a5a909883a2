"""The workload that a device plays, and its continuation after a reboot."""

import inspect
import json
import time

import pytest

from roamcast import Client, topologies
from roamcast.emulation.workload.plan import all_events
from roamcast.extensions.deployment.fleet import workload
from roamcast.extensions.deployment.fleet.device import agent, player
from tests.extensions.deployment.fleet.laptop_time import LaptopTime
from tests.support.inputs import walks
from tests.support.runs import LIBRARY


def test_a_device_publishes_the_events_of_its_simulated_host(tmp_path):
    scenario = topologies.load(LIBRARY / "park-12.toml", {"node.advertisements": "on", "workload.payload": 9})
    (tmp_path / "calls").write_bytes(workload.encode(scenario, 3))
    calls = list(player.read_calls(tmp_path / "calls"))
    assert [(t, given["attributes"], given["payload"]) for t, method, given in calls if method == "publish"] == [
        (event.time, event.attributes, 9) for _, host, event in all_events(scenario) if host == 3
    ]
    assert {method for _, method, _ in calls} == {"publish", "subscribe", "advertise", "unadvertise"}
    for _, method, given in calls:
        inspect.signature(getattr(Client, method)).bind(None, **given)


def test_resuming_restores_subscriptions_and_skips_missed_events():
    a, b = {"filter": "a = 1"}, {"filter": "b = 1"}
    calls = [(0, "subscribe", a), (1, "subscribe", b), (2, "publish", {}), (3, "unsubscribe", a), (5, "publish", {})]
    assert [call[0] for call in player.resume(iter(calls), 4)] == [1, 3, 5]
    assert [call[0] for call in player.resume(iter(calls), 9)] == [1, 3]


@pytest.mark.parametrize(
    ("rebooted", "wall", "expected"),
    [(False, 900, 500), (True, 400, 400), (True, -3000, 300), (True, 100, 300), (True, 1e7, 300)],
    ids=["clock stepped", "real-time clock", "clock reset", "clock saved earlier", "clock set by GPS"],
)
def test_the_scenario_clock(tmp_path, rebooted, wall, expected):
    path = tmp_path / "progress.json"
    boot = "earlier" if rebooted else agent.boot_id()
    run = {"start": time.time() - wall, "monotonic": time.monotonic() - 500, "boot": boot, "duration": 1800}
    path.write_text(json.dumps({"time": 300, "boot": "earlier", "monotonic": 0}))
    clock = player.ScenarioClock(run, path)
    assert clock.now() == pytest.approx(expected, abs=20)
    clock.save()
    restarted = player.ScenarioClock(run | {"start": time.time() - 1000}, path)
    assert restarted.now() == pytest.approx(expected, abs=20)


@pytest.mark.parametrize("catch_up", [False, True])
def test_a_device_keeps_a_checkpoint_if_the_scenario_says_so(tmp_path, monkeypatch, catch_up):
    monkeypatch.setattr(agent, "SCENARIO", tmp_path / "scenario.toml")
    agent.SCENARIO.write_text(topologies.load(LIBRARY / "park-12.toml", {"workload.catch_up": catch_up}).to_toml())
    assert ("catch_up" in player.catch_up_options()) == catch_up


@pytest.mark.parametrize("keys", [{}, {"workload.max_wait": 0}, {"workload.max_wait": 2.5}])
def test_a_device_takes_the_scenarios_wait(tmp_path, monkeypatch, keys):
    monkeypatch.setattr(agent, "SCENARIO", tmp_path / "scenario.toml")
    agent.SCENARIO.write_text(topologies.load(LIBRARY / "park-12.toml", keys | {"workload.catch_up": True}).to_toml())
    assert player.catch_up_options()["max_wait"] == keys.get("workload.max_wait")


def test_resuming_keeps_a_call_that_is_due_and_the_latest_position():
    calls = [(0, "set_position", {"x": 1}), (1, "set_position", {"x": 2}), (4, "publish", {}), (5, "publish", {})]
    assert [call[0] for call in player.resume(iter(calls), 4)] == [1, 4, 5]


def test_resuming_keeps_the_order_of_two_texts_for_one_filter():
    a, same = {"filter": "a = 1"}, {"filter": "a=1"}
    calls = [(0, "subscribe", a), (1, "unsubscribe", same), (2, "subscribe", a), (3, "advertise", a)]
    assert [call[0] for call in player.resume(iter(calls), 9)] == [1, 2, 3]


def test_each_epoch_keeps_its_start_of_the_scenario(tmp_path, monkeypatch):
    device = LaptopTime()
    monkeypatch.setattr(player, "time", device)
    monkeypatch.setattr(agent, "SCENARIO_STARTS", tmp_path / "starts.json")
    run = {"start": device.time() - 700, "monotonic": 12.0, "boot": agent.boot_id(), "duration": 1800}
    player.ScenarioClock(run, tmp_path / "progress.json").record_start(1)
    player.ScenarioClock(run | {"boot": "earlier"}, tmp_path / "progress.json").record_start(2)
    assert json.loads((tmp_path / "starts.json").read_text()) == {
        "1": {"monotonic": 12.0, "is_resumed": False},
        "2": {"monotonic": 5000 - 700, "is_resumed": True},
    }


def test_the_progress_is_saved_every_two_seconds_to_spare_the_card(tmp_path, monkeypatch):
    device = LaptopTime()
    monkeypatch.setattr(player, "time", device)
    path = tmp_path / "progress.json"
    clock = player.ScenarioClock({"start": 0.0, "monotonic": 4900.0, "boot": agent.boot_id(), "duration": 1800}, path)
    saved = []
    for _ in range(5):
        clock.save()
        saved.append(json.loads(path.read_text())["time"])
        device.sleep(1)
    assert saved == [100, 100, 102, 102, 104]


def test_a_device_keeps_the_options_of_its_events_and_takes_its_position_only_from_a_movement_it_follows(tmp_path):
    text = "[run]\nduration = 20\n[mobility]\npositions = [[0, 0], [50, 20]]\n"
    text += "[[workload.publish]]\nat = 12\nevent = { kind = 'door' }\nlifetime = 60\nretain = 'door'\n"
    text += "[[workload.subscribe]]\nfilter = 'kind exists'\narea = [0, 0, 90, 90]\nuntil = 15\n"
    scenario = walks.scenario(tmp_path, text=text)
    for follows_movement, position in ((False, None), (True, {"x": 50, "y": 20})):
        (tmp_path / "calls").write_bytes(workload.encode(scenario, 1, follows_movement))
        calls = {method: given for _, method, given in player.read_calls(tmp_path / "calls")}
        assert (calls["publish"]["lifetime"], calls["publish"]["retain"]) == (60, "door")
        assert (calls.get("set_position"), calls["unsubscribe"]) == (position, calls["subscribe"] | {"discard": True})
