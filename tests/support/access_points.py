"""Checks runs of the shipped scenarios access-points and access-points-mqtt."""

import subprocess
from pathlib import Path

from roamcast.analysis.io.run import read
from roamcast.analysis.network import access_points
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.diagnostics import warnings
from roamcast.emulation.capture import pcap
from tests.support import runs

BROKERS = {"ap1": 0, "ap2": 1, "ap3": 2}
CLIENTS = (3, 4, 5)
BEACON_INTERVAL = 0.1024  # s, hostapd's default
SENT_UNICASTS = "radiotap.txflags && !(wlan.ra[0] & 1)"  # a display filter for an 802.11 capture


def tshark(capture: Path, display_filter: str, field: str = "frame.number") -> list[str]:
    """Return a field of each matching frame."""
    command = ["tshark", "-r", capture, "-Y", display_filter, "-Tfields", "-e", field]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()


def check_example(path: Path) -> None:
    """Assert that each client follows its access points to their brokers, and gets every event once and in order."""
    result = analyse_run(read(path))
    changes = access_points.changes(result.ingest.tables["host_association"], result.moves, result.tables)
    print(*changes, sep="\n")
    assert result.run.manifest["fidelity"]["valid"]
    assert warnings(result.diagnostics) == []
    assert all(change.to_ap != change.from_ap and change.broker == BROKERS[change.to_ap] for change in changes)
    assert result.numbers["ratio"] == result.numbers["bound"] == 1
    assert result.numbers["interruptions"] >= sum(change.interruption > 2 for change in changes[:-1]) > 0
    for host in result.run.hosts:
        assert sum(1 for _ in pcap.read(path / "captures" / f"{host}.pcap")) > 500
        assert (path / "captures" / f"{host}.air.pcap").exists() == (host in CLIENTS)

    start, end = result.run.window
    published = [record for record in runs.of_kind(path, "published") if start <= record["t"] < end]
    delivered = runs.of_kind(path, "delivered")
    for client in CLIENTS:
        assert sum(change.host == client for change in changes) >= 2
        received = [record["event"] for record in delivered if record["node"] == client]
        for publisher in result.run.hosts:
            expected = [record["event"] for record in published if record["node"] == publisher]
            assert len(expected) > 50
            assert [event for event in received if event in expected] == expected


def check_middleware(path: Path) -> None:
    """Assert that another system delivers everything across the changes, and that the airtime covers the downlink."""
    result = analyse_run(read(path))
    changes = access_points.changes(result.ingest.tables["host_association"], result.moves, result.tables)
    print(*changes, sep="\n")
    assert result.run.manifest["fidelity"]["valid"]
    assert warnings(result.diagnostics) == []
    assert result.numbers["ratio"] == 1
    assert {change.host for change in changes} == set(CLIENTS)
    assert all(change.resumed_after > change.interruption for change in changes)
    assert not list(path.glob("programs/*/babeld.log"))  # one LAN needs no routing

    # Most broadcasts are the beacons of the access points.
    broadcasts = sum(record["broadcasts"] for record in runs.of_kind(path, "radio_traffic"))
    assert broadcasts > 0.95 * len(BROKERS) * result.run.ended / BEACON_INTERVAL
