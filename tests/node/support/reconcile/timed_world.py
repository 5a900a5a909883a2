"""The tree world with a clock: equal link delays, immediate link notifications and punctual timers."""

from collections import Counter

from tests.node.support.clocked_world import ClockedWorld
from tests.node.support.reconcile.tree_world import TreeWorld

LINK = 0.001  # s that a message takes over a link
RELAY = 0.001  # s that a source-routed message takes
T_REP = 0.1  # s between the loss of a link and its replacement


class TimedWorld(TreeWorld, ClockedWorld):
    """`client` "c" is attached everywhere; `messages` counts what was sent over links and off the tree, by
    type; `involved` holds who handled anything but FLUSH and events since `clear`."""

    def __init__(self, nodes, edges, reconciler, **config):
        ClockedWorld.__init__(self)
        self.messages = Counter()
        self.involved = set()
        config = {"unsubscription_timer": 0.15, "subscription_timer": 0.15, **config}
        super().__init__(nodes, reconciler=reconciler, edges=[], **config)
        for core in self.cores:
            core.env.now = lambda: self.time
            core.env.call_later = self.call_later
            core.attach("c")
        for a, b in edges:
            self.join(a, b)
        self.settle()

    def _notify(self, node, name, arguments):
        if name == "lost":
            self.cores[node].tree.notice(name, arguments)
        else:  # deferred until the other end is notified too, so that it can receive messages
            self.at(self.time, lambda: self.cores[node].tree.notice(name, arguments))

    def sent(self, node, link, message):
        self.messages[message.name] += 1
        far = link.other_end(node)

        def arrive():
            if link in self.script.links:
                if message.name not in ("FLUSH", "EVENT"):
                    self.involved.add(far)
                self.cores[far].receive(link, message)

        self.at(self.time + LINK, arrive)

    def relay(self, route, message):
        self.messages[message.name] += 1
        self.at(self.time + RELAY, lambda: self.cores[route[-1]].routed_message(route, message))

    def run(self, until):
        self.run_until(until)

    def settle(self):
        while self.advance():
            pass

    def clear(self):
        self.messages.clear()
        self.involved.clear()
        for core in self.cores:
            core.env.records.clear()

    def subscribe(self, node, *filters):
        for wanted in filters:
            self.cores[node].clients.subscribe("c", wanted)

    def exchange(self, lost, near, far, **options):
        """Cut a link, given as (near end, far end), and add one between `near` and `far` after t_rep."""
        link = self.cut(*lost)
        self.at(self.time + T_REP, lambda: self.replace(link, (lost[0], near), (lost[1], far), **options))
        return link

    def records(self, kind):
        return [(core.local.node, fields) for core in self.cores for fields in core.env.of_kind(kind)]

    def tables(self):
        """Return node -> far end -> filters, as strings."""
        return {
            core.local.node: {
                link.other_end(core.local.node): sorted(map(str, core.routing.table.filters_of(link).values()))
                for link in core.routing.links
            }
            for core in self.cores
        }

    def check(self):
        """Check every table against one computed from scratch for identity forwarding."""
        for core in self.cores:
            node = core.local.node
            for far, link in self.script.neighbors[node].items():
                wanted = {
                    subscription.hash
                    for other in self.side(far, node)
                    for _, subscription in self.cores[other].clients.subscriptions()
                }
                assert set(core.routing.table.filters_of(link)) == wanted, f"{node} of {far}"
