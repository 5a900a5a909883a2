"""Notes on a workload whose values are valid and hardly meant: draws that are mostly cut off, days in hours, spans that
never end, values of two types, a generator that serves only itself."""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import pairwise
from typing import TYPE_CHECKING

from roamcast.topologies import logdoubts
from roamcast.topologies.errors import show
from roamcast.topologies.schema.distributions import (
    Amount,
    Choice,
    Draw,
    Exponential,
    Normal,
    Uniform,
    Value,
    Walk,
    Zipf,
    bounds,
    mean,
    numeric,
)
from roamcast.topologies.schema.workload import MOST_PAYLOAD, Publish, Subscribe, Workload

if TYPE_CHECKING:
    from roamcast.topologies.scenario import Scenario

MUCH = 0.05  # share of draws that is more than a tail
HOURS = 24.0  # s; a day so short was more likely meant in h
_OF_THE_RUN = ("seed", "warm_up", "grace")  # keys that events hardly have as attributes
_FILES = {  # keys that are easily added at the end of a file: how their values end, and where they belong
    "base": (".toml", "the scenario's base is meant, move it above the first table"),
    "log": (".csv", "workload.log is meant, move it into [workload]"),
}


def _unlikely(scenario: Scenario) -> Iterator[str]:
    workload = scenario.workload
    yield from _values("workload.event", workload.event)
    yield from _slipped("workload", workload)
    for k, publish in enumerate(workload.publish):
        yield from _slipped(f"workload.publish[{k}]", publish)
        yield from _values(f"workload.publish[{k}].event", publish.event)
        yield from _cut(f"workload.publish[{k}]", publish)
        yield from _rare(f"workload.publish[{k}]", publish, scenario)
        yield from _day(f"workload.publish[{k}]", publish, scenario.run.duration)
    for k, subscribe in enumerate(workload.subscribe):
        yield from _held(f"workload.subscribe[{k}]", subscribe, scenario)
        yield from _cut_spans(f"workload.subscribe[{k}]", subscribe)
    if workload.kinds:
        yield from _generator(scenario)


def _slipped(key: str, table: Workload | Publish) -> Iterator[str]:
    """In TOML, keys that follow the heading of the event's table belong to the event."""
    for name in table.event:
        field = type(table).model_fields.get(name) if name != "event" else None
        # required: fill.py has a default. A name of several words is hardly an attribute, also if the key is inherited
        if field and (field.is_required() or "_" in name or getattr(table, name) == field.default):
            yield (
                f"{key}.event.{name}: it is an attribute of the events; if {key}.{name} is meant, move it above the "
                "event's table"
            )
        elif name in _FILES and str(table.event[name]).endswith(_FILES[name][0]):
            yield f"{key}.event.{name}: it is an attribute of the events; if {_FILES[name][1]}"
        elif name in _OF_THE_RUN:
            yield f"{key}.event.{name}: it is an attribute of the events; if run.{name} is meant, move it into [run]"
        elif logdoubts.SIZE.fullmatch(name) and not table.payload and not isinstance(table.event[name], str | bool):
            yield f"{key}.event.{name}: it is an attribute of the events and adds no bytes, unlike {key}.payload"


def _values(key: str, event: dict[str, Value]) -> Iterator[str]:
    """Values of one attribute that no one filter finds."""
    for name, value in event.items():
        if isinstance(value, Zipf | Choice) and not isinstance(value.values, range):
            kinds = {"truths": bool, "texts": str}
            found = {
                next((word for word, kind in kinds.items() if isinstance(one, kind)), "numbers"): one
                for one in value.values
            }
            if len(found) > 1:
                some = ", ".join(f"{word} such as {show(one)}" for word, one in found.items())
                yield f"{key}.{name}: {some}: a filter for one kind never finds the other"
        yield from _coin(f"{key}.{name}", value)
        yield from _pair(f"{key}.{name}", value)


