"""Measure and write the page "Which protocol when". Run it on an idle machine:

python -m benchmarks.which_protocol --keep DIR --write
"""

import argparse
from pathlib import Path

from benchmarks import measured
from benchmarks.which_protocol import measure, page
from benchmarks.which_protocol.design import PROTOCOLS, REAL_TIME_SEEDS, SIMULATED_SEEDS, SYSTEMS

COMMAND = "benchmarks/which_protocol/__main__.py --write"
PAGE = measured.ROOT / "docs/results/which-protocol.md"
PARTS = [*SYSTEMS, *PROTOCOLS]  # real time first, before a sweep has started Spark
GROUPS = {"netns": list(SYSTEMS), "sim": list(PROTOCOLS), "page": []}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--keep",
        type=Path,
        default=Path("studies/which-protocol"),
        metavar="DIR",
        help="folder for the runs; finished ones are reused",
    )
    parser.add_argument(
        "--only",
        nargs="+",
        choices=[*GROUPS, *PARTS],
        default=PARTS,
        help="the parts to measure; `page` measures nothing",
    )
    parser.add_argument(
        "--seeds", type=int, metavar="N", help=f"default: {SIMULATED_SEEDS} in sim, {REAL_TIME_SEEDS} in netns"
    )
    parser.add_argument("--attempts", type=int, default=3, metavar="N", help="limit for a run that stays invalid")
    parser.add_argument("-j", type=int, dest="jobs", metavar="N", help="parallel simulations")
    parser.add_argument("--write", action="store_true", help="update the documentation instead of DIR/page.md")
    args = parser.parse_args()
    args.keep.mkdir(parents=True, exist_ok=True)

    chosen = {part for name in args.only for part in GROUPS.get(name, [name])}
    for part in sorted(chosen, key=PARTS.index):
        if part in SYSTEMS:
            measure.emulate(args.keep, part, range(1, 1 + (args.seeds or REAL_TIME_SEEDS)), args.attempts)
        else:
            measure.simulate(args.keep, part, range(1, 1 + (args.seeds or SIMULATED_SEEDS)), args.jobs)

    data = {part: measure.load(args.keep, part) for part in PARTS}
    if not any(data.values()):
        parser.error(f"{args.keep} holds no results")
    if args.write:
        measured.write(PAGE, COMMAND, page.render(data, PAGE.parent))
    else:
        (args.keep / "page.md").write_text(page.render(data, args.keep), encoding="utf-8")
    print(PAGE if args.write else args.keep / "page.md")


if __name__ == "__main__":
    main()
