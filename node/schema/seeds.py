"""The setting `seeds`: IPv4 addresses with optional ports. Files give a list, which the setting holds as one string."""

import json
from collections.abc import Iterable
from ipaddress import IPv4Address

MAX_SEEDS = 32
ADDRESS_BYTES = 6  # IPv4 address and UDP port
FIRST_HOST = IPv4Address("10.0.0.1")  # in every emulated world
EXPECTED = f'a list of up to {MAX_SEEDS} IPv4 addresses, such as ["192.0.2.1", "192.0.2.2:4711"]'


def join(seeds: Iterable[object]) -> str:
    return ", ".join(map(str, seeds))


def parse(text: str, default_port: int) -> list[bytes]:
    """Return the distinct packed addresses. Raises ValueError, whose message is the invalid part."""
    addresses = []
    for seed in text.replace(",", " ").split():
        host, colon, port = seed.partition(":")
        try:
            addresses.append(pack(host, int(port) if colon else default_port))
        except (ValueError, OverflowError):
            raise ValueError(json.dumps(seed)) from None
    if len(addresses) > MAX_SEEDS:
        raise ValueError(f"{len(addresses)} addresses")
    return list(dict.fromkeys(addresses))


def pack(host: str | IPv4Address, port: int) -> bytes:
    return IPv4Address(host).packed + port.to_bytes(2, "big")


def unpack(address: bytes) -> tuple[str, int]:
    return ".".join(map(str, address[:4])), int.from_bytes(address[4:], "big")
