"""Runs the callbacks of sockets and timers in one trio task, which all nodes of a trio run share.

A task switch or a cancel scope costs more than handling a datagram. So the sockets are in an epoll set, the timers in
a heap with one timerfd, and trio waits only for the epoll set. Times are those of `time.monotonic`.

Even then, each wake-up costs a pass of trio's scheduler, which is most of an idle node's work. The daemon therefore
uses `Reactor.run_as_host`: the reactor is the main loop, and trio's scheduler runs only when one of its tasks has work.
"""

from __future__ import annotations

import math
import os
import select
from collections import deque
from collections.abc import Awaitable, Callable
from heapq import heapify, heappop, heappush
from time import CLOCK_MONOTONIC, monotonic
from typing import Any, Final

import trio

# The same bits as EPOLLIN and EPOLLOUT, which macOS lacks. `fleet` imports this module there.
READ: Final = select.POLLIN
WRITE: Final = select.POLLOUT
TIME_SLICE: Final = 0.01  # s for which one source of work may keep the others waiting
MAX_WAIT: Final = 3600.0  # s; epoll refuses a timeout of more than 24 days
MAX_READY: Final = 32  # sockets handled between two timer checks
MIN_SWEEP_SIZE: Final = 1024  # timers

_current: Final[trio.lowlevel.RunVar[Reactor | None]] = trio.lowlevel.RunVar("reactor")


class Callback:
    """A cancellable action of a group."""

    __slots__ = ("action", "group")

    def __init__(self, group: CallbackGroup, action: Callable[[], object]) -> None:
        self.group = group
        self.action: Callable[[], object] | None = action

    def cancel(self) -> None:
        self.action = None


class Reactor:
    """Each pass handles the ready sockets, then the due timers, and then the deferred callbacks."""

    def __init__(self) -> None:
        self._epoll = select.epoll()
        self._alarm = os.timerfd_create(CLOCK_MONOTONIC, flags=os.TFD_NONBLOCK | os.TFD_CLOEXEC)
        self._epoll.register(self._alarm, READ | select.EPOLLET)  # edge-triggered, so it need not be read
        self._alarm_due = math.inf
        self._waiting = False
        self._watchers: dict[int, Callback] = {}
        self._timers: list[tuple[float, int, Callback]] = []
        self._order = 0  # breaks ties between equal deadlines
        self._sweep_size = MIN_SWEEP_SIZE
        self._deferred: list[Callback] = []

    def watch(self, fd: int, events: int, callback: Callback) -> None:
        if fd in self._watchers:
            self._epoll.modify(fd, events)
        else:
            self._epoll.register(fd, events)
        self._watchers[fd] = callback

    def unwatch(self, fd: int) -> None:
        if self._watchers.pop(fd, None) is not None:
            self._epoll.unregister(fd)

    def schedule(self, due: float, callback: Callback) -> None:
        self._order += 1
        heappush(self._timers, (due, self._order, callback))
        if self._waiting:
            self._wake_by(due)
        if len(self._timers) > self._sweep_size:  # cancelled timers must not pile up
            self._timers[:] = [entry for entry in self._timers if entry[2].action is not None]
            heapify(self._timers)
            self._sweep_size = max(2 * len(self._timers), MIN_SWEEP_SIZE)

    def defer(self, callback: Callback) -> None:
        self._deferred.append(callback)
        if self._waiting:
            self._wake_by(0.0)

    async def run(self) -> None:
        fd = self._epoll.fileno()
        try:
            while True:
                self._run_slice()
                await trio.lowlevel.wait_readable(fd)
        finally:
            self._waiting = False
            self._watchers.clear()
            self._epoll.close()
            os.close(self._alarm)

    def run_as_host(self, main: Callable[[], Awaitable[None]]) -> None:
        """Replace `trio.run` for a process's whole life: run `main` with trio as a guest, and raise its error.

        Timers are up to a millisecond late, which is the resolution of epoll's timeout.
        """
        steps: deque[Callable[[], object]] = deque()  # of trio's scheduler
        outcomes: list[Any] = []
        wakeup = os.eventfd(0)
        self._epoll.register(wakeup, READ | select.EPOLLET)

        def step_soon(step: Callable[[], object]) -> None:
            steps.append(step)
            os.eventfd_write(wakeup, 1)

        trio.lowlevel.start_guest_run(
            self._run_guest, main, run_sync_soon_threadsafe=step_soon, done_callback=outcomes.append
        )
        due = 0.0
        while not outcomes:
            timeout = min(max(due - monotonic(), 0.0), MAX_WAIT)
            due = self._run_pass(self._epoll.poll(timeout, MAX_READY))
            if steps:
                steps.popleft()()
                due = 0.0  # a task may have set a timer
        outcomes[0].unwrap()

    async def _run_guest(self, main: Callable[[], Awaitable[None]]) -> None:
        _current.set(self)
        await main()

    def _run_slice(self) -> None:
        """Run passes until the work or the time slice is over, and set the alarm."""
        self._waiting = False
        end = monotonic() + TIME_SLICE
        while True:
            due = self._run_pass(self._epoll.poll(0, MAX_READY))
            now = monotonic()
            if due > now or now > end:
                break
        self._waiting = True
        self._wake_by(due)

    def _run_pass(self, ready: list[tuple[int, int]]) -> float:
        """Return when the next pass is due. Timers and deferred callbacks that renew themselves run once per pass."""
        for fd, _ in ready:
            watcher = self._watchers.get(fd)
            if watcher is not None:
                watcher.group.invoke(watcher, None)
            elif fd == self._alarm:
                self._alarm_due = math.inf
        timers = self._timers
        now = monotonic()
        while timers and (timers[0][0] <= now or timers[0][2].action is None):
            due, _, timer = heappop(timers)
            if timer.action is not None:
                timer.group.invoke(timer, due)
        if self._deferred:
            deferred, self._deferred = self._deferred, []
            for callback in deferred:
                callback.group.invoke(callback, None)
            if self._deferred:
                return 0.0
        return timers[0][0] if timers else math.inf

    def _wake_by(self, due: float) -> None:
        if due < self._alarm_due:
            self._alarm_due = due
            expiry = int(max(due, 0.0) * 1e9) + 1  # ns; zero would disarm the timer
            os.timerfd_settime_ns(self._alarm, flags=os.TFD_TIMER_ABSTIME, initial=expiry)


