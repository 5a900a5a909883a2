"""A field run of two devices from end to end: power cut, log collection, clock alignment and report.

To simulate the power cut, every fsync is recorded, the daemons are killed, and each file is truncated to its size at
the last fsync.
"""

import json
import os
import shutil
import subprocess
import time
from itertools import pairwise
from pathlib import Path

import pytest

from roamcast.emulation.clocks.alignment import DATAGRAMS, MACHINE, REFERENCE
from roamcast.extensions.deployment.collect import collect
from roamcast.node.client import Client
from roamcast.node.config import NodeConfig
from roamcast.node.host.recording.logs import rotated_files
from roamcast.node.schema.record_values import RECORD_SYNC_INTERVAL
from tests.node.support.host.field_hosts import Host, as_root, environment, hosts, received
from tests.support.inputs.field_logs import lines
from tests.support.runs import of_kind

__all__ = ["hosts"]  # a fixture

RECORDER = """
import json, os, stat, time
real = os.fsync
def fsync(fd):
    state, began = os.fstat(fd), time.time()
    folder = sorted(os.listdir(fd)) if stat.S_ISDIR(state.st_mode) else None
    real(fd)
    with open(os.environ["FSYNCS"], "a") as log:
        log.write(json.dumps([state.st_ino, state.st_size, folder, began, time.time()]) + "\\n")
os.fsync = fsync
"""


class Device(Host):
    """A host whose fsyncs are recorded. Its SD card holds only the synced data."""

    def __init__(self, namespace: str, node: int, folder: Path) -> None:
        folder.mkdir()
        super().__init__(namespace, node, folder)
        self.fsyncs = folder / "fsyncs"
        (folder / "site").mkdir()
        (folder / "site" / "sitecustomize.py").write_text(RECORDER)
        (folder / "log").mkdir()
        self.records = folder / "log" / f"{node}.jsonl"

    def start(self, *more: str) -> None:
        names = environment() | {"FSYNCS": str(self.fsyncs)}
        names["PYTHONPATH"] = f"{self.folder / 'site'}{os.pathsep}{names['PYTHONPATH']}"
        command = self.command("--journal", str(self.folder / "log" / "journal"), "--disk", "1", *more)
        self.process = subprocess.Popen(command, env=names, stderr=subprocess.PIPE, text=True)

    def rotated(self) -> bool:
        """Whether the records were rotated, and the newest segment's name has reached the card."""
        return any(f'"{segment.name}"' in self.fsyncs.read_text() for segment in rotated_files(self.records)[-1:])

    def power_cut(self, card: Path) -> tuple[float, float]:
        """Leave only synced data on `card`. Return the Unix time of the power cut, and the longest sync time."""
        self.process.kill()
        gone = time.time()
        self.process.communicate()
        synced = {}
        listed = set()
        slowest = 0.0
        for inode, size, folder, began, ended in map(json.loads, self.fsyncs.read_text().splitlines()):
            slowest = max(slowest, ended - began)
            if folder is None:
                synced[inode] = size
            else:
                listed = set(folder)
        card.mkdir()
        for path in self.records.parent.iterdir():
            if path.name in listed:
                (card / path.name).write_bytes(path.read_bytes()[: synced.get(path.stat().st_ino, 0)])
        return gone, slowest


def exchange_events(a: Device, b: Device, least: float, most: float = 120.0) -> None:
    """Publish in both directions for at least `least` seconds, and until both nodes have rotated their records."""
    with Client(a.socket) as one, Client(b.socket) as two:
        for client in (one, two):
            client.subscribe('kind = "walk"')
        received(one, two, {"kind": "walk"})
        received(two, one, {"kind": "walk"})
        began = time.monotonic()
        count = 0
        while time.monotonic() < began + least or not all(device.rotated() for device in (a, b)):
            assert time.monotonic() < began + most, "no records were rotated"
            for client in (one, two):
                count += 1
                client.publish({"kind": "walk", "value": count})
                while client.receive(0.01) is not None:
                    pass


