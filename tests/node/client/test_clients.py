"""Both clients and their commands, at a real node."""

import inspect
import json
import random
import re
import signal
import subprocess
import sys
import time
from contextlib import closing, suppress
from datetime import datetime
from itertools import islice

import pytest
import trio

from roamcast import AsyncClient, Client, ClientError, RoamingClient
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.core.routing import local_clients
from roamcast.node.host.control import protocol
from tests.node.support.host.loopback_node import Node
from tests.node.support.nested_event import READING
from tests.support import pages
from tests.support.command import here, start

WAIT = 30.0  # s
LARGEST = random.Random(1).randbytes(256 * 1024)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("node"))
    node.start()
    try:
        node.ready()
        yield node
    finally:
        node.end()


def test_both_clients_have_the_same_methods():
    for name, method in vars(Client).items():
        if not name.startswith("_") or name == "__init__":
            assert inspect.signature(getattr(AsyncClient, name)) == inspect.signature(method)


def test_nested_json_and_the_largest_payload_arrive_unchanged(node):
    assert len(LARGEST) == protocol.MAX_PAYLOAD == local_clients.MAX_PAYLOAD
    with Client(node.socket) as reader, Client(node.socket) as writer:
        reader.subscribe("gps.lat > 50")
        for _ in range(6):
            writer.publish(READING, LARGEST)
        assert all(reader.receive(WAIT)[1:3] == (READING, LARGEST) for _ in range(6))
        with pytest.raises(ClientError, match="262145 bytes"):
            writer.publish(READING, LARGEST + b"x")


def test_pub_retains_and_clears(node, tmp_path):
    def command(name, *words):
        return here(name, "--control", node.socket, *words, cwd=tmp_path)

    for text in ("closed", "open"):
        assert command("pub", "-r", "-m", text, '{"kind": "valve"}', "at:=[1,null]").returncode == 0
    event = json.loads(command("sub", "-C", 1, "-W", WAIT, "at.0 = 1").stdout)
    assert (event["payload"], event["retain"], event["attributes"]["at"]) == ("open", "1:valve", [1, None])
    command("pub", "--clear", "kind=valve")
    assert command("sub", "-W", 0.2, 'kind = "valve"').returncode == 1


def test_sub_continues_where_it_stopped(node, tmp_path):
    def sub(*limits, text="page exists"):
        result = here("sub", "--control", node.socket, "--catch-up", "sub.db", *limits, text, cwd=tmp_path)
        return [json.loads(line)["attributes"]["page"] for line in result.stdout.splitlines()]

    with Client(node.socket) as writer:
        writer.publish({"page": 0})
        time.sleep(0.5)  # times cross the socket as ages, so a busy machine blurs the subscription's start
        assert sub("-W", 0.05) == []
        for page in (1, 2, 3):
            writer.publish({"page": page})
    assert sub("-C", 1, "-W", WAIT) == [1]
    assert sub("-C", 2, "-W", WAIT, text="page  exists") == [2, 3]
    assert sub("-W", 0.05) == []


@pytest.mark.parametrize("words", [("sub", "page exists", "n > 1"), ("sub", "*"), ("mqtt", "sensors/#")])
def test_catch_up_does_not_take_a_filter_for_its_file(words, tmp_path):
    result = here(words[0], "--catch-up", *words[1:], cwd=tmp_path)
    assert result.returncode == 2
    assert "name a file first" in result.stderr


@pytest.mark.extended_after(4)
@pytest.mark.parametrize(
    ("max_wait", "catch_up", "message"),
    [
        (5, False, "without catch_up"),
        (-1, True, "from 0 to"),
        (1e9, True, "expected"),
        ("5", True, "expected"),
    ],
)
@pytest.mark.parametrize("kind", [Client, AsyncClient, RoamingClient])
def test_a_wait_must_be_a_time_and_needs_catch_up(kind, max_wait, catch_up, message):
    with pytest.raises(ClientError, match=f"max_wait: .*{message}"):
        kind(catch_up=catch_up, max_wait=max_wait)


