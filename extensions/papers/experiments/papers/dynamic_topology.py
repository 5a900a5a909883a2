"""Reconciliation: cugola-frey-murphy-picco-dynamic-topology, section V.

The three savings are those of cugola-murphy-picco-mobile-environment, section 5.2, which summarizes that paper.
docs/results/dynamic-topology.md lists the parameters that the paper leaves open.
"""

import math
from functools import partial
from itertools import pairwise
from typing import Any

from roamcast.analysis.report.line_styles import PROTOCOLS as STYLES
from roamcast.experiments.studies.engine import Params, Result
from roamcast.extensions.papers.experiments.evaluation import ChartSpec, Claim, Curve, Evaluation
from roamcast.extensions.papers.experiments.overlay import Parameters
from roamcast.extensions.papers.experiments.papers import reconfiguration_cost as cost
from roamcast.extensions.papers.experiments.points import Sample, mean, ratio, reduction, total
from roamcast.extensions.papers.experiments.runs import Quantity, Runs
from roamcast.extensions.papers.experiments.verdicts import NEVER, Condition, about, above, below, each

DEFERRED = ("timed", "notified")
CONFINED = ("informed", "path")  # to the reconfiguration path
OVERLAPPING = (*DEFERRED, "informed")  # These tolerate overlapping reconfigurations.
SIZES = (50, 100, 200, 500)  # dispatchers
RATES = (3, 30, 100, 400)  # reconfigurations a second

# Each setting lists its differences from Table I without events.
SCALE: Params = {"available": 200}  # figures 14 and 27
STREAMING: Params = {"publish": 50.0, "seeds": 15}  # figure 22
HALF_CORE: Params = {"core": 0.5, "subscribers": 0.5, "publish": 50.0, "seeds": 5}  # figure 12
STRESSED: Params = {"rate": 30, "seeds": 12}  # figures 18 and 19
_DEFAULTS = Parameters().as_dict()


def setting(protocol: str, **values: Any) -> Params:
    """Return a protocol's setting, without the defaults, so that claims share their runs.

    Dispatchers do not remember the subscriptions that they have sent, as in the paper's figures 7 and 9.
    """
    memory = {"memory": "none"} if protocol in OVERLAPPING else {}
    given = {"protocol": protocol} | memory | values
    return {key: value for key, value in given.items() if value != _DEFAULTS.get(key)}


def overhead(runs: Runs, protocol: str, **values: Any) -> Sample:
    return runs.sample(cost.per_reconfiguration, setting(protocol, **values))


def saving(runs: Runs, protocol: str, quantity: Quantity = cost.per_reconfiguration, **values: Any) -> Sample:
    """Return the reduction (%) from strawman, which has no timers and sends the same with or without memory."""
    common = {key: value for key, value in values.items() if key != "memory" and not key.endswith("_timer")}
    own = runs.sample(quantity, setting(protocol, **values))
    return reduction(own, runs.sample(quantity, setting("strawman", **common)))


# ---- delivery -----------------------------------------------------------------------------------------
def lost_after_settling(result: Result) -> float:
    """Return the missed deliveries of the events that were published after the last replacement."""
    given = result["parameters"]
    first = math.ceil((given["last"] + given["repair"]) / result["bin"] - 1e-9)
    return float(sum(result["due"][first:]) - sum(result["made"][first:]))


def delivery_over_time(result: Result) -> list[tuple[float, float]]:
    times = [round(number * result["bin"], 6) for number in range(len(result["due"]))]
    bins = zip(times, result["due"], result["made"])
    return [(at, 100 * made / due) for at, due, made in bins if due and at >= result["parameters"]["settled"]]


def restores_delivery(runs: Runs) -> list[Condition]:
    lost = {rate: runs.sample(lost_after_settling, setting("timed", **HALF_CORE, rate=rate)) for rate in RATES[:2]}
    return each({f"lost at ρ = {rate}:": total(counts) for rate, counts in lost.items()}, NEVER)


def delivery_curves(runs: Runs) -> list[Curve]:
    return [
        Curve(f"ρ = {rate}", runs.curve(delivery_over_time, setting("timed", **HALF_CORE, rate=rate)), color)
        for rate, color in zip(RATES, ("#1d4ed8", "#b91c1c"))
    ]


