"""A node's status, as specified in docs/reference/control-protocol.md. Reading it changes no protocol state."""

from collections import Counter, deque
from typing import Any

from roamcast.node import __version__, schema
from roamcast.node.broker.broker import Broker
from roamcast.node.core.link.reliable.channel import Channel
from roamcast.node.core.routing.strategy import Strategy
from roamcast.node.host.network.problems import Problem, shared_id
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import LOG_INTERVAL

MAX_LISTED_CHARACTERS = 1 << 18  # of all filters, so that the status fits a line of the control protocol
MAX_LISTED_GAPS = 8  # The latest gap notices that the status shows.
MAX_SHARED_IDS = 16  # The latest ids of two nodes each that the status shows.
# A shared id is recorded once per LOG_INTERVAL, and counts as corrected after this many seconds without a record.
SHARED_ID_LIFETIME = 1.5 * LOG_INTERVAL
# The records of dropped events, and the name under which each is counted.
DROP_RECORDS = {
    "event_dropped": "{reason}",
    "event_rejected": "signature",
    "event_evicted": "full_store",
    "undelivered": "slow_client",
    "buffer_dropped": "device_buffer",
    "publication_dropped": "device_buffer",
}


class Totals:
    """Sums up a node's records since its start."""

    def __init__(self, node: NodeId, port: int = schema.header().port) -> None:
        self.node = node
        self.port = port
        self._shared_ids: BoundedDict[NodeId, float] = BoundedDict(MAX_SHARED_IDS)  # with their latest times (s)
        self.problems: list[Problem] = []  # of the host's network set-up, which the daemon keeps current
        self._own_prefix = f"{node}."  # of the ids of this node's events
        self.started = 0.0  # s
        self.position: dict[str, Any] | None = None
        self.left_tree: dict[str, Any] | None = None  # the record `mode_changed`
        self.left_tree_at = 0.0  # s
        self.interfaces: dict[str, dict[str, Any]] = {}  # by name
        self.signals: dict[str, dict[NodeId, int]] = {}  # dBm, by interface and peer
        self.counters = Counter(
            published=0, delivered=0, delivered_remote=0, gaps=0, datagrams_sent=0, datagrams_received=0
        )
        self.gaps: deque[dict[str, Any]] = deque(maxlen=MAX_LISTED_GAPS)
        self.dropped_events: Counter[str] = Counter()
        self.dropped_datagrams: Counter[str] = Counter()

    def add(self, now: float, kind: str, fields: dict[str, Any]) -> None:
        if kind in ("published", "delivered"):
            self.counters[kind] += 1
            if kind == "delivered" and not fields["event"].startswith(self._own_prefix):
                self.counters["delivered_remote"] += 1
        elif kind == "gap":
            self.counters["gaps"] += 1
            self.gaps.append(fields)
        elif kind == "interface":
            self.interfaces[fields["name"]] = {"name": fields["name"], "state": fields["state"], "cell": None}
        elif kind == "wifi_state":
            self.interfaces[fields["name"]]["cell"] = fields["cell"]
            self.signals[fields["name"]] = {row["peer"]: row["signal"] for row in fields["signals"]}
        elif kind in DROP_RECORDS:
            self.dropped_events[DROP_RECORDS[kind].format_map(fields)] += 1
        elif kind == "traffic":
            self.counters.update({name: fields.get(name, 0) for name in ("datagrams_sent", "datagrams_received")})
            self.dropped_datagrams.update({row["reason"]: row["datagrams"] for row in fields["dropped"]})
        elif kind == "position":
            self.position = fields
        elif kind == "mode_changed":
            self.left_tree = fields
            self.left_tree_at = now
        elif kind == "node_started":
            self.started = now
        elif kind == "identity_conflict":
            self._shared_ids.put(fields["peer"], now)

    def shared_ids(self, now: float) -> list[NodeId]:
        """Return the ids that two running nodes have at the time `now` (s)."""
        return sorted([node for node, seen_at in self._shared_ids.items() if now - seen_at < SHARED_ID_LIFETIME])


def node_status(node: Broker | RoamingNode, totals: Totals, records_lost: int) -> dict[str, Any]:
    """Return the status, except for the queues of local clients."""
    now = node.endpoint.env.now() * node.config.time_scale
    sent, received, dropped = node.endpoint.traffic.unreported()
    counters = totals.counters.copy()
    counters.update(datagrams_sent=sent, datagrams_received=received, records_lost=records_lost)
    problems = [shared_id(one, one == totals.node) for one in totals.shared_ids(now)] + totals.problems
    return {
        "version": __version__,
        "wire_version": schema.header().version,
        "node": node.local.node,
        "epoch": node.local.epoch,
        "time": round(now, 3),
        "uptime": round(now - totals.started, 3),
        "position": totals.position,
        "interfaces": list(totals.interfaces.values()),
        "port": totals.port,
        "authenticated": node.endpoint.keys is not None,
        "problems": [problem._asdict() for problem in problems],
        **(_broker_topology(node, totals) if isinstance(node, Broker) else _roaming_topology(node, totals)),
        "subscriptions": _subscriptions(node),
        "log": {
            "bytes": node.durable.log.bytes,
            "max_bytes": node.config.log_bytes,
            "error": None if node.database.error is None else str(node.database.error),
        },
        "lags": _lags(node),
        "gaps": list(totals.gaps),
        "queues": [_queue(node, channel) for channel in node.links.channels()],
        "congested": node.is_congested(),
        "counters": dict(counters),
        "drops": {"events": dict(totals.dropped_events), "datagrams": totals.dropped_datagrams + Counter(dropped)},
    }


