"""The CPU time of `roamcast run --measure` beside that of ns-3, on the same movement and packets.

    python -m benchmarks.performance.beside_ns3 SEED... [--rounds N] [--strategies NAME...] [--reuse] [--write]

A protocol that ns-3 has is compared with itself, and any other with ns-3's AODV. The command compiles the checkout if
necessary, and needs g++ and Debian's package libns3-dev.
"""

import argparse
import json
import sys
import tempfile
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from statistics import mean, median
from typing import NamedTuple

from benchmarks import measured, ns3, twenty_flows
from benchmarks.performance import builds
from benchmarks.processes import measure
from roamcast import topologies

PAGE = measured.ROOT / "docs/results/performance.md"
COMMAND = "benchmarks/performance/beside_ns3.py --write"
DEFAULT = "adaptive"
HEADING = ["ours", "CPU, s", "delivered, %", "ns-3's", "CPU, s", "delivered, %", "ns-3's time ÷ ours"]


class Sample(NamedTuple):
    cpu: float  # s
    delivered: float  # % of the packets


type Pair = tuple[Sample, Sample]  # ours and ns-3's


def rival_of(strategy: str) -> str:
    return strategy if strategy in ns3.PROTOCOLS else "aodv"


def run_ours(build: builds.Build, scenario: Path, strategy: str) -> Sample:
    command = [*build.command, "run", scenario, "--measure", "--json", "--quiet", "--set", f"node.strategy={strategy}"]
    usage = measure(command, env=build.env)
    return Sample(usage.cpu, 100 * json.loads(usage.output)["numbers"]["ratio"])


def compare(
    build: builds.Build, folder: Path, seed: int, strategies: Sequence[str], rounds: int, reuse: bool
) -> dict[str, Pair]:
    """Return by strategy the medians on one trace."""
    path = folder / "flows.toml"
    packets = twenty_flows.write_scenario(path, seed)
    scenario = topologies.load(path)
    ours = defaultdict(list)
    theirs = defaultdict(list)
    for number in range(rounds):  # in turn, so that a drift in the machine's speed affects all alike
        for protocol in dict.fromkeys(map(rival_of, strategies)):
            result = ns3.run(protocol, scenario, packets, twenty_flows.PAYLOAD, sample=number, renew=not reuse)
            theirs[protocol].append(Sample(result.cpu, result.delivered))
        for strategy in strategies:
            ours[strategy].append(run_ours(build, path, strategy))
    return {strategy: (_median(ours[strategy]), _median(theirs[rival_of(strategy)])) for strategy in strategies}


def _median(samples: Sequence[Sample]) -> Sample:
    return Sample(*map(median, zip(*samples, strict=True)))


def row(strategy: str, pairs: Sequence[Pair]) -> list[str]:
    """Return the table's row, given a pair for each trace."""
    names = "the default node" if strategy == DEFAULT else f"`{strategy}`", rival_of(strategy).upper()
    cells = []
    for name, samples in zip(names, zip(*pairs, strict=True), strict=True):
        cpu, delivered = zip(*samples, strict=True)
        cells += [name, f"{median(cpu):.1f}", f"{mean(delivered):.1f}"]
    ratios = [theirs.cpu / ours.cpu for ours, theirs in pairs]
    return [*cells, f"{median(ratios):.1f} ({min(ratios):.1f} to {max(ratios):.1f})"]


def page_text(results: dict[int, dict[str, Pair]], strategies: Sequence[str], rounds: int, build: str) -> str:
    rows = [row(strategy, [pairs[strategy] for pairs in results.values()]) for strategy in strategies]
    samples = "Each ran once" if rounds == 1 else f"A trace's time is the median of {rounds} runs"
    caption = (
        f"Times and their ratios are medians, and delivery is the mean, over the traces of the seeds "
        f"{', '.join(map(str, results))}. {samples}, and the build is {build}."
    )
    return f"{caption}\n\n{measured.table(HEADING, rows)}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("seeds", type=int, nargs="+", help="each gives a trace")
    parser.add_argument("--rounds", type=int, default=3, metavar="N", help="runs of each (default: 3)")
    parser.add_argument("--strategies", nargs="+", default=[DEFAULT, *ns3.PROTOCOLS], metavar="NAME")
    parser.add_argument("--reuse", action="store_true", help="take ns-3's times from an earlier call, if there are any")
    parser.add_argument("--no-compile", action="store_true", help="measure the plain build")
    parser.add_argument("--write", action="store_true", help="replace the table of the performance page")
    args = parser.parse_args()
    build = builds.plain() if args.no_compile else builds.compiled()
    stamp = measured.stamp()
    results = {}
    with tempfile.TemporaryDirectory() as folder:
        for seed in args.seeds:
            results[seed] = compare(build, Path(folder), seed, args.strategies, args.rounds, args.reuse)
            print(f"seed {seed}: {results[seed]}", file=sys.stderr)
    text = measured.with_provenance(page_text(results, args.strategies, args.rounds, build.name), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
