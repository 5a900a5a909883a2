"""What the driver asks of Mininet-WiFi and tells the run. Plain objects stand for Mininet-WiFi, which needs radios."""

import json
import os
import socket
import sys
from types import SimpleNamespace

import pytest

from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.worlds.mininet import driver, patches, survey

REQUEST = {
    "stations": [["02:00:00:00:00:00", "10.0.0.1/8"], ["02:00:00:00:00:01", "10.0.0.2/8"]],
    "missing_for_access_points": [],
}
SETTINGS = {"freq": 2.412, "ssid": "cell", "txpower": 14, "antennaGain": 5, "antennaHeight": 1, "medium_id": 0}
SETTINGS |= {"mode": "g", "band": 20, "ibss": "02:CA", "passwd": None, "proto": None, "client_isolation": None}


class Radio:
    def __init__(self, **attributes):
        vars(self).update(SETTINGS | attributes)

    def pexec(self, command):
        return self.node.pexec(command)

    def ipLink(self, state):
        self.state = state


def radio(mode, name="wlan0", mac="02:00:00:00:00:00", **attributes):
    """Mininet-WiFi has a class for each mode."""
    return type(mode, (Radio,), {})(name=name, mac=mac, **attributes)


class Station:
    """`links` has what `ip link` shows besides the radios, and `joined` what `iw dev NAME link` does."""

    inNamespace = True

    def __init__(self, name, *radios, **params):
        self.name = name
        self.params = params
        self.wintfs = dict(enumerate(radios))
        self.intfs = {0: SimpleNamespace()}
        self.position = [1, 2]
        self.pid = os.getpid()
        self.commands = []
        self.addresses = [{"family": "inet6", "local": "fe80::1"}, {"family": "inet", "local": "10.0.0.7"}]
        self.links = []
        self.joined = "Not connected."
        for one in radios:
            one.node = self

    def __str__(self):
        return self.name

    def intfNames(self):
        return ["eth0"]

    def getNameToWintf(self, name):
        return next(one for one in self.wintfs.values() if one.name == name)

    def setPosition(self, text):
        self.position = text.split(",")

    def pexec(self, command):
        if command[0] == "ethtool":
            return f"Permanent address: {self.getNameToWintf(command[-1]).mac}", "", 0
        if command[0] == "iw":
            self.commands.append(" ".join(command[3:]))
            return self.joined, "", 0
        if command[-1] == "link":
            radios = [{"ifname": one.name, "address": one.mac, "flags": ["UP"]} for one in self.wintfs.values()]
            return json.dumps(radios + self.links), "", 0
        return json.dumps([{"address": "02:00:00:00:00:07", "addr_info": self.addresses}]), "", 0


class Net:
    def __init__(self, **options):
        vars(self).update({"noise_th": -91.0, "cca_th": -90, "fading_cof": 0} | options)
        self.stations, self.aps, self.switches, self.links, self.steps, self.nameToNode = [], [], [], [], [], {}
        for step in ("configureNodes", "addLink", "addAccessPoint", "build", "start"):
            setattr(self, step, lambda *_, step=step, **options: self.steps.append((step, options)))

    def __getitem__(self, name):
        return self.nameToNode[name]

    def add(self, group, node):
        self.nameToNode[node.name] = node
        group.append(node)
        return node

    def addStation(self, name, **params):
        self.add(
            self.stations, Station(name, radio("adhoc", mac=params["mac"]), permanent_address=params["mac"], **params)
        )


