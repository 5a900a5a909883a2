"""Compare the default node's delivery, airtime and latency with the stored results."""

import argparse
import sys
from itertools import chain, product

from tests.baseline import comparison
from tests.baseline.runs import BASELINE, SCENARIOS, SEED_SETS, read_baseline, simulate_all, write_baseline

COMMAND = "roamcast test --regression"


def main() -> int:
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__, allow_abbrev=False)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--seed-set", type=int, choices=SEED_SETS, default=1, help="the set of seeds (default: 1)")
    choice.add_argument("--write", action="store_true", help="run all sets of seeds, and store the results")
    args = parser.parse_args()
    seeds = list(chain(*SEED_SETS.values())) if args.write else SEED_SETS[args.seed_set]
    runs = list(product(SCENARIOS, seeds))
    baseline = read_baseline()
    if not args.write and (missing := [name for name, seed in runs if (name, seed) not in baseline]):
        parser.error(f"{BASELINE} has no results for {missing[0]}; store them with --write")

    print(f"regression check: simulating {len(SCENARIOS)} scenarios, seeds {seeds[0]} to {seeds[-1]} ...", flush=True)
    current = simulate_all(runs)
    if violations := list(comparison.violations(current)):
        print("regression check: failed", *violations, sep="\n  ")
        return 1
    print(comparison.table(baseline, {run: current[run] for run in runs if run in baseline}))
    if args.write:
        write_baseline(current, (criterion.key for criterion in comparison.CRITERIA))
        print(f"wrote {BASELINE}")
        return 0
    if regressions := list(comparison.regressions(baseline, current)):
        print("regression check: failed", *regressions, sep="\n  ")
        print(f"If the change is intended, `{COMMAND} --write` stores the new results.")
        return 1
    print("regression check: ok")
    return 0


if __name__ == "__main__":
    sys.exit(main())
