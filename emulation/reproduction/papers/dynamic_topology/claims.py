"""The paper's claims about its figures 12 to 29, and their checks.

cugola-frey-murphy-picco-dynamic-topology, section V and the abstract. docs/results/dynamic-topology.md lists the
readings that were chosen after seeing results.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import product

from roamcast.emulation.reproduction.evaluation import Check, Claim, Finding
from roamcast.emulation.reproduction.papers.dynamic_topology.figures import PROTOCOLS
from roamcast.emulation.reproduction.points import Point, Sample, Swept, Tables, mean, ratio
from roamcast.emulation.reproduction.verdicts import (
    Unmeasured,
    above,
    ascending,
    at,
    curve,
    ends,
    format_point,
    format_samples,
    holds,
    near,
    number,
    pooled,
    sample,
    worst,
)

DEFERRED = ("timed", "notified")
CONFINED = ("informed", "path")
RIVALS = DEFERRED + CONFINED


def receiver_density_matches(tables: Tables) -> Finding:
    formula = 0.2 * (1 - ((96 - 7) / 96) ** 9)
    found = at(tables, "2", "strawman", 1.0)
    return (
        f"the formula gives {formula:.4f}; the events of the runs with Table I reached "
        f"{format_point(found, 4)} of the "
        "dispatchers before the first reconfiguration",
        worst(holds(round(formula, 4) == 0.0988), near(0.0988, found)),
    )


def delivers_all_after_settling(tables: Tables) -> Finding:
    """Check all protocols, except `path` at the high rate: it does not tolerate overlap (section V-C.2.d)."""
    cases = [case for case in product(PROTOCOLS, (3, 30)) if case != ("path", 30)]
    due = sum(_whole(tables, f"{name} due", rate) for name, rate in cases)
    made = sum(_whole(tables, f"{name} made", rate) for name, rate in cases)
    return f"{made:,} of {due:,} deliveries of the events published from the last replacement on", holds(made == due)


def _whole(tables: Tables, series: str, rate: int) -> int:
    point = at(tables, "12 settled", series, rate)
    return round(point.mean * point.runs)


def delivery_drops_only_at_high_rate(tables: Tables) -> Finding:
    low, high = (
        [point.mean for name in PROTOCOLS for x, point in tables.curve("12", f"{name} {rate}") if 3 <= number(x) < 7]
        for rate in (3, 30)
    )
    if not low or not high:
        raise Unmeasured("no runs in figure 12")
    slow, fast = sum(low) / len(low), sum(high) / len(high)
    return f"{slow:.1f} % at ρ = 3, {fast:.1f} % at ρ = 30, from 3 to 7 s", holds(slow > 90 and fast < slow - 5)


def rec_cost_matches(tables: Tables) -> Finding:
    """Check the REC messages that carry patterns. Only those are acknowledged, so REC_ACK counts them."""
    messages = at(tables, "13", "path REC_ACK messages", 3)
    cost = at(tables, "13", "path REC normalized", 3)
    return (
        f"{format_point(messages, 2)} REC, {format_point(cost)} normalized: "
        f"{cost.mean / messages.mean:.1f} patterns each",
        worst(near(3.44, messages), near(90.9, cost)),
    )


def in_ascending_order(panel: str, x: Swept, names: Sequence[str], digits: int = 1) -> Check:
    """Check that the series are in ascending order."""

    def check(tables: Tables) -> Finding:
        found = [at(tables, panel, name, x) for name in names]
        text = ", ".join(f"{name} {format_point(point, digits)}" for name, point in zip(names, found))
        return text, ascending(found)

    return check


def each_near(stated: float, percentages: dict[str, Sample]) -> Finding:
    """Judge each percentage on its own, so that errors in opposite directions do not cancel."""
    verdicts = (near(stated, mean(values), percent=True) for values in percentages.values())
    return format_samples(percentages), worst(*verdicts)


def improvement_gaps_near(pairs: Sequence[tuple[str, str]], stated: float) -> Check:
    """Check by how many points the second protocol of each pair improves on the first, over all N."""

    def check(tables: Tables) -> Finding:
        return each_near(
            stated,
            {
                f"{ahead} less {behind}": pooled(tables, "14b", ahead) - pooled(tables, "14b", behind)
                for behind, ahead in pairs
            },
        )

    return check


def random_trees_gain(names: Sequence[str], stated: float) -> Check:
    def check(tables: Tables) -> Finding:
        return each_near(stated, {name: pooled(tables, "15b", name) - pooled(tables, "14b", name) for name in names})

    return check


def random_trees_cost_more(tables: Tables) -> Finding:
    ratios = {name: ratio(pooled(tables, "15a", name), pooled(tables, "14a", name)) for name in PROTOCOLS}
    return f"{format_samples(ratios, 2)} times", above(1, *ratios.values())


def grows_with_patterns(tables: Tables) -> Finding:
    few, many = ends(tables, "16b", "timed")
    growth = {name: sample(tables, "16b", name, many) - sample(tables, "16b", name, few) for name in RIVALS}
    return f"points gained from {few} to {many} patterns: {format_samples(growth)}", above(0, *growth.values())


def saves_with_all_subscribed(names: Sequence[str], stated: float) -> Check:
    def check(tables: Tables) -> Finding:
        return each_near(stated, {name: sample(tables, "17b", name, 1.0) for name in names})

    return check


def notified_exceeds_timed(tables: Tables) -> Finding:
    pairs = [
        (x, at(tables, "18a", "timed", x).mean, at(tables, "18a", "notified", x).mean)
        for x, _ in curve(tables, "18a", "timed")
    ]
    x, timed, notified = max(pairs, key=lambda pair: pair[2] / pair[1])
    return (
        f"at ρ = {pairs[0][0]} timed {pairs[0][1]:.0f}, notified {pairs[0][2]:.0f}; the difference is largest at "
        f"ρ = {x}: timed {timed:.0f}, notified {notified:.0f}",
        holds(notified > 1.02 * timed),
    )


def always_beat(panel: str, names: Sequence[str]) -> Check:
    def check(tables: Tables) -> Finding:
        gains = {
            x: min((tables.at(panel, name, x).mean, name) for name in names) for x, _ in curve(tables, panel, names[0])
        }
        least, where = min((gain, x) for x, gain in gains.items())
        ahead = [x for x in gains if all(gains[y][0] > 0 for y in gains if y <= x)]
        return (
            f"the smallest improvement is {least[0]:.1f} %, for {least[1]} at {where}; all beat it up to "
            f"{max(ahead, default=0)}",
            holds(least[0] > 0),
        )

    return check


def rises_and_falls(tables: Tables) -> Finding:
    texts = []
    peaks_inside = True
    for name in ("strawman", *DEFERRED, "informed"):
        series = curve(tables, "18a", name)
        top = max(series, key=lambda pair: pair[1].mean)
        peaks_inside &= top[0] not in (series[0][0], series[-1][0])
        texts.append(f"{name} {series[0][1].mean:.0f}, {top[1].mean:.0f} at {top[0]}, {series[-1][1].mean:.0f}")
    return "first, highest, last: " + "; ".join(texts), holds(peaks_inside)


def cost_steps(panel: str, names: Sequence[str], cheap: float, costly: float) -> Check:
    """Check that the cost at x = `costly` is at least a tenth higher than at x = `cheap`."""

    def check(tables: Tables) -> Finding:
        ratios = {
            name: ratio(sample(tables, panel, name, costly), sample(tables, panel, name, cheap)) for name in names
        }
        return f"cost at {costly:g} s over cost at {cheap:g} s: {format_samples(ratios, 2)}", above(
            1.1, *ratios.values()
        )

    return check


def like_deferred(tables: Tables) -> Finding:
    """Check just below and above the paper's threshold of 0.05 s. The cost at 0 is only reported."""
    timed = sample(tables, "20a", "timed", 0.04)
    informed = {x: sample(tables, "20a", "informed", x) for x in (0.0, 0.04, 0.06)}
    costs = {f"at {x:g} s": values for x, values in informed.items()} | {"timed": timed}
    return (
        f"informed {format_samples(costs, 0)}",
        worst(above(0.8, ratio(informed[0.04], timed)), above(1.1, ratio(informed[0.04], informed[0.06]))),
    )


