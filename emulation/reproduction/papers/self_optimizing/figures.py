"""Figures 5.6 to 5.16 of jaeger-self-managing-thesis, the comparison with associativity, and the runs behind them.

Figures share their runs where the thesis's settings coincide. The static tree and the lower bound need no runs of their
own, because every run charges its events to them as well.
"""

from __future__ import annotations

from roamcast.emulation.reproduction.evaluation import Panel, Series, Style, Sweep
from roamcast.emulation.reproduction.papers.self_optimizing.quantities import window
from roamcast.emulation.reproduction.thesis.jobs import ABRUPT, SLOW
from roamcast.emulation.reproduction.thesis.optimizing import DEFAULTS, SEED
from roamcast.emulation.studies.engine import Params

HEURISTICS = {"CI": "ci", "lMST": "mst", "lMIT": "mit"}
RIVALS = {"associativity": "associativity", "CI": "ci", "lMIT": "mit"}
STYLES = {
    "CI": Style("#2563eb", "o"),
    "lMST": Style("#d97706", "s"),
    "lMIT": Style("#059669", "^"),
    "associativity": Style("#9333ea", "D"),
    "static": Style("#111827"),
    "lower bound": Style("#9ca3af"),
    "total": Style("#111827", "o"),
    "forwarding": Style("#2563eb", "s"),
    "broadcasts": Style("#d97706", "^"),
    "reconfigurations": Style("#059669", "v"),
}
TTLS = tuple(range(3, 13))
CACHE_STEP = 256
CACHES = tuple(CACHE_STEP * x for x in range(1, 35))  # each is compared with the next, up to 35 steps
SHARES = (0.0, 0.25, 0.5, 0.75, 1.0)  # the thesis's text does not give its steps

# Windows of time (ticks) that the claims compare.
MEASURED = (29_000, 30_000)  # by experiments 1, 2, 9 and 10
EARLY = (2000, 5000)
SETTLED = (20_000, 30_000)
BEFORE = [(at - 10_000, at) for at in ABRUPT]
AFTER = [(at, at + 2000) for at in ABRUPT]
CHANGING = (SLOW[1], SLOW[-1])
FINAL = (65_000, 75_000)
COMPARED = GROWN = (15_000, 20_000)  # with associativity, and from the other initial tree

COST = "cost per 1,000 ticks"
TIME = "time (ticks)"
EXCHANGES = "exchanges per 1,000 ticks"
ONCE = ("brokers", (DEFAULTS["brokers"],))  # for figures that sweep nothing


def normalize(given: Params) -> Params:
    """Without the defaults, so that figures share equal runs."""
    return {key: value for key, value in given.items() if key == SEED or value != DEFAULTS[key]}


def next_cache(given: Params) -> Params:
    """Experiment 2 compares each run with one whose cache is a step larger."""
    return normalize(given | {"cache": (DEFAULTS | given)["cache"] + CACHE_STEP})


def _each(heuristics: dict[str, str] = HEURISTICS) -> tuple[Series, ...]:
    return tuple(Series(name, {"heuristic": key}) for name, key in heuristics.items())


def _reference(name: str, quantity: str) -> Series:
    return Series(name, {"heuristic": "ci"}, quantity)


def _over_time(figure: str, title: str, quantity: str, ylabel: str, base: Params, *more: Series) -> Panel:
    vlines = {"abrupt": ABRUPT, "slow": (SLOW[0], SLOW[-1])}.get(base.get("change", ""), ())
    return Panel(figure, "", title, quantity, ylabel, ONCE, TIME, (*_each(), *more), base, vlines=vlines, seed=SEED)


def _costs(figure: str, title: str, base: Params) -> Panel:
    references = _reference("static", "static forwarding"), _reference("lower bound", "bound")
    return _over_time(figure, title, "total", COST, base, *references)


def _exchanges(figure: str, how: str, base: Params) -> Panel:
    return _over_time(figure, f"Exchanges under {how} changes", "exchanges", EXCHANGES, base)


def _means(panel: Panel, quantities: list[str], heuristics: dict[str, str] = HEURISTICS) -> Panel:
    """Numbers for the claims on a figure, from its runs: a series for each quantity, a point for each heuristic."""
    series = tuple(Series(quantity, {}, quantity) for quantity in quantities)
    sweep = ("heuristic", tuple(heuristics.values()))
    return panel._replace(letter="-means", quantity="", sweep=sweep, series=series, drawn=False)


