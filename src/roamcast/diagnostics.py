"""Warnings about scenarios and traces, as data.

A warning reports a consequence on which the user probably has to act. Malformed input raises an error instead, and
an applied default belongs in the summary of the input (CONTRIBUTING.md).
"""

from __future__ import annotations

from dataclasses import dataclass

TRACE_CODES: dict[str, str] = {
    "conflicting-positions": "Many records put a host in two places at once; only the first of each is used.",
    "disjoint-hosts": "No two hosts are recorded at the same time, so nobody can meet.",
    "distorted-distances": "Distances in the trace differ from distances on the ground.",
    "incomplete-trace": "The file breaks off, or has fewer hosts or less time than its header declares.",
    "missing-activity": "Hosts of an ns-2 file arrive or leave, but stay up because no activity file says when.",
    "no-timestamps": "A GPS track has no times, so it is replayed at walking speed.",
    "placeholder-position": "Hosts repeatedly visit one point far from all others, such as -9999, -9999.",
    "teleport": "A host moves faster than sound.",
    "trace-tail": "The run reaches the part of a generated trace in which hosts stop one by one.",
    "unfinished-legs": "Most `setdest` commands are replaced long before the host arrives.",
    "unplaced-hosts": "Hosts lack a starting position, so they start at 0, 0 or are left out.",
    "zero-speed": "A `setdest` of speed 0 stops the host instead of moving it.",
}

OBSTACLE_CODES: dict[str, str] = {
    "map-coverage": "The map of obstacles does not cover the area in which the hosts move.",
}

SCENARIO_CODES: dict[str, str] = {
    "unused-key": "A key has no effect with the scenario's other settings.",
    "misplaced-key": "A key below the heading of an event's table has become an attribute of the event.",
    "replaced-list": "A list of tables replaces the list of the base scenario instead of extending it.",
    "short-run": "The run is too short for any delivery to be expected.",
    "window-mismatch": "run.window does not fit the run's duration, warm-up and deadline.",
    "no-movement": "The run replays a part of the trace in which no host moves.",
    "mobility-model": "A parameter keeps the mobility model from behaving as the model is defined.",
    "isolated-hosts": "Hosts are never, or almost never, in range of another host.",
    "unusable-radio": "The radio loses or delays frames so much that almost nothing is delivered.",
    "unsupported-rate": "The world's 802.11 radios do not have the given bit rate.",
    "node-setting": "A value in [node] keeps a protocol from working.",
    "ineffective-fault": "A fault affects no running host or no existing link.",
    "unmeasured-healing": "The time to heal from a corruption cannot be measured.",
    "incomplete-workload": "The workload has publications but no subscriptions, or the reverse.",
    "unmatched-filter": "No event of the workload matches a subscription.",
    "unmeasured-events": "A source of events publishes nothing within the measured window.",
    "unmeasured-subscription": "Events match a subscription, but no delivery is expected there.",
    "simultaneous-events": "Several hosts publish at the same instant, which inflates the latency.",
    "oversized-event": "An event does not fit into a queue, cache or buffer of the node.",
    "overload": "The workload exceeds the channel's capacity or the rate limit of flooding.",
}

CODES = TRACE_CODES | OBSTACLE_CODES | SCENARIO_CODES


@dataclass(frozen=True)
class Diagnostic:
    """One warning.

    Attributes:
        code: A key of `CODES`, such as "unused-key".
        key: The scenario key or the file position that the warning is about, such as "radio.range" or "walk.csv:12".
        message: The finding and its consequence.
        hint: The change that would help, or "".
    """

    code: str
    key: str
    message: str
    hint: str = ""

    def __post_init__(self) -> None:
        if self.code not in CODES:
            raise ValueError(f"unknown warning code {self.code!r}")

    def __str__(self) -> str:
        return _format(vars(self))


def format_stored(entries: object) -> list[str]:
    """Return one line for each entry of a manifest's "warnings", whose codes may be those of another version."""
    return [_format(entry) for entry in entries if isinstance(entry, dict)] if isinstance(entries, list) else []


def _format(fields: dict[str, object]) -> str:
    hint = f"; {fields['hint']}" if fields.get("hint") else ""
    return f"{fields.get('key')}: {fields.get('message')}{hint} [{fields.get('code')}]"