def _coin(key: str, value: Value) -> Iterator[str]:
    if isinstance(value, Uniform) and value.uniform == (0, 1) and all(isinstance(end, int) for end in value.uniform):
        yield (
            f"{key}: uniform = [0, 1] draws 0 or 1, as both are whole numbers; write [0.0, 1.0] for all numbers between"
        )


def _pair(key: str, value: Value) -> Iterator[str]:
    """The other distributions take their parameters as a pair."""
    if isinstance(value, Zipf) and isinstance(value.zipf, tuple) and len(value.zipf) == 2 and numeric(value):
        yield (
            f"{key}: zipf = {list(value.zipf)} draws only these two values; write zipf = 100, exponent = 1.2 for ranks "
            "from 1 to 100, or use choice"
        )


def _cut(key: str, row: Publish) -> Iterator[str]:
    """Amounts of which many draws cannot be, and are replaced."""
    amounts: list[tuple[str, Amount, str]] = [("payload", row.payload, "0 bytes"), ("burst", row.burst, "0 events")]
    for name, amount, instead in amounts:
        if isinstance(amount, float) and amount % 1:
            yield f"{key}.{name}: {amount:g} is rounded to {round(amount)}; expected whole {instead.split()[1]}"
        yield from _negative(f"{key}.{name}", amount, instead)
        yield from _pair(f"{key}.{name}", amount)
    yield from _cut_spans(key, row)
    if bounds(row.burst)[1] < 1.5 and row.gap != Publish.model_fields["gap"].default:
        yield f"{key}.gap: has no effect, because no burst has two events"
    if not isinstance(row.payload, Walk) and (share := 1.0 - below(row.payload, MOST_PAYLOAD + 0.5)) > MUCH:
        yield (
            f"{key}.payload: {share:.0%} of its draws are above {MOST_PAYLOAD:,} bytes and are capped at that size, "
            f"so the mean is not {mean(row.payload):g}"
        )


def _cut_spans(key: str, row: Publish | Subscribe) -> Iterator[str]:
    for name, span in (("on", row.on), ("off", row.off)):
        if span is not None:
            yield from _negative(f"{key}.{name}", span, "1 ms")
            yield from _coin(f"{key}.{name}", span)
            yield from _pair(f"{key}.{name}", span)


def _negative(key: str, amount: Amount, instead: str) -> Iterator[str]:
    if (share := below(amount, 0.0)) > MUCH:
        yield (
            f"{key}: {share:.0%} of its draws are below 0 and count as {instead}, so the mean is not {mean(amount):g}"
        )
    elif isinstance(amount, Walk) and amount.walk[1] and amount.bounds()[0] < 0:
        yield f"{key}: the walk may go below 0, where it counts as {instead}; give it bounds with `within`"


def _rare(key: str, row: Publish, scenario: Scenario) -> Iterator[str]:
    """Intervals and pauses that outlast the table. Exact times have their own note."""
    if row.every is None or row.is_exact or scenario.run.is_short:
        return
    left = min(scenario.run.duration, math.inf if row.until is None else row.until) - row.at
    for name, span, then in (
        ("every", row.every, "most hosts publish once or never"),
        ("on", row.on, "most hosts publish throughout or never"),
        ("off", row.off, "most hosts that pause never go on"),
    ):
        if span is not None and mean(span) > left:
            yield f"{key}.{name}: {mean(span):g} s, but the table publishes for {left:g} s, so {then}; expected s"


def _day(key: str, row: Publish, duration: float) -> Iterator[str]:
    if row.day is None:
        return
    if row.night == 1:
        yield f"{key}.night: 1, so the rate is the same all day and `day` has no effect; use a share below 1"
        return
    if row.day <= HOURS:
        yield f"{key}.day: {row.day:g} s; expected s, not h"
    elif row.noon and row.noon <= HOURS and row.noon < row.day / 10:
        yield f"{key}.noon: {row.noon:g} s, at the very start of a day of {row.day:g} s; expected s, not h"
    end = min(duration, math.inf if row.until is None else row.until)
    if row.day > end - row.at:
        share = (row.passed(end) - row.passed(row.at)) / max(end - row.at, 1e-9)
        yield (
            f"{key}.day: {row.day:g} s, of which the run has {end - row.at:g} s: the mean rate there is "
            f"{share:.2g} times that of `every`; shorten the day, "
            "or set `noon`"
        )


