"""Recomputes every outcome of a run with churn from its records, using none of the kernels."""

import json
from collections import defaultdict, deque

import pandas as pd
import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner

GRACE = 2.0
DEADLINE = 3.0
CHURN = {
    "run": {"duration": 60, "warm_up": 8, "grace": GRACE, "deadline": DEADLINE, "capture": False, "seed": 6},
    "hosts": {"count": 14},
    "mobility": {"area": [560, 560], "speed": [4, 16], "pause": [0, 2]},
    "radio": {"loss": 0.3},
    "node": {"retransmission": False},
    "workload": {
        "kinds": 3,
        "subscriptions": 1,
        "publish_interval": 2,
        "subscribe": [
            {"hosts": [0, 5], "filter": 'kind = "k01"', "at": 2, "until": 30},
            {"hosts": [1], "filter": 'kind prefix "k"'},
        ],
    },
    "faults": [
        {"at": 12, "host": 3, "action": "crash"},
        {"at": 24, "host": 3, "action": "start"},
        {"at": 18, "host": 5, "action": "stop"},
        {"at": 18, "host": 5, "action": "start"},
        {"at": 22, "host": 7, "action": "stop"},
    ],
}


@pytest.fixture(scope="module")
def analysed(tmp_path_factory):
    """Return the records by kind, the measurement window and the outcomes."""
    path = runner.run(topologies.build(CHURN), tmp_path_factory.mktemp("recount") / "run")
    records = defaultdict(list)
    for file in [path / "world.jsonl", *sorted((path / "nodes").glob("*.jsonl"))]:
        for line in file.read_text().splitlines():
            record = json.loads(line)
            records[record["kind"]].append(record)
    result = analyse_run(path)
    pairs = result.tables.read("outcomes").to_pandas().set_index(["event", "node", "client"]).sort_index()
    return records, result.run.window, pairs


def spans(records, opening: str, closing: str, key, end: float) -> dict:
    """Return [(up, down)] by key, pairing each opening record with the next closing one."""
    changes = defaultdict(list)
    for kind, opens in ((opening, True), (closing, False)):
        for number, record in enumerate(records[kind]):
            changes[key(record)].append((record["t"], opens, number))
    result = {}
    for name, history in changes.items():
        result[name] = []
        since = None
        for t, opens, _ in sorted(history):
            if opens and since is None:
                since = t
            elif not opens and since is not None:
                result[name].append((since, t))
                since = None
        if since is not None:
            result[name].append((since, end))
    return result


def intersect(first, other):
    return [(max(a, c), min(b, d)) for a, b in first for c, d in other if max(a, c) <= min(b, d)]


