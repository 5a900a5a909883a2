"""Signed events: a node signs its publications, and verifies received events before routing them (docs/security.md).

A signature covers the event's id, time, attributes, payload and options, and a hash of the group key, so that a key
change invalidates recorded events. A two-byte hint in front of it identifies the group key and the publisher's key.
"""

import math
from hashlib import blake2s

from roamcast.node import schema, wire
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.link.auth import signing
from roamcast.node.core.link.auth.keys import Key
from roamcast.node.core.link.auth.signing import SigningKeys
from roamcast.node.core.link.endpoint import Endpoint
from roamcast.node.types import NodeId
from roamcast.node.util.containers import SeenSet
from roamcast.node.wire.classes import CLASSES
from roamcast.node.wire.events import AnyEvent, record_fields, untagged

# This many bytes before a signature tell a publisher's keys apart, so that a receiver verifies with only one.
KEY_HINT_BYTES = 2
# These bytes are the key hint and the 64 of an Ed25519 signature.
SIGNATURE_BYTES = 66
# This many results are cached, because with flooding every neighbor sends a copy.
MAX_VERIFIED = 4096

# The index of the nested message in each envelope. Roaming verifies the lists in HANDED and SESSION itself.
_INNER_FIELD: dict[type[wire.Message], int] = {
    CLASSES[name]: index
    for name, table in schema.messages().items()
    for index, field in enumerate(table.fields)
    if field.type.kind == "message"
}


class Signatures(Layer):
    """Signs and verifies events for a broker or roaming client."""

    def __init__(self, endpoint: Endpoint, keys: SigningKeys | None) -> None:
        """None selects emulated keys. Raises ValueError without a group key, PluginError without the library."""
        if endpoint.keys is None:
            raise ValueError("signatures: found true without a group key; give the node one")
        signing.require_library()
        super().__init__()
        self._endpoint = endpoint
        self._env = endpoint.env
        config = endpoint.config
        self._max_age = config.backfill_window + (0.0 if "gossip" not in config.features() else config.cache_lifetime)
        if "carrying" in config.features():
            self._max_age = math.inf  # an event may have any lifetime
        self.set_keys(keys or SigningKeys(signing.emulated_key(endpoint.local.node), None))

    def set_keys(self, keys: SigningKeys) -> None:
        """Switch to this private key and roster."""
        self._signing = keys
        self._sign = signing.signer(keys.private)
        self._verified: SeenSet[bytes] = SeenSet(MAX_VERIFIED)

    def published(self, event: wire.Event) -> wire.Event:
        """Return the event with this node's signature."""
        assert self._endpoint.keys is not None
        group = self._endpoint.keys.sending_key
        key_hint = bytes((group.number, signing.public_key(self._signing.private)[0]))
        return event._replace(signature=key_hint + self._sign(_signed_data(event, group, key_hint)))

    def admits(self, message: wire.Message, previous_hop: NodeId) -> bool:
        """Return False, and record the reason, if the message is or contains an event without a valid signature."""
        while (index := _INNER_FIELD.get(type(message))) is not None:
            message = message[index]
        if not isinstance(message, (wire.Event, wire.TaggedEvent)):
            return True
        reason = self._rejection_reason(message)
        if reason:
            self._endpoint.dropped(reason)
            if self._endpoint.limiter.allow("event_rejected_records"):
                self._env.record("event_rejected", **record_fields(message), received_from=previous_hop, reason=reason)
        return not reason

    def publication_time(self, published_at: float) -> float:
        """Return a late event's publication time (s), limited to the reach of backfill and recovery.

        The age is not signed. A forged one could hide the event from clients that seem to have subscribed later.
        """
        return max(published_at, self._env.now() - self._max_age)

    def _rejection_reason(self, event: AnyEvent) -> str:
        """Return the drop reason, or an empty string if the signature is valid."""
        if len(event.signature) != SIGNATURE_BYTES:
            return "unsigned"
        assert self._endpoint.keys is not None
        key_hint = event.signature[:KEY_HINT_BYTES]
        signature = event.signature[KEY_HINT_BYTES:]
        group = self._endpoint.keys.get(key_hint[0])
        if group is None:
            return "unknown_group_key"
        keys = [key for key in self._signing.keys_of(event.source) if key[0] == key_hint[1]]
        if not keys:
            return "unknown_signer"
        data = _signed_data(event, group, key_hint)
        digest = blake2s(signature + data).digest()
        if digest in self._verified:
            return ""
        if any(signing.verify(key, signature, data) for key in keys):
            self._verified.add_if_new(digest)
            return ""
        return "bad_signature"


def _signed_data(event: AnyEvent, group: Key, key_hint: bytes) -> bytes:
    network = blake2s(key=group.secret, person=b"events").digest()
    return network + wire.encode_message(untagged(event)._replace(hop_count=0, signature=key_hint, stamp=b""))
