"""One client that threads, tasks and signal handlers share, at a real node."""

import asyncio
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import islice

import anyio
import pytest

from roamcast import AsyncClient, Client, ClientError
from roamcast.node.client import blocking
from tests.node.support.host.field_hosts import until
from tests.node.support.host.loopback_node import Node

WAIT = 30.0  # s
LARGE = bytes(256 * 1024)  # more than a socket's buffer takes


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("node"))
    node.start()
    try:
        node.ready()
        yield node
    finally:
        node.end()


@pytest.fixture
def pool(monkeypatch):
    """Provide threads. A missed wake-up then fails the test, instead of delaying it by a second."""
    monkeypatch.setattr(blocking, "POLL_INTERVAL", 2 * WAIT)
    pool = ThreadPoolExecutor(8)
    yield pool
    pool.shutdown(wait=False)


def wait_for_waiters(client, count=1):
    until(lambda: len(client._waiters) == count, "nobody waits")


@pytest.mark.extended
def test_threads_publish_while_others_receive(node, pool):
    with Client(node.socket, 2 * WAIT) as client:
        client.subscribe("n exists")
        readers = [pool.submit(lambda: [event.id for event in islice(client, 50)]) for _ in range(2)]
        sent = list(pool.map(lambda n: client.publish({"n": n}, b"" if n % 50 else LARGE), range(100), timeout=WAIT))
        assert sorted(readers[0].result(WAIT) + readers[1].result(WAIT)) == sorted(set(sent))
        assert client.receive(0) is None


def test_another_thread_confirms_while_the_receiver_waits(node, pool, tmp_path):
    with Client(node.socket, catch_up=tmp_path / "file") as client:
        client.subscribe("job exists")
        sent = [client.publish({"job": job}) for job in range(3)]
        events = [client.receive(WAIT, confirm=False) for _ in sent]
        receiving = pool.submit(client.receive, confirm=False)
        wait_for_waiters(client)
        pool.submit(client.confirm, events[1]).result(WAIT)
        client.close()
    with pytest.raises(ClientError, match="closed"):
        receiving.result(WAIT)
    with Client(node.socket, catch_up=tmp_path / "file") as client:
        assert client.receive(WAIT).id == sent[2]


@pytest.mark.parametrize("catch_up", [False, True])
def test_closing_ends_all_loops_and_several_durable_receivers_get_advice(node, pool, caplog, catch_up):
    with Client(node.socket, catch_up=catch_up) as client:
        loops = [pool.submit(list, client) for _ in range(3)]
        wait_for_waiters(client, 3)
    assert [loop.result(WAIT) for loop in loops] == [[]] * 3
    assert ["confirm=False" in message for message in caplog.messages] == [True] * catch_up


def test_a_short_timeout_ends_the_wait_before_the_next_poll(node, pool):
    with Client(node.socket) as client:
        assert pool.submit(client.receive, 0.01).result(WAIT) is None


@pytest.mark.extended
def test_a_thread_sends_an_event_that_exceeds_the_sockets_buffer(node, pool):
    with Client(node.socket, 2 * WAIT) as client:
        assert pool.submit(client.publish, {"large": True}, LARGE).result(WAIT)


@pytest.mark.extended
def test_a_callback_may_wait_for_another_thread_that_uses_the_client(node, pool):
    answers = []
    with Client(node.socket, on_lost=lambda _: answers.append(pool.submit(client.status).result(WAIT))) as client:
        client._session.data_received(b'{"lost": 1}\n')
        client.receive(0)
    assert len(answers) == 1


def test_a_signal_handler_publishes_and_closes_during_a_receive(node, pool):
    def say_goodbye(*_):
        sent.append(client.publish({"online": False}))
        client.close()

    def send_signal():
        wait_for_waiters(client)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    sent = []
    previous = signal.signal(signal.SIGUSR1, say_goodbye)
    try:
        with Client(node.socket) as client:
            client.subscribe("online exists")
            pool.submit(send_signal)
            began = time.monotonic()
            assert [event.id for event in client] == sent
            assert time.monotonic() - began < client._timeout  # a reply that nobody watches for is found only then
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert sent


def test_a_forked_child_gets_advice_and_leaves_the_connection_alone(node):
    with Client(node.socket, reconnect=False) as client:
        if (child := os.fork()) == 0:
            try:
                client.close()
                client.publish({"a": 1})
            except ClientError as error:
                os._exit("in each process" not in str(error))
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
        assert client.status()["node"] == 1


@pytest.mark.extended
def test_threads_continue_after_a_restart_of_the_node(node, pool):
    with Client(node.socket, 2 * WAIT) as client:
        client.subscribe("n exists")
        reader = pool.submit(lambda: [event.id for event in islice(client, 4)])
        node.end(signal.SIGKILL)
        until(lambda: not client.connected, "the client is still connected")
        sent = pool.map(lambda n: client.publish({"n": n}), range(4), timeout=WAIT)
        node.start()
        assert sorted(sent) == sorted(reader.result(WAIT))


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
@pytest.mark.extended_after(1)
def test_tasks_publish_at_once_and_another_thread_ends_the_loop(node, backend):
    sent = []
    received = []

    async def publish(client, n):
        sent.append(await client.publish({"n": n}, b"" if n % 50 else LARGE))

    async def main():
        with anyio.fail_after(WAIT):
            async with AsyncClient(node.socket, 2 * WAIT) as client, anyio.create_task_group() as tasks:
                await client.subscribe("n exists")
                for n in range(100):
                    tasks.start_soon(publish, client, n)
                async for event in client:
                    received.append(event.id)
                    if len(received) == 100:
                        while len(sent) < 100:
                            await anyio.sleep(0.001)
                        threading.Timer(0.01, client.close).start()

    anyio.run(main, backend=backend)
    assert sorted(received) == sorted(set(sent))


def test_cancellation_under_asyncio_loses_no_event_and_is_not_lost(node):
    async def main():
        async with asyncio.timeout(WAIT), AsyncClient(node.socket, 2 * WAIT) as client:
            await client.subscribe("n exists")
            publishing = asyncio.gather(*(client.publish({"n": n}) for n in range(50)))
            received = []
            while len(received) < 50:
                with suppress(TimeoutError):
                    received.append((await asyncio.wait_for(client.receive(), 0.0005)).id)
            assert received == await publishing

            leader, follower = (asyncio.create_task(client.receive()) for _ in range(2))
            await asyncio.sleep(0.01)
            client._leader.wake()  # in the same pass of the loop as the cancellation
            leader.cancel()
            await asyncio.wait([leader])
            assert leader.cancelled()
            with Client(node.socket) as other:
                assert other.publish({"n": 0}) == (await follower).id

    asyncio.run(main())
