"""The times that a device gets with each start, on a machine whose clock is far from the run's."""

import signal
from queue import SimpleQueue
from types import SimpleNamespace

from roamcast.emulation.roaming_clients import session_token
from roamcast.extensions.deployment.hardware_in_the_loop import relay
from tests.extensions.deployment.fleet.laptop_time import LaptopTime
from tests.extensions.deployment.fleet.scripted import ScriptedConnection
from tests.support.plans import chain_plan

BEGAN = 4900.0


def test_each_incarnation_gets_its_planned_times_and_a_late_request_is_measured(tmp_path, monkeypatch):
    laptop = LaptopTime()
    monkeypatch.setattr(relay, "time", laptop)
    changes = [(10, "crash"), (20, "start"), (30, "stop"), (40, "start")]
    plan = chain_plan(tmp_path, {"faults": [{"at": at, "action": action, "host": 1} for at, action in changes]})
    plan.poll.close()
    requests = SimpleQueue()
    connection = ScriptedConnection(SimpleNamespace(id=1), ask_host_service=requests.put)
    device = relay.Relay(connection, plan.scenario, plan.churn)
    device.begin(BEGAN)
    try:
        for epoch, sent in ((1, 0.5), (2, 20.5)):
            device.supervisor_end.send({"host": 1, "start": epoch, "sent": BEGAN + sent})
        device.supervisor_end.send({"host": 1, "signal": signal.SIGTERM, "sent": BEGAN + 30})
        assert device.supervisor_end.receive(60) == {"host": 1, "epoch": 2, "code": 0}
    finally:
        device.close()
    assert [requests.get_nowait() for _ in range(3)] == [
        {"start": {"epoch": 1, "since": 0, "until": 10, "token": None}},
        {"start": {"epoch": 2, "since": 20, "until": 30, "token": None}},
        {"signal": signal.SIGTERM},
    ]
    assert (device.longest_delay, device.longest_delay_at) == (99.5, 0.5)


def test_a_roaming_device_gets_the_session_token_of_its_twin(tmp_path):
    plan = chain_plan(tmp_path, {"workload.roam": [2], "run.seed": 7})
    plan.poll.close()
    device = relay.Relay(ScriptedConnection(SimpleNamespace(id=2)), plan.scenario, plan.churn)
    device.close()
    assert device._incarnation(0.5)["token"] == session_token(7, 2).hex()
