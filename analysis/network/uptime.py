"""Host uptime: measured churn, and incarnations or record files that end without a stop record.

After a power cut, a full disk or a kill, an incarnation is taken to end with its last record. The world's `host_down`
records take precedence where they exist. A power cut also takes a field node's unsynced records, so its activity in the
next seconds is unknown: for MAX_UNSYNCED_TIME at most, and only while other nodes still heard it.
"""

import math
from collections import defaultdict
from collections.abc import Mapping
from itertools import zip_longest
from typing import TYPE_CHECKING

import numpy as np
import pandas as pd

from roamcast.analysis.definitions.facts import Churn
from roamcast.analysis.network.intervals import Tables, iter_rows, radio_intervals
from roamcast.node.schema.record_values import MAX_BEACON_INTERVAL, MAX_UNSYNCED_TIME

if TYPE_CHECKING:
    from roamcast.analysis.io.ingest import RecordSummary
    from roamcast.analysis.io.run import Run

MAX_GAP = 3.0  # report intervals between two traffic records, beyond which records are missing or the host stalled
MAX_FINAL_GAP = 2.0  # report intervals between a node's last record and its stop
# A node that is heard for this many seconds after its last record has outlived its records.
MAX_HEARD_AFTER_CUT = 2 * MAX_UNSYNCED_TIME
MAX_STOP_TIME = 1.0  # s that a node takes to stop in real time
_TRUNCATED = {"node": "int64", "epoch": "int64", "t": "float64", "back": "float64"}


def total_uptime(uptime: pd.DataFrame, start: float, end: float) -> float:
    """Return the total length (s) of the intervals (`up`, `down`) between `start` and `end`."""
    return float((uptime["down"].clip(start, end) - uptime["up"].clip(start, end)).sum())


def measure_churn(
    uptime: pd.DataFrame,
    contacts: pd.DataFrame | None,
    absences: pd.DataFrame,
    hosts: int,
    window: tuple[float, float],
    unknown: Mapping[int, float],
) -> Churn:
    """Count the departures and link breaks within the measurement `window` (s).

    `uptime` and `contacts` have the columns `up` and `down` (s). `contacts` is None if radio links were not recorded.
    `absences` are the `host_absent` records. The window's edges are excluded, because all intervals end with the run.
    The hosts in `unknown`, from `unknown_since`, count only until their times.
    """
    start, end = window

    def count_ends(intervals: pd.DataFrame, *host_columns: str) -> int:
        is_counted = intervals["down"].between(start, end, inclusive="neither")
        for column in host_columns:
            is_counted &= ~is_unknown(intervals[column], intervals["down"], unknown)
        return int(is_counted.sum())

    up = total_uptime(known_uptime(uptime, unknown), start, end)
    absences = absences[~is_unknown(absences["host"], absences["t"], unknown)]
    absent = sum(max(0.0, min(t + seconds, end) - max(t, start)) for t, seconds in iter_rows(absences, "t", "seconds"))
    unobserved = sum(max(0.0, end - max(since, start)) for since in unknown.values())
    present = hosts * (end - start) - absent - unobserved
    return Churn(
        departures=count_ends(uptime, "node"),
        link_breaks=math.nan if contacts is None else count_ends(contacts, "i", "j"),
        uptime=up,
        host_seconds=max(up, present),  # in real time, a node stops just after its host leaves
    )


def unknown_since(run: Run, records: RecordSummary, truncated: pd.DataFrame) -> dict[int, float]:
    """Return, by host, the time (s) from which nothing tells whether the host was up.

    That is 0 for a host without records, unless a world ran it and recorded its starts and stops. It is the last
    record of a field node that others heard long after it. `truncated` is from `truncated_incarnations`.
    """
    tables = records.tables
    hosts = {*run.hosts, *tables["host_up"]["host"].tolist()}
    is_emulated = run.has_world_records and run.world != "field"
    unwatched = hosts.intersection(run.per_host("interface")) if is_emulated else hosts
    unknown = dict.fromkeys(sorted(unwatched - {*records.nodes, *run.manifest.get("never_up", ())}), 0.0)
    if run.links_observed:
        last_heard = radio_intervals(tables, run.ended).groupby("tail")["down"].max()
        for node, t in iter_rows(truncated[truncated["back"].isna()], "node", "t"):
            if last_heard.get(node, t) > t + MAX_HEARD_AFTER_CUT:
                unknown[node] = t
    return unknown


def is_unknown(hosts: pd.Series, times: pd.Series, unknown: Mapping[int, float]) -> pd.Series:
    """Return for each host whether its state is unknown at its time (s). `unknown` is from `unknown_since`."""
    return times >= hosts.map(pd.Series(unknown, dtype=float))


