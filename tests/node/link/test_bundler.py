"""Channels on a busy radio channel, where they share broadcasts."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node import wire
from tests.node.support.lossy_air import Air, Host, event, linked
from tests.support.examples import examples


def busy_star(air, leaves, is_busy=lambda now: True, **config):
    hosts = [Host(air, 2**32 - 1 - n, **{"data_rate": 6e6} | config) for n in range(leaves + 1)]
    for host in hosts:
        host.monitor.is_busy = is_busy
    return hosts[0], hosts[1:], linked(*hosts, link_token=2**32 - 1)


@pytest.mark.parametrize(("config", "datagrams"), [({}, 1), ({"data_rate": 24e6}, 3), ({"multicast": False}, 3)])
def test_links_share_one_broadcast_unless_unicasts_are_much_faster(config, datagrams):
    air = Air()
    hub, leaves, links = busy_star(air, 3, **config)
    for n, link in enumerate(links):
        hub.links.send([link], event(n))
    air.run(2.0)
    assert len(hub.sent) == datagrams
    assert [leaf.received[link] for leaf, link in zip(leaves, links)] == [[event(n)] for n in range(3)]


@settings(max_examples=examples(40))
@given(seed=st.integers(0, 10**6), count=st.sampled_from([1, 3, 20]), period=st.sampled_from([0.1, 0.7, 1000.0]))
def test_everything_arrives_once_and_in_order_while_the_mode_changes(seed, count, period):
    air = Air(seed, 0.3)
    hub, leaves, links = busy_star(air, count, lambda now: now // period % 2 == 0, queue_delay=60, channel_give_up=60)
    sent = [event(n, bytes(air.random.choice([0, 900, 2500]))) for n in range(20)]
    for n, message in enumerate(sent):
        air.at(n * 0.05, lambda message=message: hub.links.send(links, message))
        air.at(n * 0.05, lambda message=message: leaves[0].links.send(links[:1], message))
    air.run(60.0)
    assert all(leaf.received[link] == sent for leaf, link in zip(leaves, links)) and hub.received[links[0]] == sent


def test_the_timer_survives_an_ack_that_cancels_a_retransmission():
    air = Air(loss=1.0)
    hub, (leaf,), (link,) = busy_star(air, 1)
    for n in range(20):
        hub.links.send([link], event(n, bytes(900 if n else 0)))
    channel = hub.links._links[link]
    air.run(1.0, stop=lambda: bool(channel.lost))
    hub.links.hop_handlers[wire.Ack](leaf.local, wire.Ack(hub.local.node, link.link_token, 1, 0, 0))
    assert not channel.peek(), "the window is still full"
    air.run(15.0)
    assert [reason for _, _, reason in hub.failed] == ["channel"]
