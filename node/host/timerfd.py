"""Linux's timerfd, which the `os` module offers only from Python 3.13."""

from __future__ import annotations

import ctypes
import os
import time

TFD_TIMER_ABSTIME = 1

_libc = ctypes.CDLL(None, use_errno=True)


class TimerFd:
    """A file descriptor that becomes readable at a set time. Raises OSError."""

    def __init__(self) -> None:
        self.fd: int = _libc.timerfd_create(time.CLOCK_MONOTONIC, os.O_NONBLOCK | os.O_CLOEXEC)
        if self.fd < 0:
            raise OSError(code := ctypes.get_errno(), os.strerror(code))
        self._itimerspec = (ctypes.c_long * 4)()  # s and ns of the interval, then of the expiry

    def set(self, due: float) -> None:
        """Expire once, when `time.monotonic` reaches `due`."""
        spec = self._itimerspec
        spec[2], spec[3] = divmod(int(max(due, 0.0) * 1e9) + 1, 10**9)  # zero would disarm the timer
        _libc.timerfd_settime(self.fd, TFD_TIMER_ABSTIME, spec, None)

    def close(self) -> None:
        os.close(self.fd)
