"""Inject each loss cause in isolation, and measure the share of losses that the analysis classifies correctly.

Run by name: python -m tests.bench.protocols.bench_causes [--write] [--world netns] [--seeds N] [INJECTION ...]
The default is all injections in sim; tests/analysis/support/injections.py defines the right answers.
--write puts the world's table into docs/results/losses.md. netns runs in real time, up to a minute and a half for each
injection and seed.
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path

import pytest

from tests.analysis.support.injected_runs import TIMES, is_identified, run_injection
from tests.analysis.support.injections import INJECTIONS
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/results/losses.md"
COMMAND = "tests/bench/protocols/bench_causes.py --write"
HEAD = "| injection | cause | losses | named rightly |\n|---|---|---|---|"


def line(name: str, world: str, seeds: int) -> str:
    right = losses = 0
    for seed in range(1, seeds + 1):
        with tempfile.TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
            found = run_injection(INJECTIONS[name], Path(folder) / "run", patch, TIMES, seed, world)
        right = right + int(is_identified(INJECTIONS[name], found).sum())
        losses = losses + len(found)
    return (
        f"| {name} | `{INJECTIONS[name].reason}` | {losses} | {100 * right / losses:.1f} % |"
        if losses
        else f"| {name} | `{INJECTIONS[name].reason}` | 0 | |"
    )


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--world", default="sim")
    parser.add_argument("--seeds", type=int, default=2)
    parser.add_argument("names", nargs="*", default=[])
    args = parser.parse_args()
    names = args.names or [name for name, one in INJECTIONS.items() if one.real or args.world == "sim"]
    lines = [measured.stamp(load=args.world != "sim"), HEAD]
    for name in names:
        lines.append(line(name, args.world, args.seeds))
        print(lines[-1], flush=True)
    if args.write:
        command = COMMAND if args.world == "sim" else f"{COMMAND} --world {args.world} --seeds {args.seeds}"
        measured.write(PAGE, command, "\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
