"""One attacker among many nodes that all hear each other: broadcasts that all would answer, and made-up routes."""

from __future__ import annotations

import select
import socket
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import closing
from functools import partial
from itertools import combinations, count
from types import SimpleNamespace

import pytest

from roamcast.emulation.radio.medium import Frame
from roamcast.node import passing, wire
from roamcast.node.ids import Peer
from roamcast.node.journal import JournaledBroker, replay
from roamcast.node.recovery import answers
from roamcast.node.routes import Route
from roamcast.node.settings import Settings
from roamcast.node.shell.radio import Radio
from tests.node.attacked_chain import Field
from tests.node.field_hosts import PATIENCE
from tests.node.intruder import Intruder
from tests.node.roaming_world import World

HOSTS = 12
NAME = 100  # the attacker's first id; no host has it


class Cell(World):
    """The attacker's own datagrams take no airtime, and his radio acknowledges nothing."""

    def __init__(self, hosts: int = HOSTS, ids: int = 1, seed: int = 1, **config) -> None:
        super().__init__(hosts, devices=0, seed=seed, delay=0.0, carrier_sense=True, **config)
        self.nodes, self.names = self.sim.brokers, range(NAME, NAME + ids)
        self._counters: Counter[int] = Counter()
        for pair in set(combinations(self.brokers, 2)) - self.links:
            self.restore(pair)
        self.sim.sources = dict(enumerate(self.sim.sources)) | dict.fromkeys(self.names, b"attacker")
        self.subscribe(hosts - 1, 'kind = "honest"')
        self.run(5.0)
        self._befriend()
        self.records.clear()

    def say(self, name: int, to: int | None, *messages: wire.Message, copy: bool = False) -> None:
        """To one host, or by broadcast."""
        self._counters[name] += 1
        keys = self.nodes[0].station.keys
        seal = keys and wire.Seal(keys.sender, b"attacker", to, wire.COPY * copy)
        to = None if copy else to
        frame = Frame(name, to, wire.encode(Peer(name, 1), self._counters[name], messages, seal))
        for host in self.brokers if to is None else [to]:
            self.sim._deliver(host, frame)

    def _befriend(self) -> None:
        beacons, heard = count(1), tuple(tuple(node.me) for node in self.nodes)
        keyed = [node.station._challenges for node in self.nodes if node.station.keyed]
        replies = [wire.Reply(one._new_call().nonce) for one in keyed]

        def beacon() -> None:
            hello = wire.Hello(next(beacons), 500, heard, len(heard), 0, 3, False, ())
            for name in self.names:
                self.say(name, None, hello, *replies)

        self.every(0.5, beacon, float("inf"))
        self.run(1.6)
        assert all(NAME in node.neighbors.two_way for node in self.nodes)

    def attack(self, rate: int, act: Callable[[int, int], None]) -> None:
        """From now on `act(id, number)`, under his ids in turn."""
        numbers = count(1)
        self.every(1 / rate, lambda: act(self.names[(n := next(numbers)) % len(self.names)], n), float("inf"))

    def datagrams(self) -> int:
        return sum(node.station.counter for node in self.nodes)

    def stream(self, seconds: int) -> tuple[int, int]:
        """Ten events a second. Returns how many are lost, and how often an end gives up a link."""
        for _ in range(10 * seconds):
            self.publish(1, kind="honest")
            self.run(0.1)
        self.run(0.2)
        return 10 * seconds - len(self.got(len(self.brokers) - 1)), len(self.kinds("link_lost"))


