"""`roamcast setup mininet`: install whatever that world still lacks, and prove it with a short run."""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from roamcast.cli.bootstrap import debian
from roamcast.cli.commands import doctor, guest
from roamcast.cli.console import info
from roamcast.cli.errors import INVALID, UserError
from roamcast.util import sudo, user_cache
from roamcast.util.operating_system import require_linux

HELP = "install Mininet-WiFi and all that it needs, and try it"
# The outer stations are out of each other's range, so the events need the one between them.
TRIAL = """
run = { world = "mininet", duration = 8, warm_up = 3, deadline = 1 }
mobility = { model = "static", positions = [[0, 0], [100, 0], [200, 0]] }
radio.range = 150
workload.subscribe = [{ hosts = [2], filter = 'kind = "trial"' }]
workload.publish = [{ hosts = [0], at = 4, until = 6.9, every = 0.5, event = { kind = "trial" } }]
"""


class Arguments(argparse.Namespace):
    world: str
    mininet_wifi: Path | None
    linux: Path | None


class Plan(NamedTuple):
    """What is missing."""

    packages: list[str]  # of Debian
    fetches: bool  # Mininet-WiFi itself
    builds_guest: bool
    needs_sudo: bool  # for each run, because it uses this kernel's radios


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = (
        "The results stay in ~/.cache/roamcast, for all checkouts. After an interruption, repeat the command."
    )
    parser.add_argument("world", choices=("mininet",), metavar="WORLD", help="the world to set up: mininet")
    parser.add_argument(
        "--mininet-wifi", type=Path, metavar="DIR", help="a git clone of Mininet-WiFi (default: download it)"
    )
    parser.add_argument(
        "--linux", type=Path, metavar="FILE", help="a source tarball of Linux 6.1, for the guest (default: download it)"
    )


def run(args: Arguments) -> int:
    """Return 0 once a run has worked. Raises RoamcastError."""
    require_linux("Mininet-WiFi")
    from roamcast.emulation.worlds.mininet import installation, sources

    plan = _make_plan(args)
    _announce(plan, args)
    if plan.packages:
        info("installing Debian's packages ...")
        debian.install(plan.packages)
    if plan.fetches:
        info("installing Mininet-WiFi ...")
        sources.install(args.mininet_wifi)
    if problems := installation.missing():
        raise UserError("\n".join(problems))
    if plan.builds_guest:
        guest.build(args.linux)
    info("trying three stations in a row ...")
    delivered, published = _try_run(plan.needs_sudo)
    print(f"Mininet-WiFi is ready: {delivered} of {published} events crossed two hops. Next:")
    prefix = _sudo_prefix() if plan.needs_sudo or sudo.invoking_user() else ""
    print(f"    {prefix}{doctor.program()} run park-12 --world mininet")
    return 0


def _make_plan(args: Arguments) -> Plan:
    """Find out what is missing, and refuse what cannot work before anything is installed. Raises RoamcastError."""
    from roamcast.emulation.guest import cache, uml
    from roamcast.emulation.guest.world import GuestWorld, choose
    from roamcast.emulation.linux import programs
    from roamcast.emulation.worlds.mininet import installation, sources

    if args.mininet_wifi is not None:
        sources.check_copy(args.mininet_wifi)
    fetches = installation.needs_source()

    is_root = os.geteuid() == 0
    may_be_root = is_root or shutil.which("sudo") is not None
    uses_guest = isinstance(choose("mininet", virtual_time=not may_be_root), GuestWorld)
    builds_guest = uses_guest and not cache.is_built()

    wanted = {
        **installation.DEBIAN_PACKAGES,
        **installation.ACCESS_POINT_PACKAGES,
        **installation.OPTIONAL_PACKAGES,
        **(uml.TOOLS if builds_guest else {}),
    }
    packages = [package for program, package in wanted.items() if programs.which(program) is None]
    if fetches:
        packages += sources.DEBIAN_PACKAGES
    if builds_guest:
        if problems := [*cache.obstacles(), *(uml.missing_source(args.linux) if args.linux else ())]:
            raise UserError("\n".join(problems))
        packages += uml.other_packages(args.linux)
    packages = list(dict.fromkeys(packages))
    if not debian.has_apt():
        info(f"this system has no apt, so install its counterparts of Debian's {' '.join(packages)} yourself")
        packages = []
    elif (packages := debian.not_installed(packages)) and not may_be_root:
        raise UserError(
            "Mininet-WiFi needs packages, and this machine has no sudo; run this as root, and repeat the set-up: "
            f"apt-get update && apt-get install --no-install-recommends {' '.join(packages)}"
        )
    return Plan(packages, fetches, builds_guest, needs_sudo=not uses_guest and not is_root)


def _announce(plan: Plan, args: Arguments) -> None:
    from roamcast.emulation.guest import uml
    from roamcast.emulation.worlds.mininet.installation import COMMIT, URL

    steps = []
    if plan.packages:
        steps.append(f"install Debian's packages, as root: {' '.join(plan.packages)}")
    if plan.fetches:
        steps.append(f"fetch Mininet-WiFi at commit {COMMIT[:9]} from {args.mininet_wifi or URL}")
    if plan.builds_guest:
        origin = args.linux or "Debian's source"
        steps.append(f"build the guest, a Linux kernel with virtual radios, from {origin}: {uml.EFFORT}")
    steps.append("try a short run" + (", with sudo, which this kernel's radios need" if plan.needs_sudo else ""))
    print(f"Setting up Mininet-WiFi in {user_cache.folder()}:")
    for number, step in enumerate(steps, 1):
        print(f"  {number}. {step}", flush=True)


def _try_run(needs_sudo: bool) -> tuple[int, int]:
    """Run TRIAL, and return the numbers of delivered and published events. Raises UserError unless some arrived."""
    import roamcast

    folder = Path(tempfile.mkdtemp(prefix="roamcast-setup-"))
    (folder / "trial.toml").write_text(TRIAL)
    out = folder / "run"
    search_path = [str(Path(roamcast.__file__).parents[1]), *filter(None, [os.environ.get("PYTHONPATH")])]
    variables = [f"PYTHONPATH={os.pathsep.join(search_path)}", f"{user_cache.VARIABLE}={user_cache.folder().parent}"]
    prefix = ["sudo", "env", "PYTHONDONTWRITEBYTECODE=1"] if needs_sudo else ["env"]
    arguments = ["run", str(folder / "trial.toml"), "--no-analysis", "--quiet", f"--out={out}"]
    command = [*prefix, *variables, sys.executable, "-P", "-m", "roamcast.cli", *arguments]
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if result.returncode not in (0, INVALID):  # a busy machine is no fault of the installation
        reason = result.stderr.replace("roamcast: ", "").strip()
        raise UserError(f"everything is installed, but the run in {folder} failed:\n{reason}")
    counts = json.loads((out / "manifest.json").read_text())["workload"]
    if not counts["delivered"]:
        is_late = result.returncode == INVALID
        advice = (
            "this machine fell behind real time, so try again when it is idle"
            if is_late
            else "see its hosts.log, and dmesg"
        )
        raise UserError(f"everything is installed, but the run in {out} delivered nothing; {advice}")
    shutil.rmtree(folder, ignore_errors=True)
    return counts["delivered"], counts["published"]


def _sudo_prefix() -> str:
    """Return the start of a command under sudo that still finds the user's cache."""
    return (
        "sudo " if user_cache.folder() == user_cache.default_folder() else f"sudo --preserve-env={user_cache.VARIABLE} "
    )
