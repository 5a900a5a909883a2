"""Each sentence of jaeger-self-managing-thesis, section 5.6, that states a result, with a computed verdict.

Where the text uses a word such as "negligible", the claim says in brackets which number we took it to mean. A *share*
is the total cost in percent of what the same events cost on the static tree.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from roamcast.emulation.reproduction.evaluation import Claim, Finding
from roamcast.emulation.reproduction.papers.self_optimizing.figures import (
    AFTER,
    BEFORE,
    CHANGING,
    COMPARED,
    EARLY,
    FINAL,
    GROWN,
    HEURISTICS,
    RIVALS,
    SETTLED,
)
from roamcast.emulation.reproduction.papers.self_optimizing.quantities import window
from roamcast.emulation.reproduction.points import Point, Tables
from roamcast.emulation.reproduction.verdicts import Unmeasured, ascending, at, curve, format_point, holds, near, worst

Ticks = tuple[int, int]
KEYS = HEURISTICS | RIVALS | {"static": "none"}
RUNS = 50  # Number of runs behind each point of the thesis.


def _exactly(value: float) -> Point:
    return Point(value, value, value, 0)


def _scaled(point: Point, factor: float, plus: float = 0.0) -> Point:
    return Point(point.mean * factor + plus, point.low * factor + plus, point.high * factor + plus, point.runs)


def _alike(one: Point, other: Point, within: float) -> str:
    return worst(ascending([one, _scaled(other, 1, within)]), ascending([other, _scaled(one, 1, within)]))


def _mean(tables: Tables, figure: str, heuristic: str, name: str, ticks: Ticks) -> Point:
    return at(tables, f"{figure}-means", window(name, *ticks), KEYS[heuristic])


def _shares(tables: Tables, figure: str, ticks: Ticks) -> dict[str, Point]:
    return {name: _mean(tables, figure, name, "share", ticks) for name in HEURISTICS}


def _swept(tables: Tables, figure: str, name: str) -> list[Point]:
    """The points of a curve. A single one would fit any claim about its shape."""
    points = [point for _, point in curve(tables, figure, name)]
    if len(points) < 2:
        raise Unmeasured(f"only one point of {name} in figure {figure}")
    return points


def _runs(point: Point) -> str:
    return "one run" if point.runs == 1 else f"{point.runs} runs"


def _listed(points: dict[str, Point], unit: str = " %") -> str:
    return ", ".join(f"{name} {format_point(point)}{unit}" for name, point in points.items())


def _sequence(points: Sequence[Point], digits: int = 1) -> str:
    return ", ".join(f"{point.mean:,.{digits}f}" for point in points)


# ---- 5.6.2: the parameters ----------------------------------------------------------------------------


def _by_ttl(tables: Tables, part: str) -> list[Point]:
    return _swept(tables, "5.6", part)


def _best_ttl(tables: Tables) -> Finding:
    points = dict(curve(tables, "5.6", "total"))
    best = min(points, key=lambda ttl: points[ttl].mean)
    found = f"lowest at {best:g}, with {points[best].mean:,.0f}; at 3, {at(tables, '5.6', 'total', 3).mean:,.0f}"
    return found, ascending([points[3], points[best]])


def _cost_grows_with_ttl(tables: Tables) -> Finding:
    points = _by_ttl(tables, "total")
    return f"in millions: {_sequence([_scaled(one, 1e-6) for one in points], 2)}", ascending(points)


def _due_to_broadcasts(tables: Tables) -> Finding:
    curves = _by_ttl(tables, "total"), _by_ttl(tables, "broadcasts")
    total, broadcasts = (points[-1].mean - points[0].mean for points in curves)
    return f"the total changes by {total:+,.0f}, broadcasts by {broadcasts:+,.0f}", holds(0 < total < 2 * broadcasts)


def _reconfiguration_is_cheap(tables: Tables) -> Finding:
    pairs = zip(_by_ttl(tables, "reconfigurations"), _by_ttl(tables, "total"))
    shares = [_scaled(part, 100 / total.mean) for part, total in pairs]
    return f"{_sequence(shares)} %", worst(*(ascending([share, _exactly(2)]) for share in shares))


def _enough_cache(tables: Tables) -> Finding:
    points = curve(tables, "5.7", "CI")
    vanished = [(size, point) for size, point in points if not point.mean]
    if not vanished:
        size, point = min(points, key=lambda pair: pair[1].mean)
        return f"never; the least difference is {point.mean:,.0f}, at {size:,.0f}", "differs"
    size, point = vanished[0]
    return f"at {size:,.0f} in {_runs(point)}", _extreme(4608, size, point.runs)


def _extreme(stated: float, value: float, runs: int) -> str:
    """The verdict on a maximum over all runs, which more runs can only raise."""
    verdict = near(stated, _exactly(value))
    return "unsure" if verdict != "agrees" and value < stated and runs < RUNS else verdict


def _parameters() -> Iterator[Claim]:
    yield "5.6", "CI performs best with a TTL of 3", _best_ttl
    yield "5.6", "the total cost grows with the TTL", _cost_grows_with_ttl
    yield "5.6", "it grows mainly because of the broadcasts", _due_to_broadcasts
    yield "5.6", "reconfigurations cost a negligible amount (under 2 % of the total)", _reconfiguration_is_cheap
    yield "5.7", "the difference first vanishes in all runs at a cache size of 4,608", _enough_cache


# ---- 5.6.3: performance -------------------------------------------------------------------------------


def _static_cost_is_constant(tables: Tables) -> Finding:
    means = [point.mean for _, point in curve(tables, "5.8", "static")]
    off = 100 * max(abs(mean * len(means) / sum(means) - 1) for mean in means)
    return f"within {off:.1f} %", holds(off <= 10)


def _lowers_cost(figure: str, ticks: Ticks, tables: Tables) -> Finding:
    shares = _shares(tables, figure, ticks)
    return _listed(shares), worst(*(ascending([share, _exactly(90)]) for share in shares.values()))


def _ranked(figure: str, ticks: Ticks, pairs: str, tables: Tables) -> Finding:
    """`pairs` is as "CI<lMST CI<lMIT"."""
    shares = _shares(tables, figure, ticks)
    return _listed(shares), worst(*(ascending([shares[name] for name in pair.split("<")]) for pair in pairs.split()))


def _ci_becomes_cheapest(tables: Tables) -> Finding:
    own, *others = (curve(tables, "5.8", name) for name in HEURISTICS)
    behind = [time for k, (time, one) in enumerate(own) if any(one.mean >= other[k][1].mean for other in others)]
    since = [time for time, _ in own if time > max(behind, default=0)]
    if not since:
        return "it is not the lowest at the end", worst(*(ascending([own[-1][1], one[-1][1]]) for one in others))
    return f"from {since[0]:,.0f} on", near(12_000, _exactly(since[0]))


def _mst_adapts_fastest(figure: str, tables: Tables) -> Finding:
    early = _shares(tables, figure, EARLY)
    settled = _shares(tables, figure, SETTLED)
    if max(share.mean for share in settled.values()) >= 100:
        return f"not all of them save anything: {_listed(settled)}", "differs"
    left = {name: _scaled(_scaled(early[name], 1, -end.mean), 100 / (100 - end.mean)) for name, end in settled.items()}
    found = f"of the final saving, still missing from {EARLY[0]:,} to {EARLY[1]:,}: {_listed(left)}"
    return found, worst(*(ascending([left["lMST"], other]) for other in left.values()))


def _nearly_half(tables: Tables) -> Finding:
    share = _mean(tables, "5.8", "CI", "share", SETTLED)
    return f"{format_point(share)} %", near(50, share, percent=True)


def _below_half(tables: Tables) -> Finding:
    share = _mean(tables, "5.9", "CI", "share", SETTLED)
    return f"{format_point(share)} %", ascending([share, _exactly(50)])


def _gains_from_placement(name: str, tables: Tables) -> Finding:
    uniform, varied = (_mean(tables, figure, name, "share", SETTLED) for figure in ("5.8", "5.9"))
    verdict = _alike(uniform, varied, 3) if name == "lMST" else ascending([varied, uniform])
    return f"{format_point(uniform)} % if uniform, {format_point(varied)} % if not", verdict


def _overhead_is_negligible(tables: Tables) -> Finding:
    found = {name: _mean(tables, "5.9", name, "overhead", SETTLED) for name in HEURISTICS}
    return _listed(found), worst(*(ascending([one, _exactly(10)]) for one in found.values()))


def _spikes(figure: str, quantity: str, name: str, expected: bool, tables: Tables) -> Finding:
    pairs = [[_mean(tables, figure, name, quantity, ticks) for ticks in pair] for pair in zip(BEFORE, AFTER)]
    orders = [[_scaled(before, 1.1), after][:: 1 if expected else -1] for before, after in pairs]
    found = " and ".join(f"from {before.mean:.1f} to {after.mean:.1f}" for before, after in pairs)
    return found + (" %" if quantity == "share" else ""), worst(*map(ascending, orders))


def _slow_is_better(name: str, tables: Tables) -> Finding:
    slow, abrupt = (_mean(tables, figure, name, "share", FINAL) for figure in ("5.11", "5.10"))
    return f"{format_point(slow)} % against {format_point(abrupt)} %", ascending([slow, abrupt])


def _performance() -> Iterator[Claim]:
    lower = "all heuristics lower the cost significantly (to a share under 90 %)"
    best = "CI<lMST CI<lMIT"
    yield "5.8", "the cost of the static tree is relatively constant (within 10 %)", _static_cost_is_constant
    yield "5.8", lower, partial(_lowers_cost, "5.8", SETTLED)
    yield "5.8", "lMIT performs worst", partial(_ranked, "5.8", SETTLED, "CI<lMIT lMST<lMIT")
    yield "5.8", "CI is the lowest from about t = 12,000 on", _ci_becomes_cheapest
    yield "5.8", "CI lowers the cost to nearly half", _nearly_half
    for figure in ("5.8", "5.9"):
        yield figure, "CI performs best", partial(_ranked, figure, SETTLED, best)
        yield figure, "lMST adapts fastest", partial(_mst_adapts_fastest, figure)
    for name in ("CI", "lMIT"):
        yield "5.9", f"{name} gains from the non-uniform placement", partial(_gains_from_placement, name)
    yield "5.9", "lMST is not significantly affected by it (3 points)", partial(_gains_from_placement, "lMST")
    yield "5.9", "CI saves more than half of the cost", _below_half
    yield "5.9", "the overhead is negligible beside the gain (under 10 % of it; section 5.8)", _overhead_is_negligible
    yield "5.9", f"from a tree that only ever gained leaves, {lower}", partial(_lowers_cost, "5.9-grown", GROWN)
    for figure in ("5.10", "5.11"):
        yield figure, f"after the changes, {lower}", partial(_lowers_cost, figure, FINAL)
        yield figure, "CI performs better than the other two", partial(_ranked, figure, FINAL, best)
    for name in ("lMST", "CI"):
        says = f"the cost of {name} spikes at both changes (by over a tenth)"
        yield "5.10", says, partial(_spikes, "5.10", "share", name, True)
    yield "5.10", "the cost of lMIT does not", partial(_spikes, "5.10", "share", "lMIT", False)
    yield "5.10", "lMIT is at most as good as the others", partial(_ranked, "5.10", FINAL, "CI<lMIT lMST<lMIT")
    yield "5.11", "all heuristics keep the cost down during the change", partial(_lowers_cost, "5.11", CHANGING)
    for name, where in (("lMIT", "as printed"), ("lMST", "which the next sentence explains")):
        yield "5.11", f"{name} ends lower than after abrupt changes ({where})", partial(_slow_is_better, name)


# ---- 5.6.4: characteristics ---------------------------------------------------------------------------


def _mostly_small(tables: Tables) -> Finding:
    found = {name: at(tables, "5.12-means", "degree 1 or 2", key) for name, key in HEURISTICS.items()}
    return _listed(found), worst(*(ascending([_exactly(200 / 3), one]) for one in found.values()))


def _highest_degree(name: str, stated: int, tables: Tables) -> Finding:
    degree, point = max((degree, point) for degree, point in curve(tables, "5.12", name) if point.mean)
    return f"{degree:g} in {_runs(point)}", _extreme(stated, degree, point.runs)


def _calm(tables: Tables, name: str) -> list[Point]:
    """Exchanges per bin in the three periods long after an abrupt change."""
    return [_mean(tables, "5.13", name, "exchanges", ticks) for ticks in (*BEFORE, FINAL)]


def _settles(name: str, expected: bool, tables: Tables) -> Finding:
    points = _calm(tables, name)
    return _sequence(points), worst(*(ascending([one, _exactly(1)][:: 1 if expected else -1]) for one in points))


def _ci_exchange_rate_matches(tables: Tables) -> Finding:
    points = _calm(tables, "CI")
    return _sequence(points), worst(*(near(83, one) for one in points))


def _half_of_ci(figure: str, name: str, tables: Tables) -> Finding:
    own, ci = (_mean(tables, figure, one, "exchanges", FINAL) for one in (name, "CI"))
    return f"{format_point(own)} against {format_point(ci)}", near(ci.mean / 2, own)


def _rise(tables: Tables, name: str) -> tuple[Point, Point]:
    before, during = (_mean(tables, "5.14", name, "exchanges", ticks) for ticks in (BEFORE[0], CHANGING))
    return before, during


def _most_affected(tables: Tables) -> Finding:
    rises = {name: _scaled(during, 1, -before.mean) for name in HEURISTICS for before, during in [_rise(tables, name)]}
    return f"more exchanges: {_listed(rises, '')}", worst(*(ascending([one, rises["lMST"]]) for one in rises.values()))


def _exchanges_rise(name: str, least: float, most: float, tables: Tables) -> Finding:
    before, during = _rise(tables, name)
    return f"from {format_point(before)} to {format_point(during)}", ascending(
        [_scaled(before, least), during, _scaled(before, most)]
    )


def _characteristics() -> Iterator[Claim]:
    yield "5.12", "the vast majority of brokers (two thirds) have 1 or 2 neighbors", _mostly_small
    for name, degree in (("CI", 21), ("lMST", 19), ("lMIT", 18)):
        yield "5.12", f"the highest degree under {name} is {degree}", partial(_highest_degree, name, degree)
    yield "5.13", "lMST becomes stable each time (under 1 exchange per 1,000 ticks)", partial(_settles, "lMST", True)
    for name in ("CI", "lMIT"):
        yield "5.13", f"{name} never does", partial(_settles, name, False)
    yield "5.13", "CI makes about 83 exchanges per 1,000 ticks", _ci_exchange_rate_matches
    yield "5.13", "they spike at both changes (by over a tenth)", partial(_spikes, "5.13", "exchanges", "CI", True)
    yield "5.13", "those of lMIT do not", partial(_spikes, "5.13", "exchanges", "lMIT", False)
    yield "5.13", "lMIT makes about half as many as CI", partial(_half_of_ci, "5.13", "lMIT")
    yield "5.14", "the slow change affects lMST most", _most_affected
    yield (
        "5.14",
        "CI makes slightly more exchanges during it (up to a quarter)",
        partial(_exchanges_rise, "CI", 1, 1.25),
    )
    yield "5.14", "lMIT remains relatively stable (within a tenth)", partial(_exchanges_rise, "lMIT", 0.9, 1.1)
    for name, where in (("lMST", "as printed"), ("lMIT", "as meant")):
        yield "5.14", f"CI makes about twice as many as {name} ({where})", partial(_half_of_ci, "5.14", name)


# ---- 5.6.5: variations --------------------------------------------------------------------------------


def _mst_worsens_with_alpha(tables: Tables) -> Finding:
    points = _swept(tables, "5.15", "lMST")
    return f"{_sequence(points)} %", ascending(points[::-1])


def _gain_is_constant(figure: str, names: Sequence[str], within: float, tables: Tables) -> Finding:
    curves = {name: _swept(tables, figure, name) for name in names}
    found = "; ".join(f"{name} {_sequence(points)} %" for name, points in curves.items())
    return found, worst(*(_alike(min(points), max(points), within) for points in curves.values()))


def _mit_overtakes(tables: Tables) -> Finding:
    pairs = [(at(tables, "5.15", "lMST", x), own) for x, own in curve(tables, "5.15", "lMIT") if x > 0.5]
    if not pairs:
        raise Unmeasured("no runs above α = 0.5")
    return ", ".join(f"{own.mean:.1f} against {mst.mean:.1f} %" for mst, own in pairs), worst(*map(ascending, pairs))


def _leads(tables: Tables, figure: str) -> list[Point]:
    """How many points more CI saves than the better of the other two."""
    return [
        _scaled(own, 1, -max(at(tables, figure, name, x).mean for name in ("lMST", "lMIT")))
        for x, own in curve(tables, figure, "CI")
    ]


def _never_behind(tables: Tables) -> Finding:
    leads = _leads(tables, "5.15")
    return f"it leads by {_sequence(leads)} points", worst(*(ascending([_exactly(-3), one]) for one in leads))


def _about_the_same(tables: Tables) -> Finding:
    pairs = [(own, at(tables, "5.16", "lMIT", x)) for x, own in curve(tables, "5.16", "lMST")]
    found = f"lMST leads by {_sequence([_scaled(mst, 1, -mit.mean) for mst, mit in pairs])} points"
    return found, worst(*(_alike(*pair, 5) for pair in pairs))


def _leads_by_ten_points(tables: Tables) -> Finding:
    leads = _leads(tables, "5.16")
    return f"it leads by {_sequence(leads)} points", worst(*(near(10, one, percent=True) for one in leads))


def _benefits_from_locality(name: str, tables: Tables) -> Finding:
    none, full = (at(tables, "5.16", name, x) for x in (0, 1))
    return f"from {format_point(none)} to {format_point(full)} %", ascending([none, full])


def _variations() -> Iterator[Claim]:
    yield "5.15", "lMST performs worse as α grows", _mst_worsens_with_alpha
    yield "5.15", "lMIT performs constantly (within 5 points)", partial(_gain_is_constant, "5.15", ["lMIT"], 5)
    yield "5.15", "lMIT beats lMST where processing outweighs communication", _mit_overtakes
    yield "5.15", "for all α, CI is better than both or not significantly worse (3 points)", _never_behind
    yield (
        "5.16",
        "locality brings little gain (under 10 points)",
        partial(_gain_is_constant, "5.16", list(HEURISTICS), 10),
    )
    yield "5.16", "lMST and lMIT perform about the same (within 5 points)", _about_the_same
    yield "5.16", "CI is about 10 % better", _leads_by_ten_points
    for name in HEURISTICS:
        yield "5.16", f"{name} benefits from locality", partial(_benefits_from_locality, name)


# ---- associativity: its paper has no evaluation, so these are its aims and our questions ---------------


def _less_than_rivals(quantity: str, rivals: Sequence[str], tables: Tables) -> Finding:
    found = {name: _mean(tables, "associativity", name, quantity, COMPARED) for name in ("associativity", *rivals)}
    listed = ", ".join(f"{name} {format_point(point, 2 if point.mean < 100 else 0)}" for name, point in found.items())
    return listed, worst(*(ascending([_scaled(found["associativity"], 1, 1e-9), found[name]]) for name in rivals))


def _associativity() -> Iterator[Claim]:
    for says, quantity, rivals in (
        ("the paper's aim: a delivered event takes fewer hops", "hops per event", ["static"]),
        ("the paper's aim: an event crosses fewer links", "messages per event", ["static"]),
        ("our question: it saves more messages than it sends (per 1,000 ticks)", "all messages", ["static"]),
        ("our question: it gives fewer hops than CI and lMIT", "hops per event", ["CI", "lMIT"]),
        ("our question: an event crosses fewer links than with CI and lMIT", "messages per event", ["CI", "lMIT"]),
        ("our question: by (5.2), it costs less than CI and lMIT (% of static)", "share", ["CI", "lMIT"]),
        (
            "our question: it sends fewer control messages than they do (per 1,000 ticks)",
            "control messages",
            ["CI", "lMIT"],
        ),
    ):
        yield "associativity", says, partial(_less_than_rivals, quantity, rivals)


_ALL = (*_parameters(), *_performance(), *_characteristics(), *_variations(), *_associativity())
_ORDER = list(dict.fromkeys(figure for figure, _, _ in _ALL))
CLAIMS = tuple(sorted(_ALL, key=lambda claim: _ORDER.index(claim[0])))