# ---- the cost of reconfiguring subscription tables ----------------------------------------------------
def saves(protocol: str, stated: float, runs: Runs) -> list[Condition]:
    return [Condition("", saving(runs, protocol, **SCALE), about(stated, "%"))]


def over_sizes(runs: Runs, protocol: str, quantity: Quantity = cost.per_reconfiguration) -> Sample:
    """Return the mean saving over all sizes."""
    savings = [saving(runs, protocol, quantity, **SCALE, dispatchers=size) for size in SIZES]
    return sum(savings[1:], savings[0]) / len(savings)


def saves_at_scale(runs: Runs) -> list[Condition]:
    savings = {name: saving(runs, name, **SCALE, dispatchers=SIZES[-1]) for name in DEFERRED + CONFINED}
    return each(savings, above(0, "%"))


def deferred_trail(runs: Runs) -> list[Condition]:
    return each({name: over_sizes(runs, name) - over_sizes(runs, "timed") for name in CONFINED}, about(20, "points"))


def saves_with_all_subscribed(runs: Runs) -> list[Condition]:
    stated = {"timed": 20, "notified": 20, "informed": 40}
    return [Condition(name, saving(runs, name, subscribers=1.0), about(stated[name], "%")) for name in stated]


def rec_messages(runs: Runs) -> list[Condition]:
    """Count the REC messages that carry patterns. Only those are acknowledged, so REC_ACK counts them."""

    def sent(name: str, field: str, result: Result) -> float:
        return float(result["sent"].get(name, {field: 0})[field] / result["reconfigurations"])

    return [
        Condition("", runs.sample(partial(sent, "REC_ACK", "messages"), setting("path")), about(3.44, "messages")),
        Condition("", runs.sample(partial(sent, "REC", "patterns"), setting("path")), about(90.9, "patterns")),
    ]


def saves_at_highest_rate(runs: Runs) -> list[Condition]:
    settings: dict[str, Any] = {**STRESSED, "rate": RATES[-1]}
    return each({name: saving(runs, name, **settings) for name in OVERLAPPING}, above(0, "%"))


def timer_step(names: tuple[str, ...], cheap: float, costly: float, runs: Runs) -> list[Condition]:
    """Check that the cost rises by over a tenth from one unsubscription timer (s) to the other."""

    def at(name: str, timer: float) -> Sample:
        return overhead(runs, name, **STRESSED, unsubscription_timer=timer)

    return each({name: -reduction(at(name, costly), at(name, cheap)) for name in names}, above(10, "%"))


def needs_subscription_timer(runs: Runs) -> list[Condition]:
    """The paper says only "too small", and so the check uses the smallest timer."""
    timed = saving(runs, "timed")
    return [
        Condition("T_s = 0:", saving(runs, "informed", subscription_timer=0.0) - timed, below(10, "points")),
        Condition("0.15 s:", saving(runs, "informed") - timed, above(10, "points")),
    ]


def _curve(protocol: str, samples: dict[int, Sample], label: str = "", line: str = "-") -> Curve:
    points = {float(x): mean(sample) for x, sample in samples.items()}
    return Curve(label or protocol, points, STYLES[protocol].color, STYLES[protocol].marker, line)


def scale_curves(runs: Runs) -> list[Curve]:
    def savings(name: str, **values: Any) -> dict[int, Sample]:
        return {size: saving(runs, name, **SCALE, **values, dispatchers=size) for size in SIZES}

    ours = _curve("timed", savings("timed", memory="sent"), "our variant of timed, which sends only changes", "--")
    return [*(_curve(name, savings(name)) for name in DEFERRED + CONFINED), ours]


def rate_curves(runs: Runs) -> list[Curve]:
    return [
        _curve(name, {rate: overhead(runs, name, **STRESSED | {"rate": rate}) for rate in RATES})
        for name in ("strawman", *OVERLAPPING)
    ]


# ---- events -------------------------------------------------------------------------------------------
def misrouting_order(runs: Runs) -> list[Condition]:
    def misrouted(name: str) -> Sample:
        return runs.sample(
            lambda result: cost.misrouted(result) / result["reconfigurations"], setting(name, **STREAMING)
        )

    order = pairwise(("strawman", "path", "informed", "notified", "timed"))
    return each({more: misrouted(more) - misrouted(fewer) for fewer, more in order}, above(0, "more"))


