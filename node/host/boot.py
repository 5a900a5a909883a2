"""The host's current boot. A Raspberry Pi has no real-time clock, so times are comparable only within one boot."""

import ctypes
import time
from pathlib import Path

BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
TIME_ERROR = 5  # adjtimex(2): the clock is not synchronized


def boot_id() -> str:
    """Return a text that changes at each boot."""
    return BOOT_ID.read_text()


def uptime() -> float:
    """Return the seconds since the boot, including any time in suspend."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def is_clock_synchronized() -> bool:
    """Return whether NTP or GPS disciplines the wall clock."""
    # A zeroed struct makes the call read-only.
    return ctypes.CDLL(None).adjtimex(ctypes.create_string_buffer(512)) not in (-1, TIME_ERROR)


def synchronized_time() -> float | None:
    """Return the Unix time, or None unless the wall clock is synchronized."""
    return time.time() if is_clock_synchronized() else None
