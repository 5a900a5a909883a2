"""The most hosts that the world netns carries in a valid run on this machine, at 20 events a second.

Only the command line of a checkout is used, so any commit can be measured. Use an idle machine.

Run by name: python -m benchmarks.worlds.bench_netns [HOSTS of the first run]
"""

import json
import math
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from benchmarks.performance.scenarios import park

COMMAND = sys.executable, "-P", "-m", "roamcast.cli"  # of this checkout
DURATION = 30  # s of each run
FIRST = 100  # hosts
MAX_RUNS = 7
RESOLUTION = 1.2  # the search ends when an invalid run has at most this many times the hosts of a valid one
INVALID = 3  # exit code
# The default node may switch to this strategy, at a time that differs from run to run. Fixing it keeps a short run from
# measuring only the cheaper tree.
STRATEGY = "shortest_path"


def run(hosts: int, command: Sequence[str], env: Mapping[str, str]) -> dict:
    """Return the fidelity table of one run without captures. Raises RuntimeError if the run fails."""
    with tempfile.TemporaryDirectory() as folder:
        scenario = Path(folder, "park.toml")
        out = Path(folder, "run")
        # The kernel's default ARP table overflows at about 128 hosts.
        settings = f'[netns]\nneighbors = "permanent"\n[node]\nstrategy = "{STRATEGY}"\n'
        scenario.write_text(park(hosts, DURATION) + settings)
        options = "--world", "netns", "--no-capture", "--no-analysis", "--out", out
        done = subprocess.run([*command, "run", scenario, *options], env=env, capture_output=True, text=True)
        if done.returncode not in (0, INVALID):
            raise RuntimeError(f"the run with {hosts} hosts failed:\n{done.stdout}{done.stderr}")
        return json.loads((out / "manifest.json").read_text())["fidelity"]


def search(is_valid: Callable[[int], bool], first: int) -> int:
    """Return the most hosts that were valid, or 0: double or halve `first` until the verdict changes, then bisect."""
    valid = 0
    invalid = math.inf
    hosts = first
    for _ in range(MAX_RUNS):
        if is_valid(hosts):
            valid = hosts
        else:
            invalid = hosts
        if invalid <= max(RESOLUTION * valid, valid + 2):
            break
        hosts = 2 * valid if invalid == math.inf else round(math.sqrt(valid * invalid)) or hosts // 2
    return valid


def most_hosts(command: Sequence[str], env: Mapping[str, str], first: int = FIRST) -> int:
    """Return the most hosts in a valid run of `command`, a checkout's `roamcast`. Prints each run on standard error.

    It takes four runs if the result is within a factor of two of `first`.
    """

    def is_valid(hosts: int) -> bool:
        found = run(hosts, command, env)
        print(
            f"{hosts} hosts: {'valid' if found['valid'] else 'not valid'}; "
            f"nodes {found['host_processors']:.2f} cores, p99 {1e3 * found['nodes']['p99']:.1f} ms; "
            f"medium {found['medium_processors']:.2f} cores, p99 {1e3 * found['medium']['p99']:.1f} ms; "
            f"expected {found['expected_processors']:.2f} cores",
            file=sys.stderr,
        )
        return found["valid"]

    return search(is_valid, first)


if __name__ == "__main__":
    print(most_hosts(COMMAND, os.environ, *map(int, sys.argv[1:2])))