def known_uptime(uptime: pd.DataFrame, unknown: Mapping[int, float]) -> pd.DataFrame:
    """Return the incarnations without those that are only assumed, so that a relay stays in the physical bound."""
    return uptime[~is_unknown(uptime["node"], uptime["up"], unknown)]


def departures(uptime: pd.DataFrame, tables: Tables, end: float) -> dict[tuple[int, float], str]:
    """Return the cause of each departure before the run's `end`, by its host and time (s).

    The cause is "stop" if the incarnation has a `node_stopped` record, and otherwise "crash". It is "unknown" if an
    imported table does not say.
    """
    downs = iter_rows(tables["host_down"], "host", "t", "cause")
    unexplained = {(host, t) for host, t, cause in downs if cause == "unknown"}
    stop_times = defaultdict(list)
    for node, t in iter_rows(tables["node_stopped"], "node", "t"):
        stop_times[node].append(t)
    causes = {}
    for node, up, down in iter_rows(uptime, "node", "up", "down"):
        if down < end:
            is_orderly = any(up < t <= down for t in stop_times[node])
            causes[node, down] = "stop" if is_orderly else "crash"
    return causes | dict.fromkeys(unexplained & causes.keys(), "unknown")


def with_causes(uptime: pd.DataFrame, tables: Tables, end: float) -> pd.DataFrame:
    """Return the incarnations with the `cause` of their end, which is None if they ran until the run's `end` (s)."""
    causes = departures(uptime, tables, end)
    for kind, cause in (("host_absent", "absent"), ("host_left", "absent"), ("battery_empty", "battery")):
        for host, t in iter_rows(tables[kind], "host", "t"):
            own = uptime[(uptime["node"] == host) & (uptime["up"] < t) & (uptime["down"] < end)]
            for down in own.loc[own["down"].between(t, t + MAX_STOP_TIME), "down"].tolist():
                causes[host, down] = cause
    return uptime.assign(cause=[causes.get(life) for life in iter_rows(uptime, "node", "down")])


class UptimeHistory:
    """Answers for many times at once how long a host has been up, and how many hosts are down."""

    def __init__(self, uptime: pd.DataFrame, absences: pd.DataFrame) -> None:
        """`uptime` has a row for each incarnation, and `absences` are the `host_absent` records."""
        self._incarnations = {}
        for node, own in uptime.sort_values("up").groupby("node"):
            self._incarnations[node] = own["up"].to_numpy(float), own["down"].to_numpy(float)
        absences = absences[absences["host"].isin(self._incarnations)]
        absent_from = absences["t"].to_numpy(float)
        absent_until = absent_from + absences["seconds"].to_numpy(float)
        # A host is down unless it is up or absent. These are the edges of both kinds of intervals.
        self._starts = np.sort(np.append(uptime["up"].to_numpy(float), absent_from))
        self._ends = np.sort(np.append(uptime["down"].to_numpy(float), absent_until))

    def since_start(self, hosts: np.ndarray, times: np.ndarray) -> np.ndarray:
        """Return the time (s) since each host's latest start, or NaN if it was down. All shapes are (n,)."""
        seconds = np.full(len(hosts), np.nan)
        for host in self._incarnations.keys() & np.unique(hosts).tolist():
            ups, downs = self._incarnations[host]
            rows = np.flatnonzero(hosts == host)
            latest = ups.searchsorted(times[rows], "right") - 1
            is_up = (latest >= 0) & (times[rows] <= downs[latest])
            seconds[rows[is_up]] = times[rows[is_up]] - ups[latest[is_up]]
        return seconds.round(9)

    def hosts_down(self, times: np.ndarray) -> np.ndarray:
        """Return how many of the hosts that ever ran were down at each time (s), although present in the movement."""
        up_or_absent = self._starts.searchsorted(times, "right") - self._ends.searchsorted(times, "left")
        down: np.ndarray = len(self._incarnations) - up_or_absent
        return down.clip(min=0)  # A node may stop just after its host has left, and then counts twice.


def records_complete(run: Run) -> bool:
    """Return whether the nodes ran until the run's end and flushed their records. A field run cannot promise that."""
    return run.ended_cleanly and run.world != "field"