class Oracle:
    """A literal implementation of docs/concepts/delivery.md."""

    def __init__(self, records) -> None:
        self.records = records
        end = CHURN["run"]["duration"]
        self.alive = spans(records, "host_up", "host_down", lambda r: r["host"], end)
        self.radio = {
            pair: intersect(intersect(own, self.alive[pair[0]]), self.alive[pair[1]])
            for pair, own in spans(records, "radio_up", "radio_down", lambda r: (r["from"], r["to"]), end).items()
        }
        ends = spans(records, "link_gained", "link_lost", lambda r: (r["link"], r["node"], r["neighbor"]), end)
        self.tree = {
            link: (i, j, intersect(self.until_stop(i, own), self.until_stop(j, ends.get((link, j, i), []))))
            for (link, i, j), own in ends.items()
            if i < j
        }
        self.ends = {(link, i, j): self.until_stop(i, own) for (link, i, j), own in ends.items()}
        for (link, i, j), [(up, down)] in dict(self.ends).items():
            # Routes lead through a stopped host until its neighbor notices.
            if any(down == stopped for _, stopped in self.alive[i]) and (link, j, i) in self.ends:
                self.ends[link, i, j] = [(up, max(down, self.ends[link, j, i][0][1]))]
        self.gone = {(link, i): own[0][1] for (link, i, _), own in self.ends.items()}  # when each end closed the link
        self.closed = {(record["node"], record["link"]): record["t"] for record in reversed(records["link_lost"])}
        self.by_event = defaultdict(lambda: defaultdict(list))
        for kind in ("published", "forwarded", "delivered", "duplicate", "event_dropped", "undelivered"):
            for record in records[kind]:
                self.by_event[record["event"]][kind].append(record)

    def until_stop(self, host, links):
        """End each interval with the incarnation in which it began."""
        return [
            (up, min(down, stopped))
            for up, down in links
            for started, stopped in self.alive[host]
            if started <= up <= stopped
        ]

    def up(self, host, start, end) -> bool:
        return any(started <= start and stopped >= end for started, stopped in self.alive[host])

    def arrivals(self, source, start, end) -> dict:
        """Earliest arrival at each host, by relaxation until nothing changes."""
        at = {source: start}
        changed = True
        while changed:
            changed = False
            for (tail, head), own in self.radio.items():
                for up, down in own:
                    t = max(at.get(tail, end * 2), up)
                    if down > t <= end and t < at.get(head, end * 2):
                        at[head] = t
                        changed = True
        return at

    def distances(self, source, t) -> dict:
        """Return the radio hops from `source` to each host that it reaches at `t`."""
        links = [pair for pair, own in self.radio.items() if any(up <= t < down for up, down in own)]
        hops = {source: 0}
        while added := {head: hops[tail] + 1 for tail, head in links if tail in hops and head not in hops}:
            hops |= added
        return hops

    def path(self, source, target, t):
        neighbors = defaultdict(list)
        for link, (i, j, own) in self.tree.items():
            if any(up <= t < down for up, down in own):
                neighbors[i].append((j, link))
                neighbors[j].append((i, link))
        before = {source: None}
        queue = deque([source])
        while queue:
            near = queue.popleft()
            for far, link in neighbors[near]:
                if far not in before:
                    before[far] = (near, link)
                    queue.append(far)
        if target not in before:
            return None
        hops = []
        while before[target]:
            hops.insert(0, (before[target][0], target, before[target][1]))
            target = before[target][0]
        return hops

    def forwarding_path(self, source, target, t):
        """Like `path`, but continue over half-open links where necessary."""
        paths = {source: []}
        queue = deque([source])
        while queue:
            both = list(queue)
            for near in both:
                for far in self.alive:
                    if far not in paths and (more := self.path(near, far, t)):
                        paths[far] = paths[near] + more
                        both.append(far)
            queue.clear()
            for near in both:
                for (link, i, far), own in self.ends.items():
                    if i == near and far not in paths and any(up <= t < down for up, down in own):
                        paths[far] = [*paths[near], (near, far, link)]
                        queue.append(far)
        return paths.get(target)

    def split_cause(self, source, target, t) -> str:
        """Return the loss cause for two hosts in different fragments."""
        hosts = set()
        half = [
            (near, far)
            for (link, near, far), own in self.ends.items()
            if any(up <= t < down for up, down in own) and self.gone.get((link, far), t + 1) <= t
        ]
        for host in (source, target):
            hosts |= {other for other in self.alive if self.path(host, other, t) is not None}
        seek = {
            host
            for host in hosts
            if [
                state["repairing"] for state in self.records["tree_state"] if state["node"] == host and state["t"] <= t
            ][-1:]
            == [True]
        }
        return "tree_repair" if seek or any({near, far} & hosts for near, far in half) else "separate_trees"

    def reason(
        self, event: str, source: int, published: float, node: int, reached: float | None, delivered: float | None
    ) -> str:
        trace = self.by_event[event]
        deadline = published + DEADLINE
        if reached is None:
            return "partitioned"
        if delivered is not None:
            return "late"
        seen = {}
        for record in (record for records in trace.values() for record in records):
            seen[record["node"]] = min(record["t"], seen.get(record["node"], record["t"]))
        if not self.up(source, published, deadline) and seen.keys() == {source} and not trace["forwarded"]:
            return "node_down"
        if reached != published:
            return "no_end_to_end_path"
        path = [] if node == source else self.forwarding_path(source, node, published)
        if path is None:
            return self.split_cause(source, node, published)
        index = next((at for at, hop in enumerate(path) if hop[1] not in seen), None)
        if index is None:
            return "unknown"
        near, far, link = path[index]
        sent = min((r["t"] for r in trace["forwarded"] if r["node"] == near and link in r["to"]), default=None)
        dropped = sorted(
            (r["t"], r["reason"]) for r in trace["event_dropped"] if (r["node"], r["link"]) == (near, link)
        )
        if dropped:
            t, why = dropped[0]
            if why == "link_lost":
                return "link_broke" if self.up(far, t if sent is None else sent, t) else "node_down"
            return {"overflow": "overflow", "hops": "stale_route"}[why]
        if sent is None:
            return "link_broke" if self.closed.get((near, link), deadline) <= seen[near] else "stale_route"
        if not self.up(far, sent, sent):
            return "node_down"
        if not any(up <= sent <= down for up, down in self.radio.get((near, far), ())):
            return "link_broke"
        assert not self.records["radio_overflow"]
        if not self.up(near, sent, sent + 1):
            return "node_down"
        old = all(self.tree[hop[2]][2] and self.tree[hop[2]][2][0][0] <= sent - 2.0 for hop in path[index:])
        return "radio" if far == node or old else "unknown"  # events are sent once here


