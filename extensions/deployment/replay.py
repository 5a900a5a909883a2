"""Writes a walk as a scenario for the simulator: its link table, outages, subscriptions and publications.

The simulator numbers its hosts from 0. They keep the order of the nodes' ids, which decides leader elections.
"""

import copy
import json
import tomllib
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from roamcast.extensions.deployment.history import History, by_node, union
from roamcast.extensions.deployment.logs import Record
from roamcast.mobility.io.tables.links import LINKS
from roamcast.node.filters.location.attributes import AREA, RADIUS
from roamcast.node.schema.record_values import RESUMING_CLIENT_PREFIX
from roamcast.node.types import NodeId
from roamcast.topologies.scenario import loader
from roamcast.topologies.scenario.keys import Tables

PUBLICATIONS = "publications.jsonl"
MIN_DOWNTIME = 1e-3  # s; clock errors can make two incarnations of a node overlap
LAST_SEND = 5e-3  # s that a host outlives its last record before a crash, which is often a publication that arrived


def write_inputs(folder: Path, settings: Tables, histories: Sequence[History], names: Mapping[NodeId, str]) -> Tables:
    """Write the publications, and return the scenario that replays them, with all defaults.

    `settings` has [run], [node], [hosts] with any tables by node id, and perhaps [radio] and `workload.roam`.
    `folder` holds the link table. Raises ScenarioError if the walk cannot be simulated.
    """
    tables = copy.deepcopy(settings)
    duration = settings["run"]["duration"]
    hosts = {node: host for host, node in enumerate(sorted(names))}
    incarnations = {hosts[node]: own for node, own in by_node(histories).items()}
    ignored = {"unmatched-filter", "unmeasured-subscription"}  # recorded subscriptions are facts, not typing errors
    tables["run"]["ignore_warnings"] = sorted(ignored.union(tables["run"].get("ignore_warnings") or ()))
    tables["hosts"] = {"names": [names[node] for node in hosts], "numbers": "ids"}
    own_tables = settings.get("hosts", {})
    for node, host in hosts.items():
        if str(node) in own_tables:
            tables["hosts"][str(host)] = own_tables[str(node)]

    tables["mobility"] = {"model": "none"}
    radio = tables.setdefault("radio", {})
    for rate in ("base_rate", "data_rate"):
        radio[rate] = tables["node"][rate]
    radio["links"] = LINKS
    tables["node"]["root"] = hosts.get(tables["node"]["root"], 0)
    tables["node"]["seeds"] = ""  # addresses in the real network

    tables["faults"] = []
    durable, plain = _count_subscribers(histories)
    roam = [hosts[node] for node in settings.get("workload", {}).get("roam", ())]
    tables["workload"] = {"kinds": 0, "subscribe": [], "catch_up": durable > plain, "roam": roam}
    for host, own in incarnations.items():
        tables["faults"] += _outages(host, own, duration)
        tables["workload"]["subscribe"] += _subscriptions(host, own)
    if _write_publications(folder / PUBLICATIONS, histories, names):
        tables["workload"]["log"] = PUBLICATIONS

    scenario = loader.build(tables, folder / "scenario.toml")
    resolved = tomllib.loads(scenario.to_toml(LINKS, PUBLICATIONS))
    resolved["run"]["world"] = settings["run"]["world"]
    return resolved


def _write_publications(path: Path, histories: Sequence[History], names: Mapping[NodeId, str]) -> bool:
    """Write the recorded publications in order of time. Return False, and write no file, if there are none."""
    published = [record for history in histories for record in history.records("published")]
    if not published:
        return False
    retained = {record["event"]: record for history in histories for record in history.records("retained")}
    with path.open("w", encoding="utf-8") as file:
        for record in sorted(published, key=lambda record: record["t"]):
            publication = _publication(record, names[record["node"]], retained.get(record["event"]))
            print(json.dumps(publication), file=file)
    return True


def check(histories: Sequence[History]) -> Iterator[str]:
    """Report the subscriptions and publications that the replay treats differently from the walk."""
    durable, plain = _count_subscribers(histories)
    if durable and plain:
        yield (
            f"{durable} of {durable + plain} hosts subscribed durably, but in a replay all do or none does; "
            "set workload.catch_up to true or false to choose"
        )
    count = 0
    for history in histories:
        for record in history.records("published"):
            names = {attribute["name"] for attribute in record["attributes"]}
            if AREA in names or RADIUS in names:
                count += 1
    if count:
        yield f"{count:,} events were sent to an area; they reach nobody in a replay, whose hosts have no positions"


def _end(history: History) -> float:
    """Return when (s) an incarnation ends in the replay."""
    return history.end if history.records("node_stopped") else round(history.end + LAST_SEND, 6)


def _outages(host: int, incarnations: Sequence[History], duration: float) -> Iterator[Tables]:
    """Yield the [[faults]] that start and stop a host."""
    earliest = 0.0
    for history in incarnations:
        ending = "stop" if history.records("node_stopped") else "crash"
        for action, t in (("start", history.start), (ending, _end(history))):
            if 0 < (at := max(t, earliest)) < duration:
                yield {"at": at, "host": host, "action": action}
            earliest = round(at + MIN_DOWNTIME, 6)


def _is_durable(subscribed: Record) -> bool:
    return bool(subscribed["client"].startswith(RESUMING_CLIENT_PREFIX))


def _count_subscribers(histories: Sequence[History]) -> tuple[int, int]:
    """Return how many hosts had a durable subscription, and how many had only others."""
    records = [record for history in histories for record in history.records("subscribed")]
    hosts = {record["node"] for record in records}
    durable = {record["node"] for record in records if _is_durable(record)}
    return len(durable), len(hosts - durable)


def _subscriptions(host: int, incarnations: Sequence[History]) -> Iterator[Tables]:
    """Yield a host's [[workload.subscribe]]. A simulated host has one client, which takes the filters of all.

    A durable subscription that is renewed after a restart lasts through the downtime. To end it with the incarnation
    would delete its checkpoint, and the client would not catch up.
    """
    periods = defaultdict(list)
    interrupted: dict[tuple[str, str], float] = {}  # by durable client and filter: when its incarnation ended
    for history in incarnations:
        for begin, end in history.pairs("subscribed", "unsubscribed", "client", "hash"):
            key = begin["client"], begin["hash"]
            at = interrupted.pop(key, begin["t"])
            until = _end(history) if end is None else end["t"]
            periods[begin["filter"]].append((at, until))
            if _is_durable(begin) and until == _end(history):
                interrupted[key] = until
    for text, spans in periods.items():
        yield from ({"hosts": [host], "filter": text, "at": at, "until": until} for at, until in union(spans))


def _publication(record: Record, host: str, retained: Record | None) -> dict[str, Any]:
    """Return a line of workload.log. A scenario has no binary attributes, so those become hexadecimal text."""
    event = {
        attribute["name"]: next((value for value in attribute["value"].values() if value is not None), "")
        for attribute in record["attributes"]
    }
    options = {"lifetime": record["lifetime"]} if record.get("lifetime") else {}
    options |= {"retain": retained["key"], "clear": retained["clear"]} if retained else {}
    return {"time": record["t"], "host": host, "event": event, "payload": record["bytes"], **options}
