"""The gaps between the beacons that a capture has of a life: how many are missing in each, and whether its time fits.

Short beacons are numbered modulo TURN. How often the numbers went round is known between two whole beacons, and else
told by the time. A sender cannot have sent more beacons than datagrams, so a stalled one makes no loss.
"""

from __future__ import annotations

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

TURN = 16  # beacons after which a short one's number begins again
LONGEST_STATED = 0xFFFF  # ms: a longer interval is stated as this
SLACK = 1.2  # times its interval that a beacon takes at most, with its jitter
UNFIT = 2.0  # factor by which the time of a beacon differs from its interval only if one was held up
_ORDER = ("capture", "sender", "epoch", "counter")


def gaps(beacons: pa.Table) -> pa.Table:
    """A row for each beacon that a `capture` heard of a `sender`, about the gap before it.

    `missed`: beacons, right in sum. `unsure`: the numbers may have gone round unnoticed. `back`, `ahead`: the time (s)
    that it seems to have taken, if it runs backward or the beacons cannot fill it; else 0.
    `unfit`: 1 if its time is far from that of its intervals, -1 if not, and 0 if that is unknown.
    """
    stated = _stated(beacons)
    rows = beacons.filter(pc.and_(beacons["heard"], pc.is_valid(beacons["number"])))
    rows = rows.sort_by([(name, "ascending") for name in (*_ORDER, "frame")])
    keys = np.stack([rows[name].to_numpy() for name in _ORDER])
    first = np.any(np.diff(keys, prepend=-1) != 0, axis=0)  # of each datagram
    rows, keys = rows.filter(pa.array(first)), keys[:, first]
    follows = np.all(np.diff(keys[:3], prepend=-1) == 0, axis=0)
    missed = np.where(follows, np.mod(np.diff(rows["number"].to_numpy(), prepend=0) - 1, TURN), 0)
    most = np.where(follows, (np.diff(keys[3], prepend=0) - 1 - missed) // TURN, 0).clip(0)  # turns
    # NaN too for a frame without a time
    took = np.where(follows, np.diff(rows["time"].to_numpy().astype(float), prepend=np.nan) / 1e9, np.nan)
    interval = np.full(len(rows), np.nan)
    for life in np.split(np.arange(len(rows)), np.flatnonzero(~follows))[1:]:
        known = stated.get((int(keys[1, life[0]]), int(keys[2, life[0]])))
        interval[life] = known or _usual(took[life], missed[life], most[life])
    turns = np.round((took / interval - 1 - missed) / TURN)
    unsure = np.isnan(turns) & (most > 0)
    missed += TURN * np.nan_to_num(turns).clip(0, most).astype(np.int64)
    ahead = np.where(took > SLACK * interval * (missed + 1 + TURN / 2), took, 0.0)
    _by_whole_numbers(rows, np.cumsum(~follows), missed, unsure)
    columns = {"missed": missed, "unsure": unsure, "back": np.where(took < 0, -took, 0.0), "ahead": ahead}
    unfit = (UNFIT * took < interval) | (took > UNFIT * interval * (missed + 1))
    columns["unfit"] = np.where(np.isnan(took + interval), 0, np.where(unfit, 1, -1))
    return pa.table({"capture": rows["capture"], "sender": rows["sender"], **columns})


def _stated(beacons: pa.Table) -> dict[tuple[int, int], float]:
    """(sender, epoch) -> the interval (s) that its whole beacons state, in any capture."""
    whole = beacons.filter(pc.less(beacons["interval"], LONGEST_STATED))
    lives = whole.group_by(["sender", "epoch"], use_threads=False).aggregate([("interval", "max")])
    return {(row["sender"], row["epoch"]): row["interval_max"] / 1000 for row in lives.to_pylist()}


def _usual(took: np.ndarray, missed: np.ndarray, most: np.ndarray) -> float:
    """The interval (s) by gaps that have no room for a turn, or by several that seem to lack nothing; else NaN."""
    sure, full = (took > 0) & (most == 0), (took > 0) & (missed == 0)
    chosen = sure | full & (full.sum() > 1)
    return float(np.median(took[chosen] / (missed[chosen] + 1))) if chosen.any() else np.nan


def _by_whole_numbers(rows: pa.Table, life: np.ndarray, missed: np.ndarray, unsure: np.ndarray) -> None:
    """Correct `missed` and `unsure` between each two whole beacons of a `life`, unless their numbers cannot be."""
    whole = np.flatnonzero(pc.is_valid(rows["interval"]).to_numpy())
    a, b = whole[:-1], whole[1:]
    number, counter, counted = rows["number"].to_numpy(), rows["counter"].to_numpy(), np.cumsum(missed + 1)
    sent = number[b] - number[a]
    possible = (life[a] == life[b]) & (b - a <= sent) & (sent <= counter[b] - counter[a])
    a, b = a[possible], b[possible]
    missed[b] += sent[possible] - (counted[b] - counted[a])
    places = np.arange(len(rows))
    unsure &= np.searchsorted(a, places) == np.searchsorted(b, places)  # in none of these stretches
