"""The input journal, from which `journal_replay` reproduces a node's records exactly.

The file is JSON Lines. Each incarnation begins with a header: its identity, configuration, random state, and digests of
its code and plugins. One line `{"t", "n", "in", ...}` per input follows, where `n` counts from 0 and `in` is:

    start, stop, flush, inject, rekey, signing, position
    datagram   data and source in base64, signal in dBm
    timer      its number, in the order in which timers were set; a unicast with feedback sets two, one per failure
    attach, detach, resume, seek, claim, grant, subscribe, unsubscribe, advertise, unadvertise, publish
    sync       a program begins to wait for a commit
    committed  the end of a commit, with its error if it failed
    storage    follows an input during which the node queried its storage, with the result
    untaken    follows an input during which a slow client dropped an event
    located    follows an input during which a part asked the location service, with the answer
    gauge      follows an input during which a part read the battery or the radio's queue, with the value
    junk       counts of datagrams that failed the MAC check, which would otherwise let an outsider fill the journal

A journal holds no secrets: only the numbers and fingerprints of group keys, and the roster of public keys.
"""

import hashlib
import hmac
import json
import os
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import asdict
from functools import cache
from itertools import count
from pathlib import Path
from typing import Protocol, TextIO

from roamcast.node import __version__, wire
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.auth.keys import Key, Keyring
from roamcast.node.core.link.auth.signing import SigningKeys, as_json
from roamcast.node.core.link.endpoint import Decode
from roamcast.node.core.routing.local_clients import Deliver
from roamcast.node.environment import Environment, EnvironmentWrapper, Timer
from roamcast.node.filters import Filter
from roamcast.node.filters.location.geometry import Position
from roamcast.node.host.control.protocol import encode_attributes, encode_bytes
from roamcast.node.host.files import truncate_partial_line
from roamcast.node.host.recording.journal_storage import JournaledStorage
from roamcast.node.layers.durable.program import Claim
from roamcast.node.layers.durable.subscriber import OnUpdate
from roamcast.node.layers.faults import Injection
from roamcast.node.schema import secret
from roamcast.node.schema.config import selected_plugins
from roamcast.node.schema.plugins import source_digest
from roamcast.node.storage import Committed
from roamcast.node.types import BatteryStatus, Epoch, EventId, NodeId, SendFailure
from roamcast.node.wire.events import id_of
from roamcast.node.wire.options import NO_OPTIONS, EventOptions

FORMAT = 1


class _NumberedTimers(EnvironmentWrapper):
    """Wraps an Environment to number its timers, and to journal those that fire and the world's answers to parts."""

    def __init__(self, env: Environment, write_input: Callable[..., None]) -> None:
        super().__init__(env)
        self.storage = JournaledStorage(env.storage, write_input)
        self._input = write_input
        self._timers = 0

    def locate(self, node: NodeId) -> tuple[float, float] | None:
        point = self._env.locate(node)
        self._input("located", host=node, point=point)
        return point

    def battery(self) -> BatteryStatus | None:
        battery = self._env.battery()
        self._input("gauge", value=battery)
        return battery

    def queued_frames(self) -> int | None:
        frames = self._env.queued_frames()
        self._input("gauge", value=frames)
        return frames

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        number = self._timers
        self._timers += 1

        def fire() -> None:
            self._input("timer", number=number)
            action()

        return self._env.call_later(delay, fire)

    def unicast_with_feedback(
        self, destination: NodeId, datagram: bytes, on_failure: Callable[[SendFailure], None]
    ) -> None:
        first = self._timers
        self._timers += 2

        def fail(failure: SendFailure) -> None:
            self._input("timer", number=first + 1 if failure is SendFailure.NO_ACK else first)
            on_failure(failure)

        self._env.unicast_with_feedback(destination, datagram, fail)


def open_journal(path: str | Path) -> TextIO:
    """Open a journal for line-buffered appending, after removing a partial last line. A new file is private."""

    def private(name: str, flags: int) -> int:
        return os.open(name, flags | os.O_NOFOLLOW, 0o600)

    if os.path.exists(path):
        with open(path, "rb+", opener=private) as file:
            truncate_partial_line(file)
    return open(path, "a", encoding="utf-8", buffering=1, opener=private)


class Writable(Protocol):
    def write(self, text: str, /) -> object: ...


