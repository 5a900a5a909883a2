"""The world itself: hosts are Mininet-WiFi's stations, and wmediumd carries their frames."""

from __future__ import annotations

from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.realtime.plan import Fabric
from roamcast.emulation.worlds.mininet import monitors, network, station
from roamcast.emulation.worlds.mininet.carrier import Watcher

FABRIC = Fabric(
    network.missing,
    station.make,
    Watcher,
    network.begin,
    inside=True,
    switches=True,
    edge=0.03,
    path_loss=monitors.path_loss,
)
WORLD = RealTimeWorld(FABRIC)
