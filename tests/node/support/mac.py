"""A group key for tests that make or read single datagrams."""

from roamcast.node import wire
from roamcast.node.core.link.auth.keys import Key, Keyring

KEYS = Keyring((Key(11, bytes(range(32))),), 11)
RECEIVER = 5
MAC_CONTEXT = wire.MacContext(KEYS.sending_key, b"here", RECEIVER)


def verify_and_decode(datagram: bytes, mac: wire.MacContext | None = MAC_CONTEXT) -> wire.Datagram:
    """Verify and decode a datagram as RECEIVER, with this context's key and source, or without a key."""
    if mac is not None:
        wire.verify(datagram, Keyring((mac.key,), mac.key.number), mac.source, RECEIVER)
    return wire.decode(datagram, mac is not None)
