"""The choice among split cells, and their merging on the guest's radios."""

import json
import sys

import pytest

from roamcast.extensions.deployment.radio.wifi_watchdog import merge_target
from roamcast.node.host.network.nl80211 import Bss
from tests.node.host.network import split_cells
from tests.support import guest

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


@pytest.mark.wifi
@pytest.mark.needs("ip", "iw")
@pytest.mark.parametrize("driver", split_cells.DRIVERS)
def test_cells_merge_whichever_cell_the_driver_joins(tmp_path, driver):
    result = guest.roamcast(tmp_path, "guest", "run", "--", sys.executable, "-m", split_cells.__name__, driver)
    assert result.returncode == 0, result.stdout + result.stderr
    print(driver, observed := json.loads((tmp_path / "observed.json").read_text()))
    assert len(set(observed["split"])) == 3
    assert observed["groups merged"]
    assert observed["lone cell"] == observed["split"][split_cells.LONE]
    assert observed["all merged"]
