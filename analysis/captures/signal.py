"""The table `signals`: the strength of each frame that a host received, and its deviation from the path loss model.

Signals come from radiotap headers, as written by the worlds hwsim and mininet and by `capture record --monitor`.
A transmitter is identified by its first datagram, and then by its MAC address, also in the capture's later splits.
So each split takes two steps, both in batches:

1. `stage_split` reads the frames into the staging folder, and returns the transmitters that it has identified.
2. `write_split` names the remaining senders by the `known_senders` of the earlier splits, and writes a file of rows.

`summarize` combines the results. pipeline/stage_plan.py calls these steps.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

from roamcast import mobility
from roamcast.analysis.captures import datagrams, decode
from roamcast.analysis.captures.checks import check_placeholders, check_skipped, check_time_span, problem
from roamcast.analysis.captures.files import CaptureSet
from roamcast.analysis.captures.headers import RELAYED
from roamcast.analysis.captures.packet import DAMAGE
from roamcast.analysis.captures.scan import CaptureSplit, read_split, split_captures
from roamcast.analysis.definitions.facts import Fades, Signals
from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.warehouse import RunTables, read_batches
from roamcast.analysis.network.timeline import in_window
from roamcast.diagnostics import Diagnostic

_INT = pa.int64()
_FLOAT = pa.float64()
_RECEIVED = pa.schema({"receiver": _INT, "sender": _INT, "t": _FLOAT, "signal": _INT, "rate": _FLOAT, "bytes": _INT})
SCHEMA = pa.schema([*_RECEIVED, ("distance", _FLOAT), ("model", _FLOAT), ("fade", _FLOAT), ("in_window", pa.bool_())])
_KEPT = ("station", "time", "signal", "rate", "air")
_STAGED = pa.schema([*map(decode.SCHEMA.field, (*_KEPT, "sender"))])
_INPUT = pa.schema(
    map(decode.UNDECODED.field, (*_KEPT, "link", "kind", "retries", "failed", "payload", "bytes", "malformed"))
)


@dataclass
class StagedSplit:
    """The result of `stage_split`."""

    start: int | None = None  # ns; the first timestamp
    senders: dict[str, int] = field(default_factory=dict)  # by MAC address, at the split's end
    own_ids: set[int] = field(default_factory=set)  # senders of the datagrams that the capturing radio transmitted
    defects: int = 0  # places at which packets are damaged or missing


@dataclass
class WrittenSplit:
    """The result of `write_split`."""

    senders: set[int] = field(default_factory=set)
    levels: set[int] = field(default_factory=set)  # dBm
    first: float = math.inf  # s of the run
    last: float = -math.inf
    measured: Counter[int] = field(default_factory=Counter)  # frames in the run's window, by dBm
    fades: np.ndarray = field(default_factory=lambda: np.zeros(3))  # in the window: count, sum and sum of squares


class SignalResult(NamedTuple):
    """The inputs of the signal and fading metrics, or None for those without data; and the warnings about captures."""

    signals: Signals | None
    fades: Fades | None
    warnings: list[Diagnostic]


def find_splits(run: Run) -> list[CaptureSplit]:
    """Return the splits of the captures of a run's hosts, if they may have signals. Raises OSError."""
    captures = CaptureSet.with_signals(run)
    return split_captures(captures._replace(captures=[item for item in captures.captures if item.host in run.hosts]))


def stage_split(split: CaptureSplit, tables: RunTables, part: int) -> StagedSplit:
    """Stage the frames with a signal. `sender` is null before a transmitter's first datagram. Raises OSError."""
    result = StagedSplit()
    tables.staging.mkdir(parents=True, exist_ok=True)
    with _staged_file(tables, part).open("wb") as file, pq.ParquetWriter(file, _STAGED) as writer:
        for batch in read_split(split, _INPUT):
            defects = [text.partition(":")[0] for text in batch["malformed"].drop_null().to_pylist()]
            result.defects += sum(keyword in DAMAGE or keyword == "dropped" for keyword in defects)
            frames = pa.table(batch).filter(
                (pc.field("link") == "radiotap")
                & pc.field("station").is_valid()
                & (pc.field("malformed").is_null() | pc.starts_with(pc.field("malformed"), "unread:"))
            )
            frames = frames.append_column("sender", pa.array(list(_identify(frames, result.senders)), _INT))
            is_own = pc.field("signal").is_null() & (pc.field("retries").is_valid() | pc.field("failed").is_valid())
            result.own_ids.update(frames.filter(is_own)["sender"].drop_null().unique().to_pylist())
            result.start = result.start or pc.min(batch["time"]).as_py()
            writer.write_table(frames.filter(pc.field("signal").is_valid()).select(_STAGED.names))
    return result


