"""A device's signature, by which a broker that it did not name knows that it has moved on.

Ed25519 as in RFC 8032, section 5.1, on Python's integers, because the node needs no library for it. That takes
milliseconds, which will do once per move; signed events use `node.signing`.
"""

from __future__ import annotations

from functools import cache, lru_cache
from hashlib import sha512

PUBLIC_BYTES, SIGNATURE_BYTES = 32, 64

_P = 2**255 - 19
_ORDER = 2**252 + 27742317777372353535851937790883648493
_D = -121665 * pow(121666, -1, _P) % _P

Point = tuple[int, int, int, int]  # x, y and their product t, each times z: (x, y, z, t)
_NEUTRAL: Point = (0, 1, 1, 0)


@lru_cache(maxsize=256)
def public(secret: bytes) -> bytes:
    return _base_times(_expanded(secret)[0])


def sign(secret: bytes, message: bytes) -> bytes:
    scalar, prefix = _expanded(secret)
    nonce = _hashed(prefix + message)
    commitment = _base_times(nonce)
    answer = (nonce + _hashed(commitment + public(secret) + message) * scalar) % _ORDER
    return commitment + answer.to_bytes(32, "little")


def verifies(signer: bytes, message: bytes, signature: bytes) -> bool:
    """Whether the owner of this public key has signed. Any bytes may be given."""
    commitment, answer = signature[:32], int.from_bytes(signature[32:], "little")
    if len(signer) != PUBLIC_BYTES or len(signature) != SIGNATURE_BYTES or answer >= _ORDER:
        return False
    point = _decoded(signer)
    if point is None:
        return False
    x, y, z, t = _times(_hashed(commitment + signer + message), point)
    return _base_times(answer, (-x, y, z, -t)) == commitment


def _expanded(secret: bytes) -> tuple[int, bytes]:
    digest = sha512(secret).digest()
    return int.from_bytes(digest[:32], "little") & 2**254 - 8 | 2**254, digest[32:]


def _hashed(data: bytes) -> int:
    return int.from_bytes(sha512(data).digest(), "little") % _ORDER


def _sum(one: Point, other: Point) -> Point:
    """Section 5.1.4; it holds for any two points, also for equal ones."""
    (x1, y1, z1, t1), (x2, y2, z2, t2) = one, other
    a, b = (y1 - x1) * (y2 - x2) % _P, (y1 + x1) * (y2 + x2) % _P
    c, d = 2 * _D * t1 * t2 % _P, 2 * z1 * z2 % _P
    e, f, g, h = b - a, d - c, d + c, b + a
    return e * f % _P, g * h % _P, f * g % _P, e * h % _P


def _times(number: int, point: Point) -> Point:
    """For public numbers only: its time shows their bits."""
    total = _NEUTRAL
    for bit in f"{number:b}":
        total = _sum(total, total)
        if bit == "1":
            total = _sum(total, point)
    return total


def _base_times(number: int, total: Point = _NEUTRAL) -> bytes:
    """The encoding of `total` plus so many base points. It takes 64 sums, whatever the number."""
    for place, row in enumerate(_multiples()):
        total = _sum(total, row[number >> 4 * place & 15])
    x, y, z, _ = total
    inverse = pow(z, -1, _P)
    return (y * inverse % _P | (x * inverse % _P & 1) << 255).to_bytes(32, "little")


@cache
def _multiples() -> list[list[Point]]:
    """[i][k]: k * 16**i base points. Even k = 0 has long coordinates, so that it is no quicker to add."""
    step = _decoded((4 * pow(5, -1, _P) % _P).to_bytes(32, "little"))
    assert step is not None
    rows = []
    for _ in range(64):
        x, y, z, t = step
        row = [_sum(step, (-x, y, z, -t))]
        for _ in range(16):
            row.append(_sum(row[-1], step))
        step = row.pop()
        rows.append(row)
    return rows


def _decoded(encoding: bytes) -> Point | None:
    """Section 5.1.3; None for what is no point."""
    odd, y = divmod(int.from_bytes(encoding, "little"), 2**255)
    square = (y * y - 1) * pow(_D * y * y + 1, -1, _P) % _P
    x = pow(square, (_P + 3) // 8, _P)
    if x * x % _P != square:
        x = x * pow(2, (_P - 1) // 4, _P) % _P
    if y >= _P or x * x % _P != square or odd and not x:
        return None
    x = x if x & 1 == odd else _P - x
    return x, y, 1, x * y % _P
