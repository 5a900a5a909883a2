"""The numbers that jaeger-self-managing-thesis states in sections 3.3.3 and 3.5, each with a computed verdict."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from dataclasses import asdict
from functools import partial
from itertools import product

import numpy as np
from scipy.optimize import brentq, minimize_scalar
from scipy.special import stdtrit

from roamcast.emulation.reproduction.evaluation import Claim, Finding, Formula
from roamcast.emulation.reproduction.papers.self_stabilizing.figures import (
    RATES,
    SETTINGS,
    SIZES,
    formula,
    saved,
    spent,
)
from roamcast.emulation.reproduction.points import Point, Tables
from roamcast.emulation.reproduction.thesis.hierarchy import TREE, config
from roamcast.emulation.reproduction.verdicts import Unmeasured, at, curve, holds
from roamcast.node.schema import stabilization

RULE = (
    "A number agrees if it is within 1% of ours or within the simulation's 95% interval; otherwise it differs. A curve "
    "agrees if all its points do, with intervals widened to hold jointly (Bonferroni). A single seed gives no "
    "interval, so a simulated number that is further off is then unsure."
)
TOLERANCE = 0.01
LARGE = 2_000_000  # Number of subscriptions at which every curve has reached its limit.
GRID = range(0, LARGE, 5000)
SWAPPED = "the text swaps the two settings"
FEWER_RENEWALS = "(3.26) charges an entry for its whole life, but one that ends before its renewal is due saves it"

Function = Callable[[float], float]


def compare(stated: float, point: Point, widen: float = 1.0) -> str:
    """The verdict on a number by `RULE`."""
    off = abs(stated - point.mean)
    if off <= TOLERANCE * abs(point.mean) or off <= widen * (point.high - point.mean):
        return "agrees"
    return "unsure" if point.runs == 1 else "differs"


def _number(value: float) -> str:
    return f"{value:,.0f}" if abs(value) >= 10_000 else f"{value:.5g}"


def _judged(stated: float, point: Point, why: str = "") -> Finding:
    """`why` is added if the numbers differ."""
    verdict = compare(stated, point)
    found = f"{point.mean:,.0f} ± {point.high - point.mean:,.0f}" if point.runs > 1 else _number(point.mean)
    return found + (f"; {why}" if why and verdict == "differs" else ""), verdict


def _computed(figure: str, says: str, stated: float, value: float, why: str = "") -> Claim:
    """A claim that needs no runs; `says` has {} for the stated number."""
    return figure, says.format(_number(stated)), lambda _: _judged(stated, Point(value, value, value, 0), why)


def _root(function: Function) -> float:
    if not function(0) > 0 > function(LARGE):
        raise Unmeasured("the curves do not cross; use more seeds")
    return float(brentq(function, 0, LARGE))


def _peak(function: Function) -> float:
    return float(minimize_scalar(lambda size: -function(size), bounds=(0, SIZES[-1])).x)


# ---- simulation ---------------------------------------------------------------------------------------


def _through(tables: Tables, panel: str, line: Formula, field: str = "mean") -> Function:
    """A curve through the simulated points. Their ratio to the formula is interpolated, because the curves bend."""
    ratios = [getattr(at(tables, panel, line.name, size), field) / line.value(size) for size in SIZES[1:]]
    return lambda size: line.value(size) * float(np.interp(size, SIZES[1:], ratios))


def break_even(tables: Tables, panel: str, rate: int, setting: tuple[int, int]) -> Point:
    """The number of subscriptions at which two simulated curves cross, with their intervals propagated to it."""
    lines = saved(rate), spent("control", *setting)
    gain, cost = (_through(tables, panel, line) for line in lines)
    size = _root(lambda size: gain(size) - cost(size))
    most_gain, most_cost = (_through(tables, panel, line, "high")(size) for line in lines)
    half = math.hypot(most_gain - gain(size), most_cost - cost(size)) / abs(cost(size + 1) - gain(size + 1))
    runs = min(point.runs for line in lines for _, point in curve(tables, panel, line.name))
    return Point(size, size - half, size + half, runs)


def _breaks_even_near(rate: int, setting: tuple[int, int], stated: float, tables: Tables) -> Finding:
    leasing = _through(tables, "3.3-leasing", spent("leasing", *setting))
    adjusted = _root(lambda size: saved(rate).value(size) - spent("toggling", *setting).value(size) - leasing(size))
    why = f"with the simulated renewals in place of (3.26), the equations give {adjusted:,.0f}"
    return _judged(stated, break_even(tables, "3.3", rate, setting), why)


def follows(panel: str, line: Formula, why_lower: str, tables: Tables) -> Finding:
    """Whether the simulated points lie on their formula. `why_lower` is added if all that differ lie below it."""
    points = [(size, at(tables, panel, line.name, size)) for size in SIZES[1:]]
    off = {}
    for size, point in points:
        widen = stdtrit(point.runs - 1, 1 - 0.025 / len(points)) / stdtrit(point.runs - 1, 0.975)
        if (verdict := compare(line.value(size), point, widen)) != "agrees":
            off[size] = point.mean / line.value(size) - 1, verdict
    found = f"{len(points) - len(off)} of {len(points)} points agree"
    if not off:
        return found, "agrees"
    size = max(off, key=lambda size: abs(off[size][0]))
    why = f"; {why_lower}" if why_lower and max(off.values())[0] < 0 else ""
    return f"{found}; {100 * off[size][0]:+.1f} % at {size:,}{why}", off[size][1]


def _point_matches(panel: str, line: Formula, size: int, stated: float, tables: Tables) -> Finding:
    return _judged(stated, at(tables, panel, line.name, size))


def _has_local_maximum(refresh: int, tables: Tables) -> Finding:
    points = curve(tables, "3.3", spent("control", 60, refresh).name)
    size, top = max(points, key=lambda pair: pair[1].mean)
    return f"highest at {size:,.0f}, with {top.mean:,.0f}/s", holds(0 < size < 200_000)


def _simulated() -> Iterator[Claim]:
    for rate, stated in ((1000, 116_000), (100, 11_600)):
        says = f"without subscriptions, {stated:,}/s are saved at ω = {rate}/s, {4 * rate}/s less than flooding sends"
        yield "3.2", says, partial(_point_matches, "3.2", saved(rate), 0, stated)
        yield "3.2", f"the analysis matches: {saved(rate).name}", partial(follows, "3.2", saved(rate), "")
    says = "b_s1 meets b_c1 at about 300,000"
    yield "3.2", says, lambda tables: _judged(300_000, break_even(tables, "3.2", 1000, (600, 60)))
    why = "the text and the caption swap b_c3 and b_c4"
    says = "b_c3 (1/µ = 60 s, ρ = 600 s in the caption) converges to {}/s"
    yield _computed("3.2", says, 2000, spent("control", 60, 600).value(LARGE), why)
    for refresh, stated in ((60, 2000), (600, 200)):
        says = f"b_c converges to {stated}/s of renewals at ρ = {refresh} s (measured at {SIZES[-1]:,})"
        yield "3.3", says, partial(_point_matches, "3.3-leasing", spent("leasing", 600, refresh), SIZES[-1], stated)
        yield (
            "3.3",
            f"short lifetimes cause a hump below 200,000 at ρ = {refresh} s",
            partial(_has_local_maximum, refresh),
        )
    for rate, setting in product(RATES, SETTINGS):
        size = _root(formula("saved", rate, *setting))
        says = f"break-even at ω = {rate}/s, 1/µ = {setting[0]} s, ρ = {setting[1]} s: {size:,.0f} by (3.34)"
        yield "3.3", says, partial(_breaks_even_near, rate, setting, size)
    for (quantity, why), setting in product((("toggling", ""), ("leasing", FEWER_RENEWALS)), SETTINGS):
        line = spent(quantity, *setting)
        yield "3.3", f"the analysis matches: {line.name}", partial(follows, f"3.3-{quantity}", line, why)


# ---- analysis -----------------------------------------------------------------------------------------


def _timing() -> Iterator[Claim]:
    for refresh, healed, lease in ((60, 120.6, 61), (600, 1200.6, 601)):
        times = stabilization.timing(asdict(config(refresh)))
        bound = stabilization.leased_bound(times, "identity").seconds
        yield _computed("table 3.1", f"Δ = {{}} s at π = {times.lease:g} s", healed, bound)
        gap = stabilization.renewal_gap(times._replace(diameter=4, hop_delay_min=0.001, hop_delay_max=0.251)).seconds
        yield _computed("section 3.5.1", f"(3.3) puts the limit for π at {{}} s if ρ = {refresh} s", lease, gap)


def _analysed() -> Iterator[Claim]:
    yield _computed("3.10", "x converges to {} entries", 120_000, formula("entries")(LARGE))
    yield _computed("3.11", "b_s converges to {}", 0, round(formula("filtered")(LARGE), 3))
    for refresh, stated, where in ((60, 2000, "corrected"), (600, 200, "corrected"), (600, 2000, "as printed")):
        limit = formula("leasing", refresh=refresh)(LARGE)
        yield _computed("3.12", f"b_l converges to {{}}/s at ρ = {refresh} s ({where})", stated, limit, SWAPPED)
    yield _computed("3.14", "o converges to {}", 1, formula("messages_per_toggle")(LARGE))
    for figure, symbol, quantity, size, heights in (
        ("3.15", "m_o", "toggles", 80_998, (99, 993)),
        ("3.16", "b_o", "toggling", 57_382, (117, 1174)),
    ):
        peak = _peak(formula(quantity))
        yield _computed(figure, f"{symbol} peaks at {{}} subscriptions", size, peak)
        for lifetime, stated in zip((600, 60), heights):
            height = formula(quantity, lifetime=lifetime)(peak)
            yield _computed(figure, f"the peak of {symbol} is {{}}/s (ours: 1/µ = {lifetime} s)", stated, height)
    short = formula("toggling", lifetime=60)
    yield _computed("3.16", "the peak of b_o is {}/s at 1/µ = 60 s (as printed)", 117, short(_peak(short)), SWAPPED)
    ratios = [formula("filtered")(size) / formula("upward")(size) for size in GRID if size <= SIZES[-1]]
    yield _computed("3.17", "b_p is at most 3.3 % of b_s, one part in {}", 30, min(ratios))
    yield _computed("3.17", "b_s is at most {} times b_p (as printed)", 30, max(ratios), 'it should read "at least"')
    least = min(map(formula("saved"), GRID))
    yield _computed("3.18", "b is negative above {} subscriptions", 299_503, _root(formula("saved")))
    yield _computed("3.18", "b is bounded below by {}/s", -2000, least)
    yield _computed("3.18", "filtering is worse than flooding by at most one part in {}", 60, TREE.flooding / -least)


CLAIMS = (*_timing(), *_simulated(), *_analysed())