class JournaledBroker(Broker):
    """A broker that writes each input to `journal` before handling it."""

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
        plugins = {
            key: {"name": plugin.name, "sha256": plugin.sha256, "code": source_digest(plugin)}
            for key, plugin in selected_plugins(asdict(config)).items()
        }
        self._write(
            {
                "journal": FORMAT,
                "version": __version__,
                "code": code_digest(),
                "node": node,
                "epoch": epoch,
                **({"parts": plugins} if plugins else {}),
                **({} if keys is None else _key_fields(keys)),
                **as_json(signing),
                "config": asdict(config) | {"secret": secret.redacted(config.secret)},
                "work_budget": work_budget,
                **({"source": env.source().hex()} if config.seeds else {}),  # a node skips itself among the seeds
                **({"reports_failures": True} if env.reports_failures else {}),
                "random": env.random.getstate(),
                "t": env.now(),  # components read the clock in their constructors
            }
        )
        journaled = _NumberedTimers(env, self._input)
        super().__init__(node, epoch, config, journaled, decode, keys, signing, work_budget)

    def _write(self, line: Mapping[str, object]) -> None:
        self._journal.write(json.dumps(line, separators=(",", ":")) + "\n")

    def _input(self, kind: str, **values: object) -> None:
        if self._junk:
            junk, self._junk = self._junk, Counter()
            self._input("junk", dropped=junk)
        self._write({"t": self.env.now(), "n": next(self._inputs), "in": kind, **values})

    def start(self) -> None:
        self._input("start")
        super().start()

    def drain(self, done: Callable[[], object]) -> None:
        self._input("hand_over")
        super().drain(done)

    def stop(self) -> None:
        self._input("stop")
        super().stop()

    def flush_records(self) -> None:
        self._input("flush")
        super().flush_records()

    def inject(self, injection: Injection) -> None:
        self._input("inject", **injection._asdict())
        super().inject(injection)

    def when_committed(self, done: Committed) -> None:
        self._input("sync")
        super().when_committed(done)

    def set_position(self, position: Position) -> None:
        self._input("position", **position._asdict())
        super().set_position(position)

    def rekey(self, keys: Keyring) -> None:
        super().rekey(keys)  # first, so that rejected keys are not journaled
        self._input("rekey", **_key_fields(keys))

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
        """Wrap `deliver` to journal dropped events, because a replay has no slow clients."""

        def watched(event: wire.Event) -> object:
            taken = deliver(event)
            if taken is False:
                self._input("untaken", client=client, event=str(id_of(event)))
            return taken

        return watched

    def detach(self, client: str) -> None:
        self._input("detach", client=client)
        super().detach(client)

    def resume(self, client: str, on_update: OnUpdate, max_wait: float | None = None) -> None:
        self._input("resume", client=client, max_wait=max_wait)
        super().resume(client, on_update, max_wait)

    def seek(self, client: str, cursor: str) -> None:
        self._input("seek", client=client, cursor=cursor)
        super().seek(client, cursor)

    def grant(self, client: str, credit: float) -> None:
        self._input("grant", client=client, credit=credit)
        super().grant(client, credit)

    def subscribe(self, client: str, subscription: Filter | str, start: float | None = None) -> Filter:
        self._input("subscribe", client=client, filter=str(subscription), **({} if start is None else {"start": start}))
        return super().subscribe(client, subscription, start)

    def claim(self, client: str, subscription: Filter | str, claim: Claim) -> Claim:
        self._input("claim", client=client, filter=str(subscription), **claim._asdict())
        return super().claim(client, subscription, claim)

    def unsubscribe(self, client: str, subscription: Filter | str) -> None:
        self._input("unsubscribe", client=client, filter=str(subscription))
        super().unsubscribe(client, subscription)

    def advertise(self, client: str, advertisement: Filter | str) -> Filter:
        self._input("advertise", client=client, filter=str(advertisement))
        return super().advertise(client, advertisement)

    def unadvertise(self, client: str, advertisement: Filter | str) -> bool:
        self._input("unadvertise", client=client, filter=str(advertisement))
        return super().unadvertise(client, advertisement)

    def publish(
        self, client: str, attributes: Mapping[str, object], payload: bytes = b"", options: EventOptions = NO_OPTIONS
    ) -> EventId:
        given = {} if options is NO_OPTIONS else {"options": list(options)}
        self._input(
            "publish", client=client, payload=encode_bytes(payload), attributes=encode_attributes(attributes), **given
        )
        return super().publish(client, attributes, payload, options)


def _key_fields(keys: Keyring) -> dict[str, object]:
    return {"keys": keys.numbers, "sending": keys.sending, "checks": [key_fingerprint(key) for key in keys.keys]}


def key_fingerprint(key: Key) -> str:
    """Return a short MAC that tells keys with the same number apart."""
    return hmac.digest(key.secret, b"roamcast journal", "sha256")[:4].hex()


@cache
def code_digest(folder: Path = Path(__file__).parents[2]) -> str:
    """Return a digest of the node's sources. The version number is too coarse, and a field host has no Git."""
    digest = hashlib.sha256()
    for file in sorted(folder.rglob("*")):
        if file.suffix in (".py", ".toml") and file.stem.isidentifier():  # skips editors' temporary files
            digest.update(file.relative_to(folder).as_posix().encode() + hashlib.sha256(file.read_bytes()).digest())
    return digest.hexdigest()[:16]
