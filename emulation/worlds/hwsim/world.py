"""The world hwsim: each host has a mac80211_hwsim radio, and the radio model carries its frames."""

from __future__ import annotations

from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.realtime.plan import Backend, PathLoss
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.hwsim.devices import carrier
from roamcast.topologies import Scenario
from roamcast.topologies.schema.radio import LogDistanceRadio


def _path_loss(scenario: Scenario) -> PathLoss | None:
    model = scenario.radio
    if not isinstance(model, LogDistanceRadio) or model.ground_gain is not None:
        return None
    return PathLoss(model.tx_power - model.reference_loss, model.reference_distance, model.exponent)


BACKEND = Backend(radio.missing, radio.make, carrier, path_loss=_path_loss)
WORLD = RealTimeWorld(BACKEND)
