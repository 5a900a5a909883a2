"""The fuzz campaign: hostile datagrams against whole networks with random settings.

Run by name: python -m benchmarks.security.bench_fuzzing [--datagrams N] [--first-seed N] [--cores N]
Half of the datagrams go to networks without a key; an outsider and a key holder each send a quarter. The exit code is 1
if a round fails.
"""

import argparse
import gc
import math
import multiprocessing
import sys
import time
import traceback
from typing import NamedTuple

from tests.node.security import fuzzer

DATAGRAMS_PER_ROUND = 50_000
SCHEDULE = ("no key", "outsider", "no key", "key holder")
DURATIONS = (5.0, 10.0, 25.0)  # s of virtual time
HEADER = (
    "| attacker | rounds | datagrams | accepted | failed rounds | largest growth, MB | datagrams per CPU second |\n"
    "|---|---|---|---|---|---|---|\n"
)


class Round(NamedTuple):
    role: str
    result: fuzzer.Result
    cpu_seconds: float


def run(seed: int) -> Round:
    role = SCHEDULE[seed % len(SCHEDULE)]
    start = time.process_time()
    try:
        result = fuzzer.run_round(seed, role, DATAGRAMS_PER_ROUND, DURATIONS[seed % len(DURATIONS)])
    except Exception:  # a crash is a finding, and the other rounds go on
        result = fuzzer.Result(0, 0, 0, [traceback.format_exc()])
    print(f"seed {seed}, {role}: {'; '.join(result.violations) or 'ok'}", file=sys.stderr)
    return Round(role, result, time.process_time() - start)


def table_row(rounds: list[Round]) -> str:
    roles, results, cpu_seconds = zip(*rounds)
    datagrams, accepted, growth, violations = zip(*results)
    return (
        f"| {roles[0]} | {len(rounds)} | {sum(datagrams):,} | {sum(accepted):,} | {sum(map(bool, violations))} "
        f"| {max(growth) / 1e6:.1f} | {sum(datagrams) / sum(cpu_seconds):,.0f} |\n"
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--datagrams", type=float, default=5e6)
    parser.add_argument("--first-seed", type=int, default=0, help="with --datagrams 1, repeat the round of this seed")
    parser.add_argument("--cores", type=int, default=2)
    args = parser.parse_args()
    seeds = range(args.first_seed, args.first_seed + math.ceil(args.datagrams / DATAGRAMS_PER_ROUND))
    gc.freeze()  # each memory measurement collects garbage
    fork = multiprocessing.get_context("fork")  # so that the workers inherit that
    with fork.Pool(args.cores, maxtasksperchild=1) as pool:  # a new process starts with empty caches
        rounds = pool.map(run, seeds, chunksize=1)
    by_role = ([entry for entry in rounds if entry.role == role] for role in fuzzer.ROLES)
    rows = [table_row(group) for group in by_role if group]
    print(HEADER + "".join(rows), end="")
    return int(any(entry.result.violations for entry in rounds))


if __name__ == "__main__":
    sys.exit(main())
