"""`Client.settle` between real nodes in namespaces."""

import signal

import pytest

from roamcast.node.client import Client
from roamcast.node.host.control import protocol
from tests.node.support.host.field_hosts import PATIENCE, as_root, hosts, joined, three

__all__ = ["hosts", "three"]  # fixtures


@pytest.mark.extended
@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
def test_settle_waits_until_neighbors_have_the_subscription(three):
    a, b, _ = three
    for host in (a, b):
        host.start()
        host.ready()
    joined([a, b])
    with Client(a.socket) as one, Client(b.socket) as two:
        for turn in range(20):
            one.subscribe(f'kind = "{turn}"')
            assert one.settle(protocol.MAX_SETTLE_TIME) is True
            two.publish({"kind": f"{turn}"})  # a single publication must arrive
            assert one.receive(PATIENCE).attributes == {"kind": f"{turn}"}
        b.process.send_signal(signal.SIGSTOP)
        one.subscribe('kind = "more"')
        assert one.settle(0.1) is False
        b.process.send_signal(signal.SIGCONT)
