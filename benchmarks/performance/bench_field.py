"""The processor time and disk use of a real node with ten neighbors and one event a second. Needs root.

Eleven daemons in namespaces share a bridge, and keep records and a journal. One publishes to all.

Run by name: python -m benchmarks.performance.bench_field [--seconds S] [--write]
"""

from __future__ import annotations

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from benchmarks import measured
from benchmarks.measured import ROOT
from roamcast.node.client import Client

COMMAND = "benchmarks/performance/bench_field.py --write"
NODES = 11
PI_SECONDS = 158.3  # of a Raspberry Pi 4 for the five-body problem; docs/results/performance.md has the source
TICKS = os.sysconf("SC_CLK_TCK")
STEPS = 100_000  # of 5 million


def ip(*words: str) -> None:
    subprocess.run(["ip", *words], check=True)


class Node:
    """A daemon in a namespace of its own."""

    def __init__(self, tag: str, number: int, folder: Path, settings: str = "") -> None:
        self.space = f"{tag}-{number}"
        self.control = folder / f"{number}.sock"
        self.records = folder / f"{number}.jsonl"
        ip("netns", "add", self.space)
        ip(
            "-n",
            f"{tag}-air",
            "link",
            "add",
            f"port{number}",
            "type",
            "veth",
            "peer",
            "name",
            "radio",
            "netns",
            self.space,
        )
        ip("-n", f"{tag}-air", "link", "set", f"port{number}", "master", "air", "up")
        ip("-n", self.space, "address", "add", f"10.77.0.{number + 1}/24", "brd", "+", "dev", "radio")
        ip("-n", self.space, "link", "set", "radio", "up")
        (folder / f"{number}.toml").write_text(
            f'id = {number}\ninterface = "radio"\ncontrol = "{self.control}"\nrecords = "{self.records}"\n'
            f'journal = "{folder}/{number}.journal"\nstate = "{folder}/{number}.state"\ndisk = 100\n{settings}'
        )
        self.process = subprocess.Popen(
            [
                "ip",
                "netns",
                "exec",
                self.space,
                sys.executable,
                "-P",
                "-m",
                "roamcast.cli",
                "node",
                "--config",
                folder / f"{number}.toml",
            ],
            env={**os.environ, "PYTHONPATH": f"{ROOT}/src:{ROOT}"},
            stderr=subprocess.DEVNULL,
        )

    def processor(self) -> float:
        """Return the daemon's CPU time in s. `ip netns exec` execs the daemon, so the pid is the same."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / TICKS

    def resident(self, field: str = "VmRSS") -> float:
        """Return the resident memory in MB."""
        lines = Path(f"/proc/{self.process.pid}/status").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(f"{field}:")) * 1024 / 1e6

    def end(self) -> None:
        self.process.terminate()
        self.process.wait()
        ip("netns", "delete", self.space)


def measure(seconds: int, folder: Path) -> str:
    tag = f"bench-{os.getpid()}"
    nodes: list[Node] = []
    ip("netns", "add", f"{tag}-air")
    try:
        ip("-n", f"{tag}-air", "link", "add", "air", "type", "bridge")
        ip("-n", f"{tag}-air", "link", "set", "air", "up")
        nodes.extend(Node(tag, number, folder) for number in range(NODES))
        while not all(node.control.exists() for node in nodes):
            time.sleep(0.1)
        clients = [Client(node.control) for node in nodes]
        for client in clients:
            client.subscribe('kind = "temp"')
        time.sleep(20)  # until the tree and the routes have converged
        return report(nodes, clients, seconds, folder)
    finally:
        for node in nodes:
            node.end()
        ip("netns", "delete", f"{tag}-air")


def report(nodes: list[Node], clients: list[Client], seconds: int, folder: Path) -> str:
    used = [node.processor() for node in nodes]
    records = size(folder, "jsonl")
    journals = size(folder, "journal")
    began = time.monotonic()
    got = 0
    for k in range(seconds):
        clients[0].publish({"kind": "temp", "value": k, "where": "bench"})
        time.sleep(max(began + k + 1 - time.monotonic(), 0.0))
    took = time.monotonic() - began
    shares = [100 * (node.processor() - before) / took for node, before in zip(nodes, used, strict=True)]
    for client in clients:
        while client.receive(0.2) is not None:
            got += 1
    written = [
        (size(folder, name) - before) / took / len(nodes)
        for name, before in (("jsonl", records), ("journal", journals))
    ]
    share = statistics.mean(shares)
    slowdown = PI_SECONDS / five_bodies()
    rows = {
        "CPU, share of one core on this machine": f"{share:.1f} %",
        f"CPU, estimate for a Raspberry Pi 4 at {slowdown:.1f} times that": f"{share * slowdown:.0f} %",
    }
    for name, rate in zip(("records", "journal, if kept"), written, strict=True):
        rows[name] = f"{rate:,.0f} B/s, {rate * 86400 / 1e6:.0f} MB a day"
    table = "| | mean per node |\n|---|---|\n" + "".join(f"| {name} | {value} |\n" for name, value in rows.items())
    return f"{table}\n{got:,} of {seconds * NODES:,} deliveries in {seconds} s.\n"


def size(folder: Path, name: str) -> int:
    """Return the total bytes of the files with this suffix, including rotated segments."""
    return sum(path.stat().st_size for path in folder.glob(f"*.{name}*"))


def five_bodies() -> float:
    """Return the CPU seconds for 5 million steps of the five-body benchmark in pure Python."""
    bodies = [
        ([float(k), 0.1 * k, 0.01 * k], [0.01 * k, 1.0 / (k + 1), 0.0], 39.5 if k == 0 else 0.01 / k) for k in range(5)
    ]
    pairs = [(a, b) for i, a in enumerate(bodies) for b in bodies[i + 1 :]]
    began = time.process_time()
    dt = 0.0001
    for _ in range(STEPS):
        for ([x1, y1, z1], v1, m1), ([x2, y2, z2], v2, m2) in pairs:
            dx, dy, dz = x1 - x2, y1 - y2, z1 - z2
            pull = dt * ((dx * dx + dy * dy + dz * dz + 1e-6) ** -1.5)
            a, b = m2 * pull, m1 * pull
            v1[0] -= dx * a
            v1[1] -= dy * a
            v1[2] -= dz * a
            v2[0] += dx * b
            v2[1] += dy * b
            v2[2] += dz * b
        for place, (vx, vy, vz), _ in bodies:
            place[0] += dt * vx
            place[1] += dt * vy
            place[2] += dt * vz
    return (time.process_time() - began) * 5e6 / STEPS


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=120)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        stamp = measured.stamp()
        text = measured.with_provenance(measure(args.seconds, Path(folder)), stamp)
    print(text, end="")
    if args.write:
        measured.write(ROOT / "docs/results/performance.md", COMMAND, text)


if __name__ == "__main__":
    main()