@pytest.mark.parametrize("words", [("--max-wait", "5"), ("--max-wait", "-1", "--catch-up", "file")])
def test_sub_refuses_a_wait_that_is_negative_or_lacks_catch_up(words, tmp_path):
    result = here("sub", *words, "page exists", cwd=tmp_path)
    assert (result.returncode, list(tmp_path.iterdir())) == (2, [])
    assert "--max-wait" in result.stderr


def test_more_missed_events_than_the_queue_holds_reach_a_client_under_its_old_name(node, tmp_path):
    with Client(node.socket, catch_up=tmp_path / "file") as first:
        first.subscribe("part exists")
    with Client(node.socket) as writer:
        sent = [writer.publish({"part": part}, LARGEST[:30_000]) for part in range(32)]
    with Client(node.socket, catch_up=tmp_path / "file") as second:
        second.subscribe("part exists")
        assert [second.receive(WAIT).id for _ in sent] == sent
    assert second.name == first.name


@pytest.mark.extended
def test_an_event_comes_again_until_the_program_has_confirmed_it(node, tmp_path):
    def connect():
        return Client(node.socket, catch_up=tmp_path / "file")

    with suppress(ZeroDivisionError), connect() as client:
        client.subscribe("job exists")
        sent = [client.publish({"job": job}) for job in (1, 0, 2, 3)]
        for event in client:
            print(1 / event.attributes["job"])
    with closing(connect()) as client:
        events = [client.receive(WAIT, confirm=False) for _ in sent[1:]]
        assert [event.id for event in events] == sent[1:]
        client.confirm(events[1])
    with connect() as client:
        assert client.receive(WAIT).id == sent[3]
    with connect() as client:
        assert client.receive(0.2) is None


def test_a_backlog_survives_a_closed_pipe_a_cancelled_handler_and_a_wider_filter(node, tmp_path):
    async def cancel_while_handling():
        async with AsyncClient(node.socket, catch_up=tmp_path / "file") as client, trio.open_nursery() as nursery:
            await client.receive(WAIT)
            nursery.cancel_scope.cancel()

    with Client(node.socket, catch_up=tmp_path / "file") as client:
        client.subscribe("task = 1")
        sent = client.publish({"task": 1})
    with start("sub", "--control", node.socket, "--catch-up", "file", "task = 1", cwd=tmp_path) as sub:
        sub.stdout.close()
        sub.wait(WAIT)
    trio.run(cancel_while_handling)
    checkpoint = CheckpointFile(tmp_path / "file")
    assert checkpoint.replace_subscriptions(["task exists"]) == ["task = 1"]
    with Client(node.socket, catch_up=checkpoint) as client:
        assert client.receive(WAIT).id == sent


def test_a_gap_reaches_both_clients_sub_and_the_status(node, tmp_path):
    names = "blocking", "trio", "sub"
    for name in names:
        with Client(node.socket, catch_up=tmp_path / name) as client:
            client.subscribe("alarm exists")
    # A new subscription starts at an estimated time. Only a received event gives all three the same cursor.
    with Client(node.socket) as writer:
        first = writer.publish({"alarm": 0})
    for name in names:
        with Client(node.socket, catch_up=tmp_path / name) as client:
            assert client.receive(WAIT).id == first
    with Client(node.socket) as writer:
        writer.publish({"alarm": 1}, lifetime=0.001)
        last = writer.publish({"alarm": 2})
    gaps = []

    async def receive():
        async with AsyncClient(node.socket, catch_up=tmp_path / "trio", on_gap=gaps.append) as client:
            return await client.receive(WAIT)

    assert trio.run(receive).id == last
    with Client(node.socket, catch_up=tmp_path / "blocking", on_gap=gaps.append) as client:
        assert client.receive(WAIT).id == last
    assert [(gap.publisher, gap.after, gap.before, gap.reason) for gap in gaps] == [(1, first, last, "expired")] * 2
    sub = "sub", "--control", node.socket, "--catch-up", "sub", "-C", 1, "-W", WAIT
    assert "repeat that filter" in here(*sub, "alram exists", cwd=tmp_path).stderr
    assert str(gaps[0]) in here(*sub, "alarm exists", cwd=tmp_path).stderr
    assert str(gaps[0]) in here("status", "--control", node.socket, cwd=tmp_path).stdout


