"""Exchanges of an honest link that keep failing: a child lets each fall back, or a stranger offers a false link."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld


@pytest.mark.parametrize("aborts", [False, True])
def test_a_link_whose_exchanges_keep_falling_back_rests_for_ever_longer(aborts):
    world, got = RadioWorld(2, make_before_break="on"), []
    world.link(0, 1)
    world.brokers[0].attach("c", print)
    world.brokers[1].attach("c", got.append)
    world.brokers[1].subscribe("c", "x exists")
    world.run(10)
    intruder = Intruder(world, 0)
    intruder.meet(7)
    link = intruder.join(7)
    for tick in range(1, 1801):
        world.run(0.1)
        intruder.acknowledge(link)
        if tick % 10 == 1:
            intruder.beacon(7)
            world.brokers[0].publish("c", {"x": tick})
        if tick % 40 == 1:
            steps = wire.Lock(tick, (7, 0, 1), 1), wire.Begin(tick), wire.Separator(tick, True)
            intruder.tell(link, *steps, *[wire.Abort(tick, "link_lost", True)] * aborts)
    assert len(world.of_kind("exchange_ended", 0)) == 4 and len(got) >= 160
    assert "so it rests" in world.of_kind("refused", 0)[0]["what"]


class Shortcut(RadioWorld):
    """A stranger relays between the ends of a chain, but no repairs, and no data from `works` s after `last` on."""

    def __init__(self, optimize: str, last: type, works: float) -> None:
        self.last, self.works, self.came = last, works, {}
        super().__init__(4, secret="emulated", optimize=optimize)

    def transmit(self, sender: int, receiver: int, datagram: bytes) -> bool:
        for one in wire.decode(datagram, True).messages if {sender, receiver} == {0, 3} else ():
            if type(one) in (wire.Relay, wire.Rreq, wire.Reset):
                return True
            for to, nonce, _ in one.addressees if type(one) is wire.Data else ():
                if to == receiver and type(one.message) is self.last:
                    self.came.setdefault(nonce, self.time)
                if nonce in self.came and self.time >= self.came[nonce] + self.works:
                    return True
        return super().transmit(sender, receiver, datagram)


@pytest.mark.parametrize("optimize", ["associativity", "ci"])
@pytest.mark.parametrize(
    ("last", "works"), [(wire.End, 0.0), (wire.Unlock, 0.0), (wire.Unlock, 0.3), (wire.Unlock, 12.0)]
)
def test_an_optimizer_does_not_keep_choosing_a_false_link(optimize, last, works):
    world, got = Shortcut(optimize, last, works), []
    world.link(0, 1, 2, 3)
    for node, deliver in (0, lambda event: None), (3, got.append):
        world.brokers[node].attach("c", deliver)
        world.brokers[node].subscribe("c", "x exists")
    world.run(20)
    world.link(0, 3)
    for x in range(1500):
        world.brokers[0].publish("c", {"x": x})
        world.run(0.2)
    assert 3 <= len(world.came) <= 5 and len(got) >= 0.9 * 1500
    assert any("exchanges for a link to" in one["what"] for one in world.of_kind("refused"))