def few_misrouted(tables: Tables) -> Finding:
    shares = {name: 100 * at(tables, "22", name, 1.0).mean / at(tables, "21a", name, 1.0).mean for name in PROTOCOLS}
    return (
        "share of the overhead: " + ", ".join(f"{name} {share:.1f} %" for name, share in shares.items()),
        holds(max(shares.values()) < 5),
    )


def good_per_overhead(name: str, stated: float) -> Check:
    def check(tables: Tables) -> Finding:
        found = mean(ratio(sample(tables, "24a", "events", 1.0), sample(tables, "24a", name, 1.0)))
        return f"1:{format_point(found)}", near(stated, found)

    return check


def burst_levels(tables: Tables) -> dict[tuple[str, bool], float]:
    found = {}
    for name in ("event", "informed"):
        series = curve(tables, "26a", name)
        for inside in (False, True):
            values = [point.mean for x, point in series if (5 <= x < 5.6) == inside]
            found[name, inside] = sum(values) / len(values)
    return found


def event_forwarding_doubles_traffic(tables: Tables) -> Finding:
    found = burst_levels(tables)
    event = found["event", False]
    informed = found["informed", False]
    return (
        f"event forwarding {event:.0f}, informed {informed:.0f} messages a second: {event / informed:.2f} times",
        near(2.0, Point(event / informed, math.nan, math.nan, 0)),
    )


