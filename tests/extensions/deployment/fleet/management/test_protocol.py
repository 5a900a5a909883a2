"""The management protocol on a lossy network in virtual time, with its real store and cryptography."""

import os
import random
import time
from collections.abc import Iterable
from functools import partial, wraps
from inspect import Signature, signature
from itertools import count
from types import SimpleNamespace

import cbor2
import pytest
import trio
import trio.testing

from roamcast.extensions.deployment.fleet.management import command, dissemination, endpoint
from roamcast.extensions.deployment.fleet.management.command import Command, Run, Setup
from roamcast.extensions.deployment.fleet.management.endpoint import Advertisement, Block, BlockRequest, Endpoint
from roamcast.extensions.deployment.fleet.management.protocol import ManagementProtocol
from roamcast.extensions.deployment.fleet.management.store import CommandStore
from roamcast.node.core.link.auth import signing
from roamcast.node.core.link.auth.keys import Key, Keyring
from roamcast.node.schema import encryption
from tests.extensions.deployment.fleet.laptop_time import UNIX_OFFSET, LaptopTime
from tests.support.trio_tests import trio_test

KEYS = Keyring((Key(0, b"g" * 32),), 0)
LAPTOP = b"l" * 32
RUN = Run("20260501-100000", 1e9, 60.0)


def start(sequence: int, key: bytes = LAPTOP, run: Run = RUN, size: int = 5000) -> bytes:
    return command.sign(Command(sequence, run, {1: Setup("", b"", b"", os.urandom(size), b"")}), key)


class Chain:
    """Four devices in a row. A device's address is its number."""

    def __init__(self, nursery: trio.Nursery, folder) -> None:
        self.loss = 0.0
        self.away: set[int] = set()
        self.air: list[tuple[int, bytes]] = []
        self.accepted: list[tuple[int, int]] = []  # device and sequence number
        self.stores: dict[int, CommandStore] = {}
        self.devices: dict[int, ManagementProtocol] = {}
        self.folder = folder
        self._nursery = nursery
        self._attacker = lambda datagram: None
        for n in range(4):
            (folder / str(n)).mkdir()
            (folder / f"{n}/sequence").write_text("0")
            self.boot(n)

    def boot(self, n: int) -> None:
        async def sample() -> bytes:
            return b"report %d" % n

        def on_command() -> None:
            self.accepted.append((n, store.sequence()))

        folder = self.folder / str(n)
        store = self.stores[n] = CommandStore(folder, folder / "sequence", signing.public_key(LAPTOP))
        own = Endpoint(n, KEYS, partial(self._transmit, n))
        self.devices[n] = ManagementProtocol(self._nursery, own, store, sample, on_command, 4.0)

    async def submit(self, signed: bytes, zero: float = 0.0) -> None:
        assert self.devices[0].dissemination.submit(signed, zero, "the laptop") is None
        await trio.sleep(60)

    async def watch(self, seconds: int, *gateways: int) -> None:
        for _ in range(seconds):
            for n in gateways:
                self.devices[n].collection.watch()
            await trio.sleep(1)

    async def offer(self, signed: bytes) -> None:
        """Serve a command to device 1 under a high number, as a holder of the group key can."""

        def answer(datagram: bytes) -> None:
            request = member.decode(datagram, "1")
            assert isinstance(request, BlockRequest)
            member.send(Block(request.nonce, 0.0, signed[request.offset :][:1000]))

        member = Endpoint(9, KEYS, lambda datagram, _: self.devices[1].datagram_received(datagram, "attacker"))
        self._attacker = answer
        member.send(Advertisement(2**60, len(signed)))
        await trio.sleep(5)

    async def offer_slowly(self, sequences: Iterable[int]) -> None:
        """Offer device 1 large commands, and send one byte every 2 s."""
        requests = []
        member = Endpoint(9, KEYS, lambda datagram, _: self.devices[1].datagram_received(datagram, "attacker"))
        self._attacker = requests.append
        for sequence in sequences:
            member.send(Advertisement(sequence, command.MAX_BYTES))
            await trio.sleep(2)
            member.send(Block(member.decode(requests[-1], "1").nonce, 0.0, b"x"))

    def blocks_drawn(self, requests: Iterable[tuple[int, str]]) -> int:
        """Return the number of device 1's answers to requests, each given by its nonce and its source address."""
        member = Endpoint(9, KEYS, self.devices[1].datagram_received)
        self.air.clear()
        for nonce, address in requests:
            member.send(BlockRequest(nonce.to_bytes(8), 1, 0), address)
        return len(self.air)

    def files(self) -> dict:
        return {path: path.read_bytes() for path in self.folder.glob("*/*")}

    def _transmit(self, sender: int, datagram: bytes, address: str | None) -> None:
        self.air.append((sender, datagram))
        if address == "attacker":
            self._attacker(datagram)
        for n in self.devices.keys() & {sender - 1, sender, sender + 1}:  # the kernel echoes a broadcast
            if address in (None, str(n)) and not {n, sender} & self.away and random.random() >= self.loss:
                self.devices[n].datagram_received(datagram, str(sender))


