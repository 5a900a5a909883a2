"""Publications whose records were lost, as in a power cut. They show as gaps in the sequence numbers.

Each incarnation of a node numbers its events from one. The delivery ratio leaves out unrecorded events, because their
attributes are unknown. Events after the highest number in any record cannot be detected.
"""

from collections.abc import Mapping
from typing import NamedTuple

import pandas as pd

MAX_PLAUSIBLE_GAP = 1000  # numbers per event seen after the publisher's last record; a larger jump is spurious


class SequenceCounts(NamedTuple):
    """The events of one incarnation."""

    highest: int = 0  # sequence number in any record
    published: int = 0  # events with a publication record
    delivered: int = 0  # events without one that reached a client
    beyond: int = 0  # events numbered above the last publication record

    def plus(self, other: SequenceCounts) -> SequenceCounts:
        """Combine the counts of two disjoint sets of events."""
        published = self.published + other.published
        delivered = self.delivered + other.delivered
        return SequenceCounts(max(self.highest, other.highest), published, delivered, self.beyond + other.beyond)


def unrecorded(sequences: Mapping[tuple[int, int], SequenceCounts], last_recorded: Mapping[str, int]) -> pd.DataFrame:
    """Return `source`, `epoch`, `missing` and `delivered` for each incarnation with unrecorded publications.

    `sequences` is keyed by (source, epoch). `last_recorded` maps "source.epoch" to the last recorded number.
    """
    rows = []
    for (source, epoch), counts in sorted(sequences.items()):
        last = last_recorded.get(f"{source}.{epoch}", 0)
        is_plausible = counts.highest - last <= MAX_PLAUSIBLE_GAP * counts.beyond
        total = counts.highest if is_plausible else last + counts.beyond
        if total > counts.published:
            rows.append((source, epoch, total - counts.published, counts.delivered))
    return pd.DataFrame(rows, columns=["source", "epoch", "missing", "delivered"])
