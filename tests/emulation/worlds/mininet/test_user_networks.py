"""Users' own networks with the real Mininet-WiFi, in the guest kernel: topology scripts, the prompt and `attach`."""

import math
import shutil
import statistics
import subprocess
from pathlib import Path

import pandas as pd
import pytest

from roamcast import topologies
from roamcast.analysis.io.run import read
from roamcast.analysis.metrics.result import RunResult
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import addresses
from roamcast.emulation.capture import pcap
from tests.support import access_points, runs
from tests.support.access_points import SENT_UNICASTS, tshark
from tests.support.guest import CLI, TIMEOUT, environment, require_mininet

pytestmark = pytest.mark.wifi
SCENARIO = """
run = { duration = 14, warm_up = 5, grace = 1, deadline = 1, world = "mininet" }
mobility = { model = "static", positions = [[0, 0], [40, 0], [80, 0]] }
node = { hello_interval = 0.3, leader_interval = 1 }
workload.subscribe = [{ hosts = [0], filter = "n = 1" }]
workload.publish = [{ hosts = [2], event = { n = 1 }, at = 2, every = 0.25 }]
"""
TOPOLOGY = """
from mn_wifi.link import _4address, adhoc, mesh
from mn_wifi.wmediumdConnector import error_prob
OPTIONS = {options}
def topology(net, stations):
    def link(station, *other, cls=adhoc, **more):
        net.addLink(station, *other, cls=cls, intf=station.name + "-wlan0", ssid="mine", **more)
    a, b, c = stations
    net.setPropagationModel(model="logDistance", exp=4)  # a range of 74 m
    {body}
"""
CHAIN = {(0, 1), (1, 2)}


@pytest.fixture(autouse=True)
def python() -> str:
    return require_mininet()


def start(folder: Path, *command: str, typed: str = "") -> subprocess.CompletedProcess:
    variables = environment(MPLBACKEND="Agg")
    return subprocess.run(
        command, cwd=folder, env=variables, input=typed, text=True, capture_output=True, timeout=TIMEOUT
    )


def run(folder: Path, *options: str, typed: str = "") -> subprocess.CompletedProcess:
    scenario = str(runs.scenario_file(folder, SCENARIO))
    return start(folder, *CLI, "run", scenario, "--virtual-time", "--no-analysis", "--out=run", *options, typed=typed)


def run_topology(folder: Path, body: str, options: str = "{}", *arguments: str) -> subprocess.CompletedProcess:
    (folder / "mine.py").write_text(TOPOLOGY.format(body=body, options=options))
    return run(folder, "--set=mininet.topology=mine.py", "--allow-commands", *arguments)


def analysed(folder: Path, done: subprocess.CompletedProcess) -> RunResult:
    assert done.returncode == 0, done.stdout + done.stderr
    found = analyse_run(read(folder / "run"))
    print(found.numbers["ratio"], found.numbers["bound"], found.notes)
    assert not any(one.deliveries for one in found.violations)
    assert not found.run.invalid_because
    return found


def contacts(found: RunResult) -> set[tuple[int, int]]:
    return set(zip(found.contacts["i"], found.contacts["j"], strict=True))


ALL = {(0, 1), (0, 2), (1, 2)}
AD_HOC = "net.configureNodes(); link(a); link(b); link(c)"
TWO_CELLS = (
    "aps = [net.addAccessPoint(f'ap{{x}}', ssid=f's{{x}}', position=f'{{x}},5,0', {}) for x in (1, 95)]; "
    "net.configureNodes(); net.addLink(*aps)"
)
KNOWN = {
    "antenna_and_channels": (
        "a.params['antennaGain'] = 12; net.configureNodes(); link(a, channel=6); link(b); link(c, channel=6)",
        "{}",
        {(0, 2)},
    ),
    "errors": (
        "net.configureNodes(); link(a, c, error_prob=0.1); link(c, b, error_prob=0.1); link(b)",
        "{'wmediumd_mode': error_prob}",
        {(0, 2), (1, 2)},
    ),
    "a_call_for_wmediumd": (f"{AD_HOC}; net.build(); a.wintfs[0].setGainWmediumd(20)", "{}", ALL),
    "mesh": ("net.configureNodes(); [link(s, cls=mesh) for s in stations]", "{}", ALL),
    "access_points": (TWO_CELLS.format(""), "{}", ALL),
    "5_ghz": (TWO_CELLS.format("mode='a', channel=36"), "{}", ALL),
    "wpa": (TWO_CELLS.format("encrypt='wpa2', passwd='123456789a'"), "{}", ALL),
}


