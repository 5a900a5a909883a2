"""The attacks of docs/security.md, each on a `Chain` of real nodes, and the numbers that they leave.

test_attacks.py judges the numbers of short runs, and tests/bench/bench_attacks.py publishes those of long ones. Both
call `measure`, which starts this module as a program: chains fork, and a test's process has threads.
"""

from __future__ import annotations

import contextlib
import gc
import itertools
import json
import multiprocessing.connection
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import trio

from roamcast.node import daemon, wire
from roamcast.node.config import NodeConfig
from roamcast.node.control import MAX_OF_ONE
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId, Peer
from roamcast.node.roaming.client import RoamingClient
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, parts
from roamcast.node.settings import Settings
from roamcast.node.shell import keyfile
from roamcast.node.shell.kinds import CROWDED
from roamcast.node.shell.radio import Radio
from tests.node import real_chain
from tests.node.attacked_chain import hello
from tests.node.real_chain import ATTACKER, FORK, MIDDLE, NODES, PUBLISHER, SUBSCRIBER, WANTED, Chain, Heard

ROOT = Path(__file__).resolve().parents[2]
TOP = 2**32 - 1
ENDS = (SUBSCRIBER, PUBLISHER)
Numbers = dict[str, Any]


class Trial(NamedTuple):
    attack: str  # of ATTACKS
    keyed: bool
    seconds: float  # that the attack lasts; in row 11, that the node has been away


# ---- in a neighbor's name ------------------------------------------------------------------------------
def counter_and_epoch(chain: Chain, seconds: float, source: int) -> None:
    chain.begin()
    life = chain.latest[MIDDLE].sender

    def forge(i: int) -> None:
        sender, counter = (life._replace(epoch=TOP), i) if i % 2 else (life, TOP)
        for end in ENDS:
            chain.forge(end, sender, counter, wire.Reset(0), source=source)

    chain.every(1.0, seconds, forge)
    chain.stream(seconds)


def acknowledgements(chain: Chain, seconds: float, forged: bool, diverted: bool = False, pinned: bool = False) -> None:
    """Acknowledge whatever the publisher and the middle send each other. Both ways, or the link would soon end."""
    positions: dict[tuple[int, int], tuple[int, int]] = {}  # by sender and receiver: nonce, next sequence number

    def note(heard: Heard) -> None:
        for data in (message for message in heard.messages if type(message) is wire.Data):
            for to, nonce, sequence in data.addressees:
                positions[heard.source, to] = nonce, sequence + 1

    def acknowledge(_: int) -> None:
        for sender, victim in itertools.permutations((PUBLISHER, MIDDLE)):
            if diverted:
                chain.divert(sender, victim)
            latest, ack = chain.latest[victim], wire.Ack(sender, *positions[sender, victim], 0)
            counters[victim] = max(counters[victim], latest.counter) + 1
            chain.forge(sender, latest.sender, counters[victim], ack, source=victim if forged else ATTACKER)

    counters = dict.fromkeys(NODES, 0)
    chain.listeners.append(note)
    chain.begin()
    if pinned:
        chain.pin_neighbors()
    chain.every(1 / 15, seconds, acknowledge)
    chain.stream(seconds)


def replay_elsewhere(chain: Chain, seconds: float) -> None:
    chain.begin()

    def replay(_: int) -> None:
        heard = next(one for one in reversed(chain.heard) if (one.source, one.to) == (MIDDLE, SUBSCRIBER))
        chain.send(PUBLISHER, heard.datagram)

    chain.every(0.1, seconds, replay)
    chain.stream(seconds)


def empty_hellos(chain: Chain, seconds: float, source: int) -> None:
    chain.begin()

    def forge(i: int) -> None:
        latest = chain.latest[MIDDLE]
        for end in ENDS:
            chain.forge(end, latest.sender, latest.counter + 1, hello(1000 + i), source=source)

    chain.every(1 / 5.6, seconds, forge)
    chain.stream(seconds)


# ---- the past --------------------------------------------------------------------------------------------
def state_went_back(chain: Chain, seconds: float, lives: int) -> Numbers:
    """The publisher loses power and returns with a copy of its card that is so many lives old."""
    state, card = chain.path(PUBLISHER, "state"), {"node": PUBLISHER, "epoch": 10}
    state.write_text(json.dumps(card))
    chain.begin()
    chain.stream(3.0)
    chain.kill(PUBLISHER)
    chain.published.clear()
    chain.arrived.clear()
    state.write_text(json.dumps(card | {"epoch": card["epoch"] + 1 - lives}))
    began = chain.now()
    chain.start(PUBLISHER)
    chain.stream(seconds + 3.0)
    links = [record["t"] - began for record in chain.records(PUBLISHER, "link_gained") if record["t"] > began]
    return {"back": min(links, default=None)}


