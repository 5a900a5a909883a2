"""A group key for tests that make or read single datagrams."""

from roamcast.node import wire
from roamcast.node.auth.keys import Key, Keyring

KEYS = Keyring((Key(11, bytes(range(32))),), 11)
RECEIVER = 5
SEAL = wire.MacContext(KEYS.sending_key, b"here", RECEIVER)


def opened(datagram: bytes, seal: wire.MacContext | None = SEAL) -> wire.Datagram:
    """What RECEIVER reads of a datagram if it has this seal's key and source, or no key."""
    if seal is not None:
        wire.verify(datagram, Keyring((seal.key,), seal.key.number), seal.source, RECEIVER)
    return wire.decode(datagram, seal is not None)
