"""`roamcast doctor`: check a real device, or list the missing prerequisites of each world as `run` does."""

from __future__ import annotations

import argparse
import importlib.util
import json
from pathlib import Path
from typing import Any

from roamcast import compiled
from roamcast.cli.errors import FAILED, UserError, with_flags
from roamcast.util.operating_system import is_linux

HELP = "check a device's radio, clock and disk, or list what each world still needs; gives the fixes"
NODE_FILE = Path("/etc/roamcast/node.toml")
WORLDS = ("sim", "netns", "hwsim", "mininet")  # repeated here because the help must work before the set-up


class Arguments(argparse.Namespace):
    world: str | None
    virtual_time: bool
    config: Path | None
    interface: str | None
    json: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "world",
        nargs="?",
        choices=(*WORLDS, "device"),
        metavar="WORLD",
        help=f"check only this world ({', '.join(WORLDS)}), or `device` for a real host, and exit with 1 unless it "
        "is ready (default: the device if only the node is installed, otherwise all worlds)",
    )
    parser.add_argument("--virtual-time", action="store_true", help="check for `run --virtual-time`")
    parser.add_argument("--config", type=Path, metavar="FILE", help=f"the device's node file (default: {NODE_FILE})")
    parser.add_argument("--interface", metavar="NAME", help="the device's interface (default: the node file's)")
    parser.add_argument("--json", action="store_true", help="print the device's checks as JSON")


def run(args: Arguments) -> int:
    """Return 1 if the device or a named world is not ready, otherwise 0."""
    has_device_options = args.config or args.interface or args.json
    if has_device_options and args.world in WORLDS:
        raise UserError(f"{args.world}: --config, --interface and --json check a device; leave the world out")
    if has_device_options or args.world == "device" or not (args.world or importlib.util.find_spec("pyspark")):
        return _check_device(args)
    sections = dict(_check_world(name, args.virtual_time) for name in ([args.world] if args.world else WORLDS))
    ready = not any(sections.values())  # a world runs without the analysis
    sections["analysis"] = _check_analysis()
    for title, problems in sections.items():
        print(f"{title}: {'not ready' if problems else 'ready'}")
        for problem in problems:
            print(f"  - {with_flags(problem)}")
    if not args.world:
        state = "out of date" if compiled.is_stale() else "not in use"
        print("compiled build:", "in use" if compiled.is_active() else f"{state} (optional: roamcast compile)")
        print("To check this machine's radio, clock and disk for a field test: roamcast doctor device")
    return FAILED if args.world and not ready else 0


def _check_device(args: Arguments) -> int:
    if not is_linux():
        raise UserError("device: a node needs Linux; run this on the device")
    from roamcast.node.host import DaemonError, checks, settings
    from roamcast.node.host.network import interface

    path = args.config or (NODE_FILE if NODE_FILE.exists() else None)
    file = settings.read(path) if path else None
    keys: dict[str, Any] = dict(file.keys) if file else {}
    network = file.network if file else None
    results = list[checks.Check]()
    names = [args.interface or keys.get("interface") or [*checks.radios(), "wlan0"][0]]
    names += () if args.interface else keys.get("more_interfaces", ())
    if "address" in keys and not args.interface:
        try:
            names = [interface.interface_name(None, keys["address"])]
        except DaemonError:
            names = []
            results.append(checks.Check("address", "problem", f"no interface has {keys['address']}", "set `interface`"))
    for name in names:
        set_up = f"sudo roamcast radio up {name} " + (f"--config {path}" if network else "--ibss NAME --channel 1")
        results += checks.check_interface(name, keys.get("family", "ipv4"), network, set_up)
        network = None  # [radio] describes a gateway's first interface
    records = keys.get("records", Path("/var/lib/roamcast/records.jsonl"))
    results += [checks.check_clock(), checks.check_disk(records, keys.get("disk", settings.DEFAULT_DISK))]
    ready = all(check.level != "problem" for check in results)
    if args.json:
        print(json.dumps([check._asdict() for check in results]))
    else:
        print(f"device: {'ready' if ready else 'not ready'}" + (f" (for {path})" if path else ""))
        for check in results:
            print(
                f"  {check.level:<8} {check.name}: {check.found}" + (f"\n{'':11}fix: {check.fix}" if check.fix else "")
            )
    return 0 if ready else FAILED


def _check_analysis() -> list[str]:
    """Return the missing prerequisites of Spark."""
    from roamcast.analysis import AnalysisError
    from roamcast.analysis.spark import requirements
    from roamcast.cli.bootstrap import java

    problems = []
    if java.find() is None:
        problems.append(f"Spark needs Java {java.MIN_VERSION} or later; {java.install_hint()}")
    try:
        requirements.check()
    except AnalysisError as error:
        problems.append(str(error))
    except ModuleNotFoundError:
        problems.append("PySpark is not installed; in the checkout, run pip install '.[lab]'")
    return problems


def _check_world(name: str, virtual_time: bool) -> tuple[str, list[str]]:
    """Return the title of a world's section, and its problems."""
    if name == "sim":
        return name, []
    if not is_linux():
        return name, ["this world needs Linux; use a Linux host or virtual machine (docs/start/install.md)"]
    from roamcast.emulation.guest.world import GuestWorld, choose

    world = choose(name, virtual_time)
    return f"{name} (in the guest, in virtual time)" if isinstance(world, GuestWorld) else name, world.missing()