def ghost(chain: Chain, seconds: float) -> Numbers:
    """Replay the first 40 datagrams that the publisher sent, from its address, long after it has left."""
    chain.begin()
    chain.stream(4.0)
    recorded = [heard.datagram for heard in chain.heard if heard.source == PUBLISHER][:40]
    chain.kill(PUBLISHER)
    chain.run(seconds)
    began = chain.now()
    chain.every(0.05, 2.0, lambda i: chain.send(MIDDLE, recorded[i], PUBLISHER))
    chain.run(2.5)
    chain.stop()
    return {
        "ghosts": sum(up["t"] > began and up["neighbor"] == PUBLISHER for up in chain.records(MIDDLE, "neighbor_up"))
    }


# ---- strangers -------------------------------------------------------------------------------------------
def _growth(chain: Chain, node: int, kind: str, began: float) -> Numbers:
    """What a node has recorded since `began`."""
    chain.stop()
    records = [record for record in chain.records(node) if record["t"] >= began]
    return {
        "provoked": sum(record["kind"] == kind for record in records),
        "left_out": sum(record["records"] for record in records if record["kind"] == "records_limited"),
        "bytes": sum(len(json.dumps(record, separators=(",", ":"))) + 1 for record in records),
        "lasted": chain.now() - began,
        "kept": len(chain.published.keys() & {record["event"] for record in chain.records(PUBLISHER, "published")}),
    }


def provoked_records(chain: Chain, seconds: float) -> Numbers:
    chain.begin("disk = 1")
    began = chain.now()

    def ten(i: int) -> None:
        for node in range(1000 + 10 * i, 1010 + 10 * i):
            chain.forge(PUBLISHER, Peer(node, 1), 32, wire.Reset(0))  # a counter that is recorded

    chain.every(0.01, seconds, ten)
    chain.stream(seconds)
    return _growth(chain, PUBLISHER, "datagram_heard", began)


def crowd(chain: Chain, seconds: float) -> Numbers:
    """The publisher arrives when strangers have filled the middle's table."""
    for node in (SUBSCRIBER, MIDDLE):
        chain.start(node)

    def stranger(i: int) -> None:
        turn = 1 + i // 300
        chain.forge(MIDDLE, Peer(1000 + i % 300, 1), turn, hello(turn, interval=2000))

    chain.every(1 / 85, 4.0 + seconds, stranger)
    chain.run(4.0)
    chain.start(PUBLISHER)
    chain.run(seconds)
    chain.stop()
    started, *ups = chain.records(PUBLISHER, "node_started", "neighbor_up")
    return {"wait": ups[0]["t"] - started["t"] if ups else None}


def _caused(chain: Chain, kind: type, began: float) -> Numbers:
    """How many messages of this kind the nodes have sent."""
    caused = sum(type(message) is kind for heard in chain.heard for message in heard.messages)
    return {"caused": caused, "lasted": chain.now() - began}


def route_requests(chain: Chain, seconds: float) -> Numbers:
    chain.begin()
    began = chain.now()

    def request(i: int) -> None:
        message = wire.Rreq(None, 1000 + i, 2, 0, (), (SUBSCRIBER,), None)
        chain.forge(MIDDLE, chain.latest[SUBSCRIBER].sender, 10_000 + i, message, source=SUBSCRIBER)

    chain.every(0.02, seconds, request)
    chain.stream(seconds)
    return _caused(chain, wire.Rreq, began)


def floods(chain: Chain, seconds: float) -> Numbers:
    for node in NODES:
        chain.start(node, '[node]\nstrategy = "flood"\ntree = "none"')
    chain.clients[SUBSCRIBER].subscribe(WANTED)
    chain.until(lambda: len(chain.records(MIDDLE, "neighbor_up")) == 2, "the nodes became no neighbors")
    began = chain.now()

    def flood(i: int) -> None:
        chain.forge(MIDDLE, Peer(9, 1), 1 + i, wire.Flood(wire.Event(9, 1, i, 0.0, 1, {"kind": "alarm"}, b"")))

    chain.every(0.02, seconds, flood)
    chain.run(seconds + 0.5)
    return _caused(chain, wire.Flood, began) | {"delivered": len(chain.arrived)}


def unresolved(chain: Chain, seconds: float) -> None:
    """Ask the middle questions from addresses that nobody has. Its answers wait for ARP, in its socket's buffer.
    Meanwhile it forgets its true neighbors' addresses, so it must look them up like a newcomer's."""
    chain.begin()

    def ten(i: int) -> None:
        for counter in range(10 * i, 10 * i + 10):
            host = 100 + counter % 8
            chain.forge(MIDDLE, Peer(host, 1), 1 + counter, wire.Alive(1), source=host)

    chain.every(0.05, seconds, ten)
    chain.every(seconds / 2, seconds, lambda i: i and chain.forget_neighbors(MIDDLE))
    chain.stream(seconds)