def _broker_topology(broker: Broker, totals: Totals) -> dict[str, Any]:
    tree = broker.tree.status()
    return {
        "role": "broker",
        "mode": mode_of(broker.routing),
        "left_tree": _left_tree(broker, totals),
        "neighbors": [_neighbor(broker, neighbor, totals) for neighbor in sorted(broker.neighbors.two_way)],
        "roaming_clients": [_roaming_client(broker, client, totals) for client in sorted(broker.sessions.by_client)],
        "unheard_by": sorted(broker.neighbors.unheard_by()),
        "leader": tree.leader,
        "depth": tree.depth,
        "parent": tree.parent,
        "children": sorted(neighbor for neighbor in broker.tree_neighbors() if neighbor != tree.parent),
        "repairing": tree.repairing,
    }


def _left_tree(broker: Broker, totals: Totals) -> dict[str, Any] | None:
    if totals.left_tree is None:
        return None
    now = broker.endpoint.env.now() * broker.config.time_scale
    seconds_ago = round(now - totals.left_tree_at, 3)
    return {"seconds_ago": seconds_ago, "cause": totals.left_tree["cause"], "neighbor": totals.left_tree["neighbor"]}


def _roaming_topology(client: RoamingNode, totals: Totals) -> dict[str, Any]:
    losses = client.brokers.losses()
    return {
        "role": "device",
        "mode": None,
        "left_tree": None,
        "neighbors": [_broker_in_range(client, broker, losses[broker], totals) for broker in sorted(losses)],
        "roaming_clients": [],
        "unheard_by": [],
        "leader": None,
        "depth": None,
        "parent": client.broker,
        "children": [],
        "repairing": False,
    }


def _neighbor(broker: Broker, neighbor: NodeId, totals: Totals) -> dict[str, Any]:
    # The protocols' own estimate of the loss starts from a pessimistic prior, which would mislead an operator.
    beacons = broker.neighbors.beacons(neighbor)
    return {
        "node": neighbor,
        "loss": round(beacons.count(False) / max(len(beacons), 1), 3),
        "signal": _signal(neighbor, broker.qualities.signal(neighbor), totals),
        "last_heard": _age(broker, broker.neighbors.heard_at(neighbor)),
    }


def _broker_in_range(client: RoamingNode, broker: NodeId, loss: float | None, totals: Totals) -> dict[str, Any]:
    return {
        "node": broker,
        "loss": None if loss is None else round(loss, 3),
        "signal": _signal(broker, client.brokers.last_signal(broker), totals),
        "last_heard": _age(client, client.brokers.heard_at(broker)),
    }


def _roaming_client(broker: Broker, client: NodeId, totals: Totals) -> dict[str, Any]:
    session = broker.sessions.by_client[client]
    is_attached = session.link is not None
    return {
        "node": client,
        "attached": is_attached,
        "signal": _signal(client, broker.qualities.signal(client), totals) if is_attached else None,
        "last_heard": _age(broker, session.heard_at),
        "events": len(session.buffer),
    }


def _signal(peer: NodeId, of_datagrams: float | None, totals: Totals) -> int | None:
    """Return a peer's signal (dBm): that of its datagrams, or else the one that an interface has last reported."""
    if of_datagrams is not None:
        return round(of_datagrams)
    return next((signals[peer] for signals in totals.signals.values() if peer in signals), None)


def _age(node: Broker | RoamingNode, at: float) -> float:
    """Return the real seconds since a time on the node's clock."""
    return round((node.endpoint.env.now() - at) * node.config.time_scale, 3)


def _lags(node: Broker | RoamingNode) -> list[dict[str, Any]]:
    is_cut_off = isinstance(node, RoamingNode) and node.broker is None
    rows = []
    for client, lags in node.durable.lags().items():
        for lag in lags:
            if is_cut_off and lag.publisher != node.local.node:
                lag = lag._replace(events=None)
            rows.append({"client": client, **lag._asdict()})
    return rows


def _subscriptions(node: Broker | RoamingNode) -> list[dict[str, str]]:
    subscriptions = node.clients.subscriptions()
    limit = MAX_LISTED_CHARACTERS // max(len(subscriptions), 1)
    texts = ((client, str(subscription)) for client, subscription in subscriptions)
    return [{"client": client, "filter": text[:limit] + "..." * (len(text) > limit)} for client, text in texts]


def _queue(node: Broker | RoamingNode, channel: Channel) -> dict[str, Any]:
    return {
        "neighbor": channel.peer,
        "messages": len(channel.backlog) + len(channel.queue) + len(channel.in_flight),
        "bytes": channel.backlog.bytes + channel.queued_bytes,
        "delay": round(channel.backlog.delay(node.endpoint.env.now()) * node.config.time_scale, 3),
        "filters": len(node.routing.table.filters_of(channel.link)) if isinstance(node, Broker) else 0,
    }


def mode_of(routing: Strategy) -> str:
    """Return the documented name of the way in which a broker now forwards events."""
    return "tree" if routing.is_on_tree() else "broadcast"