def on_a_chain(test):
    """Run an async test, whose first argument is a Chain, in virtual time."""

    @wraps(test)
    def run(tmp_path, **fixtures):
        async def main() -> None:
            async with trio.open_nursery() as nursery:
                await test(Chain(nursery, tmp_path), **fixtures)
                nursery.cancel_scope.cancel()

        trio.run(main, clock=trio.testing.MockClock(autojump_threshold=0))

    first, *others = signature(test).parameters.values()
    run.__signature__ = Signature([first.replace(name="tmp_path"), *others])
    return run


@on_a_chain
async def test_a_command_and_its_start_time_cross_lossy_links(chain):
    chain.loss = 0.2
    await chain.submit(start(1), time.monotonic() - 500)
    assert chain.accepted == [(n, 1) for n in range(4)]
    assert chain.stores[3].current().clock.now() == pytest.approx(chain.stores[0].current().clock.now(), abs=1)


@on_a_chain
async def test_a_returning_device_gets_only_the_latest_command(chain):
    chain.away = {3}
    await chain.submit(start(1))
    await chain.submit(command.sign(Command(2, None, {3: None}), LAPTOP))
    chain.boot(2)
    chain.away = {0, 1}
    await trio.sleep(15)
    assert [sequence for n, sequence in chain.accepted if n == 3] == [2]


@on_a_chain
async def test_a_neighbor_with_an_older_command_is_not_logged(chain, capsys):
    await chain.submit(start(1))
    chain.away = {3}
    await chain.submit(start(2))
    chain.away = set()
    chain.boot(3)  # so that it advertises first
    await trio.sleep(15)
    assert chain.accepted[-1] == (3, 2)
    assert "rejected" not in capsys.readouterr().err


@pytest.mark.extended_after(3)
@pytest.mark.parametrize(
    ("signed", "kind"),
    [
        (start(9, key=b"x" * 32), "forged"),
        (start(9)[:-1] + b"!", "forged"),
        (b"short", "forged"),
        (start(4), "replayed"),
        (start(5), "replayed"),
        (start(9, run=RUN._replace(id="../../etc")), "malformed"),
        (command.sign(Command(9, RUN, {1: None}), LAPTOP), "malformed"),
        (command.sign(["reboot"], LAPTOP), "malformed"),
    ],
    ids=["another key", "altered", "short", "older", "the same", "a path as the run", "no files", "unknown"],
)
@on_a_chain
async def test_a_bad_command_changes_nothing_even_after_a_reboot(chain, capsys, signed, kind):
    await chain.submit(start(5))
    before = chain.files()
    chain.boot(1)
    await chain.offer(signed)
    assert f"rejected a {kind} command from attacker" in capsys.readouterr().err
    assert chain.files() == before
    assert len(chain.accepted) == 4
    await chain.submit(start(6))
    assert chain.accepted[-1] == (3, 6)


@on_a_chain
async def test_copies_of_a_request_draw_one_block(chain):
    await chain.submit(start(1))
    assert chain.blocks_drawn([(0, "outsider")] * 200) == 1


