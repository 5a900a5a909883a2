"""Checks of the record files: damaged or repeated lines, clock jumps, and records that begin late or end early."""

import math
from collections.abc import Iterator
from typing import TYPE_CHECKING

from roamcast.analysis.definitions.messages import enumerate_briefly, list_counts, list_names
from roamcast.analysis.network import uptime
from roamcast.diagnostics import Diagnostic
from roamcast.node.schema.record_values import MAX_UNSYNCED_TIME

if TYPE_CHECKING:
    from roamcast.analysis.io.ingest import RecordSummary
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.metrics.result import RunResult

END_TOLERANCE = 2.0  # s before the run's end in which records may stop without a warning
MAX_UNREPORTED_SHARE = 0.03  # of all hosts' time, whose traffic records may be lost in crashes without a warning
MAX_WORLD_SILENCE = 3.0  # s; the medium writes a record every second
WORLDS_WITH_MEDIUM = ("sim", "netns")


def check_lines(run: Run, records: RecordSummary) -> Iterator[Diagnostic]:
    """Yield warnings about lines that the parser skipped or could read only in part."""
    if records.malformed:
        count = sum(records.malformed.values())
        torn = f", {min(records.torn, count)} of them a torn last line" if records.torn else ""
        files = enumerate_briefly(sorted(records.malformed))
        message = f"{count} lines of the logs are not records{torn} (in {files})"
        hint = ""
        if records.defects:
            message += f": {list_counts(records.defects)}"
        if any(defect.endswith("is missing") for defect in records.defects):
            hint = "if you have added the field since this run, give it a type that ends in `?` in records.toml"
        yield Diagnostic("malformed-lines", "", message, hint)
    if records.misplaced:
        files = enumerate_briefly(sorted(records.misplaced))
        message = f"{sum(records.misplaced.values())} lines are in another node's file and were left out: {files}"
        yield Diagnostic("malformed-lines", "", message)
    if records.unknown:
        message = f"records of unknown kinds were left out: {list_counts(records.unknown)}"
        yield Diagnostic("schema-mismatch", "", message)
    if records.duplicates:
        message = (
            f"lines that repeat earlier ones, as after a bad copy, were left out: {list_counts(records.duplicates)}"
        )
        yield Diagnostic("duplicate-lines", "", message)
    if records.double_deliveries:
        message = (
            f"deliveries are recorded twice at one instant in {list_counts(records.double_deliveries)}: both count, "
            "because a node that delivers twice writes the same lines as a bad copy"
        )
        yield Diagnostic("duplicate-lines", "", message)
    if records.clock_jumps:
        message = f"times step back within {list_counts(records.clock_jumps)}: a clock jumped, or two logs share a file"
        yield Diagnostic("clock-jump", "", message)
    if run.ended_cleanly and records.last > run.ended + 1:
        message = f"records continue until {records.last:g} s, past the run's end at {run.ended:g} s"
        yield Diagnostic("clock-jump", "", message)


def check_coverage(result: RunResult) -> Iterator[Diagnostic]:
    """Yield warnings about hosts and periods without records."""
    for message in (*_missing_starts(result), *_missing_traffic(result), *_missing_publications(result)):
        yield Diagnostic("missing-records", "", message)
    yield from _check_unknown_uptime(result)
    yield from _check_unclean_stops(result)
    yield from _check_early_ends(result)


def _missing_starts(result: RunResult) -> Iterator[str]:
    run = result.run
    records = result.ingest
    if not any(records.counts.values()):
        yield "the run left no records"
    elif empty := run.hosts.keys() - {*records.nodes, *run.missing_hosts, *run.manifest.get("never_up", ())}:
        yield (
            f"the record files of {len(empty)} of {len(run.hosts)} hosts are empty ({list_names(empty, run.hosts)}): "
            "their activity is unknown"
        )
    if never_up := set(records.nodes) - set(result.uptime["node"]):
        yield (
            f"{len(never_up)} hosts left records but no start record ({list_names(never_up, {})}): they count as down "
            "throughout"
        )
    if late := set(records.nodes_without.get("node_started", ())) - never_up:
        yield (
            f"records of {len(late)} hosts begin after the start of the node ({list_names(late, {})}): their earlier "
            "activity counts as lost or as never sent"
        )


