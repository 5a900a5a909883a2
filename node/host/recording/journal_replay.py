"""Runs a node again from its journal alone, so that a fault from the field can be debugged offline."""

import json
import random
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from roamcast.errors import RoamcastError
from roamcast.node import __version__
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.core.link.auth.signing import from_json
from roamcast.node.core.routing.local_clients import RequestError
from roamcast.node.environment import Environment, Timer
from roamcast.node.filters import FilterError
from roamcast.node.filters.location.geometry import Position
from roamcast.node.host.control.protocol import decode_bytes
from roamcast.node.host.recording.journal import FORMAT, code_digest, key_fingerprint
from roamcast.node.host.recording.journal_storage import MissingResultError, ReplayStorage
from roamcast.node.layers.durable.program import Claim
from roamcast.node.layers.faults import Injection
from roamcast.node.schema.config import defaults, selected_plugins
from roamcast.node.schema.plugins import PARTS, source_digest
from roamcast.node.types import Address, BatteryStatus, NodeId, SendFailure
from roamcast.node.wire.events import id_of
from roamcast.node.wire.options import EventOptions

MAX_LINE_BYTES = 1 << 24
_RESTORE = "restore the file from a copy"
_MAY_DIFFER = "so the records may differ from the node's"

type Warn = Callable[[str], object]
type Record = dict[str, object]


class JournalError(RoamcastError):
    """A journal cannot be replayed. The message names the file and line."""


class NotAJournalError(JournalError):
    """The file holds something else, such as records."""


def replay(path: str | Path, warn: Warn = lambda warning: None, keys: Keyring | None = None) -> Iterator[Record]:
    """Yield the records that the journaled node produced.

    `keys` must include every group key that the node used. `warn` receives reasons why the records may differ from the
    originals. Raises JournalError for a damaged journal, or if this code diverges from it. Exceptions of the node
    itself propagate unchanged.
    """
    node: _Incarnation | None = None
    for where, line in read_lines(path, "a line of a journal", warn):
        if node is not None and line.get("in") not in ("untaken", "located", "gauge", "storage"):
            yield from node.run_pending()
        try:
            if "journal" in line:
                if node is not None:
                    node.check_stopped()
                node = _Incarnation(where, line, keys, warn)
            elif node is not None:
                node.read_input(where, line)
            elif "in" in line:
                raise JournalError("an input before the first header line")
            else:
                raise NotAJournalError("not a journal")
        except JournalError as error:
            raise type(error)(f"{where}: {error}") from None
        except (LookupError, TypeError, ValueError, AttributeError, OverflowError) as error:
            raise JournalError(f"{where}: damaged line ({type(error).__name__}: {error}); {_RESTORE}") from None
    if node is None:
        raise NotAJournalError(f"{path}: contains no complete line")
    yield from node.run_pending()
    node.check_stopped()


