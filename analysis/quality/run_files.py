"""Checks of a run directory that need no records: the manifest, the files and the clocks."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from roamcast.analysis.definitions.messages import enumerate_briefly, list_names
from roamcast.analysis.io.filesystem import AnyPath, relative_name
from roamcast.analysis.io.run import Run
from roamcast.diagnostics import Diagnostic
from roamcast.util.checksums import fingerprint

_UNFINISHED = {"running": "the run is still in progress, or was killed", "killed": "the run was killed"}
# The 90th percentile of the waiting in wmediumd may reach this many seconds. With longer waits, a request and its reply
# over two hops exceed the default node.request_wait, so repairs time out.
MAX_QUEUEING_DELAY = 0.05


def check_files(run: Run) -> list[Diagnostic]:
    """Return the diagnostics that follow from a run's manifest and its list of files."""
    return [
        *_check_end(run),
        *_check_presence(run),
        *_check_radio_links(run),
        *check_clocks(run.manifest.get("clocks", []), run.hosts),
        *map(Diagnostic.from_dict, run.manifest.get("warnings", [])),
        *(Diagnostic("recording-problem", "", note) for note in run.manifest.get("notes", [])),
        *check_fidelity(run.manifest.get("fidelity") or {}),
    ]


def check_fidelity(fidelity: Mapping[str, Any]) -> Iterator[Diagnostic]:
    """Yield the findings in a manifest's table `fidelity`. In virtual time, its first note describes the clock."""
    if desk := fidelity.get("desk"):
        skew = f"{desk['skew_ms']:,.1f} ± {desk['uncertainty_ms']:.1f} ms (limit: {desk['limit_ms']:g} ms)"
        yield Diagnostic("clock-accuracy", "", f"in this desk replay, the nodes kept in step to {skew}")
    for index, note in enumerate(fidelity.get("notes", [])):
        describes_clock = index == 0 and fidelity.get("virtual_time")
        yield Diagnostic("clock-accuracy" if describes_clock else "recording-problem", "", note)
    if (delay := fidelity.get("queueing_delay")) and delay["p90"] > MAX_QUEUEING_DELAY:
        message = (
            f"a tenth of the broadcasts waited {1000 * delay['p90']:,.0f} ms or more in wmediumd, which queues the "
            "frames of all stations together, even of those out of each other's range: delivery and latency may differ "
            "from those of real radios"
        )
        hint = "repeat the run with this release, in which a station waits only for those that it can hear"
        yield Diagnostic("shared-queue", "", message, hint)


def check_clocks(clocks: Sequence[Mapping[str, Any]], names: Mapping[int, str] = {}) -> Iterator[Diagnostic]:
    """Yield the accuracy of a field run's clocks, given the manifest's list `clocks`."""
    one_way = []  # nodes
    unaligned = []  # nodes
    errors = []  # s, of the other nodes' clocks
    for clock in clocks:
        if clock.get("method") == "one way":
            one_way.append(clock["node"])
        elif clock.get("error") is None:
            unaligned.append(clock["node"])
        else:
            errors.append(clock["error"])

    share_a_clock = all(clock.get("method") in ("reference", "machine") for clock in clocks)
    if len(clocks) > 1 and share_a_clock:
        yield Diagnostic("clock-accuracy", "", "all nodes ran on one machine and share its clock")
    elif len(errors) > 1:
        largest = sorted(errors)[-2:]  # two clocks may err in opposite directions
        skew = max(1000 * sum(largest), 0.1)
        message = f"the nodes' clocks agree to {skew:.1f} ms or better; latencies are only that accurate"
        yield Diagnostic("clock-accuracy", "", message)
    if one_way:
        nodes = list_names(one_way, names)
        message = f"the clocks of nodes {nodes} were aligned by one-way traffic only, so they lag by an unknown delay"
        yield Diagnostic("unaligned-clocks", "", message)
    if unaligned:
        nodes = list_names(unaligned, names)
        message = f"the clocks of nodes {nodes} could not be aligned: times that involve them are unreliable"
        yield Diagnostic("unaligned-clocks", "", message)


def _check_end(run: Run) -> Iterator[Diagnostic]:
    outcome = run.manifest.get("outcome", "running")
    if not run.manifest:
        yield Diagnostic("incomplete-run", "", "manifest.json is missing or unreadable: the run did not end cleanly")
    elif not run.ended_cleanly:
        state = _UNFINISHED.get(outcome, f"the run did not end cleanly ({outcome}: {run.manifest.get('reason')})")
        yield Diagnostic("incomplete-run", "", f"{state}: its last records may be missing")
    if run.ended < run.duration:
        message = f"the run ended after {run.ended:g} s of {run.duration:g} s; later events do not count"
        yield Diagnostic("incomplete-run", "", message)


def _check_presence(run: Run) -> Iterator[Diagnostic]:
    if run.missing_hosts:
        names = list_names(run.missing_hosts, run.hosts)
        message = (
            f"no records of {len(run.missing_hosts)} of {len(run.hosts)} hosts ({names}): their traffic is unknown"
        )
        yield Diagnostic("missing-records", "", message)
    if changed := changed_files(run):
        message = "files were changed after the run ended, so the numbers may not be this run's"
        yield Diagnostic("changed-files", "", f"{message}: {enumerate_briefly(changed)}")


def _check_radio_links(run: Run) -> Iterator[Diagnostic]:
    if run.links_observed:
        message = "the bound of a field run comes from the contacts that its nodes observed, to about a beacon interval"
        yield Diagnostic("observed-bound", "", message)
    elif run.world == "field":
        yield Diagnostic("no-bound", "", "a field run: radio links were not recorded, so there is no physical bound")
    elif run.links_unknown:
        message = f"the radio links of this network are unknown, so there is no physical bound: {run.links_unknown}"
        yield Diagnostic("no-bound", "", message)
    elif not run.radio_known:
        message = "world.jsonl is missing or empty: radio contacts are unknown, so there is no physical bound"
        yield Diagnostic("missing-records", "", message)


def changed_files(run: Run) -> list[str]:
    """Return the names of the files that were changed, and of the record files that were added, after the run.

    A truncated or swapped file can look intact, so the manifest has fingerprints.
    """
    if not (recorded := run.manifest.get("files")):  # a killed run has none
        return []
    changed = [name for log in run.logs if (name := relative_name(log, run.path)) not in recorded]
    for name, expected in recorded.items():
        with suppress(FileNotFoundError):  # captures may be deleted or compressed; other readers report their files
            if expected and not _matches(run.path / name, expected):
                changed.append(name)
    return changed


def _matches(path: AnyPath, expected: str) -> bool:
    """On S3, only the size is compared, because a checksum would download every capture."""
    if not expected.startswith(f"{path.stat().st_size} "):
        return False
    return not isinstance(path, Path) or fingerprint(path) == expected
