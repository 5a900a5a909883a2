"""Location tables against flooded subscriptions (cugola-murphy-picco-mobile-environment, section 7.3).

The chapter has no figures, so the experiment is ours: hosts walk through a square of 4 x 4 areas, and each subscribes
to one random area at a time. Messages are counted over the whole run, including those that first fill the tables.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import product

from roamcast.emulation.reproduction.evaluation import (
    Check,
    Claim,
    Evaluation,
    Finding,
    Panel,
    Quantities,
    Series,
    Style,
    Sweep,
)
from roamcast.emulation.reproduction.papers.mobile.quantities import measured_minutes
from roamcast.emulation.reproduction.points import Tables
from roamcast.emulation.reproduction.verdicts import curve, format_point, holds, worst
from roamcast.emulation.studies.engine import Params, Result
from roamcast.node.filters import parse
from roamcast.node.location.attributes import restrict

HOSTS = 30
DURATION = 40.0  # Seconds that a run lasts.
SIDE = 600  # Side of the square in which the hosts move, in meters.
AREA_SIDE = 150  # Side of a subscription's area, in meters.
KINDS = 4  # Number of different kinds of events.
STANDARD: Params = {"speed": 1, "lifetime": 10}  # The hosts' speed in m/s, and a subscription's lifetime in seconds.
FLOODED = Series("flooded", {"tables": False})
TABLES = Series("tables", {"tables": True})


def normalize(given: Params) -> Params:
    """Return a run's scenario, as dotted keys."""
    given = STANDARD | given
    filters = [
        str(restrict(parse(f'kind = "k{kind:02d}"'), (x, y, x + AREA_SIDE, y + AREA_SIDE)))
        for kind in range(KINDS)
        for x, y in product(range(0, SIDE, AREA_SIDE), repeat=2)
    ]
    return {
        "run.duration": DURATION,
        "run.warm_up": 8.0,
        "run.deadline": 2.0,
        "run.capture": False,
        "run.seed": given["run.seed"],
        "hosts.count": HOSTS,
        "mobility.area": [SIDE, SIDE],
        "mobility.speed": [0.5 * given["speed"], 1.5 * given["speed"]],
        "mobility.pause": [0.0, 0.0],
        "workload.kinds": KINDS,
        "workload.subscriptions": 0,
        "workload.publish_interval": 3.0,
        "workload.positions": True,
        "workload.subscribe": [{"filters": filters, "pick": 1, "on": given["lifetime"], "off": 0.1}],
        "workload.payload": 0,
        "node.strategy": "subscription",
        "node.location_tables": given["tables"],
    }


def _rate(*types: str) -> Callable[[Result], float]:
    """Return the quantity: transmitted messages of these types, per host and minute."""
    return lambda result: sum(result["sent"].get(name, 0) for name in types) / HOSTS / measured_minutes(result)


SCALAR: dict[str, Callable[[Result], float | None]] = {
    "subscriptions": _rate("SUB", "UNSUB"),
    "control": _rate("SUB", "UNSUB", "LOC"),
    "bytes": lambda result: result["numbers"]["bytes_per_host_second"],
    "delivery": lambda result: (ratio := result["numbers"]["ratio"]) and 100 * ratio,
}
SAVINGS = {f"{name}-saved": name for name in ("subscriptions", "control", "bytes")}


def _panels(figure: str, sweep: Sweep, xlabel: str) -> tuple[Panel, ...]:
    def panel(quantity: str, title: str, ylabel: str, *series: Series) -> Panel:
        name = f"-{quantity}"
        return Panel(
            figure, name, title, quantity, ylabel, sweep, xlabel, series, log=True, drawn=bool(title), seed="run.seed"
        )

    return (
        panel("subscriptions", "SUB and UNSUB", "messages a host and minute", FLOODED, TABLES),
        panel("control", "SUB, UNSUB and LOC", "messages a host and minute", FLOODED, TABLES),
        panel("bytes", "All traffic", "bytes a host and second", FLOODED, TABLES),
        panel("delivery", "Delivery", "delivered (%)", FLOODED, TABLES),
        *(panel(quantity, "", "", TABLES) for quantity in SAVINGS),
    )


def saves(panel: str, unit: str) -> Check:
    """Return a check that the tables save something at every point of a panel, beyond its 95 % interval."""

    def check(tables: Tables) -> Finding:
        points = curve(tables, panel, TABLES.name)
        measured = ", ".join(f"{format_point(point, 0)} % at {x} {unit}" for x, point in points)
        verdicts = ("agrees" if point.low > 0 else "differs" if point.high < 0 else "unsure" for _, point in points)
        return f"saved: {measured}", worst(*verdicts)

    return check


def same_delivery(tables: Tables) -> Finding:
    points = curve(tables, "speed-delivery", TABLES.name)
    loss, speed = max((tables.at("speed-delivery", FLOODED.name, x).mean - point.mean, x) for x, point in points)
    return f"at worst {loss:.1f} points less, at {speed} m/s", holds(loss <= 3)


CLAIMS: tuple[Claim, ...] = (
    ("section 7.3", "location tables save subscription messages", saves("speed-subscriptions-saved", "m/s")),
    ("ours", "they do so at every lifetime of a subscription", saves("lifetime-subscriptions-saved", "s")),
    ("ours", "the savings exceed the tables' own messages at every lifetime", saves("lifetime-control-saved", "s")),
    ("ours", "the savings exceed the tables' own messages at every speed", saves("speed-control-saved", "m/s")),
    ("ours", "location tables save bytes at every lifetime", saves("lifetime-bytes-saved", "s")),
    ("ours", "location tables cost at most 3 points of delivery", same_delivery),
)

LOCATION = Evaluation(
    name="location",
    title="Location tables against flooded subscriptions",
    section="the study",
    panels=(
        *_panels("lifetime", ("lifetime", (10, 300)), "lifetime of a subscription (s), at 1 m/s"),
        *_panels("speed", ("speed", (1, 10)), "speed (m/s), with subscriptions of 10 s"),
    ),
    quantities=Quantities(lambda name, result: SCALAR[name](result), tuple(SCALAR), SAVINGS),
    claims=CLAIMS,
    styles={
        FLOODED.name: Style("#6b7280", "x", "Subscriptions go everywhere"),
        TABLES.name: Style("#1d4ed8", "o", "Location tables"),
    },
    run_time=lambda params: 3.0,
    baseline=lambda params: params | {"node.location_tables": False},
    normalize=normalize,
)
