"""Warnings about incidents that nodes recorded: shared identities, attacks, limits, full queues and lost records."""

from collections.abc import Iterable, Iterator, Mapping

import pandas as pd
import pyarrow as pa

from roamcast.analysis.definitions.messages import enumerate_briefly, format_times, list_counts, list_hosts
from roamcast.diagnostics import Diagnostic
from roamcast.node.schema.record_values import FLOOD_RATE, LEFT_TREE, REJECTIONS
from roamcast.util.phrases import counted

# Normal suppression, which needs no action: after a crash, in a dense cell, and while many trees merge.
ROUTINE_LIMITS = ("relay_retries", "dense_cell_replies", "offers_to_parent", "event_store")
# These limits on filters cost airtime, but no events. The texts say what a host had, and what followed.
FILTER_LIMITS = {
    "announced_filters": (
        "more filters than mesh routing can announce",
        "wider filters stood in, and unwanted events took airtime",
    ),
    "durable_filters": (
        "more filters of durable subscribers than a publisher can keep",
        "subscribers had to send their filters again, which took airtime",
    ),
}
# A full channel needs no action if the run still delivers this share of the bound in time.
HARMLESS_RATIO = 0.995
# These are reasons of record_values.DROPPED.
_KEY_OR_VERSION_DROPS = ("authenticated", "unauthenticated", "key", "forged", "version", "encrypted", "unencrypted")

type Tables = Mapping[str, pd.DataFrame]
type Names = Mapping[int, str]
OUTCOME_COLUMNS = ["node", "published", "in_time", "bound"]


def check_incidents(counts: Tables, names: Names) -> Iterator[Diagnostic]:
    """Yield a warning for each kind of incident.

    Args:
        counts: By record kind, the parser's counts (`n`) per node and key fields. `dropped` has the dropped
            datagrams by reason, and `event_rejected` has a row per record.
        names: Host names by id.
    """
    for check in (_check_identities, _check_security, _check_limits, _check_queues, _check_network, _check_storage):
        yield from check(counts, names)


def _check_identities(counts: Tables, names: Names) -> Iterator[Diagnostic]:
    if len(conflicts := counts["identity_conflict"]):
        identities = []
        for host, rows in conflicts.groupby("peer"):
            boots = enumerate_briefly(sorted(set(rows["epochs"].explode())))
            met = f"met by {list_hosts(rows['node'], names)}, {format_times(rows['n'].sum())}"
            identities.append(f"{names.get(host, host)} (id {host}, boot epochs {boots}; {met})")
        message = f"two running nodes used one identity: {enumerate_briefly(identities)}"
        if any(len(set(epochs)) == 1 for epochs in conflicts["epochs"]):
            message += "; with one boot epoch, beacons that a full radio delayed can look the same"
        yield Diagnostic("duplicate-identity", "", message)


def _check_security(counts: Tables, names: Names) -> Iterator[Diagnostic]:
    drops = counts["dropped"].groupby("reason")["datagrams"].sum().to_dict() if len(counts["dropped"]) else {}
    if len(rows := counts["event_rejected"]):
        reasons = list_counts(rows.groupby("reason").size())
        message = f"{list_hosts(rows['node'], names)} dropped events without a valid signature: {reasons}"
        # These records are rate-limited, but the traffic records count every event.
        if (total := sum(drops.get(reason, 0) for reason in REJECTIONS)) > len(rows):
            message += f"; only {len(rows):,} of the {total:,} events have a record"
        yield Diagnostic("rejected-events", "", message, "unless they were forged, give all nodes the same roster")
    if unreadable := {reason: drops[reason] for reason in _KEY_OR_VERSION_DROPS if reason in drops}:
        message = f"nodes dropped datagrams because of their group key or protocol version: {list_counts(unreadable)}"
        hint = "unless strangers sent them, give all nodes the same keys and version"
        yield Diagnostic("rejected-datagrams", "", message, hint)


