"""Running test code in a temporary network namespace."""

import os
import traceback
from collections.abc import Callable


def in_new_namespace(job: Callable[[], object]) -> str:
    """Run `job` in a child process with a new network namespace. Return its exception as "Type: text", or ""."""
    reading, writing = os.pipe()
    pid = os.fork()
    if pid == 0:
        output = ""
        try:
            os.unshare(os.CLONE_NEWNET)
            job()
        except BaseException as error:
            traceback.print_exc()
            output = f"{type(error).__name__}: {error}"
        os.write(writing, output.encode())
        os._exit(0)
    os.close(writing)
    with open(reading, "rb") as answer:
        output = answer.read().decode()
    os.waitpid(pid, 0)
    return output
