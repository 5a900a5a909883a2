"""An event with a hop limit is only for the hosts that are near at its publication."""

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.core.routing.hop_limit import MAX_LIMITED_BYTES, why_refused
from roamcast.node.core.routing.local_clients import RequestError
from roamcast.node.host.control.status import mode_of
from roamcast.node.wire.options import EventOptions
from tests.node.support.client_world import ClientWorld

LIMITED = {"n": 1, "@max_hops": 2}


@pytest.mark.parametrize(
    ("config", "arguments", "cause"),
    [
        ({"strategy": "aodv"}, (), 'node.strategy = "aodv", which reaches hosts beyond'),
        ({"strategy": "subscription", "recovery": "push"}, (), 'node.recovery = "push", which reaches hosts beyond'),
        ({}, (b"", EventOptions(retain=True)), "retained value"),
        ({}, (bytes(MAX_LIMITED_BYTES),), "split the event"),
    ],
)
def test_a_limit_that_could_not_be_kept_is_refused(config, arguments, cause):
    with pytest.raises(RequestError, match=cause):
        ClientWorld(1, **config).brokers[0].publish("c", LIMITED, *arguments)


@pytest.mark.parametrize(
    "config",
    [{}, {"strategy": "subscription"}, {"strategy": "mpl"}, {"strategy": "flood", "carry": "epidemic"}],
    ids=str,
)
def test_a_host_that_comes_later_gets_no_such_event_and_no_log_keeps_it(config):
    world = ClientWorld(2, **config)
    world.subscribe(1)
    world.run(1)
    world.brokers[0].publish("c", LIMITED)
    assert world.brokers[0].durable.log.bytes == 0
    world.publish(0, 2)
    world.run(1)
    world.link(0, 1)
    world.run(5)
    assert world.numbers(1) == [2]


@pytest.mark.parametrize("size", [0, 3000])
def test_on_the_tree_it_counts_radio_hops_and_not_tree_links(size):
    world = ClientWorld(3, range(3))
    world.subscribe(2)
    world.run(4)
    world.link(0, 2)
    world.run(2)
    world.brokers[0].publish("c", LIMITED | {"@max_hops": 1}, bytes(size))
    world.run(1)
    assert [event.hop_count for event in world.received[2]] == [1]
    assert mode_of(world.brokers[0].routing) == "tree"


def test_an_event_of_exactly_four_kibibytes_may_have_a_limit():
    assert why_refused(NodeConfig(), 4096, False) is None
    assert "found it for 4097 bytes" in why_refused(NodeConfig(), 4097, False)