def read_lines(path: str | Path, expected: str, warn: Warn = lambda _: None) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield ("file:line", object) for each complete JSON line. Raises JournalError, which names `expected`."""
    with open(path, "rb") as file:
        for number, raw in enumerate(iter(lambda: file.readline(MAX_LINE_BYTES), b""), 1):
            if not raw.endswith(b"\n") and len(raw) < MAX_LINE_BYTES:
                warn(f"{path}:{number}: skipped an incomplete line")
                return
            try:
                line = json.loads(raw)
            except (ValueError, RecursionError):
                line = None
            if not isinstance(line, dict):
                raise JournalError(f"{path}:{number}: not {expected}; {_RESTORE}")
            yield f"{path}:{number}", line


class ReplayEnvironment(Environment):
    """An Environment whose clock and timers follow the journal, and which discards outgoing datagrams."""

    storage: ReplayStorage

    def __init__(self, node: NodeId, random_state: list[Any], time: float) -> None:
        super().__init__(random.Random(), ReplayStorage())
        self.random.setstate((random_state[0], tuple(random_state[1]), random_state[2]))
        self.time = time
        self.address = b""
        self.records: list[Record] = []
        self.timers: dict[int, Callable[[], None]] = {}
        self.locations: dict[NodeId, tuple[float, float] | None] = {}
        self.gauges: deque[Any] = deque()  # the readings during the pending input
        self._node = node
        self._timer_numbers = count()

    def now(self) -> float:
        return self.time

    def locate(self, node: NodeId) -> tuple[float, float] | None:
        return self.locations.get(node)

    def battery(self) -> BatteryStatus | None:
        value = self.gauges.popleft() if self.gauges else None
        return None if value is None else BatteryStatus(*value)

    def queued_frames(self) -> int | None:
        return self.gauges.popleft() if self.gauges else None

    def broadcast(self, datagram: bytes) -> None:
        pass

    def unicast(self, destination: NodeId | Address, datagram: bytes) -> None:
        pass

    def unicast_with_feedback(
        self, destination: NodeId, datagram: bytes, on_failure: Callable[[SendFailure], None]
    ) -> None:
        for failure in (SendFailure.QUEUE_FULL, SendFailure.NO_ACK):  # as the journal numbers their timers
            self.call_later(0.0, partial(on_failure, failure))

    def source(self) -> bytes:
        return self.address

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        number = next(self._timer_numbers)
        self.timers[number] = action
        return SimpleNamespace(cancel=partial(self._cancel, number))

    def _cancel(self, number: int) -> None:
        self.timers.pop(number, None)

    def record(self, kind: str, **values: object) -> None:
        self.records.append({"t": round(self.time, 6), "node": self._node, "kind": kind, **values})


class _Incarnation:
    """A broker rebuilt from a header. Each input waits until the lines that follow it have been read."""

    def __init__(self, where: str, header: dict[str, Any], keys: Keyring | None, warn: Warn) -> None:
        self._where = where
        self._keys = keys
        self._warn: Warn = lambda warning: warn(f"{self._where}: {warning}")
        self._pending: Callable[[], object] | None = None
        self._untaken: set[tuple[str, str]] = set()  # (client, event) of the pending input
        self._next_input = 0
        self._stopped = False
        self._check_code(header)
        node = header["node"]
        config = NodeConfig(**header["config"])
        budget = header["work_budget"]
        for name, found, expected in config.errors():
            raise JournalError(f"{name} of the config is {found}, and a node takes {expected}: {_RESTORE}")
        self._env = ReplayEnvironment(node, header["random"], float(header["t"]))
        self._env.address = bytes.fromhex(header.get("source", ""))
        self._env.reports_failures = header.get("reports_failures") is True
        keys = self._keyring(header) if "keys" in header else None
        signing = from_json(node, header["roster"]) if "roster" in header else None
        self._broker = Broker(node, header["epoch"], config, self._env, keys=keys, signing=signing, work_budget=budget)

    def read_input(self, where: str, line: dict[str, Any]) -> None:
        self._where = where
        if (number := line["n"]) != self._next_input:
            self._warn(f"found input {number} in place of {self._next_input}: lines are missing, {_MAY_DIFFER}")
        self._next_input = number + 1
        if line["in"] == "untaken":
            self._untaken.add((line["client"], line["event"]))
            return
        if line["in"] == "located":
            self._env.locations[line["host"]] = line["point"] and tuple(line["point"])
            return
        if line["in"] == "gauge":
            self._env.gauges.append(line["value"])
            return
        if not line["t"] >= self._env.time:
            raise JournalError(f"found t = {line['t']} after {self._env.time:g}: lines are out of order; {_RESTORE}")
        if line["in"] == "storage":
            self._env.storage.add_result(line)
            return
        self._env.time = float(line["t"])
        self._stopped = line["in"] in ("stop", "flush")
        self._pending = self._action(line)

    def run_pending(self) -> list[Record]:
        """Handle the pending input, and return its records."""
        if self._pending is not None:
            try:
                self._pending()
            except MissingResultError:  # as when the node was killed during this input
                self._warn(f"a result of the storage is missing, {_MAY_DIFFER}")
        records = self._env.records
        self._env.records = []
        self._pending = None
        self._untaken.clear()
        return records

    def check_stopped(self) -> None:
        if not self._stopped:
            self._warn("ends while the node runs: it crashed, or the journal was full or is truncated")

    def _check_code(self, header: dict[str, Any]) -> None:
        """Compare the journal's format, settings, sources and plugins with this installation."""
        if header["journal"] != FORMAT:
            raise JournalError(f"journal format {header['journal']}, this version reads {FORMAT}")
        version = header["version"]
        digest = header["code"]
        if unknown := header["config"].keys() - {*defaults(), "parameters"}:
            raise JournalError(f"written by version {version}, whose config has {min(unknown)!r}; use that version")
        if digest != code_digest():
            current = f"this is {__version__}, {code_digest()}"
            self._warn(f"written by other code (version {version}, digest {digest}; {current}), {_MAY_DIFFER}")
        loaded = selected_plugins(defaults() | header["config"])
        advice = f"name the copy in the run's parts folder, or its file, in {PARTS[1]}"
        for key, journaled in header.get("parts", {}).items():
            name = f"the node's {key} {journaled['name']!r}"
            sha256 = journaled["sha256"]
            if (plugin := loaded.get(key)) is None:
                raise JournalError(f"{name} is a plugin that is not loaded; {advice}")
            if plugin.sha256 != sha256:
                current = f"that of {plugin.source} is {plugin.sha256[:12]}"
                raise JournalError(f"{name} had the SHA-256 {sha256[:12]}, and {current}; {advice}")
            if journaled["code"] != source_digest(plugin):
                self._warn(f"{name} had different modules or a different package version, {_MAY_DIFFER}")

    def _keyring(self, line: Mapping[str, Any]) -> Keyring:
        """Return the group keys that a line refers to."""
        keys = []
        for number, fingerprint in zip(line["keys"], line["checks"], strict=True):
            if self._keys is None or (key := self._keys.get(number)) is None:
                raise JournalError(f"the node had group key {number}, which no journal holds; give it with --keys")
            if key_fingerprint(key) != fingerprint:
                raise JournalError(f"the node had another group key {number}; give its own with --keys")
            keys.append(key)
        return Keyring(tuple(keys), line["sending"])

    def _count_dropped(self, counts: Mapping[str, int]) -> None:
        for reason, datagrams in counts.items():
            self._broker.endpoint.traffic.dropped(reason, datagrams)

    def _action(self, line: dict[str, Any]) -> Callable[[], object]:
        """Parse an input without running it, so that journal corruption is distinguishable from errors of the node."""
        broker = self._broker
        match kind := line["in"]:
            case "start" | "stop" | "flush":
                return {"start": broker.start, "stop": broker.stop, "flush": broker.flush_records}[kind]
            case "hand_over":
                return lambda: broker.drain(lambda: None)  # the stop is an input of its own
            case "sync":
                return lambda: broker.when_committed(lambda error: None)
            case "timer":
                if (number := line["number"]) not in self._env.timers:
                    raise JournalError(f"timer {number} fired, but is not set; use the version that wrote the journal")
                return self._env.timers.pop(number)
            case "datagram":
                data = decode_bytes("data", line["data"])
                source = decode_bytes("source", line.get("source", ""))
                if broker.endpoint.mac_error(data, source) in ("forged", "key"):  # these are never journaled
                    raise ValueError("the datagram's MAC is wrong")
                if not isinstance(line.get("signal", 0), int):
                    raise ValueError("the signal is not a whole number")
                return partial(broker.datagram_received, data, line.get("signal"), source)
            case "junk":
                return partial(self._count_dropped, dict(line["dropped"]))
            case "rekey":
                return partial(broker.rekey, self._keyring(line))
            case "signing":
                return partial(broker.change_signing, from_json(broker.local.node, line["roster"]))
            case "position":
                return partial(broker.set_position, Position(*(line[name] for name in Position._fields)))
            case "inject":
                return partial(broker.inject, Injection(*(line[name] for name in Injection._fields)))
            case "attach":
                client = line["client"]
                return _request(broker.attach, client, lambda event: (client, str(id_of(event))) not in self._untaken)
            case "detach":
                return _request(broker.detach, line["client"])
            case "resume":
                return _request(broker.resume, line["client"], lambda update: None, line.get("max_wait"))
            case "seek":
                return _request(broker.seek, line["client"], line["cursor"])
            case "grant":
                return _request(broker.grant, line["client"], float(line["credit"]))
            case "claim":
                claim = Claim(int(line["number"]), float(line["start"]), float(line["end"]))
                return _request(broker.claim, line["client"], line["filter"], claim)
            case "committed":
                return self._env.storage.end_of_commit(line)
            case "subscribe":
                start = float(line["start"]) if "start" in line else None
                return _request(broker.subscribe, line["client"], line["filter"], start)
            case "unsubscribe" | "advertise" | "unadvertise":
                return _request(getattr(broker, kind), line["client"], line["filter"])
            case "publish":
                attributes = {
                    name: decode_bytes(name, value["bytes"]) if isinstance(value, dict) else value
                    for name, value in line["attributes"].items()
                }
                payload = decode_bytes("payload", line["payload"])
                options = EventOptions(*line.get("options", ()))
                return _request(broker.publish, line["client"], attributes, payload, options)
        raise JournalError(f"unknown input {kind!r}")


def _request(operation: Callable[..., object], *arguments: object) -> Callable[[], None]:
    """Return an action for a client's request. One that was refused originally is refused again."""

    def action() -> None:
        with suppress(RequestError, FilterError):
            operation(*arguments)

    return action
