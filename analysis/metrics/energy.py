"""Radio energy, from the time that radios spend transmitting, receiving and idle, as in ns-3's WifiRadioEnergyModel."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from roamcast.analysis.metrics.facts import Energy, Sent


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
