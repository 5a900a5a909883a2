"""Three access points on one switch, each with a broker on a cable (docs/how-to/emulate/access-points.md)."""

from mininet.link import TCLink
from mn_wifi.nodelib import LinuxBridge

OPTIONS = {"ac_method": "ssf"}  # strongest signal first: a station moves as soon as another access point is better
CHANNELS = (1, 6, 11)


class IsolatingAccessPoint(LinuxBridge):
    """A bridge that passes no frames between its radio and its uplink, so that clients hear only the local broker."""

    def start(self, controllers):
        super().start(controllers)
        for port in (f"{self}-wlan1", f"{self}-uplink"):
            self.cmd(f"bridge link set dev {port} isolated on")


def topology(net, stations):
    brokers = stations[: len(CHANNELS)]
    access_points = [
        net.addAccessPoint(
            f"ap{number}",
            cls=IsolatingAccessPoint,
            ssid="roamcast",
            channel=channel,
            position=",".join(map(str, broker.position)),
        )
        for number, (broker, channel) in enumerate(zip(brokers, CHANNELS), start=1)
    ]
    switch = net.addSwitch("s1")
    net.setPropagationModel(model="logDistance", exp=4)
    net.configureNodes()
    for broker, access_point in zip(brokers, access_points):
        net.addLink(access_point, switch, intfName1=f"{access_point}-uplink")
        net.addLink(broker, access_point, cls=TCLink, intfName1="eth0", params1={"ip": broker.params["ip"]})
        broker.params["roamcast_interface"] = "eth0"
    net.build()
    for broker in brokers:
        broker.cmd(f"ip link set {broker}-wlan0 down")  # every station has a radio
