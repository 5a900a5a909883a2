"""The rules of replay protection, one at a time. The test plays the peer, whose datagrams have a valid MAC."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.auth.challenge import Challenges
from roamcast.node.core.link.auth.keys import Key
from roamcast.node.core.link.handshake_budget import HandshakeBudget
from roamcast.node.types import Peer
from tests.node.support.lossy_air import LoneHost

PEER = Peer(2, 9)
MESSAGE = wire.Reset(7)
BEACON = wire.Beat(1, 2)
NONCE = b"of peer."


class KeyedHost(LoneHost):
    def __init__(self, **config):
        super().__init__(**config)
        self.challenges = Challenges(self, Key(0, bytes(32)), HandshakeBudget(self))
        self.peer_counter = 0

    def admit(self, *messages, sender=PEER, is_unicast=True):
        self.peer_counter += 1
        return self.challenges.admit(wire.Datagram(sender, self.peer_counter, messages), b"there", is_unicast)

    def verify(self):
        assert self.admit(MESSAGE) is None
        assert self.admit(wire.Reply(self.messages(wire.Challenge)[-1].nonce), BEACON) == (BEACON,)
        self.sent.clear()


def test_the_pause_between_challenges_doubles_up_to_two_seconds_and_a_nonce_serves_for_three():
    host = KeyedHost()
    for start in (0, 100):
        host.air.run(start)
        host.sent.clear()
        for _ in range(48):
            host.admit(MESSAGE)
            host.wait(0.125)
        assert [time - start for time in host.times(wire.Challenge)] == [0, 0.25, 0.75, 1.75, 3.75, 5.75]
        nonces = [challenge.nonce for challenge in host.messages(wire.Challenge)]
        assert list(map(nonces.index, nonces)) == [0, 0, 0, 0, 4, 4]
    assert host.drops == {"unverified_sender": 96}


@pytest.mark.parametrize(("hello_interval", "scale"), [(0.25, 1), (2.0, 4), (60.0, 10)])
def test_a_verification_is_renewed_after_18_seconds_and_lasts_30_or_longer_with_slow_beacons(hello_interval, scale):
    host = KeyedHost(hello_interval=hello_interval)
    host.verify()
    admitted = []
    for _ in range(32):
        host.wait(scale)
        admitted.append(host.admit(MESSAGE))
    assert admitted == [(MESSAGE,)] * 30 + [None] * 2
    assert host.times(wire.Challenge)[0] == 18 * scale


@pytest.mark.parametrize(("silence", "admitted"), [(5, (MESSAGE,)), (5.1, None)])
def test_twenty_beacon_intervals_of_silence_end_a_verification(silence, admitted):
    host = KeyedHost(hello_interval=0.25)
    host.verify()
    host.wait(silence)
    assert host.admit(MESSAGE) == admitted


def test_a_reply_by_unicast_repeats_the_beacon_and_a_broadcast_challenge_is_answered_once_on_the_next():
    host = KeyedHost()
    host.verify()
    own = wire.Beat(5, 6)
    assert host.challenges.piggyback((own,)) == ()
    assert host.admit(BEACON, wire.Challenge(NONCE), is_unicast=False) == (BEACON,)
    assert host.admit(wire.Challenge(bytes(8))) == ()
    assert host.sent == [(0, 2, (wire.Reply(bytes(8)), own))]
    extras = [host.challenges.piggyback((first,)) for first in (MESSAGE, own, own)]
    assert extras == [(), (wire.Reply(NONCE),), ()]


@pytest.mark.parametrize(("hello_interval", "has_beacons"), [(0.5, False), (3.0, True)])
def test_a_broadcast_challenge_is_answered_by_unicast_if_no_beacon_would_come_in_time(hello_interval, has_beacons):
    host = KeyedHost(hello_interval=hello_interval)
    host.verify()
    if has_beacons:
        host.challenges.piggyback((BEACON,))
    host.admit(BEACON, wire.Challenge(NONCE), is_unicast=False)
    assert host.messages(wire.Reply) == [wire.Reply(NONCE)]


def test_beyond_the_budget_only_the_sender_of_a_unicast_is_challenged_at_once_and_the_others_on_one_early_beacon():
    host = KeyedHost(base_rate=1e5)
    host.challenges.piggyback((BEACON,))
    for node in (2, 3, 4):
        host.admit(BEACON, sender=Peer(node, 1), is_unicast=False)
    host.admit(MESSAGE, sender=Peer(5, 1))
    assert [destination for _, destination, _ in host.sent] == [2, 5]
    times = []
    for _ in range(40):
        host.wait(0.5)
        times += [host.now() for _ in host.challenges.piggyback((BEACON,))]
    assert times == [1, 16]


def test_an_own_datagram_and_a_replay_are_counted_but_not_the_second_copy_of_the_rate_fallback():
    host = KeyedHost()
    host.verify()
    host.drops.clear()
    assert host.admit(MESSAGE, sender=host.local) is None
    for messages in [(MESSAGE,), (MESSAGE, wire.Addressed(1, True))]:
        assert host.challenges.admit(wire.Datagram(PEER, 2, messages), b"there") is None
    assert (host.drops, host.sent) == ({"own": 1, "stale": 1}, [])
