"""The group key's handshakes leave a slow channel usable."""

from __future__ import annotations

from itertools import combinations

import pytest

from roamcast.emulation.experiments.studies import backends
from roamcast.node import wire
from tests.node.support.radio_world import RadioWorld
from tests.support.inputs.drawn_scenarios import draw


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
    result = backends.measure_keys(draw(17).keys | {"node.strategy": "mpl", "node.secret": "emulated"})
    assert result["numbers"]["ratio_to_bound"] > 0.97
