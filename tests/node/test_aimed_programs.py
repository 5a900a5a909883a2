"""A local program against its node: filters that the parser stumbles over, and costly requests on many connections."""

from __future__ import annotations

import contextlib
import cProfile
import socket
import struct
import time
from itertools import pairwise

import pytest
import trio
import trio.testing

from roamcast.node import clients, control, lines
from roamcast.node.clients import ClientError
from roamcast.node.control import Control
from roamcast.node.filters import Constraint, Filter, FilterError, parse
from roamcast.node.shell.radio import TURN
from tests.node.heavy import SHAPES
from tests.node.radio_world import RadioWorld


async def answers(path, filters: list[str]) -> list[dict]:
    """Each filter is asked for on a connection of its own, all at once."""
    listening = Control(path, RadioWorld(1).brokers[0], lambda: None)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(listening.serve)
        programs = [await trio.open_unix_socket(path) for _ in filters]
        for program in programs:
            await program.receive_some()
        await trio.testing.wait_all_tasks_blocked()
        for program, text in zip(programs, filters):
            with program.socket._sock.dup() as at_once:
                at_once.send(lines.encode({"do": "subscribe", "filter": text}))
        found = [lines.decode(await program.receive_some()) for program in programs]
        for program in programs:
            await program.aclose()
        nursery.cancel_scope.cancel()
    listening.close()
    return found


@pytest.mark.parametrize(
    "word", ["startwith", "start with", "start_with", "starts_ with", "ends_ with", "ıs", "equalſ"]
)
def test_a_misspelled_operator_is_refused_like_any_other(word):
    with pytest.raises(FilterError, match="^column "):
        parse(f'x {word} "a"')


def test_a_fault_in_reading_a_request_ends_neither_the_node_nor_other_programs(tmp_path, monkeypatch):
    monkeypatch.setattr(control, "parse", {"x = 1": parse("x = 1")}.__getitem__)
    failed, done = trio.run(answers, tmp_path / "control", ["x = 2", "x = 1"])
    assert "KeyError" in failed["error"] and done["ok"]


def test_requests_of_many_connections_share_one_turn(tmp_path, monkeypatch):
    clock, found = trio.testing.MockClock(), []

    class Rounds(trio.abc.Instrument):
        count = 0

        def before_io_wait(self, timeout: float) -> None:
            Rounds.count += 1

    def costly(text: str):
        found.append(Rounds.count)
        clock.jump(0.4 * TURN)
        return parse(text)

    monkeypatch.setattr(control, "parse", costly)
    trio.run(answers, tmp_path / "control", ["x = 1"] * 32, clock=clock, instruments=[Rounds()])
    assert len(found) == 32 and max(map(found.count, found)) == 3, "requests in one round of trio's scheduler"


def test_a_costly_request_is_followed_by_as_long_a_pause(tmp_path, monkeypatch):
    clock, begun = trio.testing.MockClock(autojump_threshold=0.001), []

    def costly(text: str):
        begun.append(clock.current_time())
        clock.jump(1.0)
        return parse(text)

    monkeypatch.setattr(control, "parse", costly)
    found = trio.run(answers, tmp_path / "control", ["x = 1"] * 8, clock=clock)
    assert all(one["ok"] for one in found) and [b - a for a, b in pairwise(begun)] == [2.0] * 7


def test_programs_that_stop_reading_cost_others_no_events(tmp_path):
    broker = RadioWorld(1).brokers[0]
    listening = Control(tmp_path / "control", broker, lambda: None)
    *stalled, honest = (control._Connection(f"local-{number}", None, listening) for number in range(18))
    for one in (*stalled, honest):
        broker.attach(one._name, one._deliver)
        broker.subscribe(one._name, "x = 1" if one is honest else "x = 2")
    for size in (32768, 1024, 0):  # until not even the smallest finds room
        for _ in range(40):
            broker.publish(honest._name, {"x": 2}, bytes(size))
    broker.publish(honest._name, {"x": 1}, bytes(32768))
    listening.close()
    assert all(one._lost for one in stalled) and len(honest._out) == 1 and not honest._lost


def test_a_refused_event_spells_out_only_the_advertisements_that_its_error_shows(monkeypatch):
    broker, spelled = RadioWorld(1).brokers[0], []
    broker.attach("p", print)
    for number in range(32):
        broker.advertise("p", f'x{number} = "{"y" * 200}"')
    monkeypatch.setattr(Filter, "__str__", lambda one, text=Filter.__str__: spelled.append(one) or text(one))
    with pytest.raises(ClientError, match=r"advertised \(x0 = \.\.\.\)"):
        broker.publish("p", {"x": 1})
    assert len(spelled) == 1


def test_a_line_of_costly_numbers_is_refused_before_all_are_checked(monkeypatch):
    monkeypatch.setattr(lines, "beyond_doubles", (checked := []).append)
    with pytest.raises(lines.BadLine, match="more than 256 decimal numbers"):
        lines.decode(b'{"a":[' + b"4.9e-324," * 29_000 + b"1]}")
    assert len(checked) == lines.DECIMALS and lines.decode(b'{"a":0.5}') == {"a": 0.5}


LINGER = 2  # s


