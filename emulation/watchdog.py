"""Marks a run as `killed` in its manifest when the process that runs it dies without warning, as by kill -9.

A shell in its own session waits on a pipe. If the pipe closes without a line, the shell runs this file as a script.
"""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path

WATCHER = 'trap "" HUP INT TERM; read -r line || exec "$@"'  # a logout or pkill signals it along with the run


@contextmanager
def watch(run: Path) -> Iterator[None]:
    """Mark the run directory as killed if this process dies inside the context."""
    watcher = subprocess.Popen(
        ["/bin/sh", "-c", WATCHER, "sh", sys.executable, "-I", "-S", __file__, run.absolute()],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    try:
        yield
    finally:
        watcher.communicate(b"\n")


def mark_killed(run: Path) -> None:
    """Change the outcome `running` to `killed`. Any other manifest, or a missing one, is left alone."""
    with suppress(OSError, ValueError), open(os.open(run / "manifest.json", os.O_RDWR | os.O_NOFOLLOW), "r+b") as file:
        before = file.read()
        manifest = json.loads(before)
        if manifest.get("outcome") != "running":
            return
        manifest.update(outcome="killed", stopped=datetime.now(UTC).isoformat(timespec="seconds"))
        file.seek(0)  # in place, into the space that the run reserved: the disk may be full
        file.write(json.dumps(manifest, indent=1).encode().ljust(len(before)))
        file.flush()
        shutil.rmtree(run / "control", ignore_errors=True)
        (run / "live.json").unlink(missing_ok=True)


if __name__ == "__main__":
    mark_killed(Path(sys.argv[1]))
