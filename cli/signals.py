"""Make Ctrl-C and SIGTERM end a command reliably.

Both raise KeyboardInterrupt, so that a command cleans up its child processes. The exception can get lost: Python
ignores exceptions in finalizers, and Cython modules (as in pandas) swallow it while they load. An interrupt that is
discarded before a call of `acknowledge` is therefore raised again.
"""

from __future__ import annotations

import signal
import sys
import threading
from types import FrameType

_RETRY_DELAY = 0.05  # seconds
_last_signal = 0
_acknowledged = False


class _Interrupt(KeyboardInterrupt):
    def __del__(self) -> None:
        if not _acknowledged:
            timer = threading.Timer(_RETRY_DELAY, _resend)
            timer.daemon = True
            timer.start()


def install() -> None:
    """Install handlers for SIGINT and SIGTERM, unless the parent process set them to be ignored."""
    sys.unraisablehook = _report_unraisable
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, _handle)
    if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        signal.signal(signal.SIGTERM, _handle)


def was_interrupted() -> bool:
    """Return whether a signal arrived, even if a library turned it into another exception."""
    return bool(_last_signal)


def acknowledge() -> None:
    """Stop repeating interrupts. Call this wherever KeyboardInterrupt is caught."""
    global _acknowledged
    _acknowledged = True


def _handle(number: int, frame: FrameType | None) -> None:
    global _last_signal
    _last_signal = number
    raise _Interrupt


def _resend() -> None:
    if not _acknowledged and (main := threading.main_thread().ident):
        signal.pthread_kill(main, _last_signal)


def _report_unraisable(error: sys.UnraisableHookArgs) -> None:
    if not isinstance(error.exc_value, _Interrupt):
        sys.__unraisablehook__(error)
