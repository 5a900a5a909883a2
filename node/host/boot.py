"""The host's current boot. A Raspberry Pi has no real-time clock, so times are comparable only within one boot."""

import time
from pathlib import Path

BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


def boot_id() -> str:
    """Return a text that changes at each boot."""
    return BOOT_ID.read_text()


def uptime() -> float:
    """Return the seconds since the boot, including any time in suspend."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)
