"""The warning about hosts that miss events because no neighbor hears them."""

from collections.abc import Iterable, Iterator, Mapping

import pandas as pd
import pyarrow as pa

from roamcast.analysis.definitions.messages import enumerate_briefly, list_hosts
from roamcast.diagnostics import Diagnostic

COLUMNS = ["node", "published", "in_time", "bound"]  # of the outcomes


def check_unheard_hosts(
    unheard: pd.DataFrame, outcomes: Iterable[pa.Table], names: Mapping[int, str]
) -> Iterator[Diagnostic]:
    """Yield a warning if hosts missed events that were published while a record `unheard` applied to them.

    `outcomes` has the COLUMNS in batches, and is read only if there are such records.
    """
    if not len(unheard):
        return
    missing: set[int] = set()
    for batch in outcomes:
        pairs = batch.select(COLUMNS).to_pandas()
        lost = pairs[~pairs["in_time"] & pairs["bound"].notna()].merge(unheard, on="node")
        missing.update(lost["node"][lost["published"].between(lost["t"] - lost["seconds"], lost["t"])])
    if hosts := enumerate_briefly(
        f"{list_hosts([host], names)} (hears {list_hosts(rows['neighbor'], names)})"
        for host, rows in unheard[unheard["node"].isin(missing)].groupby("node")
    ):
        message = f"{hosts} missed events, because no neighbor heard it and routing needs two-way links"
        hint = 'raise its range or power, or set node.strategy = "flood", which also uses one-way links'
        yield Diagnostic("one-way-links", "", message, hint)
