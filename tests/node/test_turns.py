"""The shell's radio, timers and programs take turns, however costly the inputs are."""

from __future__ import annotations

import itertools
import select
import socket
from types import SimpleNamespace

import trio
import trio.testing

from roamcast.node import lines
from roamcast.node.control import Control
from roamcast.node.daemon import Port
from roamcast.node.settings import Settings
from roamcast.node.shell.radio import TURN, Radio
from tests.node.field_hosts import PATIENCE, own_port
from tests.node.radio_world import RadioWorld

REQUEST = lines.encode({"do": "unsubscribe", "filter": "x exists"})
EACH = 20  # datagrams, and timers


class Costly:
    """Inputs that take two turns each. During every one, a program sends a request."""

    def __init__(self, program: socket.socket) -> None:
        self.clock, self.program = trio.testing.MockClock(), program
        self.kinds: list[str] = []
        self.answers: list[int] = []  # that had come since the input before

    def handle(self, kind: str) -> None:
        try:
            self.answers.append(self.program.recv(65536, socket.MSG_DONTWAIT).count(b"\n"))
        except BlockingIOError:
            self.answers.append(0)
        self.kinds.append(kind)
        self.program.send(REQUEST)
        self.clock.jump(2 * TURN)

    def linked(self) -> list[int]:
        return []

    def datagram_received(self, *_: object) -> bool:
        self.handle("datagram")
        return False


async def busy(costly: Costly, radio: Radio, path) -> None:
    port, broker = Port(Settings(1), radio, 1), RadioWorld(1).brokers[0]
    control = Control(path, broker, port.tick)
    costly.program.connect(str(path))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(control.serve)
        await trio.testing.wait_all_tasks_blocked()
        port.tick()
        for _ in range(EACH):
            port.call_later(0.0, lambda: costly.handle("timer"))
            radio._socket.sendto(b"x", ("127.0.0.1", radio._socket.getsockname()[1]))
        nursery.start_soon(port.run_timers)
        nursery.start_soon(port.hear, costly)
        await trio.testing.wait_all_tasks_blocked()
        nursery.cancel_scope.cancel()
    control.close()


def test_a_program_is_answered_after_each_costly_input_and_timers_alternate_with_datagrams(tmp_path):
    radio = Radio(Settings(1, "lo", broadcast="127.255.255.255", port=0))
    try:
        with socket.socket(socket.AF_UNIX) as program:
            costly = Costly(program)
            trio.run(busy, costly, radio, tmp_path / "control", clock=costly.clock)
    finally:
        radio.close()
    assert costly.answers == [1] * 2 * EACH  # the first is the greeting
    assert max(len(list(run)) for _, run in itertools.groupby(costly.kinds)) == 1


def test_a_program_that_leaves_with_costly_filters_lets_timers_run_between_them(tmp_path, monkeypatch):
    clock, broker, order = trio.testing.MockClock(autojump_threshold=0.05), RadioWorld(1).brokers[0], []
    monkeypatch.setattr(broker, "unsubscribe", lambda *_: (order.append("withdrawal"), clock.jump(2 * TURN)))

    async def run(program: socket.socket) -> None:
        control = Control(tmp_path / "control", broker, trio.current_time)
        program.connect(str(tmp_path / "control"))
        program.sendall(b"".join(lines.encode({"do": "subscribe", "filter": f"x = {x}"}) for x in range(EACH)))
        async with trio.open_nursery() as nursery:
            nursery.start_soon(control.serve)
            await trio.testing.wait_all_tasks_blocked()
            program.close()
            with trio.fail_after(PATIENCE):
                while order.count("withdrawal") < EACH:
                    await trio.sleep(TURN / 2)
                    order.append("timer")
            nursery.cancel_scope.cancel()
        control.close()

    with socket.socket(socket.AF_UNIX) as program:
        trio.run(run, program, clock=clock)
    assert max(len(list(same)) for kind, same in itertools.groupby(order) if kind == "withdrawal") <= 2


def test_after_a_long_input_the_timers_get_as_long():
    clock, kinds = trio.testing.MockClock(), []

    def handle(kind: str, turns: float) -> bool:
        kinds.append(kind)
        clock.jump(turns * TURN)
        return False

    async def run(radio: Radio) -> None:
        port = Port(Settings(1), radio, 1)
        port.tick()
        for _ in range(3):
            radio._socket.sendto(b"x", ("127.0.0.1", radio._socket.getsockname()[1]))
        for _ in range(100):
            port.call_later(TURN, lambda: handle("timer", 1.01))
        broker = SimpleNamespace(linked=list, datagram_received=lambda *_: handle("datagram", 19.5))
        async with trio.open_nursery() as nursery:
            nursery.start_soon(port.run_timers)
            nursery.start_soon(port.hear, broker)
            await trio.testing.wait_all_tasks_blocked()
            nursery.cancel_scope.cancel()

    radio = Radio(Settings(1, "lo", broadcast="127.255.255.255", port=0))
    try:
        trio.run(run, radio, clock=clock)
    finally:
        radio.close()
    assert [len(list(same)) for _, same in itertools.groupby(kinds)] == [1, 19, 1, 19, 1, 62]


def test_the_echoes_of_a_long_burst_do_not_pass_for_a_twin():
    radio = Radio(Settings(1, "lo", broadcast="127.255.255.255", port=own_port()))
    try:
        for number in range(100):  # as answers to a request for lost events go, before the next turn
            radio.broadcast(number.to_bytes(40))
        radio._socket.sendto(b"stranger", (radio.address, radio._socket.getsockname()[1]))
        broker = SimpleNamespace(relies_on=lambda _: False, linked=list, datagram_received=lambda *_: False)
        while not radio.heard and select.select([radio._socket], [], [], PATIENCE)[0]:
            radio.read(SimpleNamespace(tick=lambda: 0.0), broker)
    finally:
        radio.close()
    assert (radio.called, radio.heard) == (100, 1)
