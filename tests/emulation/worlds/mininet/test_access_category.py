"""Under the real wmediumd, unicasts to a departed neighbor do not hold up the other stations."""

import sys

import pytest
import tomli_w

from roamcast.emulation import addresses
from roamcast.emulation.worlds.mininet.network import BSSID
from tests.support import runs
from tests.support.guest import require_mininet, roamcast

pytestmark = pytest.mark.wifi

# This program first joins the network anew, which makes Linux forget the QoS map. From 3 s on, it sends 100 datagrams
# a second to host 1, with the type of service in its argument.
SENDER = f"""
import os, socket, sys, time
os.system("iw dev wlan0 ibss leave; iw dev wlan0 ibss join roamcast 2412 fixed-freq {BSSID}")
time.sleep(3)
sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sock.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, int(sys.argv[1]))
while True:
    sock.sendto(b"hello", ("{addresses.ipv4(1)}", 9))
    time.sleep(0.01)
"""
UNMARKED = 0
# Linux sends packets with this type of service, which is DSCP 1, as best effort.
BEST_EFFORT = 4


def run_with_departures(folder, type_of_service: int):
    """Run a network in which host 1 often leaves the sender, far from two nodes. Return the output and the waiting."""
    require_mininet()
    faults = []
    for second in range(4, 10):
        faults.append({"at": second, "action": "cut", "link": [0, 1]})
        faults.append({"at": second + 0.4, "action": "restore", "link": [0, 1]})
    sender = {"node": False, "command": [sys.executable, "-c", SENDER, str(type_of_service)]}
    tables = {
        "run": {"world": "mininet", "duration": 10, "warm_up": 2, "deadline": 1, "capture": False},
        "mobility": {"model": "static", "positions": [[0, 0], [50, 0], [2000, 0], [2050, 0]]},
        "netns": {"neighbors": "permanent"},
        "hosts": {"0": sender},
        "node": {"hello_interval": 0.1, "leader_interval": 1, "beacon_backoff": False},
        "workload": {
            "subscribe": [{"hosts": [2], "filter": "n = 1"}],
            "publish": [{"hosts": [3], "event": {"n": 1}, "at": 1, "every": 0.5}],
        },
        "faults": faults,
    }
    scenario = runs.scenario_file(folder, tomli_w.dumps(tables))
    done = roamcast(folder, "run", scenario, "--virtual-time", "--allow-commands", "--no-analysis", "--out=run")
    assert done.returncode == 0, done.stdout + done.stderr
    assert sum(record["gave_up"] for record in runs.of_kind(folder / "run", "radio_traffic")) > 100
    delay = runs.manifest(folder / "run")["fidelity"]["queueing_delay"]
    print(delay)
    assert delay["samples"] > 200
    return done.stdout + done.stderr, delay


def test_failed_unicasts_of_any_program_hardly_delay_the_other_stations(tmp_path):
    output, delay = run_with_departures(tmp_path, UNMARKED)
    assert delay["p90"] < 0.01
    assert "shared-queue" not in output


def test_a_run_warns_if_back_offs_hold_up_the_network(tmp_path):
    output, delay = run_with_departures(tmp_path, BEST_EFFORT)
    assert delay["p90"] > 0.05
    assert "[shared-queue]" in output
