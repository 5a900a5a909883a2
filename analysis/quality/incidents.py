"""Warnings about incidents in a run's records, and counts of normal protocol events.

Incidents are shared identities, signs of an attack, limits that were reached, full queues and lost records.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

import pandas as pd

from roamcast.analysis.metrics.facts import Protocol
from roamcast.analysis.metrics.overhead import FRAGMENT
from roamcast.node.schema.record_values import FLOOD_RATE, REJECTIONS

SHOWN = 5  # names in a line
# Normal suppression, which needs no action: after a crash, in a dense cell, and while many trees merge.
ROUTINE_LIMITS = ("relay_retries", "dense_cell_replies", "offers_to_parent")
UNREADABLE = ("authenticated", "unauthenticated", "key", "forged", "version")  # of record_values.DROPPED


def incidents(counted: dict[str, pd.DataFrame], hosts: dict[int, str]) -> list[str]:
    """A note for each kind that was met. `counted`: how often, by node and what portion.COUNTED says, and all records
    of `event_rejected`; `hosts`: their names."""
    limits = _all_limits(counted)
    counted = counted | {"limit_reached": limits}
    told = [tell(counted[kind], hosts) for kind, tell in _TELL.items() if len(counted[kind])]
    told += _flood_rate(limits, hosts), _rejected_unrecorded(counted), _unreadable(counted["dropped"])
    return [note for note in told if note is not None]


def protocol_facts(counts: Mapping[str, int], sent: pd.DataFrame) -> Protocol:
    """Count normal protocol events. `counts` has the records by kind, and `sent` is from `overhead.by_type`."""
    return Protocol(
        links_abandoned=counts.get("link_abandoned", 0),
        tables_repaired=counts.get("table_healed", 0),
        order_given_up=counts.get("order_given_up", 0),
        fragments=int(sent.loc[sent["type"] == FRAGMENT, "messages"].sum()),
    )


def _identities(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    told = [
        f"{_name(other, hosts)} (id {other}, boot epochs "
        f"{_some(sorted({epoch for met in rows['epochs'] for epoch in met}))}; met by "
        f"{_names(rows['node'], hosts)}, {_times(rows['n'].sum())})"
        for other, rows in table.groupby("other")
    ]
    alike = any(len(set(epochs)) == 1 for epochs in table["epochs"])
    doubt = "; with one boot epoch, beacons that a full radio delayed can look the same" if alike else ""
    return f"two running nodes used one identity: {_some(told)}{doubt}"


def _forged(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    return (
        f"{_names(table['node'], hosts)} gave up a link {_times(table['n'].sum())} because of forged messages: "
        "events may have been lost on it without a record; use a group key"
    )


def _missing(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    return (
        f"{_names(table['node'], hosts)} kept missing unicasts of {_names(table['neighbor'], hosts)}, or got them "
        "late, while broadcasts arrived: the radio was overloaded or weak, or somebody diverted them by forged ARP or "
        "neighbor discovery; the nodes cannot tell which"
    )


def _rejected(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    told = [f"{reason} ({n})" for reason, n in table.groupby("reason").size().items()]
    return (
        f"{_names(table['node'], hosts)} dropped events without a valid signature: {_some(told)}; "
        "unless they were forged, give all nodes the same roster; the messages that brought them count as misrouted"
    )


def _rejected_unrecorded(counted: dict[str, pd.DataFrame]) -> str | None:
    """Nodes limit the rate of these records, but their reports on traffic count every event."""
    drops, recorded = counted["dropped"], len(counted["event_rejected"])
    total = int(drops[drops["reason"].isin(REJECTIONS)]["datagrams"].sum()) if len(drops) else 0
    if total <= recorded:
        return None
    return (
        f"only {recorded:,} of the {total:,} events that were dropped for their signatures have a record; the "
        "others count as rejected if their host had just rejected another from the same neighbor"
    )


def _unreadable(drops: pd.DataFrame) -> str | None:
    found = drops[drops["reason"].isin(UNREADABLE)] if len(drops) else drops
    if not len(found):
        return None
    told = [f"{reason} ({n:,})" for reason, n in found.groupby("reason")["datagrams"].sum().items()]
    return (
        f"nodes dropped datagrams because of their group key or protocol version: {_some(told)}; unless strangers "
        "sent them, some nodes could not reach each other: give all nodes the same keys and version"
    )


def _all_limits(counted: dict[str, pd.DataFrame]) -> pd.DataFrame:
    """Return the `limit_reached` rows together with the `refused` rows of older nodes."""
    current, old = counted["limit_reached"], counted["refused"]
    if not len(old):
        return current
    old = old.rename(columns={"what": "name"}).replace({"name": {"flooded events to repeat, a second": FLOOD_RATE}})
    return pd.concat([current, old]) if len(current) else old


def _flood_rate(limits: pd.DataFrame, hosts: dict[int, str]) -> str | None:
    """Flooding is the baseline of comparisons, so this limit has a line of its own."""
    found = limits[limits["name"] == FLOOD_RATE] if len(limits) else limits
    if not len(found):
        return None
    return (
        f"{_names(found['node'], hosts)} reached the rate at which a node repeats flooded events, "
        f"{found['limit'].max()} a second: events went no further, so delivery, latency and traffic are not "
        "those of unlimited flooding, and such losses count as `radio`; raise node.flood_rate"
    )


def _limits(table: pd.DataFrame, hosts: dict[int, str]) -> str | None:
    table = table[~table["name"].isin([FLOOD_RATE, *ROUTINE_LIMITS])]
    found = sorted(table.groupby(["name", "limit"]), key=lambda group: (-group[1]["n"].sum(), *group[0]))
    told = [
        f"{name} (limit {limit}; {_times(rows['n'].sum())} at {_names(rows['node'], hosts)})"
        for (name, limit), rows in found
    ]
    return f"nodes reached a limit: {_some(told)}" if told else None


def _queues(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    found = table.groupby("message")["n"].sum().sort_values(ascending=False, kind="stable")
    told = [f"{message} ({n})" for message, n in found.items()]
    return f"full channel queues refused {table['n'].sum()} messages at {_names(table['node'], hosts)}: {_some(told)}"


def _radios(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    return f"full transmit queues of radios dropped {table['frames'].sum()} frames of {_names(table['host'], hosts)}"


def _settings(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    keys = _some([f"node.{key}" + " or node.tree" * (key == "root") for key in sorted(set(table["setting"]))])
    return f"{_names(table['node'], hosts)} had neighbors with a different {keys}, so events may have been lost"


def _diameter(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    return (
        f"{_names(table['node'], hosts)} saw paths of up to {table['hops'].max()} hops, more than node.diameter, so "
        "the stabilization time was not guaranteed; raise node.diameter"
    )


def _interfaces(table: pd.DataFrame, hosts: dict[int, str]) -> str | None:
    told = [
        f"{state} {_times(rows['n'].sum())} at {_names(rows['node'], hosts)}"
        for state, rows in table[table["state"] != "up"].groupby("state")
    ]
    return f"interfaces changed: {_some(told)}" if told else None


def _unwritten(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    return (
        f"{table['records'].sum():,} records could not be written at {_names(table['node'], hosts)}, and are missing; "
        "the disk was full, or deliveries, past changes of the tree or samples for the clocks gave way to publications "
        "within `disk`"
    )


def _limited(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    told = [f"{kind} ({n:,})" for kind, n in table.groupby("what")["records"].sum().items()]
    return f"{_names(table['node'], hosts)} left out records that came too fast, as in an attack: {_some(told)}"


def _thinned(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    return (
        f"{_names(table['node'], hosts)} removed {table['records'].sum():,} cheap records from before "
        f"{table['t'].max():.0f} s to stay within `disk`: deliveries are kept, but the traffic is too low, and "
        "misrouted events, the normalized cost and the reasons for losses are unreliable; repairs, moves, exchanges "
        "and warnings of that time are missing"
    )


def _slow_disks(table: pd.DataFrame, hosts: dict[int, str]) -> str:
    return (
        f"the disk took up to {table['seconds'].max():.1f} s to sync at {_names(table['node'], hosts)}: "
        "a power cut may have lost as much"
    )


_TELL = {
    "identity_conflict": _identities,
    "acknowledgement_forged": _forged,
    "unicasts_missing": _missing,
    "event_rejected": _rejected,
    "limit_reached": _limits,
    "queue_overflow": _queues,
    "radio_overflow": _radios,
    "settings_differ": _settings,
    "diameter_exceeded": _diameter,
    "interface": _interfaces,
    "records_lost": _unwritten,
    "records_limited": _limited,
    "records_thinned": _thinned,
    "slow_sync": _slow_disks,
}


def _name(host: int, hosts: dict[int, str]) -> str:
    return hosts.get(host, str(host))


def _names(ids: Iterable[int], hosts: dict[int, str]) -> str:
    return "host" + ("s " if len(set(ids)) > 1 else " ") + _some([_name(int(i), hosts) for i in sorted(set(ids))])


def _some(told: Sequence[object]) -> str:
    return ", ".join(map(str, told[:SHOWN])) + (f" and {len(told) - SHOWN} more" if len(told) > SHOWN else "")


def _times(n: int) -> str:
    return "once" if n == 1 else f"{n:,} times"
