"""`roamcast serve`: serve a folder of runs, or the live map of a run or a fleet, on localhost."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli import signals
from roamcast.cli.arguments import integer
from roamcast.cli.errors import UserError

if TYPE_CHECKING:
    from roamcast.analysis.live.snapshot import LiveMap

HELP = "show runs, or a live map of a run or a fleet, in a local browser"
PORT = 8470


class Arguments(argparse.Namespace):
    folder: Path
    port: int


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "exit codes: 0 ended by Ctrl-C; 2 no such folder or fleet, or the port is taken"
    parser.add_argument(
        "folder",
        type=Path,
        nargs="?",
        default=Path("runs"),
        metavar="PATH",
        help="a folder of runs, a run in progress, or a fleet file (default: runs)",
    )
    parser.add_argument(
        "--port",
        type=integer(0, 65535, "a port"),
        default=PORT,
        metavar="N",
        help=f"port on 127.0.0.1; 0 for any free port (default: {PORT})",
    )


def run(args: Arguments) -> int:
    from roamcast.analysis import AnalysisError
    from roamcast.analysis.report.server import HOST, ReportServer, find_runs

    with ExitStack() as resources:
        is_fleet = args.folder.suffix == ".toml" and not args.folder.is_dir()
        try:
            content = resources.enter_context(_watch_fleet(args.folder)) if is_fleet else args.folder
            httpd = resources.enter_context(ReportServer(content, args.port))
        except AnalysisError as error:
            raise UserError(str(error)) from None
        try:
            shown = f"{len(find_runs(args.folder))} runs in" if isinstance(httpd.content, Path) else "live map of"
            print(f"{shown} {args.folder}: http://{HOST}:{httpd.port}/ (Ctrl-C to stop)", flush=True)
            httpd.serve_forever()
        except KeyboardInterrupt:
            signals.acknowledge()
        except OSError as error:
            raise UserError(f"{args.folder}: cannot be read: {error.strerror}") from None
    return 0


@contextmanager
def _watch_fleet(path: Path) -> Iterator[LiveMap]:
    """Yield the live map of a fleet, while its devices are polled over ssh."""
    from roamcast.analysis.live.fleet import DeviceReport, FleetView
    from roamcast.analysis.live.snapshot import LiveMap
    from roamcast.emulation.fleet import FleetError, config
    from roamcast.emulation.fleet.status import Monitor
    from roamcast.topologies import ScenarioError

    try:
        fleet = config.load(path)
        monitor = Monitor(fleet)
    except (ScenarioError, FleetError) as error:
        raise UserError(str(error)) from None
    if not fleet.devices:
        raise UserError("\n".join(fleet.conflicts))
    for conflict in fleet.conflicts:
        print(f"roamcast: {conflict}", file=sys.stderr)

    def poll() -> list[DeviceReport]:
        return [DeviceReport(s.device.id, s.device.host, s.node, s.error, s.time) for s in monitor.latest()]

    view = FleetView(poll, fleet.scenario.movement() if fleet.desk else None)
    with monitor:
        yield LiveMap(fleet.name, view.snapshot, treeless=fleet.scenario.node.tree == "none")
