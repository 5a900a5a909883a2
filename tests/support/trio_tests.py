"""Runs async tests under trio."""

from functools import partial, wraps

import trio
from trio.testing import MockClock


def trio_test(virtual_time: bool = False):
    """Decorate an async test. Virtual time starts at 0, and jumps ahead whenever all tasks sleep."""

    def decorate(test):
        @wraps(test)
        def run(**arguments):
            trio.run(partial(test, **arguments), clock=MockClock(autojump_threshold=0) if virtual_time else None)

        return run

    return decorate
