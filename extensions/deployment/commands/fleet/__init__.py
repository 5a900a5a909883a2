"""`roamcast fleet`: run a scenario on real devices, over SSH."""

import argparse
import json
import re
import sys
import tempfile
from collections.abc import Mapping
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import aligned, hint, info, print_error, warn
from roamcast.cli.errors import FAILED, UserError
from roamcast.extensions.deployment.commands.fleet import collect
from roamcast.util.phrases import counted

if TYPE_CHECKING:
    from roamcast.extensions.deployment.fleet.config import Device, Fleet
    from roamcast.extensions.deployment.fleet.session import Session
    from roamcast.extensions.deployment.fleet.status import DeviceStatus
    from roamcast.extensions.deployment.fleet.wheelhouse import Platform

HELP = "deploy, start, watch, stop and collect a test on real devices, over SSH"
VERBS = {
    "wheels": "download the devices' dependencies, and package Roamcast for them, so that they need no internet access",
    "deploy": "install Roamcast, the keys, the configuration and the services",
    "start": "start the radios, the nodes and the workload, now and after every reboot",
    "status": "show each device's neighbors, parent or broker, counters and problems",
    "stop": "stop the nodes and the workload",
    "collect": "merge the nodes' records, from the devices or from copies, into a run directory, and analyse it",
}
DEBIAN_ARCHITECTURES = {"arm64": "aarch64", "armhf": "armv7l", "amd64": "x86_64"}


class Arguments(collect.Arguments):
    verb: str
    fleet: Path | None
    arch: str
    python: list[str] | None
    json: bool
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = (
        "exit codes: 0 done; 1 some devices failed and the others carried on, or the run violated safety; "
        "2 bad input; "
        "3 a desk replay is not valid"
    )
    subparsers = parser.add_subparsers(dest="verb", required=True, metavar="VERB")
    verbs = {name: subparsers.add_parser(name, help=text, description=text) for name, text in VERBS.items()}
    for name, verb in verbs.items():
        if name == "wheels":
            text = "the fleet file; without one, the wheels go to ./wheelhouse, for a real device in an emulated run"
            verb.add_argument("fleet", type=Path, nargs="?", metavar="FLEET.toml", help=text)
        elif name != "collect":
            verb.add_argument("fleet", type=Path, metavar="FLEET.toml", help="the fleet file")
        add_verbosity(verb)
    verbs["wheels"].add_argument("--arch", default="aarch64", help="the devices' architecture (default: aarch64)")
    verbs["wheels"].add_argument(
        "--python", action="append", metavar="VERSION", help="the devices' Python (default: that of Raspberry Pi OS 13)"
    )
    verbs["status"].add_argument("--json", action="store_true", help="print one JSON object per device")
    collect.add_arguments(verbs["collect"])


def run(args: Arguments) -> int:
    path = collect.fleet_file(args) if args.verb == "collect" else args.fleet
    if path is None and args.verb == "collect":
        return collect.from_copies(args)
    from roamcast.extensions.deployment.fleet import config, ssh, wheelhouse
    from roamcast.extensions.deployment.fleet.session import Session

    if args.verb == "wheels":
        _wheels(args, config.load(path).wheelhouse if path else Path(wheelhouse.FOLDER))
        return 0
    assert path is not None
    fleet = config.load(path)
    connect_timeout = ssh.QUICK_CONNECT_TIMEOUT if args.verb in ("status", "stop") else ssh.CONNECT_TIMEOUT
    with Session(fleet, ssh.prompt_for_password, connect_timeout=connect_timeout) as session:
        try:
            code = _ACTIONS[args.verb](args, session)
        finally:
            sys.stdout.flush()
            failures = [f"{device}: {session.errors[device]}" for device in fleet.devices if device in session.errors]
            for error in fleet.conflicts + failures:
                print_error(f"roamcast: {error}")
    return code or (FAILED if fleet.conflicts or failures else 0)


def _wheels(args: Arguments, folder: Path) -> None:
    from roamcast.extensions.deployment.fleet import device_package
    from roamcast.extensions.deployment.fleet.wheelhouse import Platform, wheels

    pythons = args.python or [device_package.PYTHON]
    for python in pythons:
        if _version(python) < _version(device_package.PYTHON):
            raise UserError(f"--python: found {python}; devices need {device_package.PYTHON}, as in Raspberry Pi OS 13")
    for python in pythons:
        platform = Platform(DEBIAN_ARCHITECTURES.get(args.arch, args.arch), python)
        _download_wheels(folder, platform)
        print(f"{folder / str(platform)}: {len(wheels(folder, platform))} wheels")
    print(f"{device_package.write(folder)}: Roamcast for a device that you install by hand")


