"""The tables and figures of "Protocols over radio" in docs/results/mobile.md, from `roamcast reproduce mobile`.

Run by name: python -m tests.bench.papers.bench_mobile [--write] [--seeds N] [--keep FOLDER]
Thirty seeds take one to three processor hours. A second start does only the runs that the folder lacks.
"""

from __future__ import annotations

import argparse
import shutil
import sys
from pathlib import Path

from roamcast.emulation.reproduction.papers.mobile import MOBILE
from roamcast.emulation.reproduction.points import Tables
from roamcast.emulation.reproduction.runner import reproduce
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE, COMMAND = ROOT / "docs/results/mobile.md", "tests/bench/papers/bench_mobile.py --write"
FIGURES = ROOT / "docs/results/figures" / "mobile"
SHOWN = {  # quantity -> its digits, and the figures that the page has a table of
    "delivery": (1, ("hosts", "speed")),
    "price": (0, ("hosts", "speed", "rate", "interest")),
    "airtime": (2, ("hosts", "speed", "rate", "interest")),
    "saved": (1, ("hosts", "speed", "rate")),
    "gain": (0, ("hosts", "speed")),
    "misrouted": (1, ("speed",)),
    "involved": (0, ("hosts",)),
}


def table(tables: Tables, name: str, digits: int) -> str:
    """A panel as Markdown: means with half their 95 % intervals, and its figure if the page has one."""
    (panel,) = (panel for panel in MOBILE.panels if panel.name == name)
    rows = [[panel.xlabel, *map(str, panel.sweep[1])], ["---"] * (1 + len(panel.sweep[1]))]
    for series in panel.series:
        points = [tables.points[name, series.name, x] for x in panel.sweep[1]]
        rows.append([f"`{series.name}`", *(f"{p.mean:.{digits}f} ± {p.high - p.mean:.{digits}f}" for p in points)])
    figure = f"\n![{panel.title}](figures/mobile/{name}.svg)\n" if (FIGURES / f"{name}.svg").exists() else ""
    return f"**{panel.title}**: {panel.ylabel}\n\n" + "".join(f"| {' | '.join(row)} |\n" for row in rows) + figure


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--seeds", type=int, default=30)
    parser.add_argument("--keep", type=Path, default=ROOT / "reproduction" / "mobile", metavar="FOLDER")
    args = parser.parse_args()
    parts = [f"{measured.stamp(load=False)}Each point has {args.seeds} seeds.\n"]
    outcome = reproduce(MOBILE, args.keep, seeds=args.seeds)
    if outcome.tables.missing or outcome.tables.other_code:
        sys.exit(f"{outcome.page}: some runs failed or come from other code")
    for quantity, (digits, figures) in SHOWN.items():
        parts += [table(outcome.tables, f"{figure}-{quantity}", digits) for figure in figures]
    verdicts = "".join(f"| {' | '.join(one)} |\n" for one in outcome.verdicts)
    text = "\n".join([*parts, f"| source | claim | measured | verdict |\n|---|---|---|---|\n{verdicts}"])
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)
        for figure in FIGURES.iterdir():
            shutil.copyfile(args.keep / f"figure-{figure.name}", figure)


if __name__ == "__main__":
    main()
