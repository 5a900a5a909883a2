"""One node's MAODV tree, whose neighbors are played by the test. Times are in seconds."""

from itertools import count

from roamcast.node import wire
from roamcast.node.types import LinkId, Peer
from tests.node.support.overlay.maodv_world import Core, World

LOCAL = 5
LEADER = 0
PARENT = 1
CHILD = 7
HIGH = 2**40  # above every node


class LoneTree(Core):
    """The node LOCAL, whose neighbors are the other nodes below 10. Every random delay is half of its range.

    Attributes:
        sent: The destination and the message of each transmission. The destination of a broadcast is None.
        give_up: For each type of relayed message, the callback of the latest one for a missing acknowledgement.
        lossy: The ETX of the links that lose frames, by neighbor.
    """

    def __init__(self, **config):
        world = World(0, seed=1, **config)
        super().__init__(world, LOCAL, 1, world.config)
        self.random.random = lambda: 0.5
        self.relay.send = self._relay
        self.neighbors = {node: Peer(node, 1) for node in range(10) if node != LOCAL}
        self.sent = []
        self.give_up = {}
        self.lossy = {}
        self._numbers = count(1)
        self.parts.start()
        self.tree.start()

    def _relay(self, to, message, failed=None, **options):
        self.sent.append((to, message))
        self.give_up[type(message)] = failed

    def broadcast(self, *messages):
        self.sent += [(None, message) for message in messages]

    def send(self, links, message):
        self.sent += [(link.other_end(LOCAL), message) for link in links]

    def has_stalled(self, node):
        return False

    def has_just_arrived(self):
        return False

    def etx(self, node):
        return self.lossy.get(node, 1.0)

    # ---- inputs
    def run(self, seconds):
        self.world.run(self.now() + seconds)

    def receive(self, sender, message):
        """Pass a relayed message, or one over the tree link to `sender`, to the tree."""
        if type(message) in self.tree.link_handlers:
            self.tree.link_handlers[type(message)](self.tree.links[sender], message)
        else:
            self.tree.relay_handlers[type(message)](Peer(sender, 1), message)

    def overhear(self, sender, message):
        self.tree.hop_handlers[type(message)](Peer(sender, 1), message)

    def hear_hello(self, sender, leader=LEADER, depth=1, seeking=False):
        self.heard[sender] = [Peer(sender, 1), 2, self.now()]
        self.tree.hello_received(Peer(sender, 1), wire.Hello(1, 500, (), 0, leader, depth, seeking, ()))

    def hear_beacon(self, leader=LEADER, seeking=False):
        """Receive a fresh beacon from the parent, which is a child of the leader."""
        parent = self.tree.parent
        height = self.tree.height.value + 1000
        self.receive(parent, wire.Leader(leader, 3, next(self._numbers), 1, seeking, (parent, leader), height))

    def new_link(self, neighbor):
        return LinkId.between(LOCAL, neighbor, next(self._numbers))

    def attach(self, leader=LEADER, children=(CHILD,)):
        """Become a member below PARENT with new links, and forget the output so far. Return the parent link."""
        self.tree.open_link(self.new_link(PARENT), parent=False)
        self.tree.set_parent(PARENT)
        for link in self.tree.children():
            self.tree.close_link(link, "left")
        for child in children:
            self.tree.open_link(self.new_link(child), parent=False)
        self.hear_beacon(leader)
        self.forget_output()
        return self.tree.links[PARENT]

    def lose_parent(self):
        self.tree.link_failed(self.tree.links[self.tree.parent], "channel")

    def lead(self):
        """Become the leader of CHILD after a repair without replies, and forget the output so far."""
        self.attach()
        self.lose_parent()
        self.tree.repair.search.become_leader()
        self.forget_output()

    def grant(self, join):
        """Answer this node's JOIN as its far end would, and return the new link."""
        token = next(self._numbers)
        self.receive(join.route[1], wire.Grant(join.request, join.route, join.route[-1:], token, join.height))
        return LinkId.between(*join.route[-2:], token)

    def refuse(self, join, reason):
        self.receive(join.route[1], wire.Refuse(join.request, join.route, join.route[-1:], reason))

    # ---- outputs
    def take(self, kind):
        """Remove and return the (destination, message) pairs of one message type."""
        taken = [(to, message) for to, message in self.sent if type(message) is kind]
        self.sent = [(to, message) for to, message in self.sent if type(message) is not kind]
        return taken

    def wait_for(self, kind, within=5.0):
        """Run until one message of this type has been sent. Return the message and the time that this took."""
        start = self.now()
        while not (taken := self.take(kind)):
            assert self.world.advance(start + within), f"no {kind.name} was sent"
        ((_, message),) = taken
        return message, round(self.now() - start, 6)

    def recorded(self, kind):
        return [fields for _, _, found, fields in self.world.records if found == kind]

    def endings(self):
        """Return the outcome, the attempts and the duration of each repair or merge."""
        return [(end["outcome"], end["attempts"], round(end["seconds"], 6)) for end in self.recorded("repair_ended")]

    def forget_output(self):
        self.sent.clear()
        self.listener.clear()
        self.drops.clear()
        self.world.records.clear()
