"""The metrics that a run cannot measure. Their formulas would give 0, which a reader would take for a result."""

import math
from collections.abc import Mapping
from fnmatch import fnmatchcase

from roamcast.analysis.definitions.reasons import REASONS
from roamcast.analysis.io.run import MeasurementConfig

_NEED_A_TREE = (
    *("repairs", "merges", "elections", "links_*", "outage_*", "tables_repaired", "ordering_abandoned", "duplicates"),
    *("normalized_cost", "reconciliation_*", "messages_reconcile", "bytes_reconcile"),
)
_NEED_RADIO_LINKS = ("beyond_bound", "lost_partitioned", "lost_weak_link", "lost_no_end_to_end_path")
_NEED_NODES = ("hops_mean", "path_stretch", "recovered_in_time", "gap_notices", "message_fragments")
_SEEN_WITHOUT_NODES = {"partitioned", "weak_link", "no_end_to_end_path", "late", "unknown"}  # the reasons of losses


def without_unmeasured(metrics: Mapping[str, float], config: MeasurementConfig, has_nodes: bool) -> dict[str, float]:
    """Return the metrics with NaN for those that need what the run lacks. A middleware runs without our nodes."""
    patterns: list[str] = []
    if config.treeless or math.isclose(metrics.get("broadcast_share", 0), 1):
        patterns += _NEED_A_TREE
    if not config.radio_known:
        patterns += _NEED_RADIO_LINKS
    if not has_nodes:
        patterns += _NEED_NODES
        unseen = [f"lost_{reason}" for reason in REASONS.keys() - _SEEN_WITHOUT_NODES]
        patterns += [key for key in unseen if not metrics[key]]  # A publisher that went down is seen all the same.
    unmeasured = [key for key in metrics if any(fnmatchcase(key, pattern) for pattern in patterns)]
    return {**metrics, **dict.fromkeys(unmeasured, math.nan)}