def _missing_traffic(result: RunResult) -> Iterator[str]:
    run = result.run
    records = result.ingest
    # A node writes no such record while it has no traffic, as with a strategy without beacons.
    if (hosts := records.nodes_without.get("traffic")) and not run.middleware and not uptime.records_complete(run):
        yield (
            f"{len(hosts)} hosts that left records did not report their traffic ({enumerate_briefly(hosts)}), so the "
            "overhead is too low"
        )
    gaps = []
    for host, (count, longest) in sorted(records.traffic_gaps.items()):
        if host not in run.roaming:
            gaps.append(f"host {host} ({count} times, {longest:.1f} s at most)")
    if gaps and not run.mesh_routing:  # without beacons, a host may have no traffic to report
        yield (
            f"hosts stopped reporting their traffic for a while: {enumerate_briefly(gaps)}; they stalled, or some of "
            "their records are missing"
        )


def _missing_publications(result: RunResult) -> Iterator[str]:
    unrecorded = result.unrecorded
    if len(unrecorded):
        by_host = unrecorded.groupby("source")["missing"].sum().sort_values(ascending=False)
        hosts = enumerate_briefly(f"{n:,} of host {result.run.hosts.get(host, host)}" for host, n in by_host.items())
        yield (
            f"{by_host.sum():,} publications are not on record ({hosts}; their sequence numbers are missing): the "
            f"delivery ratio leaves them out, though {unrecorded['delivered'].sum():,} of them reached clients"
        )


def _check_unknown_uptime(result: RunResult) -> Iterator[Diagnostic]:
    periods = []
    for host, since in result.unknown_since.items():
        periods.append(f"host {result.run.hosts.get(host, host)}")
        if since:
            periods[-1] += f" from {since:.1f} s on"
    if hosts := enumerate_briefly(periods):
        message = f"the availability of {hosts} is unknown: availability and churn cover only the time with records"
        yield Diagnostic("missing-records", "", message)


def _check_unclean_stops(result: RunResult) -> Iterator[Diagnostic]:
    run = result.run
    truncated = result.truncated
    tolerance = MAX_UNSYNCED_TIME if run.world == "field" else END_TOLERANCE
    early = truncated[(truncated["t"] < run.ended - tolerance) | truncated["back"].notna()]
    early = early[~uptime.is_unknown(early["node"], early["t"], result.unknown_since)]
    if len(early):
        ends = []
        for row in early.sort_values(["t", "node"]).itertuples():
            ends.append(_describe_end(row.node, row.t, run.ended))
            if not math.isnan(row.back):
                ends[-1] += f", and it is back at {row.back:.1f} s"
        message = (
            f"nodes without a recorded end ({len(early)}), as after a power cut, count as down from their last "
            f"record: {enumerate_briefly(ends)}"
        )
        yield Diagnostic("truncated-records", "", message)
    interval = uptime.traffic_interval(run)
    if len(truncated) * interval > MAX_UNREPORTED_SHARE * len(result.ingest.nodes) * run.ended:
        message = (
            f"a node that was cut off has not recorded up to {interval:g} s of its traffic, so the overhead may be "
            "too low"
        )
        hint = "stop the nodes before you copy their records, or use a shorter node.traffic_interval"
        yield Diagnostic("truncated-records", "", message, hint)


def _check_early_ends(result: RunResult) -> Iterator[Diagnostic]:
    run = result.run
    records = result.ingest
    world_end = records.last_by_node.get(-1, math.inf)
    has_medium = run.world in WORLDS_WITH_MEDIUM or records.counts.get("radio_traffic")
    if has_medium and world_end < run.ended - MAX_WORLD_SILENCE:
        message = (
            f"the world's records end at {world_end:.1f} s of {run.ended:.1f} s: radio links and hosts that were up "
            "count as up until the end"
        )
        yield Diagnostic("truncated-records", "", message)
    if not run.mesh_routing and (ends := uptime.truncated_logs(run, records, result.uptime, result.truncated)):
        stops = result.uptime.groupby("node")["down"].max()
        hosts = enumerate_briefly(_describe_end(host, end, stops[host]) for host, end in ends.items())
        message = (
            f"records of hosts that kept running end early ({len(ends)}): {hosts}; their later traffic counts as lost "
            "or as never sent"
        )
        yield Diagnostic("truncated-records", "", message)


def _describe_end(host: int, last_record: float, end: float) -> str:
    return f"host {host}'s records end at {last_record:.1f} s of {end:.1f} s"
