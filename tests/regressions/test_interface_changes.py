"""Cases 21-23: programs in a host change its interface during a run."""

from __future__ import annotations

from pathlib import Path

import pytest

from roamcast.emulation import addresses
from tests.support import runs
from tests.support.netns import (
    NETNS_MARKS,
    clique,
    deliveries,
)

pytestmark = [*NETNS_MARKS, pytest.mark.needs("ip")]
NEW_MAC = "02:00:00:00:99:99"


def states(directory: Path, host: int) -> list[tuple[str, float]]:
    found = [r for r in runs.of_kind(directory, "host_interface") if r["host"] == host]
    return [(record["state"], record["t"]) for record in found]


@pytest.fixture(scope="module", params=["frames", "permanent"])
def run(request, tmp_path_factory):
    """One run in which every host but the publisher changes its interface."""
    tmp_path, neighbors = tmp_path_factory.mktemp("interfaces"), request.param
    return runs.run(
        clique(
            tmp_path,
            {
                1: f"sleep 2; ip link set wlan0 down; ip link set wlan0 address {NEW_MAC}; ip link set wlan0 up",
                2: "sleep 2; ip link set wlan0 down; sleep 2; ip link set wlan0 up; sleep 1; ip -6 -o "
                "address show wlan0",
                3: "sleep 2; ip link delete wlan0",
                4: "sleep 2; ip link set wlan0 mtu 1400; ip link set wlan0 down; ip link set wlan0 name radio; ip link "
                "set radio up",
                5: "sleep 2; ip -6 address delete fd72:6f61:6d63::6/64 dev wlan0",
            },
            f'[netns]\nneighbors = "{neighbors}"\n',
        ),
        tmp_path / "run",
    )


def notes(directory: Path) -> str:
    return "\n".join(runs.manifest(directory)["fidelity"]["notes"])


def test_case_21_a_host_is_reachable_at_its_new_mac_address(run):
    assert f"host 1's wlan0 got the Ethernet address {NEW_MAC} at " in notes(run)
    recorded = {record["address"] for record in runs.of_kind(run, "host_interface") if record["host"] == 1}
    assert recorded == {"02:00:00:00:00:01", NEW_MAC}
    assert deliveries(run, 1, states(run, 1)[-1][1])


def test_case_22_an_outage_is_recorded_and_ipv6_addresses_are_restored(run):
    fidelity = runs.manifest(run)["fidelity"]
    assert fidelity["invalid_because"] == [] and fidelity["tap_drops"] == 0
    assert "host 2's wlan0 was down from " in notes(run)
    (down, start), (up, end) = states(run, 2)
    assert (down, up) == ("down", "up") and 2 <= start < end
    records = runs.of_kind(run, "radio_up", "radio_down")
    changes = {(r["kind"], r["from"], r["to"]) for r in records if start <= r["t"] <= end + 1}
    assert {("radio_down", 2, 0), ("radio_down", 0, 2), ("radio_up", 2, 0), ("radio_up", 0, 2)} <= changes
    output = (run / "programs" / "2.log").read_text()
    assert str(addresses.ipv6(2)) in output and str(addresses.link_local(2)) in output
    assert deliveries(run, 2, end)


def test_case_23_the_run_continues_after_an_interface_is_deleted(run):
    manifest = runs.manifest(run)
    assert manifest["outcome"] == "complete" and manifest["ended"] == pytest.approx(8, abs=0.01)
    assert "host 3's wlan0 was removed at " in notes(run)
    state, since = states(run, 3)[-1]
    assert state == "gone" and not deliveries(run, 3, since + 0.5)
    assert 3 in {record["to"] for record in runs.of_kind(run, "radio_down")}


def test_other_changes_are_followed(run):
    assert "host 4's wlan0 was renamed radio at " in notes(run)
    assert deliveries(run, 4, states(run, 4)[-1][1])
    assert "host 5's wlan0 was without its address fd72:6f61:6d63::6 from " in notes(run)
    assert "host 0" not in notes(run) and "could not get" not in notes(run)
