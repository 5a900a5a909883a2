"""Publications that are known to have been made and are in no record: their numbers are missing.

A life numbers its events from one, without a gap. What is missing below the highest number that any record names was
published, and its record lost: with the last records before a power cut, on a full disk, with a file. No pair of such
an event can be expected, since what it said is not known, so the delivery ratio leaves them out; how many there are is
told. What was published after the highest number and came to nobody leaves no sign at all.

A number above all that the publisher recorded may be forged. One that is far too high is not believed.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

import pandas as pd

SPARSEST = 1000  # numbers past a life's own records that one event seen there vouches for


class Numbered(NamedTuple):
    """What records tell of the events of one life."""

    highest: int = 0  # number that any names
    published: int = 0  # events whose publication is on record
    delivered: int = 0  # others that came to some client
    beyond: int = 0  # events with a higher number than any publication on record

    def plus(self, other: Numbered) -> Numbered:
        return Numbered(max(self.highest, other.highest), *(a + b for a, b in zip(self[1:], other[1:], strict=True)))


def unrecorded(lives: Mapping[tuple[int, int], Numbered], own: Mapping[str, int]) -> pd.DataFrame:
    """A row a life that lacks any: `source`, `epoch`, `missing`; how many of them were `delivered` to some client, and
    are known by `hearsay`; and the highest number if it is `doubted`, else 0.

    lives: by (source, epoch). own: "source.epoch" -> the highest number of a publication on record."""
    rows = []
    for (source, epoch), life in sorted(lives.items()):
        last = own.get(f"{source}.{epoch}", 0)
        doubted = life.highest - last > SPARSEST * life.beyond
        hearsay = life.beyond if doubted else life.highest - last
        if (missing := last - life.published + hearsay) > 0:
            rows.append((source, epoch, missing, life.delivered, hearsay, life.highest * doubted))
    return pd.DataFrame(rows, columns=["source", "epoch", "missing", "delivered", "hearsay", "doubted"])
