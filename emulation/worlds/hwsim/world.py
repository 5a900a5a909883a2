"""The world hwsim: each host has a mac80211_hwsim radio, and the radio model carries its frames."""

from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.realtime.plan import Backend, PathLoss
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.hwsim.devices import carrier
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio


def _path_loss(scenario: Scenario) -> PathLoss | None:
    model = scenario.radio
    if not isinstance(model, LogDistanceRadio) or model.ground_gain is not None:
        return None
    tables = (model, *scenario.groups.values(), *scenario.hosts.each.values())
    if scenario.radio_overrides and any(dict(table)["range"] for table in tables):
        return None  # the analysis knows only the powers that the scenario states
    return PathLoss(model.tx_power - model.reference_loss, model.reference_distance, model.exponent)


BACKEND = Backend(radio.missing, radio.make, carrier, path_loss=_path_loss)
WORLD = RealTimeWorld(BACKEND)