def _check_limits(counts: Tables, names: Names) -> Iterator[Diagnostic]:
    limits = counts["limit_reached"]
    if not len(limits):
        return
    others = limits[~limits["name"].isin([FLOOD_RATE, *FILTER_LIMITS, *ROUTINE_LIMITS])]
    if reached := enumerate_briefly(
        f"{name} (limit {limit}; {format_times(rows['n'].sum())} at {list_hosts(rows['node'], names)})"
        for (name, limit), rows in sorted(others.groupby(["name", "limit"]), key=lambda group: -group[1]["n"].sum())
    ):
        yield Diagnostic("limit-reached", "", f"nodes reached a limit: {reached}")
    for name, (excess, effect) in FILTER_LIMITS.items():
        if len(rows := limits[limits["name"] == name]):
            message = f"{list_hosts(rows['node'], names)} had {excess} ({name}), so {effect}"
            yield Diagnostic("limit-reached", "", message, "subscribe with fewer or more general filters")
    # This limit is named separately, because flooding is the baseline of comparisons.
    if len(rows := limits[limits["name"] == FLOOD_RATE]):
        message = (
            f"{list_hosts(rows['node'], names)} reached the rate at which a node repeats flooded events, "
            f"{rows['limit'].max()} a second, so the results are not those of unlimited flooding"
        )
        yield Diagnostic("limit-reached", "", message, "raise node.flood_rate")


def check_saturation(rows: pd.DataFrame, ratio_to_bound: float, names: Names) -> Iterator[Diagnostic]:
    """Yield a warning if nodes found their channel full, unless the run is known to have delivered nearly all it could.

    `rows` has the sums of the records `channel_saturated` per node.
    """
    if len(rows) and not ratio_to_bound >= HARMLESS_RATIO:
        fresh = rows["fresh"].sum() / (rows["fresh"].sum() + rows["recovery"].sum() or 1.0)
        seconds = rows.groupby("node")["seconds"].sum().max()
        message = (
            f"the channel was saturated around {list_hosts(rows['node'], names)}, for up to {seconds:,.0f} s; "
            f"fresh events and beacons took {100 * fresh:.0f} % of that airtime, and recovery {100 - 100 * fresh:.0f} %"
        )
        yield Diagnostic("saturated-channel", "", message, "publish fewer or smaller events, or use a faster radio")


def _check_queues(counts: Tables, names: Names) -> Iterator[Diagnostic]:
    if len(rows := counts["queue_overflow"]):
        types = list_counts(rows.groupby("message")["n"].sum())
        message = (
            f"full channel queues refused {rows['n'].sum()} messages at {list_hosts(rows['node'], names)}: {types}"
        )
        yield Diagnostic("congestion", "", message)
    if len(queueing := counts["queueing"]) and len(rows := queueing[queueing["dropped"] > 0]):
        hosts = list_hosts(rows["node"], names)
        message = f"overloaded links dropped {rows['dropped'].sum():,} waiting events at {hosts}"
        yield Diagnostic("congestion", "", message, "publish less, or raise node.queue_delay for bursts")
    if len(rows := counts["radio_overflow"]):
        hosts = list_hosts(rows["host"], names)
        message = f"full transmit queues of radios dropped {counted(rows['frames'].sum(), 'frame')} of {hosts}"
        yield Diagnostic("congestion", "", message)


def _check_network(counts: Tables, names: Names) -> Iterator[Diagnostic]:
    if len(rows := counts["settings_differ"]):
        keys = enumerate_briefly(
            "node.root or node.tree" if key == "root" else f"node.{key}" for key in sorted(set(rows["key"]))
        )
        message = (
            f"{list_hosts(rows['node'], names)} had neighbors with a different {keys}, so events may have been lost"
        )
        yield Diagnostic("settings-mismatch", "", message)
    if len(rows := counts["diameter_exceeded"]):
        message = (
            f"{list_hosts(rows['node'], names)} saw paths of up to {rows['hops'].max()} hops, more than node.diameter, "
            "so the stabilization time was not guaranteed"
        )
        yield Diagnostic("limit-reached", "", message, "raise node.diameter")
    if len(rows := counts["interface"]) and len(rows := rows[rows["state"] != "up"]):
        changes = enumerate_briefly(
            f"{state} {format_times(group['n'].sum())} at {list_hosts(group['node'], names)}"
            for state, group in rows.groupby("state")
        )
        yield Diagnostic("interface-changed", "", f"interfaces changed: {changes}")


