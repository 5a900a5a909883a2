"""Figures 4.14 to 4.16 of jaeger-self-managing-thesis, and the quantities behind their points.

The length of the cycle is not swept: it results from each random exchange. A run gives a mean for each length that
occurred in it, and a point is the mean over the runs.
"""

from __future__ import annotations

from collections import defaultdict
from functools import partial

from roamcast.emulation.reproduction.evaluation import Panel, Quantities, Series, Style
from roamcast.emulation.reproduction.thesis.exchanges import SHARES
from roamcast.emulation.studies.engine import Params, Result

LONGEST = 24  # brokers; longer cycles are too rare for a point, and count only in the totals
ALGORITHMS = ("strawman", "fifo", "causal")
CHECKED = ("due", "lost", "duplicates", "misordered", "outside")  # totals of each algorithm
SMALLER = {"brokers": 50, "publishers": 25}  # each is half of the thesis's
SHORT = 6  # brokers, at most, on the cycles by which networks are compared


def by_length(name: str, result: Result) -> list[tuple[float, float]]:
    """(brokers on the cycle, mean per exchange) of a count of `Experiment`, or of `delay`: ms per queued event.

    Lost and duplicate deliveries are scaled to the thesis's rate of events.
    """
    sums: dict[int, float] = defaultdict(float)
    counts: dict[int, float] = defaultdict(float)
    share = SHARES[result["parameters"]["events"]] if name in ("lost", "duplicates") else 1
    for one in result["exchanges"]:
        sums[one["length"]] += 1000 * one["waited"] if name == "delay" else one[name] / share
        counts[one["length"]] += one["queued"] if name == "delay" else 1
    return [(length, sums[length] / count) for length, count in sorted(counts.items()) if count and length <= LONGEST]


def scalar(name: str, result: Result) -> float | None:
    """`total COUNT`: its sum over a run, unscaled. `short`: control messages per exchange with a short cycle."""
    if name == "short":
        found = [one["control"] for one in result["exchanges"] if one["length"] <= SHORT]
        return float(sum(found) / len(found)) if found else None
    return float(sum(one[name.removeprefix("total ")] for one in result["exchanges"]))


QUANTITIES = Quantities(
    scalar,
    ("short", *(f"total {name}" for name in CHECKED)),
    over_time={
        name: partial(by_length, name)
        for name in ("control", "hops", "packed", "outside", "lost", "duplicates", "delay")
    },
)


def _series(name: str, algorithm: str, quantity: str = "", more: Params | None = None) -> Series:
    return Series(name, {"algorithm": algorithm} | (more or {}), quantity)


def _panel(figure: str, letter: str, title: str, quantity: str, ylabel: str, *series: Series) -> Panel:
    sweep = ("exchanges", (100,))
    xlabel = "brokers on the reconfiguration cycle"
    return Panel(figure, letter, title, quantity, ylabel, sweep, xlabel, series, seed="exchanges.seed", over="length")


def _hidden(figure: str, letter: str, *series: Series) -> Panel:
    return _panel(figure, letter, "", "", "", *series)._replace(drawn=False)


PANELS = (
    _panel(
        "4.14",
        "",
        "Control messages, one per filter",
        "control",
        "messages per exchange",
        _series("strawman", "strawman"),
        _series("coordinated", "fifo"),
        _series("hops", "fifo", "hops"),
    ),
    _panel(
        "4.14",
        "-packed",
        "Control messages as the node packs them, every hop",
        "packed",
        "messages per exchange",
        _series("strawman", "strawman"),
        _series("hops", "fifo"),
    ),
    _hidden("4.14", "-outside", _series("strawman", "strawman", "outside"))._replace(quantity="outside"),
    _hidden(
        "4.14",
        "-totals",
        *(_series(f"{one} outside", one, "total outside") for one in ALGORITHMS[:2]),
        *(_series(f"{one} short", one, "short") for one in ALGORITHMS[:2]),
        *(
            _series(f"{one} short, fewer {key}", one, "short", {key: SMALLER[key], "events": "none", "exchanges": 40})
            for one, key in (("strawman", "brokers"), ("strawman", "publishers"), ("fifo", "publishers"))
        ),
    ),
    _panel(
        "4.15",
        "",
        "Lost and duplicate deliveries with the strawman",
        "lost",
        "deliveries per exchange",
        _series("lost", "strawman"),
        _series("duplicates", "strawman", "duplicates"),
    ),
    _hidden(
        "4.15",
        "-totals",
        *(_series(f"{one} {name}", one, f"total {name}") for one in ALGORITHMS for name in CHECKED[:4]),
    ),
    _panel(
        "4.16",
        "",
        "Delay caused by ordering",
        "delay",
        "ms that a queued event waits",
        _series("fifo", "fifo"),
        _series("causal", "causal"),
    ),
)
STYLES = {
    "strawman": Style("#b91c1c"),
    "coordinated": Style("#1d4ed8", label="coordinated, out of band as one hop"),
    "hops": Style("#047857", label="coordinated, every hop along the cycle"),
    "lost": Style("#b91c1c"),
    "duplicates": Style("#b45309"),
    "fifo": Style("#1d4ed8", label="FIFO-publisher order"),
    "causal": Style("#7e22ce", label="causal order"),
}
