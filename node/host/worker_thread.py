"""A thread for blocking work, whose results return to the reactor.

A node may commit once for each event. `ThreadPoolExecutor` would then spend as much time on its futures and locks as
SQLite spends on the commit.
"""

import os
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from queue import SimpleQueue

from roamcast.node.host.reactor import READ, CallbackGroup


class WorkerThread:
    """Runs jobs one at a time, in the order of their arrival."""

    def __init__(self, name: str, callbacks: CallbackGroup) -> None:
        self._callbacks = callbacks
        self._jobs: SimpleQueue[Callable[[], object] | None] = SimpleQueue()
        self._reports: deque[Callable[[], object]] = deque()  # for the reactor
        self._has_report = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_SEMAPHORE)
        callbacks.watch(self._has_report, READ, self._report)
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)
        self._thread.start()

    def call[T](self, job: Callable[[], T]) -> T:
        """Wait for a job, and return its result or raise its error."""
        future: Future[T] = Future()

        def run() -> None:
            try:
                future.set_result(job())
            except Exception as error:
                future.set_exception(error)

        self._jobs.put(run)
        return future.result()

    def start[T](self, job: Callable[[], T], done: Callable[[T], object]) -> None:
        """Queue a job. Its result goes to `done` in a callback of the group, or its error fails the group."""
        self._jobs.put(partial(self._run_and_report, job, done))

    def close(self) -> None:
        """Wait for the queued jobs, and drop the results that have not been reported."""
        self._jobs.put(None)
        self._thread.join()
        self._callbacks.unwatch(self._has_report)
        os.close(self._has_report)

    def _report(self) -> None:
        if self._reports:  # the reactor may call once more than the descriptor was ready
            os.eventfd_read(self._has_report)
            self._reports.popleft()()

    # ---- in the thread
    def _run(self) -> None:
        while job := self._jobs.get():
            job()

    def _run_and_report[T](self, job: Callable[[], T], done: Callable[[T], object]) -> None:
        try:
            self._reports.append(partial(done, job()))
        except Exception as error:
            self._reports.append(partial(_raise, error))
        os.eventfd_write(self._has_report, 1)


def _raise(error: Exception) -> None:
    raise error
