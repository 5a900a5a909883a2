"""The reactor: ordering, fairness, and groups that pause and fail independently."""

import socket
from functools import partial
from time import monotonic

import pytest
import trio

from roamcast.node.host.reactor import MIN_SWEEP_SIZE, READ, CallbackGroup, Reactor


@pytest.fixture(params=["in a task of trio", "as trio's host"])
def run(request):
    """A function that runs an async function, with the reactor in either role."""
    runner = trio.run if request.param == "in a task of trio" else Reactor().run_as_host

    async def limited(main) -> None:
        with trio.fail_after(20):
            await main()

    return lambda main: runner(partial(limited, main))


async def passes(seconds: float = 0.0) -> None:
    """Wait until the reactor has run everything that is due within `seconds`."""
    group = CallbackGroup()
    group.call_at(monotonic() + seconds, group.close)
    await group.run()


def test_timers_fire_in_order_and_never_early(run):
    fired = []
    lateness = []

    async def main() -> None:
        group = CallbackGroup(lambda due: lateness.append(monotonic() - due))
        group.call_at(monotonic() + 3600, partial(fired.append, "far"))
        await passes()  # the reactor now sleeps for an hour
        now = monotonic()
        for name, delay in (("c", 0.02), ("a", 0.01), ("b", 0.01)):
            group.call_at(now + delay, partial(fired.append, name))
        group.call_at(now, partial(fired.append, "cancelled")).cancel()
        await passes(0.02)

    run(main)
    assert fired == ["a", "b", "c"]
    assert min(lateness) >= 0


def test_an_idle_reactor_neither_spins_nor_oversleeps(run, monkeypatch):
    def count_pass(reactor, ready):
        counts[-1] += 1
        return run_pass(reactor, ready)

    async def main() -> None:
        for _ in range(3):
            counts.append(0)
            began = monotonic()
            await passes(0.01)
            durations.append(monotonic() - began)

    counts = [0]
    durations = []
    run_pass = Reactor._run_pass
    monkeypatch.setattr(Reactor, "_run_pass", count_pass)
    run(main)
    assert max(counts) < 30
    assert min(durations) < 0.9  # one of the three escapes any stall of the machine


def test_cancelled_timers_do_not_pile_up(run):
    async def main() -> None:
        group = CallbackGroup()
        group.call_at(monotonic(), group.close)
        for _ in range(3 * MIN_SWEEP_SIZE):
            group.call_at(monotonic() + 3600, print).cancel()
        assert len(group._reactor._timers) <= MIN_SWEEP_SIZE
        await group.run()

    run(main)


def test_endless_callbacks_starve_neither_timers_nor_tasks(run):
    async def main() -> None:
        def again() -> None:
            group.call_soon(again)

        group = CallbackGroup()
        again()
        await passes(0.01)

    run(main)


def test_an_error_ends_only_its_group(run):
    fired = []

    async def main() -> None:
        failing = CallbackGroup()
        other = CallbackGroup()
        failing.call_soon(lambda: 1 / 0)
        failing.call_soon(partial(fired.append, "failing"))
        other.call_soon(partial(fired.append, "other"))
        with pytest.raises(ZeroDivisionError):
            await failing.run()
        failing.resume()
        await passes()

    run(main)
    assert fired == ["other"]


def test_a_paused_group_catches_up(run):
    fired = []

    async def main() -> None:
        group = CallbackGroup()
        group.call_soon(partial(fired.append, "deferred"))
        group.call_at(monotonic(), partial(fired.append, "timer"))
        group.watch(near.fileno(), READ, lambda: fired.append(near.recv(100).decode()))
        group.pause()
        far.send(b"socket")
        await passes()
        assert not fired
        group.resume()
        await passes()

    near, far = socket.socketpair()
    with near, far:
        run(main)
    assert fired == ["socket", "timer", "deferred"]


def test_a_host_runs_timers_without_the_scheduler_of_trio_and_raises_its_error():
    class Steps(trio.abc.Instrument):
        def before_io_wait(self, timeout: float) -> None:
            steps.append(timeout)

    steps = []

    async def main() -> None:
        def again(left: int) -> None:
            group.call_at(monotonic() + 0.001, partial(again, left - 1) if left else group.close)

        group = CallbackGroup()
        again(30)
        trio.lowlevel.add_instrument(Steps())
        await group.run()
        raise LookupError

    with pytest.raises(LookupError):
        Reactor().run_as_host(main)
    assert 0 < len(steps) < 10