def known_senders(splits: Sequence[CaptureSplit], staged: Sequence[StagedSplit]) -> list[dict[str, int]]:
    """Return for each split the nodes by MAC address that its capture has identified before it."""
    latest: defaultdict[str, dict[str, int]] = defaultdict(dict)
    known = {}
    # The names of rotated files do not tell their order: logrotate counts backwards, and a ring buffer starts again.
    for part in sorted(range(len(splits)), key=lambda part: staged[part].start or 0):
        known[part] = latest[splits[part].capture]
        latest[splits[part].capture] = known[part] | staged[part].senders
    return [known[part] for part in range(len(splits))]


def write_split(
    run: Run, movement: mobility.Movement | None, host: int, known: dict[str, int], tables: RunTables, part: int
) -> WrittenSplit:
    """Write a staged split of a host's capture as a file of `signals`, unless it has no rows. Raises OSError."""
    result = WrittenSplit()
    stations = pa.array(known, pa.string())
    nodes = pa.array(known.values(), _INT)
    with ExitStack() as stack:
        append = None
        for frames in read_batches(_staged_file(tables, part)):
            senders = pc.coalesce(frames["sender"], nodes.take(pc.index_in(frames["station"], stations)))
            times = pc.subtract(pc.divide(frames["time"].cast(_FLOAT, safe=False), 1e9), run.epoch or 0.0)
            columns = [pa.repeat(host, len(frames)), senders, times, frames["signal"], frames["rate"], frames["air"]]
            # A host's second radio hears its first.
            rows = pa.table(columns, schema=_RECEIVED).filter((pc.field("sender") != host) & pc.field("t").is_valid())
            if len(rows):
                rows = _with_fades(rows, run, movement)
                append = append or stack.enter_context(tables.writer("signals", SCHEMA, part))
                append(rows)
                _add(result, rows, run)
    return result


def summarize(
    run: Run, splits: Sequence[CaptureSplit], staged: Sequence[StagedSplit], written: Sequence[WrittenSplit]
) -> SignalResult:
    """Combine the results of all splits."""
    captures = CaptureSet.with_signals(run)
    warnings = list(check_skipped(captures))
    for capture in captures.captures:
        key = f"captures/{capture.path.name}"
        if capture.host not in run.hosts:
            message = "not named after a host of the run, so only `roamcast capture frames` reads it"
            warnings.append(Diagnostic("capture-info", key, message))
        elif defects := sum(one.defects for split, one in zip(splits, staged) if split.file == capture.path.name):
            message = f"damaged, cut or missing packets in {defects:,} places; the readable parts are used"
            warnings.append(problem(key, message, "`roamcast capture frames` lists the defects"))
    by_capture = defaultdict(list)
    for part, split in enumerate(splits):
        by_capture[split.capture].append(part)
    for name, parts in by_capture.items():
        key = f"captures/{splits[parts[0]].file}"
        own_ids = {node for part in parts for node in staged[part].own_ids}
        if own_ids and int(name) not in own_ids:
            message = f"captured by the radio of node {enumerate_briefly(sorted(own_ids))}"
            warnings.append(problem(key, message, "name the file after that node"))
        warnings += _check_signals(key, [written[part] for part in parts], run)
    measured = sum((one.measured for one in written), Counter[int]())
    count, total, squares = map(float, sum((one.fades for one in written), np.zeros(3)))
    return SignalResult(
        Signals(dict(sorted(measured.items()))) if measured else None,
        Fades(total / count, math.sqrt(max(squares / count - (total / count) ** 2, 0.0))) if count else None,
        warnings,
    )


