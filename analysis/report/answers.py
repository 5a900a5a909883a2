"""The three answers of the first screen: how much arrived, why the rest did not, and what would help.

They follow from the metrics, so they also hold for the mean of several runs.
"""

import math
from collections import Counter
from collections.abc import Mapping
from typing import NamedTuple

import pyarrow.compute as pc

from roamcast.analysis.definitions.reasons import CAUSES, OUT_OF_RANGE, SUBSCRIBER_DOWN
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.report.disruption_text import name_hosts
from roamcast.util.phrases import counted

MAX_NAMED = 3  # causes, and times out of range
# By cause: how a pair was lost or held up, and the remedy.
_PHRASES = {
    OUT_OF_RANGE: ("while hosts were out of range", "more range, more hosts or a longer deadline"),
    SUBSCRIBER_DOWN: ("while the subscriber was down", "durable subscriptions, with a deadline beyond the downtime"),
    "detection": ("before a break was noticed", "noticing breaks sooner"),
    "search": ("during the search for a new link", "a quicker repair or handoff"),
    "return": ("just after a host's return", "a quicker greeting of returning hosts"),
    "routes": ("to missing or wrong routes", "quicker routing updates"),
    "congestion": ("to congestion", "less traffic"),
    "radio": ("to the radio's lost frames", "retransmission or recovery"),
    "carrying": ("because nobody carried them to a later contact", "hosts that carry events"),
    "central_broker": ("while the central broker was down", "a central broker that stays up, or a strategy with none"),
    "unknown": ("for a cause that the records do not show", "another strategy or other timers"),
}


class Answer(NamedTuple):
    question: str
    text: str


def answers(numbers: Mapping[str, float], out_of_range: str = "") -> list[Answer]:
    """Return the answers that the metrics allow. `out_of_range` is from `hosts_out_of_range`."""
    if not numbers.get("expected_all", 0) > 0:
        return []
    found = [Answer("Arrived", _arrived(numbers))]
    if math.isnan(numbers.get("budget_lost_unknown", math.nan)):  # Every run that has `waits` shows it.
        return found
    losses = _by_cause(numbers, "lost")
    found.append(Answer("Why not", _why(losses, out_of_range)))
    found.append(Answer("What helps", _help(numbers, losses)))
    return found


def _arrived(numbers: Mapping[str, float]) -> str:
    pairs = _count(numbers["expected_all"])
    text = f"{_percent(numbers['ratio_all'])} of {pairs} expected deliveries arrived in time"
    counted_among = "Of the rest"
    if 0 < numbers["expected"] < numbers["expected_all"]:
        text += f", and {_percent(numbers['ratio'])} of the {_count(numbers['expected'])} at hosts that stayed up"
        counted_among = "At those hosts"
    if numbers.get("delivered_late", 0) > 0:
        return f"{text}. {counted_among}, {_count(numbers['delivered_late'])} came too late, and count as lost."
    return f"{text}."


def _why(losses: Counter[str], out_of_range: str) -> str:
    if not losses:
        return "Nothing was lost."
    ranked = losses.most_common()
    clauses = [f"{_count(count)} {_PHRASES[cause][0]}" for cause, count in ranked[:MAX_NAMED]]
    if rest := sum(count for _, count in ranked[MAX_NAMED:]):
        clauses.append(f"{_count(rest)} for other causes")
    text = f"{_count(losses.total())} {'was' if losses.total() == 1 else 'were'} lost"
    if len(clauses) == 1:
        text += f" {_PHRASES[ranked[0][0]][0]}."
    else:
        text += f": {', '.join(clauses[:-1])}, and {clauses[-1]}."
    return f"{text} {out_of_range}".strip()


def _help(numbers: Mapping[str, float], losses: Counter[str]) -> str:
    if not losses:
        delays = _by_cause(numbers, "delay")
        if not delays:
            return "Nothing is needed, because no event was held up either."
        [(cause, _)] = delays.most_common(1)
        return f"Held-up events waited mostly for the cause {_name(cause)}, whose remedy is {_PHRASES[cause][1]}."
    [(cause, _)] = losses.most_common(1)
    if numbers["avoidable_losses"] == 0:
        return f"No protocol could have delivered more. That takes {_PHRASES[cause][1]}."
    if cause == "unknown" and math.isnan(numbers[f"budget_lost_{OUT_OF_RANGE}"]):
        return "To tell, add the radio contacts. Without them, a partition looks like a fault of the protocol."
    remedy = f"The largest cause calls for {_PHRASES[cause][1]}."
    if math.isnan(numbers["budget_lost_routes"]):  # Another system ran, or ran where no scenario can repeat it.
        return remedy
    return f"{remedy} `roamcast advise` measures what the protocol can gain."


def _by_cause(numbers: Mapping[str, float], quantity: str) -> Counter[str]:
    """Return the positive metrics of the budget. Their `quantity` is "lost" or "delay"."""
    values = {cause: numbers.get(f"budget_{quantity}_{cause}", math.nan) for cause in CAUSES}
    return Counter({cause: value for cause, value in values.items() if value > 0})


def hosts_out_of_range(tables: RunTables, names: Mapping[int, str]) -> str:
    """Return a sentence on the hosts whose time out of range lost most pairs, or "". Raises OSError."""
    is_wanted = pc.field("decisive") & ~pc.field("in_time") & (pc.field("cause") == OUT_OF_RANGE)
    pieces = tables.read("waits", ["decisive", "in_time", "cause", "disruption"]).filter(is_wanted)
    losses = Counter(pieces["disruption"].drop_null().to_pylist())
    if not losses:
        return ""
    rows = {row["id"]: row for row in tables.read("disruptions").to_pylist()}
    clauses = []
    for name, count in losses.most_common(MAX_NAMED):
        row = rows[name]
        hosts = name_hosts(row["cut_off"], names)
        if row["kind"] == "host":
            hosts = f"those behind the fallen {name_hosts([row['host']], names)},"
        seconds = f"{row['no_path_seconds']:.1f} s"
        time = f"for {seconds} from {row['broke']:.1f} s on" if row["broke"] else f"for the first {seconds}"
        clauses.append(f"{hosts} {time} ({count:,} lost)")
    if len(losses) > MAX_NAMED:
        clauses.append(f"others in {counted(len(losses) - MAX_NAMED, 'more disruption')}")
    return f"Out of range: {'; '.join(clauses)}."


def _name(cause: str) -> str:
    return f'"{cause.replace("_", " ")}"'


def _count(value: float) -> str:
    return f"{value:,.1f}".removesuffix(".0")


def _percent(share: float) -> str:
    return f"{100 * share:.1f} %"
