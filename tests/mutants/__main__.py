"""Draw a sample of mutants, run the tests of each mutated module, and print the survivors as diffs."""

import argparse
import gc
import multiprocessing
import os
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from importlib import import_module
from pathlib import Path

from tests.mutants.operators import sample
from tests.mutants.runner import BrokenTest, enter_copy, failing_test
from tests.mutants.selection import select_tests

DEFAULT_PATHS = (
    "node/core/link",
    "node/layers/carry",
    "node/strategies/mesh",
    "extensions/papers/fixed_tree",
    "node/tree",
    "node/reconcile",
    "node/core/roaming",
    "node/repair",
    "node/handoff",
    "node/client",
    "node/core/broker.py",
    "node/core/routing_core.py",
    "analysis/delivery",
)
PRELOADED = ("numpy", "pandas", "pydantic", "scipy.spatial", "trio")  # imported once instead of for each mutant


def checkout_path(text: str) -> Path:
    """Return the path relative to the checkout, so that it also names the file in a copy."""
    path = Path(text).resolve()
    if not path.exists() or not path.is_relative_to(Path.cwd()):
        raise argparse.ArgumentTypeError(f"{text} is not a file or folder of this checkout")
    return path.relative_to(Path.cwd())


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="roamcast test --mutants", description=__doc__)
    parser.add_argument("paths", nargs="*", type=checkout_path, help="source files and folders to mutate")
    parser.add_argument("--count", type=int, default=60, help="size of the sample")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--only", type=int, nargs="+", metavar="NUMBER", help="run only these mutants of the sample")
    parser.add_argument("--tests", type=checkout_path, nargs="+", default=[], help="more test files and folders")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="number of processes")
    return parser.parse_args()


def main() -> int:
    args = parse_arguments()
    drawn = sample(args.paths or map(Path, DEFAULT_PATHS), args.count, args.seed)
    mutants = {number: mutant for number, mutant in enumerate(drawn, 1) if not args.only or number in args.only}
    tests = [select_tests(mutant.file, args.tests) for mutant in mutants.values()]
    for library in PRELOADED:
        import_module(library)
    gc.freeze()  # keeps the forks from copying the libraries' memory

    caught = 0
    with (
        tempfile.TemporaryDirectory(prefix="roamcast-mutants-") as folder,
        ProcessPoolExecutor(args.jobs, multiprocessing.get_context("fork"), enter_copy, (folder,)) as pool,
    ):
        try:
            for (number, mutant), test in zip(mutants.items(), pool.map(failing_test, mutants.values(), tests)):
                caught += test is not None
                outcome = f"caught by {test}" if test else f"survived\n{mutant.diff()}"
                print(f"{number}. {mutant} {outcome}", flush=True)
        except BrokenTest as error:
            print(f"roamcast test: {error}", file=sys.stderr)
            return 2
    used = os.times()
    print(f"caught {caught} of {len(mutants)} mutants in {used.children_user + used.children_system:.0f} CPU seconds")
    return 0


if __name__ == "__main__":
    sys.exit(main())
