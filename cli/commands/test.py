"""`roamcast test`: the test suite, by pytest in the checkout, with what its tests start besides Python.

Arguments that are not ours go to pytest; its closing line is the last that is printed.
"""

from __future__ import annotations

import argparse
import os
import random
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

from roamcast.cli.arguments import integer

HELP = "run the test suite; other arguments go to pytest"
ROOT = Path(__file__).resolve().parents[2]
PROCESSES = 3  # on two processors: much of the suite waits, in real time
PROGRAMS = {  # what tests start besides Python (their marker `needs`), and Debian's package of it
    "chromium": "chromium",
    "chromedriver": "chromium-driver",
    "tshark": "tshark",
    "ip": "iproute2",
    "babeld": "babeld",
    "iperf3": "iperf3",
}
WIFI_PROGRAMS = {"ip": "iproute2", "iw": "iw"}  # the same for --wifi
# What --fast runs: no Spark, no real time, no program besides Python, no search for random examples, and not these
# files, which take seconds each.
FAST = ("tests/test_references.py", "tests/topologies", "tests/mobility", "tests/node", "tests/emulation")
FAST_WITHOUT = (
    *(
        f"tests/node/test_{name}.py"
        for name in ("floods", "maodv_histories", "oracle", "programs", "recovery_bad_input", "recovery_histories")
    ),
    "tests/topologies/test_hostile_scenarios.py",
)
FAST_MARKERS = "not slow and not hwsim and not wifi and not real_time and not needs and not hypothesis"
ADMINISTRATION = ("/usr/sbin", "/sbin")  # where Debian has babeld, and where a user's PATH does not look


class Arguments(argparse.Namespace):
    fast: bool
    slow: bool
    wifi: bool
    hwsim: bool
    mutants: bool
    sample: int | None
    seed: int | None
    others: list[str]  # what is pytest's


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.usage = (
        "roamcast test [--fast | --slow | --wifi | --hwsim] [--seed N] [PYTEST ARGUMENTS]\n"
        "       roamcast test --mutants [--sample N] [--seed N] [ROOM ...]"
    )
    which = parser.add_mutually_exclusive_group()
    which.add_argument(
        "--fast",
        action="store_true",
        help="run only the pre-commit tests, in a minute or two; give a path to run fewer",
    )
    which.add_argument("--slow", action="store_true", help="also run the long sweeps (marker slow)")
    which.add_argument(
        "--wifi",
        action="store_true",
        help="run only the real 802.11 tests, in virtual time; builds the guest kernel if needed (marker wifi)",
    )
    which.add_argument(
        "--hwsim",
        action="store_true",
        help="run only the 802.11 test of the QEMU guest; builds that guest if needed (marker hwsim)",
    )
    which.add_argument(
        "--mutants",
        action="store_true",
        help="mutation testing: apply small changes to a copy of the node, one at a time, and run the tests for that "
        "room until one fails; exit code 1 if more than 5 %% survive",
    )
    parser.add_argument(
        "--sample",
        type=integer(1, 10000),
        metavar="N",
        help="with --mutants: use N random operator mutations, chosen by the seed, instead of the named ones",
    )
    parser.add_argument(
        "--seed",
        type=integer(0, 2**32 - 1),
        metavar="N",
        help="seed for the test order and the examples (default: a new one)",
    )


def run(args: Arguments) -> int:
    """Becomes pytest; returns only when it cannot start. The exit code is pytest's."""
    from roamcast.cli.errors import UserError

    if not (ROOT / "tests").is_dir():
        raise UserError(f"{ROOT} has no tests folder; run this in a checkout of the source")
    if args.sample is not None and not args.mutants:
        raise UserError("--sample draws mutants; give --mutants too")
    # Tests start hundreds of Pythons. Without bytecode each of them would compile all that it imports, for seconds.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    if args.mutants:
        os.chdir(ROOT)
        drawn = [] if args.sample is None else ["--sample", str(args.sample)]
        seeded = [] if args.seed is None else ["--seed", str(args.seed)]
        os.execv(sys.executable, [sys.executable, "-m", "tests.mutants", *drawn, *seeded, *args.others])
    os.environ["PATH"] = os.pathsep.join([os.environ.get("PATH", os.defpath), *ADMINISTRATION])
    if args.wifi or args.hwsim:
        _guest("uml" if args.wifi else "qemu")
    elif not args.fast:
        _programs(PROGRAMS)
    seed = random.SystemRandom().randrange(2**32) if args.seed is None else args.seed
    command = [sys.executable, "-m", "pytest", f"--randomly-seed={seed}", f"--hypothesis-seed={seed}", "-rfE"]
    if not any(argument.startswith(("-n", "--numprocesses", "--pdb")) for argument in args.others):
        # each takes a stretch of the order, in which the tests of a file, that share runs, stand together
        command += ["--dist", "worksteal", "-n", "0" if args.hwsim else str(min(PROCESSES, 1 + (os.cpu_count() or 1)))]
    if args.fast:
        command += fast(args.others)
    if args.slow:
        command += ["-m", "not hwsim and not wifi"]
    if args.wifi or args.hwsim:
        command += ["-m", "wifi" if args.wifi else "hwsim", "-o", "testpaths=tests/hwsim"]
    print(
        f"roamcast test: seed {seed}; `roamcast test --seed {seed}` repeats this order and these examples", flush=True
    )
    os.chdir(ROOT)
    os.execv(sys.executable, [*command, *args.others])


def fast(others: Sequence[str]) -> list[str]:
    """pytest's arguments for --fast; the paths are ours unless `others` has some."""
    paths = [] if any((ROOT / other.partition("::")[0]).exists() for other in others) else FAST
    return ["-m", FAST_MARKERS, *(f"--ignore={path}" for path in FAST_WITHOUT), *paths]


def _guest(kind: str) -> None:
    """Build that kind of guest if needed, and make the tests use it. Raises UserError."""
    from roamcast.cli.commands import guest
    from roamcast.emulation.guest import cache

    if kind == "uml":
        _programs(WIFI_PROGRAMS)
    guest.build(kind)
    os.environ[cache.CHOICE] = kind


def _programs(wanted: dict[str, str]) -> None:
    """Get the programs that tests start; as an ordinary user, say what to type instead."""
    from roamcast.cli.bootstrap import debian

    missing = {program: package for program, package in wanted.items() if shutil.which(program) is None}
    if not missing:
        return
    packages = sorted(set(missing.values()))
    if debian.present() and os.geteuid() == 0:
        print(f"roamcast test: installing {' '.join(packages)}, which tests start", file=sys.stderr, flush=True)
        try:
            debian.install(packages)
            return
        except debian.Unavailable as error:
            reason = f"{error}; "
    else:
        reason = ""
    print(
        f"roamcast test: {reason}the tests that need {', '.join(missing)} are skipped; to run them too, "
        f"as root: apt-get install {' '.join(packages)}",
        file=sys.stderr,
        flush=True,
    )