def _held(key: str, row: Subscribe, scenario: Scenario) -> Iterator[str]:
    """Subscriptions that come and go, and hardly ever last long enough to count, or never go or come back."""
    run = scenario.run
    if row.on is None or row.off is None:
        return
    needed, left = run.grace + run.deadline, run.duration - row.at
    if not run.is_short and bounds(row.on)[1] >= needed and (share := 1.0 - below(row.on, needed)) < MUCH:
        yield (
            f"{key}.on: {share:.1%} of its subscriptions last {needed:g} s, from run.grace = {run.grace:g} s "
            "before an event until run.deadline = "
            f"{run.deadline:g} s after it, so next to nothing is expected; expected s"
        )
    # several hosts begin at random points of their cycles
    alone = len(row.hosts or scenario.names) == 1
    if bounds(row.on)[0] >= left:
        yield (
            f"{key}.on: a subscription lasts at least {bounds(row.on)[0]:g} s, but the run ends at "
            f"{run.duration:g} s, so {'it is never withdrawn' if alone else 'a host withdraws it once at most'}"
        )
    elif bounds(row.off)[0] >= left:
        yield (
            f"{key}.off: at least {bounds(row.off)[0]:g} s, but the run ends at {run.duration:g} s, so a "
            f"subscription does not come back{'' if alone else ', and hosts that begin in a pause may never have it'}"
        )


def _generator(scenario: Scenario) -> Iterator[str]:
    workload, run = scenario.workload, scenario.run
    if "kind" in workload.event and workload.publish_interval:
        yield (
            "workload.event.kind: replaces the kind of all the generator's events, but its subscriptions still ask "
            'for "k00" and so on; use another name'
        )
    if workload.until is not None and workload.until > run.duration:
        yield f"workload.until: {workload.until:g} s, but the run ends at {run.duration:g} s"
    first = max(run.window[0], workload.start + run.grace)
    if workload.until is not None and workload.publish_interval and not run.is_short and workload.until <= first:
        yield (
            f"workload.until: the generator stops publishing at {workload.until:g} s, and events are expected from "
            f"{first:g} s on, so none of its events is expected"
        )
    alone = workload.hosts is not None and len(workload.hosts) == 1 and len(scenario.names) > 1
    explicit = workload.publish or workload.subscribe or workload.log is not None
    if alone and workload.subscriptions and workload.publish_interval and not explicit:
        yield (
            "workload.hosts: only one host publishes and subscribes, so all deliveries are local and do not count; "
            "leave it out, or give more"
        )


def below(amount: float | int | Draw, limit: float) -> float:
    """The share of draws below a limit; of what has no simple form 0 or 1."""
    if isinstance(amount, Normal) and amount.normal[1] > 0:
        return 0.5 * math.erfc((amount.normal[0] - limit) / (amount.normal[1] * math.sqrt(2.0)))
    if isinstance(amount, Exponential):
        return 1.0 - math.exp(-max(limit, 0.0) / amount.exponential)
    if isinstance(amount, Zipf | Choice):
        sums = amount.cumulative()
        weights = (most - least for least, most in pairwise((0.0, *sums)))
        return sum(weight for value, weight in zip(amount.values, weights) if float(value) < limit) / sums[-1]
    low, high = bounds(amount)
    if isinstance(amount, Uniform) and low < high:
        return min(max((limit - low) / (high - low), 0.0), 1.0)
    return float(high < limit)


KINDS = (_unlikely,)