def pass_a_lingering_socket(program: socket.socket, far_end: socket.socket, flags: int) -> None:
    """Its data is never taken, so whoever closes it last waits."""
    with socket.create_connection(far_end.getsockname()) as lingering:
        lingering.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            while True:
                lingering.send(bytes(1 << 16))
        lingering.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, LINGER))
        program.sendmsg([b" "], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, struct.pack("i", lingering.fileno()))], flags)


@pytest.mark.parametrize("way", ["read", "urgent", "unread", "refused", "never accepted"])
def test_a_passed_socket_that_lingers_does_not_block_the_node(tmp_path, monkeypatch, way):
    monkeypatch.setattr(control, "MAX_OF_ONE", 0 if way == "refused" else 1)
    monkeypatch.setattr(lines, "LONGEST", 10)
    listening = Control(tmp_path / "control", RadioWorld(1).brokers[0], lambda: None)

    async def until_it_ends() -> bytes:
        told = b""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(listening.serve)
            with trio.move_on_after(LINGER), contextlib.suppress(ConnectionError):
                with trio.socket.from_stdlib_socket(program) as reading:
                    while more := await reading.recv(4096):
                        told += more
            nursery.cancel_scope.cancel()
        return told

    with socket.create_server(("127.0.0.1", 0)) as far_end, socket.socket(socket.AF_UNIX) as program:
        program.connect(str(tmp_path / "control"))
        program.sendall(bytes(70000 if way == "unread" else 0))
        try:
            pass_a_lingering_socket(program, far_end, socket.MSG_OOB if way == "urgent" else 0)
        except OSError:
            if way != "urgent":  # not every kernel has that
                raise
            pass_a_lingering_socket(program, far_end, 0)
        program.sendall(b" ")
        began = time.monotonic()
        told = b"" if way == "never accepted" else trio.run(until_it_ends)
        listening.close()
        assert time.monotonic() - began < LINGER / 2
    assert b"found a file descriptor" in told or way not in ("read", "urgent")


def test_an_error_quotes_only_a_part_of_a_long_request(tmp_path):
    listening = Control(tmp_path / "control", RadioWorld(1).brokers[0], lambda: None)
    request = lines.encode({"do": "settle", "\x7f" * 10000: 1})
    error = trio.run(control._Connection("local-1", None, listening)._answer, request)["error"]
    listening.close()
    assert len(error) < 1100 and error.endswith("it takes within")


def test_unread_answers_keep_the_limit_for_all_programs(tmp_path):
    listening = Control(tmp_path / "control", RadioWorld(1).brokers[0], lambda: None)

    async def ask_without_reading(program: control._Connection) -> None:
        while True:
            program._put(bytes(1 << 16))
            await program._drained()

    async def all_of_them() -> None:
        async with trio.open_nursery() as nursery:
            for number in range(64):
                nursery.start_soon(ask_without_reading, control._Connection(f"local-{number}", None, listening))
            await trio.testing.wait_all_tasks_blocked()
            nursery.cancel_scope.cancel()

    trio.run(all_of_them)
    listening.close()
    assert listening.waiting <= 2 * control.MAX_WAITING_IN_ALL


@pytest.mark.parametrize("how", ["subscribe", "advertise"])
@pytest.mark.parametrize(
    "costly, what",
    [
        (SHAPES["16 sets"](0), "memory"),
        (Filter([Constraint(name, "contains", ["a" * 1000]) for name in "xyz"]), "steps"),
    ],
)
def test_the_filters_of_all_programs_take_limited_memory_and_searching(how, costly, what, monkeypatch):
    monkeypatch.setattr("roamcast.node.clients.never", lambda offered: "")  # only to save time
    world = RadioWorld(1)
    broker, take = world.brokers[0], getattr(world.brokers[0], how)
    fitting = min(clients.MAX_FOOTPRINT // costly.footprint, clients.MAX_SCAN // max(costly.scan, 1))
    assert fitting < control.MAX_CONNECTIONS
    for name in map(str, range(fitting + 1)):
        broker.attach(name, print)
    for name in map(str, range(fitting)):  # each connection parses its own copy
        take(name, costly)
        take(name, costly)
    with pytest.raises(ClientError, match=f"{what} .* of all clients: the node allows at most"):
        take(str(fitting), costly)
    assert len(world.of_kind("refused")) == 1
    getattr(broker, f"un{how}")("0", costly)
    take(str(fitting), costly)
    broker.detach("1")
    take("0", costly)


@pytest.mark.parametrize("shape", ["x = {0}", "x >= {0} and x < {0}.5", "x >= {0}"])
def test_a_late_event_is_not_held_against_each_filter_of_a_program(shape):
    """A neighbor can bring 64 of them in one input."""
    world = RadioWorld(1)
    broker, calls = world.brokers[0], cProfile.Profile()
    broker.attach("c", print)
    for number in range(1024):
        broker.subscribe("c", shape.format(number))
    world.run(2)
    broker.unsubscribe("c", shape.format(0))
    broker.subscribe("c", shape.format(0))
    assert calls.runcall(broker.clients.wanted_at, "c", {"x": 1023}, 1.0)
    assert sum(one.callcount for one in calls.getstats()) < 400
    assert [broker.clients.wanted_at("c", {"x": 0}, born) for born in (1.0, 3.0)] == [False, True]
