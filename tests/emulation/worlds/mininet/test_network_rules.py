"""The run's side of building a Mininet-WiFi network. The driver's messages are written by hand."""

import os
from contextlib import ExitStack
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.processes import Failed, Refused
from roamcast.emulation.worlds.mininet import installation, network
from tests.support.plans import chain_plan

STATIONS = [{"station": number} for number in range(3)]
SURVEY = {"survey": {"addresses": ["42", "43", "44"]}, "unsupported": []}


@pytest.fixture
def begin(tmp_path, monkeypatch):
    """Return the plan and the request after the driver has sent these messages, each with a descriptor."""

    def begin(messages, overrides=None):
        plan = chain_plan(tmp_path, {"run.world": "mininet"} | (overrides or {}))
        ours, drivers = Channel.pair()
        for end in (plan.poll, ours, drivers):
            stack.callback(end.close)
        stack.callback(lambda: plan.network and [os.close(one) for one in plan.network.stations])
        monkeypatch.setattr(network, "fork", lambda job: (0, ours))
        for message in messages:
            drivers.send(message, (plan.poll.fileno(),) if "failed" not in message else ())
        network.begin(plan)
        return plan, drivers.receive()

    monkeypatch.setattr(network, "_acquire_lock", list)
    monkeypatch.setattr(network.medium_socket, "is_taken", lambda namespace: False)
    monkeypatch.setattr(installation, "find_python", lambda cwd: ("python3", []))
    monkeypatch.setattr(network, "BUILD_TIMEOUT", 0.0)
    monkeypatch.setattr(network, "BUILD_TIMEOUT_PER_HOST", 0.0)
    with ExitStack() as stack:
        yield begin


def test_the_request_has_the_stations_addresses_and_only_for_the_prompt_their_positions(begin):
    plan, request = begin([*STATIONS, SURVEY])
    assert request["stations"][2] == ["02:00:00:00:00:02", "10.0.0.3/8"]
    assert "positions" not in request
    assert (len({*plan.network.stations, plan.network.namespace}), plan.interfaces) == (4, {})
    assert plan.network.survey == SURVEY["survey"]
    _, request = begin([*STATIONS, SURVEY], {"mininet.cli": True})
    assert request["positions"] == [[0, 0, 0], [100, 0, 0], [200, 0, 0]]


def test_only_our_medium_refuses_a_scripts_settings_and_only_another_refuses_batteries(begin, monkeypatch):
    messages = [*STATIONS, SURVEY | {"unsupported": ["cca_th is not supported"]}]
    with pytest.raises(Refused, match="cca_th is not supported"):
        begin(messages)
    assert not begin([*STATIONS, SURVEY], {"hosts.1.battery": 5})[0].network.has_medium
    monkeypatch.setattr(network.medium_socket, "is_taken", lambda namespace: True)
    assert begin(messages)[0].network.has_medium
    with pytest.raises(Refused, match="found batteries"):
        begin(messages, {"hosts.1.battery": 5})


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


def test_the_driver_starts_in_its_own_namespaces(tmp_path, monkeypatch):
    system = Mock()
    monkeypatch.setattr(network, "kernel", system)
    monkeypatch.setattr(network, "os", system)
    monkeypatch.setattr(network.programs, "search_folders_under", lambda *_: [])
    plan = chain_plan(tmp_path, {"run.world": "mininet"})
    plan.poll.close()

    network._exec_driver("python3", plan, SimpleNamespace(fileno=lambda: 9))

    steps = ["make_network", "make_mounts", *["mount"] * 4, "chdir", "set_inheritable", "execve"]
    assert [name for name, *_ in system.method_calls] == steps
    _, command, environment = system.execve.call_args.args
    assert (command[-1], environment["HOME"], environment["PYTHONDONTWRITEBYTECODE"]) == ("9", "/run", "1")
