"""Measure the speed of this checkout, for docs/results/performance.md or beside another commit.

The builds take turns, so that a drift in the machine's speed affects them alike. Use an idle machine.
"""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from statistics import median
from typing import TypeVar

from tests.bench import measured
from tests.bench.performance import bench_sim, bench_two_nodes, builds
from tests.bench.performance.builds import Build
from tests.bench.performance.scenarios import park
from tests.bench.worlds import bench_netns

PAGE = measured.ROOT / "docs/results/performance.md"
DURATION = 60  # s, of the scenarios with 100 hosts or more
HOURS = 6

T = TypeVar("T")
Table = Iterator[Sequence[object]]  # the header, then the rows


def park_30(compared: list[Build], rounds: int) -> Table:
    return _simulations(compared, rounds, {"park-30": (measured.ROOT / "topologies/park-30.toml").read_text()})


def large(compared: list[Build], rounds: int) -> Table:
    return _simulations(compared, rounds, {f"{hosts} hosts": park(hosts, DURATION) for hosts in (100, 300)})


def scaling(compared: list[Build], rounds: int) -> Table:
    yield "hosts, plain", "CPU, s", "peak memory, MB", "receptions", "CPU per reception, µs", "relative"
    start_up = bench_sim.run(builds.plain(), park(2, 30)).cpu  # would flatter the ratio, so it is subtracted
    costs = []
    for hosts in (100, 1000):
        run = bench_sim.run(builds.plain(), park(hosts, DURATION))
        costs.append(1e6 * (run.cpu - start_up) / run.receptions)
        ratio = f"{costs[-1] / costs[0]:.2f}"
        yield f"{hosts:,}", f"{run.cpu:.1f}", f"{run.memory:.0f}", f"{run.receptions:,}", f"{costs[-1]:.1f}", ratio


def memory(compared: list[Build], rounds: int) -> Table:
    yield "simulated hours", *range(1, HOURS + 1)
    build = compared[-1]
    program = f"from tests.bench.performance.long_run import measure; print(*measure({HOURS}))"
    sizes = subprocess.check_output([sys.executable, "-c", program], cwd=measured.ROOT, env=build.env).split()
    yield f"resident MB, {build.name}", *(f"{float(size):.0f}" for size in sizes)


def netns(compared: list[Build], rounds: int) -> Table:
    yield "build", "most hosts in a valid run"
    found: list[int] = []
    for build in compared:
        found.append(bench_netns.most_hosts(build.command, build.env, max([bench_netns.FIRST, *found])))
        yield build.name, found[-1]


def nodes(compared: list[Build], rounds: int) -> Table:
    yield "load", "broker", "CPU per event, ms"
    brokers = {build.name: partial(bench_two_nodes.roamcast, build.command, build.env) for build in compared}
    brokers["mosquitto"] = bench_two_nodes.mosquitto
    for load, rate in (("100 events/s", 100), ("unpaced", None)):
        costs = list(map(median, _interleaved([partial(measure, rate) for measure in brokers.values()], rounds)))
        for name, cost in zip(brokers, costs, strict=True):
            yield load, name, f"{1e3 * cost:.2f}"


BENCHMARKS = {"park-30": park_30, "large": large, "scaling": scaling, "memory": memory, "netns": netns, "nodes": nodes}


def _simulations(compared: list[Build], rounds: int, scenarios: dict[str, str]) -> Table:
    yield "scenario", "build", f"CPU, s: median of {rounds} (range)", "receptions", "deliveries"
    for build in compared:
        bench_sim.run(build, park(2, 30))  # writes the bytecode caches
    for name, scenario in scenarios.items():
        results = _interleaved([partial(bench_sim.run, build, scenario) for build in compared], rounds)
        for build, runs in zip(compared, results, strict=True):
            cpu = [run.cpu for run in runs]
            seconds = f"{median(cpu):.1f} ({min(cpu):.1f} to {max(cpu):.1f})"
            yield name, build.name, seconds, f"{runs[0].receptions:,}", f"{runs[0].delivered:,}"


def _interleaved(measurements: list[Callable[[], T]], rounds: int) -> list[tuple[T, ...]]:
    """Take the measurements in turn, and return the results of each."""
    return list(zip(*([measure() for measure in measurements] for _ in range(rounds)), strict=True))


def _markdown(table: Table) -> Iterator[str]:
    yield measured.stamp() + "\n"
    for index, row in enumerate(table):
        yield f"| {' | '.join(map(str, row))} |\n"
        if index == 0:
            yield "|---" * len(row) + "|\n"


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m tests.bench.performance", usage="%(prog)s [commit] [options]", description=__doc__
    )
    parser.add_argument("commit", nargs="?", help="a baseline: a hash, a tag or a branch")
    parser.add_argument("--only", nargs="+", choices=BENCHMARKS, default=list(BENCHMARKS), help="default: all")
    parser.add_argument("--rounds", type=int, default=3, metavar="N", help="runs of each build (default: 3)")
    parser.add_argument("--no-compile", action="store_true", help="leave out the compiled build")
    parser.add_argument("--write", action="store_true", help="replace the tables of the performance page")
    args = parser.parse_args()
    if args.commit and args.write:
        parser.error("the page describes only this checkout; leave out the commit or --write")
    if "nodes" in args.only and (os.geteuid() or not shutil.which("mosquitto_pub")):
        parser.error("`nodes` needs root, mosquitto and mosquitto-clients; choose other benchmarks with --only")
    try:
        compared = [builds.baseline(args.commit)] if args.commit else []
        compared += [builds.plain(), *([] if args.no_compile else [builds.compiled()])]
    except ValueError as error:
        parser.error(str(error))
    for name in args.only:
        print(f"\n{name}")
        text = ""
        for line in _markdown(BENCHMARKS[name](compared, args.rounds)):
            print(line, end="", flush=True)
            text += line
        if args.write:
            measured.write(PAGE, f"tests/bench/performance/__main__.py --only {name} --write", text)


if __name__ == "__main__":
    main()