def refused_connections(chain: Chain, seconds: float) -> Numbers:
    """A local program holds all the connections that it may, and asks for a thousand more per second of the trial."""
    chain.begin()
    began, tries, done = chain.now(), round(1000 * seconds), FORK.Event()

    def connected() -> socket.socket:
        connection = socket.socket(socket.AF_UNIX)
        connection.connect(str(chain.path(MIDDLE, "control")))
        return connection

    def knock() -> None:
        with contextlib.ExitStack() as held:
            for _ in range(MAX_OF_ONE):
                held.enter_context(connected())
            for _ in range(tries):
                with connected() as connection:
                    connection.recv(1)
        done.set()

    chain.spawn(10, knock)
    chain.stream(1.0, after=done.is_set)
    return _growth(chain, MIDDLE, "refused", began) | {"tries": tries}


# ---- members ---------------------------------------------------------------------------------------------
def full_tables(chain: Chain, seconds: float) -> Numbers:
    """Four devices ask the middle for 1,024 filters each, whose hashes sort before the subscriber's."""
    chain.begin()
    honest, denied = parse(WANTED).hash, FORK.Array("i", 4)

    def device(number: int) -> None:
        texts = (f"n{number} = {n}" for n in itertools.count())
        client = RoamingClient("radio", id=10 + number, keys=chain.keys)
        for text in itertools.islice((text for text in texts if parse(text).hash < honest), 1024):
            client.subscribe(text)
        while True:
            denied[number] = len(client.denied)
            time.sleep(0.2)

    for number in range(4):
        chain.spawn(10 + number, partial(device, number))
    chain.stream(seconds, after=lambda: any(denied))
    return {"denied": sum(denied)}


async def _fill_and_withdraw(chain: Chain, done: Any) -> None:
    """A broker that joins the tree and tells it what no honest one would."""
    keys = chain.keys and keyfile.read(chain.keys)
    settings = Settings(10, "radio", config=NodeConfig(forwarding="covering", digest=False), keys=keys)
    port = daemon.Port(settings, Radio(settings), 1)
    broker = daemon.make_broker(settings, port)
    filters = [parse(f"x > {n} and x < {n}.5") for n in range(MAX_FILTERS_PER_LINK)]

    async def told(link: LinkId, *messages: wire.Message) -> bool:
        port.tick()
        for message in messages:
            broker.links.send([link], message)
        while broker.links.acknowledged_position(link) < broker.links.sent_position(link):
            await trio.sleep(0.1)
        return link in broker.routing.links

    async def attack() -> None:
        subs = [wire.Sub(part, None) for part in parts(filters)]
        while not done.is_set():  # again if the link breaks
            await trio.sleep(0.1)
            for link in list(broker.routing.links):
                if await told(link, *subs) and await told(link, wire.Unsub(tuple(one.hash for one in filters[:96]))):
                    done.set()

    await daemon.serve(port, broker, None, attack)


def large_unsub(chain: Chain, seconds: float) -> Numbers:
    """Meanwhile a program asks the middle something trivial, with pauses of 10 ms. `blocked` is the longest
    that the middle works before it answers, and `working` the same without full collections of garbage."""
    collections, began = FORK.Array("d", 2, lock=False), 0.0  # the middle's process id, and its seconds in them

    def collecting(phase: str, info: dict[str, int]) -> None:
        nonlocal began
        if info["generation"] == 2 and os.getpid() == collections[0]:
            collections[1] += time.process_time() - began if phase == "stop" else 0.0
            began = time.process_time()

    gc.callbacks.append(collecting)  # the nodes inherit it
    chain.begin('[node]\nforwarding = "covering"')
    done, waits, collections[0] = FORK.Event(), [], chain.pid(MIDDLE)

    def ask() -> None:
        collected, asked = collections[1], chain.worked(MIDDLE)
        chain.clients[MIDDLE].unsubscribe("nothing exists")
        waits.append((chain.worked(MIDDLE) - asked, collections[1] - collected))

    chain.spawn(10, lambda: trio.run(_fill_and_withdraw, chain, done))
    chain.repeat(0.01, ask, lambda: True)
    chain.stream(seconds, after=done.is_set)
    return {"blocked": max(waits)[0], "working": max([wait - collected for wait, collected in waits])}


