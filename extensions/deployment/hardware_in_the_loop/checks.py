"""Finds the faults of a real device and of its link in the device's records."""

import json
from collections import Counter
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.extensions.deployment import logs
from roamcast.node import wire

# The node has fallen back for good if it copies at least this many unicasts to broadcasts per acknowledgement. Without
# any unicasts, the share is one half or more, because each message is first tried without a copy.
FALLBACK_SHARE = 0.4
# The node must copy unicasts in this many of its traffic records, because a neighbor's departure also causes a few.
MIN_FALLBACK_RECORDS = 6
# The link has failed if this many datagrams or frames were sent, and none of them arrived.
MIN_LOST = 5
# Frames may wait this many seconds in the emulated medium, or in the traffic counters.
MAX_DELAY = 2.0
_ACKNOWLEDGEMENTS = (wire.Ack.name, wire.RelayAck.name)


class Traffic(NamedTuple):
    """The counts of one traffic record, which ends at the run time `t` (s)."""

    t: float
    sent: int  # datagrams
    received: int  # datagrams
    copies: int  # unicasts that were also broadcast (node/core/link/fallback.py)
    acknowledgements: int  # sent and received


class Activity(NamedTuple):
    """The summary of a device's records."""

    traffic: list[Traffic]
    published: int
    delivered: int  # events of other hosts
    last_record: float  # s


def read(path: Path) -> Activity:
    """Summarize a device's log in a run directory."""
    traffic = []
    counts: Counter[str] = Counter()
    last_record = 0.0
    with path.open(encoding="utf-8") as lines:
        for record in map(json.loads, lines):
            kind = record["kind"]
            last_record = record["t"]
            if kind == "traffic":
                traffic.append(_traffic(record))
            elif kind != "delivered" or logs.publisher(record["event"])[0] != record["node"]:
                counts[kind] += 1
    return Activity(traffic, counts["published"], counts["delivered"], last_record)


def _traffic(record: logs.Record) -> Traffic:
    copies = sum(row["messages"] for row in record["sent"] if row["type"] == wire.Addressed.name)
    rows = [*record["sent"], *record["received"]]
    acknowledgements = sum(row["messages"] for row in rows if row["type"] in _ACKNOWLEDGEMENTS)
    return Traffic(record["t"], record["datagrams_sent"], record["datagrams_received"], copies, acknowledgements)


def link_fault(traffic: list[Traffic], port: dict[str, Any]) -> str | None:
    """Return a message if the link carried nothing in one direction. `port` is the manifest's entry of the port."""
    interface = port["interface"]
    if port["frames_to_device"] >= MIN_LOST and not any(record.received for record in traffic):
        return (
            f"its node received none of the {port['frames_to_device']} frames from {interface}; let UDP port "
            f"{wire.PORT} through its firewall"
        )
    last_heard = port["last_heard"] or 0.0
    if sum(record.sent for record in traffic if record.t > last_heard + MAX_DELAY) >= MIN_LOST:
        return f"its frames stopped arriving at {interface} after {last_heard:.1f} s; check the link between the two"
    return None


def fallback_start(traffic: list[Traffic]) -> float | None:
    """Return the run time (s) from which the node kept sending its unicasts as broadcasts until the end, if any."""
    start = None
    copies = 0
    acknowledgements = 0
    records_with_copies = 0
    for record in reversed(traffic):
        copies += record.copies
        acknowledgements += record.acknowledgements
        records_with_copies += record.copies > 0
        if copies < FALLBACK_SHARE * acknowledgements:
            if acknowledgements >= 2 * MIN_FALLBACK_RECORDS:  # unicasts worked at this time
                break
        elif record.copies and records_with_copies >= MIN_FALLBACK_RECORDS:
            start = record.t
    return start
