"""Three loaded traces in sim, hwsim and mininet: do the worlds agree where the channel limits delivery?

Run by name: python -m benchmarks.worlds.bench_load [--write] [--seeds FIRST-LAST]
It needs the guest and Mininet-WiFi. The sweeps go to studies/, and resume if they are interrupted.
"""

import argparse
from pathlib import Path
from statistics import fmean, stdev

import roamcast
from benchmarks import measured
from benchmarks.measured import ROOT

COMMAND = "benchmarks/worlds/bench_load.py --write"
SCENARIOS = sorted(Path(__file__).with_name("load").glob("*.toml"))
# Seeds differ by several points, so the simulator also shows how far a mean of five can be off.
MANY_SEEDS = "1001-1040"
HEADING = ("trace", "world", "seeds", "delivered, %", "standard error", "airtime, %", "busy, %", "CPU s per run")


def row(scenario: Path, world: str, seeds: str) -> list[object]:
    """Return the means over these seeds."""
    folder = ROOT / "studies" / f"load-{scenario.stem}-{world}-{seeds}"
    given = roamcast.Scenario(scenario, {"run.world": world})
    results = roamcast.sweep(given, folder, seeds=seeds, virtual_time=world != "sim", jobs=1)
    assert not results.failed, results.failed
    runs = [one.numbers for one in results.outcome.table.rows]
    ratios, airtime, busy = ([100 * run[key] for run in runs] for key in ("ratio", "airtime_share", "busy_share"))
    error = stdev(ratios) / len(ratios) ** 0.5
    cpu = fmean(run.marker["sweep"]["cpu"] for run in results.runs)
    cells = [scenario.stem, f"`{world}`", seeds, *(f"{value:.1f}" for value in (fmean(ratios), error))]
    cells += [f"{value:.0f}" for value in (fmean(airtime), fmean(busy), cpu)]
    print(*cells, sep=" | ", flush=True)
    return cells


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--seeds", default="5401-5405", metavar="FIRST-LAST")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    rows = []
    for scenario in SCENARIOS:
        rows.append(row(scenario, "sim", MANY_SEEDS))
        rows += [row(scenario, world, args.seeds) for world in ("sim", "hwsim", "mininet")]
    text = measured.with_provenance(measured.table(HEADING, rows), stamp)
    if args.write:
        measured.write(ROOT / "docs/results/worlds.md", COMMAND, text)


if __name__ == "__main__":
    main()
