"""A local web server for a folder of runs. It serves the list of runs and their reports, and no other file."""

from __future__ import annotations

import shlex
import sys
from datetime import UTC, datetime
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer
from typing import Any, NamedTuple
from urllib.parse import quote, unquote, urlsplit

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.run import Run, read
from roamcast.analysis.io.warehouse import run_tables
from roamcast.analysis.report.page import render_page

HOST = "127.0.0.1"
_REPORT = "report.html"
_HEADERS = {
    "Content-Type": "text/html; charset=utf-8",
    # A report is self-contained, so it may neither load nor send anything.
    "Content-Security-Policy": "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "Cache-Control": "no-store",
}


class RunEntry(NamedTuple):
    """A row in the list of runs."""

    name: str  # the path within the served folder
    state: str
    is_valid: bool = False
    scenario: str = ""
    world: str = ""
    seed: str = ""
    started: str = ""  # UTC
    ratio: float | None = None
    link: str = ""  # to the report, if there is one
    command: str = ""  # writes the report, if there is none


class ReportServer(ThreadingTCPServer):
    """Listens on loopback; port 0 selects a free port. Raises AnalysisError.

    HTTPServer is not the base class, because it makes a DNS query when it starts.
    """

    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, folder: Path, port: int) -> None:
        if not folder.is_dir():
            raise AnalysisError(f"{folder}: no such folder; give the one that contains your runs")
        if (folder / "scenario.toml").is_file():
            raise AnalysisError(f"{folder}: is a single run; give its parent folder, {folder.absolute().parent}")
        try:
            super().__init__((HOST, port), _Handler)
        except OSError as error:
            raise AnalysisError(
                f"{HOST}:{port}: cannot listen there ({error.strerror}); give another with --port, or 0 for any free "
                "port"
            ) from None
        self.folder, self.port = folder, int(self.server_address[1])

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)


class _Handler(BaseHTTPRequestHandler):
    server: ReportServer
    timeout = 10.0  # s

    def do_GET(self) -> None:
        folder, path = self.server.folder, unquote(urlsplit(self.path).path)
        # The Host header reveals DNS rebinding. Its port may differ from ours, as through an SSH tunnel.
        if self.headers.get("Host", "").partition(":")[0] not in (HOST, "localhost"):
            self.send_error(HTTPStatus.FORBIDDEN, explain=f"Use http://{HOST}:{self.server.port}/")
        elif path == "/":
            self._send(render_page("runs.html", folder=str(folder), runs=list_runs(folder)).encode(errors="replace"))
        elif path in {f"/{name}/{_REPORT}" for name in find_runs(folder)} and _is_servable(folder / path[1:], folder):
            self._send((folder / path[1:]).read_bytes())
        else:
            self.send_error(HTTPStatus.NOT_FOUND, explain="There is no such report; the list of runs is at /")

    do_HEAD = do_GET

    def _send(self, body: bytes) -> None:
        self.send_response(HTTPStatus.OK)
        for name, value in (_HEADERS | {"Content-Length": str(len(body))}).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Keep requests out of the terminal."""


def find_runs(folder: Path) -> list[str]:
    """Return the relative paths of the runs in a folder and in its subfolders, which `run --seeds` creates."""
    scenarios = [*folder.glob("*/scenario.toml"), *folder.glob("*/*/scenario.toml")]
    return [path.parent.relative_to(folder).as_posix() for path in scenarios if _is_servable(path, folder)]


def list_runs(folder: Path) -> list[RunEntry]:
    """Return an entry for each run in a folder, newest first."""
    entries = [_read_entry(folder, name) for name in find_runs(folder)]
    return sorted(entries, key=lambda entry: (entry.started, entry.name), reverse=True)


def _is_servable(path: Path, folder: Path) -> bool:
    return path.is_file() and path.resolve().is_relative_to(folder.resolve())


def _read_entry(folder: Path, name: str) -> RunEntry:
    path = folder / name
    try:
        run = read(path)
        tables = run_tables(run)
        marker = tables.marker() if tables.is_current(run) else None
        started = run.manifest.get("started")
        date = f"{datetime.fromisoformat(started).astimezone(UTC):%Y-%m-%d %H:%M}" if started else ""
    except (AnalysisError, OSError, ValueError) as error:
        return RunEntry(name, str(error))
    has_report = _is_servable(path / _REPORT, folder)
    if marker is None:
        state, ratio = "its analysis is out of date; analyse it again" if has_report else "not analysed", None
    else:
        state, ratio = _state(run, marker["summary"]), marker["summary"]["numbers"]["ratio"]
    link = quote(f"/{name}/{_REPORT}") if has_report else ""
    command = "" if has_report else f"roamcast analyse {shlex.quote(str(path))}"
    return RunEntry(name, state, state == "valid", run.name, run.world, str(run.seed), date, ratio, link, command)


def _state(run: Run, summary: dict[str, Any]) -> str:
    if run.invalid_because:
        return f"not valid: {'; '.join(run.invalid_because)}"
    if not summary["correct"]:
        return "safety is violated"
    if (outcome := run.manifest.get("outcome", "killed")) != "complete":
        return f"ended early: {outcome}"
    codes = sorted({row["code"] for row in summary["diagnostics"] if row["level"] == "warning"})
    return f"warnings: {', '.join(codes)}" if codes else "valid"
