"""Programs in a host change its interface during a run."""

from pathlib import Path

import pytest

from roamcast.emulation import addresses
from tests.support import runs
from tests.support.netns import (
    NETNS_MARKS,
    clique,
    deliveries,
)

pytestmark = [pytest.mark.expensive, *NETNS_MARKS, pytest.mark.needs("ip")]
NEW_MAC = "02:00:00:00:99:99"


def states(directory: Path, host: int) -> list[tuple[str, float]]:
    found = [r for r in runs.of_kind(directory, "host_interface") if r["host"] == host]
    return [(record["state"], record["t"]) for record in found]


def run_with(folder: Path, commands: dict[int, str], neighbors: str = "frames") -> Path:
    """Run a clique whose hosts execute these commands after 2 s. The run must stay valid."""
    delayed = {host: f"sleep 2; {command}" for host, command in commands.items()}
    run = runs.run(clique(folder, delayed, f'[netns]\nneighbors = "{neighbors}"\n'), folder / "run")
    fidelity = runs.manifest(run)["fidelity"]
    assert fidelity["invalid_because"] == []
    assert fidelity["tap_drops"] == 0
    assert "host 0" not in notes(run)
    assert "could not get" not in notes(run)
    return run


def notes(directory: Path) -> str:
    return "\n".join(runs.manifest(directory)["fidelity"]["notes"])


@pytest.mark.parametrize("neighbors", ["frames", "permanent"])
def test_a_host_is_reachable_at_its_new_mac_address(tmp_path, neighbors):
    command = f"ip link set wlan0 down; ip link set wlan0 address {NEW_MAC}; ip link set wlan0 up"
    run = run_with(tmp_path, {1: command}, neighbors)
    assert f"host 1's wlan0 got the Ethernet address {NEW_MAC} at " in notes(run)
    recorded = {record["address"] for record in runs.of_kind(run, "host_interface") if record["host"] == 1}
    assert recorded == {"02:00:00:00:00:01", NEW_MAC}
    assert deliveries(run, 1, states(run, 1)[-1][1])


@pytest.mark.parametrize("neighbors", ["frames", "permanent"])
def test_an_outage_is_recorded_and_ipv6_addresses_are_restored(tmp_path, neighbors):
    command = "ip link set wlan0 down; sleep 2; ip link set wlan0 up; sleep 1; ip -6 -o address show wlan0"
    run = run_with(tmp_path, {2: command}, neighbors)
    assert "host 2's wlan0 was down from " in notes(run)
    (down, start), (up, end) = states(run, 2)
    assert (down, up) == ("down", "up")
    assert 2 <= start < end
    records = runs.of_kind(run, "radio_up", "radio_down")
    changes = {(r["kind"], r["from"], r["to"]) for r in records if start <= r["t"] <= end + 1}
    assert {("radio_down", 2, 0), ("radio_down", 0, 2), ("radio_up", 2, 0), ("radio_up", 0, 2)} <= changes
    output = (run / "programs" / "2.log").read_text()
    assert str(addresses.ipv6(2)) in output
    assert str(addresses.link_local(2)) in output
    assert deliveries(run, 2, end)


def test_the_run_continues_after_an_interface_is_deleted(tmp_path):
    run = run_with(tmp_path, {3: "ip link delete wlan0"})
    manifest = runs.manifest(run)
    assert manifest["outcome"] == "complete"
    assert manifest["ended"] == pytest.approx(8, abs=0.01)
    assert "host 3's wlan0 was removed at " in notes(run)
    state, since = states(run, 3)[-1]
    assert state == "gone"
    assert not deliveries(run, 3, since + 0.5)
    assert 3 in {record["to"] for record in runs.of_kind(run, "radio_down")}


def test_other_changes_are_followed(tmp_path):
    rename = "ip link set wlan0 mtu 1400; ip link set wlan0 down; ip link set wlan0 name radio; ip link set radio up"
    run = run_with(tmp_path, {4: rename, 5: "ip -6 address delete fd72:6f61:6d63::6/64 dev wlan0"})
    assert "host 4's wlan0 was renamed radio at " in notes(run)
    assert deliveries(run, 4, states(run, 4)[-1][1])
    assert "host 5's wlan0 was without its address fd72:6f61:6d63::6 from " in notes(run)
