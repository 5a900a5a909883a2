"""The control server and its client, over a Unix socket."""

import json
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from types import SimpleNamespace

import pytest
import trio
import trio.testing

from roamcast.node import wire
from roamcast.node.client import Client, ClientError
from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.host import DaemonError
from roamcast.node.host.control import protocol
from roamcast.node.host.control.server import ControlServer
from tests.node.support.host.field_hosts import (
    environment,
)
from tests.node.support.radio_world import RadioWorld
from tests.node.support.roaming_world import World
from tests.support.command import here
from tests.support.trio_tests import trio_test

WANTED = 'kind = "a"'


def event(number: int) -> wire.Event:
    """Return an event from host 1, as host 0 receives it."""
    return wire.Event(1, 1, number, 10.0, 1, {"kind": "a", "number": number}, b"")


def run_client(path, ask) -> object:
    """Return the result of the client `ask(path)`, run while the broker delivers one routed and one recovered event."""
    world = World(2, devices=0)
    world.run(5.0)
    broker = world.sim.brokers[0]
    found = []

    async def both() -> None:
        control = ControlServer(path, broker, lambda: None)
        with trio.fail_after(60):
            await served(control)
        control.close()

    async def served(control: ControlServer) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(control.serve)
            nursery.start_soon(feed)
            found.append(await trio.to_thread.run_sync(ask, path))
            nursery.cancel_scope.cancel()

    async def feed() -> None:
        while not broker.routing.table.match({"kind": "a"})[1]:
            await trio.sleep(0.01)
        world.run(1.0)
        world.publish(1, kind="a", number=1)
        world.run(1.0)
        broker.core.deliver_recovered(event(2), broker.env.now())

    trio.run(both)
    return found[0]


def test_the_client_marks_recovered_events(tmp_path):
    def ask(path):
        with Client(path) as client:
            client.subscribe(WANTED)
            return [client.receive(20) for _ in range(2)]

    got = run_client(tmp_path / "node.sock", ask)
    assert [(one.attributes["number"], one.recovered) for one in got] == [(1, False), (2, True)]


def test_sub_marks_recovered_events(tmp_path):
    def ask(path):
        with subprocess.Popen(
            [sys.executable, "-P", "-m", "roamcast.cli", "sub", "--control", path, WANTED],
            text=True,
            env=environment(),
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
        ) as program:
            printed = [program.stdout.readline() for _ in range(2)]
            program.terminate()
        return printed

    got = [json.loads(line) for line in run_client(tmp_path / "node.sock", ask)]
    assert [(one["attributes"]["number"], one["recovered"]) for one in got] == [(1, False), (2, True)]


def publications(count: int) -> bytes:
    """Return requests that wait for no commit, because simulated time stands still meanwhile."""
    return b"".join(
        protocol.encode({"do": "publish", "attributes": {"number": k}, "synced": False}) for k in range(count)
    )


def send_and_half_close(path, requests: bytes, reads: bool) -> tuple[int, list[dict]]:
    """Send the requests and half-close the connection. Return the number of published events and the replies.

    The replies are read only if `reads` is set, and only after the node has consumed all requests.
    """
    world = World(1, devices=0)
    broker = world.sim.brokers[0]
    published = []
    answers = bytearray()
    broker.attach("counter", published.append)
    broker.subscribe("counter", "number exists")

    async def both() -> None:
        control = ControlServer(path, broker, lambda: None)
        with trio.fail_after(60), trio.socket.socket(socket.AF_UNIX) as program:
            await program.connect(str(path))
            await trio.SocketStream(program).send_all(requests)
            program.shutdown(socket.SHUT_WR) if reads else program.close()
            async with trio.open_nursery() as nursery:
                nursery.start_soon(control.serve)
                await trio.testing.wait_all_tasks_blocked(0.05)
                while reads and (more := await program.recv(65536)):
                    answers.extend(more)
                while control.connections:
                    await trio.sleep(0.01)
                nursery.cancel_scope.cancel()
        control.close()

    trio.run(both)
    return len(published), [json.loads(line) for line in answers.splitlines()[1:]]


