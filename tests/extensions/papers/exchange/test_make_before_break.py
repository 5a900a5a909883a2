"""Make before break, and the quality of links (node/core/link/quality.py)."""

import json
import random
import socket
import struct
from collections import Counter

import numpy as np
import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.make_before_break import MakeBeforeBreak
from roamcast.extensions.papers.exchange.spare_search import MAX_SPARES, SpareSearch
from roamcast.node.core.link.quality import Trend
from roamcast.node.host.network import rssi
from roamcast.node.host.network.netlink import attribute
from roamcast.node.host.recording.journal import JournaledBroker, open_journal
from roamcast.node.host.recording.journal_replay import JournalError, replay
from roamcast.node.types import Peer
from roamcast.node.util.ratelimit import LIMITS
from tests.node.support.components import component
from tests.node.support.overlay.reroot_world import World
from tests.node.support.radio_world import chain

SENSITIVITY = -91  # dBm below which nothing arrives


class FadingWorld(World):
    """`signals` maps a pair to dBm (default: `usual`). `losses` maps a direction to its datagram loss rate."""

    def __init__(self, nodes, usual=-60, **config):
        self.usual = usual
        self.signals = {}
        self.losses = {}
        super().__init__(nodes, **{"backfill_window": 0, "digest": True} | config)

    def arrive(self, sender, receiver, datagram):
        signal = self.signals.get(frozenset((sender, receiver)), self.usual)
        lost = self.radio.random() < self.losses.get((sender, receiver), 0) or (
            signal is not None and signal < SENSITIVITY
        )
        if not lost and receiver in self.brokers and receiver in self.hears[sender]:
            self.brokers[receiver].datagram_received(datagram, signal and round(signal))

    def set(self, a, b, signal):
        self.signals[frozenset((a, b))] = signal

    def pairs(self):
        return {link[:2] for link in self.edges()}

    def dropped(self, node):
        self.brokers[node].flush_records()
        return sum(
            (Counter({one["reason"]: one["datagrams"] for one in r["dropped"]}) for r in self.of_kind("traffic", node)),
            Counter(),
        )


def chain_with_spares(nodes, *spares, **options):
    """Return the chain 0 - 1 - ... with leader 0. The pairs in `spares` are also in range."""
    world = chain(nodes, FadingWorld, settle=8, **options)
    for pair in spares:
        world.link(*pair)
    for node, broker in world.brokers.items():
        world.subscribed[node].add(broker.subscribe("c", "*"))
    world.run(10)
    assert world.tree(nodes - 1).root_path == tuple(reversed(range(nodes)))
    world.records.clear()
    return world


def fade(world, a, b):
    """Fade a link by 2 dB/s until it breaks, while publishing 20 events/s. Return the missing deliveries."""
    for step in range(240):
        world.set(a, b, -70 - step / 10)
        world.publish_any()
        world.run(0.05)
    world.run(8)
    return 240 * len(world.brokers) - len(world.deliveries())


# ---- quality --------------------------------------------------------------------------------------------------
@pytest.mark.parametrize("seed", range(5))
def test_a_trend_is_the_weighted_least_squares_line(seed):
    draw = np.random.default_rng(seed)
    trend = Trend(2.0)
    memory = 2.0
    times = 1e6 + np.cumsum(draw.exponential(0.5, 40))
    values = draw.normal(-70, 9, 40)
    counts = draw.integers(1, 4, 40)
    for sample in zip(times, values, counts):
        trend.add(*sample)
    ages = times - times[-1]
    weights = counts * np.exp(ages / memory)
    rows = np.vstack([np.c_[np.ones(40), ages] * np.sqrt(weights)[:, None], [0, memory * np.sqrt(weights.sum() / 8)]])
    level, slope = np.linalg.lstsq(rows, [*(values * np.sqrt(weights)), 0], rcond=None)[0]
    assert trend.predict(1.5) == pytest.approx(level + 1.5 * slope)


@pytest.mark.parametrize(("slope", "weak"), [(-2, True), (0, False), (0.3, False)])
def test_the_same_signal_level_counts_as_weak_only_while_falling(slope, weak):
    world = chain_with_spares(2)
    for step in range(-200, 1):
        world.set(0, 1, -84.4 + slope * step / 10)
        world.run(0.1)
    quality = world.brokers[1].qualities.of_neighbor(0)
    assert (quality.value < 0) == weak
    assert quality.cause == "signal"


def test_four_missed_beacons_make_a_link_weak_but_one_does_not():
    world = chain_with_spares(3, (0, 2), usual=None, hello_losses=6)
    neighbors = world.brokers[2].neighbors
    qualities = world.brokers[2].qualities
    assert qualities.of_neighbor(0).value == 1
    world.unlink(0, 2)
    for missed, weak in (1, False), (4, True):
        while neighbors.beacons(0).count(False) < missed:
            world.run(0.05)
        assert (qualities.of_neighbor(0).value < 0) == weak


