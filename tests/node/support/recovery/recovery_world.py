"""Brokers with recovery over a lossy radio, random histories for them, and the checks of the recovery oracle."""

import random
from itertools import combinations, pairwise

from hypothesis import strategies as st

from roamcast.node.broker.broker import Broker
from roamcast.node.filters import parse
from tests.node.support.radio_world import RadioWorld

KINDS = ("a", "b", "c")
SETTLED = 12.0  # s for the tree to form and subscriptions to propagate
PROPAGATION = 1.0  # s in which a subscription crosses the tree and the counters return


class RecoveryWorld(RadioWorld):
    filters = {kind: parse(f'kind = "{kind}"') for kind in KINDS}
    attributes = {kind: {"kind": kind, "text": "x" * 20} for kind in KINDS}

    def __init__(self, nodes: int, recovery: str, make=Broker, **config) -> None:
        super().__init__(
            nodes,
            make=make,
            recovery=recovery,
            **{
                "gossip_interval": 0.5,
                "cache_lifetime": 600.0,
                "lost_patience": 60.0,
                "cache_bytes": 1 << 20,
                "backfill_window": 0,
                **config,
            },
        )  # no backfill
        self.published = {}  # event -> (time, kind, node)
        self.got = []  # (time, node, event)
        self.subscriptions = {
            (node, kind): [] for node in range(nodes) for kind in KINDS
        }  # [from, to] of subscriptions
        for node in range(nodes):
            self.brokers[node].attach("c", lambda event, node=node: self.got.append((self.time, node, event)))

    def subscribe(self, node: int, kind: str) -> None:
        spans = self.subscriptions[node, kind]
        if not spans or spans[-1][1] is not None:
            self.brokers[node].subscribe("c", self.filters[kind])
            spans.append([self.time, None])

    def unsubscribe(self, node: int, kind: str) -> None:
        spans = self.subscriptions[node, kind]
        if spans and spans[-1][1] is None:
            self.brokers[node].unsubscribe("c", self.filters[kind])
            spans[-1][1] = self.time

    def publish(self, node: int, kind: str) -> None:
        name = self.brokers[node].publish("c", self.attributes[kind])
        self.published[name] = self.time, kind, node

    def _spans(self, node: int, kind: str) -> list[list]:
        """Return [from, to] of the node's subscriptions that match events of this kind."""
        matching = [name for name, one in self.filters.items() if one.matches(self.attributes[kind])]
        return [span for name in matching for span in self.subscriptions[node, name]]

    def violations(self) -> list[str]:
        """Return descriptions of duplicate, altered and unsubscribed deliveries."""
        found = []
        seen = set()
        for at, node, event in self.got:
            name = event[:3]
            if (name, node) in seen:
                found.append(f"{name} twice at {node}")
            seen.add((name, node))
            if name not in self.published:
                found.append(f"{name} at {node} was never published")
                continue
            published, kind, _ = self.published[name]
            if event.attributes.get("kind") != kind:
                found.append(f"{name} at {node} was altered")
            if not any(
                since <= published and (until is None or at <= until) for since, until in self._spans(node, kind)
            ):
                found.append(f"{name} of {published:.2f} s at {node} at {at:.2f} s, not subscribed throughout")
        return found

    def missing(self) -> list[tuple]:
        """Return the undelivered (event, node) pairs of settled, still active subscriptions."""
        had = {(event[:3], node) for _, node, event in self.got}
        return [
            (name, node)
            for name, (at, kind, _) in self.published.items()
            for node in range(len(self.hears))
            if any(since + SETTLED <= at and until is None for since, until in self._spans(node, kind))
            and (name, node) not in had
        ]


class NestedRangesWorld(RecoveryWorld):
    """Range c covers b, and b covers a. An event lies in its kind's range, but in no narrower one."""

    filters = {kind: parse(f"x >= {-width} and x <= {width}") for width, kind in enumerate(KINDS, 1)}
    attributes = {kind: {"kind": kind, "x": width} for width, kind in enumerate(KINDS, 1)}

    def __init__(self, nodes: int, recovery: str, **config) -> None:
        super().__init__(nodes, recovery, **{"forwarding": "covering", **config})


