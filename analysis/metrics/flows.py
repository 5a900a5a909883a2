"""Delay, jitter, goodput and path stretch: the end-to-end measures of RFC 2501, section 6.

A flow consists of the events from one host to one client. Jitter is the mean absolute delay variation (RFC 3393)
between a flow's consecutive deliveries, as in ns-3's FlowMonitor.
"""

from __future__ import annotations

import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.metrics.facts import Flows

_FLOW = ["source", "node", "client"]


def samples(outcomes: pa.Table) -> pa.Table:
    """Return the columns that `flow_facts` needs, for the remote deliveries in time."""
    columns = outcomes.select([*_FLOW, "published", "latency", "payload", "node_down", "hops", "distance", "recovered"])
    return columns.filter(pc.and_not(outcomes["in_time"], outcomes["local"]))


def flow_facts(deliveries: pa.Table, window: tuple[float, float], grace: float) -> Flows:
    """Measure the `samples` of a whole run, in any order.

    `window` is the measurement window (s). No delivery counts before the first subscriptions are `grace` s old.
    """
    start, end = window
    rows = deliveries.to_pandas(strings_to_categorical=True).sort_values(["published", "latency"])
    counted = rows[~rows["node_down"]]
    variations = counted.dropna(subset="latency").groupby(_FLOW, observed=True)["latency"].diff()
    # A recovered event has waited in a store, so the shortest path at its publication is no yardstick.
    direct = counted[~counted["recovered"]]
    return Flows(
        delay=float(counted["latency"].mean()),
        jitter=float(variations.abs().mean()),
        stretch=float((direct["hops"] / direct["distance"]).mean()),
        # With both edges of the window, a periodic source would exceed its own rate.
        payload=int(rows.loc[rows["published"] < end, "payload"].sum()),
        seconds=max(end - max(start, grace), 0.0),
    )
