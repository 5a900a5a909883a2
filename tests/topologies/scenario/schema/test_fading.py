"""The distributions of fading against their closed forms."""

import math

import pytest

from roamcast.topologies.scenario.schema.fading import LogNormalFading, NakagamiFading


@pytest.mark.parametrize("fading", [LogNormalFading(3), NakagamiFading(2.5)])
def test_a_frame_is_lost_if_its_gain_is_below_the_threshold(fading):
    assert fading.reception(-fading.quantile(0.2)) == pytest.approx(0.8)


def test_known_values_of_normal_and_rayleigh_fading():
    assert LogNormalFading(3).reception(3) == pytest.approx(0.8413, abs=1e-4)
    assert [LogNormalFading(0).reception(margin) for margin in (-0.1, 0)] == [0, 1]
    assert NakagamiFading(1).reception(10) == pytest.approx(math.exp(-0.1))
    assert NakagamiFading(1).deviation == pytest.approx(5.57, abs=0.01)
