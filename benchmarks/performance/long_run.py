"""The simulator's memory over hours of churn.

Run by name: python -m benchmarks.performance.long_run [HOURS]
Target: after the first of 6 simulated hours, only the logs on the simulated disks grow.
"""

import random
import resource
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from pathlib import Path

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.worlds.base import Progress

PARK = Path(__file__).resolve().parents[2] / "topologies" / "park-30.toml"
HOUR = 3600  # s
CHURNING_HOSTS = range(0, 30, 2)  # the others never restart, so that a leak inside a node shows too
UPTIME, DOWNTIME = (60, 540), (10, 110)  # s, the bounds of uniform distributions


def measure(hours: int) -> list[float]:
    """Simulate park-30 with churn, records and captures, and return the resident MB after each simulated hour.

    Call this in a fresh process, where no memory freed earlier can hide growth. Needs Linux.
    """
    resident = []

    def sample(progress: Progress) -> None:
        if progress.now >= (len(resident) + 1) * HOUR:
            pages = int(Path("/proc/self/statm").read_text().split()[1])
            resident.append(pages * resource.getpagesize() / 1e6)

    tables = tomllib.loads(PARK.read_text()) | {"faults": list(_restarts(hours * HOUR))}
    tables["run"]["duration"] = hours * HOUR + 1  # the end of a run reports no progress
    with tempfile.TemporaryDirectory() as folder:
        runner.run(topologies.build(tables, PARK), Path(folder) / "run", sample)
    if len(resident) < hours:
        raise RuntimeError(f"the run ended in hour {len(resident) + 1} of {hours}: interrupted, or the disk is full")
    return resident


def _restarts(duration: float) -> Iterator[dict[str, object]]:
    """Yield the faults of hosts that stop or crash, and return, until `duration` (s)."""
    for host in CHURNING_HOSTS:
        rng = random.Random(host)
        at = 0.0
        while (at := at + rng.uniform(*UPTIME)) + max(DOWNTIME) < duration:
            yield {"at": at, "host": host, "action": rng.choice(["stop", "crash"])}
            at += rng.uniform(*DOWNTIME)
            yield {"at": at, "host": host, "action": "start"}


if __name__ == "__main__":
    for hour, megabytes in enumerate(measure(int(sys.argv[1]) if sys.argv[1:] else 6), 1):
        print(f"hour {hour}: {megabytes:.1f} MB")