@on_a_chain
async def test_requests_have_a_budget_per_address_and_in_total(chain):
    await chain.submit(start(1))
    assert chain.blocks_drawn((n, "outsider") for n in range(300)) == dissemination.NEIGHBOR_RATE.burst
    assert chain.blocks_drawn([(300, "neighbor")]) == 1
    await trio.sleep(10)
    assert chain.blocks_drawn((n, f"forged {n}") for n in range(400, 700)) == dissemination.TOTAL_RATE.burst


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("step", "size"), [(0, 5000), (1, 5000), (1, 600_000)], ids=["one offer", "many", "large"])
@on_a_chain
async def test_a_slow_download_yields_to_another_offer(chain, step, size):
    async with trio.open_nursery() as nursery:
        nursery.start_soon(chain.offer_slowly, count(2**60, step))
        await trio.sleep(10)
        await chain.submit(start(1, size=size))
        nursery.cancel_scope.cancel()
    assert chain.accepted == [(n, 1) for n in range(4)]


@on_a_chain
async def test_a_device_that_cannot_store_a_command_still_follows_it(chain):
    (chain.folder / "1/command.cbor").mkdir()
    await chain.submit(start(1))
    assert chain.accepted == [(n, 1) for n in range(4)]


@on_a_chain
async def test_only_an_unfinished_command_is_executed_after_a_reboot(chain):
    await chain.submit(start(1))
    chain.stores[1].finish(chain.stores[1].current(), None)
    chain.boot(1)
    chain.boot(2)
    assert [chain.stores[n].current().is_done for n in (1, 2)] == [True, False]


@on_a_chain
async def test_a_command_over_ssh_supersedes_one_that_is_still_spreading(chain):
    (chain.folder / "3/sequence").write_text("7")
    await chain.submit(start(5))
    assert chain.stores[3].current() is None
    (chain.folder / "2/sequence").write_text("7")
    assert chain.stores[2].current() is None


@on_a_chain
async def test_status_travels_only_while_it_is_watched_and_one_gateway_polls(chain):
    await chain.watch(10, 0, 2)
    answers = chain.devices[0].collection.answers
    assert {n: answer[1:] for n, answer in answers.items()} == {n: (n, b"report %d" % n) for n in (1, 2, 3)}
    chain.air.clear()
    await chain.watch(4, 0, 2)
    assert len(chain.air) == 4 + 1 + 2 + 3
    await trio.sleep(5)
    chain.air.clear()
    await trio.sleep(60)
    assert not chain.air


@on_a_chain
async def test_an_urgent_request_gets_a_poll_a_second_for_a_short_time(chain):
    datagrams_per_poll = 4 + 1 + 2 + 3
    for _ in range(2):
        await chain.watch(2, 0)  # the next regular poll is 2 s away
        chain.air.clear()
        chain.devices[0].collection.watch(is_urgent=True)
        await chain.watch(5, 0)
        assert len(chain.air) == 3 * datagrams_per_poll
        await trio.sleep(10)


@on_a_chain
async def test_replayed_datagrams_do_not_make_an_absent_device_look_present(chain):
    await chain.watch(10, 0)
    last = chain.devices[0].collection.answers[3]
    chain.away = {3}
    await chain.watch(10, 0)
    for sender, datagram in list(reversed(chain.air)):
        for device in chain.devices.values():
            device.datagram_received(datagram, str(sender))
    assert chain.devices[0].collection.answers[3] == last


@on_a_chain
async def test_arbitrary_messages_are_logged_sparingly_and_leave_the_protocol_working(chain, capsys):
    await chain.submit(start(1))
    rng = random.Random(1)
    values = {int: [0, 1, -1, 2**64 - 1, -(2**64)], bytes: [b"", b"n", bytes(1900)], float: [0.0, float("nan")]}
    for _ in range(300):
        number, kinds = rng.choice(list(endpoint._FIELDS.items()))
        body = cbor2.dumps([number, 9, *(rng.choice([*values[kind], [None]]) for kind in kinds)])
        datagram = b"\0" + encryption.encrypt(KEYS.sending_key.secret, endpoint._CONTEXT, bytes(8), body)
        chain.devices[1].datagram_received(datagram, "nobody")
        chain.devices[1].datagram_received(datagram[: rng.randrange(len(datagram))], "nobody")
        await trio.sleep(0.01)
    log = capsys.readouterr().err
    assert log.count("forged datagram") == log.count("malformed datagram") == 1
    await chain.submit(start(2))
    await chain.watch(1, 0)
    assert chain.accepted[-1] == (3, 2)
    assert 3 in chain.devices[0].collection.answers


