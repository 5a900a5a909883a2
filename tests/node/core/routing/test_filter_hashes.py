"""Filter hashes: partial collisions and sets with equal XOR lose no events, and long lists of hashes are split."""

from hashlib import blake2s

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.core.routing.table import MAX_FILTERS_PER_LINK, batches
from roamcast.node.filters import Filter, language, parse
from tests.node.support.overlay.exchange_world import ExchangeWorld
from tests.node.support.radio_world import send_on_link, tree_of


@pytest.fixture(params=[0, 1], ids=["first half", "second half"])
def half_broken(request, monkeypatch):
    """Make all filters collide in one half of their hash. Finding a real pair takes only about 2^32 tries."""

    def weak(key: bytes, **options):
        return blake2s(b"" if ("person" in options) == request.param else key, **options)

    monkeypatch.setattr(language, "blake2s", weak)


@pytest.mark.parametrize("strategy", ["subscription", "leased"])
@pytest.mark.parametrize("forwarding", ["covering", "merging"])
def test_filters_that_share_half_a_hash_stay_distinct(half_broken, forwarding, strategy):
    world = tree_of((0, 1), (1, 2), forwarding=forwarding, strategy=strategy)
    got = []
    for broker in world.brokers.values():
        broker.attach("member", lambda event: None)
        broker.attach("honest", got.append)
    for node, client, text in (1, "member", "y = 1"), (2, "member", "x > 0"), (2, "honest", "x = 5"):
        world.brokers[node].subscribe(client, text)
        world.run(0.5)
    world.brokers[0].publish("honest", {"x": 5})
    world.run(0.5)
    assert len(got) == 1


def filters_with_same_xor(target: Filter) -> list[Filter]:
    """Return other filters whose hashes XOR to the target's hash, found by Gaussian elimination."""
    basis: dict[int, tuple[int, set[Filter]]] = {}
    for one in [*(parse(f"junk = {n}") for n in range(160)), target]:
        number = int.from_bytes(one.hash)
        used = {one}
        while number.bit_length() in basis:
            other, its = basis[number.bit_length()]
            number = number ^ other
            used = used ^ its
        if number:
            basis[number.bit_length()] = number, used
    assert not number
    return list(used - {target})


def test_forged_filters_cannot_hide_a_forged_withdrawal_from_the_digest():
    world = tree_of((0, 1))
    got = []
    world.brokers[0].attach("c", print)
    world.brokers[1].attach("c", got.append)
    honest = world.brokers[1].subscribe("c", "x = 5")
    world.run(1)
    send_on_link(
        world,
        1,
        0,
        wire.Unsub((honest.hash,)),
        *(wire.Sub(part, None) for part in batches(filters_with_same_xor(honest))),
    )
    world.run(12)
    world.brokers[0].publish("c", {"x": 5})
    world.run(0.5)
    assert len(got) == 1
    assert world.of_kind("table_resynced", 0)


@pytest.mark.parametrize("count", [2048, MAX_FILTERS_PER_LINK - 1])
@pytest.mark.extended
def test_the_hashes_of_a_full_link_cross_the_new_link_of_an_exchange(count, monkeypatch):
    """The hashes do not fit in one message."""
    world = ExchangeWorld(3, [(0, 1), (1, 2)], paces=(0.001,))
    world.cores[0].routing.refresh(("program", parse(f"n = {n}")) for n in range(count))
    world.settle()
    routing = world.cores[0].routing
    held = []
    reannounce = routing.reannounce
    monkeypatch.setattr(
        routing, "reannounce", lambda link, keys, missed: (held.extend(keys), reannounce(link, keys, missed))
    )
    outcome = world.exchange((0, 1, 2), 0)
    world.settle()
    assert outcome == ["done"]
    assert not world.drops
    assert len(held) == count
    assert all(wire.encode_message(message) for *_, message in world.sent if type(message) is wire.End)
