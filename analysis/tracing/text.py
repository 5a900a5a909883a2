"""Traces, and the events that deserve one, as text for the terminal."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from roamcast.analysis.report.text import format_seconds
from roamcast.analysis.tracing.trace import Trace
from roamcast.analysis.tracing.transmission import Action, Transmission

Outcome = Mapping[str, Any]  # a row of the table `outcomes`
_LIMITS = {
    "captures": "The transmissions are those in the hosts' captures.",
    "node records": "The hops are inferred from the nodes' records, which show neither retries nor why a hop failed.",
}


def format_trace(trace: Trace, outcomes: Sequence[Outcome]) -> Iterator[str]:
    """Yield a line for each transmission and action, and then one for each of the event's expected `outcomes`."""
    yield f"Event {trace.event}, published at {trace.published:.6f} s by host {trace.source}"
    if trace.basis in _LIMITS:
        yield _LIMITS[trace.basis]
    steps = [(action.t, action.host, _describe_action(action)) for action in trace.actions if _has_line(action)]
    steps += [(sent.start, sent.sender, _describe_transmission(sent, trace.basis)) for sent in trace.transmissions]
    yield ""
    yield f"{'ms':>10}  host"
    for t, host, text in sorted(steps, key=lambda step: step[0]):
        yield f"{1000 * (t - trace.published):10.3f}  {host:>4}  {text}"
    if silent := [action.host for action in trace.actions if not _has_line(action)]:
        yield ""
        yield f"Not forwarded by {_hosts(silent)}."
    yield ""
    yield from map(_describe_outcome, outcomes)
    if not outcomes:
        yield "No delivery was expected: no subscription matched, or the event lies outside the measurement window."


def format_candidates(lost: Sequence[Outcome], lost_count: int, slow: Sequence[Outcome]) -> Iterator[str]:
    """Yield lines that list some of a run's losses, and its slowest deliveries."""
    part = f", of which {len(lost)} spread over the run" if len(lost) < lost_count else ""
    for title, outcomes in ((f"Losses ({lost_count:,}{part}):", lost), ("Slowest deliveries:", slow)):
        if outcomes:
            yield title
            width = max(len(outcome["event"]) for outcome in outcomes)
            yield from (f"  {outcome['event']:<{width}}  {_describe_outcome(outcome)}" for outcome in outcomes)
    if not lost and not slow:
        yield "No delivery was expected."


def _has_line(action: Action) -> bool:
    return action.outcome != "not_forwarded"


def _hosts(hosts: Iterable[int]) -> str:
    return ", ".join(map(str, sorted(hosts)))


def _describe_action(action: Action) -> str:
    match action.outcome:
        case "published":
            return f"published by {action.detail}"
        case "delivered":
            return f"delivered to {action.detail}"
        case "not_sent":
            return " ".join(filter(None, ["queued", action.detail, "and never transmitted"]))
    return f"dropped: {action.detail}"


def _describe_transmission(sent: Transmission, basis: str) -> str:
    if sent.recipients is None:
        text = "broadcast"
    elif sent.attempt is not None:
        text = f"unicast to {_hosts(sent.recipients)}" + (f", attempt {sent.attempt}" if sent.attempt > 1 else "")
    else:
        text = f"{'broadcast for' if basis == 'medium' else 'sent to'} {_hosts(sent.recipients)}"
    if sent.message not in (None, "EVENT", "TAGGED_EVENT", "STRATEGY_EVENT"):
        text += f" ({sent.message})"
    nobody = "nobody in range" if basis == "medium" else "no reception recorded"
    return f"{text}: {'; '.join(_describe_receptions(sent)) or nobody}"


def _describe_receptions(sent: Transmission) -> Iterator[str]:
    for outcome, hosts in sent.in_order():
        if outcome != "collided":
            yield f"{outcome.replace('_', ' ')} at {_hosts(hosts)}"
            continue
        by_interferer = defaultdict(list)
        for host in hosts:
            by_interferer[None if sent.interferers[host] == host else sent.interferers[host]].append(host)
        for interferer, places in by_interferer.items():
            other = "its own frame" if interferer is None else f"a frame of {interferer}"
            yield f"collided at {_hosts(places)} with {other}"


def _describe_outcome(outcome: Outcome) -> str:
    subscriber = f"{outcome['client']} at host {outcome['node']}"
    if outcome["in_time"]:
        return f"{subscriber}: delivered after {format_seconds(outcome['delivered'] - outcome['published'])}"
    if outcome["reason"] is None:
        return f"{subscriber}: not counted, because the host was down"
    return f"{subscriber}: lost ({outcome['reason']}): {outcome['detail']}"
