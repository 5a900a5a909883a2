"""The figures on the colored tree, and the runs behind their points."""

from __future__ import annotations

from roamcast.emulation.reproduction.evaluation import Panel, Series, Sweep
from roamcast.emulation.reproduction.thesis.layered import DAMAGE, LONGEST, bound, config
from roamcast.emulation.studies.engine import Result

SEED = "layered.seed"
SIZES = (5, 10, 25, 50, 100)  # brokers
PROPOSALS = (0, 1, 4)  # per period
ORDERS = ("none", "fifo", "causal")
COUNTS = ("deliveries", "exchanges", "lost", "twice", "unwanted", "timeouts", "unasked", "fifo", "causal")
PRINTED = "(4.1)"
OURS = "ours"


def scalar(name: str, result: Result) -> float:
    """A number of one run. `misordered`: deliveries out of causal order, per 1,000. `bound`: (4.3), in s."""
    if name == "bound":
        return bound(config(result["parameters"]["brokers"]))
    return float(1000 * result["causal"] / result["deliveries"] if name == "misordered" else result[name])


def _healing(letter: str, quantity: str, ylabel: str) -> Panel:
    series = tuple(Series(name, {"damage": name}) for name in DAMAGE)
    title = "Time to a legal state, by what was corrupted"
    return Panel("healing", letter, title, quantity, ylabel, ("brokers", SIZES), "brokers", series, seed=SEED)


def _exchanging(figure: str, title: str, quantity: str, ylabel: str) -> Panel:
    sweep: Sweep = ("proposals", PROPOSALS)
    series = tuple(Series(name, {"order": name}) for name in ORDERS)
    return Panel(figure, "", title, quantity, ylabel, sweep, "proposed exchanges per period", series, seed=SEED)


_HEALING = _healing("", "healing", "s")
_ORDER = _exchanging("order", "Deliveries out of causal order, by node.order", "misordered", "per 1,000 deliveries")
_DELAY = _exchanging("delay", "Mean time from publication to delivery, by node.order", "delay", "s")
_TIMEOUTS = _ORDER._replace(
    sweep=("proposals", (1,)),
    series=(Series(PRINTED, {"printed_timeout": True}), Series(OURS, {})),
    base={"shortest": LONGEST, "events": 20},
    drawn=False,
)
PANELS = (
    _HEALING._replace(series=(*_HEALING.series, Series("the bound (4.3)", {"damage": "everything"}, "bound"))),
    _healing("-late", "late", "share of runs")._replace(drawn=False),
    _ORDER,
    *(_ORDER._replace(letter=f"-{name}", quantity=name, ylabel="per run", drawn=False) for name in COUNTS),
    _TIMEOUTS._replace(letter="-constant-timeouts", quantity="timeouts"),
    _TIMEOUTS._replace(letter="-constant-lost", quantity="lost"),
    _DELAY,
)
