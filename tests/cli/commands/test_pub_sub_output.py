"""`pub` and `sub` on a real node, when their output is read too slowly or cannot be written."""

import json
import signal
import subprocess
import sys
import threading

import pytest

from roamcast.node.client import Client
from tests.node.support.host.field_hosts import PATIENCE, environment, until
from tests.node.support.host.loopback_node import node, nodes, roamcast

__all__ = ["node", "nodes"]  # fixtures


@pytest.mark.expensive
def test_a_slow_reader_learns_how_many_events_it_missed(node):
    journal = node.records.with_suffix(".journal")
    node.start("--journal", str(journal))
    node.ready()
    sub = subprocess.Popen(
        [sys.executable, "-P", "-m", "roamcast.cli", "sub", "--control", node.socket, 'kind = "much"'],
        env=environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert sub.stderr.readline().startswith("subscribed")
    sub.send_signal(signal.SIGSTOP)
    with Client(node.socket) as client:
        for count in range(3000):
            client.publish({"kind": "much", "count": count}, bytes(600))
    got: list[int] = []
    reader = threading.Thread(target=lambda: got.extend(json.loads(line)["attributes"]["count"] for line in sub.stdout))
    reader.start()
    sub.send_signal(signal.SIGCONT)
    said = sub.stderr.readline()  # though nothing more is published
    until(lambda: len(got) + int(said.split()[0].replace(",", "")) == 3000, f"some are missing: {len(got)}, {said}")
    assert got == list(range(len(got)))
    assert "lost here: read too slowly" in said
    sub.send_signal(signal.SIGINT)
    assert sub.wait(PATIENCE) == 0
    assert "events lost in all" in sub.stderr.read()
    reader.join()
    node.end()
    assert len(node.kinds("delivered")) == len(got)
    assert len(node.kinds("undelivered")) == 3000 - len(got)
    assert all(one["published"] > 0 for one in node.kinds("undelivered"))
    done = roamcast("journal", journal, "--check", node.records)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "all the same" in done.stdout, done.stdout + done.stderr


@pytest.mark.extended
@pytest.mark.parametrize("command", [["pub", "kind=a"], ["sub", "*"]], ids=" ".join)
def test_a_full_disk_is_a_one_line_error(node, command):
    node.start()
    node.ready()
    with open("/dev/full", "w") as full:
        program = subprocess.Popen(
            [sys.executable, "-P", "-m", "roamcast.cli", command[0], "--control", node.socket, command[1]],
            env=environment(),
            stdout=full,
            stderr=subprocess.PIPE,
            text=True,
        )
        if command[0] == "sub":
            assert program.stderr.readline() == "subscribed: *\n"
            with Client(node.socket) as client:
                client.publish({"kind": "a"})
        _, said = program.communicate(timeout=PATIENCE)
    assert program.returncode == 1
    assert said == "roamcast: cannot write the output: No space left on device; free some space, or send it elsewhere\n"
