"""Ctrl-C and SIGTERM end a command, whatever the code that they meet does with them.

Both raise KeyboardInterrupt, so that what a command has started ends with it. That exception can get lost: Python
drops what a finalizer raises, and modules compiled by Cython, as in pandas, drop it while they load. So an interrupt
that disappears before a command has called `settle` comes again.
"""

from __future__ import annotations

import signal
import sys
import threading
from types import FrameType

_AGAIN = 0.05  # s until a lost interrupt is repeated
_number = 0  # of the signal that came last
_settled = False


class _Interrupt(KeyboardInterrupt):
    def __del__(self) -> None:
        if not _settled:
            timer = threading.Timer(_AGAIN, _repeat)
            timer.daemon = True
            timer.start()


def heed() -> None:
    """Take over both signals, unless whoever started us has them ignored."""
    sys.unraisablehook = _dropped
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, _interrupt)
    if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        signal.signal(signal.SIGTERM, _interrupt)


def came() -> bool:
    """Whether there was an interrupt. A library may have made another exception of it."""
    return bool(_number)


def settle() -> None:
    """The command is ending, so no interrupt needs to come again. Call it where you catch KeyboardInterrupt."""
    global _settled
    _settled = True


def _interrupt(number: int, frame: FrameType | None) -> None:
    global _number
    _number = number
    raise _Interrupt


def _repeat() -> None:
    if not _settled and (main := threading.main_thread().ident):
        signal.pthread_kill(main, _number)


def _dropped(lost: sys.UnraisableHookArgs) -> None:
    if not isinstance(lost.exc_value, _Interrupt):
        sys.__unraisablehook__(lost)
