"""`roamcast status`: show a running node's view of the network."""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from roamcast.cli import console, signals
from roamcast.cli.arguments import number
from roamcast.cli.errors import UserError
from roamcast.cli.hosts import (
    NodeArguments,
    add_node_options,
    check_node_version,
    control_of,
    describe_client_error,
    run_has_ended,
)

if TYPE_CHECKING:
    from roamcast.node.client import Client

HELP = "show a node's neighbors, tree, subscriptions, queues and drops"
MAX_SUBSCRIPTIONS = 20  # listed without --json
WATCH_TIMEOUT = 3.0  # s
CLEAR_SCREEN = "\x1b[H\x1b[2J"


class Arguments(NodeArguments):
    as_json: bool
    watch: float | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add_node_options(parser)
    parser.add_argument("--json", dest="as_json", action="store_true", help="print the status as one line of JSON")
    parser.add_argument(
        "--watch",
        nargs="?",
        const=1.0,
        type=number(0.1, 86400, "seconds"),
        metavar="S",
        help="repeat every S seconds (default: 1) until Ctrl-C, also across restarts of the node",
    )
    parser.epilog = "Exit codes: 0 the node answered; 2 it cannot be reached."


def run(args: Arguments) -> int:
    from roamcast.node.client import Client, ClientError

    try:
        with Client(control_of(args), WATCH_TIMEOUT) if args.watch else Client(control_of(args)) as client:
            if args.watch:
                _watch(client, args.watch, args)
            else:
                _print(client.status(), args)
    except ClientError as error:
        raise UserError(describe_client_error(args, error)) from None
    except KeyboardInterrupt:
        signals.acknowledge()
    return 0


def _watch(client: Client, interval: float, args: Arguments) -> None:
    from roamcast.node.client import ClientError

    answered = True
    while console.has_reader():
        try:
            _print(client.status(), args)
            answered = True
        except ClientError:
            if run_has_ended(args):
                return
            if answered:
                console.info("the node does not answer; waiting for it to return")
            answered = False
        time.sleep(interval)


def _print(status: Mapping[str, Any], args: Arguments) -> None:
    if not args.as_json:
        check_node_version(status)
    if args.watch and not args.as_json:
        console.raw(sys.stdout).write(CLEAR_SCREEN if sys.stdout.isatty() else "\n")
    print(json.dumps(status, ensure_ascii=False) if args.as_json else "\n".join(format_status(status)), flush=True)


def format_status(status: Mapping[str, Any]) -> Iterator[str]:
    """Yield the lines that show the result of `Client.status`."""
    from roamcast.node.host.network.problems import SHARED_ID

    counters = status["counters"]
    drops = status["drops"]
    subscriptions = status["subscriptions"]
    yield f"node {status['node']}, version {status['version']}, up {timedelta(seconds=round(status['uptime']))}"
    for problem in status["problems"]:
        yield f"problem    {problem['name']}: {problem['found']}"
        yield f"           fix: {problem['fix']}"
    yield f"tree       {_describe_tree(status)}"
    if left_tree := status.get("left_tree"):
        yield f"           {_describe_departure(left_tree)}"
        yield '           strategy = "subscription" on all nodes keeps the tree'
    has_shared_id = any(problem["name"] == SHARED_ID for problem in status["problems"])
    if status["unheard_by"] and not has_shared_id:  # neighbors listen to only one of two nodes with an id
        nodes = " ".join(map(str, status["unheard_by"]))
        yield f"one-way    this node hears {nodes}, but no node hears this one"
        yield f"           check their status for a firewall on UDP port {status['port']}, then this antenna and power"
        yield '           routing needs two-way links; to receive events anyway, all nodes need strategy = "flood"'
    if position := status["position"]:
        yield "position   " + ", ".join(f"{name} {value}" for name, value in position.items() if value is not None)
    events = f"{counters['published']:,} published, {counters['delivered']:,} delivered"
    yield f"events     {events}, {_describe_drops(drops['events'])}"
    traffic = f"{counters['datagrams_sent']:,} sent, {counters['datagrams_received']:,} received"
    yield f"datagrams  {traffic}, {_describe_drops(drops['datagrams'])}"
    if counters["records_lost"]:
        yield f"records    {counters['records_lost']:,} lost; is the disk full?"
    yield from _describe_durability(status)
    is_lone_host = status["interfaces"] and status["role"] == "broker" and not status["neighbors"]
    if is_lone_host and not status["problems"] and not status["unheard_by"]:
        yield f"alone      if hosts are in range, check their status for a firewall on UDP port {status['port']}"
    yield from _describe_peers(status)
    if lags := [_lag_row(lag) for lag in status["lags"]]:
        yield from _table(("publisher", "lag", "heard", "durable subscriber"), lags, "")
    queues = [
        (f"node {queue['neighbor']}", queue["bytes"], f"{queue['delay']:.2f} s", queue["filters"])
        for queue in status["queues"]
    ]
    queues += [(client["client"], client["bytes"], "", "") for client in status["clients"] if client["bytes"]]
    yield from _table(("queue to", "bytes", "delay", "subscriptions"), queues, "no queues")
    listed = [(entry["client"], entry["filter"]) for entry in subscriptions[:MAX_SUBSCRIPTIONS]]
    yield from _table(("client", "subscription"), listed, "no local subscriptions")
    if len(subscriptions) > len(listed):
        yield f"and {len(subscriptions) - len(listed):,} more; --json lists all"


