"""`python -m cli`: the command `roamcast`, as the launcher starts it and as it is installed.

SIGTERM ends a command as Ctrl-C does, so that what it has started ends with it. A Ctrl-C while libraries are being
loaded comes out of them as whatever they make of it, a failed import or worse. It is told as what it was.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from types import FrameType

_AGAIN = 0.05  # s until a lost interrupt is repeated
_interrupted = 0  # the signal


def main() -> int:
    try:
        _heed_interrupts()
        from cli import main as command

        return command.main()
    except SystemExit:
        raise
    except BaseException as error:
        if not _interrupted and not isinstance(error, KeyboardInterrupt):
            raise
        sys.stderr.write("roamcast: interrupted\n")
        return 130


def _heed_interrupts() -> None:
    import signal

    def interrupt(number: int, frame: FrameType | None) -> None:
        global _interrupted
        _interrupted = number
        signal.default_int_handler(number, frame)

    def again(lost: sys.UnraisableHookArgs) -> None:
        """Python drops what a finalizer or a library's callback raises, and the command would go on."""
        if not _interrupted or not isinstance(lost.exc_value, KeyboardInterrupt):
            sys.__unraisablehook__(lost)
            return
        import threading

        timer = threading.Timer(_AGAIN, signal.pthread_kill, (threading.main_thread().ident, _interrupted))
        timer.daemon = True
        timer.start()

    sys.unraisablehook = again
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:  # whoever started us may have it ignored
        signal.signal(signal.SIGINT, interrupt)
    if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        signal.signal(signal.SIGTERM, interrupt)


if __name__ == "__main__":
    sys.exit(main())
