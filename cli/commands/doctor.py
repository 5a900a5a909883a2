"""`roamcast doctor`: check a real device, or list the missing prerequisites of each world as `run` does."""

from __future__ import annotations

import argparse
import importlib.util
import json
import os
import shlex
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast import compiled
from roamcast.cli.errors import FAILED, UserError, with_flags
from roamcast.util.operating_system import is_linux

if TYPE_CHECKING:
    from roamcast.node.host.network.problems import Problem

HELP = "check a device's radio, firewall, GPS, clock and disk, or list what each world still needs"
NODE_FILE = Path("/etc/roamcast/node.toml")
WORLDS = ("sim", "netns", "hwsim", "mininet")  # repeated here because the help must work before the set-up
# The doctor waits this many seconds for the answer of a running node.
NODE_TIMEOUT = 2.0
# A node has noticed a firewall this many seconds after its start.
DIAGNOSIS_TIME = 3.0
WITH_SUDO = " (with sudo)"  # ends the title of a world that needs it


class Arguments(argparse.Namespace):
    world: str | None
    virtual_time: bool
    config: Path | None
    interface: str | None
    json: bool
    stop_spark: bool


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
    parser.add_argument("--stop-spark", action="store_true", help="only stop the Spark that waits for the next command")


def run(args: Arguments) -> int:
    """Return 1 if the device or a named world is not ready, otherwise 0."""
    if args.stop_spark:
        return _stop_spark()
    has_device_options = args.config or args.interface or args.json
    if has_device_options and args.world in WORLDS:
        raise UserError(f"{args.world}: --config, --interface and --json check a device; leave the world out")
    if has_device_options or args.world == "device" or not (args.world or importlib.util.find_spec("pyspark")):
        return _check_device(args)
    worlds = [args.world] if args.world else WORLDS
    sections = dict(_check_world(name, args.virtual_time) for name in worlds)
    ready = not any(sections.values())  # a world runs without the sections that follow
    if args.world in (None, "mininet") and is_linux():
        from roamcast.emulation.middleware import registry
        from roamcast.emulation.worlds.mininet import installation

        blocked = any(problems for title, problems in sections.items() if title.startswith("mininet"))
        of_world = ["the world mininet is not ready"] if blocked else []
        sections["access points in mininet"] = [*of_world, *installation.missing_for_access_points()]
        if registry.built_in():
            sections["programs for MQTT and Zenoh"] = registry.missing_programs()
    sections["analysis"] = _check_analysis()
    _print_sections(sections)
    if not args.world:
        state = "out of date" if compiled.is_stale() else "not in use"
        print("compiled build:", "in use" if compiled.is_active() else f"{state} (optional: roamcast compile)")
        print("shared Spark:", _describe_shared_spark())
        print("To check this machine's radio, clock and disk for a field test: roamcast doctor device")
    return FAILED if args.world and not ready else 0


def _print_sections(sections: dict[str, list[str]]) -> None:
    """Print the problems, followed by one command for all their packages, and by a first run that needs sudo."""
    from roamcast.emulation.linux import programs

    packages: list[str] = []
    for title, problems in sections.items():
        print(f"{title}: {'not ready' if problems else 'ready'}")
        for problem in problems:
            message, _, names = problem.partition(programs.APT_ADVICE)
            packages += names.split()
            print(f"  - {with_flags(message)}")
    if packages:
        print("To install the missing packages on Debian or Ubuntu:")
        print("    sudo apt install --no-install-recommends", *dict.fromkeys(packages))
    if worlds := [title.removesuffix(WITH_SUDO) for title in sections if title.endswith(WITH_SUDO)]:
        print("Once that world is ready, try a first run on this kernel's radios:")
        print(f"    sudo {program()} run chain-5 --world {worlds[-1]}")


def program() -> str:
    """Return this command's path, because sudo does not search the user's PATH."""
    launcher = Path(__file__).resolve().parents[2] / "roamcast"
    if not launcher.is_file():
        return shlex.quote(sys.argv[0])
    return "./roamcast" if launcher.parent == Path.cwd() else shlex.quote(str(launcher))


def _check_device(args: Arguments) -> int:
    if not is_linux():
        raise UserError("device: a node needs Linux; run this on the device")
    from roamcast.node import schema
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
    if file is None or file.config.tree != "fixed":  # that tree needs no broadcasts
        port = keys.get("port", schema.header().port)
        reported = _reported_problems(keys.get("control"), names, port)
        results += checks.check_network(names, keys.get("family", "ipv4"), port, reported, keys.get("address"))
    if "gpsd" in keys:
        results.append(checks.check_gpsd(keys["gpsd"]))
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


