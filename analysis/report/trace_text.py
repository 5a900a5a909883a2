"""Traces, and the events that deserve one, as text for the terminal."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from roamcast.analysis.definitions.reasons import MAYBE_DELIVERED, SUBSCRIBER_DOWN
from roamcast.analysis.network.transmission import Action, Transmission
from roamcast.analysis.report.text import format_seconds
from roamcast.analysis.tracing.trace import Trace

type Outcome = Mapping[str, Any]  # a row of the table `outcomes`
type Names = Mapping[int, str]  # of the hosts, by id; a missing host is shown by its id
_LIMITS = {
    "captures": "The transmissions are those in the hosts' captures.",
    "node records": "The hops are inferred from the nodes' records, which show neither retries nor why a hop failed.",
}
_HOST_IDS = re.compile(r"\b(hosts?) (\d+(?:, \d+)*)")


def format_trace(trace: Trace, outcomes: Sequence[Outcome], names: Names) -> Iterator[str]:
    """Yield lines for the transmissions and actions, and then one for each of the event's expected `outcomes`."""
    yield f"Event {trace.event}, published at {trace.published:.6f} s by host {_hosts([trace.source], names)}"
    if trace.basis in _LIMITS and trace.transmissions:
        yield _LIMITS[trace.basis]
    steps = [(action.t, action.host, _describe_action(action, names)) for action in trace.actions if _has_line(action)]
    for tries in _group_retries(trace.transmissions):
        steps.append((tries[0].start, tries[0].sender, _describe_transmissions(tries, trace.basis, names)))
    width = max(len("host"), *(len(_hosts([host], names)) for _, host, _ in steps))
    yield ""
    yield f"{'ms':>10}  {'host':>{width}}"
    for t, host, text in sorted(steps, key=lambda step: step[0]):
        yield f"{1000 * (t - trace.published):10.3f}  {_hosts([host], names):>{width}}  {text}"
    if silent := [action.host for action in trace.actions if not _has_line(action)]:
        yield ""
        yield f"Not forwarded by {_hosts(silent, names)}."
    yield ""
    yield from (_describe_outcome(outcome, names) for outcome in outcomes)
    if not outcomes:
        yield "No delivery was expected: no subscription matched, or the event lies outside the measurement window."


def format_candidates(lost: Sequence[Outcome], lost_count: int, slow: Sequence[Outcome], names: Names) -> Iterator[str]:
    """Yield lines that list some of a run's losses, and its slowest deliveries."""
    part = f", of which {len(lost)} spread over the run" if len(lost) < lost_count else ""
    for title, outcomes in ((f"Losses ({lost_count:,}{part}):", lost), ("Slowest deliveries:", slow)):
        if outcomes:
            yield title
            width = max(len(outcome["event"]) for outcome in outcomes)
            for first, *others in _group_downtimes(outcomes):
                yield f"  {first['event']:<{width}}  {_describe_outcome(first, names)}"
                if others:
                    yield f"  {'':<{width}}  and {len(others)} more like it"
    if not lost and not slow:
        yield "No delivery was expected."


def _group_downtimes(outcomes: Sequence[Outcome]) -> list[list[Outcome]]:
    """Return each outcome alone, except for those that one downtime cost one subscriber, which all read the same."""
    groups: dict[object, list[Outcome]] = {}
    for number, outcome in enumerate(outcomes):
        is_down = outcome["reason"] == SUBSCRIBER_DOWN
        key = (outcome["node"], outcome["client"], outcome["disruption"]) if is_down else number
        groups.setdefault(key, []).append(outcome)
    return list(groups.values())


def with_names(detail: str, names: Names) -> str:
    """Return the `detail` of an outcome or an action with names in place of the ids, as in "host 3"."""
    return _HOST_IDS.sub(lambda found: f"{found[1]} {_hosts(map(int, found[2].split(', ')), names)}", detail)


def _has_line(action: Action) -> bool:
    return action.outcome != "not_forwarded"


def _hosts(hosts: Iterable[int], names: Names) -> str:
    return ", ".join(names.get(host, str(host)) for host in sorted(hosts))


