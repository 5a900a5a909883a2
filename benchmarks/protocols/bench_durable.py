"""The cost of durability: a real node's publishing rate, and the airtime of park-30.

Run by name: python -m benchmarks.protocols.bench_durable [--write]
--write puts the tables into docs/concepts/guarantees.md. Set TMPDIR to a folder on the disk that you want to measure.
"""

import argparse
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from benchmarks import measured
from roamcast import Client, topologies
from roamcast.experiments.studies.backends import measure_scenario
from tests.node.support.host.loopback_node import Node

PAGE = measured.ROOT / "docs" / "concepts" / "guarantees.md"
COMMAND = "benchmarks/protocols/bench_durable.py --write"
EVENTS = 4000  # Events per row, enough for many of SQLite's checkpoints.
PUBLISHERS = {"one program": (1, True), "eight programs": (8, True), "one program, `synced=False`": (1, False)}
SEEDS = range(11, 16)


def publish(node: Node, programs: int, synced: bool) -> float:
    """Return the events per second."""

    def run_program(number: int) -> None:
        with Client(node.socket) as client:
            for _ in range(EVENTS // programs):
                client.publish({"topic": f"sensors/{number}/temp"}, bytes(100), synced)

    began = time.monotonic()
    with ThreadPoolExecutor(programs) as pool:
        list(pool.map(run_program, range(programs)))
    return EVENTS / (time.monotonic() - began)


def disk_table() -> str:
    text = "| publishing 100 bytes | events per second |\n|---|---|\n"
    with tempfile.TemporaryDirectory() as folder:
        node = Node(Path(folder))
        node.start(records=False)
        try:
            node.ready()
            for label, options in PUBLISHERS.items():
                text += f"| {label} | {publish(node, *options):,.0f} |\n"
        finally:
            node.end()
    return text


def airtime_table() -> str:
    text = f"| park-30, {len(SEEDS)} seeds | airtime | delivered, of the bound | 95 % latency |\n|---|---|---|---|\n"
    for label, catch_up in (("ordinary", False), ("all durable", True)):
        settings = [{"workload.catch_up": catch_up, "run.seed": seed} for seed in SEEDS]
        scenarios = [topologies.load(measured.ROOT / "topologies" / "park-30.toml", one) for one in settings]
        runs = [measure_scenario(scenario)["numbers"] for scenario in scenarios]
        airtime, ratio, latency = (
            statistics.mean(run[metric] for run in runs)
            for metric in ("airtime_share", "ratio_to_bound", "latency_p95")
        )
        text += f"| {label} | {100 * airtime:.2f} % | {100 * ratio:.1f} % | {1000 * latency:.0f} ms |\n"
    return text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp()
    text = measured.with_provenance(f"{disk_table()}\n{airtime_table()}", stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
