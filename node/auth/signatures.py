"""Signed events: a node signs what it publishes, and checks every event before any other part sees it.

docs/security.md, "Signed events". A signature covers the event's id, time, attributes and payload, and a hash of the
group key that its publisher sent with, so that a new group key makes all recorded events worthless. Two bytes in front
of it name that key and the publisher's. A node that lacks either sees so without computing.
"""

from __future__ import annotations

from hashlib import blake2s

from roamcast.node import schema, wire
from roamcast.node.auth import signing
from roamcast.node.auth.keys import Key
from roamcast.node.auth.signing import SigningKeys
from roamcast.node.link.endpoint import Endpoint
from roamcast.node.types import NodeId
from roamcast.node.util.containers import SeenSet
from roamcast.node.wire.events import AnyEvent, record_fields, untagged
from roamcast.node.wire.messages import CLASSES

HEAD, SIGNATURE_BYTES = 2, 66
VALID = 4096  # events that need no second check, as when each neighbor floods a copy

# Where a message carries another. HANDED has a list, which roaming/handoff.py checks event by event.
_CARRIED: dict[type[wire.Message], int] = {
    CLASSES[name]: place
    for name, table in schema.messages().items()
    for place, field in enumerate(table.fields)
    if field.type.kind == "message"
}


class Signatures:
    """`seams.Signer` and `seams.Verifier` of a broker or a device."""

    def __init__(self, endpoint: Endpoint, given: SigningKeys | None) -> None:
        """Without `given`, it uses the stand-ins. ValueError without a group key, PluginError without the library."""
        if not endpoint.keyed:
            raise ValueError("signatures: found true without a group key; give the node one")
        signing.require_library()
        self._endpoint = endpoint
        self._env, config = endpoint.env, endpoint.config
        self._oldest = config.replay_window + (0.0 if config.recovery == "none" else config.cache_lifetime)
        self.set_keys(given or SigningKeys(signing.emulated_key(endpoint.local.node), None))

    def set_keys(self, given: SigningKeys) -> None:
        """Sign with this key and check by this roster from now on."""
        self._signing = given
        self._sign = signing.signer(given.private)
        self._valid: SeenSet[bytes] = SeenSet(VALID)

    def sign(self, event: wire.Event) -> wire.Event:
        assert self._endpoint.keys is not None
        group = self._endpoint.keys.sending_key
        head = bytes((group.number, signing.public_key(self._signing.private)[0]))
        return event._replace(signature=head + self._sign(_text(event, group, head)))

    def verify(self, message: wire.Message, giver: NodeId) -> bool:
        while (place := _CARRIED.get(type(message))) is not None:
            message = message[place]
        if not isinstance(message, (wire.Event, wire.TaggedEvent)):
            return True
        reason = self._fault(message)
        if reason:
            self._endpoint.dropped(reason)
            if self._endpoint.limiter.allow("event_rejected_records"):
                self._env.record("event_rejected", **record_fields(message), giver=giver, reason=reason)
        return not reason

    def clamp_publication_time(self, published_at: float) -> float:
        """When a late event was published (s), but no earlier than replay and recovery reach. No signature covers its
        age, and a client gets no event from before it subscribed."""
        return max(published_at, self._env.now() - self._oldest)

    def _fault(self, event: AnyEvent) -> str:
        """Why the event is dropped; empty if its signature is valid."""
        if len(event.signature) != SIGNATURE_BYTES:
            return "unsigned"
        assert self._endpoint.keys is not None
        head, signature = event.signature[:HEAD], event.signature[HEAD:]
        group = self._endpoint.keys.get(head[0])
        if group is None:
            return "signed_elsewhere"
        keys = [key for key in self._signing.keys_of(event.source) if key[0] == head[1]]
        if not keys:
            return "unknown_signer"
        text = _text(event, group, head)
        name = blake2s(signature + text).digest()
        if name in self._valid:
            return ""
        if any(signing.holds(key, signature, text) for key in keys):
            self._valid.add_if_new(name)
            return ""
        return "bad_signature"


def _text(event: AnyEvent, group: Key, head: bytes) -> bytes:
    """What is signed: the event as its publisher made it, in the one encoding that the wire has for it."""
    network = blake2s(key=group.secret, person=b"events").digest()
    return network + wire.encode_message(untagged(event)._replace(hop_count=0, signature=head))