KEYS = pytest.mark.parametrize("secret", ["", "emulated"], ids=["no key", "member"])
FOR_ONE: dict[str, Callable[[int], wire.Message]] = {
    "RELAY": lambda number: wire.Relay(number, wire.Routed((NAME, 99), wire.Resync(0))),
    "ALIVE": wire.Alive,
    "MOVE_OUT": lambda number: wire.MoveOut(number, False),
    "KNOCK": wire.Knock,
}
FOR_SEVERAL: dict[str, Callable[[int], wire.Message]] = {
    "DATA": lambda number: wire.Data(tuple((host, number, 0) for host in range(HOSTS)), wire.Resync(0)),
    "ONCE": lambda number: wire.Once(tuple((host, number) for host in range(HOSTS)), wire.Resync(0)),
    "CHALLENGE": lambda number: wire.Challenge(number.to_bytes(8)),
}


@KEYS
@pytest.mark.parametrize("kind", FOR_ONE | FOR_SEVERAL)
def test_a_cell_does_not_answer_a_flood_of_broadcasts(kind, secret):
    cell = Cell(secret=secret)
    before = cell.datagrams()
    cell.attack(500, lambda name, number: cell.say(name, None, (FOR_ONE | FOR_SEVERAL)[kind](number)))
    assert cell.stream(1) == (0, 0)
    assert cell.datagrams() - before < 15 * HOSTS


def test_route_requests_under_many_ids_stop_no_events():
    """His radio acknowledges none of the replies, so links still break."""
    cell = Cell(20, 50)
    cell.attack(500, lambda name, number: cell.say(name, None, wire.Rreq(None, number, 2, 0, (), (name,), None)))
    assert cell.stream(3)[0] == 0


@KEYS
@pytest.mark.parametrize("kind", FOR_ONE)
def test_the_one_addressee_answers_a_unicast_or_its_copy(kind, secret):
    cell = Cell(3, secret=secret)
    before = [node.station.counter for node in cell.nodes]
    cell.say(NAME, 1, FOR_ONE[kind](1), copy=bool(secret))
    assert [node.station.counter - was for node, was in zip(cell.nodes, before, strict=True)] == [0, 1, 0]


def test_broadcasts_do_not_use_up_the_resets_for_unicasts():
    cell = Cell(3)
    for number in range(20):
        cell.say(NAME, None, FOR_SEVERAL["DATA"](number))
        cell.run(0.01)
    before = cell.datagrams()
    cell.say(NAME, 1, FOR_SEVERAL["DATA"](99))
    assert cell.datagrams() == before + 1


def test_a_replay_knows_what_came_by_broadcast(tmp_path):
    with open(tmp_path / "journal", "w") as journal:
        cell = Cell(1, make=partial(JournaledBroker, journal))
        cell.say(NAME, None, wire.Alive(1))
        cell.nodes[0].flush_records()
    assert list(replay(tmp_path / "journal"))[-1]["dropped"] == cell.records[-1][3]["dropped"] != []


def test_a_real_radio_tells_broadcasts_from_unicasts():
    heard: list[bool] = []
    core = SimpleNamespace(datagram_received=lambda *told: heard.append(told[3]), linked=list, tick=lambda: 0.0)
    with (
        closing(Radio(Settings(1, "lo", broadcast="127.255.255.255", port=0))) as radio,
        socket.socket(type=socket.SOCK_DGRAM) as far,
    ):
        far.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        for address in ("127.0.0.1", "127.255.255.255", "127.0.0.2"):
            far.sendto(b"x", (address, radio._socket.getsockname()[1]))
            assert select.select([radio._socket], [], [], PATIENCE)[0]
            radio.read(core, core)
    assert heard == [False, True, False]


# ---- routes -----------------------------------------------------------------------------------------------
LARGE = wire.Part(1, 0, 2, bytes(750))
ALONG_A_ROUTE: dict[str, Callable[[int, Route], wire.Message]] = {
    "ROUTED": lambda number, route: wire.Routed(route, LARGE),
    "RREP": lambda number, route: wire.Rrep(1, route[::-1], 1, 0, route[:1], False),
    "JOIN": lambda number, route: wire.Join(number, None, (), route[:2], ()),
}