@pytest.mark.parametrize("end", [b"\n", b""])
def test_requests_are_executed_after_a_disconnect(tmp_path, end):
    assert send_and_half_close(tmp_path / "node.sock", publications(50).rstrip() + end, reads=False) == (50, [])


def test_a_half_closed_connection_gets_all_replies(tmp_path):
    count, answers = send_and_half_close(tmp_path / "node.sock", publications(1000) + b'{"do": "publ', reads=True)
    assert count == 1000
    assert [answer["ok"] for answer in answers] == [True] * 1000 + [False]


def test_a_half_closed_connection_gets_its_loss_count(tmp_path):
    """The event size determines whether the socket buffer is full when the count is sent."""
    broker = World(1, devices=0).sim.brokers[0]
    broker.attach("publisher", lambda event: None)

    async def accounted(control: ControlServer, size: int) -> int:
        with trio.socket.socket(socket.AF_UNIX) as program:
            await program.connect(str(tmp_path / "node.sock"))
            await program.send(protocol.encode({"do": "subscribe", "filter": WANTED}))
            got = bytearray()
            while got.count(b"\n") < 2:
                got += await program.recv(65536)
            for _ in range(60):
                broker.publish("publisher", {"kind": "a"}, bytes(size))
            program.shutdown(socket.SHUT_WR)
            while more := await program.recv(65536):
                got += more
                await trio.testing.wait_all_tasks_blocked()
        return sum(json.loads(line).get("lost", 1) for line in got.splitlines()[2:])

    async def both() -> None:
        control = ControlServer(tmp_path / "node.sock", broker, lambda: None)
        with trio.fail_after(60):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(control.serve)
                counts = {await accounted(control, size) for size in range(20_000, 32_001, 1000)}
                nursery.cancel_scope.cancel()
        control.close()
        assert counts == {60}

    trio.run(both)


@pytest.mark.parametrize("receives", [False, True])
def test_a_late_reply_is_not_matched_to_the_next_request(tmp_path, receives):
    with socket.socket(socket.AF_UNIX) as listener, ThreadPoolExecutor(1) as pool:
        listener.bind(str(tmp_path / "node.sock"))
        listener.listen()
        connecting = pool.submit(Client, tmp_path / "node.sock")
        with listener.accept()[0] as node:
            node.sendall(protocol.encode({"roamcast": protocol.PROTOCOL, "node": 1, "epoch": 1, "client": "a"}))
            with connecting.result() as client:
                client._timeout = 0.01
                with pytest.raises(ClientError, match="name: found None; expected text"):  # JSON would say "null"
                    client.publish({None: 1})
                with pytest.raises(ClientError, match="did not answer"):
                    client.publish({"a": 1})
                node.sendall(protocol.encode({"ok": True, "event": "1.1.1"}))
                assert not receives or client.receive(0) is None
                node.sendall(protocol.encode({"ok": False, "error": "too long"}))
                client._timeout = 60
                with pytest.raises(ClientError, match="too long"):
                    client.publish({"a": 2})


def test_a_client_without_a_node(tmp_path):
    with pytest.raises(ClientError, match="no node listens here"):
        Client(tmp_path / "nobody.sock", timeout=0.01)


def test_a_publisher_learns_of_congestion(tmp_path):
    world = World(2, devices=0, channel_queue=1 << 18)
    world.sim.brokers[1].attach("sink", lambda event: None)
    world.sim.brokers[1].subscribe("sink", WANTED)
    world.run(5.0)  # time is frozen from here on, so nothing is sent

    def publish() -> list[bool]:
        with Client(tmp_path / "node.sock") as client:
            congested = [
                client.publish({"kind": "a"}, bytes(30000), synced=False) and client.congested for _ in range(5)
            ]
        result = here("pub", "--no-sync", "--control", tmp_path / "node.sock", "kind=a", cwd=tmp_path)
        assert result.returncode == 0
        assert "congested" in result.stderr
        return congested

    async def serve() -> list[bool]:
        control = ControlServer(tmp_path / "node.sock", world.sim.brokers[0], lambda: None)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(control.serve)
            congested = await trio.to_thread.run_sync(publish)
            nursery.cancel_scope.cancel()
        control.close()
        return congested

    assert trio.run(serve) == [False] * 4 + [True]


