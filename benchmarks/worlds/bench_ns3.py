"""Our medium beside ns-3, in small 802.11 experiments.

    python -m benchmarks.worlds.bench_ns3 [--write]

--write puts the table into docs/results/validation.md.
"""

import argparse

from benchmarks import measured
from tests.support.medium.ns3_reference import ROWS, Row

PAGE = measured.ROOT / "docs/results/validation.md"
COMMAND = "benchmarks/worlds/bench_ns3.py --write"
HEAD = "| model | experiment | ns-3 | ours |\n|---|---|---|---|\n"


def line(row: Row) -> str:
    return f"| `{row.model}` | `{row.label}` | {row.ns3:,} {row.unit} | {row.measure():,.1f} {row.unit} |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    text = measured.with_provenance(HEAD + "".join(map(line, ROWS)), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
