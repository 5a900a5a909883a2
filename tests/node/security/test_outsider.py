"""Threat model, row 1: an outsider against a network with a group key."""

import io
from functools import partial

import pytest

from roamcast.node import wire
from roamcast.node.core.link.auth.keys import Key
from roamcast.node.host.recording.journal import JournaledBroker
from roamcast.node.host.recording.journal_replay import replay
from roamcast.node.types import Peer
from tests.node.security.network import ATTACKER_ADDRESS, MAX_U32, SECRET, WRONG_KEY, Network, hello, warmed_up
from tests.node.support.radio_world import RadioWorld

DEVICE = 3
MAX_DELAY = 35.0  # s
either_receiver = pytest.mark.parametrize("receiver", [1, DEVICE], ids=["broker", "device"])
keyed_network = partial(warmed_up, 3, 1, secret=SECRET)


def withhold(network, receiver, seconds):
    """Jam the receiver for a while, and return the datagrams of broker 0 that it missed."""
    missed = []

    def sniff(destination, datagram):
        if destination in (None, receiver) and wire.decode(datagram, True).sender.node == 0:
            missed.append(datagram)

    network.unlink(0, receiver)
    network.sniffers.append(sniff)
    network.brokers[0].publish("app", {"x": 0})
    network.run(seconds)
    network.sniffers.remove(sniff)
    return missed


@pytest.mark.extended_after(1)
@either_receiver
@pytest.mark.parametrize(
    ("key", "reason"), [(None, "unauthenticated"), (Key(9, bytes(32)), "key"), (WRONG_KEY, "forged")]
)
def test_forged_datagram_is_rejected_and_changes_only_a_counter(key, reason, receiver):
    (network, attacker) = keyed_network(key=key)
    (control, _) = keyed_network(key=key)
    link_token = attacker.links[0, receiver].link_token
    for message in (
        wire.Reset(link_token),
        wire.Ack(receiver, link_token, 1000, 0, 0),
        wire.Challenge(bytes(8)),
        hello(1000),
    ):
        attacker.spoof(0, receiver, message)
        for sender in (Peer(0, 1), Peer(0, MAX_U32), Peer(99, 1)):
            attacker.send(sender, MAX_U32, receiver, message)
    assert attacker.accepted == 0
    assert network.delivery_errors() == control.delivery_errors() == []
    assert network.drops() - control.drops() == {reason: 16}
    assert network.capture == control.capture
    assert network.records.hash.digest() == control.records.hash.digest()


@either_receiver
def test_altered_datagram_is_rejected(receiver):
    network, _ = keyed_network()
    datagrams = withhold(network, receiver, 0.6)
    source = network.source(0)
    assert len(datagrams) > 1
    for datagram in dict.fromkeys(datagrams):  # the rate fallback sends some twice
        flipped = [(int.from_bytes(datagram) ^ 1 << bit).to_bytes(len(datagram)) for bit in range(8 * len(datagram))]
        resized = [datagram[:length] for length in range(len(datagram))] + [datagram + b"\0"]
        assert not any(network.inject(receiver, altered, source) for altered in flipped + resized)
        assert not network.inject(receiver, datagram, ATTACKER_ADDRESS)
        assert network.inject(receiver, datagram, source)


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("restart", [(), (1,), (0, 1, 2, DEVICE)], ids=["no restart", "one restart", "all restart"])
@pytest.mark.parametrize("delay", [0.0, 5.0, 40.0])
def test_no_datagram_is_accepted_twice(delay, restart):
    network = Network(3, 1, secret=SECRET)
    network.run_workload(5.0)
    frames = list(network.capture)
    assert 50 < len(frames) < network.capture.maxlen, "the capture must include the first handshakes"
    for host in restart:
        network.crash(host)
        network.boot(host)
    network.run(delay)
    for sender, receivers, datagram in frames * 2:
        assert not any(network.inject(receiver, datagram, network.source(sender)) for receiver in receivers)
        network.run(0.05)  # for the challenges that the replay causes
    assert not network.delivery_errors()


@pytest.mark.extended
@either_receiver
@pytest.mark.parametrize("phase", [0.0, 3.0, 8.0])
def test_delayed_datagram_expires_within_35_s(receiver, phase):
    """The attacker releases withheld datagrams one by one, so that their sender never seems to fall silent."""
    network, _ = keyed_network()
    network.run(phase)
    start = network.time
    queue = []
    delays = []
    while network.time < start + 2 * MAX_DELAY:
        queue += withhold(network, receiver, 1.0)
        if network.inject(receiver, queue.pop(0), network.source(0)):
            delays.append(network.time - start)
    assert 5.0 < max(delays) < MAX_DELAY


def test_rejected_datagrams_do_not_fill_the_journal(tmp_path):
    journal = io.StringIO()
    world = RadioWorld(1, make=partial(JournaledBroker, journal), secret=SECRET)
    contexts = (wire.MacContext(WRONG_KEY, ATTACKER_ADDRESS), None)
    junk = [bytes(2048), *(wire.encode(Peer(7, 1), 1, [hello(1)], context) for context in contexts)]
    at_start = journal.tell()  # with the settings, which grow with each new key
    for datagram in junk * 1000:
        assert not world.brokers[0].datagram_received(datagram, None, ATTACKER_ADDRESS)
        world.run(0.003)
    world.stop(0)
    assert journal.tell() - at_start < 5_300
    (tmp_path / "journal").write_text(journal.getvalue())
    assert list(replay(tmp_path / "journal", pytest.fail)) == world.records
