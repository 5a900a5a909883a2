"""Counter-based random numbers: draws that depend only on a key and a time.

With a sequential generator, two runs diverge as soon as one of them sends an extra frame. Here a draw is a hash of
(seed, purpose, ids, time), so two protocols that transmit at the same time see the same channel (common random
numbers). The hash is the finalizer of SplitMix64 (Steele, Lea and Flood, "Fast splittable pseudorandom number
generators", 2014).
"""

import random
from statistics import NormalDist
from typing import Final

_MASK: Final = (1 << 64) - 1
_GOLDEN: Final = 0x9E3779B97F4A7C15
_TO_UNIT: Final = 2.0**-53
_normal_quantile = NormalDist().inv_cdf


def mix(word: int) -> int:
    """Hash a 64-bit word bijectively; each input bit flips about half of the output bits."""
    word &= _MASK
    word = ((word ^ (word >> 30)) * 0xBF58476D1CE4E5B9) & _MASK
    word = ((word ^ (word >> 27)) * 0x94D049BB133111EB) & _MASK
    return word ^ (word >> 31)


def key(seed: int, purpose: str, *ids: int) -> int:
    """Return a 64-bit key of a seed, a purpose and some ids; the same on every machine."""
    word = mix(seed)
    for part in (int.from_bytes(purpose.encode(), "big"), *ids):
        while True:  # a long purpose is folded in, 64 bits at a time
            word = mix(word + _GOLDEN + (part & _MASK))
            part >>= 64
            if part <= 0:
                break
    return word


def uniform(stream: int, counter: int) -> float:
    """Return the draw of a key for a counter (nanoseconds, or an index), uniform in [0, 1)."""
    word = (stream + counter * _GOLDEN) & _MASK
    word = ((word ^ (word >> 30)) * 0xBF58476D1CE4E5B9) & _MASK
    word = ((word ^ (word >> 27)) * 0x94D049BB133111EB) & _MASK
    return ((word ^ (word >> 31)) >> 11) * _TO_UNIT


def normal(stream: int, counter: int) -> float:
    """Return a standard normal draw of a key for a counter."""
    return _normal_quantile(max(uniform(stream, counter), _TO_UNIT))


def stream(seed: int, purpose: str, *ids: int) -> random.Random:
    """Return an independent generator for one purpose, e.g. (seed, "workload", host)."""
    return random.Random("/".join(map(str, (seed, purpose, *ids))))
