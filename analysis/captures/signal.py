"""The table `signals`: the strength of each frame that a host received, and its deviation from the path loss model.

Signals come from radiotap headers, as written by the worlds hwsim and mininet and by `capture record --monitor`.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

import numpy as np
import pyarrow as pa

from roamcast.analysis.captures import datagrams, pcapng
from roamcast.analysis.captures.checks import check_placeholders, check_skipped, check_time_span, problem
from roamcast.analysis.captures.decode import BATCH_ROWS, extract_datagram
from roamcast.analysis.captures.files import ETHERNET_WORLDS, CaptureSet
from roamcast.analysis.captures.headers import RADIOTAP, RELAYED, Headers, decode_headers
from roamcast.analysis.captures.pcap import FileSplit, read_packets
from roamcast.analysis.io.filesystem import AnyPath, local_copy
from roamcast.analysis.io.run import Run
from roamcast.analysis.metrics.facts import Fades, Signals
from roamcast.analysis.network.timeline import Window, in_window
from roamcast.analysis.quality.messages import enumerate_briefly
from roamcast.diagnostics import Diagnostic

_INT = pa.int64()
_FLOAT = pa.float64()
_RECEIVED = pa.schema({"receiver": _INT, "sender": _INT, "t": _FLOAT, "signal": _INT, "rate": _FLOAT, "bytes": _INT})
SCHEMA = pa.schema([*_RECEIVED, ("distance", _FLOAT), ("model", _FLOAT), ("fade", _FLOAT)])


class SignalResult(NamedTuple):
    """A run's table `signals`, and the warnings about its captures."""

    table: pa.Table
    warnings: list[Diagnostic]

    def facts(self, window: Window) -> tuple[Signals | None, Fades | None]:
        """Return the inputs of the signal and fading metrics, or None for those without data."""
        measured = self.table.filter(in_window(self.table["t"].to_numpy(), window))
        levels = measured["signal"].to_numpy()
        fades = measured["fade"].drop_null().to_numpy()
        return (
            Signals(np.sort(levels.astype(np.int16))) if len(levels) else None,
            Fades(float(fades.mean()), float(fades.std())) if len(fades) else None,
        )


def read_signals(run: Run) -> SignalResult:
    """Read the signals in the captures of a run's hosts, without Spark. Raises OSError."""
    if run.world in ETHERNET_WORLDS:
        return SignalResult(SCHEMA.empty_table(), [])
    captures = CaptureSet.of_run(run)
    tables = [_RECEIVED.empty_table()]
    warnings = list(check_skipped(captures))
    for capture in captures.captures:
        key = f"captures/{capture.path.name}"
        if capture.host is None or capture.host not in run.hosts:
            message = "not named after a host of the run, so only `roamcast capture frames` reads it"
            warnings.append(Diagnostic("capture-info", key, message))
            continue
        reader = _SignalReader(capture.host, run.epoch or 0.0)
        tables.append(reader.read(capture.path))
        warnings += reader.check(key, tables[-1], run)
    received = pa.concat_tables(tables)
    distance = model = np.full(len(received), np.nan)
    if len(received) and "path_loss" in run.manifest and (run.path / "trace.movements.gz").is_file():
        distance, model = _path_loss(received, run)
    derived = (
        pa.array(values, from_pandas=True) for values in (distance, model, received["signal"].to_numpy() - model)
    )
    return SignalResult(pa.table([*received.columns, *derived], schema=SCHEMA), warnings)


class _SignalReader:
    """Reads one host's capture. A transmitter is identified by its first datagram, and then by its MAC address."""

    def __init__(self, host: int, start: float) -> None:
        self._host = host
        self._start = start
        self._defects = 0
        self._own_ids: set[int] = set()  # senders of the datagrams that the capturing radio transmitted

    def read(self, path: AnyPath) -> pa.Table:
        rows = self._rows(path)
        batches = []
        while batch := list(islice(rows, BATCH_ROWS)):
            batches.append(pa.record_batch(list(zip(*batch, strict=True)), schema=_RECEIVED))
        return pa.Table.from_batches(batches, _RECEIVED)

    def check(self, key: str, signals: pa.Table, run: Run) -> Iterator[Diagnostic]:
        if self._defects:
            message = f"damaged, cut or missing packets in {self._defects:,} places; the readable parts are used"
            yield problem(key, message, "`roamcast capture frames` lists the defects")
        if self._own_ids and self._host not in self._own_ids:
            owners = enumerate_briefly(sorted(self._own_ids))
            yield problem(key, f"captured by the radio of node {owners}", "name the file after that node")
        if not len(signals):
            hint = "use `roamcast capture record --monitor`, on a radio that reports signals in dBm"
            if "mininet" not in run.scenario:  # a script's hosts may hear each other only by cable or access point
                yield problem(key, "no frame from another host has a signal strength", hint)
            return
        yield from check_placeholders(key, signals["signal"].unique().to_pylist())
        yield from check_time_span(key, signals["t"].to_numpy().min(), signals["t"].to_numpy().max(), run.ended)
        if outsiders := sorted(set(signals["sender"].unique().to_pylist()) - run.hosts.keys()):
            yield problem(key, f"the signals include nodes that are not in this run ({enumerate_briefly(outsiders)})")

    def _rows(self, path: AnyPath) -> Iterator[tuple[float | None, ...]]:
        nodes: dict[str, int] = {}  # by MAC address
        for packet in read_packets(FileSplit(path)):
            self._defects += packet.error not in (None, pcapng.FILTERED, pcapng.RECEIVE_ERROR)
            if packet.link_type != RADIOTAP or packet.length is None or packet.error:
                continue
            frame = decode_headers(RADIOTAP, packet.length, packet.data)
            is_snapped = len(packet.data) < packet.length  # an error, but the signal is intact
            if (frame.error and not is_snapped) or frame.station is None:
                continue
            if (sender := _identify(frame, nodes.get(frame.station))) is None:
                continue
            nodes[frame.station] = sender
            if frame.signal is None:
                if frame.is_own:
                    self._own_ids.add(sender)
            elif sender != self._host and packet.time is not None:  # a host's second radio hears its first
                yield self._host, sender, packet.time / 1e9 - self._start, frame.signal, frame.rate, frame.air_bytes


def _identify(frame: Headers, known: int | None) -> int | None:
    """Return the transmitting node. Decoding is slow, so it runs only if a datagram contradicts the `known` node."""
    if frame.kind == RELAYED or frame.payload is None or datagrams.claimed_sender(frame.payload) == known:
        return known
    datagram, _ = extract_datagram(frame, with_fields=False)
    return datagram.sender if datagram else known


def _path_loss(received: pa.Table, run: Run) -> tuple[np.ndarray, np.ndarray]:
    """Return each frame's distance (m) and mean signal (dBm), by the log-distance model in the run's manifest."""
    from roamcast import mobility

    with local_copy(run.path / "trace.movements.gz") as trace:
        trajectories = mobility.read(trace, "bonnmotion").trajectories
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
