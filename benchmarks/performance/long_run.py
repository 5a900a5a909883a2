"""Long runs: the simulator's memory over hours of churn, and long inputs for the analysis.

Run by name: python -m benchmarks.performance.long_run [HOURS]
Target: after the first of 6 simulated hours, only the logs on the simulated disks grow.

`lengthen` makes a long run without the wait: one round, repeated in time with a new life of every host in each round.
"""

from __future__ import annotations

import json
import random
import re
import resource
import struct
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path

import tomli_w

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.worlds.base import Progress
from roamcast.node import schema

PARK = Path(__file__).resolve().parents[2] / "topologies" / "park-30.toml"
HOUR = 3600  # s
CHURNING_HOSTS = range(0, 30, 2)  # the others never restart, so that a leak inside a node shows too
UPTIME, DOWNTIME = (60, 540), (10, 110)  # s, the bounds of uniform distributions

FILE_HEAD, PACKET_HEAD, UP_TO_UDP = 24, 16, 42  # bytes of pcap's headers, and of Ethernet, IPv4 and UDP
CHECKSUM_AT = PACKET_HEAD + UP_TO_UDP - 2
_BEFORE_EPOCH = takewhile(lambda field: field[0] != "epoch", schema.header().fields)
EPOCH_AT = PACKET_HEAD + UP_TO_UDP + struct.calcsize("!" + "".join(form for _, form, _ in _BEFORE_EPOCH))
TIME = re.compile(r'(?:(?<="t":)|(?<="published":))([-+.\de]+)')
EPOCH = re.compile(r'("epoch":|(?<!"version":)"\d+\.)1(?=[,}]|\.\d+")')  # as a field, and in the name of an event
NONCE = re.compile(r'("\d+-\d+\.)[0-9a-f]{4}')  # the first half of the nonce in a link id


def measure(hours: int) -> list[float]:
    """Simulate park-30 with churn, records and captures, and return the resident MB after each simulated hour.

    Call this in a fresh process, where no memory freed earlier can hide growth. Needs Linux.
    """
    resident = []

    def sample(progress: Progress) -> None:
        if progress.now >= (len(resident) + 1) * HOUR:
            pages = int(Path("/proc/self/statm").read_text().split()[1])
            resident.append(pages * resource.getpagesize() / 1e6)

    tables = tomllib.loads(PARK.read_text()) | {"faults": list(_restarts(hours * HOUR))}
    tables["run"]["duration"] = hours * HOUR + 1  # the end of a run reports no progress
    with tempfile.TemporaryDirectory() as folder:
        runner.run(topologies.build(tables, PARK), Path(folder) / "run", sample)
    if len(resident) < hours:
        raise RuntimeError(f"the run ended in hour {len(resident) + 1} of {hours}: interrupted, or the disk is full")
    return resident


def _restarts(duration: float) -> Iterator[dict[str, object]]:
    """Yield the faults of hosts that stop or crash, and return, until `duration` (s)."""
    for host in CHURNING_HOSTS:
        rng = random.Random(host)
        at = 0.0
        while (at := at + rng.uniform(*UPTIME)) + max(DOWNTIME) < duration:
            yield {"at": at, "host": host, "action": rng.choice(["stop", "crash"])}
            at += rng.uniform(*DOWNTIME)
            yield {"at": at, "host": host, "action": "start"}


def one_round(scenario: Path, out: Path) -> Path:
    """Simulate the scenario and stop all hosts just before its end, so that another round can follow."""
    loaded = topologies.load(scenario)
    stops = [{"at": loaded.run.duration - 0.001, "host": host, "action": "stop"} for host in range(len(loaded.names))]
    return runner.run(topologies.build(tomllib.loads(scenario.read_text()) | {"faults": stops}, scenario), out)


def lengthen(run: Path, records: int, frames: int) -> tuple[int, int]:
    """Repeat the round in `run` until it has at least that many records and frames; returns how many it has.

    The captures cover only the first rounds, as under `run.capture_limit`. The trace covers the first.
    """
    tables = tomllib.loads((run / "scenario.toml").read_text())
    manifest = json.loads((run / "manifest.json").read_text())
    length = int(tables["run"]["duration"])
    logs = {file: file.read_text() for file in [run / "world.jsonl", *(run / "nodes").iterdir()]}
    logs[run / "world.jsonl"] += "".join(_partings(logs[run / "world.jsonl"], length))
    lines = sum(text.count("\n") for text in logs.values())
    rounds = -(-records // lines)
    for file, text in logs.items():
        with file.open("w") as out:
            out.writelines(_rounds(text, rounds, length))
    tables["run"]["duration"] = manifest["ended"] = float(rounds * length)
    tables["run"]["window"][1] += (rounds - 1) * length
    manifest["workload"] = {key: rounds * count for key, count in manifest["workload"].items()}
    (run / "scenario.toml").write_text(tomli_w.dumps(tables))
    manifest.pop("files", None)  # their checksums change
    (run / "manifest.json").write_text(json.dumps(manifest))
    return rounds * lines, _repeat_captures(run, frames, length) if frames else 0


def _partings(world: str, at: float) -> Iterator[str]:
    """Records that end the radio links which are still up."""
    changes = [one for one in map(json.loads, world.splitlines()) if one["kind"] in ("radio_up", "radio_down")]
    last = {(one["from"], one["to"]): one for one in changes}
    for one in last.values():
        if one["kind"] == "radio_up":
            yield json.dumps(one | {"t": at, "kind": "radio_down"}, separators=(",", ":")) + "\n"


def _rounds(text: str, rounds: int, length: int) -> Iterator[str]:
    parts = TIME.split(NONCE.sub(r"\1<NONCE>", EPOCH.sub(r"\1<EPOCH>", text)))
    times = list(map(float, parts[1::2]))
    for turn in range(rounds):
        parts[1::2] = [f"{t + turn * length:.6f}" for t in times]
        yield "".join(parts).replace("<EPOCH>", str(turn + 1)).replace("<NONCE>", f"{turn:04x}")


def _repeat_captures(run: Path, frames: int, length: int) -> int:
    captures = {file: list(_packets(file.read_bytes())) for file in (run / "captures").glob("*.pcap")}
    count = sum(map(len, captures.values()))
    rounds = -(-frames // count)
    for file, packets in captures.items():
        with file.open("ab") as out:
            for turn in range(1, rounds):
                out.writelines(_later(packet, turn, length) for packet in packets)
    return rounds * count


def _packets(data: bytes) -> Iterator[bytes]:
    at = FILE_HEAD
    while at < len(data):
        size = PACKET_HEAD + struct.unpack_from("<I", data, at + 8)[0]
        yield data[at : at + size]
        at += size


def _later(packet: bytes, turn: int, length: int) -> bytearray:
    data = bytearray(packet)
    struct.pack_into("<I", data, 0, struct.unpack_from("<I", data)[0] + turn * length)
    struct.pack_into("!I", data, EPOCH_AT, struct.unpack_from("!I", data, EPOCH_AT)[0] + turn)
    # The checksum falls by as much as the sum of the 16-bit words rises (RFC 1624), and 0 would mean none.
    rise = turn << 8 * ((EPOCH_AT - CHECKSUM_AT) % 2)
    struct.pack_into(
        "!H", data, CHECKSUM_AT, (struct.unpack_from("!H", data, CHECKSUM_AT)[0] - rise) % 0xFFFF or 0xFFFF
    )
    return data


if __name__ == "__main__":
    for hour, megabytes in enumerate(measure(int(sys.argv[1]) if sys.argv[1:] else 6), 1):
        print(f"hour {hour}: {megabytes:.1f} MB")
