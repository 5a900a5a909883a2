"""Delivery of park-30 in network namespaces and in `sim`, with the same seeds, movement and workload.

Run by name: python -m benchmarks.worlds.bench_netns_delivery [--write | --seeds N]
The namespaces run in real time: 3 seeds take 16 minutes, on a machine that does nothing else. A run that calls itself
invalid counts as such in the table. With --write the table takes its place in docs/results/worlds.md.
"""

import argparse
import json
import statistics
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from benchmarks import measured
from roamcast.cli.errors import INVALID

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/results/worlds.md"
COMMAND = "benchmarks/worlds/bench_netns_delivery.py --write"
HEAD = (
    "| park-30, seed | of the bound: netns | sim | bytes per delivery: netns | sim | 95 % latency: netns | sim "
    "| delivered twice, unpublished, unsubscribed | the netns run is valid "
    "|\n|---|---|---|---|---|---|---|---|---|"
)


def summaries(world: str, seeds: int, folder: Path) -> list[dict[str, Any]]:
    """The summary of park-30 in one world, seed by seed."""
    out = folder / world
    for seed in range(1, seeds + 1):  # sequentially, because a real-time run needs an idle machine
        done = subprocess.run(
            [
                ROOT / "roamcast",
                "run",
                ROOT / "topologies" / "park-30.toml",
                "--world",
                world,
                "--no-capture",
                "--seed",
                str(seed),
                "--out",
                out / f"s{seed}",
            ],
            stdout=subprocess.DEVNULL,
        )
        if done.returncode != INVALID:
            done.check_returncode()
    return [json.loads((out / f"s{seed}" / "summary.json").read_text()) for seed in range(1, seeds + 1)]


def line(name: object, numbers: dict[str, dict[str, float]], valid: str) -> str:
    def both(key: str, form: str, scale: float = 1) -> list[str]:
        return [form.format(scale * numbers[world][key]) for world in ("netns", "sim")]

    wrong = sum(one[key] for one in numbers.values() for key in ("twice", "unpublished", "unsubscribed"))
    cells = (
        name,
        *both("ratio_to_bound", "{:.2f} %", 100),
        *both("bytes_per_delivery", "{:.0f}"),
        *both("latency_p95", "{:.0f} ms", 1000),
        f"{wrong:.0f}",
        valid,
    )
    return f"| {' | '.join(map(str, cells))} |"


def table(seeds: int) -> str:
    with tempfile.TemporaryDirectory() as folder:
        found = {world: summaries(world, seeds, Path(folder)) for world in ("netns", "sim")}
    numbers = [{world: found[world][at]["numbers"] for world in found} for at in range(seeds)]
    valid = [not found["netns"][at]["invalid_because"] for at in range(seeds)]
    mean = {
        world: {
            key: statistics.mean(one[world][key] for one in numbers)
            for key in numbers[0][world]
            if all(isinstance(one[world][key], int | float) for one in numbers)
        }
        for world in found
    }
    rows = [line(seed, one, "yes" if good else "no") for seed, (one, good) in enumerate(zip(numbers, valid), start=1)]
    return "\n".join([*rows, line("mean", mean, f"{sum(valid)} of {seeds}")])


def main() -> None:
    parser = argparse.ArgumentParser()
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--write", action="store_true")
    which.add_argument("--seeds", type=int, default=3, help="fewer than the page has")
    args = parser.parse_args()
    stamp = measured.stamp()
    text = measured.with_provenance(f"{HEAD}\n{table(args.seeds)}\n", stamp)
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
