"""Reads the host's position from gpsd, whose protocol is one JSON object per line over TCP (gpsd_json(5))."""

import json
import math
import socket
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime
from typing import NamedTuple
from urllib.parse import urlsplit

import trio

from roamcast.node.filters.location.geometry import Position, coordinates, project
from roamcast.node.host import print_status

PORT = 2947
RETRY_DELAY = 2.0  # s between connection attempts
SILENCE_TIMEOUT = 30.0  # s; a remote gpsd can vanish without closing the connection
MIN_INTERVAL = 0.9  # s between positions; gpsd reports a fix once per sentence, and some receivers run at 10 Hz
PROBE_TIME = 3.0  # s that `probe` waits for a fix; receivers report once a second
MAX_LINE = 65536  # bytes
_WATCH = b'?WATCH={"enable":true,"json":true};\n'
# Debian's gpsd finds neither receivers on the serial pins, nor those behind common USB serial adapters.
NAME_THE_RECEIVER = 'name the receiver in /etc/default/gpsd, as in DEVICES="/dev/ttyUSB0", and restart gpsd'


class Receivers(NamedTuple):
    """What a gpsd knows about its receivers."""

    paths: list[str]
    are_heard: bool
    have_fix: bool


def parse_address(text: str) -> tuple[str, int] | None:
    """Return the host and port of "HOST" or "HOST:PORT", or None if the text is neither."""
    try:
        address = urlsplit(f"//{text}")
        if not address.hostname or address.netloc != text:
            return None
        return address.hostname.encode("idna").decode(), address.port or PORT
    except ValueError:
        return None


def parse_fix(line: bytes, origin: Sequence[float] | None) -> Position | None:
    """Return the position in a TPV report with a fix, or None. Meters need an `origin` (latitude, longitude)."""
    try:
        report = json.loads(line)
    except (ValueError, RecursionError):
        return None
    if not isinstance(report, dict) or report.get("class") != "TPV" or report.get("mode") not in (2, 3):
        return None
    if (degrees := coordinates((report.get("lat"), report.get("lon")), 2)) is None:
        return None
    latitude, longitude = degrees
    try:
        unix_time = datetime.fromisoformat(str(report.get("time"))).timestamp()
    except ValueError:  # the receiver has not sent the date yet
        unix_time = None
    if origin is None:
        return Position(None, None, latitude, longitude, unix_time)
    x, y = project(latitude, longitude, origin)
    return Position(round(x, 2), round(y, 2), latitude, longitude, unix_time)


def probe(host: str, port: int) -> Receivers:
    """Watch a gpsd until its first fix, or for PROBE_TIME. Raises OSError or ValueError if no gpsd answers there."""
    deadline = time.monotonic() + PROBE_TIME
    paths: list[str] | None = None
    are_heard = have_fix = False
    with socket.create_connection((host, port), PROBE_TIME) as sock, sock.makefile("rb") as stream:
        sock.sendall(_WATCH)  # gpsd opens its receivers only while a client watches
        with suppress(TimeoutError):
            while paths != [] and not have_fix and time.monotonic() < deadline:
                line = stream.readline(MAX_LINE)
                match json.loads(line):
                    case {"class": "DEVICES", "devices": devices}:
                        paths = [device["path"] for device in devices]
                    case {"class": "TPV" | "SKY"}:
                        are_heard = True
                        have_fix = parse_fix(line, None) is not None
    if paths is None:
        raise TimeoutError("no list of receivers")
    return Receivers(paths, are_heard, have_fix)


class GpsdClient:
    """Passes about one fix per second to `on_fix`. Raises ValueError for a malformed `address`."""

    def __init__(self, address: str, origin: Sequence[float] | None, on_fix: Callable[[Position], object]) -> None:
        if (parsed := parse_address(address)) is None:
            raise ValueError(f"gpsd: found {address!r}; expected HOST or HOST:PORT")
        self._host, self._port = parsed
        self._origin = origin
        self._on_fix = on_fix
        self._last_fix = -math.inf  # s
        self._working: bool | None = None

    async def run(self) -> None:
        """Read fixes until cancelled, and reconnect after every failure."""
        while True:
            try:
                async with await trio.open_tcp_stream(self._host, self._port) as stream:
                    await self._read(stream)
                problem = "the connection was closed"
            except (OSError, trio.BrokenResourceError):
                problem = "no connection; check that gpsd runs"
            except trio.TooSlowError:
                problem = f"no reports; {NAME_THE_RECEIVER}"
            self._report(False, f"{problem}. The node keeps trying")
            await trio.sleep(RETRY_DELAY)

    async def _read(self, stream: trio.SocketStream) -> None:
        await stream.send_all(_WATCH)
        partial = b""
        while len(partial) <= MAX_LINE:
            with trio.fail_after(SILENCE_TIMEOUT):
                data = await stream.receive_some()
            if not data:
                return
            *lines, partial = (partial + data).split(b"\n")
            if trio.current_time() - self._last_fix < MIN_INTERVAL:
                continue
            if fix := next(filter(None, (parse_fix(line, self._origin) for line in reversed(lines))), None):
                self._last_fix = trio.current_time()
                self._report(True, "receiving positions")
                self._on_fix(fix)

    def _report(self, working: bool, text: str) -> None:
        if working != self._working:
            self._working = working
            print_status(f"gpsd at {self._host}:{self._port}: {text}")
