"""A small world for the tree alone: real Maodv on a minimal core, deterministic, with loss and delays.

Radio: adjacent hosts hear each other, with random loss, delay and reordering. Neighbors: beacons list the hosts heard,
in a simplified form of node/core/link/discovery. Channels: FIFO, reliable, give up after 3 s, RESET for a link that is
not open at the far end, as in node/core/link/reliable/channels.py.

At every `gained` the world checks that the links which both ends hold open have no cycle.
"""

import itertools
import math
import random
from functools import cached_property

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.unicast.relay import Relay
from roamcast.node.core.overlay import Context
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.parts.part import NodeServices
from roamcast.node.tree.state import SEEKING
from roamcast.node.tree.tree import Maodv
from roamcast.node.types import Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue
from tests.node.support.clocked_world import ClockedWorld

STEP = 0.2  # s between position updates


class Cycle(AssertionError):
    """Raised when a new link closes a cycle."""


class Core:
    """A minimal node: the context and the runtime of a Maodv tree."""

    def __init__(self, world, node, epoch, config):
        self.world = world
        self.local = Peer(node, epoch)
        self.config = config
        self.env = self
        self.random = random.Random(f"{world.seed}/{node}/{epoch}")
        self.keyed = False
        self.alive = True
        self.open = set()
        self.heard = {}  # node -> [peer, beacons, last heard]
        self.neighbors = {}
        self.drops = {}
        self.listener = []
        self.relay = Relay(self, self, CongestionMonitor(self.config.data_rate))
        self.parts = PartHost(NodeServices(endpoint=self, neighbors=self))
        self.tree = Maodv(
            Context(endpoint=self, neighbors=self, relay=self.relay, channels=self, listener=self, parts=self.parts)
        )
        self.relay.set_handlers(self.tree.relay_handlers)
        self.handlers = {**self.relay.hop_handlers, **self.tree.hop_handlers}

    def tree_changed(self):
        pass

    # environment
    def now(self):
        return self.world.time

    def call_later(self, delay, action):
        assert delay >= 0
        return self.world.call_later(delay, lambda: self.alive and action())

    def record(self, kind, **fields):
        self.world.records.append((self.world.time, self.local.node, kind, fields))

    # services
    def heard_at(self, node):
        return self.heard[node][2] if node in self.heard else float("-inf")

    def is_fading(self, node):
        return False

    def has_stalled(self, node):
        return False

    def has_just_arrived(self):
        return False

    def etx(self, node):
        return 1.0

    @property
    def two_way(self):
        return self.neighbors

    @cached_property
    def limiter(self):
        return RateLimiter(self.env)

    @cached_property
    def work(self) -> WorkQueue:
        return WorkQueue(self.env, self.limiter)

    def dropped(self, reason):
        self.drops[reason] = self.drops.get(reason, 0) + 1

    def broadcast(self, *messages):
        for node in sorted(self.world.adjacent[self.local.node]):
            self.world.datagram(self, node, messages)

    def unicast(self, to, *messages):
        if to in self.world.adjacent[self.local.node]:
            self.world.datagram(self, to, messages)

    def send(self, links, message):
        for link in links:
            assert link in self.open, "sent over a link that is not open"
            self.world.channel(self, link, message)

    def serves_tree(self, link):
        return link in self.open

    # tree listener
    def gained(self, link):
        assert link not in self.open
        self.open.add(link)
        self.listener.append(("gained", link))
        self.record("link_gained", link=link)
        self.world.check(link)

    def lost(self, link, reason):
        self.open.remove(link)
        self.listener.append(("lost", link))
        self.record("link_lost", link=link, reason=reason, parent=self.tree.state in SEEKING)

    def replaced(self, reconfiguration_id, lost, new, path, role):
        assert role in ("old_near", "old_far", "new_near", "new_far", "on_path")
        assert lost not in self.open, "replaced before lost"
        assert role not in ("old_near", "old_far") or any(call[:2] == ("lost", lost) for call in self.listener), (
            "replaced without lost"
        )
        self.listener.append(("replaced", reconfiguration_id, new, path, role))
        self.record("link_replaced", reconfiguration_id=reconfiguration_id, new_link=new, path=path, role=role)

    def abandoned(self, reconfiguration_id):
        self.listener.append(("abandoned", reconfiguration_id))

    # inputs
    def start(self):
        self.parts.start()
        self.tree.start()
        self.call_later(self.random.random() * self.config.hello_interval, self.hello)

    def hello(self):
        self.call_later(self.config.hello_interval * self.random.uniform(0.9, 1.1), self.hello)
        for node, entry in list(self.heard.items()):
            if self.now() - entry[2] > 3.2 * self.config.hello_interval:
                self.forget(node, "silent")
        status = self.tree.status()
        self.broadcast(
            wire.Hello(
                sequence=1,
                interval=1000,
                heard=tuple(entry[0] for entry in self.heard.values()),
                heard_count=len(self.heard),
                leader=status.leader,
                depth=status.depth,
                seeking=status.repairing,
                digests=(),
            )
        )

    def forget(self, node, reason):
        entry = self.heard.pop(node)
        if self.neighbors.pop(node, None) is not None:
            self.relay.abandon(node)
            self.tree.neighbor_down(entry[0], reason)

    def received(self, sender, messages):
        entry = self.heard.get(sender.node)
        if entry is not None and entry[0] != sender:
            if sender.epoch < entry[0].epoch:
                return
            self.forget(sender.node, "restarted")
        entry = self.heard.setdefault(sender.node, [sender, 0, 0.0])
        entry[2] = self.now()
        for message in messages:
            if type(message) is wire.Hello:
                entry[1] += 1
                if (
                    sender.node not in self.neighbors
                    and entry[1] >= 2
                    and any(tuple(peer) == self.local for peer in message.heard)
                ):
                    self.neighbors[sender.node] = sender
                    self.parts.neighbor_up(sender)
                if sender.node in self.neighbors:
                    self.tree.hello_received(sender, message)
            else:
                self.handlers[type(message)](sender, message)


