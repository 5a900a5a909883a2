"""The input journal of a node, and its replay.

Everything that happens to a node comes in by few doors: datagrams, timers, client operations, start
and stop. `JournaledBroker` writes each down with its time before it is handled; `replay` runs
the same code again from that file alone, no radio and no neighbors, and yields the records it makes.
They equal the original ones exactly, so a fault met in a field is debugged on a desk.

The file is JSON Lines. A life begins with a header line `{"journal": 1, "version", "code", "node", "epoch",
"config", "work_budget", "random", "t"}`,
and "parts" for those from outside the checkout (by key the name and the SHA-256 of its text,
or a replay refuses). "code" is a digest of the node's sources, and in a part that of its modules and package; a replay
with other sources says so.

Then comes one line an input: `{"t", "n", "in", ...}` with `n` counting these lines from 0 in each life, so that a
missing one shows, and `in` one of start, stop, flush (the world ended), inject, datagram (data: base64; signal: dBm, if
the radio reported it; source: base64, if the world has sources),
rekey,
timer (number: timers count from 0 in the order they were set), attach, detach, subscribe, unsubscribe,
advertise, unadvertise, publish. Behind an input stands an `untaken` (client, event) for each event that it brought to a
client that had no room for it. A node that returns appends its next life. Of group keys that the node was given, the
header and `rekey` hold only the numbers ("keys", "sending") and a short tag each ("checks"); the config's secret counts
as key 0, and is not stored either. For signed events, the header and the input `signing` hold the "roster", but not the
signing key.

With a group key, a datagram that the node only counts is only counted here, too, or any stranger could fill the journal
with junk or recordings. The input `junk` (dropped: how many, by reason) holds those that came since the input before.
"""

from __future__ import annotations

import hmac
import json
import os
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, fields
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, Protocol, TextIO

from roamcast.node import __version__, wire
from roamcast.node.auth.keys import Key, Keyring
from roamcast.node.auth.signing import SigningKeys, as_json, from_json
from roamcast.node.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Environment, Timer
from roamcast.node.faults import INJECTION_KINDS, Injection
from roamcast.node.filters import Filter, FilterError, parse
from roamcast.node.host.control_protocol import decode_bytes, encode_bytes
from roamcast.node.host.journal_replay import Replayed
from roamcast.node.host.journaldoubts import Doubts, code_digest
from roamcast.node.link.endpoint import MAC_ERRORS, Decode
from roamcast.node.local_clients import ClientError, Deliver
from roamcast.node.schema import secret
from roamcast.node.schema.config import defaults as config_defaults
from roamcast.node.schema.config import selected_plugins
from roamcast.node.schema.plugins import PARTS, Plugin, source_digest
from roamcast.node.schema.strict_parsing import unique_keys
from roamcast.node.types import Epoch, EventId, NodeId
from roamcast.node.wire.events import id_of

FORMAT = 1
LONGEST_LINE = 1 << 24  # bytes


class JournalError(Exception):
    """A journal that cannot be replayed; the text is one line with file and line number."""


class NotAJournalError(JournalError):
    """Something else altogether, such as a node's records."""


class _NumberedTimers:
    """An Environment that numbers the timers and tells when one fires; all else passes through."""

    def __init__(self, env: Environment, fired: Callable[[int], None]) -> None:
        self._env = env
        self._fired = fired
        self._timers = 0
        self.random = env.random
        self.now = env.now
        self.broadcast = env.broadcast
        self.unicast = env.unicast
        self.record = env.record

    def source(self) -> bytes:
        return self._env.source()

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        number = self._timers
        self._timers += 1

        def fire() -> None:
            self._fired(number)
            action()

        return self._env.call_later(delay, fire)


def open_journal(path: str | Path) -> TextIO:
    """Open a journal for appending, line by line to the disk. A last line that a dying node left cut short
    is taken off, so that the next life begins on a line of its own. Only its owner may read a new one."""

    def private(name: str, flags: int) -> int:
        return os.open(name, flags | os.O_NOFOLLOW, 0o600)

    if os.path.exists(path):
        with open(path, "rb+", opener=private) as file:
            start = max(file.seek(0, os.SEEK_END) - LONGEST_LINE, 0)
            file.seek(start)
            file.truncate(start + file.read().rfind(b"\n") + 1)
    return open(path, "a", encoding="utf-8", buffering=1, opener=private)


