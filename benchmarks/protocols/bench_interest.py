"""Does a tree shaped by interest pay over radio? Each optimizer against none, in `sim`, paired by seed.

Run by name: python -m benchmarks.protocols.bench_interest [--write | --seeds N] [ROW ...]   (default: all rows)
30 hosts on 600 m x 600 m, with a range of 200 m, form 5 groups. Each host subscribes to its group's events and
publishes one every 4 s. --write puts the table into docs/results/exchange.md. Time is virtual, so the machine's load
changes nothing.
"""

import argparse
import random
import sys
from pathlib import Path

from benchmarks import measured
from roamcast import topologies
from roamcast.analysis.comparison import confidence
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation.observe import observe

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/results/exchange.md"
COMMAND = "benchmarks/protocols/bench_interest.py --write"
HOSTS = 30
GROUPS = 5
SEEDS = 6
WARM_UP = 40  # s
DURATION = 80  # s
OPTIMIZERS = ("none", "ci", "mst", "mit", "associativity")
ROWS = {  # name -> label, speeds in m/s
    "teams": ("still, each group together", None),
    "still": ("still, groups mixed", None),
    "walking": ("0.5 to 2 m/s", [0.5, 2]),
    "driving": ("5 to 15 m/s", [5, 15]),
}
# A group publishes 45 events in the 30 s that a cache holds. The default filter, eight times as large, would be unfair.
SMALL_CACHE = {"optimize_cache": 64, "optimize_filter": 96}
COMPARED = {"delivered, % of the bound": 1, "hops": 2, "bytes per delivery": 0}  # heading -> decimals
type Numbers = dict[str, float]


def mobility(row: str, seed: int) -> dict[str, object]:
    if speed := ROWS[row][1]:
        return {"model": "random_waypoint", "area": [600, 600], "speed": speed, "pause": [0, 30]}
    if row == "still":
        return {"model": "static_random", "area": [600, 600]}
    chance = random.Random(seed)  # each group within a square of 300 m; the squares overlap
    corners = [(chance.uniform(0, 300), chance.uniform(0, 300)) for _ in range(GROUPS)]
    places = [[low + chance.uniform(0, 300) for low in corners[host % GROUPS]] for host in range(HOSTS)]
    return {"model": "static", "positions": places}


def scenario(row: str, optimize: str, seed: int) -> topologies.Scenario:
    groups = [list(range(group, HOSTS, GROUPS)) for group in range(GROUPS)]
    return topologies.build(
        {
            "run": {"duration": DURATION, "warm_up": WARM_UP, "seed": seed, "capture": False},
            "hosts": {"count": HOSTS},
            "mobility": mobility(row, seed),
            "radio": {"range": 200},
            "node": {"optimize": optimize} | (SMALL_CACHE if optimize in ("ci", "mit") else {}),
            "workload": {
                "subscribe": [{"hosts": hosts, "filters": [f"group = {n}"]} for n, hosts in enumerate(groups)],
                "publish": [
                    {"hosts": hosts, "every": 4, "jitter": 0.1, "event": {"group": n}} for n, hosts in enumerate(groups)
                ],
            },
        }
    )


def measure(given: topologies.Scenario) -> Numbers:
    """Return the columns of one run, and `breaches`: duplicate, unpublished or unsubscribed deliveries."""
    collector = MetricsCollector(given)
    observe(given, collector.record)
    found = collector.metrics()
    compared = (100 * found["ratio_to_bound"], found["hops_mean"], found["bytes_per_delivery"])
    breaches = sum(found[key] for key in ("twice", "unpublished", "unsubscribed"))
    return dict(zip(COMPARED, compared, strict=True)) | {"breaches": breaches}


def line(label: str, optimize: str, runs: dict[int, Numbers], base: dict[int, Numbers]) -> str:
    """Means for `none`; for the others the difference from it, bold if its 95 % interval excludes zero."""
    cells = [label if runs is base else "", f"`{optimize}`"]
    for key, decimals in COMPARED.items():
        left, right = ({seed: one[key] for seed, one in side.items()} for side in (base, runs))
        if runs is base:
            cells.append(f"{confidence.estimate(left.values()).mean:.{decimals}f}")
            continue
        change = confidence.difference(left, right, paired=True)
        text = f"{change.mean:+.{decimals}f} ± {change.high - change.mean:.{decimals}f}"
        cells.append(f"**{text}**" if change.low > 0 or change.high < 0 else text)
    return f"| {' | '.join(cells)} |"


def table(rows: list[str], seeds: range) -> str:
    headings = ("hosts", "`optimize`", *COMPARED)
    lines = [f"| {' | '.join(headings)} |", "|---" * len(headings) + "|"]
    breaches = 0.0
    for row in rows:
        runs: dict[str, dict[int, Numbers]] = {optimize: {} for optimize in OPTIMIZERS}
        for seed in seeds:
            print(f"{row}: seed {seed} of {len(seeds)}", file=sys.stderr)
            for optimize in OPTIMIZERS:
                runs[optimize][seed] = measure(scenario(row, optimize, seed))
                breaches += runs[optimize][seed]["breaches"]
        lines += [line(ROWS[row][0], optimize, runs[optimize], runs["none"]) for optimize in OPTIMIZERS]
    total = f"{len(seeds)} seeds. Deliveries that were double, unpublished or unsubscribed, all runs: {breaches:.0f}."
    return "\n".join([*lines, "", total])


def main() -> None:
    parser = argparse.ArgumentParser()
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--write", action="store_true")
    which.add_argument("--seeds", type=int, default=SEEDS)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=", ".join(ROWS))
    args = parser.parse_args()
    if args.seeds < 2 or set(args.rows) - ROWS.keys() or (args.write and args.rows):
        parser.error(f"give at least 2 seeds, and rows among {', '.join(ROWS)}; --write measures all rows")
    stamp = measured.stamp(load=False)
    text = measured.with_provenance(table(args.rows or list(ROWS), range(1, args.seeds + 1)), stamp)
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
