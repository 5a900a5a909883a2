"""Random histories (histories.py) in which publishers advertise, and the two tables computed from scratch."""

import random
from functools import reduce

import pytest

from roamcast.extensions.papers.routing.advertisements import AdvertisedForwarding
from roamcast.node.core.routing.local_clients import RequestError
from roamcast.node.filters import overlaps, parse
from tests.node.support.reconcile import histories
from tests.node.support.reconcile.histories import CLIENTS, EVENTS, History, forwarded, in_words

ADVERTISEMENTS = [
    parse(text)
    for text in (
        'kind = "a"',
        'kind = "b"',
        'kind = "c"',
        'kind = "a" and x < 5',
        'kind = "b" and x > 5',
        'kind = "c" and x = 2',
        'kind != "a"',
        "x < 3",
        "x = 9",
        "*",
    )
]
PUBLISHER = CLIENTS[0]


class AdvertisedHistory(History):
    def __init__(self, *shape, **config):
        super().__init__(*shape, strategy=AdvertisedForwarding, advertisements="on", **config)

    def operation(self, what, a, b, c):
        nodes = range(len(self.world.cores))
        node = a % len(nodes)
        if what == "advertise":
            self.do("advertise", node, CLIENTS[b % 2], c % len(ADVERTISEMENTS))
        elif what == "unadvertise":
            own = [
                (at, client, ADVERTISEMENTS.index(one))
                for at in nodes
                for client in CLIENTS
                for one in self.advertisements(at, client)
            ]
            if own:
                self.do("unadvertise", *own[(a + b) % len(own)])
        else:
            if what == "publish" and not self.may_publish(node, event := EVENTS[c % len(EVENTS)]):
                # The event follows at once, before any subscription can have been pulled.
                matching = [number for number, one in enumerate(ADVERTISEMENTS) if one.matches(event)]
                self.do("advertise", node, PUBLISHER, matching[b % len(matching)])
            super().operation(what, a, b, c)

    def _advertise(self, node, client, number):
        self.lines[-1] += f"  # {ADVERTISEMENTS[number]}"
        self.world.cores[node].clients.advertise(client, ADVERTISEMENTS[number])

    def _unadvertise(self, node, client, number):
        """Timers may expire at any step here, so lingering guarantees nothing for events that are still undelivered."""
        self.lines[-1] += f"  # {ADVERTISEMENTS[number]}"
        assert self.world.cores[node].clients.unadvertise(client, ADVERTISEMENTS[number])
        self.owed = {name: to for name, to in self.owed.items() if self.may_publish(name.source, self.published[name])}

    # ---- the model
    def advertisements(self, node, client):
        return self.world.cores[node].clients.advertising.of(client)

    def may_publish(self, node, event):
        return any(one.matches(event) for one in self.advertisements(node, PUBLISHER))

    def advertised(self, node, to, forwarding):
        """Return the filters that `node` should have advertised to its tree neighbor `to`, by hash."""
        own = {one.hash: one for client in CLIENTS for one in self.advertisements(node, client)}
        beyond = [self.advertised(other, node, forwarding) for other in self.world.neighbors(node) if other != to]
        return forwarded(reduce(dict.__or__, beyond, own), forwarding)

    def announced_to(self, node, to, forwarding):
        beyond = [self.announced_to(other, node, forwarding) for other in self.world.neighbors(node) if other != to]
        advertisements = [
            one for far in self.world.side(to, node) for client in CLIENTS for one in self.advertisements(far, client)
        ]
        needed = reduce(dict.__or__, beyond, self.local(node))
        return forwarded(
            {key: f for key, f in needed.items() if any(overlaps(f, g) for g in advertisements)}, forwarding
        )

    def check_tables(self):
        for core in self.world.cores:
            node = core.local.node
            layer = core.routing.advertisements
            assert set(layer.links) == set(core.routing.links), f"links of {node}"
            assert not layer.overrides.held, f"advertisements left over at {node}"
            assert not layer.overrides.deferred, f"advertisements left over at {node}"
            assert not layer.overrides.assumed, f"advertisements left over at {node}"
            for other, link in self.world.script.neighbors[node].items():
                held = layer.table.filters_of(link)
                due = self.advertised(other, node, core.config.forwarding)
                assert held == due, f"{node} holds advertisements {in_words(held)} of {other}, not {in_words(due)}"
        super().check_tables()

    def check_events(self):
        """Every advertised event reaches all its subscribers, and every other one is refused."""
        for node, core in enumerate(self.world.cores):
            for number, event in enumerate(EVENTS):
                if self.may_publish(node, event):
                    self._publish_quietly(node, number)
                else:
                    with pytest.raises(RequestError, match="advertise"):
                        core.clients.publish(PUBLISHER, event)
        self.check_owed()


def drawn(seed):
    """A history of `histories.drawn`, with advertisements at its start and between its operations."""
    rng = random.Random(seed)
    *shape, operations = histories.drawn(rng)

    def operation(word):
        a, b, c, *choices = (rng.randrange(41) for _ in range(rng.randint(3, 9)))
        return word, a, b, c, (choices, rng.randrange(13))

    for word in rng.choices(["advertise", "unadvertise"], k=rng.randrange(10)):
        operations.insert(rng.randint(0, len(operations)), operation(word))
    return *shape, [operation("advertise") for _ in range(rng.randrange(4))] + operations
