"""What the driver asks of Mininet-WiFi and tells the run. Plain objects stand for Mininet-WiFi, which needs radios."""

import json
import os
import socket
import struct
import sys
from types import SimpleNamespace

import pytest

from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.worlds.mininet import driver

REQUEST = {
    "stations": [["02:00:00:00:00:00", "10.0.0.1/8"], ["02:00:00:00:00:01", "10.0.0.2/8"]],
    "custom": False,
    "ssid": "roamcast",
    "cell": "02:72:6f:61:6d:63",
    "beacons": 1000,
    "rate": 2.0,
    "rates": [2.0, 5.5],
    "delay": 0.0,
    "missing_for_access_points": [],
}


def radio(mode, name="wlan0", mac="02:00:00:00:00:00"):
    """Mininet-WiFi has a class for each mode."""
    settings = {"freq": 2.412, "ssid": "cell", "txpower": 14.0, "antennaGain": 5.0, "setTXPowerWmediumd": list}
    return type(mode, (SimpleNamespace,), {})(name=name, mac=mac, **settings)


class Station:
    def __init__(self, name, *radios, **params):
        self.name = name
        self.params = params
        self.wintfs = dict(enumerate(radios))
        self.intfs = {0: SimpleNamespace()}
        self.position = [1, 2]
        self.pid = os.getpid()
        self.commands = []
        self.addresses = [{"family": "inet6", "local": "fe80::1"}, {"family": "inet", "local": "10.0.0.7"}]

    def __str__(self):
        return self.name

    def intfNames(self):
        return ["eth0"]

    def setPosition(self, text):
        self.position = text.split(",")

    def pexec(self, command):
        self.commands.append(command)
        return json.dumps([{"address": "02:00:00:00:00:07", "addr_info": self.addresses}]), "", 0


class Net:
    def __init__(self, **options):
        vars(self).update({"noise_th": -91.0, "fading_cof": 0} | options)
        self.stations, self.aps, self.controllers, self.steps, self.nameToNode = [], [], [], [], {}
        for step in ("setPropagationModel", "configureNodes", "addLink", "addAccessPoint", "build", "start"):
            setattr(self, step, lambda *_, step=step, **options: self.steps.append((step, options)))

    def addStation(self, name, **params):
        self.nameToNode[name] = Station(name, radio("adhoc", mac=params["mac"]), **params)
        self.stations.append(self.nameToNode[name])


@pytest.fixture
def library(monkeypatch):
    """All modules of Mininet-WiFi in one. `wmediumd_end` is the other end of its connection to wmediumd."""
    ours, theirs = socket.socketpair()
    library = SimpleNamespace(
        **{name: type(name, (), {}) for name in ("adhoc", "wmediumd", "interference", "snr", "error_prob")},
        Mininet_wifi=Net,
        LinuxBridge="bridge",
        Mac80211Hwsim=SimpleNamespace(),
        PropagationModel=SimpleNamespace(model="logDistance", exp=3.04, sL=2),
        w_server=SimpleNamespace(connected=True, sock=ours),
        wmediumd_end=theirs,
    )
    modules = ["mininet.nodelib", "mn_wifi.link", "mn_wifi.net", "mn_wifi.nodelib", "mn_wifi.propagationModels"]
    for name in [*modules, "mn_wifi.wmediumdConnector"]:
        monkeypatch.setitem(sys.modules, name, library)
    monkeypatch.setattr(driver, "time", SimpleNamespace(sleep=float))
    monkeypatch.setattr(driver.resource, "setrlimit", lambda *limit: None)
    monkeypatch.setattr(driver, "enlarge_buffers", int)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(sys, "dont_write_bytecode", sys.dont_write_bytecode)
    with ours, theirs:
        yield library


@pytest.fixture
def net(library):
    return driver.create(REQUEST)[0]


@pytest.mark.parametrize("delay", [0.0, 0.0025])
def test_the_scenarios_network_is_one_cell_with_its_rates_and_delay(library, delay):
    net, stations = driver.build(REQUEST | {"delay": delay})
    assert (net.link, net.wmediumd_mode, net.start_wmediumd) == (library.wmediumd, library.snr, driver.start_wmediumd)
    assert [step for step, _ in net.steps] == ["configureNodes", "addLink", "addLink", "build"]
    link = net.steps[2][1]
    assert (link["cls"], link["intf"], link["ssid"], link["channel"]) == (library.adhoc, "wlan0", "roamcast", 1)
    assert link["ibss"] == "02:72:6f:61:6d:63 beacon-interval 1000 mcast-rate 2"
    assert (link["bitrates"], link["ht_cap"], net.autoAssociation) == ("legacy-2.4 2 5.5", "fixed-freq", False)
    assert stations[1].params == {"mac": "02:00:00:00:00:01", "ip": None, "ip6": None, "wlan": ["wlan0"]}
    assert [station.wintfs[0].ip for station in stations] == ["10.0.0.1", "10.0.0.2"]
    netem = ["tc qdisc replace dev wlan0 root netem limit 100000 delay 0.002500s"] if delay else []
    assert [station.commands for station in stations] == [netem, netem]


def test_at_the_prompt_wmediumd_computes_the_links_from_positions(library):
    request = REQUEST | {"custom": True, "noise": -80, "exponent": 3.5, "positions": [[0, 0, 0], [5, 6, 7]]}
    net, stations = driver.build(request)
    assert (net.wmediumd_mode, net.noise_th) == (library.interference, -80)
    assert net.steps[0] == ("setPropagationModel", {"model": "logDistance", "exp": 3.5})
    assert [station.params["position"] for station in stations] == ["0,0,0", "5,6,7"]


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
    found = driver.interface(SimpleNamespace(aps=[access_point] * has_access_point), station)
    assert found == plain | {"wired": False, "ad_hoc": False} | expected


