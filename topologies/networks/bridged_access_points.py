"""Three access points on one open LAN, each with a host on a cable (docs/how-to/emulate/access-points.md).

A station keeps its address when it roams, so its TCP connections survive.
"""

from mininet.link import TCLink

OPTIONS = {"ac_method": "ssf"}  # strongest signal first: a station moves as soon as another access point is better
CHANNELS = (1, 6, 11)


def topology(net, stations):
    servers = stations[: len(CHANNELS)]
    access_points = [
        net.addAccessPoint(
            f"ap{number}", ssid="roamcast", channel=channel, position=",".join(map(str, server.position))
        )
        for number, (server, channel) in enumerate(zip(servers, CHANNELS), start=1)
    ]
    switch = net.addSwitch("s1")
    net.setPropagationModel(model="logDistance", exp=4)
    net.configureNodes()
    for server, access_point in zip(servers, access_points):
        net.addLink(access_point, switch)
        net.addLink(server, access_point, cls=TCLink, intfName1="eth0", params1={"ip": server.params["ip"]})
        server.params["roamcast_interface"] = "eth0"
    net.build()
    for server in servers:
        server.cmd(f"ip link set {server}-wlan0 down")  # every station has a radio
