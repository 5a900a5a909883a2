"""A local program against the disk budget: it must not push out the records of other programs at will."""

from __future__ import annotations

from contextlib import closing
from functools import wraps

import pytest
import trio
import trio.testing

from roamcast.node import control, lines
from roamcast.node.shell.kinds import of_the_shell
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed_costly import Card
from tests.node.test_logs import BUDGET, taken

pytestmark = pytest.mark.usefixtures("quick_disk")
LONG = "y" * 200


class Host:
    """A broker with its records on a card. Its programs ask without a socket, and time passes when all of them wait."""

    def __init__(self, folder, budget: int | None) -> None:
        self.card, self.world = Card(folder / "3.jsonl", budget), RadioWorld(1, shift=0.0)
        self.broker, self.refused = self.world.brokers[0], []
        self.broker.env.record = self.record
        self.control = control.Control(folder / "control", self.broker, self.tick, self.card.records)

    def tick(self) -> None:
        self.world.time = trio.current_time()

    def record(self, kind: str, **fields) -> None:
        self.card.offer(self.world.time, kind, **fields)
        if kind == "refused":
            self.refused.append({"kind": kind, **fields})

    def program(self, name: str) -> control._Connection:
        program = control._Connection(name, None, self.control)
        self.broker.attach(name, lambda event: True)
        return program

    async def honest(self) -> control._Connection:
        """A program that has published ten events, and got them."""
        program = self.program("honest")
        await ask(program, "subscribe", filter="a = 1")
        for _ in range(10):
            await ask(program, "publish", attributes={"a": 1})
        return program

    async def keep(self) -> None:
        await self.card.records.keep()

    def close(self) -> None:
        self.control.close()
        self.card.records.close()


async def ask(program: control._Connection, do: str, **fields) -> dict:
    return await program._answer(lines.encode({"do": do, **fields}))


def in_no_time(test):
    @wraps(test)
    def run(**arguments):
        trio.run(lambda: test(**arguments), clock=trio.testing.MockClock(autojump_threshold=0))

    return run


@pytest.mark.parametrize("ends", [True, False])
@pytest.mark.parametrize("do", ["subscribe", "advertise"])
@in_no_time
async def test_filters_do_not_push_out_publications_and_deliveries(tmp_path, do, ends):
    """Whether they come and go or stand, and however often the program connects anew."""
    with closing(Host(tmp_path, BUDGET)) as host:
        honest = await host.honest()
        for second in range(25):
            program = host.program(f"local-{second}")
            for number in range(10):
                text = f'x{second}_{number} = "{LONG}"'
                answer = await ask(program, do, filter=text)
                assert not ends or (await ask(program, "un" + do, filter=text))["ok"]
            await host.keep()
            await trio.sleep(1)
            assert taken(host.card.path) <= BUDGET
        assert (await ask(honest, "subscribe", filter="a = 1"))["ok"], "what stands can be asked for again"
        kinds = host.card.read()
    assert kinds["published"] == kinds["delivered"] == 10
    assert "raise its `disk`" in answer["error"] and host.refused and all(map(of_the_shell, host.refused))


@in_no_time
async def test_room_for_filters_comes_back_when_they_end_and_with_time(tmp_path):
    with closing(Host(tmp_path, BUDGET)) as host:
        for name in ("a", "b", "c", "d", "e", "f"):
            program = host.program(name)
            answers = [await ask(program, "subscribe", filter=f"x = {number}") for number in range(20)]
            assert answers[9]["ok"] and "standing" in answers[-1]["error"]
            host.broker.detach(name)
            await trio.sleep(3600)


@in_no_time
async def test_a_flood_of_publications_waits_and_leaves_others_their_turn(tmp_path):
    with closing(Host(tmp_path, BUDGET)) as host:
        honest = await host.honest()

        async def flood(name: str) -> None:
            program = host.program(name)
            for _ in range(10):
                await ask(program, "publish", attributes={"x": 5 * LONG})

        async with trio.open_nursery() as nursery:
            for number in range(10):
                nursery.start_soon(flood, f"local-{number}")
            for _ in range(4):
                await trio.sleep(0.25)
                with trio.fail_after(0.5):
                    assert (await ask(honest, "publish", attributes={"a": 1}))["ok"]
            nursery.cancel_scope.cancel()
        assert taken(host.card.path) < BUDGET / 8 + 8000 * trio.current_time() + 3000, "besides deliveries"
        assert host.refused and all(map(of_the_shell, host.refused))


@pytest.mark.parametrize(("left", "waits"), [(False, 5), (True, 0)])
@in_no_time
async def test_a_publication_is_refused_before_its_program_gives_up(tmp_path, left, waits):
    with closing(Host(tmp_path, BUDGET)) as host:
        program = host.program("a")
        program._left = left
        answer = await ask(program, "publish", attributes={f"x{number}": "\1" * 1000 for number in range(16)})
        assert "raise its `disk`" in answer["error"] and trio.current_time() == waits
        assert not host.card.read()["published"]


@pytest.mark.parametrize("budget", [None, 512_000_000])
@in_no_time
async def test_a_busy_program_neither_waits_nor_is_refused_with_the_usual_budget_or_none(tmp_path, budget):
    with closing(Host(tmp_path, budget)) as host:
        program = host.program("a")
        for number in range(200):
            assert (await ask(program, "subscribe", filter=f'x{number} = "{LONG}"'))["ok"]
            assert (await ask(program, "publish", attributes={"x": 5 * LONG}))["ok"]
        assert trio.current_time() == 0 and not host.refused