def by_the_leader(cell: Cell, kind: str, rate: int) -> None:
    """Each route enters at another child of the leader, and leaves the tree again at its end."""
    leader = cell.nodes[0].tree.leader
    children = [host for host in cell.brokers if cell.nodes[host].tree.parent == leader]

    def send(name: int, number: int) -> None:
        first, *others = (children[(number + at) % len(children)] for at in range(3))
        cell.say(name, first, wire.Relay(number, ALONG_A_ROUTE[kind](number, (name, first, leader, *others))))

    cell.attack(rate, send)


@pytest.mark.parametrize(("kind", "ids"), [("ROUTED", 1), ("RREP", 1), ("JOIN", 1), ("RREP", 25)])
def test_routes_by_way_of_the_leader_stop_no_events(kind, ids):
    cell = Cell(20, ids)
    by_the_leader(cell, kind, 1000)
    cell.run(2.0)
    before = cell.datagrams()
    assert cell.stream(2)[0] == 0
    assert cell.datagrams() - before < 2 * 2500  # 1,000 a second are the RELAY_ACKs to him


def passed_on(intruder: Intruder, names: Iterable[int], kind: str = "RREP") -> int:
    """How many of the messages that these ids give at once the middle of a chain passes on."""
    asked = []
    intruder.broker.relay._try = lambda flight: (asked.append(flight), intruder.broker.relay._flights.clear())
    for number, name in enumerate(names):
        intruder.relay(name, ALONG_A_ROUTE[kind](number, (name, 1, 2)))
    return len(asked)


@pytest.mark.parametrize("numbers", [130, 148], ids=["whole", "cut into parts"])
def test_the_rates_hold_for_what_a_broker_reads_and_sends_anew(numbers):
    intruder = Intruder(field := Field(recovery="publisher_pull"), 1)
    intruder.meet(NAME)
    field.brokers[2].courier._notices = SimpleNamespace(routed_message=lambda route, message: came.append(message))
    came, pull = [], wire.PublisherPull((NAME, 1, 2), 1, ((bytes(16), tuple(range(10**6, 10**6 + numbers))),))
    for _ in range(50):
        intruder.relay(NAME, wire.Routed((NAME, 1), pull))
    field.run(1.0)
    assert 0 < len(came) <= passing.ENTERING[0] // 3


def test_a_crowd_of_ids_shares_one_rate_and_leaves_older_neighbors_theirs():
    intruder, names = Intruder(field := Field(), 1), range(NAME, NAME + 50)
    for name in names:
        intruder.meet(name)
    own = passing.OLDEST - 2
    assert passed_on(intruder, [*names[1:]] * 40) == own * passing.ENTERING[0]
    assert passed_on(intruder, [NAME]) == 1
    assert passed_on(intruder, names[-1:], "ROUTED") == 1
    assert [record["limit"] for record in field.of_kind("refused")] == [passing.ENTERING[1]]


@pytest.mark.parametrize(("recovery", "most"), [("none", passing.ALONG[0]), ("push", passing.RECOVERED[0])])
def test_a_tree_neighbor_has_a_rate_too_in_which_bytes_count(recovery, most):
    intruder = Intruder(field := Field(recovery=recovery), 1)
    intruder.meet(NAME)
    intruder.join(NAME)
    assert passed_on(intruder, [NAME] * 700, "ROUTED") == most // 3
    assert passed_on(intruder, [NAME] * 600) == passing.ALONG[0]
    intruder.broker.relay._try = (flights := []).append
    field.brokers[0].relay.send(1, ALONG_A_ROUTE["RREP"](1, (0, 1, 2)))
    field.run(0.004)
    assert [flight.to for flight in flights] == [2]


def test_the_rate_for_recovery_holds_all_that_one_cache_gives():
    for cache, relayed in zip(answers.GIVEN, passing.RECOVERED, strict=True):
        assert cache / len(LARGE.piece) * (1 + wire.MAX_DATAGRAM * 3 // 4 // passing.UNIT) < relayed
    assert answers.AT_ONCE / answers.PACE < passing.RECOVERED[1]