@pytest.mark.needs("brctl", "hostapd", "wpa_supplicant", "tshark")
@pytest.mark.parametrize("name", KNOWN)
def test_a_topology_has_its_own_links_a_bound_and_captures(tmp_path, name):
    body, options, expected = KNOWN[name]
    found = analysed(tmp_path, run_topology(tmp_path, body, options))
    assert contacts(found) == expected
    assert found.numbers["bound"] == 1 == pytest.approx(found.numbers["ratio"], abs=0.2)
    assert found.numbers["interruptions"] >= 0
    assert 0 < found.numbers["busy_share"] < 0.5 < found.numbers["energy"]
    copy = Path(topologies.load(tmp_path / "run" / "scenario.toml").topology)
    assert copy.parent == tmp_path / "run"
    assert body in copy.read_text()
    assert len(tshark(tmp_path / "run/captures/0.pcap", "udp && ip.src == 10.0.0.3")) > 20
    assert not tshark(tmp_path / "run/captures/0.air.pcap", "_ws.malformed")
    if name in ("mesh", "access_points"):
        signals = found.tables.read("signals").to_pandas()
        assert signals.groupby(["sender", "receiver"])["signal"].nunique().eq(1).all()  # a relay's is not the source's
        assert not (abs(signals["sender"] - signals["receiver"]) == 2).any()


@pytest.mark.needs("tshark")
def test_a_mesh_loses_its_links_with_its_relay_and_counts_the_frames_that_tshark_does(tmp_path):
    crash = "--set=faults=[{at=8, action='crash', host=1, duration=3}]"
    found = analysed(tmp_path, run_topology(tmp_path, KNOWN["mesh"][0], "{}", crash, "--set=run.duration=22"))
    ends = found.contacts.query("i == 0 and j == 2").sort_values("up")
    assert [*ends["down"][:1], *ends["up"][1:]] == pytest.approx([8, 11], abs=0.01)
    assert 0.8 < found.numbers["bound"] < 0.9
    assert found.numbers["ratio"] == pytest.approx(found.numbers["bound"], abs=0.15)
    assert max(runs.times(tmp_path / "run", 0, "delivered")) > 19

    traffic = pd.DataFrame(runs.of_kind(tmp_path / "run", "radio_traffic")).sum(numeric_only=True)
    unicasts = [
        row
        for host in range(3)
        for row in tshark(tmp_path / f"run/captures/{host}.air.pcap", SENT_UNICASTS, "radiotap.data_retries")
    ]
    assert len(unicasts) == traffic["unicasts"] > 100
    assert sum(map(int, unicasts)) == traffic["retries"] > 0


@pytest.mark.needs("tshark")
@pytest.mark.parametrize(
    ("argument", "allowed"),
    [("bitrates='legacy-2.4 2 5.5'", {"2", "5.5"}), ("mode='b'", {"1", "2", "5.5", "11"}), ("ht_cap='HT20'", None)],
)
def test_frames_go_at_the_scripts_rates(tmp_path, argument, allowed):
    analysed(tmp_path, run_topology(tmp_path, f"net.configureNodes(); [link(s, {argument}) for s in stations]"))
    rates = tshark(tmp_path / "run/captures/1.air.pcap", f"{SENT_UNICASTS} && udp", "wlan_radio.data_rate")
    assert len(rates) > 20
    if allowed is None:  # Linux also samples other rates
        assert statistics.mode(rates) in ("6.5", "13")
    else:
        assert set(rates) <= allowed


