"""The same scenarios in sim, hwsim and mininet: the shipped study, and two other radios.

Run by name: python -m benchmarks.worlds.bench_worlds {protocols | radios} [--write]
It needs the guest and Mininet-WiFi. The sweeps go to studies/, and resume if they are interrupted.
"""

import argparse
import math
from collections import defaultdict
from statistics import fmean

import roamcast
from benchmarks import measured
from benchmarks.measured import ROOT
from roamcast.analysis.report import figures
from roamcast.experiments.studies.study import SweepResults

PAGE = ROOT / "docs/results/worlds.md"
FIGURE = "figures/studies/worlds.svg"
WORLDS = ("sim", "hwsim", "mininet")
# The cases in RADIOS use a small network without churn, and the tree as published.
SMALL_NETWORK = {
    "run.duration": 22,
    "run.warm_up": 6,
    "run.deadline": 1,
    "hosts.count": 8,
    "churn.uptime": math.inf,
    "node.preset": "published",
    "workload.kinds": 2,
    "workload.publish_interval": 1,
}
RADIOS = [
    {
        **SMALL_NETWORK,
        "label": "saturated",
        "run.duration": 10,
        "run.grace": 2,
        "hosts.count": 6,
        "mobility.area": [80, 80],
        "mobility.speed": 1,
        "radio.data_rate": 6e6,
        "workload.kinds": 1,
        "workload.start": 4,
        "workload.publish_interval": 0.04,
        "workload.payload": 1000,
    },
    {
        **SMALL_NETWORK,
        "label": "fading",
        "mobility.area": [450, 450],
        "mobility.speed": 5,
        "radio.model": "log_distance",
        "radio.tx_power": 16,
    },
]
COLUMNS = (  # title, key, factor, decimals
    ("median latency, ms", "latency_median", 1000, 1),
    ("repairs", "repairs", 1, 0),
    ("airtime, %", "airtime_share", 100, 1),
    ("CPU s per run", "cpu", 1, 0),
)


def sweep(folder: str, **tables) -> SweepResults:
    results = roamcast.sweep("worlds", ROOT / "studies" / folder, virtual_time=True, jobs=1, **tables)
    assert not results.failed, results.failed
    return results


def table(results: SweepResults) -> str:
    """Return a row of means for each setting, with the delivery of every seed."""
    cpu = {run.run_id: run.marker["sweep"]["cpu"] for run in results.runs}
    settings = defaultdict(list)
    for row in results.outcome.table.rows:
        name, _, varied = row.setting.partition(":")
        if "uptime" in varied:
            name += ", no churn" if "uptime=inf" in varied else ", churn"
        settings[name, row.values["run.world"]].append(row.numbers | {"cpu": cpu[row.run_id]})
    header = ["", "world", "delivered, %", *(title for title, *_ in COLUMNS)]
    rows = [header, ["---"] * len(header)]
    for (name, world), runs in settings.items():
        ratios = [100 * run["ratio"] for run in runs]
        delivery = f"{fmean(ratios):.1f}"
        if len(ratios) > 1:
            delivery += f" ({', '.join(f'{ratio:.0f}' for ratio in ratios)})"
        means = [f"{factor * fmean(run[key] for run in runs):.{decimals}f}" for _, key, factor, decimals in COLUMNS]
        means = [mean.replace("nan", "") for mean in means]  # only the tree has repairs
        rows.append([name if world == WORLDS[0] else "", f"`{world}`", delivery, *means])
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=("protocols", "radios"))
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    text = ""
    if args.part == "protocols":
        results = sweep("worlds")
        text += f"![The delivery of three protocols with and without churn in three worlds]({FIGURE})\n\n"
        if args.write:
            path = PAGE.parent / FIGURE
            charts = results.charts("ratio", x="churn.uptime", panels="node.strategy")
            path.write_bytes(figures.export(charts, path.with_suffix(""))[path])
        text += table(results)
    else:
        results = sweep("worlds-radios", settings=RADIOS, grid={"run.world": WORLDS}, seeds="1-4")
        text += table(results)
    text = measured.with_provenance(text, stamp)
    print(text)
    if args.write:
        measured.write(PAGE, f"benchmarks/worlds/bench_worlds.py {args.part} --write", text)


if __name__ == "__main__":
    main()
