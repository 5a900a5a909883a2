"""Reads the traces of events from the tables of an analysed run."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence, Set
from operator import itemgetter
from typing import Any, NamedTuple

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.io.run import Run
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.network import medium
from roamcast.analysis.network.forest import other_end
from roamcast.analysis.network.transmission import Action, Transmission
from roamcast.analysis.tracing import node_records
from roamcast.analysis.tracing.node_records import Records

COLUMNS = {
    "t": "float64",
    "transmission": "Int64",
    "sender": "Int64",
    "host": "Int64",
    "outcome": "string",
    "interferer": "Int64",
    "broadcast": "boolean",
    "attempt": "Int64",
    "message": "string",
    "detail": "string",
}
_ACTION_FIELDS = {
    "published": ["t", "node", "client"],
    "event_dropped": ["t", "node", "link", "reason"],
    "radio_dropped": ["t", "host", "reason"],
    "buffer_dropped": ["t", "node", "device", "reason"],
    "publication_dropped": ["t", "node", "reason"],
    "event_rejected": ["t", "node", "reason"],
    "event_evicted": ["t", "node"],
    "event_withheld": ["t", "node"],
    "delivery_withheld": ["t", "node", "client", "precedes"],
} | {kind: node_records.FIELDS[kind] for kind in ("delivered", "undelivered", "forwarded", "event_sent")}
# By the reason in `event_dropped` and in `radio_dropped`.
_LINK_DROPS = {
    "congestion": "it had waited too long in the queue for host {}",
    "overflow": "the queue for host {} was full",
    "link_lost": "the link to host {} closed before an acknowledgement",
    "hops": "it came from host {} with too many hops",
}
_RADIO_DROPS = {
    "overflow": "the radio's queue was full",
    "host_down": "the host went down with it in the radio's queue",
}


class Trace(NamedTuple):
    """The history of one event. Both lists are in order of time (s)."""

    event: str
    source: int
    published: float
    transmissions: list[Transmission]
    actions: list[Action]
    basis: str  # where the transmissions come from: "medium", "captures" or "node records"

    def to_frame(self) -> pd.DataFrame:
        """Return the COLUMNS, with a row for each action, and for each receiver of each transmission."""
        rows = [action._asdict() for action in self.actions]
        for number, sent in enumerate(self.transmissions, 1):
            shared = {"t": sent.start, "transmission": number, "sender": sent.sender, "message": sent.message}
            shared["attempt"] = sent.attempt
            if self.basis == "medium" or sent.recipients is None or sent.attempt is not None:
                shared["broadcast"] = sent.attempt is None
            receptions = []
            for outcome, hosts in sent.in_order():
                for host in sorted(hosts):
                    receptions.append({"host": host, "outcome": outcome, "interferer": sent.interferers.get(host)})
            rows += [shared | reception for reception in receptions or [{}]]
        frame = pd.DataFrame(rows, columns=list(COLUMNS)).astype(COLUMNS)
        return frame.sort_values("t", kind="stable", ignore_index=True)


def read_trace(tables: RunTables, event: str, run: Run | None = None) -> Trace | None:
    """Return the trace of an event, or None if its publication was not recorded. Raises OSError.

    With `run`, its captures are searched too, unless its world has recorded the transmissions.
    """
    captured = []
    if run is not None and run.world != "field" and not run.middleware and not tables.sources(medium.KIND):
        from roamcast.analysis.tracing.captures import captured_transmissions  # slow to import

        captured = captured_transmissions(run, event)
    return read_traces(tables, [event], {event: captured} if captured else {}).get(event)


def read_traces(
    tables: RunTables, events: Sequence[str], captured: Mapping[str, list[Transmission]] = {}
) -> dict[str, Trace]:
    """Return the traces of the published events among `events`. `captured` replaces their hops. Raises OSError."""
    has_medium = bool(tables.sources(medium.KIND))
    fields = _ACTION_FIELDS | ({} if has_medium else node_records.FIELDS)
    records: dict[str, defaultdict[str, list[tuple[Any, ...]]]] = {event: defaultdict(list) for event in events}
    for kind, columns in fields.items():
        for event, row in read_records(tables, kind, columns, events):
            records[event][kind].append(row)
    recorded = defaultdict(list)
    for batch in _batches(tables, medium.KIND, medium.FIELDS, events):
        for event, transmission in medium.transmissions(batch):
            recorded[event].append(transmission)
    fragmented = [event for event, sent in recorded.items() if sent[0].is_fragment]
    for event, row in read_records(tables, "event_received", node_records.FIELDS["event_received"], fragmented):
        records[event]["event_received"].append(row)
    uptime = defaultdict(list)
    for row in tables.read("uptime").to_pylist():
        uptime[row["node"]].append((row["up"], row["down"]))
    traces = {}
    for event, own in records.items():
        if not own["published"]:
            continue
        if has_medium:
            basis, transmissions = "medium", recorded[event]
        elif event in captured:
            basis, transmissions = "captures", captured[event]
        else:
            basis, transmissions = "node records", node_records.infer_transmissions(own)
        traces[event] = _build(event, own, transmissions, basis, uptime)
    return traces


def read_records(
    tables: RunTables, kind: str, columns: Sequence[str], events: Sequence[str]
) -> Iterator[tuple[str, tuple[Any, ...]]]:
    """Yield the event's id and the `columns` of each row of a table that is about one of the events."""
    for rows in _batches(tables, kind, columns, events):
        values = zip(*(rows[column].to_pylist() for column in columns), strict=True)
        yield from zip(rows["event"].to_pylist(), values, strict=True)


