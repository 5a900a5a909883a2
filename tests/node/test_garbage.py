"""A real node hardly ever collects all garbage (node/shell/garbage.py), so it must leave no cycles behind."""

from __future__ import annotations

import gc
import sys
import weakref
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
import trio
import trio.testing

from roamcast.node import lines
from roamcast.node.control import Control
from roamcast.node.filters import Index, parse
from roamcast.node.ids import LinkId
from roamcast.node.routing import backlog
from roamcast.node.shell import garbage
from tests.bench import members_inputs, members_large, members_leased
from tests.node.campaign import Attacker, Field
from tests.node.radio_world import RadioWorld

RANGES = [parse(f"x > {number} and x < {number}.5") for number in range(300)]


def kinds() -> Counter[str]:
    """Of all objects but tuples and dicts, some of which a collection stops to track."""
    return Counter([type(one).__name__ for one in gc.get_objects() if not isinstance(one, (tuple, dict))])


@contextmanager
def no_cycles() -> Iterator[None]:
    """Whatever is meant to stay must be alive at the end. `gc.garbage` would miss cycles through generators."""
    while gc.collect():  # finalizers can leave more
        pass
    gc.disable()
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1000.0)  # no other thread may free anything between the two counts, as trio's idle ones do
    try:
        yield
        before = kinds()
        gc.collect()
        freed = before - kinds()
    finally:
        sys.setswitchinterval(interval)
        gc.enable()
    assert not freed, freed.most_common()


@pytest.mark.parametrize("seed", [0, 5, 7, 8, 10, 15, 21, 32])
def test_links_and_devices_that_come_and_go_under_attack_leave_no_cycles(seed):
    field = Field(seed, keyed=False)
    attacker = Attacker(field, seed, keyed=False)
    with no_cycles():
        field.work(6)
        for _ in range(10):
            attacker.burst()
            field.work(0.5)
        for change in (field.unlink, field.link):
            change(0, 1)
            change(1, 2)
            field.work(5)


@pytest.mark.parametrize("setting", members_large.SETTINGS)
def test_filters_that_come_and_go_leave_no_cycles(setting):
    """One link is lost before its comparisons are done."""
    victim = members_large.filled(members_inputs.Stopwatch(), RANGES, **members_large.SETTINGS[setting])
    with no_cycles():
        members_inputs.clients_leave(victim, RANGES[:32])
        victim.broker.gained(short := LinkId.between(0, 8, 8))
        for link in (short, victim.links.pop(0)):
            victim.broker.lost(link, "reset")
        victim.world.run(10)


def test_an_index_that_is_dropped_full_leaves_no_cycles():
    """As after each search for replay with many filters."""
    with no_cycles():
        index = Index()
        for wanted in RANGES:
            index.add(wanted, None)
        del index


@pytest.mark.parametrize("forwarding", ["simple", "covering", "merging"])
@pytest.mark.parametrize("strategy", ["wrapped", "colored"])
def test_a_table_that_is_replaced_leaves_no_cycles(strategy, forwarding):
    hub = members_leased.Hub(strategy, forwarding, float)
    with no_cycles():
        hub.routing.subscribe_all("c", RANGES)
        hub.open(LinkId.between(0, 9, 9))
        for _ in range(3):
            hub.overrun("clock")
        hub.run(1.0)


@pytest.mark.parametrize("end", ["link", "table"])
def test_many_unfinished_jobs_are_freed_in_slices(end):
    hub, freed = members_leased.Hub("colored", "covering", float), []
    table = hub.routing.current.inner
    for number in range(backlog.STEPS):
        job = (steps for steps in [1])
        weakref.finalize(job, lambda: freed.append(hub.time))
        table.links[hub.links[0]].backlog.queue(number, job)
    del job
    table.remove_link(hub.links[0]) if end == "link" else table.discard()
    hub.run(0.1)
    assert len(freed) == backlog.STEPS and max(Counter(freed).values()) <= backlog.STEPS // 2


def test_what_a_shut_link_held_is_freed_in_an_input_of_its_own():
    hub = members_leased.Hub("colored", "covering", float)
    table = hub.routing.current.inner
    table.subscribe_all("c", RANGES[:8])
    jobs = weakref.ref(job := (steps for steps in [1]))
    table.links[hub.links[0]].backlog.queue(0, job)
    del job
    table.room._told = 0
    table.flush()
    assert table.links[hub.links[0]].shut and jobs() is not None
    hub.run(0.1)
    assert jobs() is None


def test_programs_that_come_and_go_leave_no_cycles(tmp_path):
    world = RadioWorld(1)
    control = Control(tmp_path / "control", world.brokers[0], lambda: None)
    requests = [{"do": "subscribe", "filter": "x > 1"}, {"do": "subscribe", "filter": "x >"}, {"do": "nothing"}]
    requests += [{"do": "publish", "attributes": {"x": 2}}] * 3

    async def gone() -> None:
        """Blocked tasks are not enough: the node pauses after a slow turn, and closes sockets in a thread."""
        await trio.testing.wait_all_tasks_blocked()
        with trio.fail_after(30):
            while control.connections or control._programs:
                await trio.sleep(0.01)

    async def program(reads: bool) -> None:
        async with await trio.open_unix_socket(tmp_path / "control") as stream:
            await stream.send_all(b"".join(map(lines.encode, requests)))
            await trio.testing.wait_all_tasks_blocked()
            answers = b""
            while reads and b'"filter"' not in answers:
                assert (more := await stream.receive_some())
                answers += more
        await gone()

    async def main() -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(control.serve)
            await program(True)
            with no_cycles():
                for reads in (True, False):
                    await program(reads)
                async with await trio.open_unix_socket(tmp_path / "control") as stream:  # gone before any answer
                    await stream.send_all(lines.encode(requests[0]))
                await gone()
            nursery.cancel_scope.cancel()

    try:
        trio.run(main)
    finally:
        control.close()


def test_all_is_collected_only_while_that_is_cheap_or_when_the_heap_has_grown_far(monkeypatch):
    blocks, collected, thresholds = [7_000], [], gc.get_threshold()
    monkeypatch.setattr(sys, "getallocatedblocks", lambda: blocks[0])
    monkeypatch.setattr(gc, "collect", lambda generation=2: collected.append(generation))

    async def full_collections(size: int) -> int:
        blocks[0] = 7_000 + size
        collected.clear()
        await trio.sleep(garbage.LOOK * garbage.ROUTINE)
        assert collected.count(1) == garbage.ROUTINE and gc.get_threshold()[2] == garbage.NEVER
        return collected.count(2)

    async def main() -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(garbage.collect)
            await trio.sleep(garbage.LOOK / 2)
            large = garbage.SPARE + 1
            sizes = 0, garbage.SMALL, garbage.SPARE, large, 0, large, 2 * large
            assert [await full_collections(size) for size in sizes] == [1, 0, 0, 1, 1, 0, 1]
            nursery.cancel_scope.cancel()

    trio.run(main, clock=trio.testing.MockClock(autojump_threshold=0))
    assert gc.get_threshold() == thresholds
