"""The cache of brokers, and sending to addresses."""

from roamcast.extensions.papers.fixed_tree.endpoint import PeerCache
from roamcast.node import wire
from tests.node.support.lossy_air import LoneHost
from tests.node.support.overlay.fixed_world import FixedWorld, LoneBroker, address, contacts


def test_a_heard_address_is_shared_and_beats_a_reported_one_for_a_minute():
    host = LoneHost()
    host.wait(100)
    cache = PeerCache(host)
    cache.heard(2, address(2))
    host.wait(59.5)
    cache.learn([(2, address(9)), (3, address(3))])
    assert cache.sample(5, fresh=True) == contacts(2)
    host.wait(0.5)
    cache.learn([(2, address(9))])
    assert (cache.address(2), cache.sample(5, fresh=True), cache.sample(5, exclude=[2])) == (
        address(9),
        (),
        contacts(3),
    )


def test_the_cache_keeps_256_valid_addresses_of_other_brokers():
    cache = PeerCache(LoneHost())
    cache.learn([*contacts(*range(2, 259), 1), (300, b"short")])
    cache.heard(301, b"")
    assert cache.contacts(range(400)) == contacts(*range(3, 259))


def test_a_broadcast_goes_to_each_neighbor_and_a_unicast_needs_a_known_address():
    world = LoneBroker(children=[6, 7])
    world.receive(8)
    world.broker.endpoint.broadcast(wire.Reset(1))
    for node in (8, 9):
        world.broker.endpoint.unicast(node, wire.Reset(1))
    assert [node for node, _ in world.take(wire.Reset)] == [6, 7, 8]


def test_brokers_with_a_key_challenge_each_other_and_stay_verified():
    world = FixedWorld(2, secret="emulated")
    world.converge(3)
    world.run(45)
    assert not world.of_kind("link_lost")
