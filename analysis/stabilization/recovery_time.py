"""Measures the recovery time after corruption, and compares it with the strategy's stabilization bound.

jaeger-self-managing-thesis, definition 6. As in the thesis, time counts from the last fault.
"""

import math
from collections.abc import Sequence
from itertools import product
from typing import NamedTuple

import pandas as pd

from roamcast.analysis.definitions.facts import Healing
from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.analysis.delivery.loss_causes import PROPAGATION_TIME
from roamcast.analysis.io.ingest import RecordSummary
from roamcast.analysis.io.run import Run
from roamcast.analysis.network.intervals import Intervals
from roamcast.analysis.network.routing import Routing
from roamcast.analysis.network.table_audit import MissingRoutes, TableError, find_errors
from roamcast.analysis.stabilization import probes
from roamcast.node.schema import config, stabilization
from roamcast.node.schema.record_values import TABLE_POLL
from roamcast.topologies.scenario.validation.stabilization import why_unmeasurable

EPISODE_GAP = 1.0  # s; faults that follow each other this closely form one episode
MAX_FILTERS = 2000  # distinct ones in a run; comparing them takes quadratic time
MAX_PAIRS = 10_000  # of a distinct subscription and a distinct advertisement
LATENT = {"flags", "clocks"}  # their damage shows in the tables only later
HEALED = "healed"
LATE = "BOUND EXCEEDED"
NEVER = "never healed"
INCONCLUSIVE = "cannot be judged"
HARMLESS = "no effect"


class Audit(NamedTuple):
    """The errors in the recorded tables of one run."""

    skip_reason: str | None  # why the tables could not be checked
    errors: Sequence[TableError] = ()
    missing_routes: MissingRoutes | None = None
    bound: stabilization.Bound | None = None
    downs: Sequence[float] = ()  # when hosts and tree links went down (s)


class Episode(NamedTuple):
    """One fault, or several that overlap, with the verdict. Times are in s, and NaN if unknown."""

    name: str
    what: list[str]  # the kinds of state that were corrupted
    hosts: int
    changes: int
    first: float  # the first injection
    last: float
    verdict: str = INCONCLUSIVE
    explanation: str = ""
    tables: float = math.nan  # from `last` until all tables were correct
    deliveries: float = math.nan  # from `last` until the last delivery that went wrong


def audit_tables(run: Run, records: RecordSummary, intervals: Intervals) -> Audit:
    """Compare the recorded tables with the correct ones."""
    tables = records.tables
    if tables["corrupted"].empty:
        return Audit("nothing was corrupted")
    node = config.defaults() | run.node
    filters = {entry["hash"]: entry["constraints"] for added in tables["table_changed"]["added"] for entry in added}
    subscribed = tables["subscribed"]
    sources = tables["source_changed"]
    for table in (subscribed, sources):
        filters.update(zip(table["hash"], table["constraints"], strict=True))
    wanted = set(subscribed["hash"])
    offered = {row.hash for row in sources.itertuples() if row.advertised}
    if len(filters) > MAX_FILTERS:
        return Audit(f"the tables hold {len(filters):,} distinct filters, and the limit is {MAX_FILTERS:,}")
    if (pairs := len(wanted) * len(offered)) > MAX_PAIRS:
        return Audit(f"subscriptions and advertisements form {pairs:,} pairs, and the limit is {MAX_PAIRS:,}")
    brokers = {*records.nodes, *intervals.tree_ends["far"]} - set(run.roaming)
    if skip_reason := why_unmeasurable(node) or _incomplete(run, records, intervals, brokers):
        return Audit(skip_reason)
    probes_by_filter = probes.probe_sets(filters, product(wanted, offered))
    bound = stabilization.bound(node, len(brokers))
    lag = PROPAGATION_TIME + (bound.seconds if bound else node["unsubscription_timer"] + node["subscription_timer"])
    errors = find_errors(tables, intervals, Routing(node, probes_by_filter), lag, run.ended)
    downs = [*intervals.uptime["down"], *intervals.tree_ends["down"]]
    return Audit(None, errors, MissingRoutes(errors, probes_by_filter), bound, downs)


def _incomplete(run: Run, records: RecordSummary, intervals: Intervals, brokers: set[int]) -> str | None:
    """Return why the tables cannot be replayed, or None. They are recorded as changes, so no record may be lost."""
    tables = records.tables
    running = set(intervals.uptime[intervals.uptime["down"] >= tables["corrupted"]["t"].min()]["node"])
    if unwatched := brokers & running - set(tables["table_watched"]["node"]):
        return f"the tables of hosts {enumerate_briefly(sorted(unwatched))} were not recorded"
    if records.malformed or records.counts.get("records_lost") or not run.ended_cleanly:
        return "records are damaged or missing"
    return None