@pytest.mark.parametrize(("sent", "repeated", "weak"), [(1, 1, False), (20, 2, False), (20, 14, True)])
def test_retransmissions_lower_the_quality_temporarily(monkeypatch, sent, repeated, weak):
    world = chain_with_spares(2)
    broker = world.brokers[1]
    (link,) = world.edges()
    before = broker.links.transmissions(link)
    monkeypatch.setattr(broker.links, "transmissions", lambda _: (before[0] + sent, before[1] + repeated))
    assert (broker.qualities.of_link(link).value < 0) == weak
    world.run(15)
    assert broker.qualities.of_link(link).value > 0.8


def test_a_channel_counts_its_retransmissions():
    world = chain_with_spares(2)
    (link,) = world.edges()
    sent, repeated = world.brokers[1].links.transmissions(link)
    world.losses[1, 0] = 1
    world.brokers[1].publish("c", {"x": 1})
    world.run(0.01)
    world.losses.clear()
    world.run(1)
    assert world.brokers[1].links.transmissions(link) == (sent + 2, repeated + 1)


# ---- the exchange ---------------------------------------------------------------------------------------------
@pytest.mark.extended
@pytest.mark.parametrize("spare", [(0, 2), (1, 3), (0, 5)], ids=str)
def test_a_fading_link_is_exchanged_without_loss(spare):
    world = chain_with_spares(6, spare, order="fifo")
    assert fade(world, 1, 2) == 0
    assert spare in world.pairs()
    assert not world.of_kind("repair_started")
    assert [record["cause"] for record in world.of_kind("link_fading")] == ["signal"]
    world.check_at_rest()


@pytest.mark.extended
def test_fading_link_loses_events_when_disabled():
    world = chain_with_spares(6, (0, 2), make_before_break="off")
    assert fade(world, 1, 2) > 0
    assert world.of_kind("repair_started")


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("spare", [(0, 6), (2, 4)], ids=["too far below", "within the subtree"])
def test_unsuccessful_searches_back_off(spare):
    world = chain_with_spares(7, spare)
    world.set(1, 2, -88)
    world.run(40)
    searches = world.of_kind("link_fading")
    assert 6 <= len(searches) <= 10
    assert not any(record["cycle"] for record in searches)
    assert not any(world.dropped(node)["bad_route"] for node in world.brokers)
    world.set(1, 2, -60)
    world.run(20)
    world.records.clear()
    world.set(1, 2, -88)
    world.run(6)
    assert len(world.of_kind("link_fading")) >= 3, "a link that was good for a while starts afresh"


@pytest.mark.parametrize(
    ("old", "spare", "exchanged"), [(-86, -84, False), (-86, -82, True), (-84, -60, False), (-87, -85, False)]
)
def test_only_a_weak_link_is_exchanged_and_only_for_a_clearly_better_one(old, spare, exchanged):
    world = chain_with_spares(3, usual=old)
    world.set(0, 2, spare)
    world.link(0, 2)
    world.run(30)
    assert len(world.of_kind("exchange_started")) == exchanged


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("to_0", "to_2", "chosen"), [(-82, -60, 2), (-76, -60, 0)])
def test_spares_are_ranked_by_quality_and_depth(to_0, to_2, chosen):
    world = chain_with_spares(5, (0, 4), (2, 4))
    world.set(0, 4, to_0)
    world.set(2, 4, to_2)
    world.run(10)
    fade(world, 3, 4)
    assert world.tree(4).parent == chosen


@pytest.mark.parametrize(("direction", "cause"), [((1, 2), "beacons"), ((2, 1), "parent")])
def test_without_rssi_loss_in_either_direction_triggers_an_exchange(direction, cause):
    world = chain_with_spares(3, (0, 2), usual=None, tries=1, hello_losses=10, greetings=False)
    for loss in np.linspace(0.1, 0.5, 60):
        world.losses[direction] = loss
        world.run(0.5)
    assert world.tree(2).parent == 0
    assert not world.of_kind("repair_started")
    assert world.of_kind("link_fading")[0]["cause"] == cause


def test_a_replay_with_signal_levels_reproduces_the_records(tmp_path):
    with open_journal(tmp_path / "2") as file, open_journal(tmp_path / "others") as others:
        world = FadingWorld(
            3, shift=0.0, make=lambda node, *rest: JournaledBroker(file if node == 2 else others, node, *rest)
        )
        world.link(0, 1, 2)
        world.run(8)
        world.link(0, 2)
        fade(world, 1, 2)
    replayed = [record for record in replay(tmp_path / "2") if record["t"] > 0]
    assert json.dumps(replayed) == json.dumps([r for r in world.records if r["node"] == 2 and r["t"] > 0])
    assert world.of_kind("link_fading", 2)[0]["cause"] == "signal"
    (tmp_path / "2").write_text((tmp_path / "2").read_text().replace('"signal":-60', '"signal":NaN', 1))
    with pytest.raises(JournalError, match="the signal is not a whole number"):
        list(replay(tmp_path / "2"))


