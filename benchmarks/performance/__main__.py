"""Measure the speed of this checkout, for docs/results/performance.md or beside another commit.

The builds take turns, so that a drift in the machine's speed affects them alike. Use an idle machine.
"""

import argparse
import os
import shutil
import tomllib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from statistics import median

from benchmarks import measured
from benchmarks.performance import bench_sim, bench_two_nodes, builds, scenarios
from benchmarks.performance.builds import Build
from benchmarks.worlds import bench_netns

PAGE = measured.ROOT / "docs/results/performance.md"
HOSTS = (100, 300, 1000)
DURATION = 30  # s, of the runs with that many hosts

type Table = Iterator[Sequence[object]]  # the header, then the rows


def typical(compared: list[Build], rounds: int) -> Table:
    yield "scenario", "hosts", "duration, s", "build", f"CPU, s: median of {rounds} (range)", "speed-up", "receptions"
    start_ups = [_start_up(build) for build in compared]
    for name, scenario in scenarios.TYPICAL.items():
        tables = tomllib.loads(scenario)
        size = tables["hosts"]["count"], tables["run"]["duration"]
        results = _interleaved([partial(bench_sim.run, build, scenario) for build in compared], rounds)
        times = [[run.cpu - start_up for run in runs] for runs, start_up in zip(results, start_ups, strict=True)]
        for build, runs, cpu in zip(compared, results, times, strict=True):
            seconds = f"{median(cpu):.1f} ({min(cpu):.1f} to {max(cpu):.1f})"
            yield name, *size, build.name, seconds, f"{median(times[0]) / median(cpu):.1f}", f"{runs[0].receptions:,}"


def scaling(compared: list[Build], rounds: int) -> Table:
    yield "hosts", "build", "CPU, s", "peak memory, MB", "receptions"
    start_ups = [_start_up(build) for build in compared]
    for hosts in HOSTS:
        for build, start_up in zip(compared, start_ups, strict=True):
            run = bench_sim.run(build, scenarios.park(hosts, DURATION))
            yield f"{hosts:,}", build.name, f"{run.cpu - start_up:.1f}", f"{run.memory:.0f}", f"{run.receptions:,}"


def netns(compared: list[Build], rounds: int) -> Table:
    yield "build", "most hosts in a valid run"
    for build in compared:
        yield build.name, bench_netns.most_hosts(build.command, build.env)


def nodes(compared: list[Build], rounds: int) -> Table:
    yield "load", "broker", "CPU per event, ms"
    brokers = {build.name: partial(bench_two_nodes.roamcast, build.command, build.env) for build in compared}
    brokers["mosquitto"] = bench_two_nodes.mosquitto
    for load, rate in (("100 events/s", 100), ("unpaced", None)):
        costs = list(map(median, _interleaved([partial(measure, rate) for measure in brokers.values()], rounds)))
        for name, cost in zip(brokers, costs, strict=True):
            yield load, name, f"{1e3 * cost:.2f}"


BENCHMARKS = {"typical": typical, "scaling": scaling, "netns": netns, "nodes": nodes}
# The page has only the build that users get: long simulations compile themselves, and real nodes do not.
LEFT_OFF_THE_PAGE = {"scaling": "plain", "netns": "compiled", "nodes": "compiled"}
PARK = (
    f"the density and movement of `park-30`, with {scenarios.EVENTS_PER_SECOND} events of {scenarios.PAYLOAD} bytes a "
    f"second and about {scenarios.SUBSCRIBERS_PER_EVENT} subscribers for each"
)
CAPTIONS = {
    "typical": "This is the default node. The times exclude Python's start-up.",
    "scaling": f"The default node runs for {DURATION} s at {PARK}. The times exclude Python's start-up.",
    "netns": f"Each run lasts {bench_netns.DURATION} s at {PARK}.",
}


def _start_up(build: Build) -> float:
    """Return the CPU time (s) of a run with next to no work. The first of two writes the bytecode caches."""
    return min(bench_sim.run(build, scenarios.park(2, 30)).cpu for _ in range(2))


def _interleaved[T](measurements: list[Callable[[], T]], rounds: int) -> list[tuple[T, ...]]:
    """Take the measurements in turn, and return the results of each."""
    return list(zip(*([measure() for measure in measurements] for _ in range(rounds)), strict=True))


def _markdown(table: Table, caption: str | None) -> Iterator[str]:
    if caption:
        yield caption + "\n\n"
    for index, row in enumerate(table):
        yield f"| {' | '.join(map(str, row))} |\n"
        if index == 0:
            yield "|---" * len(row) + "|\n"


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.performance", usage="%(prog)s [commit] [options]", description=__doc__
    )
    parser.add_argument("commit", nargs="?", help="a baseline: a hash, a tag or a branch")
    parser.add_argument("--only", nargs="+", choices=BENCHMARKS, default=list(BENCHMARKS), help="default: all")
    parser.add_argument("--rounds", type=int, default=3, metavar="N", help="runs of each build (default: 3)")
    parser.add_argument("--no-compile", action="store_true", help="leave out the compiled build")
    parser.add_argument("--write", action="store_true", help="replace the tables of the performance page")
    args = parser.parse_args()
    if args.write and (args.commit or args.no_compile):
        parser.error("the page describes both builds of this checkout; give --write no commit and no --no-compile")
    if "nodes" in args.only and (os.geteuid() or not shutil.which("mosquitto_pub")):
        parser.error("`nodes` needs root, mosquitto and mosquitto-clients; choose other benchmarks with --only")
    try:
        compared = [builds.baseline(args.commit)] if args.commit else []
        compared += [builds.plain(), *([] if args.no_compile else [builds.compiled()])]
    except ValueError as error:
        parser.error(str(error))
    for name in args.only:
        print(f"\n{name}")
        stamp = measured.stamp()
        chosen = [build for build in compared if not args.write or build.name != LEFT_OFF_THE_PAGE.get(name)]
        text = ""
        for line in _markdown(BENCHMARKS[name](chosen, args.rounds), CAPTIONS.get(name)):
            print(line, end="", flush=True)
            text += line
        text = measured.with_provenance(text, stamp)
        print(stamp, end="")
        if args.write:
            measured.write(PAGE, f"benchmarks/performance/__main__.py --only {name} --write", text)


if __name__ == "__main__":
    main()
