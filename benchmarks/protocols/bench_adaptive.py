"""The default node on selected scenarios: fast hosts, hosts that suit the tree, and changing speeds.

Run by name: python -m benchmarks.protocols.bench_adaptive [--write]
--write puts the tables into docs/results/which-protocol.md. This takes about five processor minutes.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Iterator
from pathlib import Path

from benchmarks import measured
from benchmarks.protocols.bench_drawn import PAGE, percent
from benchmarks.runs import Metrics
from roamcast import topologies
from roamcast.emulation.experiments.studies.backends import measure_keys, measure_scenario
from tests.support import changing_speeds
from tests.support.drawn_scenarios import draw

COMMAND = "benchmarks/protocols/bench_adaptive.py --write"
FAST = ("fast-fading-60", "fast-fading-100", "fast-disk-100", "fast-80211b-16", "flows")
SLOW = ("park", "load", "burst", "gray-zone", "sparse", "../roaming-clients")
SEEDS = (11, 12, 13)
HEAD = ["scenario", "broadcasting", "share of the bound", "95th percentile of latency", "airtime, summed over hosts"]


def row(label: str, metrics: Metrics) -> list[object]:
    shares = [percent(metrics[key]) for key in ("broadcast_share", "ratio_to_bound")]
    return [label, *shares, f"{1000 * metrics['latency_p95']:,.0f} ms", f"{100 * metrics['airtime_share']:.2f} %"]


def rows(folder: Path) -> Iterator[list[object]]:
    yield row("draw 17: 100 hosts on 802.11b", measure_keys(draw(17).keys)["numbers"])
    for name in FAST + SLOW:
        path = measured.ROOT / f"topologies/envelope/{name}.toml"
        yield row(f"`{path.stem}`", measure_scenario(topologies.load(path))["numbers"])
    for seed in SEEDS:
        metrics, changes = changing_speeds.simulate(changing_speeds.walk_drive_walk(folder, seed))
        yield row(f"walk, drive, walk: back on the tree after {changing_speeds.return_time(changes):.0f} s", metrics)
    metrics, _ = changing_speeds.simulate(changing_speeds.still_beside_fast(folder, SEEDS[0]))
    yield row("still hosts beside fast ones", metrics)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        text = "\n".join([measured.stamp(load=False), measured.table(HEAD, list(rows(Path(folder))))])
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
