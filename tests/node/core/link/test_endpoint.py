"""The datagram endpoint: counters, drops, salts and the copies of the rate fallback."""

import pytest

from roamcast.node import __version__, wire
from roamcast.node.core.link.airtime import broadcast_cost, unicast_cost
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.core.link.endpoint import Endpoint
from roamcast.node.types import Peer
from tests.node.support.lossy_air import LoneHost, event

ACK = wire.RelayAck(1)


class Environment(LoneHost):
    """Collects the sent datagrams with their destinations."""

    def broadcast(self, datagram):
        self.unicast(None, datagram)

    def unicast(self, destination, datagram):
        self.sent.append((destination, datagram))

    def source(self):
        return b"address"


def started(seed=1, **config):
    env = Environment(**config)
    env.random.seed(seed)
    endpoint = Endpoint(1, 1, env.config, env, wire.decode, is_established=lambda node: node == 2)
    endpoint.start()
    return endpoint


def receive(endpoint, *messages, node=2, accept=True):
    return endpoint.received(wire.encode(Peer(node, 1), 1, messages), b"", lambda *_: accept)


def test_clones_with_the_same_id_epoch_and_counter_encrypt_differently():
    clones = [started(seed, secret="emulated", encryption=True) for seed in (1, 2)]
    for clone in clones:
        clone.unicast(2, ACK)
    assert clones[0].env.sent != clones[1].env.sent


def test_encryption_and_rekeying_need_a_key():
    with pytest.raises(ValueError, match="encryption"):
        started(encryption=True)
    with pytest.raises(ValueError, match="without a key"):
        started().rekey(Keyring.from_passphrase("emulated"))


def test_an_oversize_datagram_is_dropped_and_takes_no_number():
    endpoint = started()
    for message in (ACK, wire.Relay(1, event(0, bytes(2000))), ACK):
        endpoint.broadcast(message)
    assert [wire.decode(datagram).counter for _, datagram in endpoint.env.sent] == [1, 2]
    assert endpoint.traffic.unreported() == (2, 0, {"oversize": 1})


def test_the_packet_counter_never_wraps():
    endpoint = started()
    endpoint.counter = 2**32 - 2
    endpoint.broadcast(ACK)
    endpoint.broadcast(ACK)
    assert len(endpoint.env.sent) == 1
    assert "datagram_counter" in endpoint.env.limits()


def test_stopping_reports_the_traffic_and_silences_the_endpoint():
    endpoint = started()
    for finish in (endpoint.flush_records, endpoint.stop, endpoint.flush_records):
        endpoint.broadcast(ACK)
        finish()
    assert [record["kind"] for record in endpoint.env.records] == ["node_started", "traffic", "traffic", "node_stopped"]
    assert len(endpoint.env.sent) == 2
    assert receive(endpoint, ACK) is None


@pytest.mark.parametrize(
    ("node", "marker", "drops"), [(1, [], {"own": 1}), (2, [], {"stale": 1}), (2, [wire.Addressed(1, True)], {})]
)
def test_a_rejected_datagram_counts_as_dropped_unless_it_is_a_fallback_copy(node, marker, drops):
    endpoint = started()
    assert receive(endpoint, ACK, *marker, node=node, accept=False) is None
    assert endpoint.traffic.unreported() == (0, 0, drops)


@pytest.mark.parametrize(
    ("recipient", "timed_out", "destinations"), [(1, True, [None, 2]), (1, False, [2]), (3, True, [2])]
)
def test_only_the_recipient_of_a_fallback_copy_reads_it_and_answers_with_a_copy(recipient, timed_out, destinations):
    endpoint = started()
    assert receive(endpoint, ACK, wire.Addressed(recipient, timed_out)).messages == (ACK,) * (recipient == 1)
    endpoint.unicast(2, ACK)
    assert [destination for destination, _ in endpoint.env.sent] == destinations
    assert endpoint.traffic.unreported() == (len(destinations), 1, {})


@pytest.mark.parametrize(("node", "allowed"), [(2, 20), (3, 16)])
def test_replies_are_rate_limited_except_to_established_peers(node, allowed):
    endpoint = started()
    assert sum(endpoint.reply(node, ACK) for _ in range(20)) == len(endpoint.env.sent) == allowed


