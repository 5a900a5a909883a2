"""The tables in docs/results/mesh.md, from `roamcast reproduce mesh`.

Run by name: python -m tests.bench.papers.bench_mesh [--write] [--seeds N] [--keep FOLDER]
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from roamcast.emulation.reproduction.papers.mesh import CHARTS, FIGURES, MESH, SPEEDS
from roamcast.emulation.reproduction.runner import reproduce
from roamcast.emulation.reproduction.verdicts import format_point
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE, COMMAND = ROOT / "docs/results/mesh.md", "tests/bench/papers/bench_mesh.py --write"


def table(*rows) -> str:
    return "".join(f"| {' | '.join(map(str, row))} |\n" for row in (rows[0], ["---"] * len(rows[0]), *rows[1:]))


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--seeds", type=int, default=30)
    parser.add_argument("--keep", type=Path, default=ROOT / "reproduction" / "mesh", metavar="FOLDER")
    args = parser.parse_args()
    parts = [f"{measured.stamp(load=False)}Each point has {args.seeds} seeds.\n"]
    outcome = reproduce(MESH, args.keep, seeds=args.seeds)
    if outcome.tables.missing or outcome.tables.other_code:
        sys.exit(f"{outcome.page}: some runs failed or come from other code")
    parts.append(table(("source", "claim", "measured", "verdict"), *outcome.verdicts))
    for quantity, digits in (("delivered", 1), ("transmissions", 0), ("airtime", 2)):
        rows = [
            [f"`{name}`", *(format_point(outcome.tables.at(f"{figure}-{quantity}", name, x), digits) for x in SPEEDS)]
            for figure, curves in FIGURES.items()
            for name, *_ in curves
        ]
        parts += ["**{}**: {}\n".format(*CHARTS[quantity]), table(("speed (m/s)", *SPEEDS), *rows)]
    print(text := "\n".join(parts))
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
