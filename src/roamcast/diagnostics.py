"""Warnings about scenarios, traces and analysed runs, as data.

A warning reports a consequence on which the user probably has to act. Malformed input raises an error instead, and
an applied default belongs in the summary of the input (CONTRIBUTING.md).
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

TRACE_CODES: dict[str, str] = {
    "conflicting-positions": "Many records put a host in two places at once; only the first of each is used.",
    "disjoint-hosts": "No two hosts are recorded at the same time, so nobody can meet.",
    "distorted-distances": "Distances in the trace differ from distances on the ground.",
    "guessed-reading": "A table has several readings that differ in a time, a position or a host; one was chosen.",
    "incomplete-trace": "The file breaks off, or has fewer hosts or less time than its header declares.",
    "missing-activity": "Hosts of an ns-2 file arrive or leave, but stay up because no activity file says when.",
    "no-timestamps": "A GPS track has no times, so it is replayed at walking speed.",
    "placeholder-position": "Hosts repeatedly visit one point far from all others, such as -9999, -9999.",
    "teleport": "A host moves faster than sound.",
    "similar-names": "The names of two hosts differ only in letter case or Unicode form.",
    "silent-links": "A table with the headings that Roamcast writes stops listing a link, which keeps its quality.",
    "trace-tail": "The run reaches the part of a generated trace in which hosts stop one by one.",
    "unfinished-legs": "Most `setdest` commands are replaced long before the host arrives.",
    "unplaced-hosts": "Hosts lack a starting position, so they start at 0, 0 or are left out.",
    "wired-links": "A mesh map has tunnels or cables, which are left out.",
    "zero-speed": "A `setdest` of speed 0 stops the host instead of moving it.",
}

OBSTACLE_CODES: dict[str, str] = {
    "map-coverage": "The map of obstacles does not cover the area in which the hosts move.",
}

SCENARIO_CODES: dict[str, str] = {
    "unused-key": "A key has no effect with the scenario's other settings.",
    "misplaced-key": "A key below the heading of an event's table has become an attribute of the event.",
    "replaced-list": "A list of tables replaces the list of the base scenario instead of extending it.",
    "short-run": "The run is too short for any delivery to be expected.",
    "window-mismatch": "run.window does not fit the run's duration, warm-up and deadline.",
    "absent-hosts": "Hosts are down for a part of the trace, and the delivery ratio leaves them out meanwhile.",
    "no-movement": "The run replays a part of the trace in which no host moves.",
    "mobility-model": "A parameter keeps the mobility model from behaving as the model is defined.",
    "isolated-hosts": "Hosts are never, or almost never, in range of another host.",
    "unlisted-links": "Hosts without a row in a measured link table are linked by the radio model.",
    "unusable-radio": "The radio loses or delays so many frames that links are of little use.",
    "node-setting": "A value in [node] keeps a protocol from working.",
    "ideal-locations": "A part asks the world for other hosts' positions, which costs it nothing and never errs.",
    "ineffective-fault": "A fault affects no running host or no existing link.",
    "unmeasured-healing": "The time to heal from a corruption cannot be measured.",
    "incomplete-workload": "The workload has publications but no subscriptions, or the reverse.",
    "skipped-traffic": "An ns-2 traffic file has sources without a constant bit rate, such as FTP over TCP.",
    "unmatched-filter": "No event of the workload matches a subscription.",
    "unmeasured-events": "A source of events publishes nothing within the measured window.",
    "unmeasured-subscription": "Events match a subscription, but no delivery is expected there.",
    "simultaneous-events": "Several hosts publish at the same instant, which inflates the latency.",
    "shifted-trace": "The ONE's messages are given another start than the trace.",
    "unlimited-hops": "Events for a radius within the radio's range still cross the whole network.",
    "oversized-event": "An event does not fit into a queue, cache or buffer of the node.",
    "overload": "The workload exceeds the channel's capacity or the rate limit of flooding.",
}

ANALYSIS_CODES: dict[str, str] = {
    "capture-problem": "A capture is damaged, was skipped, or disagrees with the records.",
    "changed-files": "Files of the run differ from those that the run wrote.",
    "clock-jump": "Times in a record file step back, or lie after the run's end.",
    "congestion": "Queues of nodes or radios dropped messages.",
    "dropped-records": "A node dropped records to stay within its disk space or rate limit.",
    "duplicate-identity": "Two running nodes used the same id.",
    "duplicate-lines": "A record file repeats lines, as after a bad copy.",
    "earlier-format": "An earlier Roamcast stored the results, with fewer tables or other definitions of metrics.",
    "excluded-runs": "Runs are left out of a result, because they failed or have no partner in a comparison.",
    "healing-problem": "A corruption healed late or never, had no effect, or could not be evaluated.",
    "import-problem": "Rows or packets of an imported experiment are left out, or contradict each other.",
    "incomplete-run": "The run failed, was killed, or ended early.",
    "interface-changed": "A node's network interface went down or disappeared.",
    "invalid-run": "A real-time run was disturbed by its machine.",
    "limit-reached": "A node reached a limit that normal operation does not reach.",
    "malformed-lines": "Lines of a record file are torn, damaged, or from another node.",
    "missing-glyphs": "The font of a figure lacks characters of its labels.",
    "missing-records": "The records of a host, of the world, or of some period are missing.",
    "mixed-runs": "Combined runs come from different versions, repeat a seed, or differ in further keys.",
    "one-way-links": "A host missed events, because it heard its neighbors for a long time but none heard it.",
    "nothing-expected": "No event in the measured window matched a subscription on another host.",
    "order-unchecked": "The delivery order could not be checked.",
    "order-violation": "Deliveries violated the order that node.order asks for.",
    "recording-problem": "The world or `roamcast fleet collect` reported a problem in the manifest.",
    "rejected-datagrams": "Nodes dropped datagrams with another group key or protocol version.",
    "rejected-events": "Nodes dropped events without a valid signature.",
    "safety-violation": "An event was delivered twice, unpublished, or without a subscription.",
    "saturated-channel": "Fresh traffic filled the channel around some hosts, and events were late or lost.",
    "schema-mismatch": "Records have kinds that this version does not know.",
    "settings-mismatch": "Nodes ran different versions, or with incompatible settings.",
    "stale-results": "The code of the analysis has changed since a study or a warehouse was stored.",
    "storage-failed": "A node could not write its event log, and refused publications meanwhile.",
    "slow-disk": "A node's disk was slow to sync, so a power cut may have lost records.",
    "truncated-records": "A record file ends early, as after a power cut.",
    "unaligned-clocks": "The clocks of field nodes or of imported hosts could not be aligned.",
    "withheld-latencies": "Latencies are left out where a clock's error has no bound.",
}

# These describe a healthy run. Only the full table and the details of the report show them, except "left-tree".
INFO_CODES: dict[str, str] = {
    "beyond-bound": "Events arrived although the recorded radio links allowed no path, as fading permits.",
    "capture-info": "How the captures were read.",
    "clock-accuracy": "Which clock the run used, or how well the nodes' clocks agree.",
    "excluded-pairs": "Subscriptions that ended before the deadline would change the delivery ratio.",
    "healing": "A corruption healed within its bound.",
    "hosts-without-node": "Hosts that run no node are left out of the bound and of the tree's metrics.",
    "left-tree": "When and why the network left the tree. The summary shows this in its line `Routing`.",
    "observed-bound": "The bound comes from the contacts that real nodes observed, which may miss brief links.",
    "no-bound": "This world does not record radio links, so there is no physical bound.",
    "node-version": "The field nodes ran another version than `roamcast fleet collect`.",
    "not-measured": "`roamcast run --measure` skips a check that the full analysis makes.",
    "other-code": "`roamcast explain` repeated a study's run with changed code, and got the same results.",
    "rows-without-value": "A metric over a table's column leaves out the rows in which that column is null.",
    "shutdown-losses": "Tree links were lost because field nodes were switched off one by one.",
}

# Stored runs and their scenarios may have these.
WMEDIUMD_CODES: dict[str, str] = {
    "shared-queue": "In a stored run under wmediumd, frames waited long in its one queue, which distorts the result.",
    "symmetric-links": "In a stored run under wmediumd, both directions of a link had the weaker signal.",
    "unsupported-rate": "In a stored run under wmediumd, frames went at a lower bit rate than the given one.",
}

CODES = TRACE_CODES | OBSTACLE_CODES | SCENARIO_CODES | ANALYSIS_CODES | INFO_CODES | WMEDIUMD_CODES


@dataclass(frozen=True)
class Diagnostic:
    """A warning, or a note that needs no action.

    Attributes:
        code: A key of `CODES`, such as "unused-key".
        key: The scenario key, file position or run concerned, such as "radio.range" or "walk.csv:12", or "".
        message: The finding and its consequence.
        hint: The change that would help, or "".
    """

    code: str
    key: str
    message: str
    hint: str = ""

    def __post_init__(self) -> None:
        if self.code not in CODES:
            raise ValueError(f"unknown warning code {self.code!r}")

    def __str__(self) -> str:
        return f"{self.text} [{self.code}]"

    @property
    def text(self) -> str:
        """The key, the message and the hint in one line, without the code."""
        key = f"{self.key}: " if self.key else ""
        hint = f"; {self.hint}" if self.hint else ""
        return f"{key}{self.message}{hint}"

    @property
    def level(self) -> str:
        """Either "warning" or "info", depending on the code."""
        return "info" if self.code in INFO_CODES else "warning"

    def format(self) -> str:
        """Return the line for a terminal, which starts with "warning:" or "note:"."""
        return f"{'note' if self.level == 'info' else 'warning'}: {self}"

    def to_dict(self) -> dict[str, str]:
        """Return a row of the table `warnings`."""
        return {"code": self.code, "level": self.level, "key": self.key, "message": self.message, "hint": self.hint}

    @classmethod
    def from_dict(cls, row: Mapping[str, str]) -> Diagnostic:
        """Return a stored diagnostic."""
        return cls(row["code"], row["key"], row["message"], row.get("hint", ""))


def warnings(diagnostics: Iterable[Diagnostic]) -> list[Diagnostic]:
    """Return the diagnostics on which the user probably has to act."""
    return [diagnostic for diagnostic in diagnostics if diagnostic.level == "warning"]