def _describe_peers(status: Mapping[str, Any]) -> Iterator[str]:
    if status["role"] == "device":
        brokers = [_link_row(broker, {status["parent"]: "attached"}) for broker in status["neighbors"]]
        yield from _table(("broker", "loss", "signal", "heard", "state"), brokers, "no broker in range")
        return
    roles = {status["parent"]: "parent"} | dict.fromkeys(status["children"], "child")
    neighbors = [_link_row(neighbor, roles) for neighbor in status["neighbors"]]
    yield from _table(("neighbor", "loss", "signal", "heard", "tree"), neighbors, "no neighbors")
    if clients := [_roaming_client_row(client) for client in status["roaming_clients"]]:
        yield from _table(("roaming client", "waiting", "signal", "heard", "state"), clients, "")


def _describe_durability(status: Mapping[str, Any]) -> Iterator[str]:
    from roamcast.node.layers.durable.program import Gap

    log = status["log"]
    problem = f"; publishing fails: {log['error']}" if log["error"] else ""
    yield f"log        {log['bytes']:,} of {log['max_bytes']:,} bytes{problem}"
    if status["gaps"]:
        yield f"gaps       {status['counters']['gaps']:,} reported to durable subscribers, the latest:"
    for gap in status["gaps"]:
        yield f"           {gap['client']}: {Gap(*(gap[name] for name in Gap._fields))}"


def _describe_tree(status: Mapping[str, Any]) -> str:
    parent = "none" if status["parent"] is None else status["parent"]
    if status["role"] == "device":
        return f"roaming client, broker {parent}"
    if status["mode"] == "broadcast":
        return "not in use; events take shortest paths or are flooded"
    children = " ".join(map(str, status["children"])) or "none"
    text = f"leader {status['leader']}, depth {status['depth']}, parent {parent}, children {children}"
    return f"{text} (repairing)" if status["repairing"] else text


def _describe_departure(left_tree: Mapping[str, Any]) -> str:
    from roamcast.node.schema.record_values import LEFT_TREE

    age = timedelta(seconds=round(left_tree["seconds_ago"]))
    text = f"left the tree {age} ago, because {LEFT_TREE[left_tree['cause']]}"
    if left_tree["neighbor"] is None:
        return f"{text} (decided by this node)"
    return f"{text} (learned from node {left_tree['neighbor']})"


def _describe_drops(drops: Mapping[str, int]) -> str:
    reasons = ", ".join(f"{reason} {count:,}" for reason, count in sorted(drops.items()))
    return f"{sum(drops.values()):,} dropped ({reasons})" if drops else "0 dropped"


def _link_row(peer: Mapping[str, Any], roles: Mapping[int, str]) -> tuple[object, ...]:
    loss = "-" if peer["loss"] is None else f"{peer['loss']:.0%}"
    return peer["node"], loss, *_reception(peer), roles.get(peer["node"], "")


def _roaming_client_row(client: Mapping[str, Any]) -> tuple[object, ...]:
    state = "attached" if client["attached"] else "away"
    return client["node"], f"{client['events']:,} events", *_reception(client), state


def _reception(peer: Mapping[str, Any]) -> tuple[str, str]:
    signal = "-" if peer["signal"] is None else f"{peer['signal']} dBm"
    return signal, f"{peer['last_heard']:.1f} s ago"


def _lag_row(lag: Mapping[str, Any]) -> tuple[object, ...]:
    events = "unknown" if lag["events"] is None else f"{lag['events']:,} events"
    heard = "-" if lag["last_heard"] is None else f"{lag['last_heard']:,.0f} s ago"
    return lag["publisher"], events, heard, lag["client"]


def _table(header: Sequence[str], rows: Sequence[Sequence[object]], if_empty: str) -> Iterator[str]:
    yield ""
    yield from console.aligned([header, *rows]) if rows else [if_empty]
