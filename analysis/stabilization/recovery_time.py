"""How long tables and deliveries took to be right again after corruption, compared with the strategy's bound.

jaeger-self-managing-thesis, definition 6. As in the thesis, time counts from the last fault.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import product
from typing import NamedTuple

import pandas as pd

from roamcast.analysis.delivery.loss_causes import SPREAD
from roamcast.analysis.io.ingest import Ingest
from roamcast.analysis.io.run import Run, some
from roamcast.analysis.metrics.facts import Healing
from roamcast.analysis.network.intervals import Intervals
from roamcast.analysis.stabilization import probes
from roamcast.analysis.stabilization.routing import Routing
from roamcast.analysis.stabilization.table_audit import Flaw, Gaps, flaws
from roamcast.node.schema import config, stabilization
from roamcast.node.schema.record_values import TABLE_POLL
from roamcast.topologies.validation.stabilization import why_unmeasurable

TOGETHER = 1.0  # s; faults that follow each other this closely are judged as one
MOST_FILTERS = 2000  # distinct ones in a run; comparing them takes quadratic time
MOST_PAIRS = 10_000  # of a distinct subscription and a distinct advertisement
LATENT = {"flags", "clocks"}  # their damage shows in the tables only later
HEALED, LATE, NEVER, UNJUDGED, HARMLESS = "healed", "BOUND EXCEEDED", "never healed", "cannot be judged", "no effect"


class Audit(NamedTuple):
    """What the recorded tables show."""

    obstacle: str | None  # why they cannot be judged
    flaws: Sequence[Flaw] = ()
    gaps: Gaps | None = None
    bound: stabilization.Bound | None = None
    downs: Sequence[float] = ()  # when hosts and tree links went down (s)


class Episode(NamedTuple):
    """One fault, or several that overlap, and what came of it. Times are in s, and nan where unknown."""

    name: str
    what: list[str]
    hosts: int
    changes: int
    first: float  # injection
    last: float
    verdict: str = UNJUDGED
    says: str = ""
    tables: float = math.nan  # from `last` until every table was right
    deliveries: float = math.nan  # from `last` until the last delivery that went wrong


def audit(run: Run, found: Ingest, spans: Intervals) -> Audit:
    """Compare the recorded tables with the right ones."""
    tables, defaults = found.tables, config.defaults()
    if tables["corrupted"].empty:
        return Audit("nothing was corrupted")
    node = defaults | run.scenario.get("node", {})
    if any(
        isinstance(value, float | int) and not isinstance(node[key], float | int) for key, value in defaults.items()
    ):
        return Audit("[node] in scenario.toml is damaged")
    filters = {one["hash"]: one["constraints"] for added in tables["table_changed"]["added"] for one in added}
    subscribed, sources = tables["subscribed"], tables["source_changed"]
    for named in (subscribed, sources):
        filters.update(zip(named["hash"], named["constraints"], strict=True))
    wanted, offered = set(subscribed["hash"]), {one.hash for one in sources.itertuples() if one.advertised}
    if len(filters) > MOST_FILTERS:
        return Audit(f"the tables hold {len(filters):,} distinct filters, and the limit is {MOST_FILTERS:,}")
    if (pairs := len(wanted) * len(offered)) > MOST_PAIRS:
        return Audit(f"subscriptions and advertisements form {pairs:,} pairs, and the limit is {MOST_PAIRS:,}")
    brokers = {*found.nodes, *spans.tree_ends["far"]} - set(run.roaming)
    if obstacle := why_unmeasurable(node) or _incomplete(run, found, spans, brokers):
        return Audit(obstacle)
    matched, bound = probes.matched(filters, product(wanted, offered)), stabilization.bound(node, len(brokers))
    lag = SPREAD + (bound.seconds if bound else node["unsubscription_timer"] + node["subscription_timer"])
    wrong = flaws(tables, spans, Routing(node, matched), lag, run.ended)
    return Audit(None, wrong, Gaps(wrong, matched), bound, [*spans.lives["down"], *spans.tree_ends["down"]])


def _incomplete(run: Run, found: Ingest, spans: Intervals, brokers: set[int]) -> str | None:
    """A table is recorded as a series of changes, so one lost record spoils it for good."""
    tables = found.tables
    living = set(spans.lives[spans.lives["down"] >= tables["corrupted"]["t"].min()]["node"])
    if unwatched := brokers & living - set(tables["table_watched"]["node"]):
        return f"the tables of hosts {some(sorted(unwatched))} were not recorded"
    if found.malformed or found.counts.get("records_lost") or not run.in_order:
        return "records are damaged or missing"
    return None


def episodes(run: Run, corrupted: pd.DataFrame, audited: Audit, spoiled: Sequence[float]) -> list[Episode]:
    """The run's faults in order, each with its verdict. `spoiled`: when deliveries went wrong because of them (s)."""
    struck, judged = _struck(corrupted), []
    for place, one in enumerate(struck):
        until = next((later.first for later in struck[place + 1 :] if later.changes), run.ended)
        one = _judged(one, audited, until, again=until < run.ended)
        if run.window[0] <= one.last and one.last + one.tables <= run.window[1]:
            last = max((at for at in spoiled if one.last <= at < until), default=one.last)
            one = one._replace(deliveries=last - one.last)
        judged.append(one)
    return judged