def subscriptions(records, end: float) -> dict:
    """Return the intervals of subscriptions by (node, client, hash). Only a withdrawal by the client ends one."""
    stops = {(r["host"], r["t"]) for r in records["host_down"]} | {(r["node"], r["t"]) for r in records["node_stopped"]}
    withdrawals = [r for r in records["unsubscribed"] if (r["node"], r["t"]) not in stops]
    return spans(
        {"up": records["subscribed"], "down": withdrawals},
        "up",
        "down",
        lambda r: (r["node"], r["client"], r["hash"]),
        end,
    )


def matching(records, kind: str) -> set:
    """Hashes of the filters that an event of this kind satisfies; all of this run are about `kind` alone."""
    result = set()
    for record in records["subscribed"]:
        [constraint] = record["constraints"]
        assert constraint["name"] == "kind"
        text = constraint["values"][0]["s"]
        if {"=": kind == text, "prefix": kind.startswith(text)}[constraint["op"]]:
            result.add(record["hash"])
    return result


@pytest.mark.expensive
def test_every_outcome_equals_the_recomputation(analysed):
    records, window, pairs = analysed
    oracle = Oracle(records)
    end = CHURN["run"]["duration"]
    wants = subscriptions(records, end)
    trajectories = topologies.build(CHURN).movement().trajectories
    seen = set()
    reasons = defaultdict(int)
    for record in records["published"]:
        event = record["event"]
        source = record["node"]
        t = record["t"]
        if not window[0] <= t <= window[1]:
            continue
        kind = next(a["value"]["s"] for a in record["attributes"] if a["name"] == "kind")
        hashes = matching(records, kind)
        until = t + DEADLINE
        arrivals = oracle.arrivals(source, t, until)
        distances = oracle.distances(source, t)
        since_change = min((t - down for *_, own in oracle.tree.values() for _, down in own if down <= t), default=None)
        for node, client in {(node, client) for node, client, hash_ in wants if hash_ in hashes}:
            own = sorted(span for hash_ in hashes for span in wants.get((node, client, hash_), ()))
            reached = t - GRACE
            for up, down in own:
                if up <= reached:
                    reached = max(reached, down)
            if reached < until or own[0][0] > t - GRACE:
                continue
            row = pairs.loc[event, node, client]
            seen.add((event, node, client))
            alive = oracle.up(node, t - GRACE, until)
            got = sorted(
                r["t"] for r in oracle.by_event[event]["delivered"] if (r["node"], r["client"]) == (node, client)
            )
            bound = t if node == source else arrivals.get(node)
            in_time = bool(got) and got[0] <= until
            assert (row["source"], row["published"], row["kind"]) == (source, t, kind)
            assert (row["local"], row["node_down"], row["in_time"], row["times"]) == (
                node == source,
                not alive,
                in_time,
                len(got),
            )
            assert row["source_down"] == (not oracle.up(source, t, until))
            assert row["connected"] == (bound == t)
            for column, expected in (
                ("delivered", got[0] if got else None),
                ("bound", bound),
                ("distance", distances.get(node)),
                ("since_change", since_change),
                ("latency", got[0] - t if in_time else None),
            ):
                assert pd.isna(row[column]) if expected is None else row[column] == pytest.approx(expected, abs=1e-9), (
                    column
                )
            assert row["speed"] == pytest.approx(trajectories[node].speed(t), abs=1e-3)
            assert row["subscriber_up"] == oracle.up(node, t, until)
            if in_time:
                assert pd.isna(row["reason"])
            elif not row["subscriber_up"]:
                assert pd.notna(row["reason"])
                assert row["reason"] == "subscriber_down" or got or oracle.up(node, t, t)
            else:
                expected = oracle.reason(event, source, t, node, bound, got[0] if got else None)
                assert row["reason"] == expected, (event, node, client, row["detail"])
                reasons[expected] += 1
    assert seen == set(pairs.index)
    assert len(seen) > 500, dict(reasons)
    assert len(reasons) >= 4, dict(reasons)
    assert pairs["node_down"].any(), dict(reasons)
