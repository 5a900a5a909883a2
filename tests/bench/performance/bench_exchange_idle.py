"""The overhead of the planned link exchange while it is idle. The target is under 2 %.

Run by name: python -m tests.bench.performance.bench_exchange_idle [--write]. Needs valgrind, and takes about a minute.

It counts machine instructions, which other load on the machine does not change. Six brokers in a line run with and
without the exchange; nothing that would start one is turned on. A count includes the tests' small radio world.
"""

from __future__ import annotations

import gc
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest import mock

from tests.bench import measured
from tests.node.support.radio_world import RadioWorld

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/results/exchange.md"
COMMAND = "tests/bench/performance/bench_exchange_idle.py --write"
NODES = 6
LOADS = {"beacons only": (60, 0), "20 events a second, to all brokers": (10, 20)}  # s, events a second


def work(world: RadioWorld, seconds: int, rate: int) -> None:
    for number in range(seconds * rate):
        world.brokers[number % NODES].publish("c", {"x": number})
        world.run(1 / rate)
    world.run(0 if rate else seconds)


def counted() -> None:
    """Run under valgrind. Each fork inherits its parent's count, so an idle fork gives the baseline."""
    for on in (False, True):
        with mock.patch("roamcast.node.config.NodeConfig.features", return_value={"tables", *["exchanges"] * on}):
            world = RadioWorld(NODES)
        world.link(*range(NODES))
        for broker in world.brokers.values():
            assert (broker.core.exchange is not None) == on
            broker.attach("c", lambda event: None)
            broker.subscribe("c", "x >= 0")
        world.run(8)
        assert len(world.leaders()) == 1
        gc.collect()
        gc.freeze()  # or a full collection of all imported modules falls into one count and not into another
        for seconds, rate in ((0, 0), *LOADS.values()):
            if not (child := os.fork()):
                work(world, seconds, rate)
                os._exit(0)
            assert os.waitpid(child, 0)[1] == 0
            print(child, flush=True)


def table() -> str:
    with tempfile.TemporaryDirectory() as folder:
        tool = ["valgrind", "--tool=cachegrind", "--cache-sim=no", f"--cachegrind-out-file={folder}/%p"]
        command = [*tool, sys.executable, "-m", "tests.bench.performance.bench_exchange_idle", "--counted"]
        environment = {**os.environ, "PYTHONHASHSEED": "0"}
        children = subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stdout.split()
        counts = [int(re.findall(r"summary: (\d+)", Path(folder, child).read_text())[0]) for child in children]
    off = counts[: len(counts) // 2]
    on = counts[len(counts) // 2 :]
    lines = ["| load | million instructions without | with the exchange | added |", "|---|---|---|---|"]
    for at, name in enumerate(LOADS, 1):
        before, after = off[at] - off[0], on[at] - on[0]
        lines.append(f"| {name} | {before / 1e6:.1f} | {after / 1e6:.1f} | {100 * (after / before - 1):.2f} % |")
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    if "--counted" in sys.argv:
        counted()
    elif shutil.which("valgrind") is None:
        sys.exit("bench_exchange_idle.py needs valgrind, which is not installed")
    else:
        text = f"{measured.stamp(load=False)}\n{table()}"
        print(text)
        if "--write" in sys.argv:
            measured.write(PAGE, COMMAND, text)
