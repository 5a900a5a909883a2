"""The results that jaeger-self-managing-thesis states in sections 4.4.3 and 4.4.4, each with a computed verdict.

The text gives no numbers, so the claims are orders and shapes.
"""

from __future__ import annotations

import math
from functools import partial

import numpy as np
from scipy.special import stdtrit

from roamcast.emulation.reproduction.evaluation import Claim, Finding
from roamcast.emulation.reproduction.papers.planned.figures import SHORT, SMALLER
from roamcast.emulation.reproduction.points import Point, Tables
from roamcast.emulation.reproduction.verdicts import Unmeasured, ascending, curve, format_point, holds, worst

RULE = (
    "A curve rises if the slope of its least-squares line is above zero with 95% confidence; it is unsure if the "
    "slope's interval includes zero. A rising curve is linear if its best parabola stays within 10% of the line's rise "
    "from the line; it is unsure if the parabola's bend may be chance. One curve lies below another if it does at "
    "every length; it is unsure if the exceptions are within the intervals. A guarantee allows no exception. "
    "Losses are not negligible from one delivery per exchange on."
)
BEND = 0.1  # of the rise
FEWEST = 5  # lengths, to judge a shape
NEGLIGIBLE = 1.0  # lost deliveries per exchange; the thesis names no limit
ORDERS = ("fifo", "causal")

Curve = list[tuple[float, Point]]


def _fit(points: Curve, degree: int) -> tuple[Point, np.ndarray]:
    """The leading coefficient of the best polynomial, with its 95% interval; and the polynomial's values."""
    if len(points) < FEWEST:
        raise Unmeasured(f"only {len(points)} cycle lengths were measured; use more seeds")
    xs, ys, runs = np.array([(x, point.mean, point.runs) for x, point in points]).T
    found, covariance = np.polyfit(xs, ys, degree, w=np.sqrt(runs), cov=True)
    half = stdtrit(len(xs) - degree - 1, 0.975) * math.sqrt(covariance[0, 0])
    return Point(found[0], found[0] - half, found[0] + half, len(xs)), np.polyval(found, xs)


def _above_zero(point: Point) -> str:
    return "agrees" if point.low > 0 else "unsure" if point.high > 0 else "differs"


def _span(points: Curve, unit: str) -> str:
    (first, low) = points[0]
    (last, high) = points[-1]
    return f"from {format_point(low, 0)}{unit} at {first:g} brokers to {format_point(high, 0)}{unit} at {last:g}"


def rises(panel: str, series: str, unit: str, tables: Tables) -> Finding:
    points = curve(tables, panel, series)
    slope, _ = _fit(points, 1)
    return f"{_span(points, unit)}; slope {format_point(slope)}", _above_zero(slope)


def linear(panel: str, series: str, unit: str, tables: Tables) -> Finding:
    points = curve(tables, panel, series)
    (_, line) = _fit(points, 1)
    (square, parabola) = _fit(points, 2)
    found, verdict = rises(panel, series, unit, tables)
    if verdict != "agrees":
        return found, verdict
    bend = np.abs(parabola - line).max() / np.ptp(line)
    verdict = "agrees" if bend <= BEND else "unsure" if square.low <= 0 <= square.high else "differs"
    return f"{found}; a parabola leaves the line by {100 * bend:.0f} % of its rise", verdict


def _pairs(tables: Tables, panel: str, first: str, second: str) -> list[tuple[float, Point, Point]]:
    """The points of two curves, at the lengths where both have one above zero."""
    others = dict(curve(tables, panel, second))
    found = [(x, point, others[x]) for x, point in curve(tables, panel, first) if x in others and others[x].mean]
    if not found:
        raise Unmeasured(f"{first} and {second} have no cycle length in common; use more seeds")
    return found


def below(panel: str, lower: str, upper: str, tables: Tables) -> Finding:
    pairs = _pairs(tables, panel, lower, upper)
    ratios = [low.mean / high.mean for _, low, high in pairs]
    verdict = worst(*(ascending([low, high]) for _, low, high in pairs)) if min(ratios) < 1 else "differs"
    return (
        f"lower at {sum(ratio < 1 for ratio in ratios)} of {len(pairs)} lengths; "
        f"{min(ratios):.2f} to {max(ratios):.2f} times as much",
        verdict,
    )


def saves_most_on_short_cycles(tables: Tables) -> Finding:
    pairs = _pairs(tables, "4.14", "coordinated", "strawman")
    shares = [(x, Point(100 * own.mean / other.mean, math.nan, math.nan, own.runs)) for x, own, other in pairs]
    slope, _ = _fit(shares, 1)
    verdict = _above_zero(slope) if shares[0][1].mean < 100 else "differs"
    return f"its share of the strawman's messages goes {_span(shares, ' %')}; slope {format_point(slope)}", verdict


