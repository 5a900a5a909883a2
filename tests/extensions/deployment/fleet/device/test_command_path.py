"""A command on its way from the laptop through the manager and the executor to the card."""

import base64
import json
import socket
import time
from collections import Counter
from functools import partial

import cbor2
import pytest
import trio

from roamcast.extensions.deployment.fleet.device import executor, management_daemon, player, start_command
from roamcast.extensions.deployment.fleet.management.command import Command, Run, Setup, sign
from roamcast.extensions.deployment.fleet.management.report import Report
from roamcast.node.core.link.auth import signing
from roamcast.node.host.keys import keyfile
from tests.extensions.deployment.fleet.scripted import RUN_ID
from tests.support.trio_tests import trio_test

LAPTOP = b"l" * 32
CONFIG = {
    "id": 3,
    "public_key": signing.public_key(LAPTOP).hex(),
    "deployment": "d",
    "services": {"roamcast.service": []},
    "network": {"interface": "no-such-radio"},
    "poll_interval": 1.0,
}
WORKLOAD = cbor2.dumps([1, "subscribe", {}])


def start(sequence, run=RUN_ID, deployment="d"):
    setup = Setup(deployment, b"[node]\nhello_interval = 3\n", b"# sent", WORKLOAD, b'{"contacts": []}')
    return sign(Command(sequence, Run(run, 1.7e9, 60.0), {3: setup}), LAPTOP)


@pytest.fixture
def agent(card, monkeypatch):
    """The agent of a device whose node answers while it is enabled."""
    agent = card.agent
    for module in (executor, management_daemon, start_command):
        monkeypatch.setattr(module, "agent", agent)
    monkeypatch.setattr(player, "WORKLOAD", agent.CONFIG / "workload.cbor")
    monkeypatch.setattr(executor, "SOCKET", card.root / "executor")
    monkeypatch.setattr(executor, "FAILURE_FILE", card.root / "failure")
    agent.node_status = agent.runs.node_status = lambda: {"node": 3} if agent.is_enabled() else None
    agent.NODE_FILE.write_text('id = 3\ninterface = "wlan0"\n\n[node]\nhello_interval = 9\n')
    agent.raise_sequence(5)
    return agent


def execute(signed, zero=5002.0):
    manager, connection = socket.socketpair()
    with manager, connection:
        manager.sendall(executor.HEADER.pack(zero) + signed)
        manager.shutdown(socket.SHUT_WR)
        executor._answer(connection, CONFIG)
        return json.loads(manager.recv(1024))


def test_a_start_brings_its_files_and_times_and_leaves_a_node_in_that_run_alone(agent, card):
    assert execute(start(6)) is None
    assert (agent.SCENARIO.read_bytes(), player.WORKLOAD.read_bytes()) == (b"# sent", WORKLOAD)
    assert agent.NODE_FILE.read_text().endswith('"wlan0"\n\n[node]\nhello_interval = 3\n')
    times = {"id": RUN_ID, "begins": 1.7e9, "duration": 60.0, "monotonic": 5002.0}
    assert agent.state()["run"].items() >= times.items()
    assert json.loads(agent.SCHEDULE.read_text())["contacts"] == []
    assert card.commands()[-1] == "systemctl start --no-block roamcast.service"
    assert (execute(start(7)), card.commands()) == (None, [])
    agent.stop()
    for sequence, run in ((8, RUN_ID), (9, "20270116-000000")):
        execute(start(sequence, run))
        assert (agent.is_enabled(), agent.run_id(agent.state())) == (True, run)


def test_a_command_that_fails_is_reported_and_used_up(agent):
    assert execute(start(6, deployment="other")).startswith("the last command failed: its software")
    assert (agent.latest_sequence(), agent.is_enabled()) == (6, False)


def test_the_failure_of_a_node_is_published_only_while_it_lasts(agent, card):
    agent.HAS_SYSTEMD = True
    agent.failed_service = lambda: "down"

    def published():
        executor._publish_failure()
        return executor.FAILURE_FILE.exists() and executor.FAILURE_FILE.read_text()

    assert not published()
    card.enable("roamcast.service")
    assert published() == "down"
    agent.CONTROL.parent.mkdir()
    agent.CONTROL.touch()
    assert not published()


def test_the_traffic_adds_up_over_a_run_and_none_counts_after_it(agent, card):
    agent.CURRENT_RUN.mkdir(parents=True)
    card.enable("roamcast.service")
    management_daemon._add_to_run(Counter(sent=1))
    management_daemon._add_to_run(Counter(sent=2, received=4))
    agent.stop()
    management_daemon._add_to_run(Counter(sent=8))
    assert json.loads(agent.TRAFFIC.read_text()) == {"sent": 3, "received": 4}


@trio_test()
async def test_the_manager_passes_each_command_on_once_and_reports_it_only_when_it_is_done(agent):
    async def submit(signed):
        request = partial(agent.submit_command, base64.b64encode(signed).decode(), zero)
        return await trio.to_thread.run_sync(request)

    async def reported():
        report = Report(*cbor2.loads(await manager._sample()))
        return report.sequence, report.error

    zero = time.monotonic() - 7000
    agent.manager.time = time  # a request may have to wait for the listener
    agent.MANAGER_FILE.touch()
    keyfile.add(agent.CONFIG / "group.keys")
    for folder in (agent.STATE, agent.MANAGER_SOCKET.parent):
        folder.mkdir(parents=True)
    with trio.fail_after(60), trio.socket.socket(socket.AF_UNIX) as listener:
        await listener.bind(str(executor.SOCKET))
        listener.listen()
        async with trio.open_nursery() as nursery:
            manager = management_daemon.Manager(nursery, CONFIG)
            while not agent.MANAGER_SOCKET.exists():
                await trio.sleep(0.001)
            for sequence, error in ((6, "it failed"), (7, None)):
                assert await submit(signed := start(sequence)) is None
                async with trio.SocketStream((await listener.accept())[0]) as stream:
                    request = b"".join([data async for data in stream])
                    assert request[8:] == signed
                    assert executor.HEADER.unpack_from(request) == pytest.approx((zero,), abs=60)
                    assert (await reported())[0] is None
                    await stream.send_all(json.dumps(error).encode())
                while (report := await reported())[0] is None:
                    await trio.sleep(0.001)
                assert report == (sequence, error)
            assert "not above 7" in await submit(start(7))
            nursery.cancel_scope.cancel()