def _reported_problems(control: Path | None, interfaces: list[str], port: int) -> list[Problem] | None:
    """Return the problems that the node on these interfaces has found, or None if no such node answers."""
    from roamcast.cli.hosts import check_node_version
    from roamcast.node.client import Client, ClientError
    from roamcast.node.host.control import paths
    from roamcast.node.host.network.problems import Problem

    candidates = [control] if control else paths.search_path()
    for path in candidates:
        if not os.path.exists(path):
            continue
        try:
            with Client(path, NODE_TIMEOUT, reconnect=False) as client:
                time.sleep(max(DIAGNOSIS_TIME - client.status()["uptime"], 0))
                status = client.status()
        except ClientError:
            continue
        check_node_version(status)
        if status["port"] == port and {interface["name"] for interface in status["interfaces"]} >= set(interfaces):
            return [Problem(**problem) for problem in status["problems"]]
    return None


def _check_analysis() -> list[str]:
    """Return the missing prerequisites of Spark or, if there are none, the error of a trial job."""
    from roamcast.analysis import AnalysisError
    from roamcast.analysis.spark import host_setup, requirements
    from roamcast.cli.bootstrap import debian, environment, java
    from roamcast.emulation.linux import programs

    problems = []
    java_home = java.find()
    if java_home is None:
        advice = programs.APT_ADVICE + java.package() if debian.has_apt() else f"; {java.install_hint()}"
        problems.append(f"Spark needs Java {java.MIN_VERSION} or later{advice}")
    try:
        requirements.check()
    except AnalysisError as error:
        problems.append(str(error))
    except ModuleNotFoundError:
        problems.append("PySpark is not installed; in the checkout, run pip install '.[lab]'")
    if host_setup.library_folder() is None:
        problems.append(host_setup.NO_LIBRARY_FOLDER)
    if problems or java_home is None:
        return problems
    if Path(sys.prefix) == environment.VENV and not (environment.VENV / "java").exists():
        os.environ["JAVA_HOME"] = str(java_home)  # the launcher will link this Java before the first run
    return _try_spark()


def _try_spark() -> list[str]:
    """Start an embedded Spark, and let a worker import Roamcast. Return the error, if any."""
    from roamcast.analysis import AnalysisError
    from roamcast.analysis.spark import session

    def import_roamcast(batches: Any) -> Any:
        importlib.import_module("roamcast.analysis.spark.distributed")
        return batches

    try:
        spark = session.get_session()
        with session.running_jobs(spark, progress_interval=None):
            spark.range(0, 1, numPartitions=1).mapInArrow(import_roamcast, "id long").collect()
    except AnalysisError as error:
        return [str(error)]
    return []


def _describe_shared_spark() -> str:
    from roamcast.analysis.spark import server_lease, shared_server

    if is_linux() and (pid := server_lease.java_pid(server_lease.default_folder())):
        return f"running as process {pid} (to stop it: roamcast doctor --stop-spark)"
    if obstacle := shared_server.obstacle():
        return f"not in use, because {obstacle}"
    return "not running; the next analysis or query starts it"


def _stop_spark() -> int:
    from roamcast.analysis.spark import server_lease

    if not is_linux() or not server_lease.processes(server_lease.default_folder()):
        print("shared Spark: not running")
        return 0
    try:
        lease = server_lease.Lease(server_lease.default_folder())
    except BlockingIOError:
        raise UserError("--stop-spark: another command is using Spark; wait for it, or end it") from None
    lease.stop_server()
    lease.release()
    print("shared Spark: stopped")
    return 0


def _check_world(name: str, virtual_time: bool) -> tuple[str, list[str]]:
    """Return the title of a world's section, and its problems."""
    if name == "sim":
        return name, []
    if not is_linux():
        return name, ["this world needs Linux; use a Linux host or virtual machine (docs/start/install.md)"]
    from roamcast.emulation.guest.world import GuestWorld, choose
    from roamcast.emulation.linux import programs
    from roamcast.emulation.worlds.hwsim.radio import NEEDS_ROOT

    world = choose(name, virtual_time)
    problems = world.missing()
    if isinstance(world, GuestWorld):
        return f"{name} (in the guest, in virtual time)", problems
    if NEEDS_ROOT not in problems:
        return name, problems
    # sudo drops the user's search paths, so whatever only they lead to counts as missing.
    dropped = {variable: os.environ.pop(variable) for variable in programs.SEARCH_VARIABLES if variable in os.environ}
    try:
        return name + WITH_SUDO, [problem for problem in world.missing() if problem != NEEDS_ROOT]
    finally:
        os.environ.update(dropped)
