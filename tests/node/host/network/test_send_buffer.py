"""Which unicasts may enter a send buffer of 1,000 bytes."""

import sys
from types import SimpleNamespace

import pytest

from roamcast.node.host.network import send_buffer

SOCKET = SimpleNamespace(getsockopt=lambda level, option: 1000)


@pytest.fixture
def kernel(monkeypatch):
    kernel = SimpleNamespace(queued=0, resolved=["fe80::1"], time=500.0)
    queued = SimpleNamespace(ioctl=lambda *request: kernel.queued.to_bytes(4, sys.byteorder))
    monkeypatch.setattr(send_buffer, "fcntl", queued)
    monkeypatch.setattr(send_buffer, "neighbors", lambda interface: [(address, b"") for address in kernel.resolved])
    monkeypatch.setattr(send_buffer, "time", SimpleNamespace(monotonic=lambda: kernel.time))
    return kernel


def test_a_half_full_buffer_takes_only_unicasts_to_resolved_addresses(kernel):
    def admitted():
        return [guard.admits(SOCKET, 3, address) for address in ("fe80::1%wlan0", "fe80::2%wlan0")]

    guard = send_buffer.SendBufferGuard(lambda: None)
    kernel.queued = 499
    assert admitted() == [True, True]
    kernel.queued = 500
    assert admitted() == [True, False]
    kernel.resolved = ["fe80::2"]
    assert admitted() == [True, False]
    kernel.time += 0.2
    assert admitted() == [False, True]


def test_an_empty_buffer_is_not_checked_again_for_eight_unicasts(kernel):
    guard = send_buffer.SendBufferGuard(lambda: None)
    for _ in range(2):
        kernel.queued = 0
        assert guard.admits(SOCKET, 3, "10.0.0.2")
        kernel.queued = 1000
        assert [guard.admits(SOCKET, 3, "10.0.0.2") for _ in range(9)] == [True] * 8 + [False]


def test_each_address_is_resolved_at_most_once_a_second(kernel):
    guard = send_buffer.SendBufferGuard(lambda: None)
    due = []
    for kernel.time, address in [(500, "a"), (500.5, "a"), (500.5, "b"), (501, "a"), (501, "b")]:
        due.append(guard.is_due(address))
    assert due == [True, False, True, True, False]
