"""`roamcast test`: runs a tier of the checkout's test suite (CONTRIBUTING.md)."""

import argparse
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
from contextlib import nullcontext
from pathlib import Path
from typing import NamedTuple

from roamcast.cli.arguments import integer
from roamcast.cli.bootstrap import extras
from roamcast.cli.commands import guest
from roamcast.cli.errors import UserError

HELP = "run the test suite; other arguments go to pytest"
ROOT = Path(__file__).resolve().parents[2]
MAX_WORKERS = 3  # one more than two cores, because real-time tests mostly wait
DEBIAN_PACKAGES = {
    "brctl": "bridge-utils",
    "chromedriver": "chromium-driver",
    "ip": "iproute2",
    "nft": "nftables",
    "setpriv": "util-linux",
    "tc": "iproute2",
    "ping": "iputils-ping",
    "systemctl": "systemd",
    "sshd": "openssh-server",
    "mosquitto_pub": "mosquitto-clients",
    "gpsfake": "gpsd-clients",
    "qemu-aarch64": "qemu-user",
    "qemu-arm": "qemu-user",
    "qemu-system-x86_64": "qemu-system-x86",
    "wpa_supplicant": "wpasupplicant",
    "mke2fs": "e2fsprogs",
    "ssh": "openssh-client",
}  # where the name differs from the program's
WIFI_PROGRAMS = (
    *("ip", "iw", "ping", "brctl", "hostapd", "wpa_supplicant", "batctl"),
    *("qemu-system-x86_64", "mmdebstrap", "mke2fs", "ssh"),  # for the stock kernel
)
EXTENDED_PROGRAMS = (
    "chromium",
    "chromedriver",
    "tshark",
    "ip",
    "babeld",
    "mosquitto",
    "gpsd",
    "gpsfake",
    "mosquitto_pub",
    "sshd",
    "sudo",
    "systemctl",
    "nft",
    "iperf",
    "iperf3",
    "openssl",
    "mmdebstrap",
    "qemu-aarch64",
    "qemu-arm",
)
STATIC_CHECKS = ("ruff check", "ruff format --check", "lint-imports", "mypy", "mkdocs build --strict")
COMPILE = (sys.executable, "-P", "-m", "roamcast.cli", "compile")
REGRESSION_CHECK = (sys.executable, "-m", "tests.baseline")
# Tracing makes simulations two or three times slower and disturbs real-time tests. Coverage is therefore measured only
# on request, over the default tier's tests of these packages.
COVERED_PACKAGES = (
    "node/strategies/adaptive",
    "node/core/link",
    "node/strategies/mesh",
    "node/tree",
    "extensions/papers/exchange",
    "node/reconcile",
    "node/layers",
    "node/core/roaming",
    "node/core/routing",
    "node/repair",
    "node/handoff",
    "analysis/delivery",
)


class Tier(NamedTuple):
    """A selection of tests other than the default, which is in pyproject.toml."""

    help: str
    markers: str | None  # pytest's -m; None for all tiers, with the 802.11 tests if the guest is built
    programs: tuple[str, ...] = ()  # installed first, if possible
    options: tuple[str, ...] = ("--hypothesis-profile=thorough",)  # for pytest
    checks: bool = True  # the static checks and the regression check run first
    extra: str | None = "test-extended"  # installed first
    guest: bool = False  # built first


TIERS = {
    "ci": Tier(
        "also run the extended tier, the static checks and the regression check, as on every push",
        "not (expensive or wifi)",
        EXTENDED_PROGRAMS,
        ("--hypothesis-profile=medium", "--durations=50", "--junitxml=build/junit.xml"),
    ),
    "wifi": Tier(
        "run only the 802.11 tests, in the user-mode Linux guest and on Debian's kernel under QEMU",
        "wifi",
        WIFI_PROGRAMS,
        checks=False,
        extra=None,
        guest=True,
    ),
    "all": Tier("run everything, which takes hours; the 802.11 tests need a built guest", None, EXTENDED_PROGRAMS),
}


