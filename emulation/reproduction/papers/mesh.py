"""Structure-less and semi-probabilistic routing (cugola-murphy-picco-mobile-environment, section 7.2).

The chapter has no figures, so the experiment is ours: the scenario of the evaluation `mobile` with 30 hosts.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from roamcast.emulation.reproduction.evaluation import (
    Check,
    Claim,
    Evaluation,
    Finding,
    Panel,
    Quantities,
    Series,
    Style,
)
from roamcast.emulation.reproduction.papers import mobile
from roamcast.emulation.reproduction.papers.mobile import quantities
from roamcast.emulation.reproduction.points import Tables
from roamcast.emulation.reproduction.verdicts import Unmeasured, ascending, at, average, holds, worst
from roamcast.emulation.studies.engine import Params, Result

HOSTS = 30
SPEEDS = (2, 10, 20)  # The hosts' speeds in m/s.
SIMILAR = 5.0  # Percentage points of lost delivery up to which the verdict is "agrees", as in verdicts.py.
CLOSE = 10.0  # Percentage points up to which the verdict is "close".
_SEMI = {"node.strategy": "semi_probabilistic"}
FIGURES = {
    "structureless": (
        Series("flood", {"node.strategy": "flood"}),
        Series("counter_flood", {"node.strategy": "counter_flood"}),
        Series("structureless", {"node.strategy": "structureless"}),
        Series("first_copy", {"node.strategy": "structureless", "node.flood_copies": 2}),
    ),
    "semi_probabilistic": (
        Series("probabilistic", _SEMI | {"node.horizon": 0}),
        Series("semi_probabilistic", _SEMI),
        Series("deterministic", _SEMI | {"node.horizon": HOSTS, "node.link_fraction": 0.0}),
    ),
}
CHARTS = {  # The title and the axis label of each quantity's chart.
    "delivered": ("Delivery", "delivered (%)"),
    "transmissions": ("Event transmissions", "per host and minute"),
    "airtime": ("Radio time, with beacons", "ms on the air a host and second"),
    "wrong": ("", ""),
}


def normalize(given: Params) -> Params:
    """Return a run's scenario, as dotted keys."""
    scenario = mobile.normalize(given | {"hosts": HOSTS, "protocol": "flood"})
    return scenario | {key: value for key, value in given.items() if key.startswith("node.")}


def _transmissions(result: Result) -> float:
    sent: int = result["sent"].get("STRATEGY_EVENT", 0)
    return sent / HOSTS / quantities.measured_minutes(result)


SCALAR: dict[str, Callable[[Result], float | None]] = quantities.SCALAR | {"transmissions": _transmissions}


def fewer_broadcasts(name: str) -> Check:
    """Return a check that a series sends less than flooding and delivers nearly as much, at every speed."""

    def check(tables: Tables) -> Finding:
        sent, delivered = (
            [[at(tables, f"structureless-{quantity}", series, x) for series in (name, "flood")] for x in SPEEDS]
            for quantity in ("transmissions", "delivered")
        )
        saved = [100 * (1 - own.mean / flood.mean) for own, flood in sent]
        loss = max(flood.mean - own.mean for own, flood in delivered)
        similar = "agrees" if loss <= SIMILAR else "close" if loss <= CLOSE else "differs"
        measured = f"{min(saved):.0f} to {max(saved):.0f} % fewer; delivery at worst {-loss:+.1f} points"
        return measured, worst(similar, *map(ascending, sent))

    return check


def beats_extremes(quantity: str, unit: str, higher: bool) -> Check:
    """Return a check at the highest speed, because the claim is about "highly dynamic scenarios"."""

    def check(tables: Tables) -> Finding:
        names = [series.name for series in FIGURES["semi_probabilistic"]]
        points = {name: at(tables, f"semi_probabilistic-{quantity}", name, SPEEDS[-1]) for name in names}
        measured = ", ".join(f"{name} {point.mean:.3g} {unit}" for name, point in points.items())
        own = points.pop("semi_probabilistic")
        verdicts = (ascending([other, own] if higher else [own, other]) for other in points.values())
        return f"at {SPEEDS[-1]} m/s: {measured}", worst(*verdicts)

    return check


def has_no_wrong_deliveries(tables: Tables) -> Finding:
    means = []
    for figure, curves in FIGURES.items():
        with suppress(Unmeasured):
            means.append(average(tables, f"{figure}-wrong", [series.name for series in curves]))
    if not means:
        raise Unmeasured("no runs")
    return f"{max(means):g} per run", holds(not any(means))


CLAIMS: tuple[Claim, ...] = (
    (
        "section 7.2",
        "structure-less routing needs fewer broadcasts than flooding at similar delivery",
        fewer_broadcasts("structureless"),
    ),
    ("section 7.2", "it does so if the first overheard copy cancels a rebroadcast", fewer_broadcasts("first_copy")),
    (
        "section 7.2",
        "semi-probabilistic routing beats both of its extremes in delivery",
        beats_extremes("delivered", "%", True),
    ),
    ("section 7.2", "it also beats both in overhead", beats_extremes("airtime", "ms/s", False)),
    ("safety", "nothing is delivered twice, unpublished or unsubscribed", has_no_wrong_deliveries),
)

MESH = Evaluation(
    name="mesh",
    title="Structure-less and semi-probabilistic routing",
    section="the study",
    panels=tuple(
        Panel(
            figure,
            f"-{quantity}",
            title,
            quantity,
            axis,
            ("speed", SPEEDS),
            "speed (m/s)",
            series,
            drawn=bool(title),
            seed="run.seed",
        )
        for figure, series in FIGURES.items()
        for quantity, (title, axis) in CHARTS.items()
    ),
    quantities=Quantities(lambda name, result: SCALAR[name](result), tuple(CHARTS)),
    claims=CLAIMS,
    styles={
        "flood": Style.of_protocol("flood", "Flooding"),
        "counter_flood": Style.of_protocol("counter_flood", "Counter-based flooding"),
        "structureless": Style.of_protocol("structureless", "Structure-less"),
        "first_copy": Style("#d97706", "s", "Structure-less, cancelled by one copy"),
        "probabilistic": Style("#b91c1c", "D", "Purely probabilistic"),
        "semi_probabilistic": Style.of_protocol("semi_probabilistic", "Semi-probabilistic"),
        "deterministic": Style("#047857", "^", "Purely deterministic"),
    },
    run_time=mobile.run_time,
    normalize=normalize,
)
