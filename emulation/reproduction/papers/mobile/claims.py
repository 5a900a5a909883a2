"""The paper's claims, checked on a tree that is repaired over radio, and safety checks."""

from __future__ import annotations

import math
from contextlib import suppress

from roamcast.emulation.reproduction.evaluation import Check, Claim, Finding
from roamcast.emulation.reproduction.papers.mobile.figures import FLOOD, PROTOCOLS
from roamcast.emulation.reproduction.points import Point, Swept, Tables
from roamcast.emulation.reproduction.verdicts import Unmeasured, average, curve, holds, near_percent

DEFERRED = ("timed", "notified")
CONFINED = ("informed", "path")
SWEPT = ("hosts", "speed")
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
        best = max(
            (point.mean, name, figure, x) for name in names for figure, x, point in swept(tables, SWEPT, "gain", name)
        )
        return f"at most {best[0]:.1f} %, for {best[1]} in figure {best[2]} at {best[3]}", near_percent(best[0], stated)

    return check


def all_beat_strawman(tables: Tables) -> Finding:
    least = min((point.mean, name, x) for name in DEFERRED + CONFINED for x, point in curve(tables, "speed-gain", name))
    return f"the smallest improvement is {least[0]:.1f} %, for {least[1]} at {least[2]} m/s", holds(least[0] > 0)


def fewer_involved(tables: Tables) -> Finding:
    strawman = average(tables, "hosts-involved", ["strawman"])
    shares = {name: average(tables, "hosts-involved", [name]) / strawman for name in DEFERRED + CONFINED}
    return (
        f"strawman {strawman:.1f} % of all, over all sizes; of those "
        + ", ".join(f"{name} {100 * share:.0f} %" for name, share in shares.items()),
        holds(max(shares.values()) < 0.5),
    )


def few_misrouted(tables: Tables) -> Finding:
    most = {name: max(point.mean for *_, point in swept(tables, SWEPT, "misrouted", name)) for name in PROTOCOLS}
    return (
        "of the event messages at most " + ", ".join(f"{name} {share:.1f} %" for name, share in most.items()),
        holds(max(most.values()) < 5),
    )


def none(quantity: str, names: tuple[str, ...]) -> Check:
    def check(tables: Tables) -> Finding:
        found = {}
        for name in names:
            with suppress(Unmeasured):  # some figures leave some protocols out
                found[name] = sum(point.mean * point.runs for *_, point in swept(tables, FIGURES, quantity, name))
        if not found:
            raise Unmeasured("no runs")
        return "in all runs: " + ", ".join(f"{name} {count:.0f}" for name, count in found.items()), holds(
            not any(found.values())
        )

    return check


CLAIMS: tuple[Claim, ...] = (
    ("abstract", "up to 50 % less overhead than strawman with deferred unsubscription", up_to(DEFERRED, 50)),
    ("abstract", "up to 80 % less with informed link activation and the reconfiguration path", up_to(CONFINED, 80)),
    ("figure 18", "all protocols beat strawman, whatever the rate of reconfigurations", all_beat_strawman),
    ("figure 27", "less than half of strawman's dispatchers are involved", fewer_involved),
    ("figure 21", "misrouted events are negligible at a low rate of publications", few_misrouted),
    ("safety", "nothing is delivered twice, unpublished or unsubscribed", none("wrong", (*PROTOCOLS, FLOOD))),
    (
        "tables",
        "no table differs from the subscriptions that its neighbor sent, so beacon digests have nothing to repair",
        none("healed", PROTOCOLS),
    ),
)
