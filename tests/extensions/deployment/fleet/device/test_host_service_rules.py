"""Which processes each fault reaches. An idle process stands for the node, and another one for its workload."""

import json
import os
import signal
import socket
import sys
import threading
import time
from pathlib import Path

import pytest

from roamcast.extensions.deployment.fleet.device import host_service, player

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="a node needs Linux")
PATIENCE = 10.0  # s
WAITING, SUSPENDED, ENDED = "S", "T", "Z"  # as in proc_pid_stat(5)


def idle(*arguments):
    while True:
        time.sleep(0.01)


def idle_node(settings, start, announce):
    signal.signal(host_service.SUSPEND_SIGNAL, lambda *_: signal.raise_signal(signal.SIGSTOP))
    announce()
    idle()


@pytest.fixture
def incarnation(monkeypatch):
    monkeypatch.setattr(host_service, "_run_node", idle_node)
    monkeypatch.setattr(player, "play_between", idle)
    incarnation = host_service.Incarnation(None, host_service.Start(epoch=1, since=0, until=1, token=None))
    yield incarnation
    for process in incarnation.processes:
        process.kill()
        process.join()


def state_of(process):
    if not process.is_alive():
        return ENDED
    return Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[0]


def expect(incarnation, node, workload):
    deadline = time.monotonic() + PATIENCE
    while (states := [state_of(process) for process in incarnation.processes]) != [node, workload]:
        assert time.monotonic() < deadline, states
        time.sleep(0.001)


def test_each_freeze_and_each_thaw_reaches_the_node_and_its_workload(incarnation):
    for _ in range(2):
        incarnation.handle_signal(signal.SIGSTOP)
        expect(incarnation, SUSPENDED, SUSPENDED)
        incarnation.handle_signal(signal.SIGCONT)
        expect(incarnation, WAITING, WAITING)
    assert not incarnation.is_ending


def test_a_stop_spares_the_workload_which_would_otherwise_unsubscribe(incarnation):
    expect(incarnation, WAITING, WAITING)
    incarnation.handle_signal(signal.SIGTERM)
    expect(incarnation, ENDED, WAITING)
    assert incarnation.is_ending
    incarnation.handle_signal(signal.SIGSTOP)  # A pending SIGTERM would come first.
    expect(incarnation, ENDED, SUSPENDED)


def test_a_crash_ends_even_a_frozen_workload_that_does_not_notice_it(incarnation, monkeypatch):
    incarnation.handle_signal(signal.SIGSTOP)
    monkeypatch.setattr(host_service, "TIMEOUT", 0.0)
    incarnation.handle_signal(signal.SIGKILL)
    assert [process.exitcode for process in incarnation.processes] == [-signal.SIGKILL] * 2
    assert incarnation.is_ending


def test_the_service_replaces_its_incarnation_and_ends_only_with_a_process_that_dies_unasked(monkeypatch):
    def requests():
        yield {"signal": signal.SIGKILL}
        for epoch in (1, 2):
            yield {"start": host_service.Start(epoch=epoch, since=0, until=1, token=None)}
            processes.extend(service._current.processes)
        yield {}

    def ask():
        for request in requests():
            with socket.socket(socket.AF_UNIX) as client, client.makefile("rb") as reply:
                client.connect(listener.getsockname())
                client.sendall(json.dumps(request).encode())
                client.shutdown(socket.SHUT_WR)
                replies.append(json.load(reply))
        os.kill(processes[2].pid, signal.SIGTERM)

    monkeypatch.setattr(host_service, "_run_node", idle_node)
    monkeypatch.setattr(player, "play_between", idle)
    monkeypatch.setattr(host_service, "TIMEOUT", 0.05)
    processes, replies = [], []
    with socket.create_server("", family=socket.AF_UNIX) as listener, pytest.raises(SystemExit, match="1"):
        service = host_service.HostService(None)
        threading.Thread(target=ask, daemon=True).start()
        service.serve(listener)
    assert replies == [False, True, True, True]
    assert [process.exitcode for process in processes] == [-9, -9, -15, -9]
