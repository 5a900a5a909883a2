"""The CPU time of commands, including Java, Spark's workers and any server that outlives them. Needs Linux."""

import ctypes
import os
import platform
import struct
import subprocess
import tempfile
import time
from collections.abc import Sequence
from functools import cache
from typing import Any, NamedTuple

LIBC = ctypes.CDLL(None, use_errno=True)
PERF_EVENT_OPEN = {"x86_64": 298, "aarch64": 241}  # the system call's number
INTERVAL = 0.1  # s between two looks at the clock, after a command has ended
IDLE = 0.05  # of a core; below this, the command's other processes have finished too
MAX_LINGER = 15.0  # s


class Usage(NamedTuple):
    cpu: float  # s
    memory: float  # peak resident MB of the command's own process
    output: str


def measure(command: Sequence[object], **options: Any) -> Usage:
    """Run a command to its end. `options` are those of `Popen`. Raises RuntimeError with its output if it fails.

    The CPU time is that of this process and all its descendants meanwhile, so it includes a server that an earlier
    measured command has started. Measure one command at a time.
    """
    words = list(map(str, command))
    before = _family_time()
    with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
        with subprocess.Popen(words, stdout=output, stderr=errors, **options) as process:
            _, status, resources = os.wait4(process.pid, 0)
        output.seek(0)
        errors.seek(0)
        text = output.read()
        if status:
            raise RuntimeError(f"{' '.join(words)} failed:\n{(text + errors.read())[-2000:]}")
    _wait_until_idle()
    return Usage(_family_time() - before, resources.ru_maxrss * 1024 / 1e6, text)


def cpu_time(process: subprocess.Popen) -> float:
    """Return the CPU seconds that one running process has used so far, without its children."""
    clock = ctypes.c_int()
    if code := LIBC.clock_getcpuclockid(process.pid, ctypes.byref(clock)):
        raise OSError(code, os.strerror(code))
    return time.clock_gettime(clock.value)


def _wait_until_idle() -> None:
    for _ in range(round(MAX_LINGER / INTERVAL)):
        before = _family_time()
        time.sleep(INTERVAL)
        if _family_time() - before < IDLE * INTERVAL:
            return


def _family_time() -> float:
    [nanoseconds] = struct.unpack("Q", os.read(_task_clock(), 8))
    return nanoseconds / 1e9


@cache
def _task_clock() -> int:
    """Open a counter of this process that each later child inherits; see perf_event_open(2).

    `getrusage` would miss Spark's workers, because nobody waits for them.
    """
    software = 1
    task_clock = 1
    size = 128  # bytes of struct perf_event_attr
    inherit = 1 << 1
    exclude_kernel = 1 << 5  # needs fewer privileges, and the task clock counts system time all the same
    attributes = struct.pack("IIQQQQQ", software, size, task_clock, 0, 0, 0, inherit | exclude_kernel)
    buffer = ctypes.create_string_buffer(attributes, size)
    this_process, any_cpu, no_group, close_on_exec = 0, -1, -1, 8
    number = PERF_EVENT_OPEN[platform.machine()]
    descriptor = LIBC.syscall(number, buffer, this_process, any_cpu, no_group, close_on_exec)
    if descriptor < 0:
        remedy = "run as root, or set the sysctl kernel.perf_event_paranoid to 2"
        raise OSError(ctypes.get_errno(), f"cannot open the kernel's task clock; {remedy}")
    return descriptor