def events_per_overhead(runs: Runs) -> list[Condition]:
    conditions = []
    for name, stated in (("strawman", 2), ("informed", 10)):
        events, spent = (runs.sample(quantity, setting(name, publish=1.0)) for quantity in (cost.good, cost.normalized))
        conditions.append(Condition(name, ratio(events, spent), about(stated)))
    return conditions


def beats_event_forwarding(runs: Runs) -> list[Condition]:
    dense = {"subscribers": 0.8, "publish": 1.0, "seeds": 10}
    informed = runs.sample(cost.traffic, setting("informed", **dense))
    flooded = runs.sample(cost.traffic, setting("strawman", strategy="event", **dense))
    return [Condition("informed", reduction(informed, flooded), above(0, "%"))]


def involves_fewer(runs: Runs) -> list[Condition]:
    return [
        *each({name: over_sizes(runs, name, cost.involved) for name in DEFERRED}, above(50, "%")),
        *each({name: over_sizes(runs, name, cost.involved) for name in CONFINED}, about(90, "%")),
    ]


CHAPTER = "chapter, 5.2"
SAVINGS = (
    Claim(
        "14", CHAPTER, "Deferred unsubscription (timed) saves overhead against strawman", partial(saves, "timed", 50)
    ),
    Claim("14", CHAPTER, "Informed link activation saves more", partial(saves, "informed", 76)),
    Claim("14", CHAPTER, "The reconfiguration path saves more too", partial(saves, "path", 78)),
)
CLAIMS = (
    *SAVINGS,
    Claim("12", "V-B", "With timed, delivery returns to exactly 100 % once the tree has settled", restores_delivery),
    Claim("13", "V-C.1", "A reconfiguration takes few REC messages, with many patterns", rec_messages),
    Claim("14", "V-C.2.a", "All protocols still save with 500 dispatchers", saves_at_scale),
    Claim("14", "V-C.2.a", "Informed and path lead deferred unsubscription", deferred_trail),
    Claim("17", "V-C.2.c", "The protocols save even if every dispatcher subscribes", saves_with_all_subscribed),
    Claim(
        "18",
        "V-C.2.d",
        "The protocols always save, even at 400 reconfigurations a second",
        saves_at_highest_rate,
        "Mostly our rule for the replacement link, which the paper leaves open. With another rule, "
        "a trial found a saving for informed, but still none for timed.",
    ),
    Claim(
        "19",
        "V-C.2.e",
        "The cost jumps if T_u is shorter than the repair",
        partial(timer_step, OVERLAPPING, 0.11, 0.09),
    ),
    Claim(
        "19",
        "V-C.2.e",
        "The cost jumps again if T_u exceeds T_s plus the repair",
        partial(timer_step, ("informed",), 0.24, 0.26),
        "FLUSH, which the paper's simulations use (section IV-B), ends the deferral before the timer does. In a trial "
        "without FLUSH, the step appeared.",
    ),
    Claim("20", "V-C.2.e", "With too small a T_s, informed loses its lead over timed", needs_subscription_timer),
    Claim("22", "V-C.3.a", "From strawman on, each protocol misroutes more events than the last", misrouting_order),
    Claim("24", "V-C.3.a", "Useful event traffic is a multiple of the overhead", events_per_overhead),
    Claim("26", "V-C.4", "At ρ = 3, reconciling takes fewer messages than flooding events", beats_event_forwarding),
    Claim("27", "V-C.5", "A reconfiguration involves fewer dispatchers than with strawman", involves_fewer),
)
CHARTS = (
    ChartSpec(
        "14",
        "Figure 14: overhead saved and system scale",
        "dispatchers",
        "less than strawman (%)",
        scale_curves,
        xlog=True,
    ),
    ChartSpec(
        "12",
        "Figure 12: delivery under timed, with ρ reconfigurations a second from 3 to 7 s",
        "time of publication (s)",
        "delivered (%)",
        delivery_curves,
    ),
    ChartSpec(
        "18",
        "Figure 18: cost and rate of reconfigurations",
        "reconfigurations a second",
        "normalized cost of a reconfiguration",
        rate_curves,
        xlog=True,
    ),
)
EVALUATION = Evaluation(
    name="dynamic-topology",
    title="Reconciliation on a dynamic topology",
    source="Cugola, Frey, Murphy and Picco",
    page="dynamic-topology.md",
    seed_key="seed",
    run_time=1.0,
    claims=CLAIMS,
    charts=CHARTS,
)
