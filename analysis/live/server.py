"""A local web server for a list of studies and runs, their reports and live maps. It serves no other file."""

import json
import shlex
import sys
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from functools import lru_cache
from html import escape
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer
from typing import Any, NamedTuple
from urllib.parse import quote, unquote, urlsplit

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import study_table
from roamcast.analysis.io.catalog import is_study
from roamcast.analysis.io.run import Run, read
from roamcast.analysis.io.warehouse import find_tables, is_warehouse
from roamcast.analysis.live.run import follow_run, is_running
from roamcast.analysis.live.snapshot import LiveMap
from roamcast.analysis.report.page import render_page
from roamcast.errors import RoamcastError
from roamcast.migrations.tables import is_earlier

HOST = "127.0.0.1"
_REPORT = "report.html"
# A report's file cannot know where it is served, so the server adds the link to the start page.
_LINK_BACK = '<header><a id="back" href="/">← all runs</a>'.encode()
_HEADERS = {
    "Content-Type": "text/html; charset=utf-8",
    # A report is self-contained, so it may neither load nor send anything.
    "Content-Security-Policy": "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "Cache-Control": "no-store",
}
_LIVE_PAGE = "live"
_LIVE_DATA = "live.json"
_LIVE_HEADERS = {"Content-Security-Policy": _HEADERS["Content-Security-Policy"] + "; connect-src 'self'"}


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
    link: str = ""  # to the live map or the report, if there is one
    command: str = ""  # writes the report, if there is none
    is_live: bool = False
    ratio_all: float | None = None  # if `ratio` leaves out hosts that were down


class StudyEntry(NamedTuple):
    """A row in the list of studies."""

    name: str  # the path within the served folder
    link: str
    written: str  # UTC

    @classmethod
    def read(cls, folder: Path, name: str) -> StudyEntry:
        report = folder / name / _REPORT
        written = datetime.fromtimestamp((report if report.is_file() else report.parent).stat().st_mtime, UTC)
        return cls(name, quote(f"/{name}/{_REPORT}"), f"{written:%Y-%m-%d %H:%M}")


class ReportServer(ThreadingTCPServer):
    """Serves a run, a study, a folder of these, or a live map on loopback. Raises AnalysisError.

    Port 0 selects a free port. HTTPServer is not the base class, because it makes a DNS query when it starts.
    `render` returns the report of a study or a warehouse that has no report.html, as earlier versions left them.
    """

    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, content: Path | LiveMap, port: int, render: Callable[[Path], bytes] | None = None) -> None:
        self._render = render
        self.content = _open(content) if isinstance(content, Path) else content
        try:
            super().__init__((HOST, port), _Handler)
        except OSError as error:
            raise AnalysisError(
                f"{HOST}:{port}: cannot listen there ({error.strerror}); give another with --port, or 0 for any free "
                "port"
            ) from None
        self.port = int(self.server_address[1])

    def report_of(self, path: Path, folder: Path) -> bytes:
        """Return the report of a run, a study or a warehouse in the served folder. Raises RoamcastError."""
        if _is_servable(path / _REPORT, folder):
            # The page's commands name its folder.
            location = f'<head><meta name="folder" content="{escape(str(path.resolve()))}">'
            return (path / _REPORT).read_bytes().replace(b"<head>", location.encode(errors="replace"), 1)
        if self._render is None or not _has_results(path, folder):
            raise AnalysisError("There is no such report; the list of runs is at /")
        return self._render(path)

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)


