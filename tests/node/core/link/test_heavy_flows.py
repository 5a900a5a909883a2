"""The throughput of heavy flows and the delay of small events beside them, in whole simulations."""

from collections import defaultdict

import pytest

from roamcast import topologies
from roamcast.emulation.observe import observe
from tests.support.inputs.scenarios import SCENARIOS
from tests.support.medium.air import Air, line

pytestmark = pytest.mark.expensive

PAYLOAD = 1470  # bytes, in iperf.toml


def deliveries(name, overrides):
    """Return (time of publication, time of delivery) of each delivered event, by the size of its payload."""
    published = {}
    found = defaultdict(list)

    def listen(time, node, kind, fields):
        if kind == "published":
            published[fields["event"]] = time, fields["bytes"]
        elif kind == "delivered":
            published_at, size = published[fields["event"]]
            found[size].append((published_at, time))

    observe(topologies.load(SCENARIOS / name, overrides), listen)
    return found


@pytest.mark.parametrize(
    ("overrides", "min_pictures"),
    [({}, 20), ({"workload.roam": [0]}, 20), ({"workload.roam": [2]}, 20), ({"node.strategy": "shortest_path"}, 15)],
    ids=["brokers", "roaming publisher", "roaming subscriber", "without the tree"],
)
def test_status_events_arrive_promptly_beside_pictures_that_overload_the_path(overrides, min_pictures):
    found = deliveries("robot.toml", overrides)
    status, pictures = ([end - start for start, end in found[size] if 10 <= start <= 22] for size in (32, 100_000))
    assert len(status) == 121
    assert sorted(status)[114] < 0.1
    assert len(pictures) >= min_pictures


class PlainUdp(Air):
    """Each host passes a datagram on to the next in a line."""

    def __init__(self, hops):
        super().__init__(line(hops + 1), data_rate=6e6)
        self.last = hops

    def _deliver(self, receiver, frame):
        if receiver == self.last:
            super()._deliver(receiver, frame)
        else:
            self.medium.transmit(receiver, receiver + 1, frame.payload)


@pytest.mark.parametrize("hops", [1, 4])
def test_a_flow_gets_85_percent_of_the_rate_of_plain_udp(hops):
    udp = PlainUdp(hops)
    for number in range(2500):  # more than the channel carries
        udp.at(number * 0.002, 0, 1, bytes(PAYLOAD))
    reference = sum(time >= 1 for time, *_ in udp.run(5).got)
    overrides = {
        "mobility.positions": [[100 * host, 0] for host in range(hops + 1)],
        "workload.flows.pairs": [[0, hops]],
    }
    assert sum(7 <= time < 11 for _, time in deliveries("iperf.toml", overrides)[PAYLOAD]) >= 0.85 * reference
