"""The campaign: hostile datagrams at whole brokers, over all configurations, with and without the key.

Run by name: python tests/bench/bench_campaign.py FILE [--datagrams N] [--cores N] [--write]
Each round (tests/node/campaign.py) is appended to FILE when it ends, so the same command resumes. Exit code 1 if a
round failed. With --write the table goes into docs/security.md.
"""

from __future__ import annotations

import argparse
import json
import multiprocessing
import sys
import time
import traceback
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import measured  # noqa: E402
from tests.node import campaign  # noqa: E402

PAGE, COMMAND = measured.ROOT / "docs" / "security.md", "tests/bench/bench_campaign.py FILE --write"
SECONDS = 10.0  # of attack in a round
Row = dict[str, Any]


def play(number: int) -> Row:
    seed, keyed, began = number // 2, bool(number % 2), time.process_time()
    try:
        row = campaign.play(seed, keyed, SECONDS)._asdict()
    except Exception:  # what the campaign looks for
        row = {"seed": seed, "keyed": keyed, "crash": traceback.format_exc()}
    return row | {"number": number, "seconds": time.process_time() - began}


def failed(row: Row) -> bool:
    return "crash" in row or not row["whole"] or row["untouched"] is False


def table(rows: list[Row]) -> str:
    lines = [
        "| key | rounds | configurations | hostile datagrams | crashes | not whole after 60 s | records changed "
        "| most memory kept by five brokers | processor time |",
        "|---|---|---|---|---|---|---|---|---|",
    ]
    for keyed in (False, True):
        own = [row for row in rows if row["keyed"] == keyed]
        ended = [row for row in own if "crash" not in row]
        cells = (
            "with" if keyed else "without",
            len(own),
            len({str(sorted(row["chosen"].items())) for row in ended}),
            f"{sum(row['datagrams'] for row in ended):,}",
            len(own) - len(ended),
            sum(not row["whole"] for row in ended),
            sum(not row["untouched"] for row in ended) if keyed else "-",
            f"{max((row['kept'] for row in ended), default=0) / 1e6:.1f} MB",
            f"{sum(row['seconds'] for row in own):,.0f} s",
        )
        lines.append(f"| {' | '.join(map(str, cells))} |")
    return "\n".join(lines) + "\n"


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
    todo = sorted(set(range(round(args.datagrams / SECONDS / campaign.RATE))) - {row["number"] for row in rows})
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
