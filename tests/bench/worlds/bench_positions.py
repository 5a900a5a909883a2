"""How far links lag behind the movement in network namespaces, with 100 hosts. The target is 50 ms.

The lag is `fidelity.positions` in the manifest. The scenario is that of bench_netns.py. Use an idle machine.

Run by name: python -m tests.bench.worlds.bench_positions [--write]
"""

from __future__ import annotations

import sys

from tests.bench import measured
from tests.bench.worlds import bench_netns

COMMAND = "tests/bench/worlds/bench_positions.py --write"


def table(hosts: int = 100, seconds: float = 60.0) -> str:
    """The lag of one run, in Markdown."""
    found = bench_netns.run(hosts, seconds)
    lag = found["positions"]
    times = " | ".join(f"{1e3 * lag[key]:.2f}" for key in ("median", "p99", "worst"))
    return (
        "| hosts | s | radio link changes | median lag, ms | 99th percentile, ms | worst, ms | valid run |\n"
        "|---|---|---|---|---|---|---|\n"
        f"| {hosts} | {seconds:g} | {lag['samples']:,} | {times} | {'yes' if found['valid'] else 'no'} |\n"
    )


def main() -> None:
    text = f"{measured.stamp()}\n{table()}"
    print(text, end="")
    if "--write" in sys.argv[1:]:
        measured.write(measured.ROOT / "docs/results/worlds.md", COMMAND, text)


if __name__ == "__main__":
    main()