def test_fading_spreads_a_link_beyond_the_range_and_a_stronger_station_is_heard_one_way(tmp_path):
    body = "net.configureNodes(); link(a, txpower=20); link(b, txpower=14); link(c, txpower=1)"
    analysed(tmp_path, run_topology(tmp_path, body, "{'fading_cof': 3}"))
    up, weak = (
        {(r["from"], r["to"]) for r in runs.of_kind(tmp_path / "run", kind)} for kind in ("radio_up", "radio_weak")
    )
    assert up == {(0, 1), (1, 0), (1, 2), (2, 1), (0, 2)}
    assert weak == {(2, 1)}
    sent, heard = (
        sum(
            frame[6:12] == addresses.mac(2)
            for _, frame in pcap.read(tmp_path / f"run/captures/{host}.pcap")
            if frame[0] & 1
        )
        for host in (2, 1)
    )
    assert 0.05 * sent < heard < 0.5 * sent


@pytest.mark.needs("brctl", "hostapd")
def test_a_station_rejoins_its_access_point_after_a_crash_and_a_battery_runs_out(tmp_path):
    crash = "--set=faults=[{at=6, action='crash', host=0, duration=5}]"
    options = crash, "--set=run.duration=24", "--set=hosts.1.battery=10"
    analysed(tmp_path, run_topology(tmp_path, TWO_CELLS.format(""), "{}", *options))
    changes = [record for record in runs.of_kind(tmp_path / "run", "host_association") if record["host"] == 0]
    assert [change["access_point"] for change in changes] == ["ap1", None, "ap1"]
    assert max(runs.times(tmp_path / "run", 0, "delivered")) > 21
    [empty] = runs.of_kind(tmp_path / "run", "battery_empty")
    assert empty["t"] == pytest.approx(10 / 0.82, abs=0.2)


@pytest.mark.parametrize(
    ("body", "options"),
    [
        pytest.param(
            "net.configureNodes(); [link(s, proto='batman_adv') for s in stations]; "
            "[s.params.update(roamcast_interface='bat0') for s in stations]",
            "{}",
            marks=pytest.mark.needs("batctl"),
            id="batman-adv",
        ),
        pytest.param(
            "aps = [net.addAccessPoint(f'ap{x}', ssid=f's{x}', position=f'{x},5,0') for x in (5, 76)]; "
            "net.configureNodes(); net.addLink(*aps, cls=_4address)",
            "{'config4addr': True}",
            marks=pytest.mark.needs("brctl", "hostapd"),
            id="4-address",
        ),
    ],
)
def test_a_network_that_relays_frames_makes_distant_stations_neighbors(tmp_path, body, options):
    found = analysed(tmp_path, run_topology(tmp_path, body, options))
    assert found.numbers["ratio"] > 0.8
    assert contacts(found) == ALL
    assert 2 in set(found.tables.read("neighbor_up").to_pandas().query("node == 0")["neighbor"])


@pytest.mark.needs("brctl", "hostapd")
def test_clients_roam_between_the_shipped_access_points(tmp_path):
    done = start(tmp_path, *CLI, *"run access-points --allow-commands --virtual-time --no-analysis --out=run".split())
    assert done.returncode == 0, done.stderr
    access_points.check_example(tmp_path / "run")


@pytest.mark.needs("brctl", "hostapd", "babeld", "mosquitto")
@pytest.mark.parametrize("system", ["mqtt", "zenoh"])
def test_another_system_serves_the_walk_past_the_access_points(tmp_path, system):
    command = "run access-points-mqtt --allow-commands --virtual-time --no-analysis --out=run"
    done = start(tmp_path, *CLI, *command.split(), f"--set=middleware.system={system}")
    assert done.returncode == 0, done.stderr
    access_points.check_middleware(tmp_path / "run")


@pytest.mark.needs("babeld", "mosquitto")
def test_mqtt_gets_routes_in_an_ad_hoc_topology(tmp_path):
    found = analysed(tmp_path, run_topology(tmp_path, AD_HOC, "{}", "--set=middleware.system=mqtt"))
    assert contacts(found) == CHAIN
    assert found.numbers["ratio"] > 0.8


@pytest.mark.needs("brctl", "hostapd")
def test_a_run_fails_if_no_station_joins_an_access_point(tmp_path):
    done = run_topology(tmp_path, "net.addAccessPoint('ap1', ssid='far', position='900,0,0'); net.configureNodes()")
    assert done.returncode == 1
    assert "no station joined an access point" in done.stdout
    assert runs.manifest(tmp_path / "run")["outcome"] == "failed"


