"""The run's side of building a Mininet-WiFi network. The driver's messages are written by hand."""

import os
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.processes import Failed, Refused
from roamcast.emulation.worlds.mininet import installation, network
from roamcast.emulation.worlds.mininet.wmediumd import path_loss
from tests.support.plans import chain_plan

STATIONS = [{"station": number, "notes": ["small buffer"]} for number in range(3)]


@pytest.fixture
def begin(tmp_path, monkeypatch):
    """Return the plan and the request after the driver has sent these messages, each with a descriptor."""

    def begin(messages, overrides=None):
        plan = chain_plan(tmp_path, {"run.world": "mininet"} | (overrides or {}))
        ours, drivers = Channel.pair()
        for end in (plan.poll, ours, drivers):
            stack.callback(end.close)
        stack.callback(lambda: [os.close(one) for one in [*plan.stations, *dict(plan.access_points)]])
        monkeypatch.setattr(network, "fork", lambda job: (0, ours))
        for message in messages:
            drivers.send(message, (plan.poll.fileno(),) if "failed" not in message else ())
        network.begin(plan)
        return plan, drivers.receive()

    monkeypatch.setattr(network, "_acquire_lock", list)
    monkeypatch.setattr(installation, "find_python", lambda cwd: ("python3", []))
    monkeypatch.setattr(network, "BUILD_TIMEOUT", 0.0)
    monkeypatch.setattr(network, "BUILD_TIMEOUT_PER_HOST", 0.0)
    with ExitStack() as stack:
        yield begin


def test_the_request_describes_the_scenarios_radio_in_mininets_units(begin):
    plan, request = begin(STATIONS, {"radio.base_rate": 2e6, "radio.data_rate": 11e6, "radio.delay": 0.004})
    assert request["stations"][2] == ["02:00:00:00:00:02", "10.0.0.3/8"]
    assert (request["rate"], request["rates"], request["delay"], request["custom"]) == (2, [2, 11], 0.004, False)
    assert (len(set(plan.stations)), plan.notes, plan.interfaces) == (3, ["small buffer"], {})


def test_for_the_prompt_the_request_has_the_positions_and_a_model_with_the_same_range(begin):
    plan, request = begin([{"access_point": "ap1"}, {"access_point": "ap2"}, *STATIONS], {"mininet.cli": True})
    assert (request["custom"], request["positions"]) == (True, [[0, 0, 0], [100, 0, 0], [200, 0, 0]])
    assert (request["exponent"], request["noise"]) == path_loss(150)
    assert ([name for _, name in plan.access_points], len(plan.stations)) == (["ap1", "ap2"], 3)


@pytest.mark.parametrize(
    ("last", "error", "message"),
    [
        ([{"failed": "line 3", "refused": True}], Refused, "^line 3$"),
        ([{"failed": "a crash"}], Failed, "^a crash$"),
        ([], Failed, "did not create the stations"),
    ],
)
def test_only_a_mistake_of_the_user_is_a_refusal(begin, last, error, message):
    with pytest.raises(Failed, match=message) as caught:
        begin([STATIONS[0], *last])
    assert caught.type is error


def test_the_driver_starts_in_its_own_namespaces_beside_wmediumds_files(tmp_path, monkeypatch):
    system = Mock()
    monkeypatch.setattr(network, "kernel", system)
    monkeypatch.setattr(network, "os", system)
    monkeypatch.setattr(network.programs, "search_folders_under", lambda *_: [])
    monkeypatch.chdir(tmp_path)
    plan = chain_plan(tmp_path, {"run.world": "mininet"})
    plan.poll.close()

    network._exec_driver("python3", plan, SimpleNamespace(fileno=lambda: 9))

    steps = ["make_network", "make_mounts", *["mount"] * 4, "chdir", "set_inheritable", "execve"]
    assert [name for name, *_ in system.method_calls] == steps
    _, command, environment = system.execve.call_args.args
    assert (command[-1], environment["HOME"], environment["PYTHONDONTWRITEBYTECODE"]) == ("9", "/run", "1")
    assert "links = ((0, 1, 41), (0, 2, -30), (1, 2, 41))" in Path("wmediumd.cfg").read_text()
    assert Path("frame-errors.ax").read_text().startswith("-120" + " 1" * 12 + "\n")
