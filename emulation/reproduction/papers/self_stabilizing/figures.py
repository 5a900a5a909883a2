"""The plots of jaeger-self-managing-thesis, chapter 3, and the runs behind their points.

Curves are named by their parameters, because the thesis numbers them inconsistently. All simulated panels share the
same runs: control traffic does not depend on events, and the hops per event depend only on the number of subscriptions.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from roamcast.emulation.reproduction.evaluation import Formula, Panel, Series
from roamcast.emulation.reproduction.thesis.hierarchy import TREE
from roamcast.emulation.studies.engine import Params, Result
from roamcast.emulation.studies.markov import CompleteTree

SIZES = (0, 25_000, 50_000, 100_000, 150_000, 200_000, 300_000, 400_000, 500_000)
RATES = (1000, 100)  # publications per second
# (lifetime, refresh) in s -> classes simulated per run. Fewer suffice where many subscriptions come and go per period.
SETTINGS = {(600, 60): 20, (600, 600): 10, (60, 60): 10, (60, 600): 4}
PUBLISHING = (60, 600)  # the setting whose runs carry events: its tables change most, so events sample many states
EVENTS = 1000  # per run
TRAFFIC = "messages per second"


def scalar(name: str, result: Result) -> float:
    """A quantity of one run in messages per second: `leasing`, `toggling`, `control`, or `saved RATE`."""
    if name.startswith("saved"):
        return float(int(name.split()[1]) * (TREE.links - result["hops"]))
    return float(result["leasing"] + result["toggling"] if name == "control" else result[name])


def formula(quantity: str, rate: float = 1000, lifetime: float = 600, refresh: float = 60) -> Callable[[float], float]:
    """A property of `CompleteTree` as a function of the number of subscriptions."""
    return lambda size: getattr(CompleteTree(size, rate, lifetime, refresh), quantity)


def events_saved(rate: float, size: float) -> float:
    """b_s - b_p, which section 3.3.3 calls b_s, because its publishers are at the leaves."""
    tree = CompleteTree(size, rate)
    return tree.filtered - tree.upward


def saved(rate: int) -> Formula:
    """The curve of the event traffic saved."""
    return Formula(f"saved, ω = {rate}/s", partial(events_saved, rate))


def spent(quantity: str, lifetime: int, refresh: int) -> Formula:
    """The curve of `leasing`, `toggling` or `control` traffic."""
    name = f"{quantity}, 1/µ = {lifetime} s, ρ = {refresh} s"
    return Formula(name, formula(quantity, lifetime=lifetime, refresh=refresh))


def _given(lifetime: int, refresh: int) -> Params:
    events = EVENTS if (lifetime, refresh) == PUBLISHING else 0
    return {"lifetime": lifetime, "refresh": refresh, "classes": SETTINGS[lifetime, refresh], "events": events}


def _panel(figure: str, title: str, formulas: list[Formula], ylabel: str = TRAFFIC) -> Panel:
    sweep = ("subscriptions", SIZES)
    return Panel(figure, "", title, "", ylabel, sweep, sweep[0], (), seed="hierarchy.seed", formulas=tuple(formulas))


def _simulated(figure: str, letter: str, title: str, quantity: str, rates: tuple[int, ...] = ()) -> Panel:
    formulas = [*(spent(quantity, *setting) for setting in SETTINGS), *map(saved, rates)]
    series = (
        *(Series(spent(quantity, *setting).name, _given(*setting), quantity) for setting in SETTINGS),
        *(Series(saved(rate).name, _given(*PUBLISHING), f"saved {rate}") for rate in rates),
    )
    return _panel(figure, title, formulas)._replace(letter=letter, series=series)


def _by_rate(quantity: str) -> list[Formula]:
    return [Formula(f"ω = {rate}/s", formula(quantity, rate)) for rate in RATES]


def _by_lifetime(quantity: str) -> list[Formula]:
    return [Formula(f"1/µ = {lifetime} s", formula(quantity, lifetime=lifetime)) for lifetime in (600, 60)]


def _state(count: int) -> Formula:
    return Formula(f"i = {count}", lambda size: CompleteTree(size).probability(count))


_WHOLE = _simulated("3.2", "", "Event traffic saved and control traffic spent", "control", RATES)
_MAGNIFIED = _WHOLE._replace(top=TREE.flooding / 40)
PANELS = (
    _WHOLE,
    _MAGNIFIED._replace(figure="3.3", title="The break-even points of figure 3.2"),
    _simulated("3.3", "-leasing", "Renewals alone; lines with the same ρ coincide", "leasing"),
    _simulated("3.3", "-toggling", "Toggle messages alone; lines with the same µ coincide", "toggling"),
    _panel("3.9", "A leaf has i subscriptions for a class", [_state(count) for count in range(8)], "probability"),
    _panel("3.10", "Remote routing entries", [Formula("x", formula("entries"))], "entries"),
    _panel("3.11", "Event traffic saved if the root publishes", _by_rate("filtered")),
    _panel("3.12", "Leasing traffic", [Formula(f"ρ = {s} s", formula("leasing", refresh=s)) for s in (60, 600)]),
    _panel("3.14", "Messages per toggle", [Formula("o", formula("messages_per_toggle"))], "messages"),
    _panel("3.15", "Toggle rate", _by_lifetime("toggles"), "toggles per second"),
    _panel("3.16", "Toggle traffic", _by_lifetime("toggling")),
    _panel("3.17", "Extra event traffic if the leaves publish", _by_rate("upward")),
    _MAGNIFIED._replace(figure="3.18", series=()),
)
