"""The paper's claims, checked on a tree that is repaired over radio, and safety checks."""

from __future__ import annotations

import math
from contextlib import suppress

from roamcast.emulation.reproduction.evaluation import Check, Claim, Finding
from roamcast.emulation.reproduction.papers.mobile.figures import FLOOD, PROTOCOLS
from roamcast.emulation.reproduction.points import Point, Swept, Tables, ratio
from roamcast.emulation.reproduction.verdicts import (
    Unmeasured,
    above,
    below,
    curve,
    format_point,
    format_samples,
    holds,
    near,
    pooled,
    sample,
)

DEFERRED = ("timed", "notified")
CONFINED = ("informed", "path")
SWEPT = ("hosts", "speed", "filters")
FIGURES = (*SWEPT, "rate", "interest")


def swept(tables: Tables, figures: tuple[str, ...], quantity: str, name: str) -> list[tuple[str, Swept, Point]]:
    """A curve's (figure, x, point) in the figures that were run."""
    found = [
        (figure, x, point)
        for figure in figures
        for x, point in tables.curve(f"{figure}-{quantity}", name)
        if not math.isnan(point.mean)
    ]
    if not found:
        raise Unmeasured(f"no runs for {name} in the figures {', '.join(figures)}")
    return found


def up_to(names: tuple[str, ...], stated: float) -> Check:
    def check(tables: Tables) -> Finding:
        best, name, figure, x = max(
            (point, name, figure, x) for name in names for figure, x, point in swept(tables, SWEPT, "gain", name)
        )
        return f"at most {format_point(best)} %, for {name} in figure {figure} at {x}", near(stated, best, percent=True)

    return check


def all_beat_strawman(tables: Tables) -> Finding:
    gains = [(point, name, x) for name in DEFERRED + CONFINED for x, point in curve(tables, "speed-gain", name)]
    least, protocol, speed = min(gains)
    return (
        f"the smallest improvement is {format_point(least)} %, for {protocol} at {speed} m/s",
        above(0, *(sample(tables, "speed-gain", name, x) for _, name, x in gains)),
    )


def fewer_involved(tables: Tables) -> Finding:
    strawman = pooled(tables, "hosts-involved", "strawman")
    shares = {name: 100 * ratio(pooled(tables, "hosts-involved", name), strawman) for name in DEFERRED + CONFINED}
    return f"over all sizes: {format_samples(shares, 0)} % of strawman's", below(50, *shares.values())


def few_misrouted(tables: Tables) -> Finding:
    most = {}
    for name in PROTOCOLS:
        figure, x, _ = max(swept(tables, SWEPT, "misrouted", name), key=lambda found: found[2].mean)
        most[name] = sample(tables, f"{figure}-misrouted", name, x)
    return f"of the event messages at most {format_samples(most)} %", below(5, *most.values())


def has_no_wrong_deliveries(tables: Tables) -> Finding:
    found = {}
    for name in (*PROTOCOLS, FLOOD):
        with suppress(Unmeasured):  # some figures leave some protocols out
            found[name] = sum(point.mean * point.runs for *_, point in swept(tables, FIGURES, "wrong", name))
    if not found:
        raise Unmeasured("no runs")
    counts = ", ".join(f"{name} {count:.0f}" for name, count in found.items())
    return f"in all runs: {counts}", holds(not any(found.values()))


CLAIMS: tuple[Claim, ...] = (
    ("abstract", "up to 50 % less overhead than strawman with deferred unsubscription", up_to(DEFERRED, 50)),
    ("abstract", "up to 80 % less with informed link activation and the reconfiguration path", up_to(CONFINED, 80)),
    ("figure 18", "all protocols beat strawman, whatever the rate of reconfigurations", all_beat_strawman),
    ("figure 27", "less than half of strawman's dispatchers are involved", fewer_involved),
    ("figure 21", "misrouted events are negligible at a low rate of publications", few_misrouted),
    ("safety", "nothing is delivered twice, unpublished or unsubscribed", has_no_wrong_deliveries),
)
