"""The verdicts in docs/results/location.md, from `roamcast reproduce location`.

Run by name: python -m tests.bench.papers.bench_location [--write] [--seeds N] [--keep FOLDER]
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from roamcast.emulation.reproduction.papers.location import LOCATION
from roamcast.emulation.reproduction.runner import reproduce
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE, COMMAND = ROOT / "docs/results/location.md", "tests/bench/papers/bench_location.py --write"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--keep", type=Path, default=ROOT / "reproduction" / "location", metavar="FOLDER")
    args = parser.parse_args()
    text = f"{measured.stamp(load=False)}Each point has {args.seeds} seeds.\n\n"
    outcome = reproduce(LOCATION, args.keep, seeds=args.seeds)
    if outcome.tables.missing or outcome.tables.other_code or outcome.tables.unsafe:
        sys.exit(f"{outcome.page}: some runs failed, violate safety or come from other code")
    text += "| source | claim | measured | verdict |\n|---|---|---|---|\n"
    text += "".join(f"| {' | '.join(verdict)} |\n" for verdict in outcome.verdicts)
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