def test_a_stored_command_has_its_start_on_both_of_the_devices_clocks(tmp_path, monkeypatch):
    monkeypatch.setattr("roamcast.extensions.deployment.fleet.management.store.time", LaptopTime())
    (tmp_path / "sequence").write_text("0")
    arguments = tmp_path, tmp_path / "sequence", signing.public_key(LAPTOP)
    CommandStore(*arguments).accept(start(1), 4500.0)
    anchor = CommandStore(*arguments).current().anchor
    assert (anchor["monotonic"], anchor["start"], anchor["duration"]) == (4500, UNIX_OFFSET + 4500, 60)


@trio_test(virtual_time=True)
async def test_a_device_takes_the_scenarios_time_from_the_middle_of_its_fastest_round_trip(tmp_path, monkeypatch):
    monkeypatch.setattr(dissemination, "time", SimpleNamespace(monotonic=lambda: 7000 + trio.current_time()))
    signed = start(1, size=2000)
    delays = [(0.2, 0.01), (0.03, 0.03), (0.01, 0.1)]  # s there and back, for each block

    async def answer(datagram):
        request = neighbor.decode(datagram, "1")
        there, back = delays.pop(0)
        await trio.sleep(there)
        block = Block(request.nonce, 500 + trio.current_time(), signed[request.offset :][:1000])
        await trio.sleep(back)
        device.on_block(block, "9")

    (tmp_path / "sequence").write_text("0")
    store = CommandStore(tmp_path, tmp_path / "sequence", signing.public_key(LAPTOP))
    neighbor = Endpoint(9, KEYS, lambda *_: None)
    async with trio.open_nursery() as nursery:
        own = Endpoint(1, KEYS, lambda datagram, _: nursery.start_soon(answer, datagram))
        device = dissemination.Dissemination(own, store, nursery.cancel_scope.cancel)
        device.on_advertisement(Advertisement(1, len(signed)), "9")
        nursery.cancel_scope.deadline = 10
        await device.download()
    assert store.current().anchor["monotonic"] == pytest.approx(7000 - 500, abs=1e-6)


@on_a_chain
async def test_the_offer_of_a_rejected_command_is_ignored_for_half_a_minute(chain):
    requests = []
    for pause in (0, 19, 2):  # each offer takes 5 s
        await trio.sleep(pause)
        await chain.offer(b"short")
        requests.append(len(chain.air))
    assert requests == [1, 1, 2]


@on_a_chain
async def test_advertisements_slow_down_until_a_neighbor_turns_out_to_be_behind(chain):
    await chain.submit(start(5, size=1))
    chain.air.clear()
    await trio.sleep(30)
    assert 4 * 2 <= len(chain.air) <= 4 * 4
    chain.air.clear()
    chain.devices[1].dissemination.on_advertisement(Advertisement(4, 100), "0")
    await trio.sleep(1)
    assert [sender for sender, _ in chain.air].count(1) == 2


@trio_test()
async def test_an_endpoint_counts_its_traffic_by_purpose_and_ignores_its_own_echo():
    sent = []
    own = Endpoint(1, KEYS, lambda datagram, address: sent.append(datagram))
    for message in (endpoint.Poll(1, b"n"), endpoint.Status(b"n", 1, 1, b"report"), Advertisement(4, 100)):
        own.send(message)
    assert [own.decode(datagram, "1") for datagram in (sent[0], b"")] == [None, None]
    assert own.counters == {
        "status_datagrams": 2,
        "status_bytes": len(sent[0] + sent[1]),
        "command_datagrams": 1,
        "command_bytes": len(sent[2]),
        "rejected": 1,
    }