def _batches(tables: RunTables, kind: str, columns: Sequence[str], events: Sequence[str]) -> Iterator[pa.Table]:
    if not events:
        return
    wanted = pa.array(events, pa.string())
    for batch in tables.batches(kind, ["event", *columns]):
        yield batch.filter(pc.is_in(batch["event"], wanted))


def _build(
    event: str,
    records: Records,
    transmissions: list[Transmission],
    basis: str,
    uptime: Mapping[int, list[tuple[float, float]]],
) -> Trace:
    published, source, _ = min(records["published"])
    transmissions.sort(key=itemgetter(0))
    holders = {source: published}  # with the time of their first copy
    for sent in transmissions:
        _classify_receptions(sent, holders)
        if "out_of_range" in sent.receivers:
            for host in sent.receivers.pop("out_of_range"):
                is_up = any(up <= sent.start < down for up, down in uptime[host])
                sent.receivers.setdefault("out_of_range" if is_up else "down", []).append(host)
    for t, host, _ in (*records["event_received"], *records["delivered"]):  # these also cover reassembled fragments
        holders.setdefault(host, t)
    actions = list(_recorded_actions(records))
    dropped_at = {action.host for action in actions if action.outcome == "dropped"}
    if basis == "medium":
        actions += (action for action in _unsent_copies(records, transmissions) if action.host not in dropped_at)
    active = dropped_at.union(row[1] for kind in ("forwarded", "event_sent") for row in records[kind])
    active.update(sent.sender for sent in transmissions)
    for sent in transmissions:
        if sent.is_fragment:
            _mark_partial_receptions(sent, active.union(holders))
    actions += (Action(t, host, "not_forwarded") for host, t in holders.items() if host not in active)
    actions.sort(key=itemgetter(0))
    return Trace(event, source, published, transmissions, actions, basis)


def _classify_receptions(sent: Transmission, holders: dict[int, float]) -> None:
    """Divide the hosts that received a frame into those of a first copy, a duplicate and an overheard one."""
    receivers = sent.receivers
    recipients = sent.recipients
    for host in receivers.pop("received", ()):
        if recipients is not None and host not in recipients:
            outcome = "overheard"
        elif host in holders:
            outcome = "duplicate"
        else:
            outcome = "received"
            if not sent.is_fragment:
                holders[host] = sent.end
        receivers.setdefault(outcome, []).append(host)


def _mark_partial_receptions(sent: Transmission, holders: Set[int]) -> None:
    """Set apart the hosts that received a fragment, and that are not among the `holders` of the whole event."""
    for host in sent.receivers.pop("received", ()):
        sent.receivers.setdefault("received" if host in holders else "partly_received", []).append(host)


def _recorded_actions(records: Records) -> Iterator[Action]:
    for kind in ("published", "delivered"):
        for t, host, client in records[kind]:
            yield Action(t, host, kind, client)
    for t, host, link, reason in records["event_dropped"]:
        yield Action(t, host, "dropped", _LINK_DROPS.get(reason, "").format(other_end(link, host)))
    for t, host, reason in records["radio_dropped"]:
        yield Action(t, host, "dropped", _RADIO_DROPS.get(reason))
    for t, host, roaming_client, reason in records["buffer_dropped"]:
        yield Action(t, host, "dropped", f"from the buffer for host {roaming_client} ({reason})")
    for t, host, reason in records["publication_dropped"]:
        yield Action(t, host, "dropped", f"before a broker had it ({reason})")
    for t, host, reason in records["event_rejected"]:
        yield Action(t, host, "dropped", f"no valid signature ({reason})")
    for t, host in records["event_evicted"]:
        yield Action(t, host, "dropped", "the event store was full")
    for t, host in records["event_withheld"]:
        yield Action(t, host, "dropped", "the host is selfish")
    for t, host, client in records["undelivered"]:
        yield Action(t, host, "dropped", f"the queue of the client {client} was full")
    for t, host, client, precedes in records["delivery_withheld"]:
        yield Action(t, host, "dropped", f"withheld from the client {client}, as older than the {precedes}")


def _unsent_copies(records: Records, transmissions: list[Transmission]) -> Iterator[Action]:
    """Yield the copies that a node has queued, and that have not reached the air."""
    senders = {sent.sender for sent in transmissions}
    for t, host, _, _ in records["forwarded"]:
        if host not in senders:
            yield Action(t, host, "not_sent")
    hops = {(sent.sender, host) for sent in transmissions for host in sent.recipients or ()}
    for t, host, recipient in records["event_sent"]:
        if recipient is None and host not in senders:
            yield Action(t, host, "not_sent")
        elif recipient is not None and (host, recipient) not in hops:
            yield Action(t, host, "not_sent", f"for host {recipient}")