def _version(text: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", text)]


def _download_wheels(folder: Path, platform: Platform) -> None:
    from roamcast.cli.bootstrap import SetupError, pip
    from roamcast.extensions.deployment.fleet import FleetError, wheelhouse

    requirements = wheelhouse.requirements(platform)
    info(f"downloading the wheels for {platform} ({', '.join(requirements)})...")
    try:
        with tempfile.TemporaryDirectory() as scratch:
            command = pip.command(Path(sys.executable), Path(scratch))
            wheelhouse.download(folder, platform, command, pip.environment(command, Path(scratch)))
    except (SetupError, OSError) as error:
        raise FleetError(f"cannot download the wheels for {platform}: {error}") from None


def _deploy(args: Arguments, session: Session) -> None:
    from roamcast.extensions.deployment.fleet import bundle, operations

    fleet = session.fleet
    if bundle.prepare_keys(fleet, create=True):
        print(f"{fleet.keys}: created the group key; keep this file private")
    info("deploying...")
    _print_outcomes(outcomes := operations.deploy(session, partial(_download_wheels, fleet.wheelhouse)))
    if outcomes:
        hint(f"Next: roamcast fleet start {fleet.path}")


def _start(args: Arguments, session: Session) -> None:
    from roamcast.emulation import runner
    from roamcast.extensions.deployment.fleet import bundle, operations

    bundle.prepare_keys(session.fleet, create=False)
    for diagnostic in runner.warnings(session.fleet.scenario):
        if session.fleet.desk or diagnostic.key.startswith(("workload", "node", "run")):
            warn(diagnostic)
    info("starting...")
    started = operations.start(session)
    _print_outcomes(started.outcomes)
    if started.outcomes:
        begins, ends = (datetime.fromtimestamp(started.begins + t) for t in (0, session.fleet.scenario.run.duration))
        print(f"Run {started.run}: the scenario lasts from {begins:%a %X} to {ends:%a %X}")
    for warning in started.warnings:
        warn(warning)


def _stop(args: Arguments, session: Session) -> None:
    from roamcast.extensions.deployment.fleet import operations

    _print_outcomes(operations.stop(session))


def _status(args: Arguments, session: Session) -> None:
    from roamcast.extensions.deployment.fleet import status

    statuses = status.query_all(session)
    if args.json:
        for item in statuses:
            print(json.dumps({"id": item.device.id, **item._asdict(), "device": item.device.host}))
        return
    header = "id device state time neighbors parent published delivered position free via age".split()
    rows = [[_cells(item, session.fleet).get(name, "-") for name in header] for item in statuses]
    print(*aligned([header, *rows]), sep="\n")


def _cells(status: DeviceStatus, fleet: Fleet) -> dict[str, object]:
    is_over = (status.time or 0) >= fleet.scenario.run.duration
    state = "error" if status.error else "stopped" if not status.node else "finished" if is_over else "running"
    cells: dict[str, object] = {"id": status.device.id, "device": status.device.host, "state": state}
    if status.age is not None:
        via = "ssh" if status.hops is None else counted(status.hops, "hop")
        cells |= {"via": via, "age": f"{status.age:.0f} s"}
    if status.free is not None:
        cells["free"] = f"{status.free / 1e6:,.0f} MB"
    if node := status.node:
        cells |= node["counters"] | {
            "delivered": node["counters"]["delivered_remote"],
            "time": f"{status.time or 0:.0f} s",
            "neighbors": ",".join(str(neighbor["node"]) for neighbor in node["neighbors"]) or "none",
            "parent": "broadcast" if node["mode"] == "broadcast" else "-" if node["parent"] is None else node["parent"],
            "position": "yes" if node["position"] else "no",
        }
        if status.device.roams:
            cells |= {"neighbors": "-", "parent": "no broker" if node["parent"] is None else f"broker {node['parent']}"}
    return cells


def _print_outcomes(outcomes: Mapping[Device, str]) -> None:
    for device, outcome in outcomes.items():
        print(f"{device}: {outcome}")


_ACTIONS = {
    "deploy": _deploy,
    "start": _start,
    "status": _status,
    "stop": _stop,
    "collect": collect.from_devices,
}