class World(ClockedWorld):
    def __init__(self, count, seed, loss=0.0, delay=(0.001, 0.02), encode=False, **config):
        super().__init__()
        self.seed = seed
        self.random = random.Random(f"world {seed}")
        self.loss = loss
        self.delay = delay
        self.encode = encode  # encode and decode every datagram
        self.config = NodeConfig(**config)
        self.records = []
        self.adjacent = {n: set() for n in range(count)}
        self.cut = set()  # pairs whose radio is off
        self.nodes = {}
        self.epochs = dict.fromkeys(range(count), 0)
        self._free_at = {}  # (node, link) -> when the channel has delivered all earlier messages
        for n in range(count):
            self.boot(n)

    def run(self, until):
        self.run_until(until)

    # ---- hosts
    def boot(self, n):
        self.epochs[n] += 1
        self.nodes[n] = Core(self, n, self.epochs[n], self.config)
        self.nodes[n].start()

    def crash(self, n):
        self.nodes[n].alive = False
        del self.nodes[n]

    def connect(self, pairs):
        for n in self.adjacent:
            self.adjacent[n] = set()
        for a, b in pairs:
            if (a, b) not in self.cut and (b, a) not in self.cut:
                self.adjacent[a].add(b)
                self.adjacent[b].add(a)

    # ---- radio and channels
    def datagram(self, core, to, messages):
        if self.random.random() < self.loss:
            return
        if self.encode:
            messages = wire.decode(wire.encode(core.local, 1, messages)).messages
        sender = core.local

        def arrive():
            node = self.nodes.get(to)
            if node is not None:
                node.received(sender, messages)

        self.call_later(self.random.uniform(*self.delay), arrive)

    def channel(self, core, link, message):
        key = (core.local, link)
        lost = 0.0
        while self.random.random() < self.loss:
            lost += 0.1  # a retransmission
        at = max(self.time + self.random.uniform(*self.delay) + lost, self._free_at.get(key, 0.0) + 1e-6)
        self._free_at[key] = at
        self.call_later(at - self.time, lambda: self._arrive(core, link, message, self.time))

    def _arrive(self, core, link, message, since):
        local = core.local.node
        far = link.other_end(core.local.node)
        node = self.nodes.get(far)
        if not core.alive or link not in core.open:
            return
        if node is None or far not in self.adjacent[local]:
            if self.time - since > core.config.channel_give_up:
                core.tree.link_failed(link, "channel")
            else:
                self._free_at[core.local, link] = self.time + 0.1
                self.call_later(0.1, lambda: self._arrive(core, link, message, since))
            return
        if link not in node.open and node.tree.link_pending(link):
            node.tree.confirm_pending_link(link)
        if link in node.open:
            node.tree.link_handlers[type(message)](link, message)
        else:
            core.tree.link_failed(link, "reset")

    # ---- ground truth
    def links(self):
        """The links that both ends hold open."""
        return {link for core in self.nodes.values() for link in core.open if self.exists(link)}

    def exists(self, link):
        return all(end in self.nodes and link in self.nodes[end].open for end in (link.low, link.high))

    def check(self, new):
        if not self.exists(new):
            return
        seen = {new.low}
        todo = [new.low]
        while todo:
            at = todo.pop()
            for link in self.nodes[at].open:
                far = link.other_end(at)
                if link != new and far not in seen and self.exists(link):
                    if far == new.high:
                        raise Cycle(f"t={self.time:.3f}: {new} closes a cycle")
                    seen.add(far)
                    todo.append(far)

    def misordered(self):
        """Return the nodes that are as high as their parents, except on links that ACTIVATE is reversing."""
        return [
            n
            for n, core in self.nodes.items()
            if core.tree.parent is not None and self.exists(core.tree.links[core.tree.parent])
            if (parent := self.nodes[core.tree.parent].tree).parent != n
            if core.tree.height.reaches(parent.height.value)
        ]

    def partitions(self):
        """Return the connected components of the running hosts."""
        left = set(self.nodes)
        found = []
        while left:
            partition = set()
            todo = [min(left)]
            while todo:
                at = todo.pop()
                if at not in partition:
                    partition.add(at)
                    todo += [n for n in self.adjacent[at] if n in self.nodes]
            left -= partition
            found.append(partition)
        return found

    def faults(self):
        """Return the deviations from one consistent spanning tree per partition."""
        wrong = []
        for partition in self.partitions():
            trees = [self.nodes[n].tree for n in sorted(partition)]
            roots = [t.local for t in trees if t.parent is None]
            if len(roots) != 1:
                wrong.append(f"{sorted(partition)}: leaders {roots}")
                continue
            root = roots[0]
            if sum(link.low in partition for link in self.links()) != len(partition) - 1:
                wrong.append(f"{sorted(partition)}: does not span")
            for t in trees:
                if not t.has_leader:
                    wrong.append(f"{t.local}: seeks")
                if any(not self.exists(link) for link in t.links.values()):
                    wrong.append(f"{t.local}: a link that its far end does not hold")
                if set(t.links.values()) != self.nodes[t.local].open:
                    wrong.append(f"{t.local}: links {t.links} reported {self.nodes[t.local].open}")
                path = [t.local]
                at = t
                while at.parent in self.nodes and len(path) <= len(partition):
                    at = self.nodes[at.parent].tree
                    path.append(at.local)
                if path[-1] != root or t.leader != root or t.depth != len(path) - 1 or t.root_path != tuple(path[:64]):
                    wrong.append(f"{t.local}: leader {t.leader} depth {t.depth} path {t.root_path}, not {path}")
        return wrong

    def settle(self, within):
        """Run until there are no faults for a second, and return the convergence time (s)."""
        start = self.time
        good = None
        while self.time < start + within:
            self.run(self.time + 0.1)
            if self.faults():
                good = None
            elif good is None:
                good = self.time
            elif self.time - good > 1.0:
                return good - start
        raise AssertionError(f"seed {self.seed}: after {within} s still: {self.faults()}")


