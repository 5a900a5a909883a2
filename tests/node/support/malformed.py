"""The reasons for which the codec may reject a datagram or a message."""

REASONS = (
    "oversize",  # too many bytes or items
    "short",  # the header, the MAC or the messages are missing
    *("magic", "version", "flags", "epoch"),  # this header field is invalid
    "encrypted",  # but this node has encryption off
    "unencrypted",  # but this node has encryption on
    "unauthenticated",  # no MAC, but this node has a key
    "authenticated",  # a MAC, but this node has no key
    "key",  # unknown key number
    "forged",  # wrong MAC
    "cbor",  # invalid or unsupported CBOR
    "noncanonical",  # trailing bytes, or a longer encoding than necessary
    "message",  # not an array that starts with a known message code
    "scope",  # the message type is not allowed in this position
    "field",  # a field has the wrong type or is out of bounds
)
