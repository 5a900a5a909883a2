"""The CPU time, memory and disk use of a real node with ten neighbors and one event a second. Needs root.

Eleven daemons in namespaces share a bridge and a group key, and keep records and a journal. One publishes to all.

Run by name: python -m benchmarks.performance.bench_field [--seconds S] [--write]
"""

import argparse
import subprocess
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from benchmarks import measured
from benchmarks.performance.bench_card import DAY, node
from benchmarks.processes import cpu_time
from roamcast import Client
from roamcast.node.host.keys import keyfile
from tests.node.support.host.field_hosts import bridged

PAGE = measured.ROOT / "docs/results/performance.md"
COMMAND = "benchmarks/performance/bench_field.py --write"
NODES = 11
SETTLING_TIME = 20  # s until the tree and the routes have converged


def measure(top: Path, seconds: int) -> str:
    keyfile.add(top / "keys")
    with ExitStack() as stack:
        daemons = []
        clients = []
        for number, namespace in enumerate(stack.enter_context(bridged(NODES))):
            folder = top / str(number)
            folder.mkdir()
            daemons.append(stack.enter_context(node(number, namespace, folder, top / "keys", "--journal", "journal")))
            clients.append(stack.enter_context(Client(folder / "control")))
            clients[-1].subscribe('kind = "temp"')
        time.sleep(SETTLING_TIME)
        before = _totals(daemons, top)
        began = time.monotonic()
        for count in range(1, seconds + 1):
            clients[0].publish({"kind": "temp", "value": count, "where": "bench"})
            time.sleep(max(began + count - time.monotonic(), 0))
        node_seconds = NODES * (time.monotonic() - began)
        after = _totals(daemons, top)
        memory = sum(map(_resident, daemons)) / NODES
        delivered = 0
        for client in clients:
            while client.receive(0.2) is not None:
                delivered += 1
    cpu, records, journal = ((end - start) / node_seconds for start, end in zip(before, after, strict=True))
    rows = [
        ("CPU, share of one core", f"{100 * cpu:.1f} %"),
        ("resident memory", f"{memory:.0f} MB"),
        ("records", f"{records * DAY / 1e6:.0f} MB a day"),
        ("journal, if kept", f"{journal * DAY / 1e6:.0f} MB a day"),
    ]
    table = measured.table(["resource", "mean per node"], rows)
    return f"{table}\n{delivered:,} of {seconds * NODES:,} deliveries in {seconds} s.\n"


def _totals(daemons: list[subprocess.Popen], top: Path) -> tuple[float, int, int]:
    """Return the CPU seconds of all nodes, and the bytes of their records and of their journals."""
    records = sum(path.stat().st_size for path in top.glob("*/records.jsonl*"))
    journals = sum(path.stat().st_size for path in top.glob("*/journal*"))
    return sum(map(cpu_time, daemons)), records, journals


def _resident(process: subprocess.Popen) -> float:
    """Return the resident memory in MB."""
    status = Path(f"/proc/{process.pid}/status").read_text()
    kibibytes = status.partition("VmRSS:")[2].split()[0]
    return int(kibibytes) * 1024 / 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=120)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp()
    with tempfile.TemporaryDirectory() as top:
        text = measured.with_provenance(measure(Path(top), args.seconds), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