class Writable(Protocol):
    def write(self, text: str, /) -> object:
        """Append this to the journal."""


class JournaledBroker(Broker):
    """A broker that writes its inputs to `journal`, each before it is handled: an `open_journal`, or what else a
    world has to write to."""

    def __init__(
        self,
        journal: Writable,
        node: NodeId,
        epoch: Epoch,
        config: NodeConfig,
        env: Environment,
        decode: Decode = wire.decode,
        keys: Keyring | None = None,
        signing: SigningKeys | None = None,
        work_budget: int | None = None,
    ) -> None:
        self._journal = journal
        self._inputs = count()
        self._junk: Counter[str] = Counter()
        if keys is None and secret.is_private(config.secret):
            keys = Keyring.from_passphrase(config.secret)
        parts = {key: _told(part) for key, part in selected_plugins(asdict(config)).items()}
        self._write(
            {
                "journal": FORMAT,
                "version": __version__,
                "code": code_digest(),
                "node": node,
                "epoch": epoch,
                **({"parts": parts} if parts else {}),
                **({} if keys is None else _numbers(keys)),
                **as_json(signing),
                "config": asdict(config) | {"secret": secret.redacted(config.secret)},
                "work_budget": work_budget,
                "random": env.random.getstate(),
                "t": env.now(),  # parts look at the clock when they are made
            }
        )
        super().__init__(
            node, epoch, config, _NumberedTimers(env, self._timer_fired), decode, keys, signing, work_budget
        )

    def _write(self, line: Mapping[str, object]) -> None:
        self._journal.write(json.dumps(line, separators=(",", ":")) + "\n")

    def _input(self, kind: str, **values: object) -> None:
        if self._junk:
            junk, self._junk = self._junk, Counter()
            self._input("junk", dropped=junk)
        self._write({"t": self.env.now(), "n": next(self._inputs), "in": kind, **values})

    def _timer_fired(self, number: int) -> None:
        self._input("timer", number=number)

    def start(self) -> None:
        self._input("start")
        super().start()

    def stop(self) -> None:
        self._input("stop")
        super().stop()

    def flush_records(self) -> None:
        self._input("flush")
        super().flush_records()

    def inject(self, order: Injection) -> None:
        self._input("inject", **order._asdict())
        super().inject(order)

    def rekey(self, keys: Keyring) -> None:
        super().rekey(keys)  # it records nothing, and what it refuses did not happen
        self._input("rekey", **_numbers(keys))

    def change_signing(self, signing: SigningKeys) -> None:
        super().change_signing(signing)
        self._input("signing", **as_json(signing))

    def datagram_received(self, datagram: bytes, signal: int | None = None, source: bytes = b"") -> bool:
        if reason := self.endpoint.mac_error(datagram, source):
            self.endpoint.dropped(reason)
            self._junk[reason] += 1
            return False
        self._input(
            "datagram",
            data=encode_bytes(datagram),
            **({} if signal is None else {"signal": signal}),
            **({"source": encode_bytes(source)} if source else {}),
        )
        return super().datagram_received(datagram, signal, source)

    def attach(self, client: str, deliver: Deliver, recovered: Deliver | None = None) -> None:
        self._input("attach", client=client)
        super().attach(client, self._watched(client, deliver), self._watched(client, recovered or deliver))

    def _watched(self, client: str, deliver: Deliver) -> Deliver:
        """`deliver`, with what it does not take journaled: a replay has no client that could be slow."""

        def watched(event: wire.Event) -> object:
            taken = deliver(event)
            if taken is False:
                self._input("untaken", client=client, event=str(id_of(event)))
            return taken

        return watched

    def detach(self, client: str) -> None:
        self._input("detach", client=client)
        super().detach(client)

    def subscribe(self, client: str, wanted: Filter | str) -> Filter:
        self._input("subscribe", client=client, filter=str(wanted))
        return super().subscribe(client, wanted)

    def unsubscribe(self, client: str, wanted: Filter | str) -> None:
        self._input("unsubscribe", client=client, filter=str(wanted))
        super().unsubscribe(client, wanted)

    def advertise(self, client: str, offered: Filter | str) -> Filter:
        self._input("advertise", client=client, filter=str(offered))
        return super().advertise(client, offered)

    def unadvertise(self, client: str, offered: Filter | str) -> bool:
        self._input("unadvertise", client=client, filter=str(offered))
        return super().unadvertise(client, offered)

    def publish(self, client: str, attributes: Mapping[str, object], payload: bytes = b"") -> EventId:
        self._input(
            "publish",
            client=client,
            payload=encode_bytes(payload),
            attributes={name: _to_json(value) for name, value in attributes.items()},
        )
        return super().publish(client, attributes, payload)


