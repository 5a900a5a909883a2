"""Group keys. A node holds several, so that a network can rotate keys without an outage (RFC 8967, section 3.1).

The header carries the key number, so a receiver computes only one MAC.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from roamcast.node.schema.secret import derive_key

# A key has this many bytes, which is the most that BLAKE2s takes.
KEY_BYTES = 32
# A key's number must fit into four bits of the header's flags.
KEY_NUMBERS = range(16)


@dataclass(frozen=True, slots=True)
class Key:
    """One group key. Raises ValueError for a number outside KEY_NUMBERS or a secret that is not KEY_BYTES long."""

    number: int
    secret: bytes = field(repr=False)

    def __post_init__(self) -> None:
        if type(self.number) is not int or self.number not in KEY_NUMBERS:
            raise ValueError(f"found the key number {self.number!r}; use 0 to {KEY_NUMBERS[-1]}")
        if len(self.secret) != KEY_BYTES:
            raise ValueError(f"key {self.number} has {len(self.secret)} bytes; a key has {KEY_BYTES}")


@dataclass(frozen=True, slots=True)
class Keyring:
    """The accepted keys, and the number of the sending key. Raises ValueError for a duplicate or missing number."""

    keys: tuple[Key, ...]
    sending: int

    def __post_init__(self) -> None:
        numbers = self.numbers
        if len(set(numbers)) < len(numbers):
            raise ValueError(f"found the key numbers {numbers}; give each key its own")
        if self.sending not in numbers:
            raise ValueError(f"key {self.sending} is the sending key, but the keys have the numbers {numbers}")

    @classmethod
    def from_passphrase(cls, secret: str) -> Keyring | None:
        """Return a keyring with key 0 derived from the passphrase, or None if the passphrase is empty."""
        return cls((Key(0, derive_key(secret)),), 0) if secret else None

    @property
    def numbers(self) -> list[int]:
        return [key.number for key in self.keys]

    @property
    def sending_key(self) -> Key:
        return self.keys[self.numbers.index(self.sending)]

    def get(self, number: int) -> Key | None:
        for key in self.keys:
            if key.number == number:
                return key
        return None