# ---- bad input ------------------------------------------------------------------------------------------------
def test_an_implausible_signal_level_is_counted_and_ignored():
    world = chain_with_spares(3, (0, 2))
    world.set(1, 2, 10**6)
    world.run(3)
    assert world.dropped(2)["bad_signal"]
    assert not world.of_kind("link_fading")


def forged(rng, world):
    def ids():
        return tuple(rng.choices(range(6), k=rng.randrange(6)))

    def byte():
        return rng.choice([0, 1, 2, 3, 100, 255])

    sender = rng.randrange(5)
    path = rng.choice([ids(), (sender, *ids()), world.tree(sender).root_path])
    return sender, rng.choice(
        [
            wire.Scout(byte(), path, byte(), byte(), byte()),
            wire.Spare(byte(), path, byte(), byte()),
            wire.TakeSpare(rng.randrange(256, 999), path),
            wire.Fading(byte(), byte()),
        ]
    )


def test_forged_messages_are_counted_and_change_no_link():
    world = chain_with_spares(5, (0, 2), (1, 4))
    rng = random.Random(1)
    before = world.edges()
    for _ in range(1500):
        sender, message = forged(rng, world)
        if isinstance(message, wire.Scout):
            world.brokers[sender].endpoint.broadcast(message)
        else:
            world.brokers[sender].source_router.send((sender, rng.choice(sorted(world.hears[sender]))), message)
        world.run(0.002)
    world.run(1)
    assert world.edges() == before
    assert not world.of_kind("exchange_started")
    assert not world.of_kind("link_fading")
    assert {"bad_route", "late", "dead_link"} <= set(world.dropped(2))


def test_unsolicited_take_spare_is_dropped():
    world = chain_with_spares(4, (0, 3))
    world.brokers[2].source_router.send((2, 3), wire.TakeSpare(1, (3, 2, 1, 0)))
    world.run(1)
    assert world.dropped(3)["unsolicited"] == 1
    assert not world.of_kind("exchange_started")


def test_scout_replies_are_rate_limited():
    world = chain_with_spares(3, (0, 2))
    for request in range(200):
        component(world.brokers[0], SpareSearch).hop_handlers[wire.Scout](
            Peer(2, 1), wire.Scout(request, (2, 1, 0), 0, 0, 255)
        )
    world.run(1)
    assert world.dropped(2)["late"] == LIMITS["scout_replies"].total.burst
    assert world.dropped(0)["scout_rate_limit"] == 200 - LIMITS["scout_replies"].total.burst


def test_spares_are_validated_and_bounded():
    world = chain_with_spares(3)
    fading = component(world.brokers[2], MakeBeforeBreak)
    search = component(world.brokers[2], SpareSearch)
    (_, link) = world.edges()
    fading.routed_handlers[wire.Fading]((1, 2), wire.Fading(link.link_token, 255))
    for cycle in (2, 0, 9), (2, 1, 1, 9), (2, 1, 8), *[(2, 1, 9)] * (MAX_SPARES + 1):
        search.routed_handlers[wire.Spare]((9, 2), wire.Spare(search._request, cycle, 0, 0))
    world.run(1)
    assert world.dropped(2) == {"bad_route": 3, "many_replies": 1}
    assert world.edges()[1] == link


# ---- the real radio (the hwsim tests read real signals) ------------------------------------------------------
def test_signal_levels_are_read_from_a_station_dump():
    def endpoint(mac, *info):
        return bytes(4) + attribute(rssi.MAC, mac) + attribute(rssi.STATION_INFO, b"".join(info))

    heard, unheard = (attribute(rssi.SIGNAL, struct.pack("b", dbm)) for dbm in (-71, 0))
    dump = [endpoint(b"first!", attribute(1, bytes(4)), heard), endpoint(b"second", unheard), endpoint(b"third!")]
    assert rssi.parse_station_dump(dump) == {b"first!": -71}
    with pytest.raises(ValueError, match="truncated"):
        rssi.parse_station_dump([dump[0][:-6]])


def test_a_non_wireless_interface_has_no_signal_level():
    loopback = socket.if_nametoindex("lo")
    asked = []
    with pytest.raises(OSError):
        rssi.stations(loopback)
    assert rssi.SignalMonitor(asked.append).of(loopback, "127.0.0.1") is None
    assert not asked
