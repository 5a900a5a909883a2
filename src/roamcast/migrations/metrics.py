"""The metrics of earlier versions of the tables: other names, other definitions, and those that no longer exist."""

import re
from collections.abc import Mapping
from fnmatch import fnmatchcase
from functools import cache
from typing import NamedTuple


class Redefinition(NamedTuple):
    """Metrics that kept their keys, and changed their meaning between two released versions of the tables."""

    last: int  # the last version with the earlier meaning
    keys: tuple[str, ...]  # may have wildcards


class RetiredMetric(NamedTuple):
    section: str
    label: str
    form: str
    description: str


_PER_DELIVERY = ("deliveries", "routing_load", "*_per_delivery")
# In the order of versions. A new cause of loss takes its pairs from the others, so it redefines all `lost_*`.
REDEFINITIONS = (
    Redefinition(0, ("lost_*",)),
    Redefinition(10, ("availability", "airtime_share", "latency_withheld")),
    # Version 16 counts within the measured window, where earlier ones counted the whole run.
    Redefinition(
        13,
        (
            *_PER_DELIVERY,
            *("lost_*", "messages", "messages_*", "bytes", "bytes_*", "normalized_cost", "cost_per_loss"),
            *("misrouted_share", "duplicates", "*airtime_share", "energy", "energy_above_idle", "recovery_share"),
            *("recovered_events", "recovered_from_source", "recovered_rounds", "recovered_median", "recovered_p95"),
            *("suspensions", "links_*", "tables_repaired", "ordering_abandoned", "message_fragments"),
        ),
    ),
    # Backfill counts as recovery, and roaming clients do not relay in the physical bound.
    Redefinition(16, ("*_recovery", "*_events", "recovery_share", "bound", "*_to_bound", "beyond_bound")),
    # Only deliveries in time divide the costs, and a host's departure leaves outages.
    Redefinition(18, (*_PER_DELIVERY, "lost_*", "outage_*", "suspensions")),
    Redefinition(
        21,
        (
            *("lost_*", "outage_*", "roam_away", "broadcast_share", "node_down"),
            *("bytes_reconcile", "bytes_subscriptions", "messages_reconcile", "messages_subscriptions"),
        ),
    ),
    # Broken routes are disruptions, a dead relay has its own reason, and a roaming client's link is a hop.
    Redefinition(22, ("lost_*", "disruptions", "disruption_worst", "reconciliation_*", "hops_mean", "path_stretch")),
    # All costs are sums over `waits`, a host that starts out of range is in a partition, and a subscriber that begins
    # down counts.
    Redefinition(
        23,
        (
            *("budget_*", "avoidable_losses", "disruptions", "disruption_worst", "reconciled_median", "cleaned_median"),
            *("reconciliation_*", "*_reconcile", "expected_all", "ratio_all", "ratio_all_to_bound", "node_down"),
            *("latency_all_*", "goodput"),
        ),
    ),
)
RETIRED = {
    "dual_share": RetiredMetric(
        "Forwarding",
        "with and without the tree",
        "share",
        "share of the hosts' time at a border, or returning to the tree",
    ),
}
# Version 13 gave the causes of loss their present names.
LOSS_REASONS = {"apart": "no_end_to_end_path", "seeking": "tree_repair", "unmerged": "separate_trees"}
_RENAMED = {
    **{f"lost_{old}": f"lost_{new}" for old, new in LOSS_REASONS.items()},
    "outage_apart": "outage_disconnected",
    "order_given_up": "ordering_abandoned",
}
_EARLIER_KEY = re.compile(rf"(.+)_v({'|'.join(str(change.last) for change in REDEFINITIONS)})")


def rename[T](numbers: Mapping[str, T]) -> dict[str, T]:
    """Return the metrics of an earlier version under today's keys."""
    return {_RENAMED.get(key, key): value for key, value in numbers.items()}


@cache
def key_of_definition(key: str, version: int) -> str:
    """Return a key for the meaning that a metric had in a version, such as `bytes_v13`. Today's meaning has `key`."""
    if split_key(key):
        return key
    for change in REDEFINITIONS:
        if version <= change.last and any(fnmatchcase(key, pattern) for pattern in change.keys):
            return f"{key}_v{change.last}"
    return key


def split_key(key: str) -> tuple[str, int] | None:
    """Return the metric and the version that the key of an earlier meaning names, or None for any other key."""
    match = _EARLIER_KEY.fullmatch(key)
    return (match[1], int(match[2])) if match else None