def _staged_file(tables: RunTables, part: int) -> AnyPath:
    return tables.staging / f"signals-{part}.parquet"


def _identify(frames: pa.Table, senders: dict[str, int]) -> Iterator[int | None]:
    """Yield each frame's transmitting node, and update `senders`. Only a datagram that contradicts them is decoded."""
    for station, kind, payload, size in zip(
        *frames.select(["station", "kind", "payload", "bytes"]).to_pydict().values()
    ):
        if payload and kind != RELAYED and datagrams.claimed_sender(payload) != senders.get(station):
            with suppress(datagrams.Malformed):
                if datagram := datagrams.decode_datagram(payload, with_fields=False, size=size):
                    senders[station] = datagram.sender
        yield senders.get(station)


def _add(result: WrittenSplit, rows: pa.Table, run: Run) -> None:
    times = rows["t"].to_numpy()
    result.senders.update(rows["sender"].unique().to_pylist())
    result.levels.update(rows["signal"].unique().to_pylist())
    result.first = min(result.first, float(times.min()))
    result.last = max(result.last, float(times.max()))
    measured = rows.filter(in_window(times, run.window))
    result.measured.update(measured["signal"].to_numpy().tolist())
    fades = measured["fade"].drop_null().to_numpy()
    result.fades += len(fades), fades.sum(), np.square(fades).sum()


def _check_signals(key: str, written: Sequence[WrittenSplit], run: Run) -> Iterator[Diagnostic]:
    senders = {node for split in written for node in split.senders}
    if not senders:
        hint = "use `roamcast capture record --monitor`, on a radio that reports signals in dBm"
        if "mininet" not in run.scenario:  # a script's hosts may hear each other only by cable or access point
            yield problem(key, "no frame from another host has a signal strength", hint)
        return

    levels = [level for split in written for level in split.levels]
    yield from check_placeholders(key, levels)

    first = min(split.first for split in written)
    last = max(split.last for split in written)
    yield from check_time_span(key, first, last, run.ended)

    outsiders = sorted(senders - run.hosts.keys())
    if outsiders:
        nodes = enumerate_briefly(outsiders)
        yield problem(key, f"the signals include nodes that are not in this run ({nodes})")


def _with_fades(received: pa.Table, run: Run, movement: mobility.Movement | None) -> pa.Table:
    distance = model = np.full(len(received), np.nan)
    if movement and "path_loss" in run.manifest:
        distance, model = _path_loss(received, run, movement.trajectories)
    derived = (
        pa.array(values, from_pandas=True) for values in (distance, model, received["signal"].to_numpy() - model)
    )
    is_measured = pa.array(in_window(received["t"].to_numpy(), run.window))
    return pa.table([*received.columns, *derived, is_measured], schema=SCHEMA)


def _path_loss(
    received: pa.Table, run: Run, trajectories: Sequence[mobility.Trajectory]
) -> tuple[np.ndarray, np.ndarray]:
    """Return each frame's distance (m) and mean signal (dBm), by the log-distance model in the run's manifest."""
    times = received["t"].to_numpy()
    senders = received["sender"].to_numpy()

    def positions(hosts: np.ndarray) -> np.ndarray:
        points = np.full((trajectories[0].points.shape[1], len(hosts)), np.nan)
        for host, trajectory in enumerate(trajectories):
            rows = hosts == host
            points[:, rows] = [np.interp(times[rows], trajectory.times, axis) for axis in trajectory.points.T]
        return points

    distance = np.linalg.norm(positions(senders) - positions(received["receiver"].to_numpy()), axis=0)
    model = run.manifest["path_loss"]
    signal = model["signal"] - 10.0 * model["exponent"] * np.log10(np.maximum(distance / model["distance"], 1.0))
    for host, power in run.per_host("tx_power").items():
        signal[senders == host] += power - run.scenario["radio"]["tx_power"]
    return distance, signal