def test_a_datagram_from_another_address_fails_the_mac_check():
    endpoint = started(secret="emulated")
    endpoint.broadcast(ACK)
    ((_, datagram),) = endpoint.env.sent
    assert endpoint.mac_error(datagram, b"address") is None
    assert started().mac_error(datagram, b"other") is None
    assert endpoint.received(datagram, b"other", lambda *_: True) is None
    assert endpoint.traffic.unreported()[2] == {endpoint.mac_error(datagram, b"other"): 1}


def test_the_airtime_of_broadcasts_and_unicasts_is_summed_at_their_rates():
    endpoint = started(base_rate=1e6, data_rate=11e6)
    for _ in range(2):
        endpoint.broadcast(ACK)
        endpoint.unicast(2, ACK)
    size = len(endpoint.env.sent[0][1])
    expected = 2 * broadcast_cost(size, 1e6), 2 * unicast_cost(size, 1e6, 11e6)
    assert (endpoint.broadcast_time, endpoint.unicast_time) == pytest.approx(expected)


def test_the_records_of_start_and_stop_name_the_incarnation():
    env = Environment()
    endpoint = Endpoint(3, 77, env.config, env, wire.decode)
    endpoint.start()
    env.wait(2)
    endpoint.stop()
    assert env.records == [
        {"t": 0, "kind": "node_started", "epoch": 77, "version": __version__},
        {"t": 2, "kind": "node_stopped", "epoch": 77},
    ]


@pytest.mark.parametrize(
    ("message", "is_copied"),
    [
        (wire.Data((), event(0)), True),
        (wire.ChannelFragment((), True, b""), True),
        (wire.ChannelEventFragment((), 1, True, b""), True),
        (wire.Burst(2, 3, 4, 5), True),
        (wire.Ack(2, 7, 0, 0, 0), True),
        (wire.Relay(1, event(0)), True),
        (wire.Once((), event(0)), False),
        (wire.Reset(7), False),
    ],
)
def test_only_messages_whose_loss_causes_a_timeout_get_a_copy_at_the_base_rate(message, is_copied):
    endpoint = started()
    endpoint.fallback.timed_out(2)
    endpoint.unicast(2, message)
    marked = (message, wire.Addressed(2, True))
    expected = [(None, marked), (2, marked)] if is_copied else [(2, (message,))]
    assert [(to, wire.decode(datagram).messages) for to, datagram in endpoint.env.sent] == expected


def test_overheard_copies_use_up_the_airtime_for_own_ones():
    endpoint = started(base_rate=1e5)  # each takes 7 of the 30 ms
    endpoint.fallback.timed_out(2)
    for _ in range(4):
        receive(endpoint, ACK, wire.Addressed(3, True))
    endpoint.unicast(2, ACK)
    assert [destination for destination, _ in endpoint.env.sent] == [2]


@pytest.mark.parametrize("reports_failures", [False, True])
def test_a_unicast_with_feedback_leaves_only_if_the_radio_reports_failures(reports_failures):
    endpoint = started()
    calls = []
    endpoint.env.reports_failures = reports_failures
    endpoint.env.unicast_with_feedback = lambda to, datagram, failed: calls.append((to, wire.decode(datagram), failed))
    assert endpoint.try_unicast_with_feedback(2, ACK, pytest.fail) == reports_failures
    assert calls == [(2, (Peer(1, 1), 1, (ACK,)), pytest.fail)] * reports_failures
    assert (endpoint.counter, endpoint.broadcast_time) == (len(calls), 0)


def test_a_device_notes_the_solicitation_of_another_without_accepting_its_sender():
    env = Environment()
    overheard = []
    endpoint = Endpoint(1, 1, env.config, env, wire.decode, on_overheard_solicit=lambda: overheard.append(True))
    endpoint.start()
    assert receive(endpoint, wire.Solicit()) is None
    assert receive(endpoint, ACK).messages == (ACK,)
    assert (overheard, endpoint.traffic.unreported()) == ([True], (0, 2, {}))
