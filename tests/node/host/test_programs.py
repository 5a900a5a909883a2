"""Local programs at a real node on the loopback interface: concurrency, limits and durability."""

import json
import os
import resource
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from roamcast.node.client import Client, ClientError
from roamcast.node.core.base import capacity
from roamcast.node.host.control.server import MAX_CONNECTIONS
from tests.node.support.host.field_hosts import PATIENCE, environment, serves, until
from tests.node.support.host.loopback_node import node, nodes, roamcast
from tests.support.command import here, start

__all__ = ["node", "nodes"]  # fixtures


@pytest.mark.extended
@pytest.mark.parametrize("synced", [False, True])
def test_confirmed_publications_survive_a_kill(node, synced):
    node.start()
    node.ready()
    reported: list[str] = []

    def publish(number: int) -> None:
        with Client(node.socket, reconnect=False) as client:
            for count in range(10_000):
                try:
                    reported.append(client.publish({"kind": "walk", "from": number, "count": count}, synced=synced))
                except ClientError:
                    return

    with ThreadPoolExecutor(4) as programs:
        for number in range(4):
            programs.submit(publish, number)
        until(lambda: len(reported) > 300, "no publications")
        node.end(signal.SIGKILL)
    recorded = [record["event"] for record in node.kinds("published")]
    assert set(reported) <= set(recorded)
    assert len(recorded) == len(set(recorded)) <= len(reported) + 4


@pytest.mark.expensive
def test_delivery_records_survive_a_kill(node):
    node.start()
    node.ready()
    got = []
    with Client(node.socket) as reader, Client(node.socket) as writer:
        reader.subscribe("*")
        for count in range(200):
            writer.publish({"count": count})
            got.append(reader.receive(PATIENCE).id)
        node.end(signal.SIGKILL)
    assert [record["event"] for record in node.kinds("delivered")][:200] == got


@pytest.mark.expensive
def test_unrecorded_publications_are_reported(node):
    node.start(records=False)
    node.ready()
    with Client(node.socket) as client:
        client.publish({"kind": "a"})
    node.end()
    node.start("--records", "/dev/full", records=False)
    node.ready()
    with Client(node.socket) as client:
        client.publish({"kind": "a"})
        assert client.unrecorded == 1
    done = roamcast("pub", "--control", node.socket, "kind=a")
    assert done.returncode == 0
    assert "the node could not record it" in done.stderr


@pytest.mark.extended
def test_pub_need_not_wait_for_the_disk(node):
    node.start()
    node.ready()
    done = roamcast("pub", "--no-sync", "--control", node.socket, "kind=a")
    assert done.returncode == 0
    assert node.kinds("published")[0]["event"] == done.stdout.strip()


