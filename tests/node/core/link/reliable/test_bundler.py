"""Channels on a busy radio channel, where they share broadcasts."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.types import LinkId
from tests.node.support.lossy_air import Air, Host, LoneHost, event, event_of_size, linked
from tests.support.examples import examples


def busy_star(air, leaves, is_busy=lambda now: True, **config):
    hosts = [Host(air, 2**32 - 1 - n, **{"data_rate": 6e6} | config) for n in range(leaves + 1)]
    for host in hosts:
        host.monitor.is_busy = is_busy
    return hosts[0], hosts[1:], linked(*hosts, link_token=2**32 - 1)


@pytest.mark.parametrize(("config", "datagrams"), [({}, 1), ({"data_rate": 12e6}, 3), ({"multicast": False}, 3)])
def test_links_share_one_broadcast_unless_unicasts_are_much_faster(config, datagrams):
    air = Air()
    hub, leaves, links = busy_star(air, 3, **config)
    for n, link in enumerate(links):
        hub.links.send([link], event(n))
    air.run(2.0)
    assert len(hub.sent) == datagrams
    assert [leaf.received[link] for leaf, link in zip(leaves, links)] == [[event(n)] for n in range(3)]


@pytest.mark.extended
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
    assert all(leaf.received[link] == sent for leaf, link in zip(leaves, links))
    assert hub.received[links[0]] == sent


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


def busy_host(peers=1, **config):
    host = LoneHost(**{"data_rate": 9e6} | config)
    host.monitor.is_busy = lambda now: True
    links = [LinkId(1, 2 + n, 7) for n in range(peers)]
    for link in links:
        host.links.open(link)
    return host, links


@pytest.mark.parametrize(("loss", "peers", "airtimes"), [(0, 1, 1), (0.2, 1, 2.5), (0.5, 2, 13), (1, 1, 17)])
def test_the_pause_between_bundles_grows_with_the_loss(loss, peers, airtimes):
    host, links = busy_host(peers)
    sizes = []
    host.monitor.count = sizes.append
    for channel in host.links.channels():
        channel.bundled = True
        channel.broadcast_loss = loss
    for n in range(2):
        host.links.send(links[:1], event_of_size(977, n))
        host.wait(0.003)  # together they would form a burst
    host.wait(0.044)
    assert host.times(wire.Data) == [0.0025, round(0.0025 + airtimes * broadcast_cost(1000, 6e6), 6)]
    assert sizes == [1000, 1000]


@pytest.mark.parametrize(("size", "second"), [(476, 0.0325), (477, 0.0125)])
def test_after_a_bundle_under_half_full_the_next_waits_for_more_events(size, second):
    host, links = busy_host(base_rate=4e6, data_rate=4e6)  # 1,000 bytes per bundle
    for wait in (0.01, 0.03):
        host.links.send(links, event_of_size(size))
        host.wait(wait)
    assert host.times(wire.Data) == [0.0025, second]


@pytest.mark.parametrize(("size", "bundles"), [(477, [[1, 0]]), (478, [[1], [0]]), (1020, [[1], [0]])])
def test_a_bundle_takes_the_oldest_events_that_fit(size, bundles):
    host, links = busy_host(2, base_rate=4e6, data_rate=4e6)
    for n in (1, 0):
        host.links.send([links[n]], event_of_size(size, n))
        host.wait(0.001)
    host.wait(0.02)
    assert [[data.message.sequence for data in messages] for _, _, messages in host.sent] == bundles


@pytest.mark.parametrize(("size", "recipients"), [(300, [16, 1]), (1000, [8, 8, 1])])
def test_a_segment_has_as_many_recipients_as_fit_up_to_sixteen(size, recipients):
    host, links = busy_host(17)
    host.links.send(links, event_of_size(size))
    host.wait(0.02)
    assert [len(data.recipients) for data in host.messages(wire.Data)] == recipients


def test_an_ack_is_broadcast_and_repeated_in_two_more_bundles():
    host, links = busy_host(2)
    host.receive(2, wire.Data(((1, 7, 0),), event(0)))
    host.wait(0.1)
    for n in range(3):
        host.links.send(links[1:], event_of_size(900, n))
    host.wait(0.02)
    assert {destination for _, destination, _ in host.sent} == {None}
    assert [sum(type(one) is wire.Ack for one in messages) for _, _, messages in host.sent] == [1, 1, 1, 0]


def test_a_session_without_a_backlog_stays_out_of_bundles():
    host, links = busy_host()
    host.links.open(session := LinkId(1, 9, 7), ack_listener=host)
    host.links.send([*links, session], event_of_size(1000))
    host.wait(0.03)
    assert {(node, data.recipients[0][0], len(data.recipients)) for _, node, (data,) in host.sent} == {
        (None, 2, 1),
        (9, 9, 1),
    }


def test_acks_that_do_not_fit_a_bundle_follow_in_the_next():
    host, links = busy_host(10)
    for node in range(2, 12):
        host.receive(node, wire.Data(((1, 7, 1),), event(1)))
    host.links.send(links[:1], event_of_size(1000))
    host.wait(0.02)
    assert len(host.sent) == 2
    assert {ack.recipient for ack in host.messages(wire.Ack)} == set(range(2, 12))


def test_an_event_gets_all_its_recipients_before_the_next_one_starts():
    host, links = busy_host(2)
    for n in range(2):
        host.links.send(links, event_of_size(900, n))
    host.wait(0.02)
    assert [len(data.recipients) for data in host.messages(wire.Data)] == [2, 2]
