"""The timing and the rates of 802.11, against the values of the standard."""

import pytest

from roamcast.node.schema.ieee80211 import EXTRA_HEADER_BYTES, OVERHEAD_BYTES, STANDARDS, default_rates, ht_rate


@pytest.mark.parametrize(
    ("standard", "rates", "microseconds", "first_window"),
    [
        ("802.11a", (6e6, 24e6), (34, 16 + 44, 20 + 126 * 4), 15),
        ("802.11b", (1e6, 11e6), (50, 10 + 304, 192 + 12_000 / 11), 31),
        ("802.11g", (6e6, 24e6), (50, 10 + 50, 26 + 126 * 4), 15),
        ("802.11p", (6e6, 6e6), (58, 32 + 64, 40 + 251 * 8), 15),
    ],
)
def test_difs_an_acknowledgement_and_a_frame_of_1500_bytes(standard, rates, microseconds, first_window):
    phy = STANDARDS[standard]
    assert default_rates(standard) == {"base_rate": rates[0], "data_rate": rates[1]}
    times = phy.difs, phy.ack_time(phy.base_rate), phy.frame_time(1500, phy.data_rate)
    assert [1e6 * time for time in times] == pytest.approx(microseconds)
    assert [phy.contention_window(failures) for failures in (0, 1, 7)] == [first_window, 2 * first_window + 1, 1023]


def test_a_frame_takes_whole_symbols_with_22_further_bits():
    times = [STANDARDS["802.11a"].frame_time(size, 6e6) for size in (3, 4)]
    assert times == pytest.approx([20e-6 + 2 * 4e-6, 20e-6 + 3 * 4e-6])


def test_only_the_band_of_2_4_ghz_has_the_long_preamble():
    assert STANDARDS["802.11g"].frame_time(14, 1e6) == pytest.approx(304e-6)
    assert STANDARDS["802.11a"].frame_time(14, 1e6) == pytest.approx(20e-6 + 34 * 4e-6)


def test_a_nonstandard_rate_needs_the_signal_of_the_next_faster_one():
    phy = STANDARDS["802.11a"]
    assert [phy.min_sinr(rate) for rate in (1e6, 18e6, 19e6, 100e6)] == [
        phy.sinr[rate] for rate in (6e6, 18e6, 24e6, 54e6)
    ]
    assert STANDARDS["802.11p"].min_sinr(12e6) == phy.min_sinr(24e6)


def test_the_rates_of_802_11n():
    assert [ht_rate(index, False, False) / 1e6 for index in range(8)] == pytest.approx(
        [6.5, 13, 19.5, 26, 39, 52, 58.5, 65]
    )
    modes = [(8, False, False), (7, True, False), (2, False, True), (31, True, True)]
    assert [ht_rate(*mode) / 1e6 for mode in modes] == pytest.approx([13, 135, 21.67, 600], abs=0.01)


def test_the_headers_of_a_datagram_on_the_air():
    assert (OVERHEAD_BYTES, EXTRA_HEADER_BYTES) == (64, 22)
