"""The choice among split cells. tests/emulation/fleet/test_wifi_tutorial.py runs the watchdog on radios."""

import pytest

from roamcast.node.host.network.nl80211 import Bss
from roamcast.node.host.network.wifi_watchdog import merge_target

LOW, MIDDLE, HIGH = CELLS = [Bss(f"02:00:00:00:00:0{digit}", "walk", 2412, True, False) for digit in "abc"]


def test_all_cells_move_to_the_lowest():
    assert [merge_target(own, CELLS, False) for own in CELLS] == [None, LOW.bssid, LOW.bssid]


def test_a_configured_bssid_wins():
    assert [merge_target(own, CELLS, False, HIGH.bssid.upper()) for own in CELLS] == [HIGH.bssid, HIGH.bssid, None]


def test_an_isolated_radio_takes_any_other_cell():
    assert merge_target(LOW, CELLS, True) == MIDDLE.bssid
    assert merge_target(LOW, [LOW], True) is None


@pytest.mark.parametrize("difference", [{"ssid": "other"}, {"frequency": 2437}, {"is_ad_hoc": False}])
def test_other_networks_are_ignored(difference):
    assert merge_target(HIGH, [LOW._replace(**difference)], True) is None
