"""The world mininet: hosts are Mininet-WiFi's stations, and the radio model carries their frames."""

from roamcast.emulation.realtime.launcher import RealTimeWorld
from roamcast.emulation.realtime.plan import Backend, Carrier, CarrierContext
from roamcast.emulation.worlds.hwsim import world as hwsim
from roamcast.emulation.worlds.mininet import network, station
from roamcast.emulation.worlds.mininet.carrier import AdHocNetwork
from roamcast.emulation.worlds.mininet.scripted import ScriptedNetwork


def _carrier(context: CarrierContext) -> Carrier:
    return ScriptedNetwork(context) if context.plan.interfaces else AdHocNetwork(context)


BACKEND = Backend(network.missing, station.make, _carrier, network.begin, path_loss=hwsim.BACKEND.path_loss)
WORLD = RealTimeWorld(BACKEND)
