"""Helpers for tests of the trace readers: small files, the samples in tests/data, and their known facts."""

import json
from functools import cache, reduce
from operator import xor
from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import Movement, TraceError, Trajectory

TRACES = Path(__file__).resolve().parents[2] / "data" / "traces"
FACTS = json.loads((TRACES / "expected.json").read_text())
PLACED = "$node_(0) set X_ 5\n$node_(0) set Y_ 6\n"

# SUMO's export for ns-2, in which car 0 leaves before car 1 arrives
CARS = """$node_(0) set X_ 0
$node_(0) set Y_ 0
$ns_ at 0 "$node_(0) setdest 0 0 1"
$ns_ at 1 "$node_(0) setdest 20 0 2"
$node_(1) set X_ 20
$node_(1) set Y_ 0
$ns_ at 30 "$node_(1) setdest 20 0 1"
$ns_ at 31 "$node_(1) setdest 0 0 1"
"""
ACTIVITY = (
    '$ns_ at 0.0 "$g(0) start"; # SUMO-ID: a\n$ns_ at 12.0 "$g(0) stop"; # SUMO-ID: a\n'
    '$ns_ at 30.0 "$g(1) start"; # SUMO-ID: b\n$ns_ at 50 "$g(1) stop"; # SUMO-ID: b\n'
)


def read(folder: Path, content: str | bytes, name: str = "trace", **options) -> Movement:
    """Write a file and read it as a trace. The default name says nothing about the format."""
    (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return mobility.read(folder / name, **options)


def read_log(folder: Path, text: str, **options) -> Movement:
    """Read the log of host "pi" with its own times. Each character is one byte."""
    return read(folder, text.encode("latin-1"), "pi.log", time_zero="file", **options)


def refusal(folder: Path, content: str | bytes, name: str = "trace", **options) -> str:
    """Return the one-line error for a file, without the folder's path."""
    with pytest.raises(TraceError) as caught:
        read(folder, content, name, **options)
    assert "\n" not in str(caught.value)
    return str(caught.value).replace(f"{folder}/", "")


@cache
def sample(name: str, **options) -> Movement:
    """Read a file of tests/data/traces."""
    return mobility.read(TRACES / name, **options)


def raw_sample(name: str, **options) -> Movement:
    """Read a file of tests/data/traces as its facts describe it: with its own times and the listed options."""
    return sample(name, **FACTS.get(name, {}).get("read_as", {}) | {"format": None, "time_zero": "file"} | options)


def codes(movement: Movement) -> list[str]:
    """Return the codes of a trace's warnings."""
    return [warning.code for warning in movement.warnings]


def times_by_host(movement: Movement) -> dict[str, list[float]]:
    """Return the waypoint times (s) by host name."""
    return {name: path.times.tolist() for name, path in zip(movement.names, movement.trajectories)}


def degrees(movement: Movement) -> np.ndarray:
    """Return the (k, 2) latitudes and longitudes of the first host's waypoints."""
    return movement.origin.to_degrees(movement.trajectories[0].points)


def x_at(movement: Movement, *times: float, host: int = 0) -> list[float | None]:
    """Return a host's x (m) at each time, or None while it is absent."""
    return [round(movement.positions(t)[host, 0], 6) if movement.present(t)[host] else None for t in times]


def waypoints(*rows: tuple[float, ...], presence=None) -> Trajectory:
    """Return the trajectory through (t, x, y) or (t, x, y, z)."""
    table = np.array(rows, dtype=float)
    return Trajectory(table[:, 0], table[:, 1:], presence)


def sentence(body: str) -> str:
    """Return an NMEA sentence with its checksum."""
    return f"${body}*{reduce(xor, body.encode()):02X}\r\n"


def write_walk(folder: Path) -> Path:
    """Write a scenario of two phones 20 m apart. One starts late, repeats a fix, has a gap, and is 47 m higher."""
    (folder / "walk").mkdir()
    phones = {"ann": (11, 60, range(0, 301, 5)), "ben": (11.00027, 107, [5, *range(5, 100, 5), *range(180, 301, 5)])}
    for name, (longitude, height, times) in phones.items():
        points = "".join(
            f'<trkpt lat="{48 + t * 12e-6:.6f}" lon="{longitude}"><ele>{height}</ele>'
            f"<time>2026-05-02T09:{t // 60:02}:{t % 60:02}Z</time></trkpt>\n"
            for t in times
        )
        (folder / "walk" / f"{name}.gpx").write_text(f"<gpx><trk><trkseg>{points}</trkseg></trk></gpx>")
    (folder / "walk.toml").write_text(
        'run.duration = 290\nmobility.trace = "walk"\nradio.range = 50\nworkload.kinds = 2\n'
    )
    return folder / "walk.toml"