@pytest.fixture
def library(monkeypatch):
    """All modules of Mininet-WiFi in one. `wmediumd_end` is the other end of its connection to wmediumd."""
    ours, theirs = socket.socketpair()
    classes = ("adhoc", "wmediumd", "interference", "snr", "error_prob", "IntfWireless", "WStarter")
    library = SimpleNamespace(
        **{name: type(name, (), {}) for name in classes},
        Mininet_wifi=Net,
        Link=SimpleNamespace,
        LinuxBridge="bridge",
        Mac80211Hwsim=SimpleNamespace(),
        PropagationModel=SimpleNamespace(model="logDistance", exp=3.04, sL=2, variance=4, pL=0, lF=3, nFloors=2),
        w_server=SimpleNamespace(connected=False, sock=ours),
        wmediumd_end=theirs,
    )
    modules = ["mininet.link", "mininet.nodelib", "mn_wifi.link", "mn_wifi.net", "mn_wifi.nodelib"]
    for name in [*modules, "mn_wifi.propagationModels", "mn_wifi.wmediumdConnector"]:
        monkeypatch.setitem(sys.modules, name, library)
    for name, empty in {"settings": {}, "links": {}, "joining": set()}.items():
        monkeypatch.setattr(patches, name, empty)
    monkeypatch.setattr(driver.resource, "setrlimit", lambda *limit: None)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(sys, "dont_write_bytecode", sys.dont_write_bytecode)
    with ours, theirs:
        yield library


@pytest.fixture
def net(library):
    return driver.create(REQUEST)[0]


def test_only_the_prompt_gets_objects_for_the_radios_and_it_cannot_change_them(library, monkeypatch):
    created = []
    monkeypatch.setattr(driver, "add_radios", created.extend)
    net, stations = driver.build(REQUEST)
    assert (net.steps, created) == ([], stations)

    net, stations = driver.build(REQUEST | {"positions": [[0, 0, 0], [5, 6, 7]]})
    assert ([step for step, _ in net.steps], net.autoAssociation) == (["configureNodes", "build"], False)
    assert {"ip": None, "wlan": ["wlan0"], "position": "5,6,7"}.items() < stations[1].params.items()
    assert [(one.wintfs[0].ip, one.wintfs[0].state) for one in stations] == [("10.0.0.1", "down"), ("10.0.0.2", "down")]
    with pytest.raises(driver.Failed, match="^setRange has no effect"):
        library.IntfWireless().setRange(50)


def test_a_script_chooses_options_and_is_told_what_it_lacks(library, tmp_path):
    def build(text, **changes):
        (tmp_path / "mine.py").write_text(text)
        return driver.build_topology(REQUEST | {"topology": str(tmp_path / "mine.py")} | changes)

    script = "OPTIONS = {'switch': 'mine'}\ndef topology(net, stations): stations.pop(); net.addAccessPoint('ap')"
    net, stations = build(script)
    assert (net.switch, net.accessPoint, len(stations), net.steps[-1][0]) == ("mine", "bridge", 2, "start")
    with pytest.raises(driver.Failed, match="^no hostapd$"):
        build(script, missing_for_access_points=["no hostapd"])
    with pytest.raises(driver.Failed, match="found no function topology"):
        build("topology = 1")
    with pytest.raises(driver.Failed, match="the stations have no radios"):
        build("def topology(net, stations): stations[1].wintfs.clear()")
    for name in ("error_prob", "bitrates"):
        with pytest.raises(driver.Failed, match=rf"line 1: raised ValueError \({name} "):
            build(f"def topology(net, stations): net.addLink(*stations, {name}=0.5)")


@pytest.mark.parametrize(
    ("modes", "chosen", "has_access_point", "expected"),
    [
        (["managed", "adhoc"], None, False, {"name": "wlan1", "ad_hoc": True}),
        (["mesh"], None, True, {}),
        (["managed"], None, True, {"access_points": {"02:00:00:00:0a:00": "ap"}}),
        (["adhoc", "managed"], "bat0", False, {"name": "bat0", "radios": ["wlan0"]}),
        (["adhoc"], "eth0", False, {"name": "eth0", "wired": True}),
    ],
)
def test_a_node_uses_the_linked_radio_or_the_interface_that_the_script_names(modes, chosen, has_access_point, expected):
    station = Station("sta", *(radio(mode, f"wlan{k}") for k, mode in enumerate(modes)), roamcast_interface=chosen)
    access_point = Station("ap", radio("master", mac="02:00:00:00:0A:00"), radio("master", mac=None))
    plain = {"name": "wlan0", "mac": "020000000007", "ip": "10.0.0.7", "radios": [], "access_points": {}}
    found = survey.interface(SimpleNamespace(aps=[access_point] * has_access_point), station)
    assert found == plain | {"wired": False, "ad_hoc": False} | expected


