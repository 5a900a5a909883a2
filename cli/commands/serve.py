"""`roamcast serve`: serve a folder of runs on localhost."""

from __future__ import annotations

import argparse
from pathlib import Path

from roamcast.cli import signals
from roamcast.cli.arguments import integer
from roamcast.cli.errors import UserError

HELP = "show a folder of runs in a local browser"
PORT = 8470


class Arguments(argparse.Namespace):
    folder: Path
    port: int


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "exit codes: 0 ended by Ctrl-C; 2 no such folder, or the port is taken"
    parser.add_argument(
        "folder",
        type=Path,
        nargs="?",
        default=Path("runs"),
        metavar="DIR",
        help="folder that contains the runs (default: runs)",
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

    try:
        httpd = ReportServer(args.folder, args.port)
    except AnalysisError as error:
        raise UserError(str(error)) from None
    with httpd:
        try:
            print(
                f"{len(find_runs(args.folder))} runs in {args.folder}: http://{HOST}:{httpd.port}/ (Ctrl-C to stop)",
                flush=True,
            )
            httpd.serve_forever()
        except KeyboardInterrupt:
            signals.acknowledge()
        except OSError as error:
            raise UserError(f"{args.folder}: cannot be read: {error.strerror}") from None
    return 0
