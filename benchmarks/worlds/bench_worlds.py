"""The same scenarios in sim, hwsim and mininet: the shipped study of speed, a saturated channel and a fading radio.

Run by name: python -m benchmarks.worlds.bench_worlds {speed | radios} [--write]
It needs the guest and Mininet-WiFi. The sweeps go to studies/, and resume if they are interrupted.
"""

from __future__ import annotations

import argparse
from collections import defaultdict
from statistics import fmean

import roamcast
from benchmarks import measured
from benchmarks.measured import ROOT
from roamcast.analysis.report import figures
from roamcast.emulation.experiments.studies import store
from roamcast.emulation.experiments.studies.study import SweepResults

PAGE = ROOT / "docs/results/worlds.md"
FIGURE = "figures/studies/worlds.svg"
WORLDS = ("sim", "hwsim", "mininet")
RADIOS = [
    {
        "label": "saturated",
        "run": {"duration": 10, "grace": 2},
        "hosts": {"count": 6},
        "mobility": {"area": [80, 80], "speed": 1},
        "radio": {"data_rate": 6e6},
        "workload": {"kinds": 1, "start": 4, "publish_interval": 0.04, "payload": 1000},
    },
    {
        "label": "fading",
        "mobility": {"area": [450, 450], "speed": 5},
        "radio": {"model": "log_distance", "tx_power": 16},
    },
]
COLUMNS = (  # title, key, factor, decimals
    ("median latency, ms", "latency_median", 1000, 1),
    ("repairs", "repairs", 1, 0),
    ("airtime, %", "airtime_share", 100, 1),
    ("CPU s per run", "cpu", 1, 0),
)


def sweep(folder: str, **tables) -> SweepResults:
    results = roamcast.sweep("worlds", ROOT / "studies" / folder, virtual_time=True, **tables)
    assert not results.failed, results.failed
    return results


def table(results: SweepResults) -> str:
    """Return a row of means for each setting, with the delivery of every seed."""
    cpu = {path.stem[:12]: store.read(path)["cpu"] for path in results.folder.glob("results/*.json")}
    settings = defaultdict(list)
    for row in results.outcome.table.rows:
        label, has_label, _ = row.setting.partition(":")
        name = label if has_label else f"{row.values['mobility.speed'][0]:g} m/s"
        settings[name, row.values["run.world"]].append(row.numbers | {"cpu": cpu[row.run_id.partition("-")[2]]})
    header = ["", "world", "delivered, %", *(title for title, *_ in COLUMNS)]
    rows = [header, ["---"] * len(header)]
    for (name, world), runs in settings.items():
        ratios = [100 * run["ratio"] for run in runs]
        delivery = f"{fmean(ratios):.1f}"
        if len(ratios) > 1:
            delivery += f" ({', '.join(f'{ratio:.0f}' for ratio in ratios)})"
        means = [f"{factor * fmean(run[key] for run in runs):.{decimals}f}" for _, key, factor, decimals in COLUMNS]
        rows.append([name if world == WORLDS[0] else "", f"`{world}`", delivery, *means])
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=("speed", "radios"))
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    text = ""
    if args.part == "speed":
        results = sweep("worlds")
        text += f"![Delivery, repairs and bytes per delivery against speed in three worlds]({FIGURE})\n\n"
        if args.write:
            path = PAGE.parent / FIGURE
            charts = results.charts(["ratio", "repairs", "bytes_per_delivery"])
            path.write_bytes(figures.export(charts, path.with_suffix(""))[path])
    else:
        results = sweep("worlds-radios", settings=RADIOS, grid={"run.world": WORLDS}, seeds="1")
    text += table(results)
    text = measured.with_provenance(text, stamp)
    print(text)
    if args.write:
        measured.write(PAGE, f"benchmarks/worlds/bench_worlds.py {args.part} --write", text)


if __name__ == "__main__":
    main()
