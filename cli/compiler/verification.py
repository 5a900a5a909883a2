"""A program that simulates a short run and prints a digest of its records. A build must not change that digest."""

import hashlib
import tempfile
from pathlib import Path

# The hosts start on the tree, and move fast enough to leave it.
SCENARIO = {
    "run": {"duration": 25, "warm_up": 5},
    "hosts": {"count": 10},
    "mobility": {"model": "random_waypoint", "area": [350, 350], "speed": [5, 15], "pause": 0},
    "workload": {"kinds": 3, "publish_interval": 1, "payload": 200},
}
RADIOS = ({"range": 150, "loss": 0.02}, {"model": "log_distance"})


def digest() -> str:
    """Return the digest of the records and captures of the scenario with each radio."""
    from roamcast import topologies
    from roamcast.emulation import runner

    result = hashlib.sha256()
    for radio in RADIOS:
        with tempfile.TemporaryDirectory() as folder:
            run = runner.run(topologies.build(SCENARIO | {"radio": radio}), Path(folder, "run"))
            for path in sorted([*run.rglob("*.jsonl"), *run.rglob("*.pcap")]):
                result.update(path.read_bytes())
    return result.hexdigest()


if __name__ == "__main__":
    from roamcast import compiled

    print("compiled" if compiled.is_active() else "plain", digest())
