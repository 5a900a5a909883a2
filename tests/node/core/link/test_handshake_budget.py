"""The group key's handshakes leave a slow channel usable."""

from itertools import combinations

import pytest

from roamcast.experiments.studies import backends
from roamcast.node import wire
from roamcast.node.core.link.handshake_budget import HandshakeBudget
from tests.node.support.lone_node import LoneNode
from tests.node.support.radio_world import RadioWorld


class Cell(RadioWorld):
    unicasts = 0

    def transmit(self, sender, receiver, datagram):
        self.unicasts += wire.is_unicast(datagram)
        return super().transmit(sender, receiver, datagram)


@pytest.mark.expensive
def test_most_pairs_of_a_dense_cell_verify_each_other_on_their_beacons():
    cell = Cell(30, strategy="mpl", secret="emulated", base_rate=1e6)
    pairs = list(combinations(range(30), 2))
    for pair in pairs:
        cell.link(*pair)
    cell.run(45)
    assert len(cell.of_kind("neighbor_up")) == 2 * len(pairs)
    assert not cell.of_kind("neighbor_down")
    assert cell.unicasts < 3 * len(pairs) / 2  # a handshake takes three


@pytest.mark.expensive
def test_a_hundred_moving_hosts_deliver_with_a_key_at_one_megabit():
    keys = {
        "run": {"duration": 35, "warm_up": 12, "deadline": 5, "seed": 17},
        "hosts": {"count": 100},
        "mobility": {"model": "random_waypoint", "area": [594, 594], "speed": [5, 10], "pause": [0, 2]},
        "radio": {"range": 150, "standard": "802.11b"},
        "workload": {"kinds": 20, "subscriptions": 1, "publish_interval": 64, "payload": 1000},
        "churn": {"uptime": 60, "downtime": 10},
        "node": {"strategy": "mpl", "secret": "emulated"},
    }
    result = backends.measure_keys(keys)
    assert result["numbers"]["ratio_to_bound"] > 0.97


def test_the_nodes_in_range_count_for_their_period_and_the_next():
    node = LoneNode(base_rate=1e6)
    budget = HandshakeBudget(node)
    counts = []
    for senders in ([1, 2, 3, 2], [1], [1], [4, 5]):
        for sender in senders:
            budget.beacon_heard(sender)
        counts.append(budget.broadcast_interval(2500) ** 0.5)  # which takes a second for each pair
        node.run(5.1)
    assert counts == pytest.approx([4, 4, 2, 3])


@pytest.mark.parametrize(("neighbors", "handshakes"), [(0, [7, 6]), (1, [4, 3]), (9, [1, 1])])
def test_a_node_gets_an_equal_part_of_30_ms_of_handshakes_per_second(neighbors, handshakes):
    node = LoneNode(base_rate=1e6)  # a handshake takes 4.7 ms
    budget = HandshakeBudget(node)
    for sender in range(neighbors):
        budget.beacon_heard(sender)
    for expected in handshakes:
        assert sum(budget.try_unicast() for _ in range(10)) == expected
        node.run(1)
