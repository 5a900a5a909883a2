"""The table "Healing over radio" in docs/results/self-stabilizing.md: leases, the HELLO digest, or neither.

Run by name: python -m benchmarks.protocols.bench_healing [--write] [--seeds N] [--hosts N ...]
All three get the same movement, workload and corrupted hosts. The density of hosts is that of park-30.
"""

import argparse
import math
import time
from pathlib import Path

from benchmarks import measured
from roamcast.analysis.comparison.confidence import estimate
from roamcast.analysis.report.text import format_estimate
from roamcast.experiments.studies.backends import run_and_analyse

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/results/self-stabilizing.md"
COMMAND = "benchmarks/protocols/bench_healing.py --write"
SEEDS = {30: 10, 100: 6}  # by hosts
FAULT = 20  # s
END = 45  # s
CURES = {
    "leases": {"strategy": "leased", "lease": 6, "refresh": 4, "diameter": 60, "hop_delay_max": 0.025},
    "digest": {"strategy": "subscription", "digest": True},
    "nothing": {"strategy": "subscription", "digest": False},
}
HEAD = "| hosts | healing by | sent per host | runs healed | time to heal | delivered | lost to corruption |\n"


def scenario(hosts: int, cure: str, seed: int) -> dict:
    side = round(600 * math.sqrt(hosts / 30))
    return {
        "run": {"duration": END, "warm_up": FAULT, "deadline": 2, "seed": seed, "capture": False},
        "hosts": {"count": hosts},
        "mobility": {"model": "random_waypoint", "area": [side, side], "speed": [0.5, 2], "pause": [0, 30]},
        "radio": {"range": 150},
        "node": dict(CURES[cure]),
        "workload": {"kinds": 20, "subscriptions": 2, "publish_interval": hosts / 4},
        "faults": [{"at": FAULT, "action": "corrupt", "chance": 0.3}],
    }


def row(hosts: int, cure: str, seeds: int) -> str:
    params = {"run_id": "run", "folder": None, "setting": ""}
    runs = [
        run_and_analyse(params | {"scenario": scenario(hosts, cure, seed)})["numbers"] for seed in range(1, seeds + 1)
    ]
    times = [run["heal_tables"] for run in runs if run["heal_tables"] is not None]
    cells = [
        format_estimate(estimate(run["bytes_per_host_second"] for run in runs), "rate"),
        f"{len(times)} of {seeds}",
        format_estimate(estimate(times), "seconds"),
        format_estimate(estimate(run["delivered"] / run["expected"] for run in runs), "share"),
        format_estimate(estimate(run["lost_corrupted"] / run["expected"] for run in runs), "share"),
    ]
    return f"| {hosts} | {cure} | {' | '.join(cells)} |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--seeds", type=int)
    parser.add_argument("--hosts", type=int, nargs="+", choices=SEEDS, default=list(SEEDS))
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    lines = [f"{HEAD}{'|---' * 7}|\n"]
    print(lines[0], end="")
    for hosts in args.hosts:
        for cure in CURES:
            lines.append(row(hosts, cure, args.seeds or SEEDS[hosts]))
            print(lines[-1], end="", flush=True)
    print(f"{time.process_time():.0f} s of processor time")
    if args.write:
        measured.write(PAGE, COMMAND, measured.with_provenance("".join(lines), stamp))


if __name__ == "__main__":
    main()
