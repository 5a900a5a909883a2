"""The paper's measures of a run: normalized cost, misrouted events and dispatchers involved.

cugola-frey-murphy-picco-dynamic-topology, section V-C.1. The cost per reconfiguration is the traffic from the first one
on, divided by their number. Table II's weights are in analysis/metrics/weights.py.
"""

from collections.abc import Iterator

from roamcast.analysis.metrics.weights import WEIGHTS
from roamcast.experiments.studies.engine import Result


def parts(result: Result) -> Iterator[tuple[str, float, float]]:
    """(message type, messages, normalized cost) of all overhead of the run, misrouted events last."""
    for name, sent in result["sent"].items():
        each, pattern = WEIGHTS[name]
        yield name, sent["messages"], each * sent["messages"] + pattern * sent["patterns"]
    lost = misrouted(result)
    if lost:
        yield "EVENT", lost, WEIGHTS["EVENT"].per_message * lost


def normalized(result: Result) -> float:
    """Return the normalized cost of the whole run."""
    return sum(row[2] for row in parts(result))


def per_reconfiguration(result: Result) -> float:
    """Return the normalized cost of one reconfiguration, which is the paper's main quantity."""
    return normalized(result) / int(result["reconfigurations"])


def misrouted(result: Result) -> int:
    """Event messages that led to no dispatcher that wanted the event, from the first reconfiguration on."""
    return int(sum(result["misrouted"][_bin(result, "first") :]))


def involved(result: Result) -> float:
    """Mean share of the dispatchers that a reconfiguration involves, section V-C.5."""
    found = result["involved"]
    return float(sum(found) / len(found) / result["parameters"]["dispatchers"]) if found else 0.0


def good(result: Result) -> int:
    """Event messages of the whole run that were not misrouted (figure 24)."""
    return int(sum(result["events"]) - sum(result["misrouted"]))


def traffic(result: Result) -> int:
    """All messages from the first reconfiguration to the last (figure 26)."""
    return int(sum(result["messages"][_bin(result, "first") : _bin(result, "last")]))


def _bin(result: Result, key: str) -> int:
    return round(float(result["parameters"][key] / result["bin"]))
