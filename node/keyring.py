"""The group keys of a node: several at once, so that a network can change its key without an outage.

RFC 8967, section 3.1. A node accepts datagrams under every key of its ring and sends under one of them. The header
carries the key's number, so a receiver computes one tag however many keys it has.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from hashlib import blake2s

KEY_BYTES = 32
NUMBERS = range(16)  # four bits of the header's flags


@dataclass(frozen=True, slots=True)
class Key:
    """One group key. Raises ValueError for a number outside NUMBERS or a secret that is not KEY_BYTES long."""

    number: int
    secret: bytes = field(repr=False)

    def __post_init__(self) -> None:
        if type(self.number) is not int or self.number not in NUMBERS:
            raise ValueError(f"found the key number {self.number!r}; use 0 to {NUMBERS[-1]}")
        if len(self.secret) != KEY_BYTES:
            raise ValueError(f"key {self.number} has {len(self.secret)} bytes; a key has {KEY_BYTES}")


@dataclass(frozen=True, slots=True)
class Keyring:
    """The keys that a node accepts, and the number of the one that it sends with. Raises ValueError if two keys have
    one number, or none has the number `sending`."""

    keys: tuple[Key, ...]
    sending: int

    def __post_init__(self) -> None:
        numbers = self.numbers
        if len(set(numbers)) < len(numbers):
            raise ValueError(f"found the key numbers {numbers}; give each key its own")
        if self.sending not in numbers:
            raise ValueError(f"key {self.sending} is to send, but the keys have the numbers {numbers}")

    @classmethod
    def of_text(cls, secret: str) -> Keyring | None:
        """The ring of a configuration's `secret`, with one key of number 0; None for an empty text."""
        return cls((Key(0, blake2s(secret.encode()).digest()),), 0) if secret else None

    @property
    def numbers(self) -> list[int]:
        return [key.number for key in self.keys]

    @property
    def sender(self) -> Key:
        """The key that sends."""
        return self.keys[self.numbers.index(self.sending)]

    def get(self, number: int) -> Key | None:
        for key in self.keys:
            if key.number == number:
                return key
        return None
