"""The resident memory of real nodes with a key file, without and with encryption. Needs root.

Three daemons in namespaces keep records and a journal. One publishes ten events of 1 kB per second to all.
"""

from __future__ import annotations

import argparse
import os
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from benchmarks import measured
from benchmarks.performance.bench_field import ROOT, Node, ip
from roamcast.node.client import Client
from roamcast.node.host.keys import keyfile
from tests.node.support.host.field_hosts import serves, until

COMMAND = "benchmarks/performance/bench_node_memory.py --write"
HEADER = "| `encryption` | deliveries | resident at the start, MB | at the end | of that, not libraries |\n"
HEADER += "|---|---|---|---|---|\n"
NODES = 3
RATE = 10  # events per second


def measure(encryption: str, seconds: int) -> str:
    tag = f"bench-{os.getpid()}"
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        keyfile.add(folder / "keys")
        ip("netns", "add", f"{tag}-air")
        stack.callback(ip, "netns", "delete", f"{tag}-air")
        ip("-n", f"{tag}-air", "link", "add", "air", "up", "type", "bridge")
        nodes = []
        clients = []
        for number in range(NODES):
            nodes.append(Node(tag, number, folder, f'keys = "{folder}/keys"\n[node]\nencryption = {encryption}\n'))
            stack.callback(nodes[-1].end)
            until(lambda: serves(nodes[-1].control), "the node does not answer")
            clients.append(stack.enter_context(Client(nodes[-1].control)))
            clients[-1].subscribe("value >= 0")
        time.sleep(5)
        delivered = 0
        idle = max(node.resident() for node in nodes)
        for value in range(RATE * seconds):
            clients[0].publish({"value": value}, bytes(1000))
            time.sleep(1 / RATE)
            delivered += sum(client.receive(1) is not None for client in clients)
        end, own = (max(node.resident(field) for node in nodes) for field in ("VmRSS", "RssAnon"))
    expected = NODES * RATE * seconds
    return f"| {encryption} | {delivered:,} of {expected:,} | {idle:.1f} | {end:.1f} | {own:.1f} |\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=130)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    rows = [measure(encryption, args.seconds) for encryption in ("false", "true")]
    text = measured.with_provenance(HEADER + "".join(rows), stamp)
    print(text, end="")
    if args.write:
        measured.write(ROOT / "docs/results/performance.md", COMMAND, text)


if __name__ == "__main__":
    main()
