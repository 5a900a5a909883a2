"""A stranger against a key diverts a link's unicasts and passes all of them on, but slowly."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial

import pytest

from roamcast.node import challenge, copies, wire
from roamcast.node.memory import LATELY
from tests.node.roaming_world import World, published

DATA, ACKS = (0, 1), (1, 0)  # who sends the diverted unicasts, and to whom


class Slowed(World):
    """Host 0 publishes, and broker or device 1 subscribes; or the other way round."""

    def __init__(self, devices: int = 0, publisher: int = 0) -> None:
        super().__init__(2 - devices, devices, delay=0.0, secret="emulated")
        self.publisher = publisher
        for device in self.devices:
            self.hear(device, [0])
        self.subscribe(1 - publisher, 'kind = "a"')
        self.run(6.0)
        self.records.clear()

    def divert(self, sender: int, to: int, overtaken: Callable[[], object] = lambda: None) -> deque:
        """Returns the channel's held unicasts; a call passes one on. `overtaken()` is called at each broadcast."""
        node, held = self.sim.brokers[to], deque()
        received = node.datagram_received

        def heard(datagram: bytes, *rest: object) -> bool:
            if wire.flags_of(datagram) & (wire.ADDRESSED | wire.COPY) != wire.ADDRESSED:
                overtaken()
            elif type(wire.decode(datagram, True).messages[0]) in (wire.Data, wire.Ack):
                held.append(partial(received, datagram, *rest))
                return False
            return received(datagram, *rest)

        node.datagram_received = heard
        return held

    def drip(self, sender: int, to: int) -> None:
        """One unicast at a time, as late as the timeout allows. He can compute that from what he hears."""
        held, last = self.divert(sender, to), self.clock.time

        def look() -> None:
            nonlocal last
            now = self.clock.time
            deadlines = [one.deadline() or now for one in self.sim.brokers[self.publisher].links._links.values()]
            if held and (now - last > 0.25 or now - last > 0.105 and now > min(deadlines, default=now) - 0.115):
                while held and not held.popleft()():
                    pass
                last = now

        self.every(0.005, look, float("inf"))

    def batch(self, sender: int, to: int) -> None:
        """All unicasts at once, just before they would be late or time out."""

        def release(many: int) -> None:
            for _ in range(many):
                held.popleft()()

        def overtaken() -> None:
            due = [*held]
            self.clock.call_at(self.clock.time + 0.9 * copies.LATE, lambda: release(sum(one in held for one in due)))

        def look() -> None:
            for one in self.sim.brokers[self.publisher].links._links.values():
                if one.flights and self.clock.time > one.deadline() - 0.02:
                    release(len(held))

        held = self.divert(sender, to, overtaken)
        self.every(0.01, look, float("inf"))

    def longest_delay(self, rate: int, seconds: int, size: int = 0) -> float:
        """Of a stream of events, s; infinite if one is still missing a second after the last."""
        for _ in range(rate * seconds):
            self.publish(self.publisher, kind="a", text="x" * size)
            self.run(1 / rate)
        self.run(1.0)
        got = {event: at for at, event in self.delivered[1 - self.publisher]}
        return max(got.get(event, float("inf")) - at for event, (at, *_) in self.published.items())


@pytest.mark.parametrize("devices, publisher", [(0, 0), (1, 0), (1, 1)], ids=["brokers", "to", "from a device"])
def test_unicasts_that_come_one_by_one_do_not_hold_up_events(devices, publisher):
    world = Slowed(devices, publisher)
    world.drip(publisher, 1 - publisher)
    assert world.longest_delay(10, 8) < 1.0
    assert not world.kinds("link_lost") and not world.kinds("moved_out")


@pytest.mark.parametrize("pairs", [[DATA], [ACKS], [DATA, ACKS]], ids=["data", "acknowledgements", "both"])
def test_a_stranger_who_is_never_late_lets_several_windows_a_second_pass(pairs):
    world = Slowed()
    for pair in pairs:
        world.batch(*pair)
    assert world.longest_delay(200, 3) < 1.0 and not world.kinds("link_lost")


@pytest.mark.parametrize("publisher", [0, 1], ids=["to", "from a device"])
def test_so_he_does_if_large_events_fill_a_devices_own_window_before_that_of_its_channel(publisher):
    world = Slowed(1, publisher)
    world.batch(*DATA)
    world.batch(*ACKS)
    assert world.longest_delay(100, 3, size=900) < 1.0 and not world.kinds("moved_out")


@pytest.mark.parametrize("passed_on", ["nothing", "one by one", "the last"])
def test_a_burst_that_nothing_follows_does_not_arrive_one_datagram_per_timeout(passed_on):
    """From a child, which has no LEADER to send."""
    world = Slowed(publisher=1)
    held = world.drip(1, 0) if passed_on == "one by one" else world.divert(1, 0)
    for _ in range(30):
        world.publish(1, kind="a", text="x" * 900)
    world.run(0.04)
    if passed_on == "the last":
        held.pop()()
    world.run(1.5)
    assert len(world.got(0)) == 30 and not world.kinds("link_lost")