def _only(tables: Tables, panel: str, series: str) -> Point:
    return curve(tables, panel, series)[0][1]


def _total(tables: Tables, panel: str, series: str) -> int:
    point = _only(tables, panel, series)
    return round(point.mean * point.runs)


def stays_on_the_cycle(tables: Tables) -> Finding:
    own, other = (_total(tables, "4.14-totals", f"{one} outside") for one in ("fifo", "strawman"))
    return f"{own:,} control messages outside the cycle; the strawman sent {other:,}", holds(own == 0)


def grows_with(key: str, algorithm: str, tables: Tables) -> Finding:
    """Compares the thesis's setting with one that has half as many `key`, on short cycles."""
    fewer, usual = (_only(tables, "4.14-totals", f"{algorithm} short{more}") for more in (f", fewer {key}", ""))
    found = f"{format_point(fewer, 0)} with {SMALLER[key]} {key}, {format_point(usual, 0)} with {2 * SMALLER[key]}"
    verdict = "agrees" if fewer.high < usual.low else "differs" if fewer.low >= usual.high else "unsure"
    return f"{found}, on cycles of up to {SHORT}", verdict


def not_negligible(tables: Tables) -> Finding:
    points = [point for _, point in curve(tables, "4.15", "lost")]
    mean = np.average([point.mean for point in points], weights=[point.runs for point in points])
    lost, due = (_total(tables, "4.15-totals", f"strawman {name}") for name in ("lost", "due"))
    return (
        f"{mean:.0f} per exchange, averaged over the lengths; {100 * lost / due:.1f} % of the deliveries around one",
        holds(mean >= NEGLIGIBLE),
    )


def never(name: str, algorithms: tuple[str, ...], tables: Tables) -> Finding:
    found, due = (sum(_total(tables, "4.15-totals", f"{one} {what}") for one in algorithms) for what in (name, "due"))
    return f"{found:,} of {due:,} deliveries", holds(found == 0)


def strawman_reorders(tables: Tables) -> Finding:
    found, none = never("misordered", ("strawman",), tables)
    return found, "unsure" if none == "agrees" else "agrees"


CLAIMS: tuple[Claim, ...] = (
    ("4.14", "the strawman's messages increase with the cycle", partial(rises, "4.14", "strawman", "")),
    ("4.14", "so do the coordinated algorithm's", partial(rises, "4.14", "coordinated", "")),
    (
        "4.14",
        "it sends fewer than the strawman, even on long cycles",
        partial(below, "4.14", "coordinated", "strawman"),
    ),
    ("4.14", "the same, if every hop along the cycle counts", partial(below, "4.14", "hops", "strawman")),
    ("4.14", "it outperforms the strawman especially on short cycles", saves_most_on_short_cycles),
    ("4.14", "the cycle limits its overhead: it forwards filters only there", stays_on_the_cycle),
    ("4.14", "the strawman's can grow with the number of brokers", partial(grows_with, "brokers", "strawman")),
    ("4.14", "the strawman's depends on the subscriptions", partial(grows_with, "publishers", "strawman")),
    ("4.14", "so does the coordinated algorithm's", partial(grows_with, "publishers", "fifo")),
    ("4.14", "more of the strawman's messages leave a longer cycle", partial(rises, "4.14-outside", "strawman", "")),
    ("4.15", "the strawman's losses grow about linearly with the cycle", partial(linear, "4.15", "lost", "")),
    ("4.15", "so do its duplicates", partial(linear, "4.15", "duplicates", "")),
    ("4.15", "its losses are far from negligible", not_negligible),
    ("4.15", "it may reorder events (section 4.4.1)", strawman_reorders),
    ("4.15", "the coordinated algorithm loses nothing", partial(never, "lost", ORDERS)),
    ("4.15", "it delivers nothing twice", partial(never, "duplicates", ORDERS)),
    ("4.15", "it never breaks FIFO-publisher order if asked to keep it", partial(never, "misordered", ("fifo",))),
    ("4.15", "it never breaks causal order if asked to keep it", partial(never, "misordered", ("causal",))),
    ("4.16", "the delay of FIFO-publisher order grows linearly with the cycle", partial(linear, "4.16", "fifo", " ms")),
    ("4.16", "so does the delay of causal order", partial(linear, "4.16", "causal", " ms")),
    ("4.16", "FIFO-publisher order delays less than causal order", partial(below, "4.16", "fifo", "causal")),
)