def test_a_station_needs_a_link_and_an_ipv4_address(net):
    with pytest.raises(driver.Failed, match="has no ad hoc or mesh link"):
        driver.interface(net, Station("sta", radio("managed")))
    net.stations[0].addresses.pop()
    with pytest.raises(driver.Failed, match="no interface wlan0 with an IPv4 address"):
        driver.interface(net, net.stations[0])


def test_a_survey_has_what_wmediumd_computes_the_links_from(library, net):
    net.stations[1].position = ["3", "4", "5"]
    net.stations[1].wintfs[0].ssid = "other"
    net.nameToNode["c0"] = controller = Station("c0")
    net.controllers.append(controller)
    common = {"places": [[1, 2, 0], [3, 4, 5]], "cells": ["2.412 cell", "2.412 other"]}
    radios = common | {"radios": [[14, 5, 2.412]] * 2, "noise": -91}
    assert driver.survey(net, net.stations) == radios | {"exponent": 3.0, "system_loss": 1}
    library.PropagationModel.model = "friis"
    assert driver.survey(net, net.stations) == radios | {"exponent": 2.0, "system_loss": 2}
    net.wmediumd_mode = library.error_prob
    net.wlinks = [(SimpleNamespace(node=net.stations[1]), SimpleNamespace(node=net.stations[0]), "0.25")]
    assert driver.survey(net, net.stations) == common | {"errors": [[1, 0, 0.25]]}


@pytest.mark.parametrize(
    ("part", "name", "value", "reason"),
    [
        ("net", "nameToNode", {"s1": "s1"}, "s1 may forward frames"),
        ("net", "wmediumd_mode", type("snr", (), {}), "does not use wmediumd's mode"),
        ("net", "fading_cof", 3, "random fading"),
        ("station", "wintfs", {0: radio("mesh")}, "sta1 has interfaces other than"),
        ("station", "intfs", {0: None, 1: None}, "sta1 has interfaces other than"),
        ("station", "params", {"roamcast_interface": "bat0"}, "does not use its radio directly"),
        ("station", "position", None, "sta1 has no position"),
        ("model", "model", "ITU", "model is ITU"),
        ("server", "connected", False, "does not use wmediumd's mode"),
    ],
)
def test_links_that_cannot_be_computed_are_unknown(library, net, part, name, value, reason):
    parts = {"net": net, "station": net.stations[1], "model": library.PropagationModel, "server": library.w_server}
    setattr(parts[part], name, value)
    assert reason in driver.survey(net, net.stations)["unknown"]


def test_snrs_go_to_wmediumd_in_one_batch_and_any_refusal_counts(library, net):
    first, second = (bytes.fromhex(f"02000000000{k}") for k in (0, 1))
    library.wmediumd_end.sendall(bytes(38) + bytes(18) + b"\x02" + bytes(19) + bytes(5))
    links = [(0, 1, 20), (1, 0, -30)]
    driver.set_snrs(net.stations, links)
    expected = b"\x01" + first + second + struct.pack("!i", 20) + b"\x01" + second + first + struct.pack("!i", -30)
    assert library.wmediumd_end.recv(100) == expected
    with pytest.raises(driver.Failed, match=r"refused an SNR \(error 2\)"):
        driver.set_snrs(net.stations, links)
    library.wmediumd_end.shutdown(socket.SHUT_WR)
    with pytest.raises(driver.Failed, match="wmediumd has ended"):
        driver.set_snrs(net.stations, links)


def served(net, requests, custom, scripted=False):
    """Return the driver's messages, each with the number of its descriptors."""
    run, channel = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with run:
        with channel:
            for request in requests:
                run.send(json.dumps(request).encode())
            run.shutdown(socket.SHUT_WR)
            driver.serve(channel, net, net.stations, custom, scripted)
        receiver = Channel(run)
        messages = []
        while message := receiver.receive():
            messages.append(message | {"descriptors": len([os.close(one) for one in receiver.descriptors])})
    return messages


def test_a_users_network_is_described_then_moved_and_surveyed(net):
    net.aps.append(Station("ap", radio("master", "ap-wlan1"), radio("VirtualMaster", "ap-wlan1-0")))
    access_point, *stations, answer = served(net, [{"at": [[1, 1.23456, 2, 3]]}], custom=True, scripted=True)
    assert access_point == {"access_point": "ap-wlan1", "descriptors": 1}
    assert [(one["station"], one["interface"]["mac"], one["descriptors"]) for one in stations] == [
        (number, "020000000007", 1) for number in (0, 1)
    ]
    assert answer["survey"]["places"] == [[1, 2, 0], [1.235, 2, 3]]


def test_even_an_empty_update_finds_out_whether_wmediumd_lives(library, net):
    assert served(net, [{"snrs": []}], custom=False)[1:] == [
        {"station": 1, "notes": [], "interface": None, "descriptors": 1},
        {"survey": None, "descriptors": 0},
    ]
    library.wmediumd_end.shutdown(socket.SHUT_WR)
    last = served(net, [{"snrs": []}], custom=False)[-1]
    assert (last["failed"], last["refused"]) == ("wmediumd has ended", True)
