"""Time and peak memory for reading large traces, finding contacts and computing their statistics.

Run by name: python -m benchmarks.performance.bench_traces [--write | bonnmotion | ns2 | fcd | contacts ...]
With --write, the tables replace those in docs/results/performance.md. Each row is measured in a new process. Times are
processor times, and memory is the peak resident size of the process, including Python and its libraries.
"""

from __future__ import annotations

import multiprocessing
import re
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np

from benchmarks import measured
from roamcast import mobility
from roamcast.mobility import statistics

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/results/performance.md"
COMMAND = "benchmarks/performance/bench_traces.py --write"
PARTS = ("bonnmotion", "ns2", "fcd", "contacts")
WAYPOINTS = 1_000_000
FCD_BYTES = 100_000_000
RANGE = 100.0  # m
FILES = (  # part, description, file name, hosts
    ("bonnmotion", "BonnMotion", "a.movements", 100),
    ("bonnmotion", "BonnMotion, gzipped", "b.movements.gz", 10_000),
    ("ns2", "ns-2", "c.ns_movements", 100),
)
WALKING = (0.5, 2.0)  # m/s
DRIVING = (1.0, 20.0)  # m/s
CROWDS = (  # hosts, side of the square in m, speeds, duration in s
    (100, 1100, WALKING, 900),
    (3000, 6000, WALKING, 900),
    (1000, 3500, DRIVING, 3600),
)


def million(hosts: int) -> mobility.Movement:
    """Return random waypoints at full precision. There are no pauses, because ns-2 needs no line for them."""
    draw = np.random.default_rng(1)
    each = WAYPOINTS // hosts
    times = np.cumsum(draw.uniform(50, 100, (hosts, each)), axis=1)
    parts = [mobility.Trajectory(row - row[0], draw.random((each, 2)) * 1000) for row in times]
    return mobility.Movement([str(k) for k in range(hosts)], parts, max(part.times[-1] for part in parts))


def write_fcd(path: Path) -> None:
    """FCD with SUMO's default attributes: a vehicle departs every second and drives for 500 s."""
    with path.open("w") as file:
        file.write('<?xml version="1.0" encoding="UTF-8"?>\n<fcd-export>\n')
        t = 0
        while file.tell() < FCD_BYTES:
            file.write(f'    <timestep time="{t:.2f}">\n')
            for car in range(max(0, t - 499), t + 1):
                x = 9.0 * (t - car) + 0.004 * (t - car) ** 2
                file.write(
                    f'        <vehicle id="car{car}" x="{x:.2f}" y="{car % 50 * 100:.2f}" angle="90.00" '
                    f'type="DEFAULT_VEHTYPE" speed="{9 + 0.008 * (t - car):.2f}" pos="{x:.2f}" '
                    f'lane="E{car % 50}_0" slope="0.00"/>\n'
                )
            file.write("    </timestep>\n")
            t += 1
        file.write("</fcd-export>\n")


def read(path: Path) -> str:
    movement, seconds = _timed(lambda: mobility.read(path))
    return f"{path.stat().st_size / 1e6:.0f} MB | {len(movement):,} | {seconds:.2f} s | {_peak()}"


def meet(hosts: int, side: float, speeds: tuple[float, float], duration: float) -> str:
    movement = mobility.random_waypoint(hosts, (side, side), speeds, (0.0, 30.0), duration, seed=1)
    contacts, finding = _timed(lambda: movement.contacts(RANGE))
    known = mobility.Movement(movement.names, movement.trajectories, duration, links=contacts)
    _, counting = _timed(lambda: statistics.network(known, RANGE, 0.0, duration))
    _, placing = _timed(lambda: sum(len(movement.positions(step / 10)) for step in range(1000)))
    return f"{len(contacts):,} | {finding:.2f} s | {counting:.2f} s | {_peak()} | {placing * 1e3:.0f} us"


def tables(parts: list[str], folder: Path) -> Iterator[str]:
    yield f"| file | size | hosts | time to read | memory |\n{'|---' * 5}|\n"
    for part, what, name, hosts in FILES:
        if part in parts:
            mobility.write(million(hosts), folder / name)
            yield f"| {what}, a million waypoints | {_in_new_process(read, folder / name)} |\n"
    if "fcd" in parts:
        write_fcd(folder / "d.fcd.xml")
        yield f"| SUMO FCD | {_in_new_process(read, folder / 'd.fcd.xml')} |\n"
    if "contacts" in parts:
        yield (
            "\n| hosts | side (m) | speed (m/s) | duration (s) | contacts | time to find them | degree and partitions "
            f"| memory | all positions at one time |\n{'|---' * 9}|\n"
        )
        for hosts, side, speeds, duration in CROWDS:
            result = _in_new_process(meet, hosts, side, speeds, duration)
            yield f"| {hosts:,} | {side:,} | {speeds[0]:g} to {speeds[1]:g} | {duration:,} | {result} |\n"


def _in_new_process(function: Callable[..., str], *arguments: object) -> str:
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        return pool.submit(function, *arguments).result()


def _timed(action: Callable[[], Any]) -> tuple[Any, float]:
    began = time.process_time()
    return action(), time.process_time() - began


def _peak() -> str:
    """From /proc, because getrusage would include the peak of the parent."""
    kibibytes = int(re.findall(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[0])
    return f"{kibibytes * 1024 / 1e6:,.0f} MB"


def main() -> None:
    write = sys.argv[1:] == ["--write"]
    parts = list(PARTS) if write else sys.argv[1:] or list(PARTS)
    if not set(parts) <= set(PARTS):
        raise SystemExit(f"found {' '.join(parts)}; give --write alone, or any of {', '.join(PARTS)}")
    stamp = measured.stamp()
    text = ""
    with tempfile.TemporaryDirectory() as folder:
        for piece in tables(parts, Path(folder)):
            print(piece, end="", flush=True)
            text += piece
    if write:
        measured.write(PAGE, COMMAND, measured.with_provenance(text, stamp))


if __name__ == "__main__":
    main()
