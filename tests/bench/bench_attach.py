"""What one attachment costs: a device meets a broker in `sim`, where every frame takes 20 ms.

    python tests/bench/bench_attach.py

It counts the datagrams from the device's first request to the broker's answer. Processor time is that of both hosts
and the simulator in the same span, as the median of the seeds.
"""

from __future__ import annotations

import time
from statistics import median

from node.roaming import sealing
from tests.node.roaming_world import World

SEEDS = range(1, 10)
MESSAGES = ("KNOCK", "INVITE", "ATTACH", "ATTACHED")
STEP = 0.001  # s


def attachment(seed: int) -> tuple[int, int, float, float]:
    """Datagrams, their bytes, virtual s and processor s."""
    sealing._power.cache_clear()  # the broker's value is the same for all seeds
    world = World(1, seed=seed)
    device = world.sim.brokers[1]
    device.move_out()
    world.hear(1, [0])
    world.run(5.0)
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


if __name__ == "__main__":
    datagrams, size, took, used = map(median, zip(*map(attachment, SEEDS)))
    print(f"{datagrams} datagrams, {size} bytes, {took * 1000:.0f} ms, {used * 1000:.1f} ms of processor time")
