"""The definition of an evaluation: a paper's claims, and the charts and tables that go with them.

Each of these is a function of `Runs`. The runs that they ask for are all that is simulated.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from typing import NamedTuple

from roamcast.analysis.errors import AnalysisError
from roamcast.experiments.studies import store
from roamcast.experiments.studies.engine import Params
from roamcast.extensions.papers.experiments.points import Point, Sample
from roamcast.extensions.papers.experiments.runs import Runs
from roamcast.extensions.papers.experiments.verdicts import Condition


class Claim(NamedTuple):
    """A statement of a paper, and the conditions under which it holds."""

    figure: str  # the name by which `--figure` selects it
    section: str
    statement: str
    check: Callable[[Runs], list[Condition]]
    cause: str = ""  # of a known disagreement; without one, a disagreement is open


class Curve(NamedTuple):
    label: str
    points: dict[float, Point]
    color: str
    marker: str = ""
    line: str = "-"  # a line style of Matplotlib; "--" for our variants, and "" for points with error bars


class ChartSpec(NamedTuple):
    """A figure of a paper: its labels, and how to compute its curves."""

    figure: str
    title: str
    xlabel: str
    ylabel: str
    curves: Callable[[Runs], list[Curve]]
    xlog: bool = False
    ylog: bool = False


class Table(NamedTuple):
    figure: str
    title: str
    cells: Callable[[Runs], dict[str, dict[str, Sample]]]  # by row and column


@dataclass(frozen=True)
class Evaluation:
    name: str
    title: str
    source: str  # the authors, as the table of claims names them
    page: str  # the file in docs/results
    seed_key: str  # the name of the seed parameter, a key of simulators.BACKENDS
    run_time: float  # the approximate CPU seconds of an average run
    claims: tuple[Claim, ...]
    charts: tuple[ChartSpec, ...] = ()
    tables: tuple[Table, ...] = ()

    @property
    def figures(self) -> tuple[str, ...]:
        parts: tuple[Claim | ChartSpec | Table, ...] = (*self.claims, *self.charts, *self.tables)
        return tuple(dict.fromkeys(part.figure for part in parts))

    def select(self, figures: Collection[str]) -> Evaluation:
        """Return the part about these figures, or everything if none is given. Raises AnalysisError."""
        for figure in figures:
            if figure not in self.figures:
                raise AnalysisError(f"figure {figure}: {self.name} has {', '.join(self.figures)}")
        selected = figures or self.figures
        return replace(
            self,
            claims=tuple(claim for claim in self.claims if claim.figure in selected),
            charts=tuple(chart for chart in self.charts if chart.figure in selected),
            tables=tuple(table for table in self.tables if table.figure in selected),
        )

    def required_runs(self, seeds: int | None = None) -> list[Params]:
        """Return the distinct runs that the claims, charts and tables read, lowest seed first."""
        required: dict[str, Params] = {}

        def note(params: Params) -> None:
            required[store.key(params)] = params

        runs = Runs(note, self.seed_key, seeds)
        for claim in self.claims:
            claim.check(runs)
        for chart in self.charts:
            chart.curves(runs)
        for table in self.tables:
            table.cells(runs)
        return sorted(required.values(), key=lambda params: params[self.seed_key])