@pytest.mark.parametrize(
    ("body", "fragment"),
    [
        ("1 / 0", "mine.py: line 10: raised ZeroDivisionError"),
        ("net.configureNodes(); link(a); link(b)", "station sta2 has no ad hoc or mesh link"),
        ("net.configureNodes(); link(a); link(b); link(c, mode='a', channel=100)", "may not send on 5.5 GHz"),
        ("net.configureNodes(); link(a, b, error_prob=0.5)", "error_prob needs OPTIONS"),
        (f"{AD_HOC}; net.setPropagationModel(model='young')", "the propagation model young is not supported"),
        ("net.configureNodes(); link(a); link(b); link(c, mode='ac', channel=36)", "sta2: mode='ac' is not supported"),
    ],
)
def test_a_bad_topology_gives_a_one_line_error_and_leaves_nothing_behind(tmp_path, body, fragment):
    done = run_topology(tmp_path, body)
    assert done.returncode == 2
    assert fragment in done.stderr.splitlines()[-1]
    assert "Traceback" not in done.stderr
    assert not (tmp_path / "run").exists()


@pytest.mark.needs("ping")
def test_the_prompt_runs_commands_and_moves_stations(tmp_path):
    done = run(
        tmp_path,
        "--cli",
        "--set=run.duration=30",
        "--set=radio.model=log_distance",
        typed='py sta2.setPosition("900,0,0")\npy sta1.setTxPower(1, intf="wlan0")\nsta0 ping -c 1 sta1\n',
    )
    found = analysed(tmp_path, done)
    assert "bytes from 10.0.0.2" in done.stdout
    assert found.numbers["bound"] < 1
    assert "setTxPower has no effect, because the scenario's radio applies" in done.stdout
    assert any("moved a station" in note for note in found.notes)


EXAMPLE = """
import os, sys, threading
others = [one for one in os.get_exec_path() if not os.path.exists(one + "/wmediumd")]
os.environ["PATH"] = ":".join(filter(None, [sys.argv[1], *others]))
from roamcast.mininet import AttachError, attach, import_mininet_wifi
import_mininet_wifi()
from mn_wifi.examples import adhoc

def meanwhile(net):
    net["sta3"].setPosition("300,10,0")
    try:
        attach(net, "scenario-under-test.toml", "second")
    except AttachError as error:
        print("second:", error)

def instead_of_the_prompt(net):
    threading.Timer(17, meanwhile, [net]).start()
    attach(net, "scenario-under-test.toml", "run")
    print(net["sta1"].cmd("ping -c 1 10.0.0.2"))

adhoc.CLI = instead_of_the_prompt
adhoc.topology([])
"""


@pytest.mark.needs("ping")
@pytest.mark.parametrize("medium", ["ours", pytest.param("wmediumd", marks=pytest.mark.needs("wmediumd"))])
def test_nodes_attach_to_the_stock_ad_hoc_example_one_run_at_a_time(tmp_path, python, medium):
    runs.scenario_file(tmp_path, SCENARIO.replace("duration = 14", "duration = 24").replace("[2]", '["sta3"]'))
    (tmp_path / "example.py").write_text(EXAMPLE)
    folder = "" if medium == "ours" else str(Path(shutil.which("wmediumd")).parent)
    done = start(tmp_path, *CLI, "guest", "run", "--", python, "example.py", folder)
    found = analysed(tmp_path, done)
    output = done.stdout + done.stderr
    assert contacts(found) == CHAIN
    assert list(found.run.hosts.values()) == ["sta1", "sta2", "sta3"]
    assert 0.1 < found.numbers["bound"] < 0.9
    assert found.numbers["ratio"] == pytest.approx(found.numbers["bound"], abs=0.05)
    movement = topologies.load(tmp_path / "run" / "scenario.toml").movement()
    assert [movement.positions(t)[2][0] for t in (0, 23)] == [90, 300]
    assert all((tmp_path / "run" / "captures" / f"{host}.pcap").stat().st_size > 1000 for host in range(3))
    assert math.isnan(found.numbers["busy_share"]) == (medium == "wmediumd")
    assert "another run in world mininet is active" in output
    assert "second: the run did not start" in output
    assert not (tmp_path / "second").exists()
    assert "bytes from 10.0.0.2" in output
