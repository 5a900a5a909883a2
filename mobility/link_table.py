"""The quality of directed radio links over time, as measured or precomputed (docs/reference/formats/links.md)."""

from collections.abc import Iterable, Mapping

import numpy as np

from roamcast.mobility.contacts import CONTACT, merge_contacts
from roamcast.mobility.trajectory import shifted
from roamcast.util.phrases import counted

LINK_ROW = np.dtype([("time", "f8"), ("sender", "i8"), ("receiver", "i8"), ("ratio", "f8"), ("path_loss", "f8")])
type LinkRow = tuple[float, int, int, float, float]


class LinkTable:
    """Rows that each hold for one direction between two hosts, until the next row of that direction.

    Attributes:
        rows: A LINK_ROW array, sorted by `time` (s). A row has either a delivery `ratio` from 0 to 1 or a `path_loss`
            (dB), and NaN for the other.
        complete: Whether the table is the whole network. Otherwise a link follows the radio model until its first row.
        lines: The line in which the table's file first names each host, for error messages.
        is_clock: Whether its file has times of day.
    """

    is_clock = False

    def __init__(
        self, rows: np.ndarray | Iterable[LinkRow], complete: bool = False, lines: Mapping[str, int] = {}
    ) -> None:
        """Sort the rows. Of several for one link and time, the last counts."""
        array = np.array(rows if isinstance(rows, np.ndarray) else list(rows), dtype=LINK_ROW)
        array = array[np.lexsort((array["receiver"], array["sender"], array["time"]))]
        keys = array[["time", "sender", "receiver"]]
        is_last = np.ones(len(array), dtype=bool)
        is_last[:-1] = keys[1:] != keys[:-1]
        self.rows: np.ndarray = array[is_last]
        self.complete = complete
        self.lines = lines

    @property
    def has_path_loss(self) -> bool:
        """Whether any row needs a radio model with a transmit power."""
        return bool(np.isfinite(self.rows["path_loss"]).any())

    @property
    def ratios(self) -> list[float]:
        """The distinct delivery ratios, in ascending order."""
        return list(np.unique(self.rows["ratio"][np.isfinite(self.rows["ratio"])]).tolist())

    def summary(self) -> str:
        """Return a phrase on the number of links, their values and their times."""
        count = len(np.unique(_link_keys(self.rows)))
        parts = [counted(count, "directed link")]
        for column, label, unit in (("ratio", "delivery ratio", ""), ("path_loss", "path loss", " dB")):
            values = self.rows[column][np.isfinite(self.rows[column])]
            only_ends_links = column == "ratio" and self.has_path_loss and not values.any()
            if len(values) and not only_ends_links:
                limits = " to ".join(f"{value:.3g}" for value in sorted({values.min(), values.max()}))
                parts.append(f"with {label} {limits}{unit}")
        if (times := self.rows["time"]).any():
            parts.append(f"in {len(times):,} rows from {times[0]:.12g} to {times[-1]:.12g} s")
        return " ".join(parts)

    def counted_from(self, zero: float) -> LinkTable:
        """Return a copy with times relative to `zero` (s)."""
        rows = self.rows.copy()
        rows["time"] = shifted(rows["time"], zero)
        return LinkTable(rows, self.complete, self.lines)

    def window(self, start: float, duration: float) -> LinkTable:
        """Return the rows that hold at `start` (s) as rows of time 0, and those of the next `duration` seconds."""
        rows = self.counted_from(start).rows
        rows["time"] = np.maximum(rows["time"], 0.0)
        return LinkTable(rows[rows["time"] <= duration], self.complete)

    def renumbered(self, hosts: Mapping[int, int]) -> LinkTable:
        """Return the table with new numbers for its hosts, and without the links of hosts that get none."""
        rows = self.rows[np.isin(self.rows["sender"], list(hosts)) & np.isin(self.rows["receiver"], list(hosts))]
        for end in ("sender", "receiver"):
            rows[end] = [hosts[host] for host in rows[end].tolist()]
        return LinkTable(rows, self.complete, self.lines)

    def overridden_by(self, other: LinkTable) -> LinkTable:
        """Return the table in which each link of `other` follows that table from its first row there."""
        links, first = np.unique(_link_keys(other.rows), return_index=True)
        since = dict(zip(links.tolist(), other.rows["time"][first].tolist()))
        ends = [since.get(link, np.inf) for link in _link_keys(self.rows).tolist()]
        return LinkTable(np.concatenate((self.rows[self.rows["time"] < ends], other.rows)), self.complete)

    def contacts(self) -> np.recarray:
        """Return the periods in which a pair has a path loss, or a ratio above 0, in either direction."""
        rows = self.rows[np.argsort(_link_keys(self.rows), kind="stable")]
        contacts = np.empty(len(rows), dtype=CONTACT)
        contacts["i"] = rows["sender"]
        contacts["j"] = rows["receiver"]
        contacts["up"] = rows["time"]
        contacts["down"] = np.inf
        contacts["down"][:-1] = np.where(np.diff(_link_keys(rows)) == 0, rows["time"][1:], np.inf)
        return merge_contacts(contacts[rows["ratio"] != 0])


def _link_keys(rows: np.ndarray) -> np.ndarray:
    """Return one integer per row that identifies its directed link."""
    return np.asarray(rows["sender"] << 32 | rows["receiver"])
