"""Encrypted datagrams."""

import sys
from dataclasses import replace

import pytest

from roamcast.node import wire
from roamcast.node.core.link.auth.keys import Key, Keyring
from roamcast.node.schema import encryption
from roamcast.node.schema.plugins import PluginError
from roamcast.node.types import Peer
from tests.node.support.radio_world import RadioWorld

KEY = Key(3, bytes(range(32)))
KEYS = Keyring((KEY,), 3)
MAC = wire.MacContext(KEY, b"source", 2)
SALT = b"saltsalt"


def data(payload: bytes) -> wire.Data:
    return wire.Data((), wire.Event(1, 1, 1, 0.0, 0, {"patient": "alice"}, payload))


def encrypted(message: wire.Message) -> bytes:
    return wire.encode(Peer(1, 1), 1, [message], MAC, SALT)


def test_the_format_is_the_same_on_every_machine():
    assert (
        encryption.encrypt(KEY.secret, b"header", SALT, b"body").hex()
        == "73616c7473616c748c053d8757cc8178281990611b32f9e58db8d3b7"
    )


def test_the_largest_message_fits_the_minimum_mtu_of_ipv6():
    size = 300 + wire.MAX_BODY - wire.encoded_size(data(bytes(300)))
    datagram = encrypted(data(bytes(size)))
    assert len(datagram) == wire.MAX_DATAGRAM + encryption.OVERHEAD <= 1280 - 48
    assert b"alice" not in datagram
    assert bytes(8) not in datagram
    wire.verify(datagram, KEYS, b"source", 2)
    assert wire.decode(wire.decrypt(datagram, KEYS), True).messages == (data(bytes(size)),)
    with pytest.raises(wire.TooLong):
        encrypted(data(bytes(size + 1)))


def test_the_cipher_itself_rejects_every_change_and_truncation():
    datagram = encrypted(data(b"payload"))
    for at in range(4, len(datagram) - 8):
        for damaged in (datagram[:at] + bytes([datagram[at] ^ 1]) + datagram[at + 1 :], datagram[:at]):
            with pytest.raises(wire.Malformed):
                wire.decrypt(damaged, KEYS)


def test_even_a_repeated_nonce_reuses_no_key_stream():
    first, second = (encrypted(data(bytes(500) + last))[24:] for last in (b"a", b"b"))
    assert sum(a == b for a, b in zip(first, second, strict=True)) < 15


def test_a_missing_library_names_the_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "cryptography.hazmat.primitives.ciphers.aead", None)
    encryption._cipher.cache_clear()
    with pytest.raises(PluginError, match="extra `encryption`"):
        encryption.require_library()


def test_an_encryption_mismatch_is_reported():
    world = RadioWorld(2, secret="emulated", encryption=True)
    world.crash(1)
    world.config = replace(world.config, encryption=False)
    world.boot(1)
    world.link(0, 1)
    world.run(3)
    drops = {(record["node"], row["reason"]) for record in world.of_kind("traffic") for row in record["dropped"]}
    assert drops == {(0, "unencrypted"), (1, "encrypted")}
    assert not world.of_kind("neighbor_up")


def test_a_key_change_keeps_the_link():
    world = RadioWorld(2, secret="emulated", encryption=True)
    world.link(0, 1)
    keys = (*Keyring.from_passphrase("emulated").keys, KEY)
    for keyring in (Keyring(keys, 0), Keyring(keys, 3), KEYS):
        for broker in world.brokers.values():
            broker.rekey(keyring)
            world.run(2)
    assert world.of_kind("link_gained")
    assert not world.of_kind("link_lost")
