"""Finds the drawn scenarios in which a fixed strategy beats the default node.

Run by name: python -m benchmarks.protocols.bench_drawn [SERIES] [--write] [--keep FOLDER] [--draws FIRST LAST]
Tune on draws 601 to 799, and report on later ones. --write puts the tables into docs/results/which-protocol.md, which
explains the method. With --keep, a second start does only the missing runs.
"""

import argparse
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from statistics import mean
from typing import NamedTuple

from benchmarks import measured
from benchmarks.runs import Metrics, measure_all
from roamcast import topologies
from roamcast.emulation.workload import validation
from roamcast.experiments.studies.backends import tables_of
from tests.support.inputs import drawn_scenarios, drawn_shared_state
from tests.support.inputs.drawn_scenarios import Draw, Keys

PAGE = measured.ROOT / "docs/results/which-protocol.md"
RIVALS = {
    "shortest_path": {"node.tree": "none", "node.strategy": "shortest_path"},
    "subscription": {"node.strategy": "subscription"},
    "counter_flood": {"node.tree": "none", "node.strategy": "counter_flood"},
    "aodv": {"node.strategy": "aodv"},
}
# The rivals run only if the default delivers less than this percentage of the bound, or exceeds AIRTIME_LIMIT.
DELIVERY_TARGET = 99
# Above this airtime in percent, a rival may deliver as much at a far lower cost.
AIRTIME_LIMIT = 30
# A rival wins if it delivers over this many percentage points more.
WINNING_LEAD = 2
# A rival that is less than this many percentage points behind delivers as much, and wins with under half the airtime.
TIE_MARGIN = 0.5


class Series(NamedTuple):
    """Numbered scenarios, and the place of their results."""

    draw: Callable[[int], Draw]
    command: str  # which marks the tables on the page
    all_draws: str  # the path of a CSV file, relative to the page


SERIES = {
    "mixed": Series(drawn_scenarios.draw, "benchmarks/protocols/bench_drawn.py --write", "data/draws.csv"),
    "shared_state": Series(
        drawn_shared_state.draw, "benchmarks/protocols/bench_drawn.py shared_state --write", "data/shared-state.csv"
    ),
}


class Score(NamedTuple):
    """The result of one run."""

    delivery: float  # % of the bound
    airtime: float  # % of the time, summed over all hosts
    wrong_deliveries: int

    @classmethod
    def of(cls, metrics: Metrics) -> Score:
        delivery = 100 * (metrics["ratio_to_bound"] or 0)
        wrong = metrics["twice"] + metrics["unpublished"] + metrics["unsubscribed"]
        return cls(delivery, 100 * metrics["airtime_share"], int(wrong))

    def beats(self, other: Score) -> bool:
        if self.delivery > other.delivery + WINNING_LEAD:
            return True
        return self.delivery > other.delivery - TIE_MARGIN and self.airtime < other.airtime / 2

    def __str__(self) -> str:
        return f"{self.delivery:.1f} ({self.airtime:.0f})"


@dataclass
class Comparison:
    """The default node and its rivals on one draw."""

    number: int
    draw: Draw
    default: Score
    rivals: dict[str, Score] = field(default_factory=dict)

    @property
    def needs_rivals(self) -> bool:
        return self.default.delivery < DELIVERY_TARGET or self.default.airtime > AIRTIME_LIMIT

    @property
    def is_loss(self) -> bool:
        return any(rival.beats(self.default) for rival in self.rivals.values())

    @property
    def points_behind(self) -> float:
        """The percentage points by which the best rival delivers more, or 0 if none does."""
        leads = [rival.delivery - self.default.delivery for rival in self.rivals.values()]
        return max([0, *leads])


def can_serve(keys: Keys) -> bool:
    """Return whether the scenario's strategy can serve its workload. AODV serves only flows to brokers."""
    scenario = topologies.build(tables_of(keys))
    try:
        validation.check(scenario)
    except validation.WorkloadError:
        return False
    return True