def test_pub_refuses_bad_payloads(tmp_path):
    (tmp_path / "large").write_bytes(LARGEST + b"x")
    for words, error in (("-f large", "more than 262,144"), ("-f absent", "No such file"), ("-s -l", "cannot both")):
        result = here("pub", "a=b", *words.split(), cwd=tmp_path)
        assert result.returncode == 2
        assert error in result.stderr


@pytest.mark.expensive
def test_sub_and_status_survive_a_restart_and_files_arrive_unchanged(node, tmp_path):
    (tmp_path / "photo").write_bytes(LARGEST)
    control = "--control", node.socket
    with (
        start("sub", *control, "--raw", "-C", 2, "-W", 2 * WAIT, 'kind = "photo"', cwd=tmp_path) as sub,
        start("status", *control, "--json", "--watch", 0.1, cwd=tmp_path) as watch,
    ):
        statuses = map(json.loads, watch.stdout)
        epoch = next(status["epoch"] for status in statuses if status["subscriptions"])
        node.end(signal.SIGKILL)
        node.start()
        next(status for status in statuses if (status["epoch"] != epoch and status["subscriptions"]) or sub.poll())
        watch.terminate()
        here("pub", *control, "kind=photo", "-f", "photo", cwd=tmp_path)
        with (tmp_path / "photo").open() as photo:
            start("pub", *control, "kind=photo", "-s", cwd=tmp_path, stdin=photo).communicate()
        assert sub.stdout.buffer.read() == 2 * LARGEST
        assert "reconnected" in sub.stderr.read()
        assert (sub.wait(), watch.wait()) == (0, 0)


@pytest.mark.extended
def test_the_blocking_client_reconnects(node):
    with Client(node.socket, WAIT) as client, Client(node.socket, reconnect=False) as once:
        client.subscribe("n exists")
        once.subscribe("n exists")
        once.publish({"n": 1})
        once.status()
        node.end()
        assert len(list(once)) == 1
        node.start()
        client.publish({"n": 2})  # waits for the node, and keeps the event that the old socket still holds
        assert [client.receive(WAIT).attributes["n"] for _ in range(2)] == [1, 2]
        assert client.reconnects == 1


@pytest.mark.parametrize("restart", [False, True])
@pytest.mark.extended_after(1)
def test_tasks_share_a_trio_client(node, restart):
    sent = {}
    received = {}

    async def publish(client, n):
        sent[await client.publish({"n": n}, LARGEST if n % 10 == 0 else b"")] = n

    async def receive(client):
        while len(received) < 30:
            with trio.move_on_after(0.002):  # cancellation must lose nothing
                event = await anext(client)
                received[event.id] = event.attributes["n"]

    async def main():
        with trio.fail_after(WAIT):
            async with AsyncClient(node.socket, WAIT) as client, trio.open_nursery() as nursery:
                await client.subscribe("n exists")
                assert await client.receive(0) is None
                for _ in range(2):
                    nursery.start_soon(receive, client)
                if restart:
                    await trio.to_thread.run_sync(node.end, signal.SIGKILL)
                    node.start()
                for n in range(30):
                    nursery.start_soon(publish, client, n)
        assert [event async for event in client] == []

    trio.run(main)
    assert sent == received
    assert len(sent) == 30


def test_the_example_of_the_control_protocol(node):
    program = dict(pages.files("reference/control-protocol.md"))["echo.py"]
    output = subprocess.check_output([sys.executable, "-I", "-S", "-c", program, node.socket], text=True)
    assert output == "{'air': {'temp': 31}} b'hi'\n"


