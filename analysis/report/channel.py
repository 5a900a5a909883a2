"""Channel load and queueing over time, from the periodic records of the medium and of the nodes."""

import math

import numpy as np
import pandas as pd
import pyarrow as pa

from roamcast.analysis.io.warehouse import RunTables

MAX_BINS = 300
REPORT_INTERVAL = 1.0  # s between the medium's records


def channel_series(tables: RunTables, duration: float) -> tuple[pd.DataFrame, float]:
    """Return a frame indexed by the start of each bin (s), and the width of the bins (s).

    A column is absent if the run has no records for it. Field runs have only the nodes' columns.
        airtime: Seconds on the air per second, summed over all senders.
        load_mean, load_max: Seconds of frames that a host sent or sensed per second: the mean over hosts, and the
            busiest host in its busiest second. Overlapping frames add up.
        radio_wait_s, node_wait_s: The longest wait in a radio's transmit queue, and in a node's send queue.
        radio_drops, node_drops: The frames and the events that these queues dropped.
    """
    width = max(1, math.ceil(duration / REPORT_INTERVAL / MAX_BINS)) * REPORT_INTERVAL
    starts = np.arange(0.0, max(duration, width), width)
    series = pd.DataFrame(index=starts)

    def read(kind: str, *columns: str) -> pd.DataFrame:
        if not (batches := list(tables.batches(kind, ["t", *columns]))):
            return pd.DataFrame()
        rows = pa.concat_tables(batches).to_pandas()
        # A record describes the time before it. In real time, it is written slightly late.
        bins = ((rows["t"] - 0.1 * REPORT_INTERVAL) // width).clip(0, len(starts) - 1)
        return rows.assign(bin=bins * width)

    if len(traffic := read("radio_traffic", "airtime", "overflowed")):
        traffic["seconds"] = np.diff(traffic["t"], prepend=0.0)
        sums = traffic.groupby("bin").sum()
        series["airtime"] = sums["airtime"] / sums["seconds"]
        series["radio_drops"] = sums["overflowed"]
        if len(load := read("radio_load", "load_mean", "load_max", "wait_max")):
            # An idle second has no record of this kind, so the mean is taken over the traffic records.
            series["load_mean"] = load.groupby("bin")["load_mean"].sum() / traffic.groupby("bin").size()
            series[["load_max", "radio_wait_s"]] = load.groupby("bin")[["load_max", "wait_max"]].max()
    if len(queues := read("queueing", "max_delay", "dropped")):
        series[["node_wait_s", "node_drops"]] = queues.groupby("bin").agg({"max_delay": "max", "dropped": "sum"})
    return series.fillna(0.0), width