def _told(part: Plugin) -> dict[str, str]:
    more = {} if source_digest(part) == part.sha256 else {"code": source_digest(part)}
    return {"name": part.name, "sha256": part.sha256, **more}


def _numbers(keys: Keyring) -> dict[str, object]:
    return {"keys": keys.numbers, "sending": keys.sending, "checks": [_check(key) for key in keys.keys]}


def _check(key: Key) -> str:
    """Tells a key from another of the same number. It reveals no more than the tag of any datagram."""
    return hmac.digest(key.secret, b"roamcast journal", "sha256")[:4].hex()


def _to_json(value: object) -> object:
    return {"bytes": encode_bytes(value)} if isinstance(value, bytes) else value


def _from_json(value: Any) -> Any:
    return decode_bytes("an attribute", value["bytes"]) if isinstance(value, dict) else value


# ---- replay ------------------------------------------------------------------------------------
def replay(
    path: str | Path, say: Callable[[str], object] = lambda sentence: None, keys: Keyring | None = None
) -> Iterator[dict[str, object]]:
    """The records of the node whose journal this is, each `{"t", "node", "kind", ...}` as in nodes/N.jsonl.

    `keys`: all group keys that the node was given; the journal has only their numbers.

    A last line cut short is left out, as the node may have died while writing it. `say` receives warnings
    that the records may differ from the original ones. Raises JournalError for an empty file, for any other
    damage, and when this version of the node does not do what the journaled one did (it set no timer of a number that
    fired). An exception of the node's own code comes out as it is: finding it is what a replay is for.
    """
    life: tuple[Broker, Replayed] | None = None
    # the input before, and whose it was, until the lines that tell its outcome have been read
    before: tuple[Callable[[], object], Replayed] | None = None
    doubts = Doubts(say)
    for where, line in read_lines(path, "a line of a journal", say):
        doubts.look(where, line)
        if before is not None and line.get("in") != "untaken":
            yield from _done(*before)
            before = None
        try:
            if before is not None:
                before[1].untaken.add((line["client"], line["event"]))
                continue
            if "journal" in line:
                life = _begin(line, keys)
                doubts.parts(where, line.get("parts", {}), selected_plugins(asdict(life[0].config)))
                continue
            if life is None and "in" not in line:
                raise NotAJournalError("not a journal")
            if life is None:
                raise JournalError("an input before the first header line")
            broker, env = life
            env.time = _time(line["t"], env.time)
            before = _action(broker, env, line, keys), env
        except JournalError as error:
            raise type(error)(f"{where}: {error}") from None
        except (KeyError, TypeError, ValueError, AttributeError, IndexError, OverflowError) as error:
            raise JournalError(
                f"{where}: damaged line ({type(error).__name__}: {error}); restore the file from a copy"
            ) from None
    if life is None:
        raise NotAJournalError(f"{path}: there is no whole line in it")
    if before is not None:
        yield from _done(*before)
    doubts.end()


LATEST = 1e12  # s: of an input; a whole number of JSON may have more digits than a float has


def _time(t: object, before: float) -> float:
    """The time of an input, which is not before that of the input ahead of it. Raises JournalError."""
    if not isinstance(t, int | float) or isinstance(t, bool) or not before <= t < LATEST:
        raise JournalError(
            f"found t = {str(t)[:40]} after {before:g}; every input needs a time, and times must not decrease: lines "
            "are missing or out of order, so restore the file from a copy"
        )
    return float(t)