ATTACKS: dict[str, Callable[[Chain, float], Numbers | None]] = {
    "1": partial(counter_and_epoch, source=ATTACKER),
    "1 forged": partial(counter_and_epoch, source=MIDDLE),
    "2": partial(acknowledgements, forged=False),
    "2 forged": partial(acknowledgements, forged=True),
    "2 diverted": partial(acknowledgements, forged=True, diverted=True),
    "2 pinned": partial(acknowledgements, forged=True, diverted=True, pinned=True),
    "3": replay_elsewhere,
    "4": provoked_records,
    "5": full_tables,
    "6": large_unsub,
    "7 lower": partial(state_went_back, lives=2),
    "7 same": partial(state_went_back, lives=1),
    "8": partial(empty_hellos, source=ATTACKER),
    "8 forged": partial(empty_hellos, source=MIDDLE),
    "9": crowd,
    "10 RREQ": route_requests,
    "10 FLOOD": floods,
    "11": ghost,
    "12": refused_connections,
    "unresolved": unresolved,
}


# ---- numbers ---------------------------------------------------------------------------------------------
def _losses(chain: Chain) -> Numbers:
    """Lost events that a node has recorded as dropped, and the others that the publisher has sent."""
    sent = {record["event"] for record in chain.records(PUBLISHER, "forwarded") if record["to"]}
    dropped = {record["event"] for node in NODES for record in chain.records(node, "event_dropped")}
    lost = chain.published.keys() - chain.arrived.keys()
    return {"recorded": len(lost & dropped), "vanished": len((lost & sent) - dropped)}


def _common(chain: Chain) -> Numbers:
    published = chain.published
    arrived = {event: at for event, at in chain.arrived.items() if event in published}
    latencies = sorted(at - published[event] for event, at in arrived.items())
    times = sorted((*arrived.values(), min(published.values(), default=0), max(published.values(), default=0)))
    return {
        "published": len(published),
        "arrived": len(arrived),
        **_losses(chain),
        "gap": max(late - early for early, late in itertools.pairwise(times)),
        "median": statistics.median(latencies) if latencies else None,
        "p95": latencies[len(latencies) * 95 // 100] if latencies else None,
        "forged": chain.forged,
        "misled": sum(heard.to == ATTACKER for heard in chain.heard),
        "dropped": chain.dropped(),
        "links_lost": [one for node in NODES for one in chain.records(node, "link_lost") if one["t"] < chain.stopped],
        "stopped": chain.stopped,
        "late": chain.late,
        "timer_delay": max(chain.timer_delays),
        "crowded": any(one["what"].startswith(CROWDED) for node in NODES for one in chain.records(node, "refused")),
    } | {
        kind: sum(len(chain.records(node, kind)) for node in NODES)
        for kind in ("acknowledgement_forged", "identity_conflict", "refused", "unicasts_missing")
    }


def _try(trial: Trial, folder: Path) -> None:
    """Leaves the trial's numbers in the folder, or why it failed."""
    real_chain.stand_apart()
    chain = Chain(folder, trial.keyed)
    try:
        numbers = ATTACKS[trial.attack](chain, trial.seconds) or {}
        chain.stop()
        numbers |= _common(chain)
    except Exception:
        numbers = {"failed": traceback.format_exc(), "late": chain.late}
    finally:
        chain.close()
    (folder / "numbers").write_text(json.dumps(numbers))


def _side_by_side(trials: list[Trial], at_once: int) -> list[Numbers]:
    gc.freeze()  # or each fork copies all that it has inherited
    with tempfile.TemporaryDirectory() as scratch:
        folders = [Path(scratch, str(number)) for number in range(len(trials))]
        for trial, folder in zip(trials, folders):
            while len(running := multiprocessing.active_children()) >= at_once:
                multiprocessing.connection.wait([process.sentinel for process in running], 0.1)
            folder.mkdir()
            FORK.Process(target=_try, args=(trial, folder)).start()
            time.sleep(0.15)  # starting takes the most processor time
        for process in multiprocessing.active_children():
            process.join()
        return [json.loads((folder / "numbers").read_text()) for folder in folders]


def measure(trials: Iterable[Trial], at_once: int) -> dict[Trial, Numbers]:
    """Run the trials, so many side by side. Needs root."""
    trials = list(trials)
    words = [sys.executable, "-P", "-m", __name__, json.dumps([trials, at_once])]
    done = subprocess.run(
        words, env=os.environ | {"PYTHONPATH": f"{ROOT}/src:{ROOT}"}, stdout=subprocess.PIPE, check=True
    )
    return dict(zip(trials, json.loads(done.stdout), strict=True))


if __name__ == "__main__":
    real_chain.stand_apart()
    asked, at_once = json.loads(sys.argv[1])
    print(json.dumps(_side_by_side([Trial(*trial) for trial in asked], at_once)))
