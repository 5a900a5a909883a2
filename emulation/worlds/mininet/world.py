"""The world mininet: hosts are Mininet-WiFi's stations, and wmediumd carries their frames."""

from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.realtime.plan import Backend
from roamcast.emulation.worlds.mininet import monitors, network, station
from roamcast.emulation.worlds.mininet.carrier import WmediumdCarrier

BACKEND = Backend(
    network.missing,
    station.make,
    WmediumdCarrier,
    network.begin,
    opens_ports=True,
    wmediumd=True,
    edge=0.03,
    path_loss=monitors.path_loss,
)
WORLD = RealTimeWorld(BACKEND)
