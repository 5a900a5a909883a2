"""A row of the table `disruptions` in words."""

from collections.abc import Mapping, Sequence
from typing import Any

MAX_NAMED = 3  # hosts in a phrase
# By `kind`, or by `cause` where that tells more.
_BREAKS = {
    "startup": "the network started up",
    "crash": "host {host} crashed",
    "stop": "host {host} stopped",
    "unknown": "host {host} went down",
    "broker_down": "client {host} lost its broker {peer}, which went down",
    "client": "client {host} lost its broker {peer}",
    "partition": "hosts {host} and {peer} lost the last contact between their parts",
    "route": "a route lost its link between {host} and {peer}",
    **dict.fromkeys(("closed", "exchange"), "the tree link between {host} and {peer} was closed"),
    "radio": "the tree link between {host} and {peer} broke",
}
OUTCOMES = {
    "formed": "the hosts in range had joined",
    "repair": "a repair",
    "merge": "a merge of two trees",
    "exchange": "a planned exchange",
    "handoff": "a handoff",
    "reattachment": "an attachment",
    "return": "a return to the same broker",
    "restart": "the host had restarted and joined",
    "contact": "radio contact was back",
    "rerouted": "events flowed again",
    "left_tree": "the hosts had left the tree",
    "host_down": "a host went down before it could join",
    "open": "the run ended",
}


def name_hosts(hosts: Sequence[int], names: Mapping[int, str]) -> str:
    """Return a phrase such as "host fay", "hosts 3 and 5" or "hosts 1, 2, 3 and 4 others"."""
    *first, last = [str(names.get(host, host)) for host in hosts]
    if len(first) > MAX_NAMED:
        first, last = first[:MAX_NAMED], f"{len(hosts) - MAX_NAMED} others"
    return f"hosts {', '.join(first)} and {last}" if first else f"host {last}"


def describe(row: Mapping[str, Any], names: Mapping[int, str]) -> str:
    """Return what broke, such as "client fay lost its broker stand-5". `names` are the hosts' names by id."""
    hosts = {key: names.get(row[key], row[key]) for key in ("host", "peer")}
    if (row["kind"], row["cause"]) == ("partition", "start"):
        return f"{name_hosts(row['cut_off'], names)} started out of range"
    if row["kind"] == "startup" and row["broke"]:
        return "host {host} started".format_map(hosts)
    if (row["kind"], row["cause"]) == ("route", "closed"):
        return "host {host} lost its route to {peer}, although no link broke".format_map(hosts)
    if row["kind"] in ("host", "link") or row["cause"] == "broker_down":
        return _BREAKS[row["cause"]].format_map(hosts)
    return _BREAKS[row["kind"]].format_map(hosts)
