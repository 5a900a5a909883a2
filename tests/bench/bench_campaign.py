"""The campaign: hostile datagrams at whole brokers and devices, over all configurations, with and without the key.

Run by name: python -m tests.bench.bench_campaign FILE [--datagrams N] [--cores N] [--write]
Each round (tests/node/campaign.py) is appended to FILE when it ends, so the same command resumes. Exit code 1 if a
round failed. With --write the table goes into docs/security.md.
"""

from __future__ import annotations

import argparse
import gc
import json
import math
import multiprocessing
import sys
import time
import traceback
from itertools import accumulate, count
from pathlib import Path
from typing import Any

from tests.bench import measured
from tests.node import campaign

PAGE, COMMAND = measured.ROOT / "docs" / "security.md", "tests/bench/bench_campaign.py FILE --write"
ATTACKS = ((40.0, 5000), (100.0, 2000), (20.0, 10000), (10.0, 20000))  # s, and datagrams a second: 200,000 each
LONG, EVERY = (200.0, 5000), 50  # one seed in so many has a million, to show slow growth
MOST_KEPT = 32e6  # bytes that all hosts of a round may gain
Row = dict[str, Any]


def attack(number: int) -> tuple[float, int]:
    """Two rounds share a seed: the even one has no key, the odd one has."""
    seed = number // 2
    return LONG if seed % EVERY == EVERY - 1 else ATTACKS[seed % len(ATTACKS)]


def rounds(datagrams: float) -> range:
    """The rounds that send at least so many."""
    sums = accumulate(math.prod(attack(number)) for number in count())
    return range(next(number for number, sent in enumerate(sums, 1) if sent >= datagrams))


def play(number: int) -> Row:
    seed, keyed, began = number // 2, bool(number % 2), time.process_time()
    try:
        row = campaign.play(seed, keyed, *attack(number))._asdict()
    except Exception:  # what the campaign looks for
        row = {"seed": seed, "keyed": keyed, "crash": traceback.format_exc()}
    return row | {"number": number, "seconds": time.process_time() - began}


def failed(row: Row) -> bool:
    return "crash" in row or bool(row["missing"]) or row["untouched"] is False or max(row["kept"]) > MOST_KEPT


def _memory(rows: list[Row]) -> str:
    return " → ".join(f"{max(row['kept'][at] for row in rows) / 1e6:.1f}" for at in range(3)) + " MB" if rows else "-"


def _column(rows: list[Row], keyed: bool) -> dict[str, object]:
    ended = [row for row in rows if "crash" not in row]
    long = [row for row in ended if attack(row["number"]) == LONG]
    return {
        "rounds (with devices)": f"{len(rows)} ({sum(row['hosts'] > campaign.NODES for row in ended)})",
        "different configurations": len({str(sorted(row["chosen"].items())) for row in ended}),
        "hostile datagrams": f"{sum(row['datagrams'] for row in ended):,}",
        "of them past the checks of tag, source and counter": f"{sum(row['accepted'] for row in ended):,}",
        "crashes": len(rows) - len(ended),
        "rounds not whole after 60 s": sum(bool(row["missing"]) for row in ended),
        "rounds with changed records": sum(not row["untouched"] for row in ended) if keyed else "-",
        "most memory gained: halfway → end of attack → healed": _memory([row for row in ended if row not in long]),
        f"the same in rounds of a million ({len(long)} each)": _memory(long),
        "processor time": f"{sum(row['seconds'] for row in rows) / 60:,.0f} min",
    }


def table(rows: list[Row]) -> str:
    without, keyed = (_column([row for row in rows if row["keyed"] == keyed], keyed) for keyed in (False, True))
    lines = [f"| {name} | {one} | {other} |" for (name, one), other in zip(without.items(), keyed.values())]
    return "\n".join(["| | without a key | with a key |", "|---|---|---|", *lines, ""])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", type=Path)
    parser.add_argument("--datagrams", type=float, default=1e8)
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    lines = args.file.read_text().split("\n")[:-1] if args.file.exists() else []  # without a torn last line
    rows = [json.loads(line) for line in lines]
    if any(row["commit"] != stamp.split()[4] for row in rows):
        parser.error(f"{args.file} has rounds of another commit; give a new file")
    todo = sorted(set(rounds(args.datagrams)) - {row["number"] for row in rows})
    gc.freeze()  # a round collects garbage to measure its memory
    with args.file.open("a", buffering=1) as file, multiprocessing.Pool(args.cores, maxtasksperchild=1) as pool:
        file.truncate(sum(len(line) + 1 for line in lines))
        for left, row in zip(range(len(todo) - 1, -1, -1), pool.imap_unordered(play, todo), strict=True):
            rows.append(row | {"commit": stamp.split()[4]})
            file.write(json.dumps(rows[-1]) + "\n")
            hours = left * sum(one["seconds"] for one in rows) / len(rows) / args.cores / 3600
            print(f"FAILED: {row}" if failed(row) else f"{left} rounds left, about {hours:.1f} h", flush=True)
    print(text := f"{stamp}\n{table(rows)}")
    if args.write:
        measured.write(PAGE, COMMAND, text)
    return int(any(map(failed, rows)))


if __name__ == "__main__":
    sys.exit(main())