class _Handler(BaseHTTPRequestHandler):
    server: ReportServer
    timeout = 10.0  # s

    def do_GET(self) -> None:
        content = self.server.content
        path = unquote(urlsplit(self.path).path)
        # The Host header reveals DNS rebinding. Its port may differ from ours, as through an SSH tunnel.
        if self.headers.get("Host", "").partition(":")[0] not in (HOST, "localhost"):
            self.send_error(HTTPStatus.FORBIDDEN, explain=f"Use http://{HOST}:{self.server.port}/")
            return
        try:
            if isinstance(content, Path):
                self._serve_folder(content, path)
            else:
                self._serve_live(content, path[1:] or _LIVE_PAGE)
        except (RoamcastError, FileNotFoundError) as error:  # the run was deleted, or has a newer format
            self.send_error(HTTPStatus.NOT_FOUND, explain=str(error))

    def _serve_live(self, live: LiveMap, page: str) -> None:
        if page == _LIVE_DATA:
            self._send(json.dumps(live.data()).encode(), {"Content-Type": "application/json"})
        elif page == _LIVE_PAGE:
            html = render_page("live.html", title=live.title, data=live.data(), listed=live is not self.server.content)
            self._send(html.encode(errors="replace"), _LIVE_HEADERS)
        else:
            self.send_error(HTTPStatus.NOT_FOUND, explain="The live map is at /")

    def _serve_folder(self, folder: Path, path: str) -> None:
        run, _, page = path[1:].rpartition("/")
        if page in (_LIVE_PAGE, _LIVE_DATA) and run in find_runs(folder):
            self._serve_live(_live_map(folder / run, (folder / run / "scenario.toml").stat().st_mtime_ns), page)
        elif path in ("/", f"/{_REPORT}") and _has_own_report(folder):
            self._send(self.server.report_of(folder, folder))
        elif path == "/":
            studies = [StudyEntry.read(folder, name) for name in find_studies(folder)]
            html = render_page("runs.html", folder=folder.resolve(), runs=list_runs(folder), studies=studies)
            self._send(html.encode(errors="replace"))
        elif page == _REPORT and run in [*find_runs(folder), *find_studies(folder)]:
            self._send(self.server.report_of(folder / run, folder).replace(b"<header>", _LINK_BACK, 1))
        else:
            self.send_error(HTTPStatus.NOT_FOUND, explain="There is no such report; the list of runs is at /")

    do_HEAD = do_GET

    def _send(self, body: bytes, headers: Mapping[str, str] = {}) -> None:
        self.send_response(HTTPStatus.OK)
        for name, value in {**_HEADERS, **headers, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Keep requests out of the terminal."""


def _open(folder: Path) -> Path | LiveMap:
    """Return the folder, or the live map if it is a single run in progress."""
    if not folder.is_dir():
        raise AnalysisError(f"{folder}: no such folder; give the one that contains your runs")
    if not (folder / "scenario.toml").is_file():
        return folder
    if is_running(read(folder)):
        return follow_run(folder)
    if not _has_own_report(folder):
        raise AnalysisError(f"{folder}: has no report yet; make it with `roamcast analyse {shlex.quote(str(folder))}`")
    return folder


@lru_cache(maxsize=8)
def _live_map(path: Path, created: int) -> LiveMap:
    """Cache a run's map between requests. `created` distinguishes it from an earlier run at the same path."""
    return follow_run(path)


def find_runs(folder: Path) -> list[str]:
    """Return the relative paths of the runs in a folder, in its subfolders and in its studies."""
    scenarios = [
        *folder.glob("*/scenario.toml"),
        *folder.glob("*/*/scenario.toml"),
        *folder.glob("*/runs/*/scenario.toml"),
        *folder.glob("*/*/runs/*/scenario.toml"),
    ]
    return [path.parent.relative_to(folder).as_posix() for path in scenarios if _is_servable(path, folder)]


def find_studies(folder: Path) -> list[str]:
    """Return the relative paths of the finished studies and the warehouses in a folder and in its subfolders."""
    candidates = [path for pattern in ("*/", "*/*/") for path in sorted(folder.glob(pattern))]
    return [path.relative_to(folder).as_posix() for path in candidates if _has_results(path, folder)]


def describe_content(folder: Path) -> str:
    """Return the kind of a folder's content, as in "3 runs in"."""
    if _has_own_report(folder):
        return "the report of"
    runs = len(find_runs(folder))
    studies = len(find_studies(folder))
    if not studies:
        return f"{runs} runs in"
    return f"{studies} {'study' if studies == 1 else 'studies'} and {runs} recorded runs in"


def _has_own_report(folder: Path) -> bool:
    """Return whether the folder is itself a run with a report, a finished study or a warehouse."""
    is_run = (folder / "scenario.toml").is_file()
    return _is_servable(folder / _REPORT, folder) if is_run else _has_results(folder, folder)


def _has_results(path: Path, folder: Path) -> bool:
    """Return whether a path in the served folder is a finished study, or a warehouse of its own."""
    if is_study(path):
        return _is_servable(path / _REPORT, folder) or _is_servable(path / study_table.NAME, folder)
    is_part = path != folder and (is_study(path.parent) or (path.parent / "scenario.toml").is_file())
    return not is_part and is_warehouse(path) and path.resolve().is_relative_to(folder.resolve())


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
        tables = find_tables(run)
        marker = tables.marker()
        if marker and not is_earlier(marker) and tables.is_outdated(run):
            marker = None
        started = run.manifest.get("started")
        date = f"{datetime.fromisoformat(started).astimezone(UTC):%Y-%m-%d %H:%M}" if started else ""
    except (RoamcastError, OSError, OverflowError, ValueError) as error:
        return RunEntry(name, str(error))
    if is_running(run):
        link = quote(f"/{name}/{_LIVE_PAGE}")
        return RunEntry(name, "running", True, run.name, run.world, str(run.seed), date, link=link, is_live=True)
    has_report = _is_servable(path / _REPORT, folder)
    if marker is None:
        state = "its analysis is out of date; analyse it again" if has_report else "not analysed"
        numbers = {}
    else:
        state = _state(run, marker["summary"])
        numbers = marker["summary"]["numbers"]
    link = quote(f"/{name}/{_REPORT}") if has_report else ""
    command = "" if has_report else f"roamcast analyse {shlex.quote(str(path))}"
    entry = RunEntry(
        name, state, state == "valid", run.name, run.world, str(run.seed), date, link=link, command=command
    )
    ratio_all = numbers.get("ratio_all") if numbers.get("node_down") else None
    return entry._replace(ratio=numbers.get("ratio"), ratio_all=ratio_all)


def _state(run: Run, summary: dict[str, Any]) -> str:
    if run.invalid_because:
        return f"not valid: {'; '.join(run.invalid_because)}"
    if not summary["correct"]:
        return "safety is violated"
    if (outcome := run.manifest.get("outcome", "killed")) != "complete":
        return f"ended early: {outcome}"
    codes = sorted({row["code"] for row in summary["diagnostics"] if row["level"] == "warning"})
    return f"warnings: {', '.join(codes)}" if codes else "valid"