def evaluate_faults(run: Run, corrupted: pd.DataFrame, audit: Audit, error_times: Sequence[float]) -> list[Episode]:
    """Group the `corrupted` records into episodes, each with a verdict. `error_times` is from `EventTotals`."""
    groups = _group_faults(corrupted)
    episodes = []
    for index, episode in enumerate(groups):
        until = next((later.first for later in groups[index + 1 :] if later.changes), run.ended)
        episode = _with_verdict(episode, audit, until, interrupted=until < run.ended)
        if run.window[0] <= episode.last and episode.last + episode.tables <= run.window[1]:
            last = max((at for at in error_times if episode.last <= at < until), default=episode.last)
            episode = episode._replace(deliveries=last - episode.last)
        episodes.append(episode)
    return episodes


def _group_faults(corrupted: pd.DataFrame) -> list[Episode]:
    times = corrupted.groupby("fault")["t"].agg(["min", "max"]).sort_values("min")
    groups = (times["min"] > times["max"].cummax().shift() + EPISODE_GAP).cumsum()
    episodes = []
    for _, rows in corrupted.groupby(corrupted["fault"].map(groups)):
        name = f"faults[{enumerate_briefly(sorted(set(rows['fault'])))}]"
        what = sorted(set(rows["what"]))
        span = float(rows["t"].min()), float(rows["t"].max())
        episodes.append(Episode(name, what, rows["node"].nunique(), int(rows["changes"].sum()), *span))
    return episodes


def _with_verdict(episode: Episode, audit: Audit, until: float, interrupted: bool) -> Episode:
    """The observation ends at `until` (s), with the next fault (`interrupted`) or with the run."""
    if not episode.changes:
        return episode._replace(verdict=HARMLESS, explanation=_why_harmless(episode.what))
    if audit.skip_reason:
        return episode._replace(explanation=audit.skip_reason)

    during = [error for error in audit.errors if error.down > episode.first and error.up < until]
    blamed = [error for error in during if error.blamed]
    correct_at = max([episode.last, *(error.down for error in blamed)])
    bound = audit.bound
    due = math.inf
    if bound:
        due = episode.last + bound.seconds + TABLE_POLL
    changes = [error.up for error in during if not error.blamed and error.up > episode.last + TABLE_POLL]
    disturbed = min(changes, default=math.inf) < max(due, correct_at)
    # The bound holds only for a quiet network.
    verdict_if_late = INCONCLUSIVE if disturbed else LATE

    cause = "the next fault struck" if interrupted else "the run ended"
    ending = f"{cause} {until - episode.last:.1f} s later"
    bound_text = "this strategy has no bound"
    if bound:
        bound_text = f"the bound is {bound.seconds:g} s (equation {bound.equation})"
        if disturbed:
            bound_text += " for a quiet network, but the tree or the subscriptions changed meanwhile"

    if correct_at > until:
        may_heal = bound or correct_at < math.inf or until < episode.last + PROPAGATION_TIME
        if until < due and may_heal:
            verdict = INCONCLUSIVE
        elif correct_at == math.inf:
            verdict = NEVER
        else:
            verdict = verdict_if_late
        hosts = sorted({error.hop.node for error in blamed if error.down > until})
        explanation = f"tables were still wrong (hosts {enumerate_briefly(hosts)}) when {ending}; {bound_text}"
        return episode._replace(verdict=verdict, explanation=explanation)

    may_be_latent = correct_at == episode.last and LATENT & set(episode.what)
    if may_be_latent and (until < due or disturbed):
        explanation = f"no damage was seen by the time {ending}, but it may have been missed; {bound_text}"
        return episode._replace(explanation=explanation)

    verdict = HEALED if correct_at <= due else verdict_if_late
    duration = correct_at - episode.last
    if duration and any(0 <= correct_at - down <= TABLE_POLL for down in audit.downs):
        bound_text = f"a host or link went down just then, which may have removed the damage; {bound_text}"
    explanation = f"every table was right after {duration:.1f} s; {bound_text}"
    return episode._replace(verdict=verdict, explanation=explanation, tables=duration)


def _why_harmless(what: Sequence[str]) -> str:
    reasons = {
        "restart": "the old entries were already there, or belonged to neighbors that the host did not rejoin in time",
        "messages": "no routing message was hit (raise duration or share)",
    }
    other = "nothing was hit (raise share, or choose other hosts)"
    return "; ".join(dict.fromkeys(reasons.get(kind, other) for kind in what))


def healing_facts(episodes: Sequence[Episode], audit: Audit) -> Healing | None:
    """Summarize the episodes. Return None for a run without corruption."""
    if not episodes:
        return None
    effective = [episode for episode in episodes if episode.verdict != HARMLESS]
    verdicts = [episode.verdict for episode in effective]
    return Healing(
        healed=verdicts.count(HEALED),
        late=verdicts.count(LATE),
        never=verdicts.count(NEVER),
        inconclusive=verdicts.count(INCONCLUSIVE),
        tables=_worst([episode.tables for episode in effective]),
        deliveries=_worst([episode.deliveries for episode in effective]),
        bound=audit.bound.seconds if audit.bound else math.nan,
    )


def _worst(times: list[float]) -> float:
    return math.nan if any(map(math.isnan, times)) else max(times, default=math.nan)
