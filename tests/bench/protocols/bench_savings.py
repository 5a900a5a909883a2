"""The savings that `roamcast check` estimates, beside those of runs in `sim` with and without filtering.

Run by name: python -m tests.bench.protocols.bench_savings [--write]
"""

from __future__ import annotations

import argparse
import time
from collections import Counter
from pathlib import Path

from roamcast import topologies
from roamcast.emulation.observe import observe
from roamcast.emulation.studies.savings import Estimate, estimate
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/results/self-stabilizing.md"
COMMAND = "tests/bench/protocols/bench_savings.py --write"
CASES = (("park-12", "subscription"), ("park-12", "leased"), ("park-30", "subscription"))


def simulated(scenario: topologies.Scenario) -> tuple[float, float]:
    """Events and filters that cross a link per second of the measured window."""
    (low, high) = scenario.run.window
    counts = Counter()

    def count(at: float, node: int, kind: str, fields: dict) -> None:
        if low < at <= high and kind == "forwarded":
            counts["events"] += len(fields["to"])
        elif low < at <= high and kind == "traffic":
            counts["control"] += sum(one["filters"] for one in fields["sent"] if one["type"] in ("SUB", "UNSUB"))

    observe(scenario, count)
    return counts["events"] / (high - low), counts["control"] / (high - low)


def row(name: str, strategy: str) -> str:
    path = ROOT / "topologies" / f"{name}.toml"
    scenario, unfiltered = (topologies.load(path, {"node.strategy": one}) for one in (strategy, "event"))
    began = time.process_time()
    estimated = estimate(scenario)
    took = time.process_time() - began
    run = Estimate(simulated(unfiltered)[0], *simulated(scenario))
    cells = " | ".join(
        f"{one:.1f} ({other:.1f})" for one, other in zip((*estimated, estimated.saved), (*run, run.saved))
    )
    return f"| `{name}`, `{strategy}` | {cells} | {took:.2f} s |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    text = (
        f"{measured.stamp()}\n| estimate (run) | unfiltered events/s | events/s | subscription messages/s | saved, % | "
        f"the estimate takes |\n{'|---' * 6}|\n" + "".join(row(*case) for case in CASES)
    )
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