STEPS = st.one_of(
    st.tuples(st.just("publish"), st.integers(0, 9), st.sampled_from(KINDS)),
    st.tuples(st.just("publish"), st.integers(0, 9), st.sampled_from(KINDS)),
    st.tuples(st.just("cut"), st.integers(0, 44)),
    st.tuples(st.just("join"), st.integers(0, 44)),
    st.tuples(st.just("subscribe"), st.integers(0, 9), st.sampled_from(KINDS)),
    st.tuples(st.just("unsubscribe"), st.integers(0, 9), st.sampled_from(KINDS)),
    st.tuples(st.just("wait"), st.floats(0.1, 4.0)),
)


def run_history(world: RecoveryWorld, steps: list[tuple], quiet: float) -> None:
    """Run a history, then reconnect the network, publish one more event of each kind, and let it recover."""
    nodes = len(world.hears)
    pairs = list(combinations(range(nodes), 2))
    world.link(*range(nodes))
    for node in range(nodes):
        world.subscribe(node, KINDS[node % 2])
    world.run(SETTLED)
    for node in range(nodes):
        world.publish(node, KINDS[0])
        world.publish(node, KINDS[1])
    world.run(2.0)
    for action, *args in steps:
        if action == "wait":
            world.run(args[0])
        elif action in ("cut", "join"):
            pair = pairs[args[0] % len(pairs)]
            world.unlink(*pair) if action == "cut" else world.link(*pair)
        else:
            getattr(world, action)(args[0] % nodes, args[1])
        world.run(0.3)
    world.link(*range(nodes))
    world.run(quiet)


def random_steps(seed):
    rng = random.Random(seed)
    for name in rng.choices(["publish", "cut", "join", "subscribe", "unsubscribe", "wait"], [8, 4, 2, 2, 1, 1], k=30):
        yield (name, rng.uniform(0.1, 4)) if name == "wait" else (name, rng.randrange(10), rng.choice(KINDS))


def has_route(world, node, publisher):
    route = world.brokers[node].core.recovery._routes.get(publisher)
    return route is not None and all(b in world.hears[a] for a, b in pairwise(route))


def shared_a_tree(world, node, other, start, end):
    """Return whether tree links joined two nodes for PROPAGATION consecutive seconds between `start` and `end`."""
    changes = [record for record in world.records if record["kind"] in ("link_gained", "link_lost")]
    link_ends = set()
    joined_at = None
    for change, following in pairwise([*changes, {"t": end}]):
        update = link_ends.add if change["kind"] == "link_gained" else link_ends.discard
        update((change["node"], change["neighbor"]))
        tree = {node}
        for _ in world.hears:
            tree |= {b for a, b in link_ends if a in tree and (b, a) in link_ends}
        if other not in tree:
            joined_at = None
            continue
        joined_at = change["t"] if joined_at is None else joined_at
        if min(following["t"], end) - max(joined_at, start) >= PROPAGATION:
            return True
    return False


def is_recoverable(world, recovery, event_id, node):
    """Return whether the algorithm's preconditions hold for a lost event (costa-epidemic-reliability, section 4.2)."""
    if recovery == "push":
        return True
    published_at, kind, publisher = world.published[event_id]
    subscribed_at = {
        host: [since for since, until in world._spans(host, kind) if until is None] for host in world.hears
    }
    # A publisher numbers its events only for the filters that have reached it.
    if not shared_a_tree(world, node, publisher, min(subscribed_at[node]), published_at):
        return False
    from_subscriber = any(event[:3] == event_id and subscribed_at[host] for _, host, event in world.got)
    if recovery != "publisher_pull" and from_subscriber:
        return True
    return recovery != "subscriber_pull" and has_route(world, node, publisher)


def check_history(world_class, recovery, seed, **config):
    """Run one history against the oracle, and return the number of recovered events."""
    world = world_class(5, recovery, seed=seed, loss=0.05, retransmission=bool(seed % 2), **config)
    run_history(world, list(random_steps(seed)), quiet=30.0)
    assert world.violations() == [], f"seed {seed}"
    missing = [pair for pair in world.missing() if is_recoverable(world, recovery, *pair)]
    assert missing == [], f"seed {seed}"
    return len(world.of_kind("event_recovered"))
