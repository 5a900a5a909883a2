"""The entry point of the `roamcast` command.

A library that is interrupted while it loads may raise any exception. This module reports that as an interrupt.
"""

import atexit
import gc
import os
import sys

from roamcast.cli import IS_DEVICE_PACKAGE, signals
from roamcast.cli.errors import Restart
from roamcast.util.garbage_collection import collect_rarely

# These commands compute a result and end. Much of their time goes into importing libraries.
BATCH_COMMANDS = (
    *("run", "check", "sweep", "repeat", "advise"),
    *("analyse", "compare", "plot", "sql", "trace", "explain", "capture"),
)


def main() -> int:
    if sys.platform == "win32":
        sys.stderr.write("roamcast: on Windows, run this inside WSL 2 (docs/start/install.md)\n")
        return 2
    try:
        signals.install()
        if sys.argv[1:] and sys.argv[1] in BATCH_COMMANDS and not IS_DEVICE_PACKAGE:
            _tune_for_batch()
        from roamcast.util import sudo

        with sudo.owned_by_user():
            from roamcast.cli import main as command

            return command.main()
    except Restart:
        os.execv(sys.executable, sys.orig_argv)
    except SystemExit:
        raise
    except BaseException as error:
        signals.acknowledge()
        if not signals.was_interrupted() and not isinstance(error, KeyboardInterrupt):
            raise
        sys.stderr.write("roamcast: interrupted\n")
        return 130
    finally:
        signals.acknowledge()


def _tune_for_batch() -> None:
    from roamcast.analysis.spark import server_lease

    server_lease.is_wanted = True
    collect_rarely()
    atexit.register(gc.freeze)  # spares the last collection
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")  # or each import of NumPy and SciPy spins on every core
    if "--measure" in sys.argv:
        gc.disable()  # the simulation collects its own garbage, and its nodes can stay until the process ends


if __name__ == "__main__":
    sys.exit(main())
