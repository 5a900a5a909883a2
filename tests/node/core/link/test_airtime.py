"""Airtime estimates."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.airtime import (
    broadcast_cost,
    broadcast_is_cheaper,
    broadcasts_are_fast,
    transfer_cost,
    unicast_cost,
)
from roamcast.node.schema.ieee80211 import DIFS, OVERHEAD_BYTES, PREAMBLE, SIFS, SLOT


def test_a_broadcast_takes_difs_the_mean_backoff_and_the_frame():
    assert broadcast_cost(750 - OVERHEAD_BYTES, 6e6) == pytest.approx(DIFS + 7.5 * SLOT + PREAMBLE + 0.001)


def test_a_unicast_adds_an_ack_of_112_bits_at_the_base_rate():
    assert unicast_cost(750, 6e6, 24e6) - broadcast_cost(750, 24e6) == pytest.approx(SIFS + PREAMBLE + 112 / 6e6)


@pytest.mark.parametrize("rate", [1e6, 2e6, 5.5e6, 11e6])
def test_a_broadcast_at_a_rate_of_802_11b_has_its_long_slots_window_and_preamble(rate):
    assert broadcast_cost(750 - OVERHEAD_BYTES, rate) == pytest.approx(50e-6 + 15.5 * 20e-6 + 192e-6 + 6000 / rate)


@pytest.mark.parametrize(("data_rate", "preamble"), [(11e6, 192e-6), (24e6, PREAMBLE)])
def test_a_unicast_on_802_11b_has_the_preamble_of_each_frames_rate(data_rate, preamble):
    expected = 360e-6 + preamble + 6000 / data_rate + SIFS + 192e-6 + 112e-6
    assert unicast_cost(750 - OVERHEAD_BYTES, 1e6, data_rate) == pytest.approx(expected)


@pytest.mark.parametrize(
    ("loss", "bystanders", "cheaper"), [(0, 0, True), (0, 2, True), (0, 20, False), (0.7, 0, False)]
)
def test_losses_and_bystanders_count_against_a_broadcast(loss, bystanders, cheaper):
    assert broadcast_is_cheaper(100, [loss, loss], bystanders, 6e6, 6e6) == cheaper


@pytest.mark.parametrize(("size", "fragments"), [(wire.MAX_BODY, 1), (wire.MAX_BODY + 1, 2), (3000, 3)])
def test_a_transfer_takes_a_unicast_and_an_empty_answer_for_each_fragment(size, fragments):
    expected = 2 * fragments * unicast_cost(0, 6e6, 24e6) + 8 * size / 24e6
    assert transfer_cost(size, 6e6, 24e6) == pytest.approx(expected)


def test_broadcasts_are_fast_up_to_one_and_a_half_times_the_airtime_of_a_unicast():
    assert [broadcasts_are_fast(6e6, rate) for rate in (1e6, 9e6, 9.1e6)] == [True, True, False]