def test_a_station_needs_a_link_and_an_ipv4_address(net):
    with pytest.raises(driver.Failed, match="has no ad hoc or mesh link"):
        survey.interface(net, Station("sta", radio("managed")))
    net.stations[0].addresses.pop()
    with pytest.raises(driver.Failed, match="no interface wlan0 with an IPv4 address"):
        survey.interface(net, net.stations[0])


def first_survey(net):
    return driver.Stations(net, net.stations, scripted=True).first_survey()


def add_access_point(net):
    """Make both stations clients of an access point whose radio is isolated from its cable to a switch."""
    for host, station in enumerate(net.stations):
        station.wintfs = {0: radio("managed", mac=f"02:00:00:00:00:0{host}", node=station, associatedTo=None)}
    master = radio("master", "ap-wlan1", "02:00:00:00:0a:00", freq=2.437, encrypt=None)
    access_point = net.add(net.aps, Station("ap", master, radio("VirtualMaster", "ap-wlan1-0", mac=None)))
    access_point.links = [{"ifname": "uplink", "linkinfo": {"info_slave_data": {"isolated": True}}}]
    switch = net.add(net.switches, Station("s1"))
    ends = SimpleNamespace(node=access_point, name="uplink"), SimpleNamespace(node=switch, name="no-such-cable")
    net.links.append(SimpleNamespace(intf1=ends[0], intf2=ends[1]))
    return master


def test_a_survey_numbers_the_hosts_radios_first_and_has_all_ports(net):
    add_access_point(net)
    net.stations[1].position = ["3", "4", "5"]
    found = first_survey(net)
    assert found["addresses"] == ["420000000000", "420000000001", "420000000a00"]
    assert found["macs"] == {"020000000000": 0, "020000000001": 1, "020000000a00": 2}
    assert [(one["host"], one["place"], one["frequency"]) for one in found["radios"]] == [
        (0, [1, 2, 0], 2412),
        (1, [3, 4, 5], 2412),
        (None, [1, 2, 0], 2437),
    ]
    fields = "kind", "used", "radio", "peer", "forwards", "bridge", "isolated"
    assert [tuple(map(one.get, fields)) for one in found["ports"][1:]] == [
        ("client", True, 1, None, False, None, False),
        ("access_point", False, 2, None, True, "ap", False),
        ("cable", False, None, 4, False, "ap", True),
        ("cable", False, None, 3, False, "s1", False),
    ]
    assert (found["standard"], found["mode"], found["unknown"]) == ("802.11g", "interference", None)
    assert (found["model"]["exponent"], found["model"]["floor_loss"]) == (3.04, 6)
    net["s1"].inNamespace = False  # so the cable's state is visible, and this machine has no such interface
    assert [one["peer"] for one in first_survey(net)["ports"][3:]] == [None, None]


def test_what_mininet_wifi_would_tell_wmediumd_reaches_the_survey(library, net):
    first, second = (
        SimpleNamespace(get_station_name=name.__str__, get_intf_name="wlan0".__str__) for name in ("sta0", "sta1")
    )
    patches.replace_wmediumd()
    library.WStarter().start(links=[SimpleNamespace(sta1intf=first, sta2intf=second, snr=12)], pos=[])
    for gain in (9, 20):
        library.w_server.update_gain(SimpleNamespace(staintf=second, sta_gain=gain))
        assert [one["gain"] for one in first_survey(net)["radios"]] == [5, gain]
    net.wmediumd_mode = library.snr
    assert first_survey(net)["links"] == [[0, 1, 12]]

    net.wmediumd_mode = library.error_prob
    net.wlinks = [(net.stations[1].wintfs[0], net.stations[0].wintfs[0], "0.25")]
    library.w_server.update_link_errprob(SimpleNamespace(sta1intf=second, sta2intf=first, errprob=0.5))
    assert first_survey(net)["links"] == [[1, 0, 0.25], [0, 1, 0.5]]
    with pytest.raises(driver.Failed, match="update_link_specprob needs wmediumd"):
        library.w_server.update_link_specprob(None)