def truncated_incarnations(run: Run, records: RecordSummary) -> pd.DataFrame:
    """Return the incarnations whose stop was not recorded.

    Columns: `node`, `epoch`, and these times (s):

        t               the last record
        back            the host's next start, or NaN
        unknown_until   the end of the time after `t` in which the node may have run without leaving records
    """
    tables = records.tables
    last_down = dict(sorted(iter_rows(tables["host_down"], "host", "t")))
    changes = defaultdict(list)
    segments = defaultdict(list)
    for kind in ("node_started", "node_stopped"):
        for node, line, t, epoch in iter_rows(tables[kind], "node", "line", "t", "epoch"):
            changes[node].append((line, t, epoch, kind == "node_started"))
    for node, line, last in iter_rows(records.segments, "node", "line", "last"):
        segments[node].append((line, last))
    rows = []
    for node, own in sorted(changes.items()):
        own.sort()  # by line, because the times of two incarnations may overlap
        for (start_line, t, epoch, starts), following in zip_longest(own, own[1:]):
            if not starts or last_down.get(node, -1.0) >= t:
                continue
            if following is None:
                if not records_complete(run):
                    last = max(last for line, last in segments[node] if start_line <= line)
                    rows.append((node, epoch, last, math.nan))
                continue
            next_line, next_time, _, restarts = following
            if restarts and (run.world == "field" or tables["host_up"].empty):
                last = max(last for line, last in segments[node] if start_line <= line < next_line)
                rows.append((node, epoch, min(last, next_time), next_time))
    truncated = pd.DataFrame(rows, columns=list(_TRUNCATED)).astype(_TRUNCATED)
    if run.world != "field":
        return truncated.assign(unknown_until=truncated["t"])
    truncated["unknown_until"] = np.fmin(truncated["t"] + MAX_UNSYNCED_TIME, truncated["back"])
    if run.links_observed:
        truncated["unknown_until"] = _last_heard(truncated, radio_intervals(tables, math.inf))
    return truncated


def _last_heard(truncated: pd.DataFrame, radio: pd.DataFrame) -> np.ndarray:
    """Return when (s) another node last heard each incarnation, within its columns `t` and `unknown_until`."""
    times = []
    for node, t, limit in iter_rows(truncated, "node", "t", "unknown_until"):
        ends = radio.loc[(radio["tail"] == node) & (radio["up"] < limit), "down"]
        times.append(min(max([t, *ends]), limit))
    return np.array(times, dtype=float)


class UnknownPeriods:
    """The times in which hosts may have run without leaving records, from `truncated_incarnations`."""

    def __init__(self, truncated: pd.DataFrame | None = None) -> None:
        self._by_host: dict[int, list[tuple[float, float]]] = {}
        if truncated is None:
            return
        for host, start, end in iter_rows(truncated, "node", "t", "unknown_until"):
            if start < end:
                self._by_host.setdefault(host, []).append((start, end))

    def overlaps(self, host: int, start: float, end: float) -> bool:
        """Return whether a period of the host overlaps [start, end] (s)."""
        return host in self._by_host and any(first < end and start <= last for first, last in self._by_host[host])

    def hosts(self, start: float, end: float) -> set[int]:
        """Return the hosts with a period that overlaps [start, end] (s)."""
        return {host for host in self._by_host if self.overlaps(host, start, end)}


def truncated_logs(run: Run, records: RecordSummary, uptime: pd.DataFrame, truncated: pd.DataFrame) -> dict[int, float]:
    """Return the time (s) of the last record of each host that kept running long after it.

    `truncated` is from `truncated_incarnations`.
    """
    stopped = dict(sorted(iter_rows(uptime, "node", "down")))
    tolerance = MAX_FINAL_GAP * _longest_interval(run)
    ends = {}
    for host in sorted(_reporting_hosts(run, records) - set(truncated["node"])):
        if records.last_by_node[host] < min(stopped.get(host, 0.0), run.ended) - tolerance:
            ends[host] = records.last_by_node[host]
    return ends


def _reporting_hosts(run: Run, records: RecordSummary) -> set[int]:
    """Return the hosts that write traffic records regularly."""
    return set(records.nodes) - set(records.nodes_without.get("traffic", ())) - set(run.roaming)


def traffic_interval(run: Run) -> float:
    """Return the time (s) between a host's traffic records. An idle host reports only after sending a beacon."""
    node = run.scenario.get("node", {})
    scales = {"traffic_interval": 1.0, "hello_interval": float(node.get("time_scale", 1))}
    return max((float(node[key]) * scale for key, scale in scales.items() if node.get(key)), default=1.0)


def _longest_interval(run: Run) -> float:
    """Return `traffic_interval` for an isolated host, which sends fewer beacons if it carries events."""
    node = run.scenario.get("node", {})
    if node.get("carry", "none") == "none":
        return traffic_interval(run)
    return max(traffic_interval(run), MAX_BEACON_INTERVAL * float(node.get("time_scale", 1)))


def max_report_gap(run: Run) -> float:
    """Return the longest normal time (s) between traffic records. `fleet collect` has checked field runs already."""
    return math.inf if run.world == "field" else MAX_GAP * _longest_interval(run) + 1.0