def _current_reactor() -> Reactor:
    reactor = _current.get(None)
    if reactor is None:
        _current.set(reactor := Reactor())
        trio.lowlevel.spawn_system_task(reactor.run)
    return reactor


class CallbackGroup:
    """Callbacks that pause, fail and end together, such as those of one node. Create it inside `trio.run`.

    `before_timer` is called with each timer's due time, just before its action.
    """

    def __init__(self, before_timer: Callable[[float], None] | None = None) -> None:
        self._reactor = _current_reactor()
        self._before_timer = before_timer
        self._watched: dict[int, tuple[int, Callback]] = {}  # events and callback, by file descriptor
        self._active = True  # neither paused nor closed
        self._held: list[tuple[Callback, float | None]] = []  # fell due during the pause
        self._closed = trio.Event()
        self._error: BaseException | None = None

    def call_at(self, due: float, action: Callable[[], object]) -> Callback:
        timer = Callback(self, action)
        self._reactor.schedule(due, timer)
        return timer

    def call_soon(self, action: Callable[[], object]) -> None:
        """Run `action` at the end of this pass, or of the next pass if this one is at its end."""
        self._reactor.defer(Callback(self, action))

    def watch(self, fd: int, events: int, action: Callable[[], object]) -> None:
        """Run `action` in each pass in which `fd` may be ready for READ or WRITE. Replaces an earlier call."""
        callback = Callback(self, action)
        self._watched[fd] = events, callback
        if self._active:
            self._reactor.watch(fd, events, callback)

    def unwatch(self, fd: int) -> None:
        """Stop watching `fd`. Call this, or `close`, before closing the file."""
        if self._watched.pop(fd, None) is not None and self._active:
            self._reactor.unwatch(fd)

    def pause(self) -> None:
        """Hold all callbacks back until `resume`."""
        if self._active:
            self._active = False
            for fd in self._watched:
                self._reactor.unwatch(fd)

    def resume(self) -> None:
        if self._active or self._closed.is_set():
            return
        self._active = True
        for fd, (events, watcher) in self._watched.items():
            self._reactor.watch(fd, events, watcher)
        for callback, due in self._held:
            if due is None:
                self._reactor.defer(callback)
            else:
                self._reactor.schedule(due, callback)
        self._held.clear()

    def close(self) -> None:
        """Run no more callbacks."""
        self.pause()
        self._closed.set()

    async def run(self) -> None:
        """Wait until the group is closed, and raise the error of a callback that failed. Cancelling closes it."""
        try:
            await self._closed.wait()
        finally:
            self.close()
            if self._error is not None:
                raise self._error

    def invoke(self, callback: Callback, due: float | None) -> None:
        """Run a callback for the reactor. Only a timer has a due time."""
        action = callback.action
        if not self._active:
            self._held.append((callback, due))
        elif action is not None:
            try:
                if due is not None:
                    callback.action = None  # its owner may keep the timer, which would be a reference cycle
                    if self._before_timer is not None:
                        self._before_timer(due)
                action()
            except BaseException as error:
                self._error = error
                self.close()