def event_forwarding_wins_in_burst(tables: Tables) -> Finding:
    found = burst_levels(tables)
    event = found["event", True]
    informed = found["informed", True]
    return f"event forwarding {event:.0f}, informed {informed:.0f} messages a second from 5 to 5.6 s", holds(
        event < informed
    )


def always_preferable(tables: Tables) -> Finding:
    rates = [x for x, _ in curve(tables, "26b", "event")]
    most = [x for x in rates if at(tables, "26b", "informed", x).mean < at(tables, "26b", "event", x).mean]
    return f"informed sends less than event forwarding at ρ = {', '.join(map(str, most)) or 'none'} of {rates}", holds(
        all(x in most for x in rates if x <= 5)
    )


def half_involved(tables: Tables) -> Finding:
    gains = {name: pooled(tables, "27b", name) for name in RIVALS}
    return f"{format_samples(gains)} % fewer", above(50, *gains.values())


def involves_90_percent_fewer(tables: Tables) -> Finding:
    return each_near(90, {name: pooled(tables, "27b", name) for name in CONFINED})


def involvement_is_constant(panel: str) -> Check:
    def check(tables: Tables) -> Finding:
        spans = {}
        for name in ("strawman", *CONFINED):
            values = [point.mean for _, point in curve(tables, panel, name)]
            spans[name] = max(values) - min(values)
        return (
            "from lowest to highest: " + ", ".join(f"{name} {span:.1f} points" for name, span in spans.items()),
            holds(all(spans[name] < spans["strawman"] / 3 for name in CONFINED)),
        )

    return check


def saves_up_to(names: Sequence[str], stated: float, panels: Sequence[str] = ("14b", "15b", "16b", "17b")) -> Check:
    def check(tables: Tables) -> Finding:
        best, name, panel, x = max(
            (point, name, panel, x) for panel in panels for name in names for x, point in curve(tables, panel, name)
        )
        return f"at most {format_point(best)} %, for {name} in figure {panel} at {x}", near(stated, best, percent=True)

    return check


def grows_with_timer(tables: Tables) -> Finding:
    grown = {}
    for name in (*DEFERRED, "informed"):
        grown[name] = at(tables, "25a", name, 0.4).mean - at(tables, "25a", name, 0.11).mean
    return (
        "from T_u = 0.11 to 0.4: " + ", ".join(f"{name} {more:+.0f}" for name, more in grown.items()),
        holds(grown["timed"] > max(grown["notified"], grown["informed"]) and grown["timed"] > 0),
    )


