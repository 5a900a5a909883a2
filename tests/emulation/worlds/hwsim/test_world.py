"""Real 802.11 in a guest: field nodes on their own radios, and the world hwsim against its radio model.

Minutes; run by name: `roamcast test --wifi`.
"""

import json
import shlex
import sys
from pathlib import Path

import pytest

from tests.emulation.worlds.hwsim import reception
from tests.support.guest import CLI, roamcast

HERE = Path(__file__).parent
ROAMCAST = shlex.join(CLI)
pytestmark = pytest.mark.wifi


@pytest.mark.needs("ip", "iw")
def test_ten_field_nodes_talk_over_ibss(tmp_path):
    done = roamcast(tmp_path, "guest", "run", "--", sys.executable, HERE / "field.py", "field.json")
    assert done.returncode == 0, done.stderr
    found = json.loads((tmp_path / "field.json").read_text())
    print(json.dumps(found, indent=1))
    for name in ("all", "restarted", "interrupted"):
        assert found[name].get("due") == 500, (name, found)
        assert found[name]["delivered"] == 500, (name, found)
    assert found["exit"] == 0
    assert found["dead"] == []


@pytest.mark.needs("ip", "iw")
def test_a_monitor_mode_capture_has_signals_and_removes_its_interface(tmp_path):
    script = f"""
{sys.executable} -c 'from tests.emulation.worlds.hwsim import field; field.make_radios(2)'
sleep 2
{ROAMCAST} radio up wlan0 --ibss manet --channel 1 --address 10.77.0.1/24
ip netns add other
iw phy phy1 set netns name other
ip netns exec other {ROAMCAST} radio up wlan1 --ibss manet --channel 1 --address 10.77.0.2/24
sleep 5
{ROAMCAST} capture record wlan0 --monitor --seconds 5 --out air.pcap
{ROAMCAST} capture dissect air.pcap > frames
iw dev > left
"""
    done = roamcast(tmp_path, "guest", "run", "--", "sh", "-ec", script)
    assert done.returncode == 0, done.stderr
    frames = (tmp_path / "frames").read_text().splitlines()
    print("\n".join(frames[:2]))
    others = [frame for frame in frames if "Beacon 02:00:00:00:01:00" in frame]  # the radio's own have no signal
    assert others
    assert all("manet" in frame and frame.endswith(" dBm") for frame in others)
    left = (tmp_path / "left").read_text()
    assert left.count("Interface") == 1
    assert "type monitor" not in left


def test_receptions_match_the_radio_model(tmp_path):
    run = tmp_path / "run"
    options = "--world", "hwsim", "--virtual-time", "--no-analysis", "--out", run
    output = roamcast(tmp_path, "run", HERE / "stations.toml", *options).stderr
    manifest = json.loads((run / "manifest.json").read_text())
    fidelity = manifest["fidelity"]
    print(output, json.dumps(fidelity, indent=1))
    assert manifest["outcome"] == "complete"
    assert manifest["world"] == "hwsim"
    assert fidelity["tap_drops"] == fidelity["tap_refused"] == fidelity["socket_drops"] == 0
    assert fidelity["valid"], fidelity["invalid_because"]
    found = reception.compare(run)
    print(
        f"{found.decided} receptions; {found.first} were a station's first frame, {found.lost} lost, "
        f"{found.invented} invented"
    )
    print("    m  pairs  heard   model")
    for span in found.bins:
        print(f"{span.least:5.0f} {span.pairs:6} {span.heard / span.pairs:6.3f} {span.expected / span.pairs:7.3f}")
    assert found.decided > 2000
    assert found.lost == found.invented == 0
    # reception must vary with distance for the comparison to be meaningful
    assert len([span for span in found.bins if 0.05 < span.expected / span.pairs < 0.95]) >= 3
    for span in found.bins:
        assert abs(span.heard - span.expected) <= 4.0 * span.variance**0.5 + 1.0, span
    workload = manifest["workload"]
    assert workload["published"] > 20
    assert workload["delivered"] > 50


def test_nodes_read_the_signal_of_each_neighbor_from_the_radio(tmp_path):
    """This includes a neighbor to which they send nothing, and whose address they must resolve first."""
    (tmp_path / "s.toml").write_text(
        "[run]\nduration = 8\nwarm_up = 0\ndeadline = 2\njournal = true\n"
        '[mobility]\nmodel = "static"\npositions = [[0, 0], [10, 0], [100, 0]]\n'
        '[radio]\nmodel = "log_distance"\nshadowing = 0\n[node]\nmake_before_break = "on"\n'
    )
    done = roamcast(tmp_path, "run", "s.toml", "--world", "hwsim", "--virtual-time", "--no-analysis", "--out", "run")
    assert (tmp_path / "run/journals").is_dir(), done.stderr
    for host, signals in enumerate([{-56, -81}, {-56, -80}, {-80, -81}]):  # 16 - 46.7 - 25 log10(m)
        journal = tmp_path / f"run/journals/{host}.journal"
        assert {json.loads(line).get("signal") for line in journal.read_text().splitlines()} - {None} == signals
