"""The default node beside three fixed strategies, on ordinary scenarios that are drawn at random.

Run by name: python -m benchmarks.protocols.bench_drawn [--write] [--keep FOLDER] [--draws FIRST LAST]
Tune on draws 1 to 40, and report on others. --write puts the tables into docs/results/which-protocol.md. A draw takes
a few processor minutes; with --keep, a second start does only the missing runs.
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path
from statistics import mean, median

from benchmarks import measured
from benchmarks.runs import Metrics, measure_all
from tests.support.inputs.drawn_scenarios import draw

PAGE = measured.ROOT / "docs/results/which-protocol.md"
COMMAND = "benchmarks/protocols/bench_drawn.py --write"
DURATION = 200  # s
SETTINGS = {"default": {}} | {
    f"`{name}`": {"node.strategy": name} for name in ("subscription", "shortest_path", "counter_flood")
}
ALL_DRAWS = "data/draws.csv"
COLUMNS = {  # heading: metric, scale, digits
    "% of the bound": ("ratio_to_bound", 100, 1),
    "p95 latency in ms": ("latency_p95", 1000, 0),
    "airtime in %": ("airtime_share", 100, 1),
}
WORST_DRAWS = 5
MARGIN = 0.02  # of the bound

Results = dict[str, list[Metrics]]  # by setting, in the order of the draws


def percent(share: float) -> str:
    return f"{100 * share:.1f} %"


def summarize(runs: list[Metrics], defaults: list[Metrics]) -> dict[str, object]:
    """Return one setting's column of the summary, by row label."""
    pairs = list(zip(runs, defaults, strict=True))
    ratios = [run["ratio_to_bound"] for run in runs]
    leads = [run["ratio_to_bound"] - default["ratio_to_bound"] for run, default in pairs]
    cost = median(run["airtime_share"] / default["airtime_share"] for run, default in pairs)
    violations = sum(run[key] for run in runs for key in ("twice", "unpublished", "unsubscribed"))
    return {
        "mean share of the bound": percent(mean(ratios)),
        "lowest share": percent(min(ratios)),
        f"draws over {100 * MARGIN:.0f} points above the default": sum(lead > MARGIN for lead in leads),
        f"draws over {100 * MARGIN:.0f} points below the default": sum(lead < -MARGIN for lead in leads),
        "median of the 95th percentiles of latency": f"{1000 * median(run['latency_p95'] for run in runs):,.0f} ms",
        "median airtime, relative to the default": f"{cost:.2f}",
        "delivered twice, unpublished or unsubscribed": int(violations),
    }


def summary_table(numbers: range, results: Results) -> str:
    columns = [summarize(runs, results["default"]) for runs in results.values()]
    rows = [[label, *(column[label] for column in columns)] for label in columns[0]]
    return measured.table([f"draws {numbers[0]} to {numbers[-1]}", *results], rows)


def worst_table(numbers: range, results: Results) -> str:
    draws = sorted(zip(numbers, *results.values(), strict=True), key=lambda row: row[1]["ratio_to_bound"])
    rows = [
        [number, draw(number).summary, *(percent(run["ratio_to_bound"]) for run in runs)]
        for number, *runs in draws[:WORST_DRAWS]
    ]
    return measured.table(["draw", "scenario", *results], rows)


def write_draws(path: Path, numbers: range, results: Results) -> None:
    heading = ["draw", "scenario", "broadcasting"]
    heading += [f"{name.strip('`')}: {column}" for name in results for column in COLUMNS]
    rows = [
        [number, draw(number).summary, percent(runs[0]["broadcast_share"])]
        + [f"{scale * run[metric]:.{digits}f}" for run in runs for metric, scale, digits in COLUMNS.values()]
        for number, *runs in zip(numbers, *results.values(), strict=True)
    ]
    measured.write_csv(path, heading, rows)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keep the results here, and reuse them")
    parser.add_argument("--draws", type=int, nargs=2, default=(501, 520), metavar=("FIRST", "LAST"))
    args = parser.parse_args()
    numbers = range(args.draws[0], args.draws[1] + 1)
    stamp = measured.stamp(load=False)
    scenarios = [draw(number).keys | {"run.duration": DURATION} for number in numbers]
    runs = [scenario | setting for scenario in scenarios for setting in SETTINGS.values()]
    with tempfile.TemporaryDirectory() as scratch:
        metrics = measure_all(runs, args.keep or Path(scratch))
    results = {name: metrics[index :: len(SETTINGS)] for index, name in enumerate(SETTINGS)}
    legend = f"Of [all draws]({ALL_DRAWS}), these leave the default node with the lowest share of the bound:\n"
    text = "\n".join([stamp, summary_table(numbers, results), legend, worst_table(numbers, results)])
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)
        write_draws(PAGE.parent / ALL_DRAWS, numbers, results)


if __name__ == "__main__":
    main()
