"""Reads the host's position from gpsd, whose protocol is one JSON object per line over TCP (gpsd_json(5))."""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Sequence
from datetime import datetime
from urllib.parse import urlsplit

import trio

from roamcast.node.filters.location.geometry import Position, coordinates, project
from roamcast.node.host import print_status

PORT = 2947
RETRY_DELAY = 2.0  # s between connection attempts
SILENCE_TIMEOUT = 30.0  # s; a remote gpsd can vanish without closing the connection
MIN_INTERVAL = 0.9  # s between positions; gpsd reports a fix once per sentence, and some receivers run at 10 Hz
MAX_LINE = 65536  # bytes
_WATCH = b'?WATCH={"enable":true,"json":true};\n'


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
                problem = "no reports; check the receiver"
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