class Walkers:
    """Hosts that walk to random points of a square and are adjacent within `reach`."""

    def __init__(self, world, side, reach, speed, seed):
        self.world = world
        self.side = side
        self.reach = reach
        self.speed = speed
        self.random = random.Random(f"walkers {seed}")
        self.hosts = [[self.point(), self.point(), self.random.uniform(*speed)] for _ in world.adjacent]
        self.moving = True
        self.look()

    def point(self):
        return self.random.uniform(0, self.side), self.random.uniform(0, self.side)

    def look(self):
        if self.moving:
            for host in self.hosts:
                (x, y), (u, v), speed = host
                left = math.hypot(u - x, v - y)
                step = speed * STEP
                if left <= step:
                    host[:] = (u, v), self.point(), self.random.uniform(*self.speed)
                else:
                    host[0] = (x + (u - x) * step / left, y + (v - y) * step / left)
            self.world.call_later(STEP, self.look)
        at = [host[0] for host in self.hosts]
        self.world.connect(
            (a, b) for a, b in itertools.combinations(range(len(at)), 2) if math.dist(at[a], at[b]) <= self.reach
        )


LINE = [(0, 1), (1, 2), (2, 3), (3, 4)]


def converged(pairs, count=None, seed=1, **options):
    """A world whose radio graph is these pairs, with its tree built."""
    pairs = list(pairs)
    world = World(count or 1 + max(max(pair) for pair in pairs), seed, **options)
    world.connect(pairs)
    world.settle(20)
    return world