CLAIMS: tuple[Claim, ...] = (
    ("equation", "equation (2): with Table I the density of receivers is 0.0988", receiver_density_matches),
    ("12", "delivery returns to exactly 100 % after the topology settles at t = 7 s", delivers_all_after_settling),
    (
        "12",
        "delivery is only marginally affected at the low rate, negatively at the high one",
        delivery_drops_only_at_high_rate,
    ),
    ("13", "REC: 3.44 messages absolute, 90.9 normalized", rec_cost_matches),
    ("14", "up to 75 % less overhead than strawman", saves_up_to(RIVALS, 75, ("14b",))),
    (
        "14",
        "the deferred ones are about 20 points behind",
        improvement_gaps_near(list(product(DEFERRED, CONFINED)), 20),
    ),
    (
        "14",
        "the two deferred protocols are virtually indistinguishable, and informed and path are similar",
        improvement_gaps_near((DEFERRED, CONFINED), 0),
    ),
    ("15", "with random trees the overhead is higher for all protocols", random_trees_cost_more),
    ("15", "with random trees informed and path gain about 10 points", random_trees_gain(CONFINED, 10)),
    ("15", "with random trees the deferred protocols lose about as many", random_trees_gain(DEFERRED, -10)),
    ("16", "the improvement of all protocols grows with the number of patterns", grows_with_patterns),
    ("17", "with every dispatcher subscribed, the deferred still save 20 %", saves_with_all_subscribed(DEFERRED, 20)),
    ("17", "... and informed 40 %", saves_with_all_subscribed(("informed",), 40)),
    ("18", "the cost rises with the rate, and falls again beyond a point", rises_and_falls),
    ("18", "notified becomes worse than timed as the rate rises", notified_exceeds_timed),
    ("18", "all beat strawman at all rates", always_beat("18b", (*DEFERRED, "informed"))),
    ("19", "a marked step down at T_u = t_rep", cost_steps("19a", (*DEFERRED, "informed"), 0.11, 0.09)),
    ("19", "a second one, up, for informed at T_u = T_s + t_rep", cost_steps("19a", ("informed",), 0.24, 0.26)),
    ("20", "a T_s below T_u - t_rep makes informed like the deferred ones", like_deferred),
    (
        "21",
        "at 50 pub/s: path, informed, notified, timed, from best to worst",
        in_ascending_order("21a", 50.0, ("path", "informed", "notified", "timed")),
    ),
    ("22", "misrouted events are negligible at 1 pub/s", few_misrouted),
    (
        "22",
        "misrouted events at 50 pub/s: strawman, path, informed, notified, timed, from least to most",
        in_ascending_order("22", 50.0, ("strawman", "path", "informed", "notified", "timed")),
    ),
    ("24", "overhead to good traffic at 1 pub/s: 1:2 for strawman", good_per_overhead("strawman", 2)),
    ("24", "... and 1:10 for informed", good_per_overhead("informed", 10)),
    ("25", "at 50 pub/s a step down at T_u = t_rep too", cost_steps("25a", DEFERRED, 0.11, 0.09)),
    ("25", "then the cost grows with T_u, for timed more than for notified and informed", grows_with_timer),
    ("26", "event forwarding has about twice the traffic outside the burst", event_forwarding_doubles_traffic),
    ("26", "... and less inside it", event_forwarding_wins_in_burst),
    ("26", "at reasonable rates subscription forwarding is always preferable", always_preferable),
    ("27", "less than half of strawman's dispatchers are involved", half_involved),
    ("27", "informed and path involve 90 % fewer", involves_90_percent_fewer),
    ("28", "informed and path are largely independent of the number of patterns", involvement_is_constant("28a")),
    ("29", "informed and path are largely independent of the density of subscribers", involvement_is_constant("29a")),
    ("abstract", "up to 50 % less for the deferred", saves_up_to(DEFERRED, 50)),
    ("abstract", "up to 80 % less for the others", saves_up_to(CONFINED, 80)),
)
