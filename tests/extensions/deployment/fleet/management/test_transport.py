"""The management protocol's socket, on the loopback interface."""

import socket

import pytest
import trio

from roamcast.extensions.deployment.fleet.management import transport
from tests.support.trio_tests import trio_test


@pytest.mark.skipif(not hasattr(socket, "SO_BINDTODEVICE"), reason="a device has Linux")
@trio_test()
async def test_datagrams_use_the_port_above_the_nodes_once_the_interface_is_there(monkeypatch):
    monkeypatch.setattr(transport, "CHECK_INTERVAL", 0.001)
    with socket.socket(type=socket.SOCK_DGRAM) as free:
        free.bind(("", 0))
        port = free.getsockname()[1]
    keys = {"interface": "no-such-radio", "port": port - 1}
    endpoint = transport.Transport(keys)
    received = set()
    with trio.fail_after(60), socket.socket(type=socket.SOCK_DGRAM) as peer:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(endpoint.run, lambda *datagram: received.add(datagram))
            await trio.sleep(0.003)
            endpoint.send(b"lost", "127.0.0.1")
            keys["interface"] = "lo"
            while len(received) < 2:
                endpoint.send(b"own", "127.0.0.1")
                peer.sendto(b"peer", ("127.0.0.1", port))
                await trio.sleep(0.001)
            nursery.cancel_scope.cancel()
    assert received == {(b"own", "127.0.0.1"), (b"peer", "127.0.0.1")}
