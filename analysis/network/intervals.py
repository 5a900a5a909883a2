"""From records of change to intervals: radio contacts, tree links, lives of hosts, subscriptions.

Every interval is closed, [up, down] in s. What is still open at the end of the run ends there. They are
small enough for every task to get a copy.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from typing import NamedTuple

import numpy as np
import pandas as pd

from roamcast.analysis.network.timeline import overlapping

_KEY = ["family", "a", "b", "name", "hash"]


class Intervals(NamedTuple):
    """Frames with `up` and `down`, and what they are of."""

    lives: pd.DataFrame  # `node`: its host was up
    radio_links: pd.DataFrame  # `tail`, `head`, two living hosts: head can receive what tail sends
    contacts: pd.DataFrame  # `i` < `j`: two-way radio between living hosts; a one-way link carries no channel
    tree_links: pd.DataFrame  # `link`, `i` < `j`: both ends, alive, held the tree link
    # `link`, `near`, `far`: `near` held the tree link to `far`, or died with it and `far` held it
    tree_ends: pd.DataFrame
    wants: pd.DataFrame  # `node`, `client`, `hash`: what a client means to get, whether its host lives or not
    held: pd.DataFrame  # the same: what the node knew of it, in each life; may overlap


def intervals(tables: dict[str, pd.DataFrame], end: float, cut: pd.DataFrame | None = None) -> Intervals:
    """All intervals of a run that ended at `end` s. `cut`: lives that ended without a word, as lives.cut_short finds
    them."""
    changes = [_lives(tables, cut), *_changes(tables)]
    told = _rows(tables["subscribed"], "told", a="node", name="client", hash="hash")
    told = told.assign(up=told["t"], down=told["t"])
    whole = pd.concat([_paired(pd.concat(changes), end), told[[*_KEY, "up", "down"]]], ignore_index=True)
    return put_together(whole.astype({"a": "int64", "b": "int64", "up": float, "down": float}))


def put_together(found: pd.DataFrame) -> Intervals:
    """From `family`, `a`, `b`, `name`, `hash`, `up`, `down`, a row a rise with the fall that follows it, and a row a
    subscription as it was told to the node (family told, `up` and `down` the moment)."""

    def family(which: str, **columns: str) -> pd.DataFrame:
        return found[found["family"] == which][[*columns, "up", "down"]].rename(columns=columns)

    lives = family("life", a="node").sort_values(["node", "up"], ignore_index=True)
    wants = family("want", a="node", name="client", hash="hash")
    radio = _within(_within(family("radio", a="tail", b="head"), "tail", lives), "head", lives)
    ends = family("tree", a="near", b="far", name="link")
    told = family("told", a="node", name="client", hash="hash")
    return Intervals(
        lives,
        radio,
        _contacts(radio),
        _tree_links(ends.rename(columns={"near": "i", "far": "j"}), lives),
        _ends(ends, lives),
        _renewed(told, wants, lives),
        _held(told, wants, lives),
    )


def _lives(tables: dict[str, pd.DataFrame], cut: pd.DataFrame | None) -> pd.DataFrame:
    """The rises and falls of lives, as in `_changes`.

    A life is told in two files, whose lines have no common order. So within an instant, the last word decides whether
    the host ends up down or up: the world's where there is one (it also knows of crashes), else the node's.
    """
    world = _by_the_world(tables)
    told = [
        _rows(tables["node_started"], "life", True, a="node").assign(rank=1),
        _rows(tables["node_stopped"], "life", False, a="node").assign(rank=1),
        _rows(world[world["rises"]], "life", True, a="host").assign(rank=2),
        _rows(world[~world["rises"]], "life", False, a="host").assign(rank=2),
    ]
    if cut is not None and len(cut):  # no record follows such an end, unless the next life begins at that instant
        ends = _rows(cut.assign(line=[(0, 0)] * len(cut)), "life", False, a="node")
        told.append(ends.assign(rank=np.where(cut["back"] == cut["t"], 0, 3)))
    rows = pd.concat(told).sort_values(["rank", "line"], ignore_index=True)
    last = rows["rises"] == rows.groupby(["a", "t"])["rises"].transform("last")
    return rows.drop(columns="rank").assign(line=[(int(one), 0) for one in last])


def _by_the_world(tables: dict[str, pd.DataFrame]) -> pd.DataFrame:
    """`host`, `t`, `line`, `rises`: the world's starts and ends of lives, moved where a node ran all the same.

    In real time, a node stops a moment after it was told to, and may be back before the world has recorded its end.
    """
    rows = pd.concat([tables["host_up"].assign(rises=True), tables["host_down"].assign(rises=False)])
    rows = rows.sort_values("line", ignore_index=True)
    epoch = rows.groupby("host")["epoch"].ffill()

    def own(kind: str, epochs: pd.Series) -> list[float]:
        once = tables[kind].drop_duplicates(["node", "epoch"], keep=False)
        at = dict(zip(zip(once["node"], once["epoch"], strict=True), once["t"], strict=True))
        return [at.get(life, np.nan) for life in zip(rows["host"], epochs, strict=True)]

    t = np.where(rows["rises"], rows["t"], np.fmax(rows["t"], own("node_stopped", epoch)))
    return rows.assign(t=np.fmin(t, own("node_started", epoch + ~rows["rises"])))


def _changes(tables: dict[str, pd.DataFrame]) -> list[pd.DataFrame]:
    """Every other rise and fall: `family`, `a`, `b`, `name`, `hash` (together its key), `t`, `line`, `rises`."""
    stops = pd.concat(
        [
            tables["host_down"].rename(columns={"host": "who"})[["who", "t"]],
            tables["node_stopped"].rename(columns={"node": "who"})[["who", "t"]],
        ]
    )
    # taken back in the very instant that the node stops: the host's end, not the client's will
    taken = tables["unsubscribed"]
    ended = set(zip(stops["who"], stops["t"], strict=True))
    willed = taken[
        np.array([moment not in ended for moment in zip(taken["node"], taken["t"], strict=True)], dtype=bool)
    ]
    radio, tree = {"a": "from", "b": "to"}, {"a": "node", "b": "neighbor", "name": "link"}
    want = {"a": "node", "name": "client", "hash": "hash"}
    return [
        _rows(tables["radio_up"], "radio", True, **radio),
        _rows(tables["radio_down"], "radio", False, **radio),
        _rows(tables["link_gained"], "tree", True, **tree),
        _rows(tables["link_lost"], "tree", False, **tree),
        _rows(tables["subscribed"], "want", True, **want),
        _rows(willed, "want", False, **want),
    ]


def _rows(table: pd.DataFrame, family: str, rises: bool = True, **key: str) -> pd.DataFrame:
    columns: dict[str, object] = {"family": family, "a": -1, "b": -1, "name": "", "hash": ""}
    columns |= {column: table[field] for column, field in key.items()}
    return pd.DataFrame({**columns, "t": table["t"], "line": table["line"], "rises": rises}, index=table.index)


def _paired(changes: pd.DataFrame, end: float) -> pd.DataFrame:
    """Each rise with the fall that follows it; repeated rises or falls change nothing."""
    ordered = changes.sort_values([*_KEY, "t", "line"], ignore_index=True)
    turns = ordered[ordered["rises"] != ordered.groupby(_KEY)["rises"].shift(1, fill_value=False)]
    turns = turns.assign(up=turns["t"], down=np.minimum(turns.groupby(_KEY)["t"].shift(-1, fill_value=end), end))
    return turns[turns["rises"] & (turns["t"] <= end)][[*_KEY, "up", "down"]]


def _contacts(directed: pd.DataFrame) -> pd.DataFrame:
    there = directed[directed["tail"] < directed["head"]].rename(columns={"tail": "i", "head": "j"})
    back = directed[directed["tail"] > directed["head"]].rename(columns={"tail": "j", "head": "i"})
    both = meet(overlapping(there, back, ["i", "j"]))
    return both[both["up"] < both["down"]]  # one direction's end and the other's start in one instant are no contact


def _tree_links(ends: pd.DataFrame, lives: pd.DataFrame) -> pd.DataFrame:
    low = ends[ends["i"] < ends["j"]]
    high = ends[ends["i"] > ends["j"]][["link", "up", "down"]]
    both = meet(overlapping(low, high, ["link"]))
    return _lived(_lived(both[both["up"] < both["down"]], "i", lives), "j", lives)[["link", "i", "j", "up", "down"]]


def _ends(ends: pd.DataFrame, lives: pd.DataFrame) -> pd.DataFrame:
    """Each end's hold of a link. One that died with it has it for as long as the other does not know: a way still leads
    there."""
    lived = _lived(ends, "near", lives)[["link", "near", "far", "up", "down"]]
    other = lived[["link", "near", "down"]].rename(columns={"near": "far", "down": "known"})
    both = lived.merge(other, on=["link", "far"], how="left")
    died = (
        both.merge(
            lives.rename(columns={"node": "near", "down": "died"})[["near", "died"]].assign(dead=True),
            left_on=["near", "down"],
            right_on=["near", "died"],
            how="left",
        )["dead"]
        .notna()
        .to_numpy()
    )
    both["down"] = np.where(died, np.fmax(both["down"], both["known"]), both["down"])
    return both.drop(columns="known")


def _renewed(told: pd.DataFrame, wants: pd.DataFrame, lives: pd.DataFrame) -> pd.DataFrame:
    """The wants, each interrupted from the end of a life that never hears of it until it is told again.

    Nobody records what a client withdraws while its host is down. It shows when the client does not renew it.
    """
    births, deaths = (lives.groupby("node")[end].agg(list).to_dict() for end in ("up", "down"))
    moments: dict[tuple[int, str, str], list[float]] = {}
    for node, client, hash_, t, _ in told.sort_values("up").itertuples(index=False):
        moments.setdefault((node, client, hash_), []).append(t)
    rows = []
    for node, client, hash_, up, down in wants.itertuples(index=False):
        born, times = births.get(node, []), moments.get((node, client, hash_), [])
        for life in range(bisect_right(born, up), bisect_right(born, down)):
            place = bisect_left(times, born[life])
            again = times[place] if place < len(times) else np.inf
            if up < born[life] and again > deaths[node][life]:
                rows.append((node, client, hash_, up, min(deaths[node][life], down)))
                up = again
        if up <= down:
            rows.append((node, client, hash_, up, down))
    return pd.DataFrame(rows, columns=wants.columns).astype(wants.dtypes)


def _held(told: pd.DataFrame, wants: pd.DataFrame, lives: pd.DataFrame) -> pd.DataFrame:
    """A want, in each life of the host in which it was told to the node."""
    key = ["node", "client", "hash"]
    wanted = overlapping(told[[*key, "up", "down"]].drop_duplicates(), wants, key)
    at = overlapping(wanted.drop(columns="up2").rename(columns={"down2": "until"}), lives, ["node"])
    return at[[*key, "up"]].assign(down=np.minimum(at["down2"], at["until"]))


def meet(pairs: pd.DataFrame) -> pd.DataFrame:
    """The common part of each pair of intervals that `overlapping` found."""
    both = pairs.assign(up=np.maximum(pairs["up"], pairs["up2"]), down=np.minimum(pairs["down"], pairs["down2"]))
    return both.drop(columns=["up2", "down2"])


def _lived(links: pd.DataFrame, host: str, lives: pd.DataFrame) -> pd.DataFrame:
    """The intervals, cut at the end of the life of `host` in which they began: a host that stops loses its links."""
    both = overlapping(links, lives.rename(columns={"node": host}), [host])
    return meet(both[both["up"] >= both["up2"]]).reset_index(drop=True)


def _within(links: pd.DataFrame, host: str, lives: pd.DataFrame) -> pd.DataFrame:
    """The parts of the intervals in which `host` was up."""
    return meet(overlapping(links, lives.rename(columns={"node": host}), [host]))
