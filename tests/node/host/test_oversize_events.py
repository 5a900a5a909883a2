"""An event that is too large to send is refused, or the node warns that it was dropped."""

from contextlib import closing

import pytest
import trio

from roamcast.node.client import Client, ClientError
from roamcast.node.config import NodeConfig
from roamcast.node.host import daemon
from roamcast.node.host.control.server import ControlServer
from roamcast.node.host.environment import HostEnvironment
from roamcast.node.host.network.udp import UdpTransport
from roamcast.node.host.settings import Settings


def publish(folder, config, sizes, attributes=None):
    """Publish payloads of these sizes through the control socket of a node."""
    settings = Settings(1, "lo", broadcast="127.255.255.255", port=0, config=config)

    def program():
        with Client(folder / "c") as client:
            for size in sizes:
                client.publish(attributes or {"a": 1}, bytes(size))

    async def run(radio):
        port = HostEnvironment(settings, radio, 1)
        broker = daemon.make_broker(settings, port)
        broker.start()
        with closing(ControlServer(folder / "c", broker, port.tick)) as control:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(control.serve)
                await trio.to_thread.run_sync(program)
                nursery.cancel_scope.cancel()

    with closing(UdpTransport(settings)) as radio:
        trio.run(run, radio)


def test_control_socket_refuses_an_oversize_event(tmp_path):
    limit = 4096
    config = NodeConfig(channel_queue=limit)
    publish(tmp_path, config, [limit - 100])
    numbers = {f"a{k}": 0.1 for k in range(32)}
    for size, attributes in ((limit, {"a": 1}), (limit - 5, {"a": 1}), (limit - 200, numbers)):
        with pytest.RaisesGroup(pytest.RaisesExc(ClientError, match=f"with its header; expected at most {limit} ")):
            publish(tmp_path, config, [size], attributes)


def test_control_socket_accepts_a_large_event_for_flooding(tmp_path):
    publish(tmp_path, NodeConfig(tree="none", strategy="flood"), [5000])


def test_full_queue_warns_once(capsys):
    async def run(radio):
        port = HostEnvironment(Settings(1), radio, 1)
        for reason in ("link_lost", "overflow", "overflow"):
            port.record("event_dropped", event="1.1.1", link="1-2-3", reason=reason)

    with closing(UdpTransport(Settings(1, "lo", broadcast="127.255.255.255", port=0))) as radio:
        trio.run(run, radio)
    assert capsys.readouterr().err.count("node.channel_queue") == 1
