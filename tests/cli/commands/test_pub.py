"""`roamcast pub` at a real node: its options, and a sensor's pipe that outlasts bad lines and the node's absence."""

import subprocess
import sys

import pytest

from roamcast.node.client import Client
from tests.node.support.host.field_hosts import PATIENCE
from tests.node.support.host.loopback_node import node, nodes
from tests.support.command import ENVIRONMENT, here, start

__all__ = ["node", "nodes"]  # fixtures


@pytest.mark.extended
def test_bad_lines_are_reported_and_skipped(node, tmp_path):
    node.start()
    node.ready()
    lines = ["1.5}", "21.5", '{"value": NaN}', "", "22", f"note={'x' * 1500}", f"note={'x' * 2_000_000}", "value:=23"]
    with Client(node.socket) as reader:
        reader.subscribe("*")
        done = here("pub", "-l", "--control", node.socket, cwd=tmp_path, stdin="\n".join(lines) + "\n")
        assert [reader.receive(PATIENCE).attributes["value"] for _ in range(3)] == [21.5, 22, 23]
    assert done.returncode == 2
    reports = done.stderr.splitlines()
    assert [report.split(": ")[1] for report in reports] == ["line 1", "line 3", "line 6", "line 7"]
    assert reports[-1].endswith("(skipped, 4 in all)")


@pytest.mark.extended
def test_a_line_that_may_be_cut_off_is_reported_and_not_retained(node, tmp_path):
    node.start()
    node.ready()
    cases = {"1013.5\n1013.5\n1": 1013.5, "21.5": 21.5, '1\n{"value": 2}': 2, '3\n{"value": 4': 3, "5\n ": 5}
    for text, last in cases.items():
        with start("pub", "-l", "-r", "kind=a", "--control", node.socket, cwd=tmp_path, stdin=subprocess.PIPE) as pub:
            _, errors = pub.communicate(text, PATIENCE)
        with Client(node.socket) as reader:
            reader.subscribe("*")
            assert reader.receive(PATIENCE).attributes["value"] == last
        assert pub.returncode == (2 if last in (1013.5, 3) else 0)
        assert ("line 3: found '1' without a line end" in errors) == (last == 1013.5)


@pytest.mark.extended
def test_lines_wait_for_a_node_that_starts_late_or_restarts(node, tmp_path):
    with start("pub", "-l", "--no-sync", "--control", node.socket, cwd=tmp_path, stdin=subprocess.PIPE) as pub:
        print(1, file=pub.stdin, flush=True)
        assert "waiting for a node" in pub.stderr.readline()
        node.start()
        first = pub.stdout.readline().strip()
        node.end()
        padded = f"{2:<1000}\n"
        pub.stdin.write(padded * 200)  # more than an ordinary pipe holds
        pub.stdin.flush()
        assert "the node went away" in pub.stderr.readline()
        node.start()
        later, _ = pub.communicate(timeout=PATIENCE)
    assert pub.returncode == 0
    assert len(later.split()) == 200
    assert [record["event"] for record in node.kinds("published")] == [first, *later.split()]


@pytest.mark.extended
@pytest.mark.parametrize(("had_node", "words"), [(False, "before the node answered"), (True, "at line 2")])
def test_a_stop_while_the_node_is_away_reports_the_dropped_lines(node, tmp_path, had_node, words):
    if had_node:
        node.start()
        node.ready()
    with start("pub", "-l", "--control", node.socket, cwd=tmp_path, stdin=subprocess.PIPE) as pub:
        if had_node:
            print(1, file=pub.stdin, flush=True)
            pub.stdout.readline()
            node.end()
        print("2\n3", file=pub.stdin, flush=True)
        assert "waiting for" in pub.stderr.readline()
        pub.terminate()
        _, errors = pub.communicate(timeout=PATIENCE)
    assert pub.returncode != 0
    assert f"stopped {words}" in errors
    assert "lines that waited are dropped" in errors


@pytest.mark.extended
def test_without_reconnecting_the_pipe_ends_with_its_node(node, tmp_path):
    node.start()
    node.ready()
    with start("pub", "-l", "--no-reconnect", "--control", node.socket, cwd=tmp_path, stdin=subprocess.PIPE) as pub:
        print(1, file=pub.stdin, flush=True)
        pub.stdout.readline()
        node.end()
        _, errors = pub.communicate("2\n3\n", timeout=PATIENCE)
    assert pub.returncode == 2
    assert errors.endswith("the node went away\n")


@pytest.mark.extended
def test_lines_that_end_with_cr_are_published_although_the_output_is_full(node):
    node.start()
    node.ready()
    command = [sys.executable, "-P", "-m", "roamcast.cli", "pub", "-l", "--control", node.socket]
    with Client(node.socket) as reader, open("/dev/full", "w") as full:
        reader.subscribe("*")
        done = subprocess.run(command, env=ENVIRONMENT, input=b"1\r2\r3\r", stdout=full, stderr=subprocess.PIPE)
        assert [reader.receive(PATIENCE).attributes["value"] for _ in range(3)] == [1, 2, 3]
    assert done.stderr.count(b"cannot write the output") == 1


@pytest.mark.parametrize("options", ["--lifetime -1", "--max-hops 0", "--max-hops 1 -r"])
def test_an_option_that_no_line_can_have_is_refused_at_once(tmp_path, options):
    done = here("pub", "-l", "--no-reconnect", "--control", "none", *options.split(), cwd=tmp_path, stdin="1\n")
    assert done.returncode == 2
    assert options.split()[0][2:].replace("-", "_") in done.stderr


@pytest.mark.extended
def test_each_option_reaches_the_subscriber(node, tmp_path):
    expected = {
        "-m hello": {"payload": b"hello", "retain": None},
        "--retain-key door": {"retain": "door", "clear": False},
        "--retain-key door --clear": {"retain": "door", "clear": True},
        "--position 1,2 --radius 30": {"position": (1, 2), "radius": 30},
        "--area 0,1,20,30": {"area": (0, 1, 20, 30)},
    }
    node.start()
    node.ready()
    with Client(node.socket) as reader:
        reader.subscribe("*")
        for options, fields in expected.items():
            done = here("pub", "--no-sync", "--control", node.socket, *options.split(), "kind=a", cwd=tmp_path)
            event = reader.receive(PATIENCE)
            assert event.id == done.stdout.strip()
            assert {name: getattr(event, name) for name in fields} == fields
