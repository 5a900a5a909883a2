"""Copies a run's records from the devices, resuming earlier attempts, and merges them into a run directory.

The copies are kept in FLEET.records/RUN/ID/. Devices are only read.
"""

import base64
import hashlib
import json
import shutil
import tempfile
import zlib
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from roamcast import topologies
from roamcast.extensions.deployment import logs as record_logs
from roamcast.extensions.deployment.collect import CollectResult, collect
from roamcast.extensions.deployment.fleet import FleetError
from roamcast.extensions.deployment.fleet.config import Device, Fleet
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.session import Session
from roamcast.extensions.deployment.fleet.ssh import Connection
from roamcast.extensions.deployment.span import ScenarioStart, ScenarioTimes
from roamcast.migrations import fleet as fleet_format

MARKER = "fleet-run.txt"  # The file in a run directory that holds the id of the collected run.


def records_folder(fleet: Fleet) -> Path:
    """Return the folder of the local copies."""
    return fleet.path.with_suffix(".records")


def list_runs(session: Session) -> list[str]:
    """Return the ids of the runs on the devices and among the local copies, oldest first."""
    local = {path.parents[1].name for path in records_folder(session.fleet).glob("*/*/*.jsonl")}
    runs = local.union(*session.each(lambda connection: connection.call(agent.list_runs)).values())
    return sorted(run for run in runs if agent.RUN_ID.fullmatch(run))


def download(session: Session, run: str) -> dict[Device, str]:
    """Bring the local copies up to date, and return each device's outcome. Raises OSError."""
    return session.each(partial(download_device, records_folder(session.fleet) / run))


def download_device(copies: Path, connection: Connection) -> str:
    """Update one device's folder in `copies`, which is named after the run, and return the outcome."""
    run = copies.name
    folder = copies / str(connection.device.id)
    sizes = {name: n for name, n in connection.call(agent.list_files, run).items() if agent.RUN_FILES.fullmatch(name)}
    if not sizes.get(f"{connection.device.id}.jsonl"):
        return f"has no records of run {run} under this id"
    folder.mkdir(parents=True, exist_ok=True)
    source = f"{connection.root}{agent.RUNS / run}"
    new = sum(_copy(connection, f"{source}/{name}", folder / name, size) for name, size in sizes.items())
    state = connection.call(agent.state)
    is_running = state["enabled"] and agent.run_id(state) == run
    return f"{sum(sizes.values()) / 1e3:,.0f} kB, of which {new / 1e3:,.0f} kB are new" + (
        "; still running" if is_running else ""
    )


def _copy(connection: Connection, source: str, target: Path, size: int) -> int:
    """Fetch the missing end of a file, or all of a rotated or compacted one. Return the number of bytes fetched."""
    with target.open("ab") as file:
        kept = file.tell()
        if kept and connection.call(agent.checksum, source, kept) != _checksum(target):
            kept = file.truncate(0)
        offset = kept
        while offset < size and (
            data := zlib.decompress(base64.b64decode(connection.call(agent.read, source, offset)))
        ):
            offset += file.write(data)
    return offset - kept


def _checksum(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def management_traffic(fleet: Fleet, run: str) -> dict[int, Counter[str]]:
    """Return the management protocol's counters in the local copies of a run, by device id."""
    traffic: dict[int, Counter[str]] = {}
    for path in sorted((records_folder(fleet) / run).glob(f"*/{agent.TRAFFIC.name}")):
        with suppress(ValueError):  # an interrupted download
            traffic[int(path.parent.name)] = Counter(json.loads(path.read_text()))
    return traffic


def _scenario_times(copies: Path) -> ScenarioTimes | None:
    """Return the times in the local copies of a run, or None if no device has the scenario's start time."""
    run = None
    starts = {}
    for path in copies.glob(f"*/{agent.RUN_FILE.name}"):
        with suppress(ValueError):  # an interrupted download
            run = fleet_format.read_run(path)
            for epoch, start in fleet_format.read_starts(path, partial(_first_epoch, path.parent)).items():
                starts[int(path.parent.name), int(epoch)] = ScenarioStart(**start)
    return None if run is None else ScenarioTimes(run["begins"], run["duration"], starts)


def _first_epoch(folder: Path) -> int | None:
    for line in record_logs.read(folder / f"{folder.name}.jsonl"):
        if line.record and line.record["kind"] == "node_started":
            return int(line.record["epoch"])
    return None


def merge(
    session: Session, run: str, out: Path, tracks: Sequence[Path], walk: int | None, start: float | None
) -> CollectResult:
    """Create the run directory `out`. An earlier collection of the same run there is moved among the local copies.

    Raises FleetError, NewerFormatError, and the errors of `collect`.
    """
    fleet = session.fleet
    copies = records_folder(session.fleet) / run
    if out.exists() and not ((out / MARKER).is_file() and (out / MARKER).read_text() == run):
        raise FleetError(f"{out}: exists already, and does not hold run {run}; choose another with --out")
    logs = sorted(path for path in copies.glob("*/*.jsonl") if path.stem == path.parent.name and path.stat().st_size)
    if not logs:
        raise FleetError(f"run {run}: no records could be downloaded; connect the devices, and repeat this command")
    times = _scenario_times(copies)
    notes = [f"{device} could not be collected, so its records may be missing" for device in session.errors]
    try:
        scenario = topologies.load(logs[0].with_name(agent.SCENARIO.name))  # the user's file may have changed since
    except topologies.ScenarioError as error:
        scenario = fleet.scenario
        notes.append(f"the current scenario is used, because that of the run does not load: {error.problems[0]}")
    out.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".", dir=out.parent) as scratch:
        names = dict(enumerate(scenario.names))
        new = Path(scratch, out.name)
        result = collect(
            logs,
            new,
            walk=walk,
            scenario=scenario,
            names=names,
            tracks=tracks,
            start=start,
            times=times,
            notes=notes,
        )
        (new / MARKER).write_text(run)
        if traffic := management_traffic(fleet, run):
            (new / agent.TRAFFIC.name).write_text(json.dumps(traffic, indent=1))
        if out.exists():
            shutil.move(out, tempfile.mkdtemp(prefix="replaced-", dir=copies))
        new.rename(out)
    return replace(result, path=out)
