"""The guarantee of durable subscriptions, with real nodes, brokers and bridges under partitions and crashes."""

import os
from itertools import permutations

import pytest

from tests.node.support.mqtt_histories import MODES, VICTIMS, Fault, network, play, random_history
from tests.support.netns import needs_netns

pytestmark = [
    pytest.mark.expensive,
    pytest.mark.needs("mosquitto", "ip"),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    needs_netns,
]

HISTORIES = {
    "quiet": [Fault(0, 60, 0, "nothing")],
    "away": [Fault(10, 40, 2, "away")],
    "long": [Fault(10, 190, 2, "away")],
    "battery": [Fault(10, 60, 2, "away"), Fault(40, 45, 2, "power")],
    "restart": [Fault(10, 80, 2, "away"), Fault(60, 62, 0, "clients")],
    **{f"random{seed}": random_history(seed) for seed in (1, 2, 3)},
}


def crashes_of_receivers(faults, stream, source, sink):
    """Count the crashes that can fall between the receipt of a publication and its confirmation."""
    receivers = {sink.number: {"sub"}}
    if stream == "mqtt":
        receivers = {source.number: {"broker", "bridge", "node"}, sink.number: {"bridge", "broker"}}
    return sum(bool(receivers.get(fault.host, set()).intersection(VICTIMS.get(fault.kind, ()))) for fault in faults)


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("history", HISTORIES)
def test_acknowledged_publications_arrive_in_order_and_retained_values_agree(tmp_path_factory, history, mode):
    faults = HISTORIES[history]
    with network(tmp_path_factory.mktemp(f"{history}-{mode}"), mode) as hosts:  # a socket's path must be short
        play(hosts, faults)
        first, second, third = (host.retained() for host in hosts)
    for stream in ("mqtt", "sub"):
        for source, sink in permutations(hosts, 2):
            sent = source.acknowledged(stream)
            received = sink.received(stream, source)
            unique = list(dict.fromkeys(received))
            duplicates = len(received) - len(unique)
            print(f"{stream} from {source.number} to {sink.number}: {len(sent)} acknowledged, {duplicates} duplicates")
            assert sent
            assert sorted(sent.difference(received)) == []
            assert unique == sorted(unique)
            assert not duplicates or crashes_of_receivers(faults, stream, source, sink)
    assert first
    assert first == second == third