def _check_storage(counts: Tables, names: Names) -> Iterator[Diagnostic]:
    if len(rows := counts["storage_failed"]):
        message = (
            f"publishing was unavailable at {list_hosts(rows['node'], names)}, because the event log could not be "
            f"written: {list_counts(rows.groupby('error')['n'].sum())}"
        )
        yield Diagnostic("storage-failed", "", message, "check the disk and its free space")
    if len(rows := counts["records_lost"]):
        message = (
            f"{rows['records'].sum():,} records could not be written at {list_hosts(rows['node'], names)}: the disk "
            "was full, or the limit `disk` was reached"
        )
        yield Diagnostic("dropped-records", "", message)
    if len(rows := counts["records_thinned"]):
        message = (
            f"{list_hosts(rows['node'], names)} removed {rows['records'].sum():,} low-priority records from before "
            f"{rows['t'].max():.0f} s to stay within `disk`: deliveries are kept, but the traffic, the repairs and the "
            "loss causes of that time are unreliable"
        )
        yield Diagnostic("dropped-records", "", message)
    if len(rows := counts["slow_sync"]):
        message = (
            f"the disk took up to {rows['seconds'].max():.1f} s to sync at {list_hosts(rows['node'], names)}: a power "
            "cut may have lost as much"
        )
        yield Diagnostic("slow-disk", "", message)


def check_tree_departure(changes: pd.DataFrame, names: Mapping[int, str]) -> Iterator[Diagnostic]:
    """Yield a note about the first node that left the tree, if any did. `changes` has the records `mode_changed`."""
    changes = changes[changes["mode"] == "broadcast"]
    if changes.empty:
        return
    # The clocks of field nodes can put a follower before the node that decided, whose records can also be missing.
    decisions = changes[changes["neighbor"].isna()]
    candidates = changes if decisions.empty else decisions
    first = candidates.sort_values(["t", "node"]).iloc[0]
    cause = LEFT_TREE.get(first["cause"], first["cause"])
    host = list_hosts([first["node"]], names)
    message = f"the network left the tree at {first['t']:,.0f} s, because {cause} (first at {host})"
    yield Diagnostic("left-tree", "", message, 'to study the tree, keep it with node.strategy = "subscription"')


def check_unheard_hosts(
    unheard: pd.DataFrame, outcomes: Iterable[pa.Table], names: Mapping[int, str]
) -> Iterator[Diagnostic]:
    """Yield a warning if hosts missed events that were published while a record `unheard` applied to them.

    `outcomes` has the OUTCOME_COLUMNS in batches, and is read only if there are such records.
    """
    if not len(unheard):
        return
    missing: set[int] = set()
    for batch in outcomes:
        pairs = batch.select(OUTCOME_COLUMNS).to_pandas()
        lost = pairs[~pairs["in_time"] & pairs["bound"].notna()].merge(unheard, on="node")
        missing.update(lost["node"][lost["published"].between(lost["t"] - lost["seconds"], lost["t"])])
    if hosts := enumerate_briefly(
        f"{list_hosts([host], names)} (hears {list_hosts(rows['neighbor'], names)})"
        for host, rows in unheard[unheard["node"].isin(missing)].groupby("node")
    ):
        message = f"{hosts} missed events, because no neighbor heard it and routing needs two-way links"
        hint = 'raise its range or power, or set node.strategy = "flood", which also uses one-way links'
        yield Diagnostic("one-way-links", "", message, hint)
