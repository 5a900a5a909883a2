"""The definition of an evaluation: its panels, the quantities that they show, and the paper's claims.

A run is identified by its parameters: those of a paper's simulator, or the dotted keys of a scenario.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from roamcast.analysis.report.line_styles import PROTOCOLS
from roamcast.emulation.reproduction.points import Swept, Tables
from roamcast.emulation.studies import store
from roamcast.emulation.studies.engine import Params, Result

Figure = int | str
Sweep = tuple[str, tuple[Swept, ...]]  # a parameter and its values
Finding = tuple[str, str]  # a description of the measurement, and the verdict
Check = Callable[[Tables], Finding]
Claim = tuple[str, str, Check]  # figure, statement, check
STEPS = 500  # of a formula's curve


class Series(NamedTuple):
    """One curve. `quantity` is that of the panel unless given."""

    name: str
    overrides: Params
    quantity: str = ""


class Formula(NamedTuple):
    """A curve that is computed, not measured. A series of the same name is drawn over it as points."""

    name: str
    value: Callable[[float], float]  # of x


class Panel(NamedTuple):
    """One chart. If `quantity` is a time series, the x axis is the time instead of the swept parameter."""

    figure: Figure
    letter: str
    title: str
    quantity: str
    ylabel: str
    sweep: Sweep
    xlabel: str
    series: tuple[Series, ...]
    base: Params = {}
    log: bool = False  # logarithmic x axis
    ylog: bool = False
    vlines: tuple[float, ...] = ()  # vertical lines at values of x that the paper discusses
    bars: bool = False  # stacked bars instead of curves
    drawn: bool = True  # False if only a claim uses the points
    seed: str = "seed"  # the name of the seed parameter, a key of simulators.BACKENDS
    formulas: tuple[Formula, ...] = ()
    trimmed: bool = False  # curves end at their last point above zero
    top: float | None = None  # where the y axis of a chart with formulas ends
    over: str = "time"  # the name of x in a time series

    def computed(self, formula: Formula) -> list[tuple[float, float]]:
        """Return (x, y) of a formula in even steps over the swept range."""
        first, last = float(self.sweep[1][0]), float(self.sweep[1][-1])
        return [(x, formula.value(x)) for x in (first + (last - first) * step / STEPS for step in range(STEPS + 1))]

    @property
    def name(self) -> str:
        return f"{self.figure}{self.letter}"


class Quantities(NamedTuple):
    """The functions that reduce a result to numbers. `over_time` quantities give a value per time bin."""

    scalar: Callable[[str, Result], float | None]  # None if the quantity is undefined in a run
    names: tuple[str, ...]  # cheap scalars, computed together when a file is read
    relative: dict[str, str] = {}  # name -> the scalar whose reduction from the baseline (%) is shown
    over_time: dict[str, Callable[[Result], list[tuple[float, float]]]] = {}
    differences: dict[str, str] = {}  # name -> the scalar whose absolute difference from the baseline is shown


def counts(result: Result, name: str) -> list[int]:
    """Return a list of counts from a result, such as one per time bin."""
    values: list[int] = result[name]
    return values


def parameter(result: Result, name: str) -> float:
    """Return a numeric parameter of a run."""
    value: float = result["parameters"][name]
    return value


class Style(NamedTuple):
    """The appearance of a series."""

    color: str
    marker: str = "."
    label: str = ""  # defaults to the name of the series

    @classmethod
    def of_protocol(cls, name: str, label: str) -> Style:
        """Return the color and marker that the protocol also has in the figures of studies."""
        return cls(PROTOCOLS[name].color, PROTOCOLS[name].marker, label)


def _identity(params: Params) -> Params:
    return params


@dataclass(frozen=True)
class Evaluation:
    """The figures and claims of one paper."""

    name: str
    title: str  # of the page
    section: str  # for error messages, such as "section V"
    panels: tuple[Panel, ...]
    quantities: Quantities
    claims: tuple[Claim, ...]
    styles: dict[str, Style]
    run_time: Callable[[Params], float]  # estimates the CPU seconds of a run
    baseline: Callable[[Params], Params] = _identity  # returns the run to compare with
    normalize: Callable[[Params], Params] = _identity  # drops parameters without effect, so that runs are shared
    # Defaults for the choices that the paper leaves open, passed to every run.
    options: Params = field(default_factory=dict)
    shared: dict[str, frozenset[Figure]] = field(default_factory=dict)  # panels measured in the runs of several figures
    rule: str = ""  # how verdicts are computed, if not as in verdicts.py

    @property
    def figures(self) -> tuple[Figure, ...]:
        """The figures, in the order of the report."""
        return tuple(dict.fromkeys(panel.figure for panel in self.panels if panel.drawn))

    def panels_of(self, figures: tuple[Figure, ...]) -> tuple[Panel, ...]:
        """Return the panels of the figures, and the panels that share their runs."""
        return tuple(
            panel for panel in self.panels if self.shared.get(panel.name, frozenset((panel.figure,))) & set(figures)
        )


def run_params(panel: Panel, series: Series, x: Swept, seed: int, options: Params) -> Params:
    """Return the parameters of one run of a curve. The evaluation's `options` do not apply to scenarios."""
    common = options if panel.seed != "run.seed" else {}
    return common | panel.base | {panel.sweep[0]: x} | series.overrides | {panel.seed: seed}


def required_runs(
    evaluation: Evaluation, panels: Iterable[Panel], seeds: int, options: Params, first_seed: int = 1
) -> list[Params]:
    """Return the distinct runs that the panels need for the seeds `first_seed` to `seeds`, including baselines."""
    runs: dict[str, Params] = {}
    compared = evaluation.quantities.relative | evaluation.quantities.differences
    for panel in panels:
        for seed in range(first_seed, seeds + 1):
            for x in panel.sweep[1]:
                for series in panel.series:
                    params = evaluation.normalize(run_params(panel, series, x, seed, options))
                    runs[store.key(params)] = params
                    if (series.quantity or panel.quantity) in compared:
                        baseline = evaluation.baseline(params)
                        runs[store.key(baseline)] = baseline
    return list(runs.values())
