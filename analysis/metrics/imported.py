"""The metrics that an imported run has. Its records come from another system, which shows only what its hosts did."""

import math
from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase

from roamcast.analysis.definitions.registry import BUILTIN_METRICS

# The patterns of those metrics, each with what the experiment's files must tell besides.
NEEDS = {
    "latency_* jitter clock_error deliveries delivered_late": (),
    "goodput": ("payloads",),
    "twice": ("repeats",),
    "unsubscribed": ("unwanted",),
    "expected* delivered ratio ratio_all lost_late lost_unknown budget_*_unknown": ("subscribers",),
    "bound *_to_bound beyond_bound interruption* avoidable_losses": ("subscribers", "links"),
    "budget_*_unavoidable budget_*_out_of_range budget_*_carrying": ("subscribers", "links"),
    "lost_partitioned lost_weak_link lost_no_end_to_end_path": ("subscribers", "links"),
    "disruptions disruption_worst*": ("subscribers", "links"),
    "host_churn availability": ("uptime",),
    "link_churn": ("links",),
    "node_down return* budget_*_subscriber_down": ("subscribers", "uptime"),
}


def only_measured(metrics: Mapping[str, float], unmeasured: Collection[str]) -> dict[str, float]:
    """Return the metrics with NaN for each built-in one that the files do not give. `unmeasured` is what they lack."""
    met = [patterns for patterns, needs in NEEDS.items() if set(needs).isdisjoint(unmeasured)]
    measured = " ".join(met).split()
    keys = [metric.key for metric in BUILTIN_METRICS]
    return {**metrics, **{key: math.nan for key in keys if not any(fnmatchcase(key, one) for one in measured)}}
