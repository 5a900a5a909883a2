"""The facts that follow from the table `disruptions`."""

import math

import pandas as pd

from roamcast.analysis.definitions.facts import Outages
from roamcast.analysis.metrics.survival import survival, survival_quantile

PROMPT = 2.0  # s; the target time for a repair


def outage_facts(disruptions: pd.DataFrame) -> Outages:
    """Summarize the splits of the tree among these rows of `disruptions.table.build_table`."""
    counted = disruptions.dropna(subset="outage_seconds").sort_values("outage_seconds")
    seconds = counted["outage_seconds"].to_numpy(float)
    reunited = counted["reunited"].to_numpy(bool)
    surviving = survival(seconds, reunited)

    # The estimate is undefined beyond the longest observation, unless it has reached zero.
    prompt = math.nan
    if len(counted) and (seconds[-1] >= PROMPT or surviving[-1] == 0):
        prompt = 1 - float(surviving[seconds <= PROMPT].min(initial=1.0))

    detection = counted["noticed"] - counted["broke"]
    links = disruptions[disruptions["kind"] == "link"]
    returned = links["outcome"] == "contact"
    lacked_path = links["no_path_seconds"] > 0
    return Outages(
        counted=len(counted),
        departures=int((counted["kind"] == "host").sum()),
        median=survival_quantile(seconds, surviving, 0.5),
        p95=survival_quantile(seconds, surviving, 0.95),
        worst=float(max(seconds, default=math.nan)),
        prompt=prompt,
        noticed=float(detection.dropna().median()),
        censored=int((~reunited).sum()),
        no_path=int((lacked_path & ~returned).sum()),
        returned=int(returned.sum()),
    )
