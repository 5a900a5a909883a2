"""The world itself: a host's device is a radio of mac80211_hwsim, and the radio model carries its frames."""

from __future__ import annotations

from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.realtime.plan import Fabric, PathLoss
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.hwsim.ends import carrier
from roamcast.topologies import Scenario
from roamcast.topologies.schema.radio import LogDistanceRadio


def _path_loss(scenario: Scenario) -> PathLoss | None:
    model = scenario.radio
    if not isinstance(model, LogDistanceRadio):
        return None
    return PathLoss(model.tx_power - model.reference_loss, model.reference_distance, model.exponent)


FABRIC = Fabric(radio.missing, radio.make, carrier, path_loss=_path_loss)
WORLD = RealTimeWorld(FABRIC)