def test_paths_that_the_ports_do_not_show_make_the_links_unknown(net):
    net.stations[1].wintfs[1] = radio("physicalMesh", "wlan1")
    assert first_survey(net)["unknown"] == "sta1 has a link of the class physicalMesh"
    del net.stations[1].wintfs[1]
    router = net.add([], Station("router"))
    assert first_survey(net)["unknown"] is None
    router.intfNames = lambda: ["eth0", "eth1"]
    assert first_survey(net)["unknown"] == "router may forward frames but runs no node"


@pytest.mark.parametrize(
    ("part", "name", "value", "fragment"),
    [
        ("net", "wmediumd_mode", type("spec_prob", (), {}), "spec_prob"),
        ("net", "cca_th", -80, "cca_th"),
        ("net", "fading_cof", 31, "fading_cof=31"),
        ("model", "model", "young", "model young"),
        ("radio", "mode", "ax5", "sta1: mode='ax5'"),
        ("radio", "band", 80, "80 MHz"),
        ("radio", "config", "wmm_ac_be_cwmin=2", "wmm_ac_"),
        ("radio", "__class__", type("ITSLink", (Radio,), {}), "ITSLink"),
    ],
)
def test_a_setting_that_our_medium_cannot_apply_is_named(library, net, part, name, value, fragment):
    assert list(survey.unsupported(net)) == []
    setattr({"net": net, "radio": net.stations[1].wintfs[0], "model": library.PropagationModel}[part], name, value)
    [message] = survey.unsupported(net)
    assert fragment in message


def test_a_station_that_was_off_tries_to_rejoin_its_open_access_point_until_it_is_there(net, monkeypatch):
    monkeypatch.setattr(driver, "JOIN_INTERVAL", 0.0)
    master = add_access_point(net)
    station = net.stations[1]
    station.wintfs[0].associatedTo = master
    stations = driver.Stations(net, net.stations, scripted=True)
    for _ in range(2):
        station.commands, station.joined = [], "Not connected."
        for started in ([], [0, 1], []):
            stations.update([], started)
        station.joined = "Connected to 02:00:00:00:0a:00 (on wlan0)"
        for _ in range(2):
            stations.update([], [])
        assert station.commands == ["link", "connect cell 02:00:00:00:0a:00"] * 2 + ["link"]
    master.encrypt = "wpa2"
    stations.update([], [1])
    assert (len(station.commands), net.stations[0].commands) == (5, [])


def served(net, requests, scripted=False):
    """Return the driver's messages, each with the number of its descriptors."""
    run, channel = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with run:
        with channel:
            for request in requests:
                run.send(json.dumps(request).encode())
            run.shutdown(socket.SHUT_WR)
            driver.serve(channel, net, net.stations, scripted)
        receiver = Channel(run)
        messages = []
        while message := receiver.receive():
            messages.append(message | {"descriptors": len([os.close(one) for one in receiver.descriptors])})
    return messages


@pytest.mark.parametrize("scripted", [False, True])
def test_a_network_is_described_then_moved_and_surveyed(net, scripted):
    *stations, first, answer = served(net, [{"at": [[1, 1.23456, 2, 3]], "started": []}], scripted)
    assert [(one["station"], bool(one["interface"]), one["descriptors"]) for one in stations] == [
        (number, scripted, 1) for number in (0, 1)
    ]
    assert (first["survey"]["addresses"], first["descriptors"]) == (["420000000000", "420000000001"], 1)
    assert answer["survey"]["places"] == [[1, 2, 0], [1.235, 2, 3]]


def test_even_an_empty_update_finds_out_whether_the_scripts_wmediumd_lives(library, net, monkeypatch):
    monkeypatch.setattr(driver.own_wmediumd, "enlarge_buffers", int)
    library.w_server.connected = True
    assert "survey" in served(net, [{"at": [], "started": []}])[-1]
    library.wmediumd_end.shutdown(socket.SHUT_WR)
    last = served(net, [{"at": [], "started": []}])[-1]
    assert (last["failed"], last["refused"]) == ("wmediumd has ended", True)
