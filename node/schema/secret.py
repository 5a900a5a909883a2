"""The passphrase `secret`, and the placeholder that replaces it in stored configurations."""

import re
from functools import lru_cache
from hashlib import scrypt

PLACEHOLDER = "emulated"  # a public passphrase for experiments, which real nodes refuse
MIN_LENGTH = 16  # characters, below which there is a warning
# Matches a path, a shell variable or a command substitution. Random base64 has no dot and is rarely all lowercase.
_REFERENCE = re.compile(
    r"(~|\.\.?)?(/[a-z0-9_.-]+)+|[\w./-]+\.(keys?|txt|toml)|\$([A-Z_][A-Z0-9_]*|[a-z_]+|\{\w+\}|\(.+\))"
)


def is_private(secret: object) -> bool:
    return secret not in ("", PLACEHOLDER)


def redacted(secret: str) -> str:
    return PLACEHOLDER if secret else ""


def warning(secret: str) -> str | None:
    if _REFERENCE.fullmatch(secret):
        return "looks like a path or a variable, but is used literally as the passphrase; give a key file as `keys`"
    if is_private(secret) and len(secret) < MIN_LENGTH:
        return (
            f"has fewer than {MIN_LENGTH} characters, so an outsider may guess it from one datagram; use a longer one"
        )
    return None


@lru_cache(maxsize=4)
def derive_key(passphrase: str) -> bytes:
    """Apply scrypt (RFC 7914) with 32 MiB, because one captured datagram allows offline guessing.

    The salt is fixed: nodes that have never met must derive the same key.
    """
    return scrypt(passphrase.encode(), salt=b"roamcast group key", n=2**15, r=8, p=1, maxmem=2**26, dklen=32)