class Arguments(argparse.Namespace):
    tier: Tier | None
    regression: bool
    digests: bool
    histories: int | None
    mutants: bool
    coverage: bool
    seed: int | None
    others: list[str]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    choice = parser.add_mutually_exclusive_group()
    for name, tier in TIERS.items():
        choice.add_argument(f"--{name}", dest="tier", action="store_const", const=tier, help=tier.help)
    choice.add_argument(
        "--histories",
        type=integer(1, 100_000),
        metavar="N",
        help="only run the random histories, each on N fresh seeds",
    )
    choice.add_argument(
        "--regression",
        action="store_true",
        help="only compare a dozen scenarios with their stored results; add --write to store new ones, or --seed-set N",
    )
    choice.add_argument(
        "--digests",
        action="store_true",
        help="only check that small runs give exactly their stored output; add --write to store the new one",
    )
    choice.add_argument(
        "--mutants",
        action="store_true",
        help="run the tests against a random sample of small bugs; other arguments go to `python -m tests.mutants`",
    )
    choice.add_argument(
        "--coverage", action="store_true", help="only measure branch coverage of the protocols and delivery analysis"
    )
    parser.add_argument(
        "--seed",
        type=integer(0, 2**32 - 1),
        metavar="N",
        help="seed for the test order and examples, and the first seed of --histories (default: random)",
    )


def run(args: Arguments) -> int:
    """Replace this process with pytest. Return an exit code instead if no tier is to run, or if a check fails."""
    if not (ROOT / "tests").is_dir():
        raise UserError(f"{ROOT} has no tests folder; run this in a checkout of the source")
    os.chdir(ROOT)
    os.environ.pop("PYTHONSAFEPATH", None)  # `python -m tests...` must find the current folder
    # Debian has `ip` and babeld outside an ordinary user's PATH.
    os.environ["PATH"] = os.pathsep.join([os.environ.get("PATH", os.defpath), "/usr/sbin", "/sbin"])
    if args.digests:
        return subprocess.call([sys.executable, "-m", "tests.digests", *args.others])
    if args.regression:
        if args.seed is not None:
            raise UserError("--seed: found with --regression, which has fixed seeds; use --seed-set 1, 2 or 3")
        return subprocess.call([*REGRESSION_CHECK, *args.others])
    seed = random.SystemRandom().randrange(2**32) if args.seed is None else args.seed
    print(f"roamcast test: seed {seed}; --seed {seed} repeats this order and these examples", flush=True)
    if args.mutants:
        os.execv(sys.executable, [sys.executable, "-m", "tests.mutants", f"--seed={seed}", *args.others])

    options = [f"--randomly-seed={seed}", f"--hypothesis-seed={seed}", "-rfE"]
    workers = min(MAX_WORKERS, 1 + (os.cpu_count() or 1))
    if not any(argument.startswith(("-n", "--numprocesses", "--pdb")) for argument in args.others):
        options += ["--dist", "worksteal", "-n", str(workers)]  # keeps most tests of a file, and its fixtures, together
    if args.coverage:
        extras.require("test-extended")
        return _measure_coverage([*options, *args.others])
    if tier := args.tier:
        if tier.extra:
            extras.require(tier.extra)
        markers = _prepare(tier)  # may ask a question, so it precedes the minutes of checks
        if tier.checks and not _run_checks(with_regression=not args.others):
            return 1
        options += ["-m", markers, *tier.options]
    if args.histories:
        options += ["-m", "seeds", f"--histories={args.histories}"]
    os.execv(sys.executable, [sys.executable, "-m", "pytest", *options, *args.others])


def _prepare(tier: Tier) -> str:
    """Install a tier's prerequisites, and return the markers of the tests that can then run."""
    from roamcast.emulation.guest import cache

    _install_programs(tier.programs)
    if tier.guest:
        guest.build()
    if tier is TIERS["ci"]:
        print(_describe_mininet_job(), flush=True)
    if tier.markers is not None:
        return tier.markers
    if not cache.is_built():
        return "not wifi"
    _install_programs(WIFI_PROGRAMS)
    return ""


