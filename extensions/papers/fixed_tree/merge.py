"""Finding other trees. A starting broker is a tree of its own, so this is also how it enters the network.

Brokers send PING to their seeds and to random cached brokers. PING and PONG carry the tree's id, which is its leader's,
and the tree with the higher id joins the other. PONG also fills the cache. In the paper only roots ping. Here members
do so too, at a lower rate, because a member may be the only one to know a broker of the other tree.
"""

from dataclasses import dataclass
from functools import partial

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.fixed_tree.neighbors import RoutedNeighbors
from roamcast.extensions.papers.fixed_tree.repair import Repair
from roamcast.node.core.overlay import MAX_DEPTH, Context
from roamcast.node.schema import seeds
from roamcast.node.tree.tree import RootedTree
from roamcast.node.types import Address, LinkId, NodeId, Peer

ROOT_PINGS, MEMBER_PINGS = 4, 1  # cached brokers per round
MEMBER_SEED_ROUNDS = 8  # between two pings from a member to a seed; a root pings its seeds in every round
SHARED_CONTACTS = 8  # in a PONG
START_JITTER = 0.25  # rounds


@dataclass(slots=True)
class _Seed:
    address: Address
    failures: int = 0  # in a row
    reported: bool = False  # as unreachable

    def __str__(self) -> str:
        return "{}:{}".format(*seeds.unpack(self.address))


class Merge:
    """Runs a round of pings every `leader_interval`, and reports other trees to the leader."""

    def __init__(self, ctx: Context, tree: RootedTree, neighbors: RoutedNeighbors, repair: Repair) -> None:
        self._ctx = ctx
        self._env = ctx.endpoint.env
        self._config = ctx.endpoint.config
        self._tree = tree
        self._neighbors = neighbors
        self._cache = neighbors.cache
        self._repair = repair
        addresses = seeds.parse(self._config.seeds, default_port=seeds.unpack(neighbors.address)[1])
        self._seeds = [_Seed(address) for address in addresses if address != neighbors.address]
        self._rounds = self._env.random.randrange(MEMBER_SEED_ROUNDS)

    def start(self) -> None:
        self._env.call_later(self._config.leader_interval * self._env.random.uniform(0, START_JITTER), self._round)

    def _round(self) -> None:
        self._env.call_later(self._config.leader_interval * self._env.random.uniform(0.9, 1.1), self._round)
        self._rounds += 1
        is_root = self._tree.parent is None
        ping = wire.Ping(0, self._tree_id())
        if is_root or self._rounds % MEMBER_SEED_ROUNDS == 0:
            for seed in self._seeds:
                callbacks = partial(self._seed_answered, seed), partial(self._seed_failed, seed)
                self._neighbors.request(seed.address, ping, *callbacks)
        count = ROOT_PINGS if is_root else MEMBER_PINGS
        for _, address in self._cache.sample(count):
            self._neighbors.request(address, ping, self._on_pong)

    def _seed_answered(self, seed: _Seed, node: NodeId, pong: wire.Pong) -> None:
        if seed.reported:
            self._env.record("seed_reached", address=str(seed), peer=node)
        seed.failures = 0
        seed.reported = False
        self._on_pong(node, pong)

    def _seed_failed(self, seed: _Seed) -> None:
        seed.failures += 1
        if self._ctx.endpoint.limiter.should_log(("seed_unreachable", seed.address)):
            seed.reported = True
            self._env.record("seed_unreachable", address=str(seed), attempts=seed.failures)

    def on_ping(self, sender: Peer, ping: wire.Ping) -> None:
        if self._ctx.endpoint.limiter.allow("peer_requests"):
            contacts = self._cache.sample(SHARED_CONTACTS, (sender.node,), fresh=True)
            self._ctx.endpoint.unicast(sender.node, wire.Pong(ping.request, self._tree_id(), contacts))
            self._compare(sender.node, ping.leader)

    def _on_pong(self, node: NodeId, pong: wire.Pong) -> None:
        self._cache.learn(pong.contacts)
        self._compare(node, pong.leader)

    def on_other_tree(self, link: LinkId, message: wire.OtherTree) -> None:
        if self._tree.is_child(link.other_end(self._tree.local)) and message.hop_count < MAX_DEPTH:
            self._report(message._replace(hop_count=message.hop_count + 1))

    def _tree_id(self) -> NodeId | None:
        return self._tree.leader if self._tree.has_leader else None

    def _compare(self, node: NodeId, leader: NodeId | None) -> None:
        if leader is not None and (address := self._cache.address(node)) is not None:
            self._report(wire.OtherTree(leader, (node, address), 0))

    def _report(self, message: wire.OtherTree) -> None:
        tree = self._tree
        if not tree.has_leader or message.leader >= tree.leader:
            return
        if tree.parent is None:
            self._repair.merge(message.contact)
        elif self._ctx.endpoint.limiter.allow("offers_to_parent"):
            self._ctx.channels.send([tree.links[tree.parent]], message)
