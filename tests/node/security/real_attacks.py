"""Attacks on a chain of real node processes. Needs root.

`run_trial` starts this module as a program, because a chain forks and the test process has threads.
"""

import json
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path
from typing import Any

from roamcast.node import wire
from roamcast.node.types import Peer
from tests.node.security.real_chain import MIDDLE, NODES, PUBLISHER, SUBSCRIBER, Chain, start_session

DURATION = 3.0  # s
ABSENCE = 11.0  # s; a peer's verified state expires after 20 beacon intervals of silence


def link_token_of(chain: Chain) -> int:
    """Return the token of the link between the middle node and the subscriber."""
    messages = (message for packet in reversed(chain.capture) for message in packet.messages)
    segments = (message for message in messages if type(message) is wire.Data)
    return next(link_token for segment in segments for node, link_token, _ in segment.recipients if node == SUBSCRIBER)


def forgery(chain: Chain) -> None:
    """Reset the subscriber's link, in the name and from the address of its neighbor."""
    chain.start_all()

    def forge(_: int) -> None:
        latest = chain.latest[MIDDLE]
        chain.forge(SUBSCRIBER, latest.sender, latest.counter + 8, wire.Reset(link_token_of(chain)), source=MIDDLE)

    chain.every(0.1, DURATION, forge)
    chain.stream(DURATION)


def replay(chain: Chain) -> None:
    """Repeat the publisher's latest datagram, from its address."""
    chain.start_all()
    chain.every(0.05, DURATION, lambda _: chain.send(MIDDLE, chain.latest[PUBLISHER].datagram, PUBLISHER))
    chain.stream(DURATION)


def replay_of_absent_node(chain: Chain) -> dict[str, int]:
    """Replay the publisher's first datagrams, including its handshake, after it has left."""
    chain.start_all()
    chain.stream(4.0)
    recorded = [packet.datagram for packet in chain.capture if packet.source == PUBLISHER][:40]
    chain.kill(PUBLISHER)
    chain.run(ABSENCE)
    start = chain.now()
    chain.every(0.05, 0.05 * len(recorded), lambda i: chain.send(MIDDLE, recorded[i], PUBLISHER))
    chain.run(2.5)
    chain.stop()
    arrivals = [record for record in chain.records(MIDDLE, "neighbor_up") if record["t"] > start]
    return {"false_neighbors": sum(record["neighbor"] == PUBLISHER for record in arrivals)}


def unresolved_addresses(chain: Chain) -> None:
    """Query the middle node from unused addresses, so that its replies wait for ARP in the socket's send buffer."""
    chain.start_all()

    def query(i: int) -> None:
        chain.forge(MIDDLE, Peer(100 + i % 8, 1), 1 + i, wire.Alive(1), source=100 + i % 8)

    chain.every(0.005, 5.0, query)
    chain.every(2.5, 5.0, lambda i: i and chain.flush_arp_cache(MIDDLE))
    chain.stream(5.0)


def record_flood(chain: Chain) -> dict[str, int]:
    """Flood from a member, so that the subscriber records more deliveries than its disk budget of 1 MB holds."""
    chain.start_all("disk = 1")
    while len(chain.arrived) < 10_000 and chain.now() < 400.0:
        for _ in range(100):
            chain.clients[MIDDLE].publish({"kind": "alarm"})
        chain.run(0.01)
    chain.run(2.0)
    chain.stop()
    return {"events": len(chain.arrived), "bytes": sum(path.stat().st_size for path in chain.record_files(SUBSCRIBER))}


def run_trial(attack: str, keyed: bool) -> dict[str, Any]:
    """Run the function of this name on a new chain, and return the measurements."""
    command = [sys.executable, "-P", "-m", __name__, json.dumps([attack, keyed])]
    return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)


def main(attack: str, keyed: bool) -> None:
    start_session()
    with tempfile.TemporaryDirectory() as folder, closing(Chain(Path(folder), keyed)) as chain:
        result = globals()[attack](chain) or {}
        chain.stop()
        lost_links = (record for node in NODES for record in chain.records(node, "link_lost"))
        result |= {
            "published": len(chain.published),
            "delivered": len(chain.published.keys() & chain.arrived.keys()),
            "injected": chain.injected,
            "dropped": chain.dropped(),
            "links_lost": [record["reason"] for record in lost_links if record["t"] < chain.stopped],
            "harness_delay": chain.harness_delay,
            "timer_delay": max(chain.timer_delays),
        }
    print(json.dumps(result))


if __name__ == "__main__":
    main(*json.loads(sys.argv[1]))
