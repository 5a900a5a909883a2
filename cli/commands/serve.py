"""`roamcast serve`: serve a folder of runs, a study, a live map or the tutorial notebook on localhost."""

import argparse
import os
import shutil
import sys
import tempfile
import threading
from contextlib import ExitStack
from pathlib import Path
from typing import NoReturn

from roamcast import installed
from roamcast.cli import signals
from roamcast.cli.arguments import integer
from roamcast.cli.bootstrap import extras
from roamcast.cli.console import info
from roamcast.cli.errors import UserError

HELP = "show runs, a study, a live map or the tutorial notebook in a local browser"
PORT = 8470
TUTORIAL = Path(__file__).parents[2] / "analysis" / "tutorial.ipynb"
COPY = Path("roamcast-tutorial.ipynb")
_RENDERING = threading.Lock()  # Matplotlib is not thread-safe


class Arguments(argparse.Namespace):
    folder: Path | None
    port: int
    notebook: list[str] | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "exit codes: 0 ended by Ctrl-C; 2 no such folder or fleet, or the port is taken"
    content = parser.add_mutually_exclusive_group()
    content.add_argument(
        "folder",
        type=Path,
        nargs="?",
        metavar="PATH",
        help="a run, also in progress, a study, a folder of these, or a fleet file (default: runs and studies)",
    )
    content.add_argument(
        "--notebook",
        nargs=argparse.REMAINDER,
        help=f"copy the tutorial to {COPY} unless that exists, and open it; the remaining arguments go to JupyterLab",
    )
    parser.add_argument(
        "--port",
        type=integer(0, 65535, "a port"),
        default=PORT,
        metavar="N",
        help=f"port on 127.0.0.1; 0 for any free port (default: {PORT})",
    )


def run(args: Arguments) -> int:
    if args.notebook is not None:
        _open_notebook(args.notebook if args.port == PORT else [f"--port={args.port}", *args.notebook])
    from roamcast.analysis.live.server import HOST, ReportServer, describe_content

    args.folder = args.folder or _default_folder()
    with ExitStack() as resources:
        content = args.folder
        if args.folder.suffix == ".toml" and not args.folder.is_dir():
            live_map = installed.require("deployment.fleet.live_map", f"{args.folder}: the map of a fleet")
            content = resources.enter_context(live_map.watch(args.folder))
        httpd = resources.enter_context(ReportServer(content, args.port, render_report))
        try:
            shown = describe_content(args.folder) if isinstance(httpd.content, Path) else "live map of"
            print(f"{shown} {args.folder}: http://{HOST}:{httpd.port}/ (Ctrl-C to stop)", flush=True)
            httpd.serve_forever()
        except KeyboardInterrupt:
            signals.acknowledge()
        except OSError as error:
            raise UserError(f"{args.folder}: cannot be read: {error.strerror}") from None
    return 0


def render_report(folder: Path) -> bytes:
    """Return the report of a study or a warehouse, and leave its folder as it is. Raises RoamcastError."""
    from roamcast.analysis import load

    with _RENDERING, tempfile.TemporaryDirectory(prefix="roamcast-") as scratch:
        report = Path(scratch, "report.html")
        load(folder).write_report(report)
        return report.read_bytes()


def _default_folder() -> Path:
    """Return the folder that holds the default outputs of `run` and `sweep`."""
    existing = [folder for folder in (Path("runs"), Path("studies")) if folder.is_dir()]
    if len(existing) == 2:
        return Path()
    return existing[0] if existing else Path("runs")


def _open_notebook(options: list[str]) -> NoReturn:
    extras.require("notebook")
    if not COPY.exists():
        shutil.copyfile(TUTORIAL, COPY)
        info(f"copied the tutorial to {COPY}")
    # Containers and Mininet's virtual machines often have only root.
    os.execv(sys.executable, [sys.executable, "-P", "-m", "jupyterlab", "--allow-root", str(COPY), *options])
