"""The claims of jaeger-self-managing-thesis, section 4.5, and their checks."""

from __future__ import annotations

from collections.abc import Sequence

from roamcast.emulation.reproduction.evaluation import Claim, Finding
from roamcast.emulation.reproduction.papers.layered.figures import ORDERS, OURS, PRINTED, PROPOSALS, SIZES
from roamcast.emulation.reproduction.points import Tables
from roamcast.emulation.reproduction.thesis.layered import DAMAGE, Parameters, bound, config
from roamcast.emulation.reproduction.verdicts import ascending, at, curve, format_point, holds

RULE = (
    "A guarantee agrees only if no run violates it. An order of means is unsure if only means with overlapping "
    "intervals contradict it."
)


def _total(tables: Tables, panel: str, series: Sequence[str] = ORDERS) -> int:
    """The sum of a count over all runs of these series."""
    return round(sum(point.mean * point.runs for name in series for _, point in curve(tables, panel, name)))


def _stabilizes_in_time(tables: Tables) -> Finding:
    late = _total(tables, "healing-late", list(DAMAGE))
    runs = sum(point.runs for name in DAMAGE for _, point in curve(tables, "healing", name))
    size = SIZES[-1]
    return (
        f"{late} of {runs} runs took longer; {size} brokers with everything corrupted took "
        f"{format_point(at(tables, 'healing', 'everything', size))} s, and the bound is {bound(config(size)):.0f} s",
        holds(not late),
    )


def _delivers_exactly_once(tables: Tables) -> Finding:
    lost, twice, unwanted, deliveries, exchanges = (
        _total(tables, f"order-{name}") for name in ("lost", "twice", "unwanted", "deliveries", "exchanges")
    )
    return (
        f"{lost} lost, {twice} twice and {unwanted} unwanted in {deliveries:,} deliveries during {exchanges:,} "
        "exchanges",
        holds(not (lost or twice or unwanted)) if exchanges else "unsure",
    )


def _exchange_is_contained(tables: Tables) -> Finding:
    unasked = _total(tables, "order-unasked")
    timeouts = _total(tables, "order-timeouts")
    return (
        f"{unasked} links differ from those asked for, and {timeouts} were lost to timeouts",
        holds(not (unasked or timeouts)),
    )


def _no_false_timeouts(tables: Tables) -> Finding:
    (links, lost), (our_links, our_lost) = (
        [_total(tables, f"order-constant-{name}", [series]) for name in ("timeouts", "lost")]
        for series in (PRINTED, OURS)
    )
    return (
        f"with a constant delay, brokers that an exchange moves down time out: {links:,} links and {lost:,} "
        f"deliveries lost; with ξ + h · δmax, {our_links} and {our_lost}",
        holds(not links),
    )


def _reorders_without_extensions(tables: Tables) -> Finding:
    fifo, causal = (_total(tables, f"order-{name}", ["none"]) for name in ("fifo", "causal"))
    return f"{fifo:,} deliveries out of FIFO order, {causal:,} out of causal order", "agrees" if fifo else "unsure"


def _keeps_fifo_order(tables: Tables) -> Finding:
    fifo, causal = (_total(tables, f"order-{name}", ["fifo"]) for name in ("fifo", "causal"))
    return f"{fifo} deliveries out of FIFO order, and {causal} out of causal order", holds(not fifo)


def _keeps_causal_order(tables: Tables) -> Finding:
    causal = _total(tables, "order-causal", ["causal"])
    return f"{causal} deliveries out of causal order", holds(not causal)


def _fifo_delays_less(tables: Tables) -> Finding:
    points = [at(tables, "delay", name, PROPOSALS[-1]) for name in ORDERS]
    means = ", ".join(f"{name} {format_point(point, 2)} s" for name, point in zip(ORDERS, points))
    period = config(Parameters(0).brokers).lease
    return f"at {PROPOSALS[-1]} proposals per period of {period:.1f} s: {means}", ascending(points)


CLAIMS: tuple[Claim, ...] = (
    ("healing", "from any state, the system is legal within (4.3)", _stabilizes_in_time),
    ("order", "exchanges lose no event and deliver none twice (4.5.2)", _delivers_exactly_once),
    ("order", "an exchange persists and causes no other change (4.5.2)", _exchange_is_contained),
    ("order", "with the timeout (4.1), no broker times out without a fault", _no_false_timeouts),
    ("order", "without the extensions, order is not kept (4.5.4)", _reorders_without_extensions),
    ("order", "holding events at new links keeps FIFO-publisher order (4.5.4)", _keeps_fifo_order),
    ("order", "holding all events after an exchange keeps causal order (4.5.4)", _keeps_causal_order),
    ("delay", "both delay events, and FIFO less than causal (4.5.4)", _fifo_delays_less),
)
