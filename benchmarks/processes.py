"""Measure the processor time and memory of a command, including the JVMs and workers that it starts."""

from __future__ import annotations

import os
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

INTERVAL = 0.2  # s between samples; rusage would miss the processes that nobody waits for


class Usage(NamedTuple):
    elapsed: float  # s
    cpu: Counter[str]  # s by role: "python" (the command), "jvm" (its child), "others" and "total"
    memory: Counter[str]  # peak resident MB by role, and of the "largest other" process


def measure(command: Sequence[object], environment: Mapping[str, str] | None = None) -> Usage:
    """Run a command to its end. Raises CalledProcessError."""
    words = list(map(str, command))
    started = time.monotonic()
    process = subprocess.Popen(words, env=environment, stdout=subprocess.DEVNULL, start_new_session=True)
    seconds = {}
    peak = Counter()
    try:
        while process.poll() is None:
            resident = Counter()
            for pid, fields in _session_members(process.pid):
                role = "python" if pid == process.pid else "jvm" if int(fields[1]) == process.pid else "others"
                seconds[pid] = role, (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
                megabytes = int(fields[21]) * os.sysconf("SC_PAGE_SIZE") / 1e6
                resident.update(dict.fromkeys((role, "total"), megabytes))
                resident |= Counter({"largest other": megabytes * (role == "others")})
            peak |= resident
            time.sleep(INTERVAL)
    finally:
        process.send_signal(signal.SIGINT)  # Ctrl-C does not reach another session
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, words)
    cpu = sum((Counter({role: spent, "total": spent}) for role, spent in seconds.values()), Counter())
    return Usage(time.monotonic() - started, cpu, peak)


def _session_members(session: int) -> Iterator[tuple[int, list[str]]]:
    """Yield each process's id, and the fields of /proc/PID/stat after its name."""
    for pid in map(int, filter(str.isdecimal, os.listdir("/proc"))):
        with suppress(OSError):
            if os.getsid(pid) == session:
                yield pid, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
