"""What one attachment costs: a device meets a broker in `sim`, where every frame takes 20 ms.

Run by name: python -m tests.bench.bench_attach [--write]
--write puts the table into docs/security.md. It counts the datagrams from the device's first request to the broker's
answer. Processor time is that of both hosts and the simulator in the same span, as the median of the seeds.
"""

from __future__ import annotations

import argparse
import time
from pathlib import Path
from statistics import median

from roamcast.node.roaming import sealing
from tests.bench import measured
from tests.node.roaming_world import World

ROOT = Path(__file__).resolve().parents[2]
PAGE, COMMAND = ROOT / "docs" / "security.md", "tests/bench/bench_attach.py --write"
HEAD = "| attachment | datagrams | UDP payload | first request to ATTACHED | processor time |\n|---|---|---|---|---|"
SEEDS = range(1, 10)
MESSAGES = ("KNOCK", "INVITE", "ATTACH", "ATTACHED")
STEP = 0.001  # s

Cost = tuple[int, int, float, float]  # datagrams, their bytes, virtual s, processor s


def attachment(world: World) -> Cost:
    device = world.sim.brokers[1]
    device.move_out()
    world.run(5.0)
    world.records.clear()
    began, used = world.clock.now(), time.process_time()
    device.move_in()
    device._seek()
    while device.broker is None:
        world.run(STEP)
    used = time.process_time() - used
    for node in world.sim.brokers:
        node.flush_records()
    rows = [row for *_, fields in world.kinds("traffic") for row in fields["sent"] if row["type"] in MESSAGES]
    took = world.kinds("moved_in")[0][0] - began
    return sum(row["messages"] for row in rows), sum(row["bytes"] for row in rows), took, used


def meetings(seed: int) -> tuple[Cost, Cost]:
    """The first of two lives, and their second."""
    sealing._power.cache_clear()  # the broker's value is the same for all seeds
    world = World(1, seed=seed)
    world.hear(1, [0])
    return attachment(world), attachment(world)


def line(name: str, costs: tuple[Cost, ...]) -> str:
    datagrams, size, took, used = map(median, zip(*costs))
    return f"| {name} | {datagrams} | {size} bytes | {took * 1000:.0f} ms | {used * 1000:.1f} ms |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    text = f"{measured.stamp()}\n{HEAD}\n"
    first, second = zip(*map(meetings, SEEDS))
    text += line("first meeting", first) + line("the same two again", second)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
