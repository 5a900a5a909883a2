"""Jobs in a thread, with their results in the reactor."""

import threading
from contextlib import closing
from functools import partial

import pytest
import trio

from roamcast.node.host.reactor import CallbackGroup
from roamcast.node.host.worker_thread import WorkerThread


def test_results_arrive_in_order_and_in_the_reactors_thread_until_an_error_fails_the_group():
    results = []

    def done(result):
        results.append((result, threading.current_thread()))

    async def main():
        callbacks = CallbackGroup()
        with closing(WorkerThread("jobs", callbacks)) as worker, trio.fail_after(60):
            for text in ("1", "2", "three", "4"):
                worker.start(partial(int, text), done)
            await callbacks.run()

    with pytest.raises(ValueError, match="three"):
        trio.run(main)
    assert results == [(1, threading.current_thread()), (2, threading.current_thread())]


def test_a_call_waits_for_earlier_jobs_and_closing_finishes_them_all():
    finished = []

    async def main():
        with closing(WorkerThread("jobs", CallbackGroup())) as worker:
            worker.start(partial(finished.append, 1), finished.append)
            assert worker.call(lambda: (threading.current_thread().name, [*finished])) == ("jobs", [1])
            with pytest.raises(ValueError, match="two"):
                worker.call(partial(int, "two"))
            worker.start(partial(finished.append, 3), finished.append)

    trio.run(main)
    assert finished == [1, 3]
