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

from roamcast.analysis.io.run import some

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


def notes(found: pd.DataFrame, hosts: dict[int, str]) -> list[str]:
    """What a reader of the delivery ratio must know of them."""
    if found.empty:
        return []
    by_host = found.groupby("source")["missing"].sum()
    told = [f"{n:,} of host {hosts.get(int(host), host)}" for host, n in by_host.sort_values(ascending=False).items()]
    hearsay = int(found["hearsay"].sum())
    said = [
        f"{int(found['missing'].sum()):,} publications are not on record ({some(told)}; their numbers are missing "
        f"below the highest known): the delivery ratio leaves them out, though "
        f"{int(found['delivered'].sum()):,} of them "
        "reached clients; later ones that reached nobody are unknown"
        + f"; {hearsay:,} are inferred from numbers that only other hosts recorded, which may be forged"
        * bool(hearsay)
    ]
    if doubted := [f"{row.source}.{row.epoch}.{row.doubted}" for row in found.itertuples() if row.doubted]:
        said.append(
            f"events have numbers far above their publishers' records, and may be forged ({some(doubted)}): beyond "
            "those records, only events that some host recorded count as published"
        )
    return said
