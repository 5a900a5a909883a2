"""The walk past three access points in the guest: Roamcast's handoff beside one Mosquitto. Needs tshark.

Run by name: python -m benchmarks.worlds.bench_access_points [--write] [--out FOLDER] [--seeds N]
    [--first-seed N] [-j N]
"""

import argparse
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import mean

from benchmarks import measured
from roamcast.analysis.metrics.result import RunResult
from roamcast.analysis.network import access_points
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation.worlds.hwsim.frames import CHECK_BYTES
from roamcast.node.schema.ieee80211 import STANDARDS
from tests.support.access_points import BEACON_INTERVAL, BROKERS, CLIENTS
from tests.support.guest import ROOT, roamcast

COMMAND = "benchmarks/worlds/bench_access_points.py --write"
SYSTEMS = {  # by the name of its runs: the column's title, and the arguments of `run`
    "roamcast": ("Roamcast", ["access-points"]),
    "roamcast-key": ("Roamcast with a key", ["access-points", "--set=node.secret=emulated"]),
    "mqtt-5": ("Mosquitto, keep-alive 5 s", ["access-points-mqtt", "--set=middleware.settings.keepalive=5"]),
    "mqtt-1": ("Mosquitto, keep-alive 1 s", ["access-points-mqtt", "--set=middleware.settings.keepalive=1"]),
}
# A change of access point that takes longer than this many seconds included a scan of all channels.
SCAN = 1.0


def run(out: Path, system: str, seed: int) -> None:
    """Make a run unless `out` exists, and exit unless the run is valid."""
    if out.exists():
        return
    _, arguments = SYSTEMS[system]
    options = f"--seed={seed}", f"--out={out}", "--allow-commands", "--virtual-time", "--no-analysis"
    done = roamcast(ROOT, "run", *arguments, *options, timeout=None)
    if done.returncode:
        sys.exit(done.stdout + done.stderr)


def beacon_share(result: RunResult) -> float:
    """Return the share of time that the access points' beacons take, from the first one that a client captured."""
    capture = result.run.path / "captures" / f"{CLIENTS[0]}.air.pcap"
    fields = [f"-e{name}" for name in ("frame.len", "radiotap.length", "radiotap.datarate")]
    command = ["tshark", "-r", str(capture), "-c100", "-Ywlan.fc.type_subtype == 8", "-Tfields", *fields]
    length, header, rate = subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()[:3]
    airtime = STANDARDS["802.11g"].frame_time(int(length) - int(header) + CHECK_BYTES, float(rate) * 1e6)
    return len(BROKERS) * airtime / BEACON_INTERVAL


def spread(values: list[float], digits: int, unit: str) -> str:
    """Return the mean and the range."""
    if not values:
        return "none"
    return f"{mean(values):.{digits}f} {unit} ({min(values):.{digits}f} to {max(values):.{digits}f})"


def column(results: list[RunResult]) -> dict[str, str]:
    """Return one system's cells, by the title of their row."""

    def numbers(key: str, factor: float = 1) -> list[float]:
        return [factor * result.numbers[key] for result in results]

    changes = [
        change
        for result in results
        for change in access_points.changes(result.ingest.tables["host_association"], result.moves, result.tables)
        if change.resumed_after is not None  # the last changes follow the measured events
    ]
    scans = [change for change in changes if change.interruption > SCAN]
    others = [change for change in changes if change.interruption <= SCAN]
    without_beacons = [100 * (result.numbers["airtime_share"] - beacon_share(result)) for result in results]
    return {
        "delivered": f"{sum(numbers('delivered')):,.0f} of {sum(numbers('expected')):,.0f}",
        "changes with a scan, and without": f"{len(scans)} and {len(others)}",
        "radio interrupted, with a scan": spread([change.interruption for change in scans], 1, "s"),
        "events resumed after, with a scan": spread([change.resumed_after for change in scans], 1, "s"),
        "events resumed after, without": spread([change.resumed_after for change in others], 2, "s"),
        "mean latency": spread(numbers("latency_mean", 1000), 0, "ms"),
        "99 % latency": spread(numbers("latency_p99"), 1, "s"),
        "airtime": spread(numbers("airtime_share", 100), 2, "%"),
        "airtime without 802.11 beacons": spread(without_beacons, 2, "%"),
    }


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument(
        "--out", type=Path, help="keep the runs in this folder; those that are there already are reused"
    )
    parser.add_argument("--seeds", type=int, default=3, metavar="N")
    parser.add_argument("--first-seed", type=int, default=1, metavar="N")
    parser.add_argument("-j", type=int, dest="jobs", default=os.cpu_count(), metavar="N", help="parallel guests")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    seeds = range(args.first_seed, args.first_seed + args.seeds)
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(args.out or temporary).absolute()
        outs = {(name, seed): folder / f"{name}-{seed}" for seed in seeds for name in SYSTEMS}
        with ThreadPoolExecutor(args.jobs) as pool:
            list(pool.map(lambda key: run(outs[key], *key), outs))
        columns = [column([analyse_run(outs[name, seed]) for seed in seeds]) for name in SYSTEMS]
    rows = [[title, *(cells[title] for cells in columns)] for title in columns[0]]
    heading = [f"Means and ranges of {args.seeds} seeds", *(title for title, _ in SYSTEMS.values())]
    text = measured.with_provenance(measured.table(heading, rows), stamp)
    print(text)
    if args.write:
        measured.write(ROOT / "docs/how-to/emulate/access-points.md", COMMAND, text)


if __name__ == "__main__":
    main()