@pytest.mark.parametrize(
    ("arguments", "advice"),
    [
        (("a/b", b"1"), """publish({"topic": 'a/b'}, payload)"""),
        ((b"1",), "expected a dict"),
        (({"at": datetime.now()},), "time.time()"),
    ],
)
def test_mistaken_publications_get_advice(node, arguments, advice):
    with Client(node.socket) as client, pytest.raises(ClientError, match=re.escape(advice)):
        client.publish(*arguments)


def test_the_reference_names_all_requests_and_status_fields(node):
    with Client(node.socket) as client:
        status = client.status()
    names = [name for request, keys in protocol._REQUESTS.items() for name in (request, *keys)]
    page = pages.read("reference/control-protocol.md")
    assert [name for name in (*names, *status, *status["counters"]) if f"`{name}`" not in page] == []


@pytest.mark.extended
def test_retained_values_wait_for_a_slow_reader_and_a_full_store_names_its_drops(tmp_path):
    node = Node(tmp_path)
    node.start()
    try:
        node.ready()
        with Client(node.socket, WAIT) as writer, Client(node.socket, WAIT) as reader:
            for number in range(110):
                writer.publish({"topic": str(number)}, bytes(20_000), retain=True)
            dropped = re.findall(r"dropped the retained value '(\d+)'", node.said.read_text())
            assert len(dropped) == writer.status()["drops"]["events"]["full_store"] > 0
            reader.subscribe("*")
            topics = [reader.receive(WAIT).retain]
            writer.publish({"topic": "live"})
            writer.publish({"topic": "109"}, b"newer", retain=True)
            events = list(islice(iter(lambda: reader.receive(WAIT), None), 110 - len(dropped)))
            topics += [event.attributes["topic"] for event in events]
            assert dropped + topics == [*map(str, range(110)), "live"]
            assert events[-2].payload == b"newer"
    finally:
        node.end()


def test_a_subscriber_can_ask_for_earlier_deletions(node):
    with Client(node.socket, WAIT) as client:
        client.publish({"topic": "gone"}, clear=True)
        client.subscribe('topic = "gone"')
        assert client.receive(0.05) is None
        client.subscribe('topic = "gone"', cleared=True)
        event = client.receive(WAIT)
    assert event.clear
    assert event.age >= 0.04


@pytest.mark.extended
def test_a_durable_client_reads_its_own_lag(node):
    with Client(node.socket, catch_up=True) as slow, Client(node.socket) as writer:
        slow.subscribe('kind = "lagging"')  # or the previous test's last event may be recent enough
        for n in range(8):
            writer.publish({"kind": "lagging", "n": n}, bytes(100_000))
        [lag] = slow.lag()
        assert (lag.publisher, writer.lag()) == (1, [])
        assert lag.events >= 2
        assert lag.last_heard < 60
        assert [event.attributes["n"] for event in islice(slow, 8)] == list(range(8))
        assert slow.lag()[0].events == 0


def test_a_connect_that_is_cancelled_at_once_releases_the_checkpoint(tmp_path):
    async def connect():
        client = AsyncClient(tmp_path / "socket", catch_up=tmp_path / "progress")
        with trio.move_on_after(0):
            await client.connect()
        return client

    client = trio.run(connect)
    CheckpointFile(tmp_path / "progress").close()
    assert not client.connected


@pytest.mark.parametrize("name", ["on_gap", "on_lost"])
def test_a_callback_that_nobody_would_await_is_refused(tmp_path, name):
    async def callback(notice):
        pass

    with pytest.raises(ClientError, match="found an async function; expected a plain one"):
        AsyncClient(catch_up=tmp_path / "progress", **{name: callback})
    assert not (tmp_path / "progress").exists()


@pytest.mark.parametrize("name", ["node", "epoch", "name"])
def test_a_client_that_has_not_connected_says_so_when_asked_for_its_identity(tmp_path, name):
    with closing(AsyncClient(tmp_path / "socket")) as client, pytest.raises(ClientError, match="has not connected yet"):
        getattr(client, name)


def test_a_client_may_wait_without_a_timeout(node):
    with Client(node.socket, timeout=None) as client:
        assert client.status()["node"] == 1
