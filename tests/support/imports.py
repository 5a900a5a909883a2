"""Importing experiments in this process, and exporting our own runs as the tables of an experiment."""

import math

import pandas as pd

from roamcast import api
from roamcast.analysis.network.intervals import build_intervals, with_early_requests
from roamcast.analysis.pipeline.driver import analyse_run


def imported(folder, scenario=None, values=None, *, out="run", report=False, **options):
    """Import and analyse without Spark. An option that has a line break is the text of its table."""
    for name, value in options.items():
        if isinstance(value, str) and "\n" in value:
            options[name] = folder / f"{name}.csv"
            options[name].write_text(value)
    return analyse_run(api.record_import(scenario, options, values or {}, folder / out), report=report)


def measured(result):
    """Return the keys of the metrics that have a value."""
    return {key for key, value in result.numbers.items() if not math.isnan(value)}


def warnings(result):
    return [item.message for item in result.diagnostics if item.level == "warning"]


def export(result, folder):
    """Write an analysed run as five tables, and return their paths by the option that takes each."""
    run = result.run
    tables = {
        "publications": _publications(result.tables),
        "receptions": result.tables.read("delivered", ["t", "node", "event", "client"]).to_pandas(),
        "subscriptions": _subscriptions(result),
        "uptime": _states(result.tables.read("uptime").to_pandas(), run.hosts),
        "contacts": _links(result.tables.read("radio_links").to_pandas()),
    }
    paths = {name: folder / f"{name}.csv" for name in tables}
    for name, table in tables.items():
        table.to_csv(paths[name], index=False)
    return paths


def _publications(tables):
    rows = []
    for record in tables.read("published").to_pylist():
        row = {"time": record["t"], "host": record["node"], "id": record["event"], "bytes": record["bytes"]}
        for attribute in record["attributes"]:
            row[attribute["name"]] = next(value for value in attribute["value"].values() if value is not None)
        rows.append(row)
    return pd.DataFrame(rows)


def _subscriptions(result):
    records = result.ingest.tables
    spans = with_early_requests(build_intervals(records, result.run.ended), records, result.run.scenario["workload"])
    filters = dict(zip(records["subscribed"]["hash"], records["subscribed"]["filter"]))
    return spans.requested.assign(filter=spans.requested["hash"].map(filters)).drop(columns="hash")


def _states(uptime, hosts):
    late = set(hosts) - set(uptime.loc[uptime["up"] == 0, "node"])
    rows = [(0.0, host, "down") for host in sorted(late)]
    rows += [(row.up, row.node, "up") for row in uptime.itertuples()]
    ended = uptime.dropna(subset="cause")
    rows += [(row.down, row.node, {"crash": "crash", "stop": "shutdown"}[row.cause]) for row in ended.itertuples()]
    return pd.DataFrame(sorted(rows), columns=["time", "host", "state"])


def _links(links):
    links = links[links["up"] < links["down"]].assign(ratio=1)
    names = {"tail": "sender", "head": "receiver", "up": "start", "down": "end"}
    return links.drop(columns="in_window").rename(columns=names)