@pytest.mark.expensive
@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
def test_a_power_cut_costs_the_last_seconds_and_the_rest_is_analysed(hosts, tmp_path):
    devices = [Device(name, node, tmp_path / f"device-{node}") for node, name in enumerate(hosts[:2])]
    try:
        for device in devices:
            device.start()
        for device in devices:
            device.ready()
        exchange_events(*devices, least=5)
        cuts = [device.power_cut(tmp_path / f"card-{device.node}") for device in devices]
    finally:
        for device in devices:
            if device.process is not None and device.process.poll() is None:
                device.process.kill()
                device.process.communicate()
    for device, (gone, slowest) in zip(devices, cuts, strict=True):
        allowed = RECORD_SYNC_INTERVAL + max(slowest, 0.5)
        assert_only_the_last_seconds_are_lost(device, tmp_path / f"card-{device.node}", gone, allowed)
    cards = [tmp_path / f"card-{device.node}" / f"{device.node}.jsonl" for device in devices]
    assert all(rotated_files(card) for card in cards)
    shared = collect(cards, tmp_path / "one machine", NodeConfig())
    assert sorted(clock.method for clock in shared.clocks.values()) == [MACHINE, REFERENCE]
    assert_aligned(shared, cards)
    for segment in (cards[0], *rotated_files(cards[0])):  # as if it came from another machine
        segment.write_bytes(segment.read_bytes().replace(b'"machine":"', b'"machine":"0'))
    result = collect(cards, tmp_path / "walk", NodeConfig())
    assert sorted(clock.method for clock in result.clocks.values()) == [DATAGRAMS, REFERENCE]
    assert result.skipped_lines == 0
    assert_aligned(result, cards)
    assert_analysed(tmp_path / "walk")
    shutil.copytree(tmp_path / "walk", tmp_path / "cut", ignore=shutil.ignore_patterns("tables", "report.html"))
    lose_the_last_seconds(tmp_path / "cut" / "nodes" / "0.jsonl", 2.0)
    assert_analysed(tmp_path / "cut")


def lose_the_last_seconds(records: Path, seconds: float) -> None:
    """Simulate a slower SD card, so that the other node has deliveries whose publication was not recorded."""
    recorded = records.read_bytes().splitlines(keepends=True)
    end = json.loads(recorded[-1])["t"] - seconds
    kept = [line for line in recorded if json.loads(line)["t"] <= end]
    assert any(b'"kind":"published"' in line for line in recorded[len(kept) :])
    assert len(kept) > 100
    records.write_bytes(b"".join(kept))


def assert_only_the_last_seconds_are_lost(device: Device, card: Path, gone: float, allowed: float) -> None:
    recorded = [json.loads(line) for line in lines(device.records)]
    kept = [json.loads(line) for line in lines(card / device.records.name)]
    assert kept == recorded[: len(kept)]
    assert len(kept) > 100
    wall = next(r["unix_time"] - r["t"] for r in kept if r["kind"] == "clock")
    assert gone - (recorded[len(kept)]["t"] + wall if len(kept) < len(recorded) else gone) <= allowed
    assert kept[-1]["t"] + wall > gone - allowed - 1.5  # there is a record of traffic every second
    inputs = [
        json.loads(line)["t"] for line in (card / "journal").read_text().splitlines(True)[1:] if line.endswith("\n")
    ]
    assert gone - (inputs[-1] + wall) <= allowed + 0.5
    assert all(a <= b for a, b in pairwise(inputs))


def assert_aligned(result, cards: list[Path]) -> None:
    """The two share a wall clock here, which the alignment did not use."""
    begins = {}
    for card in cards:
        start, clock = (
            next(r for r in map(json.loads, lines(card)) if r["kind"] == kind) for kind in ("node_started", "clock")
        )
        incarnation = start["node"], start["epoch"]
        begins[incarnation] = clock["unix_time"] - clock["t"] - result.clocks[incarnation].offset(clock["t"])
    error = max(clock.error for clock in result.clocks.values())
    assert max(begins.values()) - min(begins.values()) <= error + 0.005


def assert_analysed(run: Path) -> None:
    from roamcast.analysis import analyse

    summary = analyse(run).summary()
    numbers = summary.numbers[0]
    assert numbers["expected"] == 0 or numbers["ratio"] > 0.9  # 8 s are less than the deadline's 10
    assert summary.correct
    assert sum(r["node"] != int(r["event"].split(".")[0]) for r in of_kind(run, "delivered")) > 100
    assert (run / "report.html").is_file()
    assert any("field" in note and "contacts that its nodes observed" in note for note in summary.notes)
