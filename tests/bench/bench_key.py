"""What the group key costs in `sim`: park-30 without and with it, as it is and with fast hosts.

Run by name: python tests/bench/bench_key.py [--write]
--write puts the table into docs/security.md. Time is virtual, so the machine's load changes nothing. It takes about two
processor minutes.
"""

from __future__ import annotations

import argparse
import statistics
import sys
import tomllib
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from emulation.studies import simulators  # noqa: E402
from tests.bench import measured  # noqa: E402

PAGE, COMMAND = ROOT / "docs" / "security.md", "tests/bench/bench_key.py --write"
SEEDS = (1, 2, 3)
ROWS: dict[str, dict[str, object]] = {
    "park-30": {},
    "at 5 to 15 m/s, 90 s": {"mobility.speed": [5, 15], "mobility.pause": [0, 0], "run.duration": 90},
}
HEAD = (
    "| scenario | seeds | bytes per host and second | more bytes, by seed | delivered, of the bound "
    "| change by seed, points | 95 % latency, ms |\n|---|---|---|---|---|---|---|"
)
BYTES = "paid_bytes_per_host_second"


def numbers(changes: dict[str, object]) -> dict[str, Any]:
    """Of one run of park-30 with these changes."""
    tables = tomllib.loads((ROOT / "topologies" / "park-30.toml").read_text())
    given = {f"{name}.{key}": value for name, table in tables.items() for key, value in table.items()}
    result = simulators.done(given | {"run.capture": False} | changes)
    if "failed" in result:
        sys.exit(str(result["failed"]))
    if wrong := [key for key in ("twice", "unpublished", "unsubscribed") if result["numbers"][key]]:
        sys.exit(f"events were delivered {wrong[0]}")
    return result["numbers"]


def line(name: str) -> str:
    off, on = (
        [numbers(ROWS[name] | {"run.seed": seed} | key) for seed in SEEDS] for key in ({}, {"node.secret": "emulated"})
    )

    def both(key: str, form: str, scale: float = 1) -> str:
        return " → ".join(format(scale * statistics.mean(one[key] for one in runs), form) for runs in (off, on))

    cells = (
        name,
        len(SEEDS),
        both(BYTES, ",.0f"),
        ", ".join(f"{100 * (new[BYTES] / old[BYTES] - 1):.1f}" for old, new in zip(off, on)) + " %",
        both("ratio_to_bound", ".2f", 100) + " %",
        ", ".join(f"{100 * (new['ratio_to_bound'] - old['ratio_to_bound']):+.2f}" for old, new in zip(off, on)),
        both("latency_p95", ",.0f", 1000),
    )
    return f"| {' | '.join(map(str, cells))} |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    text = f"{measured.stamp(load=False)}\n{HEAD}\n" + "".join(map(line, ROWS))
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
