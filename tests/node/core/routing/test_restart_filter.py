"""A restart loses no new event, and repeats no old one. The hosts' clocks are an hour apart."""

from collections import Counter

import pytest

from roamcast.node import wire
from roamcast.node.core.routing import restart_filter
from roamcast.node.core.routing.duplicates import STALE_AFTER
from roamcast.node.storage import DELIVERED
from roamcast.node.storage.memory import Disk
from tests.node.support.client_world import ClientWorld
from tests.node.support.roaming_world import APP, DEVICE, World

CLOCK = 5000.0  # s; the publisher's clock at the world's time 0


class Subscriber(ClientWorld):
    """Host 0 alone, which is handed copies of the events of host 7."""

    def __init__(self):
        super().__init__(1)
        self.published = 0

    def boot(self, node):
        super().boot(node)
        self.subscribe(node)

    def event(self, source=7, epoch=1, clock=CLOCK):
        self.published += 1
        return wire.Event(source, epoch, self.published, clock + self.time, 1, {"n": self.published}, b"")

    def offer(self, event, age=None):
        return self.brokers[0].deliver("c", event, None if age is None else self.time - age)

    def deliver_new(self, **source):
        event = self.event(**source)
        assert self.offer(event)
        return event

    def restart(self, how, down=0.0):
        getattr(self, how)(0)
        self.run(down)
        self.boot(0)

    def withheld(self):
        return [(record["event"], record["precedes"]) for record in self.of_kind("delivery_withheld")]


@pytest.mark.parametrize("age", [None, 0.0, 0.05])
@pytest.mark.parametrize("how", ["stop", "crash"])
def test_a_copy_that_understates_its_age_is_delivered_only_if_it_is_new(how, age):
    world = Subscriber()
    for _ in range(2):
        old = []
        for _ in range(5):
            world.run(1)
            old.append(world.deliver_new())
        world.restart(how, down=0.01)
        world.run(0.001)
        new = world.event()
        world.run(0.1)
        assert not world.offer(old[-1], age)
        assert not world.offer(old[0], age)
        assert world.offer(new, age)
        assert world.withheld()[-2:] == [(f"7.1.{event.sequence}", "restart") for event in (old[-1], old[0])]


def test_after_a_clean_stop_no_age_makes_an_old_event_new():
    world = Subscriber()
    world.deliver_new()
    world.run(5)
    old = world.deliver_new()
    world.restart("stop")
    world.restart("stop")
    world.run(10)
    assert not world.offer(old)


@pytest.mark.parametrize("drift", [-1e-4, 1e-4])
def test_drifting_clocks_date_events_correctly_after_a_crash(drift):
    world = Subscriber()
    for _ in range(60):
        world.run(10)
        world.deliver_new(clock=CLOCK + drift * world.time)
    world.run(1)
    old = world.deliver_new(clock=CLOCK + drift * world.time)
    world.restart("crash", down=0.03)
    world.run(0.001)
    world.deliver_new(clock=CLOCK + drift * world.time)
    assert not world.offer(old)


@pytest.mark.parametrize(("suspended", "after_start"), [(90, 0), (10, 1.2)])
def test_the_new_events_of_a_publisher_that_was_suspended_meanwhile_arrive(suspended, after_start):
    world = Subscriber()
    world.deliver_new()
    world.restart("stop", down=100)
    world.run(after_start)
    world.deliver_new(clock=CLOCK - suspended)


def test_each_incarnation_of_a_publisher_has_its_own_clock():
    world = Subscriber()
    old = [world.deliver_new(), world.deliver_new(epoch=2, clock=0), world.deliver_new(source=8, clock=10)]
    world.restart("stop", down=1)
    assert not any(map(world.offer, old))
    world.deliver_new(epoch=3, clock=-1)
    world.deliver_new(epoch=2, clock=0)


def test_without_its_disk_a_node_knows_only_its_own_old_events():
    world = Subscriber()
    world.publish(0, 1)
    [own] = world.received[0]
    other = world.deliver_new()
    world.disks[0] = Disk()
    world.restart("stop")
    assert (world.offer(own), world.offer(other)) == (False, True)


def test_a_forged_time_blocks_its_publisher_only_briefly():
    world = Subscriber()
    world.deliver_new(clock=1e9)
    world.restart("stop")
    world.run(STALE_AFTER + 0.1)
    world.deliver_new()


def test_a_copy_from_before_the_subscription_leaves_a_record():
    world = Subscriber()
    world.run(1)
    assert not world.offer(world.event(), age=2)
    assert world.withheld() == [("7.1.1", "subscription")]


def test_the_disk_holds_a_bounded_number_of_references_and_is_rarely_written(monkeypatch):
    monkeypatch.setattr(restart_filter, "MAX_REFERENCES", 3)
    world = Subscriber()
    for source in range(1, 10):
        world.deliver_new(source=source)
    world.run(1)
    rows = list(world.disks[0].tables[DELIVERED])
    for _ in range(50):
        world.deliver_new(source=9)
        world.run(1)
    assert len(rows) == 3
    assert world.disks[0].tables[DELIVERED] == rows


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("strategy", "is_device", "how", "down", "keeps_disk"),
    [
        ("adaptive", False, "crash", 8, True),
        ("shortest_path", False, "stop", 0, True),
        ("adaptive", True, "crash", 0, True),
        ("adaptive", False, "stop", 0, True),
        ("adaptive", False, "crash", 0, True),
        ("adaptive", False, "stop", 0, False),
        ("shortest_path", False, "crash", 0, True),
        ("shortest_path", False, "crash", 8, False),
        ("shortest_path", True, "stop", 0, True),
    ],
)
def test_a_restarted_subscriber_gets_each_new_event_and_none_twice(strategy, is_device, how, down, keeps_disk):
    world = World(4, delay=0.005, loss=0.05, strategy=strategy)
    host = DEVICE if is_device else 3
    world.hear(DEVICE, [2])
    world.subscribe(host, 'kind = "a"')
    world.run(14)
    published = {}

    def publish_for(seconds):
        for _ in range(round(seconds * 20)):
            world.run(0.05)
            published[world.sim.brokers[0].publish(APP, {"kind": "a"})] = world.clock.now()

    publish_for(2)
    getattr(world.sim, how)(host)
    while host in world.sim.stopping:
        publish_for(0.05)
    publish_for(down)
    if not keeps_disk:
        world.sim.disks[host] = Disk()
    world.sim.start(host)
    while is_device and world.sim.brokers[host].broker is None:  # its subscriptions begin at a broker
        publish_for(0.05)
    subscribed_at = world.clock.now() + 0.1 * is_device
    publish_for(4)
    world.run(10)
    counts = Counter(event for _, event in world.delivered[host])
    assert [event for event, at in published.items() if at > subscribed_at and event not in counts] == []
    assert max(counts.values()) == 1
