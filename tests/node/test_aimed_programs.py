"""A local program against its node: filters that the parser stumbles over, and costly requests on many connections."""

from __future__ import annotations

from itertools import pairwise

import pytest
import trio
import trio.testing

from node import control, lines
from node.control import Control
from node.filters import FilterError, parse
from node.shell.radio import TURN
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
