"""A forged or swallowed message is the last in its channel, so no later one exposes it.

The attacker needs no jammer: a forged datagram under a coming counter makes the receiver drop the true one.
"""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.ids import Peer
from tests.node.overheard import DEVICE, Overheard, keyed


class Swallowing(Overheard):
    """Drops datagrams with a message of the kind `prey`. It acknowledges their DATA, and may put `decoy` there."""

    prey = decoy = None
    swallowed = 0

    def arrive(self, sender, receiver, datagram):
        messages = wire.decode(datagram, bool(self.keys)).messages
        data = [one for one in messages if type(one) is wire.Data]
        if not any(type(one.message) is self.prey for one in data):
            return super().arrive(sender, receiver, datagram)
        self.swallowed += 1
        for one in data:
            [(_, nonce, sequence)] = one.addressees
            if type(one.message) is not self.prey:
                self.slip(sender, receiver, one)
            elif self.decoy:
                self.slip(sender, receiver, one._replace(message=self.decoy))
        self.slip(receiver, sender, wire.Ack(sender, nonce, sequence + 1, 0))
        self.prey = None

    def slip(self, name, to, message):
        """As under a counter that the named host has spent on another, so that nobody sees a collision."""
        self.brokers[to].links.hop_messages[type(message)](Peer(name, 1), message)


DECOYS = pytest.mark.parametrize("decoy", [None, wire.Resync(99)], ids=["swallowed", "replaced"])


@keyed
@DECOYS
@pytest.mark.parametrize(("subscriber", "prey"), [(2, wire.Sub), (DEVICE, wire.Want)])
def test_a_last_subscription_comes_through_in_the_end(secret, subscriber, prey, decoy):
    world = Swallowing(1, subscriber, secret=secret)
    world.brokers[subscriber].unsubscribe("c", "x exists")
    world.run(2)
    world.prey, world.decoy = prey, decoy
    world.brokers[subscriber].subscribe("c", "x exists")
    world.run(10)
    assert world.swallowed and world.is_whole()


@DECOYS
@pytest.mark.parametrize("prey", [wire.Want, wire.MoveIn, wire.Ready])
def test_an_attachment_that_lacks_a_step_begins_again(prey, decoy):
    world = Swallowing(1, DEVICE)
    world.prey, world.decoy = prey, decoy
    world.slip(1, DEVICE, wire.Reset(world.latest[DEVICE, wire.Alive].nonce))
    world.run(10)
    assert world.swallowed and world.is_whole()


@pytest.mark.parametrize("ends", [(1,), (DEVICE,), (1, DEVICE)])
def test_a_filter_returns_that_forgeries_took_from_either_end_or_both(ends):
    world = Overheard(1, DEVICE)
    for at in ends:
        forged = wire.Denied if at == DEVICE else wire.Unwant
        world.brokers[at].link_message(*world.brokers[1].sessions.links, forged((parse("x exists").hash,)))
    world.run(8)
    assert world.is_whole()
    assert ends != (1,) or [one["reason"] for one in world.of_kind("session_away")] == ["digest"]


def test_filters_that_found_the_share_full_of_former_ones_are_asked_for_again():
    world = Overheard(1, DEVICE)
    device = world.brokers[DEVICE]
    former = [device.subscribe("c", f"y = {number}") for number in range(600)]
    world.run(5)
    device.move_out()
    for number, one in enumerate(former):
        device.unsubscribe("c", one)
        device.subscribe("c", f"z = {number}")
    device.move_in()
    world.run(25)
    assert world.of_kind("refused") and len(world.brokers[1].sessions.of[DEVICE].filters) == 601


@pytest.mark.parametrize(("rate", "loss", "denied"), [(3, 0.2, False), (15, 0.0, False), (300, 0.0, True)])
def test_a_program_that_keeps_changing_filters_costs_its_device_no_attachment(rate, loss, denied):
    world, refusals = Overheard(1, DEVICE, loss=loss), []
    device = world.brokers[DEVICE]
    device.on_denied = lambda *one: refusals.append(one)
    for number in range(15 * rate):
        wanted = device.subscribe("c", f"y = {number}")
        world.run(1 / rate)
        device.unsubscribe("c", wanted)
    world.run(8)
    assert not world.of_kind("moved_out") and world.is_whole() and bool(refusals) == denied
