"""Random histories of planned exchanges with events and (un)subscriptions in flight, and the oracle that checks them.

A history has rounds, and the network is quiet between them. Each broker has three clients. `steady` keeps its
subscriptions through a round, publishes, and sometimes answers an event with another. `churning` subscribes and
unsubscribes all the time. `fresh` subscribes during a round to a topic that nobody else has.

The oracle knows the scripted tree and what the clients did and received, and nothing of the protocol.
"""

import random
from collections import Counter, defaultdict

from roamcast.extensions.papers import wire
from roamcast.node.filters import covers, parse
from tests.node.support.overlay.exchange_world import ExchangeWorld

FILTERS = [parse(text) for text in ("x = 0", "x = 1", "x = 2", "x = 3", "x < 2", "x > 1", "x in [1, 2]", "x >= 0")]
FORWARDINGS = ("simple", "identity", "covering")
ORDERS = ("none", "fifo", "causal")
ROUNDS = 2
SPAN = 0.3  # s in which a round's actions happen; an exchange takes about half of that
EVENTS = 40  # in a round, without the answers


class History:
    """Runs one history, and raises AssertionError on a violation.

    `faults` is "" (none), "links" (links break), "brokers" (brokers crash too) or "repairs" (any link breaks and is
    replaced at once, so that reconcilers and exchanges overlap).
    """

    def __init__(self, seed, faults="", **config):
        self.rng = rng = random.Random(f"history {seed}")
        self.faults = faults
        self.nodes = rng.randrange(3, 11)
        config = {"forwarding": FORWARDINGS[seed % 3], "order": ORDERS[seed // 3 % 3], **config}
        if config["forwarding"] == "simple" and config.keys() & {"recovery", "reconcile"}:
            config["forwarding"] = FORWARDINGS[1 + seed % 2]  # these work only with identity and covering
        if faults:
            config = {"backfill_window": 10, "reconcile": rng.choice(("strawman", "timed")), **config}
        edges = [(node, rng.randrange(max(node - 3, 0), node)) for node in range(1, self.nodes)]
        self.world = ExchangeWorld(self.nodes, edges, seed, **config)
        self.subscriptions = defaultdict(set)  # (node, client) -> filters
        self.got = defaultdict(list)  # (node, client) -> numbers of events, in this round
        self.published = []  # (node, attributes, vector clock), by number
        self.clocks = [[0] * self.nodes for _ in range(self.nodes)]
        self.topics = {}  # of the fresh clients in this round -> node
        self.cycles = []
        self.outcomes = []
        self.counts = Counter()
        for node, core in enumerate(self.world.cores):
            for client in ("steady", "churning", "fresh"):
                core.clients.attach(client, self._receiver(node, client), self._receiver(node, client))

    def _teach_routes(self):
        """Send every broker one event from every other, because publisher pull follows the route of an earlier
        event.
        """
        clients = [core.clients for core in self.world.cores]
        for one in clients:
            one.attach("routes", lambda event: None)
            one.subscribe("routes", "hello exists")
        self.world.run(1)
        for one in clients:
            one.publish("routes", {"hello": 1})
        self.world.run(1)
        for one in clients:
            one.unsubscribe("routes", "hello exists")

    def run(self):
        if self.world.config.recovery in ("publisher_pull", "combined"):
            self._teach_routes()
        for _ in range(ROUNDS):
            self._round()
        self.counts.update(outcome for (outcome,) in self.outcomes)
        self.counts["queued"] = sum(record["queued"] for record in self.world.of_kind("exchange_ended"))
        # "link_lost" counts the outcome of an exchange, not the record of the same name.
        self.counts.update(record["kind"] for record in self.world.records if record["kind"] != "link_lost")
        return self.counts

    # ---- actions ------------------------------------------------------------------------------------
    def _round(self):
        world = self.world
        rng = self.rng
        for _ in range(self.nodes):
            self._toggle("steady")
        world.settle()
        first = len(self.published)
        churn = rng.random() < 0.7
        for one in (self.got, self.topics, self.cycles, world.sent):
            one.clear()
        actions = [self._publish] * EVENTS
        if churn:
            actions += [lambda: self._toggle("churning")] * 12 + [self._new_topic] * 2
        for action in actions:
            world.at(world.time + rng.uniform(0, SPAN), action)
        for _ in range(rng.randrange(1, 4)):
            world.at(world.time + rng.uniform(0, SPAN / 2), self._exchange)
        for _ in range(rng.randrange(1, 3) if self.faults else 0):
            world.at(world.time + rng.uniform(0, SPAN), self._fault)
        self._settle()
        self._check_deliveries(first)
        self._check_state()
        if not self.faults:
            self._check_order()
            self._check_messages(churn)

    def _settle(self):
        """Let the network settle and repair the tree, which even a fallback can split in two."""
        world = self.world
        for _ in range(12 if self.faults else 0):
            world.run(0.4)
            world.reconnect()
        world.settle()
        assert len(world.script.component(world.living()[0])) == len(world.living()), "the tree is in pieces"

    def _random_node(self):
        return self.rng.choice(self.world.living())

    def _toggle(self, client):
        node = self._random_node()
        subscription = self.rng.choice(FILTERS)
        clients = self.world.cores[node].clients
        own = self.subscriptions[node, client]
        if own and self.rng.random() < 0.5:
            subscription = self.rng.choice(sorted(own, key=str))
        (clients.unsubscribe if subscription in own else clients.subscribe)(client, subscription)
        own ^= {subscription}

    def _new_topic(self):
        node = self._random_node()
        topic = len(self.published) * 2 + len(self.topics)
        self.topics[topic] = node
        self.subscriptions[node, "fresh"].add(self.world.cores[node].clients.subscribe("fresh", f"y = {topic}"))
        source = self._random_node()
        for step in range(12):
            self.world.at(self.world.time + step * SPAN / 16, lambda: self._publish(source, {"y": topic}))

    def _publish(self, node=None, attributes=None):
        node = self._random_node() if node is None else node
        if self.world.cores[node].env.alive:
            attributes = {**(attributes or {"x": self.rng.randrange(4)}), "n": len(self.published)}
            self.clocks[node][node] += 1
            self.published.append((node, attributes, tuple(self.clocks[node])))
            self.world.cores[node].clients.publish("steady", attributes, b"")

    def _receiver(self, node, client):
        def received(event):
            number = event.attributes["n"]
            self.got[node, client].append(number)
            if client == "steady":
                self.clocks[node] = list(map(max, self.clocks[node], self.published[number][2]))
                if self.rng.random() < 0.6 / self.nodes:
                    self.world.at(self.world.time, lambda: self._publish(node))

        return received

    def _exchange(self):
        script = self.world.script
        node = self._random_node()
        far = [other for other in script.component(node)[1:] if other not in script.neighbors[node]]
        if far:
            cycle = script.path(node, self.rng.choice(far))
            self.cycles.append(set(cycle))
            self.outcomes.append(self.world.exchange(cycle, self.rng.randrange(len(cycle) - 1)))

    def _fault(self):
        """Inject a fault, at an exchange in progress if there is one."""
        world = self.world
        rng = self.rng
        if self.faults == "repairs":
            if world.script.links:
                world.script.cut(lost := rng.choice(list(world.script.links)))
                world.at(world.time + rng.uniform(0, SPAN / 4), lambda: world.repair(lost))
                world.at(world.time + rng.uniform(0, SPAN), self._exchange)
            return
        locked = [node for node in world.living() if world.cores[node].exchange.participant]
        node = rng.choice(locked or world.living())
        participant = world.cores[node].exchange.participant
        if self.faults == "brokers" and len(world.living()) > 3 and rng.random() < 0.6:
            world.kill(node)
        elif participant is not None:
            link = rng.choice((participant.links.inward, participant.links.outward))
            if link in world.script.links:
                world.script.cut(link)
            else:  # not a tree link, so only its channel detects the failure
                world.severed.add(link)
        elif world.script.neighbors[node]:
            world.cut(node, rng.choice(sorted(world.script.neighbors[node])))

    # ---- the oracle ---------------------------------------------------------------------------------
    def _check_deliveries(self, first):
        living = self.world.living()
        events = list(enumerate(self.published))[first:]
        for who, got in self.got.items():
            assert len(got) == len(set(got)), f"{who} received an event twice"
        for node in living:
            own = self.subscriptions[node, "steady"]
            got = set(self.got[node, "steady"])
            expected = {number for number, (_, attributes, _) in events if any(one.matches(attributes) for one in own)}
            assert got <= expected, f"{node} received {sorted(got - expected)}, which it did not want"
            lost = sorted(number for number in expected - got if self.published[number][0] in living)
            assert not lost, f"{node} lost {lost}"
            self.counts["delivered"] += len(got)
        for topic, node in self.topics.items() if not self.faults else ():
            stream = [number in self.got[node, "fresh"] for number, (_, one, _) in events if one.get("y") == topic]
            assert stream == sorted(stream), f"{node} lost events of a subscription that had begun to work: {stream}"

    def _check_order(self):
        order = self.world.config.order
        for who, got in self.got.items() if order != "none" else ():
            if self.world.config.recovery != "none" and who[1] != "steady":
                continue  # recovery later supplies the events that a subscription missed while it spread
            # Per publisher, the latest event that was delivered or causally precedes a delivered one.
            known = [0] * self.nodes
            for number in got:
                source, _, clock = self.published[number]
                assert clock[source] > known[source], f"{who} received {number} out of {order} order"
                known[source] = clock[source]
                if order == "causal":
                    known = list(map(max, known, clock))

    def _check_state(self):
        world = self.world
        for node in world.living():
            core = world.cores[node]
            links = world.script.neighbors[node]
            assert not core.exchange.busy, f"{node} is still locked"
            assert core.routing.blocked_link is None, f"{node} is still locked"
            assert set(core.routing.links) == set(core.channels) == set(links.values()), f"{node} has other links"
            assert {hop for hop in core.table.by_hop() if type(hop) is not str} <= set(links.values())
            for far, link in links.items():
                held = sorted(map(str, core.table.filters_of(link).values()))
                assert held == sorted(map(str, self._expected_filters(far, node))), f"{node} holds {held} of {far}"
        self.outcomes = [outcome for outcome in self.outcomes if outcome or not self.faults == "brokers"]
        assert all(len(outcome) == 1 for outcome in self.outcomes), "an exchange has no outcome, or two"

    def _expected_filters(self, far, node):
        """Compute a link's expected table from scratch."""
        script = self.world.script
        side = {other for other in script.component(far) if node not in script.path(far, other)}
        every = [one for (other, _), own in self.subscriptions.items() if other in side for one in own]
        forwarding = self.world.config.forwarding
        distinct = set(every)
        if forwarding == "covering":
            return [one for one in distinct if not any(covers(other, one) for other in distinct - {one})]
        return every if forwarding == "simple" else distinct

    def _check_messages(self, churn):
        """Without subscription changes, the exchange causes every message other than an event."""
        world = self.world
        for sender, receiver, message in world.sent:
            if message.family == "recovery":
                continue
            if message.family == "exchange" or type(message) is wire.Gray or (not churn and message.family != "events"):
                assert any({sender, receiver} <= cycle for cycle in self.cycles), f"{message.name} left the cycle"
                self.counts["on the cycle"] += 1
        recovered = {(record["node"], record["event"]) for record in world.of_kind("event_recovered")}
        duplicates = {(record["node"], record["event"]) for record in world.of_kind("duplicate")}
        assert duplicates <= recovered, "an event reached a broker twice over the tree"
        if world.config.recovery != "none":  # surplus answers, and gossip whose route the exchange has changed
            for reason in ("late", "unsolicited", "exchanged", "bad_route"):
                del world.drops[reason]
        assert not world.of_kind("ordering_abandoned"), f"no fault, but {dict(world.drops)}"
        assert not world.drops, f"no fault, but {dict(world.drops)}"
        assert all(outcome[0] in ("done", "busy", "no_path") for outcome in self.outcomes)


def sweep(seeds, faults="", **config):
    """Run the histories, and return the counts of their outcomes and records."""
    counts = Counter()
    for seed in seeds:
        try:
            counts += History(seed, faults, **config).run()
        except AssertionError as error:
            error.add_note(f"History({seed}, {faults!r}, **{config}).run()")
            raise
    return counts
