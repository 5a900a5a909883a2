"""The table `hosts`: the name and the group of each host."""

import pyarrow as pa

from roamcast.analysis.io.run import Run
from roamcast.analysis.io.schema import arrow_schema


def host_table(run: Run) -> pa.Table:
    """Return a row for each host of the run, also for those without records."""
    groups = run.scenario.get("groups", {})
    group_of = {host: name for name, group in groups.items() for host in group["hosts"]}
    roaming = set(run.roaming)
    rows = [
        {"node": host, "host_name": name, "host_group": group_of.get(host), "roaming": host in roaming}
        for host, name in run.hosts.items()
    ]
    return pa.Table.from_pylist(rows, arrow_schema("hosts"))
