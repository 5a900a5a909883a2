"""The sleeps of the blocking and the asynchronous client. Each call of a client makes a new waiter."""

import os
import socket
import time

import pytest
import trio

from roamcast.node.client import blocking
from roamcast.node.client.asynchronous import _TaskWaiter
from roamcast.node.client.blocking import ThreadWaiter
from tests.support.trio_tests import trio_test


def test_a_thread_waiter_takes_any_number_of_wakeups_and_leaves_no_descriptor_open():
    descriptors = len(os.listdir("/dev/fd"))
    for _ in range(2):
        waiter = ThreadWaiter()
        os.set_blocking(waiter._pipe[1], False)
        for _ in range(70_000):  # more than a pipe holds
            waiter.wake()
        waiter.socket = socket.socket(socket.AF_UNIX)
        waiter.close()
    assert len(os.listdir("/dev/fd")) == descriptors


@pytest.mark.parametrize("cause", ["wake", "readable", "writable", "time"])
def test_a_thread_sleeps_until_its_own_cause(monkeypatch, cause):
    """Without its cause, the sleep would last for the whole POLL_INTERVAL."""
    monkeypatch.setattr(blocking, "POLL_INTERVAL", 5.0)
    waiter = ThreadWaiter()
    waiter.socket, node = socket.socketpair()
    waiter.is_sending = cause == "writable"
    if cause == "wake":
        waiter.wake()
    elif cause == "readable":
        node.send(b"x")
    elif cause == "time":
        waiter.seconds = 0.02
    start = time.monotonic()
    waiter.sleep()
    assert (0.02 if cause == "time" else 0) <= time.monotonic() - start < 5.0
    waiter.close()
    node.close()


@trio_test(virtual_time=True)
async def test_a_task_sleeps_for_its_seconds_unless_it_is_woken():
    for is_woken in (False, True, False):
        waiter = _TaskWaiter()
        waiter.seconds = 3.0
        if is_woken:
            waiter.wake()
        start = trio.current_time()
        with trio.fail_after(10):
            await waiter.sleep()
        assert trio.current_time() - start == (0 if is_woken else 3)
