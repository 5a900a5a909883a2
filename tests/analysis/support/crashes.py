"""Kill the process that analyses a run, at a chosen point."""

import os
import signal
from dataclasses import dataclass
from pathlib import Path

from roamcast.analysis.io.warehouse import RunTables


def crashing(tables: RunTables, after: str, *, executor: bool = False) -> RunTables:
    """Return `tables`, but kill the first process that writes the table `after`, and optionally its JVM."""

    @dataclass(frozen=True)
    class CrashingTables(RunTables):  # a local class is pickled by value, so workers need not import the tests
        def write(self, table, rows, part=0):
            RunTables.write(self, table, rows, part)
            if table == after and not (self.root / "crashed").exists():
                (self.root / "crashed").touch()
                if executor:  # the JVM starts a daemon, which forks the workers
                    daemon = Path(f"/proc/{os.getppid()}/stat").read_text()
                    jvm = int(daemon.rpartition(")")[2].split()[1])
                    assert b"ExecutorBackend" in Path(f"/proc/{jvm}/cmdline").read_bytes()
                    os.kill(jvm, signal.SIGKILL)
                os.kill(os.getpid(), signal.SIGKILL)

    return CrashingTables(tables.root, tables.run_id)
