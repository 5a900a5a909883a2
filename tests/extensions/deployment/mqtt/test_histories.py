"""The guarantee of durable subscriptions, with real nodes, brokers and bridges under partitions and a Pi's faults."""

import os
from itertools import permutations

import pytest

from tests.node.support.host.mqtt_histories import MODES, VICTIMS, Fault, network, play, random_history
from tests.support.netns import needs_netns

pytestmark = [
    pytest.mark.expensive,
    pytest.mark.needs("mosquitto", "ip", "cc"),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    needs_netns,
]

HISTORIES = {
    "quiet": [Fault(0, 60, 0, "nothing")],
    "away": [Fault(10, 40, 2, "away")],
    "long": [Fault(10, 190, 2, "away")],
    "battery": [Fault(10, 60, 2, "away"), Fault(40, 45, 2, "power")],
    "restart": [Fault(10, 80, 2, "away"), Fault(60, 62, 0, "clients")],
    "restore": [Fault(5, 7, 2, "image"), Fault(50, 52, 2, "restore"), Fault(52, 110, 2, "away")],
    "reflash": [Fault(20, 22, 2, "reflash"), Fault(40, 60, 2, "away")],
    "slow": [Fault(10, 40, 2, "slow")],
    **{f"random{seed}": random_history(seed) for seed in (1, 2, 3)},
}


def crashes_of_receivers(faults, stream, source, sink):
    """Count the crashes that can fall between the receipt of a publication and its confirmation."""
    receivers = {sink.number: {"sub"}}
    if stream == "mqtt":
        receivers = {source.number: {"broker", "bridge", "node"}, sink.number: {"bridge", "broker"}}
    return sum(bool(receivers.get(fault.host, set()).intersection(VICTIMS.get(fault.kind, ()))) for fault in faults)


def is_forgotten(faults, source, sink, time):
    """Return whether a publication was still on its way when its log was replaced, or the sink had no subscription."""
    return any(
        (fault.kind in ("restore", "reflash") and fault.host == source.number and 0 <= fault.start - time <= 3)
        or (fault.kind == "reflash" and fault.host == sink.number and fault.start - 3 <= time <= fault.end + 15)
        for fault in faults
    )


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("history", HISTORIES)
def test_acknowledged_publications_arrive_in_order_and_retained_values_agree(tmp_path_factory, history, mode):
    faults = HISTORIES[history]
    with network(tmp_path_factory.mktemp(f"{history}-{mode}"), mode) as hosts:  # a socket's path must be short
        times = play(hosts, faults)
        first, second, third = (host.retained() for host in hosts)
    for stream in ("mqtt", "sub"):
        for source, sink in permutations(hosts, 2):
            sent = source.acknowledged(stream)
            received = sink.received(stream, source)
            unique = list(dict.fromkeys(received))
            duplicates = len(received) - len(unique)
            lost = sorted(sent.difference(received))
            print(
                f"{stream} from {source.number} to {sink.number}: {len(lost)} of {len(sent)} lost, {duplicates} twice"
            )
            assert sent
            assert [number for number in lost if not is_forgotten(faults, source, sink, times[number])] == []
            assert unique == sorted(unique)
            assert not duplicates or crashes_of_receivers(faults, stream, source, sink)
    assert first
    assert first == second == third