def _with_means(panel: Panel, name: str, *windows: tuple[int, int]) -> tuple[Panel, Panel]:
    return panel, _means(panel, [window(name, *ticks) for ticks in windows])


def _improvement(figure: str, title: str, sweep: Sweep, xlabel: str) -> Panel:
    quantity = window("improvement", *MEASURED)
    return Panel(figure, "", title, quantity, "forwarding cost saved (%)", sweep, xlabel, _each(), seed=SEED)


def _parameters() -> tuple[Panel, Panel]:
    parts = ("total", "forwarding", "broadcasts", "reconfigurations")
    series = tuple(Series(part, {}, window(part, *MEASURED)) for part in parts)
    base = {"reassigned": False, "cache": 8192}
    ttl = Panel("5.6", "", "The costs of CI by TTL", "", COST, ("ttl", TTLS), "TTL (hops)", series, base, seed=SEED)
    return ttl, ttl._replace(
        figure="5.7",
        title="What 256 more cache entries change",
        quantity="difference",
        ylabel=f"absolute difference in {COST}",
        sweep=("cache", CACHES),
        xlabel="cache size (ids)",
        series=(Series("CI", {}),),
        vlines=(DEFAULTS["cache"],),
    )


def _degrees() -> tuple[Panel, Panel]:
    panel = _over_time("5.12", "Broker degrees", "degrees", "brokers", {}, _reference("static", "static degrees"))
    return panel._replace(xlabel="degree", over="degree", ylog=True, trimmed=True), _means(panel, ["degree 1 or 2"])


def _associativity() -> tuple[Panel, ...]:
    """These runs have real subscriptions, because associativity needs them, and their messages count."""

    def panel(letter: str, title: str, quantity: str, ylabel: str, static: Series) -> Panel:
        base = {"subscriptions": True, "ticks": COMPARED[1]}
        series = (*_each(RIVALS), static)
        return Panel("associativity", letter, title, quantity, ylabel, ONCE, TIME, series, base, seed=SEED)

    static = Series("static", {"heuristic": "none"})
    hops = panel("", "Hops of a delivered event", "hops per event", "hops from publisher to subscriber", static)
    quantities = ["hops per event", "messages per event", "control messages", "all messages", "exchanges", "share"]
    return (
        hops,
        panel("-messages", "Links that an event crosses", "messages per event", "messages per event", static),
        panel("-control", "All other messages", "control messages", "messages per 1,000 ticks", static),
        _means(hops, [window(name, *COMPARED) for name in quantities], RIVALS | {"static": "none"}),
    )


_ABRUPT = {"change": "abrupt", "ticks": FINAL[1]}
_SLOW = {"change": "slow", "ticks": FINAL[1]}
_VARIED = _costs("5.9", "Costs with clients placed non-uniformly", {})
_GROWN = _costs("5.9", "The same from a tree that only ever gained leaves", {"grown": True, "ticks": GROWN[1]})
PANELS = (
    *_parameters(),
    *_with_means(_costs("5.8", "Costs with clients placed uniformly", {"least_load": 1}), "share", EARLY, SETTLED),
    _VARIED,
    _means(_VARIED, [window("share", *EARLY), window("share", *SETTLED), window("overhead", *SETTLED)]),
    _GROWN._replace(letter="-grown"),
    _means(_GROWN, [window("share", *GROWN)])._replace(letter="-grown-means"),
    *_with_means(_costs("5.10", "Costs under abrupt changes", _ABRUPT), "share", *BEFORE, *AFTER, FINAL),
    *_with_means(_costs("5.11", "Costs under slow changes", _SLOW), "share", CHANGING, FINAL),
    *_degrees(),
    *_with_means(_exchanges("5.13", "abrupt", _ABRUPT), "exchanges", *BEFORE, *AFTER, FINAL),
    *_with_means(_exchanges("5.14", "slow", _SLOW), "exchanges", BEFORE[0], CHANGING, FINAL),
    _improvement("5.15", "Weights of the costs", ("alpha", SHARES), "α (0: only links cost; 1: only processing)"),
    _improvement("5.16", "Locality of subscribers", ("locality", SHARES), "locality (0: by load; 1: by distance)"),
    *_associativity(),
)