def _done(action: Callable[[], object], env: Replayed) -> list[dict[str, object]]:
    """The records that an input makes."""
    action()
    records, env.records = env.records, []
    env.untaken.clear()
    return records


def read_lines(
    path: str | Path, what: str, say: Callable[[str], object] = lambda sentence: None
) -> Iterator[tuple[str, dict[str, Any]]]:
    """("file:line", object) of every line of a file of JSON Lines; a last one that was torn is left out, and said.

    Raises JournalError, which says that a line is not `what`.
    """
    with open(path, "rb") as file:
        for number, raw in enumerate(iter(lambda: file.readline(LONGEST_LINE), b""), 1):
            if len(raw) == LONGEST_LINE:
                raise JournalError(
                    f"{path}:{number}: a line of more than 16 MiB is not {what}; restore the file from a copy"
                )
            if not raw.endswith(b"\n"):
                say(f"{path}:{number}: cut short, and left out")
                return
            try:
                line = json.loads(raw, object_pairs_hook=unique_keys)
            except (ValueError, RecursionError):
                line = None
            if not isinstance(line, dict):
                raise JournalError(f"{path}:{number}: not {what}; restore the file from a copy")
            yield f"{path}:{number}", line


_TYPES = {str: (str,), bool: (bool,), int: (int,), float: (float, int)}  # of NodeConfig's defaults, as JSON has them


def _begin(header: dict[str, Any], keys: Keyring | None) -> tuple[Broker, Replayed]:
    if header["journal"] != FORMAT:
        raise JournalError(f"journal format {header['journal']}, this version reads {FORMAT}")
    unknown = sorted(set(header["config"]) - {field.name for field in fields(NodeConfig)})
    if unknown:
        raise JournalError(
            f"written by version {header['version']}, whose config has {unknown[0]!r}: replay it with that version"
        )
    odd = [
        field.name
        for field in fields(NodeConfig)
        if type(header["config"].get(field.name, field.default)) not in _TYPES[type(field.default)]
    ]
    if odd:
        raise JournalError(f"{odd[0]} of the config is {header['config'][odd[0]]!r}: restore the file from a copy")
    node, epoch = header["node"], header["epoch"]
    if type(node) is not int or type(epoch) is not int or not (0 <= node < 2**32 and 1 <= epoch < 2**32):
        raise JournalError(f"node {node} in epoch {epoch}, which is not a valid identity: restore the file from a copy")
    _same_parts(header)
    config = NodeConfig(**header["config"])
    for name, found, cure in config.errors():
        raise JournalError(f"{name} of the config is {found}, and a node takes {cure}: restore the file from a copy")
    env = Replayed(node, header["random"])
    env.time = _time(header.get("t", 0.0), -LATEST)  # older journals have none; in real time it may precede the run
    ring = _ring(header, keys) if "keys" in header else None
    signing = from_json(node, header["roster"]) if "roster" in header else None
    budget = header.get("work_budget")
    if budget is not None and (type(budget) is not int or budget < 1):
        raise JournalError(f"work_budget: found {budget!r}; expected a positive integer or null")
    return Broker(node, epoch, config, env, keys=ring, signing=signing, work_budget=budget), env


def _ring(line: Mapping[str, Any], keys: Keyring | None) -> Keyring:
    """Those of `keys` that a line names. Raises JournalError if one is missing."""
    found: list[Key] = []
    for number in line["keys"]:
        key = None if keys is None else keys.get(number)
        if key is None:
            raise JournalError(f"the node had group key {str(number)[:8]}, which no journal holds; give it with --keys")
        if "checks" in line and _check(key) != line["checks"][len(found)]:
            raise JournalError(f"the node had another group key {number} than the one given; give its own with --keys")
        found.append(key)
    return Keyring(tuple(found), line["sending"])