def test_an_honest_link_that_is_full_repeats_nothing_and_sends_one_claim_for_a_window():
    world = Slowed()
    world.sim.medium._rates[False] = world.sim.medium._rates[True]
    for _ in range(160):
        world.publish(0, kind="a", text="x" * 900)
    world.run(3.0)
    world.sim.brokers[0].flush_records()
    sent = [row for _, host, _, fields in world.kinds("traffic") for row in fields["sent"] if host == 0]
    count = {kind: sum(row["messages"] for row in sent if row["type"] == kind) for kind in ("EVENT", "CLAIM")}
    assert len(world.got(1)) == count["EVENT"] == 160 and 0 < count["CLAIM"] <= 160 / 32


Takes = Callable[[wire.Message, Callable[[], object]], bool]


def intercepted(world: World, takes: Takes) -> World:
    """The stranger gets each unicast with the call that passes it on, and says whether he `takes` it."""

    def heard(received: Callable[..., bool], datagram: bytes, *rest: object) -> bool:
        unicast = wire.flags_of(datagram) & (wire.ADDRESSED | wire.COPY) == wire.ADDRESSED
        pass_on = partial(received, datagram, *rest)
        return not (unicast and takes(wire.decode(datagram, True).messages[0], pass_on)) and pass_on()

    for node in world.sim.brokers:
        node.datagram_received = partial(heard, node.datagram_received)
    return world


def colored(takes: Takes, **config: float) -> World:
    """Two brokers of a colored tree have just started."""
    world = World(2, 0, delay=0.0, secret="emulated", tree="colored", strategy="colored", diameter=2, root=0, **config)
    return intercepted(world, takes)


def test_a_deep_tree_is_joined_although_each_hop_is_delayed_until_just_before_its_repetition():
    def takes(message: wire.Message, pass_on: Callable[[], object]) -> bool:
        if type(message) is wire.Relay:
            world.clock.call_at(world.clock.time + 0.0292, pass_on)
        return type(message) is wire.Relay

    world = World(16, 0, delay=0.0, secret="emulated")
    world.cut((14, 15))
    world.run(5.0)
    assert world.sim.brokers[14].tree_status().depth == 14
    intercepted(world, takes).restore((14, 15))
    world.run(5.0)
    assert world.sim.brokers[15].tree_status().parent == 14


def test_a_place_is_found_although_each_request_ends_before_its_diverted_answer_is_repeated():
    world = colored(lambda message, _: type(message) is wire.Data, hop_delay_max=0.1, seed=3)
    world.run(4.0)
    assert world.sim.brokers[1].tree_status().parent == 0


def test_a_unicast_that_is_held_until_its_repetition_is_forgotten_does_not_count_again():
    held = []
    world = colored(lambda message, pass_on: type(message) is wire.Relay and not held.append(pass_on))
    world.run(3.0 + LATELY)
    world.records.clear()
    assert held and not any(pass_on() for pass_on in held)
    world.run(1.0)
    assert not world.kinds("link_lost")


def test_a_silence_ends_the_wait_for_a_unicast_that_was_overtaken():
    """With rare beacons, no later datagram would do that in time."""
    world = Slowed()
    held, sender = world.divert(0, 1), world.sim.brokers[0].station
    sender.unicast(1, wire.Ack(1, 0, 0, 0))
    sender.broadcast(wire.Reset(0))
    world.run(0.01)
    world.cut((0, 1))
    world.run(challenge.OVERTAKEN)
    assert not held.pop()()


def test_a_request_for_a_place_that_comes_after_a_later_one_leaves_no_child_on_a_dead_link():
    """The root drops the first request and its repetitions, because the child is not yet its neighbor."""
    held: dict[int, Callable[[], object]] = {}

    def takes(message: wire.Message, pass_on: Callable[[], object]) -> bool:
        asks = type(message) is wire.Relay and type(message.message) is wire.AskPlace
        return asks and held.setdefault(message.number, pass_on) is pass_on

    world = colored(takes)
    world.subscribe(1, 'kind = "a"')
    while world.sim.brokers[1].tree_status().parent is None:
        world.run(0.01)
    world.run(0.25)
    assert held[min(held)]() and world.kinds("link_lost")[-1][3]["reason"] == "superseded"
    world.run(0.5)
    assert published(world, 3, host=0) == world.got(1)


def test_nor_does_an_activation_that_the_parent_has_missed():
    held = []

    def takes(message: wire.Message, pass_on: Callable[[], object]) -> bool:
        first = type(message) is wire.Relay and type(message.message) is wire.Activate and not held
        if first:
            held.append(pass_on)
            world.cut((0, 1))
            world.clock.call_at(world.clock.time + 0.45, lambda: world.restore((0, 1)))
        return first

    world = intercepted(World(2, 0, delay=0.0, secret="emulated"), takes)
    world.subscribe(1, 'kind = "a"')
    while not world.kinds("link_lost") or not world.sim.brokers[0].tree.links:
        world.run(0.01)
    world.run(0.15)
    assert held[0]() and world.kinds("link_lost")[-1][3]["reason"] == "superseded"
    world.run(1.5)
    assert published(world, 3, host=0) == world.got(1)