def compare(series: Series, numbers: range, folder: Path) -> list[Comparison]:
    """Run the default node on all draws, and then the rivals where they may win. Results are kept in `folder`."""
    draws = [series.draw(number) for number in numbers]
    scores = [Score.of(metrics) for metrics in measure_all([draw.keys for draw in draws], folder)]
    comparisons = [Comparison(*row) for row in zip(numbers, draws, scores, strict=True)]
    entrants = []
    runs = []
    for comparison in comparisons:
        if not comparison.needs_rivals:
            continue
        ordinary = comparison.draw.keys | {"workload.catch_up": False}
        for name, settings in RIVALS.items():
            keys = ordinary | settings
            if can_serve(keys):
                entrants.append((comparison, name))
                runs.append(keys)
    for (comparison, name), metrics in zip(entrants, measure_all(runs, folder), strict=True):
        comparison.rivals[name] = Score.of(metrics)
    return comparisons


def summary_table(comparisons: list[Comparison]) -> str:
    deliveries = [comparison.default.delivery for comparison in comparisons]
    losses = [comparison.points_behind for comparison in comparisons if comparison.is_loss]
    wrong = sum(comparison.default.wrong_deliveries for comparison in comparisons)
    rows = [
        ["mean share of the bound", f"{mean(deliveries):.1f} %"],
        ["lowest share", f"{min(deliveries):.1f} %"],
        ["draws that it loses", f"{len(losses)} of {len(comparisons)}"],
        ["largest loss", f"{max(losses, default=0):.1f} points"],
        ["delivered twice, unpublished or unsubscribed", wrong],
    ]
    return measured.table([f"draws {comparisons[0].number} to {comparisons[-1].number}", "default node"], rows)


def draws_table(comparisons: list[Comparison]) -> str:
    """Return a row for each draw. A cell has the share of the bound and, in parentheses, the airtime, both in %."""
    rows = []
    for comparison in comparisons:
        rivals = [comparison.rivals.get(name, "") for name in RIVALS]
        verdict = "loses" if comparison.is_loss else ""
        if comparison.default.wrong_deliveries:
            verdict = f"{verdict} (wrong deliveries)".strip()
        rows.append([comparison.number, comparison.draw.summary, comparison.default, *rivals, verdict])
    return measured.table(["draw", "scenario", "default", *(f"`{name}`" for name in RIVALS), "verdict"], rows)


def page_text(series: Series, stamp: str, comparisons: list[Comparison]) -> str:
    losses = [comparison for comparison in comparisons if comparison.is_loss]
    parts = [summary_table(comparisons)]
    if losses:
        parts.append(
            "The default node loses these draws. Each cell has the share of the bound and, in parentheses, the "
            "airtime, both in percent.\n"
        )
        parts.append(draws_table(losses))
    parts.append(f"[A table]({series.all_draws}) has all draws.\n")
    return measured.with_provenance("\n".join(parts), stamp)


def write_draws(path: Path, comparisons: list[Comparison]) -> None:
    names = ["default", *RIVALS]
    heading = ["draw", "scenario", "default loses"]
    for name in names:
        heading += [f"{name}: % of the bound", f"{name}: airtime in %"]
    rows = []
    for comparison in comparisons:
        scores = {"default": comparison.default} | comparison.rivals
        row = [comparison.number, comparison.draw.summary, "yes" if comparison.is_loss else "no"]
        for name in names:
            if name in scores:
                row += [f"{scores[name].delivery:.1f}", f"{scores[name].airtime:.1f}"]
            else:
                row += ["", ""]
        rows.append(row)
    measured.write_csv(path, heading, rows)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("series", nargs="?", choices=SERIES, default="mixed")
    parser.add_argument("--write", action="store_true")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keep the results here, and reuse them")
    parser.add_argument("--draws", type=int, nargs=2, default=(901, 920), metavar=("FIRST", "LAST"))
    args = parser.parse_args()
    series = SERIES[args.series]
    first, last = args.draws
    stamp = measured.stamp(load=False)
    with tempfile.TemporaryDirectory() as scratch:
        comparisons = compare(series, range(first, last + 1), args.keep or Path(scratch))
    print("Each cell has the share of the bound and, in parentheses, the airtime, both in percent.\n")
    print(draws_table(comparisons))
    print(summary_table(comparisons))
    if args.write:
        measured.write(PAGE, series.command, page_text(series, stamp, comparisons))
        write_draws(PAGE.parent / series.all_draws, comparisons)


if __name__ == "__main__":
    main()
