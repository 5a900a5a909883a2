"""The connectivity self-check."""

import numpy as np
import pytest

from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.realtime import probe
from roamcast.mobility import LinkTable, Movement
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio, UnitDiskRadio
from tests.support.medium.air import Air, line, standing


def test_expected_reception_of_a_row():
    radio = UnitDiskRadio(range=150.0, loss=0.1)
    table = LinkTable([(0, 0, 1, 0.0, np.nan), (0, 0, 2, 0.4, np.nan), (5, 1, 0, 0.0, np.nan)])
    movement = line(4).replace(link_table=table)
    found = probe.reception(movement, radio, propagation_of(radio, movement, 1), off={3})
    assert found == pytest.approx(np.array([[0, 0, 0.4, 0], [0.9, 0, 0.9, 0], [0, 0.9, 0, 0], [0, 0, 0, 0]]))


def test_the_self_check_expects_and_keeps_the_path_loss_of_time_0():
    table = LinkTable([(0, 0, 1, np.nan, 70), (0, 1, 0, np.nan, 200), (0.1, 0, 1, np.nan, 200)])
    movement = Movement.of_link_table("abc", table, 9)
    radio = LogDistanceRadio()
    found = probe.reception(movement, radio, propagation_of(radio, movement, 1), off=set())
    assert found.tolist() == [[0, 1, 0], [0, 0, 0], [0, 0, 0]]
    assert Air(probe.freeze(movement), model="log_distance").run(1).links() == {(0, 1)}


def test_a_pair_exactly_at_the_range_is_not_checked():
    radio = UnitDiskRadio(range=100.0)
    movement = line(2)
    found = probe.reception(movement, radio, propagation_of(radio, movement, 1), off=set())
    assert np.isnan(found[0, 1])
    for heard in ([set(), set()], [{1}, {0}]):
        assert probe.disagreement(heard, found) is None
        assert probe.complete(heard, found)


def test_expected_reception_falls_with_distance():
    radio = LogDistanceRadio(shadowing=0.0)
    movement = standing((0, 0), (20, 0), (160, 0), (5000, 0))
    first = probe.reception(movement, radio, propagation_of(radio, movement, 1), off=set())[0]
    assert first[1] > 0.99 > first[2] > 0 == first[3]


def test_disagreements_name_a_pair():
    expected = np.array([[0.0, 1.0, 0.0], [1.0, 0.0, 0.5], [0.0, 0.5, 0.0]])
    assert probe.disagreement([{1}, {0}, set()], expected) is None
    assert probe.disagreement([{1}, {0, 2}, {1}], expected) is None
    assert "host 2 hears host 0, which is out of its range" in probe.disagreement([{1}, {0}, {0}], expected)
    assert "host 1 does not hear host 0, which is in its range (and 1 more pairs)" in probe.disagreement(
        [set(), set(), set()], expected
    )
    assert not probe.complete([set(), {0}, set()], expected)