def _group_retries(transmissions: Sequence[Transmission]) -> list[list[Transmission]]:
    """Return the transmissions in groups: each with those of its retries that had the same outcome."""
    groups: list[list[Transmission]] = []
    latest: dict[int, list[Transmission]] = {}  # by sender
    for sent in transmissions:
        group = latest.get(sent.sender)
        if group and _repeats(sent, group[-1]):
            group.append(sent)
        else:
            latest[sent.sender] = [sent]
            groups.append(latest[sent.sender])
    return groups


def _repeats(sent: Transmission, previous: Transmission) -> bool:
    is_retry = previous.attempt is not None and sent.attempt == previous.attempt + 1
    return is_retry and (sent.receivers, sent.interferers) == (previous.receivers, previous.interferers)


def _describe_action(action: Action, names: Names) -> str:
    match action.outcome:
        case "published":
            return f"published by {action.detail}"
        case "delivered":
            return f"delivered to {action.detail}"
        case "not_sent":
            return with_names(" ".join(filter(None, ["queued", action.detail, "and never transmitted"])), names)
    return with_names(f"dropped: {action.detail}", names)


def _describe_transmissions(tries: Sequence[Transmission], basis: str, names: Names) -> str:
    sent = tries[0]
    if sent.recipients is None:
        text = "broadcast"
    elif sent.attempt is None:
        text = f"{'broadcast for' if basis == 'medium' else 'sent to'} {_hosts(sent.recipients, names)}"
    else:
        text = f"unicast to {_hosts(sent.recipients, names)}"
        if len(tries) > 1:
            text += f", attempts {sent.attempt} to {tries[-1].attempt}"
        elif sent.attempt > 1:
            text += f", attempt {sent.attempt}"
    if sent.message not in (None, "EVENT", "TAGGED_EVENT", "STRATEGY_EVENT"):
        text += f" ({sent.message})"
    nobody = "nobody in range" if basis == "medium" else "no reception recorded"
    return f"{text}: {'; '.join(_describe_receptions(sent, names)) or nobody}"


def _describe_receptions(sent: Transmission, names: Names) -> Iterator[str]:
    for outcome, hosts in sent.in_order():
        if outcome != "collided":
            yield f"{outcome.replace('_', ' ')} at {_hosts(hosts, names)}"
            continue
        by_interferer = defaultdict(list)
        for host in hosts:
            interferer = sent.interferers.get(host)
            if interferer is None:
                by_interferer["another frame"].append(host)
            elif interferer == host:
                by_interferer["its own frame"].append(host)
            else:
                by_interferer[f"a frame of {_hosts([interferer], names)}"].append(host)
        for other, places in by_interferer.items():
            yield f"collided at {_hosts(places, names)} with {other}"


def _describe_outcome(outcome: Outcome, names: Names) -> str:
    during = f"; during {outcome['disruption']}" if outcome.get("disruption") else ""
    budget = f"; cause: {outcome['part']}" if outcome.get("part") else ""
    return _describe_fate(outcome, names) + budget + during


def _describe_latency(outcome: Outcome) -> str:
    if outcome["latency"] is None:
        return "an unknown time, because the clock error has no bound"
    error = f" ± {format_seconds(outcome['clocks_apart'])}" if outcome["clocks_apart"] else ""
    return format_seconds(outcome["latency"]) + error


def _describe_fate(outcome: Outcome, names: Names) -> str:
    subscriber = f"{outcome['client']} at host {_hosts([outcome['node']], names)}"
    if outcome["in_time"]:
        return f"{subscriber}: delivered after {_describe_latency(outcome)}"
    if outcome["reason"] in (None, SUBSCRIBER_DOWN):
        return f"{subscriber}: lost while the host was down, which counts only in the ratio over all subscribers"
    if (outcome["reason"], outcome["detail"]) == MAYBE_DELIVERED:
        return f"{subscriber}: not counted, because {outcome['detail']}"
    hop = ""
    if outcome["near"] is not None and outcome["far"] is not None and not _HOST_IDS.search(outcome["detail"]):
        hop = f" between {_hosts([outcome['near']], names)} and {_hosts([outcome['far']], names)}"
    return f"{subscriber}: lost{hop} ({outcome['reason']}): {with_names(outcome['detail'], names)}"
