"""Radio energy, from the time that radios spend transmitting, receiving and idle, as in ns-3's WifiRadioEnergyModel."""

import math
from collections.abc import Mapping
from typing import Any

import numpy as np
import pandas as pd

from roamcast.analysis.definitions.facts import Energy, HostEnergy, Sent
from roamcast.analysis.network.intervals import Tables, iter_rows
from roamcast.analysis.network.timeline import Window

_POWER_KEYS = {"transmit": "tx_consumption", "receive": "rx_consumption", "idle": "idle_consumption"}  # by state


def energy_facts(radio: Mapping[str, Any], traffic: Mapping[str, float], sent: Sent) -> Energy | None:
    """Return the energy of all radios, or None without the powers. Its values are NaN without a recorded busy time.

    `radio` is the scenario's table, and `traffic` is from `overhead.totals`. A host that is down draws no power.
    """
    if "idle_consumption" not in radio:
        return None
    idle = radio["idle_consumption"]
    transmitting = traffic["airtime"] + traffic["ack_airtime"]
    receiving = traffic["busy_time"] - transmitting
    above_idle = transmitting * (radio["tx_consumption"] - idle) + receiving * (radio["rx_consumption"] - idle)
    return Energy(sent.host_seconds * idle + above_idle, above_idle, sent.deliveries)


def by_host(radio: Mapping[str, Any], records: Tables, window: Window) -> pd.DataFrame:
    """Return the warehouse's table `energy`, which is empty if the world did not record `radio_time`.

    Times are interpolated at an edge of the window that has no record, as in an interrupted run.
    """
    states = list(_POWER_KEYS)
    powers = np.array([radio.get(key, math.nan) for key in _POWER_KEYS.values()])
    empty_at = dict(iter_rows(records["battery_empty"], "host", "t"))
    totals: dict[int, list[Any]] = {}
    for host, *row in sorted(
        iter_rows(records["radio_time"], "host", "t", *states, "battery"), key=lambda row: row[:2]
    ):
        totals.setdefault(host, [[0.0] * 5]).append(row)
    rows = []
    for host, own in totals.items():
        t, *times, battery = np.array(own, dtype=float).T
        seconds = np.array([np.diff(np.interp(window, t, column, right=math.nan))[0] for column in times])
        left = np.maximum(battery[-1] - powers @ [column[-1] for column in times], 0.0)
        above_idle = (powers - powers[-1]) @ seconds
        rows.append((host, *seconds, powers @ seconds, above_idle, battery[-1], left, empty_at.get(host, math.nan)))
    return pd.DataFrame(rows, columns=["node", *states, "energy", "above_idle", "battery", "battery_left", "empty_at"])


def host_facts(hosts: pd.DataFrame) -> HostEnergy:
    """Return the facts of a table from `by_host`."""
    empty = hosts["empty_at"].count() if hosts["battery"].count() else math.nan
    return HostEnergy(float(hosts["energy"].max()), float(empty), float(hosts["empty_at"].min()))
