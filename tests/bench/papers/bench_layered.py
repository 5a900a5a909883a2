"""Writes the verdicts in docs/results/layered.md, and the radio table in docs/results/exchange.md.

Run by name: python -m tests.bench.papers.bench_layered [--write] [--seeds N] [--keep FOLDER]
A second start does only the overlay runs that the folder lacks.
"""

from __future__ import annotations

import argparse
import shutil
import sys
import tomllib
from pathlib import Path

from roamcast import topologies
from roamcast.cli.progress import for_runs
from roamcast.emulation.reproduction.papers.layered import LAYERED
from roamcast.emulation.reproduction.points import mean
from roamcast.emulation.reproduction.runner import reproduce
from roamcast.emulation.reproduction.verdicts import format_point
from roamcast.emulation.studies.backends import measure_scenario
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
DOCS, COMMAND = ROOT / "docs/results", "tests/bench/papers/bench_layered.py --write"
FIGURES, SHOWN = "figures/layered", ("healing", "delay")
NODES = {
    "the default": {},
    "the default with `replay_window = 0`": {"replay_window": 0},
    "colored, as above": {"tree": "colored", "strategy": "colored", "diameter": 11, "refresh": 3, "lease": 10},
}
COLUMNS = {  # heading -> the metric, its factor, its digits
    "delivered, % of what was reachable": ("ratio_to_bound", 100, 1),
    "tree links lost": ("losses", 1, 1),
    "bytes per host and second": ("bytes_per_host_second", 1, 0),
}


def over_radio(seeds: int) -> str:
    """A table with a row for each of NODES."""
    park = tomllib.loads((ROOT / "topologies" / "park-12.toml").read_text())
    lines = [f"| tree and routing | {' | '.join(COLUMNS)} |", "|---" * (len(COLUMNS) + 1) + "|"]
    for name, node in NODES.items():
        scenarios = [park | {"node": node, "run": park["run"] | {"seed": seed}} for seed in range(1, seeds + 1)]
        runs = [measure_scenario(topologies.build(scenario))["numbers"] for scenario in scenarios]
        cells = [
            format_point(mean([factor * run[key] for run in runs]), digits) for key, factor, digits in COLUMNS.values()
        ]
        lines.append(f"| {name} | {' | '.join(cells)} |")
    return f"`topologies/park-12.toml`, {seeds} seeds, with 95% intervals.\n\n" + "\n".join(lines) + "\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--seeds", type=int, default=8)
    parser.add_argument("--keep", type=Path, default=ROOT / "reproduction" / "layered", metavar="FOLDER")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    with for_runs(sys.stderr) as report:
        outcome = reproduce(LAYERED, args.keep, seeds=args.seeds, report=report)
    tables = outcome.tables
    if tables.missing or tables.other_code:
        sys.exit(f"{outcome.page}: some runs failed or come from other code")
    verdicts = (
        f"{stamp}Each point has {args.seeds} seeds. The {tables.runs:,} runs took {tables.seconds:,.0f} s of processor "
        "time.\n\n"
        + "".join(f"![Figure {name}]({FIGURES}/{name}.svg)\n" for name in SHOWN)
        + "\n| claim | ours | verdict |\n|---|---|---|\n"
        + "".join(f"| {' | '.join(one[1:])} |\n" for one in outcome.verdicts)
    )
    radio = stamp + over_radio(args.seeds)
    print(verdicts, radio, sep="\n")
    if args.write:
        (DOCS / FIGURES).mkdir(exist_ok=True)
        for name in SHOWN:
            shutil.copyfile(args.keep / f"figure-{name}.svg", DOCS / FIGURES / f"{name}.svg")
        measured.write(DOCS / "layered.md", COMMAND, verdicts)
        measured.write(DOCS / "exchange.md", COMMAND, radio)


if __name__ == "__main__":
    main()
