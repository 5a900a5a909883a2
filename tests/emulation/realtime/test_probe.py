"""The connectivity self-check."""

from __future__ import annotations

import numpy as np
import pytest

from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.realtime import probe
from roamcast.topologies.schema.radio import LogDistanceRadio, RadioLink, UnitDiskRadio
from tests.support.air import line, standing


def test_expected_reception_of_a_row():
    radio = UnitDiskRadio(range=150.0, loss=0.1, links=(RadioLink.model_validate({"from": 0, "to": 1, "loss": 1.0}),))
    movement = line(4)
    found = probe.reception(movement, radio, propagation_of(radio, movement, 1), off={3})
    assert found == pytest.approx(np.array([[0, 0, 0, 0], [0.9, 0, 0.9, 0], [0, 0.9, 0, 0], [0, 0, 0, 0]]))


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
