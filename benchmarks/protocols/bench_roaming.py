"""Handoff time against client speed, for clients that move back and forth between two rows of brokers.

Run by name: python -m benchmarks.protocols.bench_roaming [--seeds N] [--write] [SPEED ...]
--write puts the table into docs/results/tree.md.
"""

import argparse
import random
import tempfile
from pathlib import Path

import numpy as np

from benchmarks import measured
from roamcast import topologies
from roamcast.emulation.observe import observe

PAGE = measured.ROOT / "docs/results/tree.md"
COMMAND = "benchmarks/protocols/bench_roaming.py --write"
COLUMNS = 8  # brokers in a row
SPACING = 80  # m
BROKERS = range(2 * COLUMNS)
CLIENTS = range(len(BROKERS), len(BROKERS) + 4)
DURATION = 200  # s
WINDOW = (15, DURATION - 10)  # s
HEADING = ("m/s", "handoffs", "radio lost to attached, ms", "attached to first event, ms", "lost", "later than 1 s")


def scenario(folder: Path, speed: float, seed: int) -> topologies.Scenario:
    rng = random.Random(f"{speed}/{seed}")
    length = SPACING * (COLUMNS - 1)
    lines = [f"0 {SPACING * (broker % COLUMNS)} {SPACING * (broker // COLUMNS)}" for broker in BROKERS]
    for _ in CLIENTS:
        x = rng.uniform(0, length)
        y = rng.uniform(10, 70)
        target = rng.choice((0, length))
        t = 0.0
        waypoints = [f"0 {x:.3f} {y:.3f}"]
        while t < DURATION:
            t += abs(target - x) / speed
            x, target = target, length - target
            waypoints.append(f"{t:.3f} {x} {y:.3f}")
        lines.append(" ".join(waypoints))
    (folder / "walk.movements").write_text("\n".join(lines) + "\n")
    (folder / "walk.params").write_text(f"duration={DURATION + length / speed}\n")
    publish = [
        {"hosts": [broker], "at": 5 + broker / len(BROKERS), "every": 1, "event": {"kind": "a"}} for broker in BROKERS
    ]
    subscribe = [{"hosts": list(CLIENTS), "filter": 'kind = "a"'}]
    return topologies.build(
        {
            "run": {"duration": DURATION, "seed": seed},
            "mobility": {"trace": str(folder / "walk.movements")},
            "radio": {"range": 120},
            "workload": {"roam": list(CLIENTS), "subscribe": subscribe, "publish": publish},
        }
    )


class HandoffObserver:
    """Collects the delays (s) of the handoffs and events in one run's records."""

    def __init__(self) -> None:
        self.handoffs = 0
        self.attachment_delays: list[float] = []
        self.first_event_delays: list[float] = []
        self._published: dict[str, float] = {}
        self._delivered: dict[tuple[int, str], float] = {}
        self._broker: dict[int, int] = {}
        self._radio_lost_at: dict[int, float] = {}
        self._attached_at: dict[int, float] = {}  # only until the client's first event

    def __call__(self, t: float, node: int, kind: str, fields: dict) -> None:
        if kind == "published":
            self._published[fields["event"]] = t
        elif kind == "delivered":
            self._delivered[node, fields["event"]] = t
            if node in self._attached_at:
                self.first_event_delays.append(t - self._attached_at.pop(node))
        elif kind == "device_attached":
            if self._broker.get(node, fields["broker"]) != fields["broker"]:
                self.handoffs += 1
                self._attached_at[node] = t
            if node in self._radio_lost_at:
                self.attachment_delays.append(t - self._radio_lost_at.pop(node))
            self._broker[node] = fields["broker"]
        elif kind == "device_detached":
            self._attached_at.pop(node, None)
        elif kind == "radio_down" and self._broker.get(fields["to"]) == fields["from"]:
            self._radio_lost_at[fields["to"]] = t
        elif kind == "radio_up" and self._broker.get(fields["to"]) == fields["from"]:
            self._radio_lost_at.pop(fields["to"], None)

    def latencies(self) -> list[float]:
        """Return the latency of each event of the window at each client, or infinity for a loss."""
        return [
            self._delivered.get((client, event), np.inf) - t
            for event, t in self._published.items()
            if WINDOW[0] <= t <= WINDOW[1]
            for client in CLIENTS
        ]


def format_delays(delays: list[float]) -> str:
    median, p95 = 1000 * np.quantile(delays, [0.5, 0.95])
    return f"{median:,.0f} ({p95:,.0f})"


def row(speed: float, seeds: range) -> list[object]:
    runs = [HandoffObserver() for _ in seeds]
    for seed, observer in zip(seeds, runs, strict=True):
        with tempfile.TemporaryDirectory() as folder:
            observe(scenario(Path(folder), speed, seed), observer)
    latencies = np.concatenate([run.latencies() for run in runs])
    return [
        f"{speed:g}",
        sum(run.handoffs for run in runs),
        format_delays([delay for run in runs for delay in run.attachment_delays]),
        format_delays([delay for run in runs for delay in run.first_event_delays]),
        f"{np.isinf(latencies).sum():,} of {len(latencies):,}",
        f"{100 * np.mean(latencies > 1):.1f} %",
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("speeds", nargs="*", type=float, default=[1, 5, 10, 20])
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    rows = [row(speed, range(1, args.seeds + 1)) for speed in args.speeds]
    text = measured.with_provenance(measured.table(HEADING, rows), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
