"""How often an exchange by ci, mst or mit raises the true cost, and what the optimizers cost in processor time.

    .venv/bin/python -m tests.bench.protocols.bench_optimize [--write]

The load is frozen and has the size of the thesis's evaluation: 100 brokers, and 50 jobs of 10 brokers each. Costs are
uniform from 0 to 10. Exchanges take no time here, and no event is routed.
"""

from __future__ import annotations

import sys
import time

from tests.bench import measured
from tests.node.support.optimize_world import World, random_problem

COMMAND = "tests/bench/protocols/bench_optimize.py --write"
SEEDS = 5
PERIODS = 30
EVENTS = 50  # of a job in a period


def row(heuristic: str) -> str:
    exchanges = rises = late = 0
    seconds = ratio = 0.0
    for seed in range(SEEDS):
        problem, tree = random_problem(seed, brokers=100, jobs=50, group=10)
        problem = problem._replace(jobs=[(EVENTS, group) for _, group in problem.jobs])
        began = time.process_time()
        world = World(heuristic, problem, tree, seed, optimize_cache=4608, optimize_filter=6912).run(PERIODS - 1)
        earlier = len(world.steps)
        world.run(1)
        seconds += time.process_time() - began
        costs = [problem.true_cost(tree) for tree in (tree, *(step.after for step in world.steps))]
        exchanges = exchanges + len(world.steps)
        late = late + len(world.steps) - earlier
        rises += sum(after > before for before, after in zip(costs, costs[1:]))
        ratio += costs[-1] / costs[0] / SEEDS
    return (
        f"| `{heuristic}` | {exchanges} | {rises / exchanges:.0%} | {ratio:.2f} | {late / SEEDS:.1f} "
        f"| {seconds / SEEDS / PERIODS * 1000:.0f} |\n"
    )


def main() -> None:
    text = (
        f"{measured.stamp()}\n"
        f"| heuristic | exchanges in {SEEDS} runs of {PERIODS} intervals | of these, raised the true cost "
        "| true cost, end / start | exchanges in a run's last interval | processor ms per interval, all brokers |\n"
        "|---|---|---|---|---|---|\n" + "".join(map(row, ("ci", "mst", "mit")))
    )
    print(text)
    if "--write" in sys.argv[1:]:
        measured.write(measured.ROOT / "docs/results/exchange.md", COMMAND, text)


if __name__ == "__main__":
    main()
