"""Random histories of whole brokers: once the network is quiet, exactly the subscribers in the area get an event."""

import math
import random
from collections import Counter

import pytest

from roamcast.extensions.papers.routing.location import LocationForwarding
from roamcast.node.filters import parse
from roamcast.node.filters.location.attributes import destination_attributes, restrict
from roamcast.node.filters.location.geometry import Position
from tests.node.support.radio_world import RadioWorld

EXTENT = 400  # m on each side of the origin


class History:
    """Positions are independent of the radio links, so the boxes of the location tables take any shape."""

    def __init__(self, seed: int, **config) -> None:
        self.random = random.Random(seed)
        self.hosts = range(self.random.randint(3, 7))
        self.world = RadioWorld(len(self.hosts), seed, **config)
        self.positions = {}
        self.parents = {}
        self.subscriptions = {host: [] for host in self.hosts}  # of (kind or None, area or None)
        self.events = []  # kind, origin, area, radius
        self.delivered = Counter()  # by event number and host
        for host in self.hosts:
            self.attach(host)
            self.relink(host)
            self.move(host)
            self.subscribe(host)

    def area(self):
        xs, ys = (sorted(self.random.sample(range(-2 * EXTENT, 2 * EXTENT, 50), 2)) for _ in "xy")
        return xs[0], ys[0], xs[1], ys[1]

    def wants(self, host, number) -> bool:
        """Return whether the specification requires this delivery."""

        def inside(point, area):
            return area is None or (point is not None and all(area[k] <= point[k] <= area[k + 2] for k in (0, 1)))

        (kind, origin, area, radius) = self.events[number]
        here = self.positions.get(host)
        near = radius is None or (here is not None and math.dist(here, origin) <= radius)
        subscribed = any(wanted in (None, kind) and inside(origin, where) for wanted, where in self.subscriptions[host])
        return subscribed and near and inside(here, area)

    def attach(self, host):
        def deliver(event):
            number = event.attributes["number"]
            assert self.wants(host, number)
            assert not self.delivered[number, host]
            self.delivered[number, host] += 1

        self.world.brokers[host].attach("app", deliver)
        for subscription in self.subscriptions[host]:
            self.world.brokers[host].subscribe("app", as_filter(*subscription))

    def move(self, host):
        self.positions[host] = tuple(self.random.randrange(-EXTENT, EXTENT, 25) for _ in "xy")  # often on a border
        self.world.brokers[host].set_position(Position(*self.positions[host]))

    def subscribe(self, host):
        subscription = self.random.choice([None, "a", "b"]), self.area() if self.random.random() < 0.7 else None
        if subscription not in self.subscriptions[host]:
            self.subscriptions[host].append(subscription)
            self.world.brokers[host].subscribe("app", as_filter(*subscription))

    def unsubscribe(self, host):
        if self.subscriptions[host]:
            self.world.brokers[host].unsubscribe("app", as_filter(*self.subscriptions[host].pop(0)))

    def relink(self, host):
        if host:
            self.world.unlink(host, self.parents.get(host, host))
            self.parents[host] = self.random.randrange(host)
            self.world.link(host, self.parents[host])

    def restart(self, host):
        self.world.crash(host)
        self.world.boot(host)
        self.positions.pop(host, None)
        # A new incarnation does not know which events the previous one delivered.
        self.delivered = Counter(pair for pair in self.delivered if pair[1] != host)
        self.attach(host)

    def publish(self, host) -> int:
        kind = self.random.choice("ab")
        origin = self.positions.get(host)
        area, radius = self.random.choice([(None, None), (self.area(), None), (None, 400 if origin else None)])
        self.events.append((kind, origin, area, radius))
        attributes = {"kind": kind, "number": len(self.events) - 1, **destination_attributes(area, radius)}
        self.world.brokers[host].publish("app", attributes)
        return len(self.events) - 1

    def probe(self) -> int:
        """Publish at every host, check the deliveries and return their number."""
        numbers = [self.publish(host) for host in self.hosts for _ in range(2)]
        self.world.run(0.8)  # less than it takes to deliver an overheard event
        expected = {(number, host) for number in numbers for host in self.hosts if self.wants(host, number)}
        assert {pair for pair in self.delivered if pair[0] in numbers} == expected, f"seed {self.world.seed}"
        return len(expected)

    def run(self, quiet: float = 7.0) -> int:
        self.world.run(2)
        actions = [self.move, self.subscribe, self.publish, self.unsubscribe, self.relink, self.restart]
        for action in self.random.choices(actions, [6, 6, 2, 2, 2, 0.5], k=24):
            action(self.random.choice(self.hosts))
            self.world.run(self.random.choice([0, 0.002, 0.01, 0.4]))
        self.world.run(quiet)
        while len(self.world.leaders()) > 1 and self.world.config.tree != "none":
            assert self.world.time < 60
            self.world.run(quiet)
        deliveries = self.probe()
        for host in self.hosts:
            self.move(host)
        if not self.world.config.backfill_window:  # backfill otherwise covers the time that the tables take to follow
            self.world.run(0.5)
        return deliveries + self.probe()


def as_filter(kind, area):
    return restrict(parse("*" if kind is None else f'kind = "{kind}"'), area)


def check_tables(seeds) -> int:
    """Run the histories, and return the number of deliveries."""
    deliveries = 0
    for seed in seeds:
        choose = random.Random(f"settings {seed}").choice
        forwarding = choose(["identity", "identity", "covering", "covering", "merging", "simple"])
        history = History(
            seed,
            location_tables=True,
            location_margin=choose([1, 10, 50]),
            forwarding=forwarding,
            reconcile=choose(["strawman", "timed", *(["notified"] if forwarding in ("identity", "covering") else [])]),
            backfill_window=choose([0.0, 10.0, 120.0]),
        )
        assert isinstance(history.world.brokers[0].routing, LocationForwarding)
        deliveries += history.run()
    return deliveries


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("seeds", [range(8), range(8, 100)])
def test_location_tables(seeds):
    assert check_tables(seeds) > 10 * len(seeds)


@pytest.mark.seeds(expensive=1)
def test_location_tables_in_a_random_history(seed):
    check_tables([seed])


@pytest.mark.extended_after(1)
@pytest.mark.expensive_after(5)
@pytest.mark.parametrize(
    "config",
    [
        {},
        {"strategy": "flood", "tree": "none"},
        {"strategy": "event"},
        {"strategy": "semi_probabilistic", "tree": "none", "link_fraction": 1.0},
        {"carry": "epidemic", "location_tables": True},
        {"strategy": "hierarchical"},
        {"strategy": "leased"},
        {"recovery": "combined", "location_tables": True},
        {"recovery": "push"},
        {"reconcile": "path", "location_tables": True},
    ],
    ids=str,
)
def test_other_protocols(config):
    assert sum(History(seed, **config).run() for seed in range(3)) > 30
