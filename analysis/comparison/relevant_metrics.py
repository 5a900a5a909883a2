"""The metrics that a comparison shows by default: a few main ones, and those that its keys are about."""

from roamcast.analysis.comparison.groups import RunGroup, Runs, factors

# The list is short, because each further test weakens the others through Holm's correction.
MAIN_METRICS = (
    "ratio",
    "bound",
    "interruption_time",
    "latency_mean",
    "latency_p95",
    "airtime_per_delivery",
    "routing_load",
    "bytes_per_delivery",
)
# The short table of results has these, where they were tested.
BRIEF_METRICS = ("ratio", "ratio_all", "interruption_time", "latency_mean", "airtime_per_delivery")
# These metrics matter whenever hosts go down.
CHURN_METRICS = ("ratio_all", "latency_all_p95", "availability")
# A comparison gets these metrics if its settings differ in a key that begins with one of these prefixes.
METRICS_BY_PREFIX = {
    ("node.reconcile", "node.preset"): ("reconciled_median", "reconciliation_bytes", "misrouted_share"),
    ("node.tree", "node.hello_"): ("outage_median",),
    ("node.recovery", "node.backfill", "node.gossip", "node.carry"): ("recovered_in_time", "recovery_share"),
    ("node.handoff", "node.roam_", "workload.roam"): ("roam_away", "roam_first"),
    ("node.order",): ("misordered",),
    ("workload.flows", "workload.payload", "workload.publish"): ("goodput", "busy_share"),
    ("hosts.battery",): ("network_lifetime",),
}


def following_keys(runs: Runs) -> list[str]:
    """Return the keys of the metrics that show the effect of the keys in which the runs differ."""
    metrics: list[str] = []
    for key in factors(runs):
        for prefixes, related in METRICS_BY_PREFIX.items():
            if key.startswith(prefixes):
                metrics += related
    everything = RunGroup("", runs)
    if any(everything.values("host_churn").values()):
        metrics += CHURN_METRICS
    return [metric for metric in dict.fromkeys(metrics) if any(everything.values(metric).values())]