def _same_parts(header: Mapping[str, Any]) -> None:
    """The parts from outside the checkout are the very ones that the journaled node had. Raises JournalError."""
    given = selected_plugins({**config_defaults(), **header["config"]})
    cure = f"name the copy in the run's parts folder, or its file, in {PARTS[1]}"
    for key, told in header.get("parts", {}).items():
        part = given.get(key)
        if part is None:
            raise JournalError(
                f"the node's {key} {str(told['name'])[:64]!r} came from outside the checkout, and is not here; {cure}"
            )
        if part.sha256 != told["sha256"]:
            raise JournalError(
                f"the node's {key} {str(told['name'])[:64]!r} had the SHA-256 "
                f"{str(told['sha256'])[:12]}, and that of {part.source} is {part.sha256[:12]}; {cure}"
            )


def _action(broker: Broker, env: Replayed, line: dict[str, Any], keys: Keyring | None) -> Callable[[], object]:
    """What to do for one input line; nothing is done yet."""
    kind = line["in"]
    if kind == "timer":
        action = env.timers.pop(line["number"], None) if type(line["number"]) is int else None
        if action is None:
            raise JournalError(
                f"timer {line['number']} fired, which this version of the node has not set or has "
                "cancelled: replay the journal with the version that wrote it"
            )
        return action
    if kind == "datagram":
        signal = line.get("signal")
        if signal is not None and type(signal) is not int:
            raise ValueError("the signal is not a whole number")
        source = decode_bytes("source", line.get("source", ""))
        if len(source) > 255:
            raise ValueError("the source is longer than 255 bytes")
        data = decode_bytes("data", line["data"])
        if broker.endpoint.mac_error(data, source) in ("forged", "key"):
            raise ValueError("the datagram's tag is wrong, and no node journals such a one")
        return partial(broker.datagram_received, data, signal, source)
    if kind == "junk":
        return partial(_count_junk, broker, _junk(line))
    if kind == "rekey" and broker.endpoint.keyed:
        return partial(broker.rekey, _ring(line, keys))
    if kind == "signing" and broker.signatures is not None:
        return partial(broker.change_signing, from_json(broker.local.node, line["roster"]))
    if kind == "start":
        return broker.start
    if kind == "stop":
        return broker.stop
    if kind == "flush":
        return broker.flush_records
    if kind == "inject":
        return partial(broker.inject, _injection(line))
    return partial(_again, _client_operation(broker, env, line))


def _junk(line: dict[str, Any]) -> dict[str, int]:
    junk = dict(line["dropped"].items())
    if not all(reason in MAC_ERRORS and type(many) is int and many > 0 for reason, many in junk.items()):
        raise ValueError("these are no counts of dropped datagrams")
    return junk


def _count_junk(broker: Broker, junk: Mapping[str, int]) -> None:
    for reason, many in junk.items():
        broker.endpoint.traffic.dropped(reason, many)


def _injection(line: dict[str, Any]) -> Injection:
    """Converts every field, so that a damaged line fails here and not inside the node."""
    if line["what"] not in INJECTION_KINDS:
        raise ValueError("unknown kind of injection")
    saved = {hop: [str(parse(text)) for text in filters] for hop, filters in line["saved"].items()}
    share, duration = float(line["share"]), float(line["duration"])
    return Injection(str(line["what"]), int(line["fault"]), share, int(line["seed"]), duration, saved)


def _client_operation(broker: Broker, env: Replayed, line: dict[str, Any]) -> Callable[[], object]:
    kind = line["in"]
    if kind == "attach":
        client = line["client"]
        return partial(broker.attach, client, lambda event: (client, str(id_of(event))) not in env.untaken)
    if kind == "detach":
        return partial(broker.detach, line["client"])
    if kind in ("subscribe", "unsubscribe", "advertise", "unadvertise"):
        return partial(getattr(broker, kind), line["client"], line["filter"])
    if kind == "publish":
        attributes = {name: _from_json(value) for name, value in line["attributes"].items()}
        return partial(broker.publish, line["client"], attributes, decode_bytes("payload", line["payload"]))
    raise JournalError(f"unknown input {kind!r}")


def _again(operation: Callable[[], object]) -> None:
    """A client's request that was refused when it was journaled is refused again."""
    try:
        operation()
    except (ClientError, FilterError):
        pass