def _describe_mininet_job() -> str:
    """Say whether tests/system/test_mininet_job.py will run. Its set-up is too slow for every push."""
    from roamcast.emulation.guest import cache, uml
    from roamcast.emulation.worlds.mininet import installation

    if installation.missing():
        remedy = "`./roamcast setup mininet` needs GitHub and"
    elif not cache.is_built():
        remedy = "`./roamcast guest build` needs"
    else:
        return "Mininet-WiFi: set up, so its job runs beside the simulator's"
    return f"Mininet-WiFi: NOT TESTED, because it is not set up here. {remedy} {uml.EFFORT}."


def _run_checks(with_regression: bool) -> bool:
    """Run the checks that precede the tests, and return whether all passed."""
    from roamcast.cli.compiler import build

    if not with_regression:
        print("regression check: skipped because of the arguments for pytest; --regression runs it", flush=True)
        return _run_static_checks()
    # Another core makes the build, which speeds up the regression check. If it fails, so do its tests.
    with nullcontext() if build.missing_tools() else subprocess.Popen(COMPILE):
        passed = _run_static_checks()
    return passed and subprocess.call(REGRESSION_CHECK) == 0


def _run_static_checks() -> bool:
    """Run every static check, print the output of those that fail, and return whether all passed."""
    passed = True
    for check in STATIC_CHECKS:
        name, *arguments = check.split()
        program = Path(sys.executable).with_name(name)
        if not program.exists():
            raise UserError(f"{name} is not installed; run pip install -e '.[dev]'")
        result = subprocess.run([program, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        print(f"{check}: failed\n{result.stdout}" if result.returncode else f"{check}: ok", flush=True)
        passed &= result.returncode == 0
    return passed


def _measure_coverage(options: list[str]) -> int:
    """Run the tests of COVERED_PACKAGES, print the coverage of each package, and return pytest's exit code."""
    command = [sys.executable, "-m", "pytest", "--cov-branch", "-m", "not (extended or expensive or wifi or real_time)"]
    for package in COVERED_PACKAGES:
        command += [f"--cov={package}", f"tests/{package}"]
    print("measuring branch coverage ...", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        report = Path(folder, "coverage.json")
        if code := subprocess.call([*command, f"--cov-report=json:{report}", *options]):
            return code
        files = json.loads(report.read_text())["files"]
    for package in COVERED_PACKAGES:
        summaries = [file["summary"] for name, file in files.items() if Path(name).is_relative_to(package)]
        covered = sum(summary["covered_branches"] for summary in summaries)
        total = sum(summary["num_branches"] for summary in summaries)
        print(f"{package:<20}{covered:>5} of {total:>4} branches {100 * covered / total:>4.0f} %")
    print(f"`{sys.executable} -m coverage report --show-missing` lists the gaps.", flush=True)
    return 0


def _install_programs(programs: tuple[str, ...]) -> None:
    """Install the missing programs as root on Debian, if the user agrees. Otherwise print the command that would."""
    from roamcast.cli.bootstrap import SetupError, debian, log

    packages = sorted({DEBIAN_PACKAGES.get(name, name) for name in programs if shutil.which(name) is None})
    if not packages:
        return
    if debian.has_apt() and os.geteuid() == 0 and _may_install(packages):
        log(f"installing {' '.join(packages)} for the tests")
        try:
            debian.install(packages)
            return
        except SetupError as error:
            log(str(error))
    log(f"some tests will be skipped; to run them too, as root: apt-get install {' '.join(packages)}")


def _may_install(packages: list[str]) -> bool:
    """Ask whether to install system packages. The answer is yes if `CI` is set, and otherwise no without a terminal."""
    if os.environ.get("CI"):
        return True
    if not sys.stdin.isatty():
        return False
    print(f"Some tests need these system packages: {' '.join(packages)}", file=sys.stderr)
    print("They stay installed, and a server among them starts as a service.", file=sys.stderr)
    print("Install them with apt-get? [y/N] ", end="", file=sys.stderr, flush=True)
    answer = sys.stdin.readline()
    return answer.strip().lower() in ("y", "yes")