@pytest.mark.expensive
def test_pub_reads_lines_and_sub_exits_after_a_count_or_timeout(node):
    node.start()
    node.ready()
    env = environment() | {"ROAMCAST_CONTROL_SOCKET": str(node.socket)}  # no --control

    def command(*words, text=None):
        return subprocess.run(
            [sys.executable, "-P", "-m", "roamcast.cli", *words], env=env, input=text, capture_output=True, text=True
        )

    sub = subprocess.Popen(
        [sys.executable, "-P", "-m", "roamcast.cli", "sub", "-C", "3", 'kind = "line"'],
        env=env,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert sub.stderr.readline().startswith("subscribed")
    done = command("pub", "-l", "--json", "kind=line", text='n:=1 note="two words"\n\n{"n": 2, "ok": true}\nn=three\n')
    assert done.returncode == 0
    assert [json.loads(line)["recorded"] for line in done.stdout.splitlines()] == [True] * 3
    out, _ = sub.communicate(timeout=60)
    assert sub.returncode == 0
    assert [json.loads(line)["attributes"] for line in out.splitlines()] == [
        {"kind": "line", "n": 1, "note": "two words"},
        {"kind": "line", "n": 2, "ok": True},
        {"kind": "line", "n": "three"},
    ]
    assert [json.loads(line)["event"] for line in out.splitlines()] == [
        json.loads(line)["event"] for line in done.stdout.splitlines()
    ]
    assert command("sub", "-W", "0.2", 'kind = "never"').returncode == 1
    for text, reported in (
        ("n:=1\nn\n", "line 2: n: not an attribute"),
        ('{"n": [1], "n.0": 2}\n', 'line 1: attribute "n.0" appears twice'),
        ("kind=x\n", "line 1: kind: given twice"),
        ('{"n": 1, "n": 2}\n', "a name appears twice"),
        ("n='1\n", "line 1: n='1: no closing quotation"),
        ("{}\n", "no attributes"),
        ('{"n": NaN}\n', "a finite number"),
    ):
        done = command("pub", "-l", "kind=line", text=text)
        assert done.returncode == 2, done.stderr
        assert reported in done.stderr, done.stderr
        assert done.stderr.count("\n") == 1, done.stderr
    assert command("pub").returncode == 2
    assert command("sub", "--host", "3", "*").stderr.startswith("roamcast: --host goes with --run")
    node.end()
    env["ROAMCAST_CONTROL_SOCKET"] = f"{node.said}/x"  # no node can ever listen below a file
    assert "with --control or ROAMCAST_CONTROL_SOCKET" in command("pub", "a=b").stderr


# ---- slow readers


@pytest.mark.expensive
def test_lost_events_are_reported_in_order(node):
    node.start()
    node.ready()
    lost: list[tuple[int, int]] = []
    got: list[int] = []
    with (
        Client(node.socket, on_lost=lambda events: lost.append((len(got), events))) as slow,
        Client(node.socket) as quick,
    ):
        slow.subscribe("*")
        for count in range(400):
            quick.publish({"count": count}, bytes(10_000))
        end = time.monotonic() + PATIENCE
        while len(got) + slow.lost < 400 and time.monotonic() < end:
            if (event := slow.receive(0.1)) is not None:
                got.append(event.attributes["count"])
        assert slow.receive(0.1) is None
        before, missing = lost[0]
        assert got[:before] == list(range(before))
        assert slow.lost == sum(events for _, events in lost)
        assert len(got) + slow.lost == 400
        assert before == len(got) or got[before] == before + missing


# ---- many programs, and greedy ones


INTERRUPTED = """
import signal, sys, threading, time
from roamcast.node.client import Client

def send_signal():
    time.sleep(0.3)
    signal.pthread_kill(threading.get_ident(), signal.{name})  # does not interrupt the main thread's wait

signal.signal(signal.{name}, signal.default_int_handler)
with Client(sys.argv[1]) as client:
    try:
        threading.Thread(target=send_signal).start()
        {wait}
    except KeyboardInterrupt:
        print("heeded")
"""


@pytest.mark.extended
@pytest.mark.parametrize(
    ("name", "wait"),
    [("SIGTERM", "client.receive()"), ("SIGINT", "client.receive(1e6)"), ("SIGINT", "for _ in client: pass")],
)
@pytest.mark.expensive_after(1)
def test_a_signal_interrupts_receive(node, name, wait):
    node.start()
    node.ready()
    waiting = subprocess.run(
        [sys.executable, "-P", "-c", INTERRUPTED.format(name=name, wait=wait), node.socket],
        env=environment(),
        stdout=subprocess.PIPE,
        text=True,
        timeout=PATIENCE / 3,
    )
    assert (waiting.returncode, waiting.stdout) == (0, "heeded\n")


@pytest.mark.expensive
def test_programs_that_start_together_are_all_served(node):
    node.start()
    node.ready()
    asking = [
        subprocess.Popen(
            [sys.executable, "-P", "-m", "roamcast.cli", "pub", "--control", node.socket, "kind=a"],
            env=environment(),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )
        for _ in range(12)
    ]
    with ThreadPoolExecutor(60) as programs:

        def ask(number: int) -> str:
            with Client(node.socket, timeout=PATIENCE) as client:
                return client.publish({"from": number})

        names = set(programs.map(ask, range(60)))
    assert len(names) == 60
    for program in asking:
        _, said = program.communicate(timeout=PATIENCE)
        assert program.returncode == 0, said


@pytest.fixture
def many_files():
    """Raise the limit on open files above the usual 1024, as far as the hard limit allows."""
    wanted = 6000
    (soft, hard) = resource.getrlimit(resource.RLIMIT_NOFILE)
    if resource.RLIM_INFINITY != hard < wanted:
        pytest.skip(f"needs {wanted} open files in one process, and the limit here is {hard}")
    if resource.RLIM_INFINITY != soft < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


@pytest.mark.expensive
def test_a_client_waits_for_a_busy_node(node, many_files):
    """The node is suspended, and more clients connect than its listen backlog holds."""
    node.start()
    node.ready()
    node.process.send_signal(signal.SIGSTOP)
    connections = []
    try:
        while len(connections) < 5000:
            one = socket.socket(socket.AF_UNIX)
            one.setblocking(False)
            connections.append(one)
            one.connect(str(node.socket))
    except BlockingIOError:
        pass
    else:
        pytest.skip("this kernel's queue has no end")
    for one in connections:  # they stay in the listen backlog
        one.close()
    threading.Timer(0.5, node.process.send_signal, [signal.SIGCONT]).start()
    with Client(node.socket, timeout=PATIENCE) as client:
        assert client.publish({"kind": "a"}).startswith("1.")


@pytest.mark.expensive
def test_the_connection_limit(node):
    node.start()
    node.ready()
    idle = [Client(node.socket) for _ in range(MAX_CONNECTIONS)]
    done = roamcast("pub", "--control", node.socket, "kind=a")
    assert done.returncode == 2
    assert f"allows {MAX_CONNECTIONS} connections, and all" in done.stderr
    assert done.stderr.count("\n") == 1
    for client in idle:
        client.close()
    until(lambda: serves(node.socket), "there is no room again")
    node.end()
    assert [record["name"] for record in node.kinds("limit_reached")] == ["control_connections"]


@pytest.mark.expensive
def test_filters_are_bounded_and_withdrawn_in_batches(node):
    node.start()
    node.ready()
    programs = [Client(node.socket, timeout=PATIENCE) for _ in range(5)]
    for number, client in enumerate(programs):
        most = min(capacity.FILTERS_PER_CLIENT, capacity.CLIENT_FILTERS.entries - number * capacity.FILTERS_PER_CLIENT)
        for count in range(most):
            client.subscribe(f"a{number} > {count} and b = {count}")
        with pytest.raises(ClientError, match="at most"):
            client.subscribe("one.more exists")
    with Client(node.socket, timeout=PATIENCE) as other:
        node.process.send_signal(signal.SIGSTOP)  # queues the requests during the withdrawal, regardless of timing
        for client in programs:
            client.close()
        with socket.socket(socket.AF_UNIX) as eager:
            eager.connect(str(node.socket))
            eager.sendall(b'{"do":"publish","attributes":{"kind":"a"}}\n' * 50)
            node.process.send_signal(signal.SIGCONT)
            with eager.makefile("rb") as answers:
                assert all(answers.readline() for _ in range(51))  # with the greeting
        while node.records.read_bytes().count(b'"unsubscribed"') < capacity.CLIENT_FILTERS.entries:
            other.publish({"kind": "a"})
        other.subscribe("one.more exists")
    node.end()
    kinds = [record["kind"] for record in node.kinds("published", "unsubscribed")]
    first, last = kinds.index("unsubscribed"), len(kinds) - kinds[::-1].index("unsubscribed")
    assert kinds[first:last].count("published") > 3  # other programs were served between the slices
    limits = {record["limit"] for record in node.kinds("limit_reached")}
    assert limits == {capacity.FILTERS_PER_CLIENT, capacity.CLIENT_FILTERS.entries}


@pytest.mark.expensive
def test_only_one_node_takes_over_a_stale_socket(nodes, tmp_path):
    for turn in range(3):
        where = tmp_path / f"{turn}.sock"
        with socket.socket(socket.AF_UNIX) as dead:
            dead.bind(str(where))
        two = [nodes(f"{turn}-{k}", k) for k in range(2)]
        for one in two:
            one.socket = where
            one.start()
        until(lambda: any(one.process.poll() is not None for one in two), "both believe that the socket is theirs")
        (lost,), (kept,) = ([one for one in two if (one.process.poll() is None) == alive] for alive in (False, True))
        assert lost.process.returncode == 2
        assert "a node already listens here" in lost.said.read_text()

        def answering() -> int | None:
            try:
                with Client(where) as client:
                    return client.node
            except ClientError:
                return None

        assert until(lambda: answering() is not None, "nobody answers")
        assert str(answering()) == kept.bare[6]
        assert kept.end() == 0
        assert not where.exists()


@pytest.mark.parametrize("option", ["--records", "--journal", "--state"])
@pytest.mark.expensive
def test_a_second_node_on_the_same_files_is_refused(nodes, tmp_path, option):
    one, other = nodes("1", 1), nodes("2", 2)
    shared = str(tmp_path / "shared")
    one.start(option, shared, records=option != "--records")
    one.ready()
    try:
        done = subprocess.run(
            other.command(option, shared), env=environment(), capture_output=True, text=True, timeout=PATIENCE
        )
        assert done.returncode == 2
        assert done.stderr.count("\n") == 1
        assert (
            f"{shared}: another running node uses this file; stop it or choose another path for {option}" in done.stderr
        )
    finally:
        one.end(signal.SIGKILL)
    one.start(option, shared, records=option != "--records")  # a lock ends with its process
    one.ready()
    assert one.end() == 0
    assert not list(tmp_path.glob("*.lock"))


@pytest.mark.expensive
def test_settle_without_neighbors(node):
    node.start()
    node.ready()
    with Client(node.socket) as client:
        client.subscribe("*")
        assert client.settle(0.0) is True
        assert client.unsubscribe("*") is True
        assert client.unsubscribe("*") is False


@pytest.mark.expensive
def test_a_log_on_a_full_disk_does_not_stop_the_node(node):
    with open("/dev/full", "wb") as full:
        node.process = subprocess.Popen(
            [*node.command(), "--control", str(node.socket)], env=environment(), stderr=full
        )
    node.ready()
    with Client(node.socket) as client:
        client.publish({"kind": "a"})
    assert node.end() == 0


@pytest.mark.expensive
def test_sub_warns_of_an_unsatisfiable_filter(node):
    node.start()
    node.ready()
    program = subprocess.Popen(
        [
            sys.executable,
            "-P",
            "-m",
            "roamcast.cli",
            "sub",
            "--control",
            node.socket,
            "a = 1 and a = 2",
            'a in ["b,c"]',
        ],
        env=environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert [program.stderr.readline() for _ in range(3)] == [
        "subscribed: a = 1 and a = 2\n",
        "warning: no event can ever match a = 1 and a = 2: a = 1 and a = 2, which exclude each other\n",
        'subscribed: a = "b,c"\n',
    ]
    program.terminate()
    program.communicate(timeout=PATIENCE)
    assert node.end() == 0


@pytest.mark.extended
def test_a_node_without_a_disk_setting_deletes_data_beyond_the_default_budget(node, tmp_path):
    old = tmp_path / "1.journal.1"
    old.touch()
    os.truncate(old, 1001 * 10**6)  # sparse
    node.start("--journal", str(tmp_path / "1.journal"))
    node.ready()
    assert not old.exists()
    assert node.end() == 0


@pytest.mark.extended
def test_programs_set_a_hop_limit(node, tmp_path):
    def pub(*options):
        return here("pub", "--control", node.socket, *options, cwd=tmp_path)

    node.start()
    node.ready()
    with Client(node.socket) as client:
        client.subscribe("*")
        for options, cause in [(["0"], "a whole number from 1 to 255"), (["1", "--retain"], "a retained value")]:
            refused = pub("n:=0", "--max-hops", *options)
            assert (refused.returncode, cause in refused.stderr) == (2, True)
        with pytest.raises(ClientError, match="at most 4096"):
            client.publish({"n": 0}, bytes(4096), max_hops=1)
        assert pub("--max-hops", "2", "n:=1").returncode == 0
        client.publish({"n": 2}, max_hops=1)
        events = [client.receive(PATIENCE) for _ in range(2)]
        assert [(event.attributes, event.max_hops) for event in events] == [({"n": 1}, 2), ({"n": 2}, 1)]
    assert node.end() == 0


@pytest.mark.expensive
def test_programs_set_the_position_and_use_areas(node, tmp_path):
    def pub(*options):
        return here("pub", "--control", node.socket, *options, cwd=tmp_path)

    node.start()
    node.ready()
    assert "no position yet" in pub("--radius", "5", "n:=0").stderr
    inverted = pub("--area", "9,0,1,5", "n:=0")
    assert inverted.returncode == 2
    assert "--area: found 9,0,1,5, which is inverted" in inverted.stderr
    options = "--control", node.socket, "--area", "-10,-10,0,0", "-C", "1", "-W", "60"
    with Client(node.socket) as client, start("sub", *options, "*", cwd=tmp_path) as sub:
        assert sub.stderr.readline().startswith("subscribed")
        with pytest.raises(ClientError, match="inverted"):
            client.subscribe("*", area=(9, 0, 1, 5))
        client.subscribe("*", area=(0, 0, 10, 10))
        client.publish({"n": 1})  # without a position
        client.set_position(5, 5)
        client.publish({"n": 2}, area=(6, 6, 9, 9))
        client.publish({"n": 3}, area=(4, 4, 9, 9))
        assert pub("--position", "-5,-5", "--radius", "20", "n:=4").returncode == 0
        assert client.unsubscribe("*", area=(0, 0, 10, 10))
        [event] = iter(lambda: client.receive(0), None)
        assert (event.attributes, event.position, event.area) == ({"n": 3}, (5, 5), (4, 4, 9, 9))
        line = json.loads(sub.stdout.readline())
        assert (line["attributes"], line["position"], line["radius"]) == ({"n": 4}, [-5, -5], 20)


@pytest.mark.extended
def test_an_ended_subscription_brings_its_backlog_unless_that_is_discarded(node, tmp_path):
    journal = tmp_path / "journal"
    node.start("--journal", str(journal))
    node.ready()
    with Client(node.socket, catch_up=tmp_path / "sub.db") as client:
        for n in (1, 2, 3):
            client.subscribe(f"n = {n}")
    with Client(node.socket) as publisher:
        kept, _ = (publisher.publish({"n": n}) for n in (1, 2))
        with Client(node.socket, catch_up=tmp_path / "sub.db") as client:
            client.unsubscribe("n = 1")
            client.unsubscribe("n = 2", discard=True)
        last = publisher.publish({"n": 3})
    with Client(node.socket, catch_up=tmp_path / "sub.db") as client:
        assert [client.receive(PATIENCE).id for _ in range(2)] == [kept, last]
    node.end()
    assert "all the same" in roamcast("journal", journal, "--check", node.records).stdout
