"""A real gpsd on loopback, fed by gpsfake."""

import operator
import os
import signal
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import reduce
from pathlib import Path

START = 1_790_000_000  # Unix time of the first fix


def write_nmea(path: Path, fixes: Iterable[tuple[float, float]], start: float = START, status: str = "A") -> Path:
    """Write one RMC sentence per (latitude, longitude), a second apart. The `status` V means no fix."""

    def angle(degrees: float, digits: int, hemispheres: str) -> str:
        whole, minutes = divmod(round(abs(degrees) * 60, 5), 60)
        return f"{whole:0{digits}.0f}{minutes:08.5f},{hemispheres[int(degrees < 0)]}"

    with path.open("w") as file:
        for second, (latitude, longitude) in enumerate(fixes):
            time = datetime.fromtimestamp(start + second, UTC)
            place = f"{angle(latitude, 2, 'NS')},{angle(longitude, 3, 'EW')}"
            body = f"GPRMC,{time:%H%M%S}.00,{status},{place},0.0,0.0,{time:%d%m%y},,,{'A' if status == 'A' else 'N'}"
            file.write(f"${body}*{reduce(operator.xor, body.encode()):02X}\r\n")
    return path


@contextmanager
def gpsfake(log: Path, port: int = 2947, interval: float = 1.0, prefix: Sequence[str] = ()) -> Iterator[None]:
    """Serve an NMEA log, one sentence per `interval` s. `prefix` is a command that enters a namespace."""
    command = [*prefix, "gpsfake", "-q", "-P", str(port), "-c", str(interval), str(log)]
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}  # gpsfake needs the system's Python
    with subprocess.Popen(command, env=environment, start_new_session=True) as process:
        try:
            yield
        finally:
            os.killpg(process.pid, signal.SIGTERM)
            try:
                process.wait(1)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
