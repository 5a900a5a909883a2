"""`python -m roamcast.cli`: the command `roamcast`, as the launcher starts it and as it is installed.

A Ctrl-C while libraries are being loaded comes out of them as whatever they make of it, a failed import or worse. It
is reported as what it was.
"""

from __future__ import annotations

import sys

from roamcast.cli import interrupts


def main() -> int:
    try:
        interrupts.heed()
        from roamcast.cli import main as command

        return command.main()
    except SystemExit:
        raise
    except BaseException as error:
        interrupts.settle()
        if not interrupts.came() and not isinstance(error, KeyboardInterrupt):
            raise
        sys.stderr.write("roamcast: interrupted\n")
        return 130
    finally:
        interrupts.settle()


if __name__ == "__main__":
    sys.exit(main())