@trio_test()
async def test_a_program_that_has_caught_up_loses_as_few_events_of_the_next_burst(tmp_path, monkeypatch):
    monkeypatch.setattr("roamcast.node.host.control.connection.MAX_QUEUED_BYTES", 20_000)
    broker = World(1, devices=0).sim.brokers[0]
    broker.attach("publisher", lambda event: None)
    losses = []
    with closing(ControlServer(tmp_path / "node.sock", broker, lambda: None)) as control, trio.fail_after(60):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(control.serve)
            async with AsyncClient(tmp_path / "node.sock", on_lost=losses.append) as client:
                await client.subscribe(WANTED)
                for _ in range(4):
                    for _ in range(20):
                        broker.publish("publisher", {"kind": "a"}, bytes(1360))
                    for _ in range(10):
                        await client.receive()
                    await client.status()
            nursery.cancel_scope.cancel()
    assert losses == [10] * 4


@trio_test()
async def test_an_unexpected_error_in_a_request_ends_only_that_connection(tmp_path, capsys):
    path = tmp_path / "node.sock"
    broker = World(1, devices=0).sim.brokers[0]
    broker.attach("buggy", lambda event: 1 / 0)
    broker.subscribe("buggy", "number exists")

    async def replies() -> list[dict]:
        with trio.socket.socket(socket.AF_UNIX) as program:
            await program.connect(str(path))
            stream = trio.SocketStream(program)
            await stream.send_all(protocol.encode({"do": "subscribe", "filter": "unused exists"}) + publications(2))
            return [json.loads(line) for line in b"".join([data async for data in stream]).splitlines()[1:]]

    with closing(ControlServer(path, broker, lambda: None)) as control, trio.fail_after(60):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(control.serve)
            async with AsyncClient(path, reconnect=False) as bystander:
                await bystander.subscribe(WANTED)
                for _ in range(2):
                    subscribed, failed = await replies()
                    assert (subscribed["ok"], failed["ok"]) == (True, False)
                    assert "ZeroDivisionError" in failed["error"]
                    assert len(control.connections) == 1
                    assert not broker.routing.table.match({"unused": 1})[1]
                    published = await bystander.publish({"kind": "a"}, synced=False)
                    assert (await bystander.receive()).id == published
            nursery.cancel_scope.cancel()
    assert capsys.readouterr().err.count("Traceback") == 1


@trio_test()
async def test_a_node_replaces_only_a_stale_socket_and_opens_it_to_its_group(tmp_path):
    broker = RadioWorld(1).brokers[0]
    path = tmp_path / "node.sock"
    path.write_text("mine")
    with pytest.raises(DaemonError, match="not a socket"):
        ControlServer(path, broker, print)
    path.unlink()
    with socket.create_server(str(path), family=socket.AF_UNIX), pytest.raises(DaemonError, match="in use"):
        ControlServer(path, broker, print)
    with closing(ControlServer(path, broker, print)):
        assert path.stat().st_mode & 0o777 == 0o660
        with pytest.raises(DaemonError, match="a node already listens here"):
            ControlServer(path, broker, print)
    assert not list(tmp_path.iterdir())


@trio_test()
async def test_a_connection_beyond_the_limit_gets_an_error_in_place_of_the_greeting(tmp_path, monkeypatch):
    monkeypatch.setattr("roamcast.node.host.control.server.MAX_CONNECTIONS", 2)
    world = RadioWorld(1)
    records = SimpleNamespace(lost=7, flush=lambda: True)
    path = tmp_path / "node.sock"
    with closing(ControlServer(path, world.brokers[0], lambda: None, records)) as control, trio.fail_after(60):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(control.serve)
            async with AsyncClient(path) as first, AsyncClient(path):
                with pytest.raises(ClientError, match="allows 2 connections"):
                    await AsyncClient(path).connect()
                status = await first.status()
            nursery.cancel_scope.cancel()
    assert [client["client"] for client in status["clients"]] == ["local-1", "local-2"]
    assert status["counters"]["records_lost"] == 7
    assert [record["name"] for record in world.of_kind("limit_reached")] == ["control_connections"]