def _struck(corrupted: pd.DataFrame) -> list[Episode]:
    times = corrupted.groupby("fault")["t"].agg(["min", "max"]).sort_values("min")
    episode = (times["min"] > times["max"].cummax().shift() + TOGETHER).cumsum()
    return [
        Episode(
            f"faults[{some(sorted(set(rows['fault'])))}]",
            sorted(set(rows["what"])),
            rows["node"].nunique(),
            int(rows["changes"].sum()),
            float(rows["t"].min()),
            float(rows["t"].max()),
        )
        for _, rows in corrupted.groupby(corrupted["fault"].map(episode))
    ]


def _judged(one: Episode, audited: Audit, until: float, again: bool) -> Episode:
    """`until`: when the observation ends (s), because another fault strikes (`again`) or the run is over."""
    if not one.changes:
        return one._replace(verdict=HARMLESS, says=_why_harmless(one.what))
    if audited.obstacle:
        return one._replace(says=audited.obstacle)
    during = [flaw for flaw in audited.flaws if flaw.down > one.first and flaw.up < until]
    right = max([one.last, *(flaw.down for flaw in during if flaw.blamed)])
    bound = audited.bound
    due = one.last + bound.seconds + TABLE_POLL if bound else math.inf
    changes = [flaw.up for flaw in during if not flaw.blamed and flaw.up > one.last + TABLE_POLL]
    disturbed = min(changes, default=math.inf) < (due if right <= due else right)
    ending = f"{'the next fault struck' if again else 'the run ended'} {until - one.last:.1f} s later"
    promise = f"the bound is {bound.seconds:g} s (equation {bound.equation})" if bound else "this strategy has no bound"
    if bound and disturbed:
        promise += " for a quiet network, but the tree or the subscriptions changed meanwhile"
    if right > until:
        early = until < due and (bound or right < math.inf or until < one.last + SPREAD)
        verdict = UNJUDGED if early else NEVER if right == math.inf else LATE
        hosts = sorted({flaw.place.node for flaw in during if flaw.blamed and flaw.down > until})
        one = one._replace(says=f"tables were still wrong (hosts {some(hosts)}) when {ending}; {promise}")
    elif right == one.last and LATENT & set(one.what) and (until < due or disturbed):
        return one._replace(says=f"no damage was seen by the time {ending}, but it may have been missed; {promise}")
    else:
        verdict, took = HEALED if right <= due else LATE, right - one.last
        if took and any(0 <= right - down <= TABLE_POLL for down in audited.downs):
            promise = f"a host or link went down just then, which may have removed the damage; {promise}"
        one = one._replace(says=f"every table was right after {took:.1f} s; {promise}", tables=took)
    return one._replace(verdict=UNJUDGED if verdict == LATE and disturbed else verdict)


def _why_harmless(what: Sequence[str]) -> str:
    reasons = {
        "restart": "the old entries were already there, or belonged to neighbors that the host did not rejoin in time",
        "messages": "no routing message was hit (raise duration or share)",
    }
    other = "nothing was hit (raise share, or choose other hosts)"
    return "; ".join(dict.fromkeys(reasons.get(kind, other) for kind in what))


def facts(judged: Sequence[Episode], audited: Audit) -> Healing | None:
    """None for a run without corruption."""
    if not judged:
        return None
    effective = [one for one in judged if one.verdict != HARMLESS]
    verdicts = [one.verdict for one in effective]
    return Healing(
        healed=verdicts.count(HEALED),
        late=verdicts.count(LATE),
        never=verdicts.count(NEVER),
        unjudged=verdicts.count(UNJUDGED),
        tables=_worst([one.tables for one in effective]),
        deliveries=_worst([one.deliveries for one in effective]),
        bound=audited.bound.seconds if audited.bound else math.nan,
    )


def _worst(times: list[float]) -> float:
    return math.nan if any(map(math.isnan, times)) else max(times, default=math.nan)
