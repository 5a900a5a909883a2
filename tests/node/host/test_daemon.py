"""Real daemons: processes with UDP sockets, on hosts that are network namespaces behind one bridge.

The namespaces need root; without it only the parts that need no network are tested. Nothing leaves
the namespaces, and they are taken down at the end.
"""

import json
import random
import re
import select
import signal
import socket
import subprocess
import sys
import textwrap
import time
from pathlib import Path

import pytest

from roamcast.node.client import Client, ClientError
from roamcast.node.host.control import protocol
from tests.node.support.host.field_hosts import (
    PATIENCE,
    QUICK,
    Host,
    as_root,
    environment,
    hosts,
    inside,
    joined,
    received,
    three,
    until,
)
from tests.support.command import here
from tests.support.real_time import safety

__all__ = ["hosts", "three"]  # fixtures


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_three_hosts_publish_subscribe_and_restart(three):
    for host in three:
        host.start()
    for host in three:
        host.ready()
    joined(three)
    a, b, c = three
    with Client(a.socket) as one, Client(b.socket) as two, Client(c.socket) as other:
        assert two.subscribe('value>30 and kind = "temp"') == other.subscribe('kind = "temp" and value > 30')
        sent = {"kind": "temp", "value": 31.5, "open": True, "count": 7, "raw": b"\xff\x00"}
        name, event = received(one, two, sent)
        assert event.attributes == sent
        assert event.payload == b"\x00payload"
        assert event.hops >= 1
        assert event.id.startswith(f"1.{one.epoch}.")
        assert received(one, other, sent)[1].attributes == sent
        one.publish({"kind": "temp", "value": 29})
        with safety():
            assert all(event.attributes["value"] > 30 for event in iter(lambda: two.receive(0.5), None))
        other.publish(sent)
        until(lambda: two.receive(0), "an event by looks without a wait")
        assert two.receive(0) is None
        before = two.epoch
        b.end()
    [left] = b.kinds("unsubscribed")
    [stopped] = b.kinds("node_stopped")
    assert left["t"] == stopped["t"], "or the analysis counts it as deliberate"
    assert b.process.returncode == 0
    assert not b.socket.exists()
    assert [record["epoch"] for record in b.kinds("node_stopped")] == [before]
    b.start()
    b.ready()
    with Client(a.socket) as one, Client(b.socket) as two:
        with safety():
            assert two.epoch != before
        one.subscribe('kind = "again"')
        assert received(two, one, {"kind": "again"})[1].id.startswith(f"2.{two.epoch}.")
    assert {1, 3} <= {record["neighbor"] for record in b.kinds("neighbor_up")}


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_pub_advertises_and_its_only_event_arrives(three, tmp_path):
    (tmp_path / "quick.toml").write_text(QUICK + "advertisements = 'on'\n")
    a, b, _ = three
    for host in (a, b):
        host.start()
        host.ready()
    joined([a, b])

    def pub(*words):
        return here("pub", "--control", a.socket, *words, "x:=1", cwd=tmp_path)

    with Client(b.socket) as client:
        client.subscribe("x > 0")
        for words, why in (((), "found no advertisement"), (("--advertise", "x < 0"), "advertised (x < 0)")):
            refused = pub(*words)
            assert refused.returncode == 2
            assert why in refused.stderr
            assert refused.stderr.count("\n") == 1
        published = pub("--advertise", "x = 1")
        assert (published.returncode, published.stderr) == (0, "")
        assert client.receive(PATIENCE).id == published.stdout.strip()
        assert client.advertise("*")
        assert client.unadvertise("*")
        assert not client.unadvertise("*")


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_the_commands_pub_and_sub(three):
    a, b, _ = three
    for host in (a, b):
        host.start()
        host.ready()
    joined([a, b])
    roamcast = [sys.executable, "-P", "-m", "roamcast.cli"]
    sub = subprocess.Popen(
        [*roamcast, "sub", "--no-reconnect", "--control", b.socket, 'kind = "temp"'],
        env=environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert sub.stderr.readline() == 'subscribed: kind = "temp"\n'

    def arrives() -> bool:  # the subscription takes a moment to propagate
        published = subprocess.run(
            [*roamcast, "pub", "--control", a.socket, "kind=temp", "value:=31"],
            env=environment(),
            capture_output=True,
            text=True,
        )
        assert published.returncode == 0, published.stderr
        assert published.stdout.startswith("1."), published.stderr
        return bool(select.select([sub.stdout], [], [], 0.2)[0])

    until(arrives, "nothing was received")
    line = json.loads(sub.stdout.readline())
    assert line["attributes"] == {"kind": "temp", "value": 31}
    assert line["hops"] == 1
    b.end()
    _, said = sub.communicate(timeout=PATIENCE)
    assert sub.returncode == 2
    assert "the node went away" in said


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_an_interface_that_goes_down_and_comes_back(three):
    a, b, _ = three
    for host in (a, b):
        host.start()
        host.ready()
    joined([a, b])
    link = [*inside(b.namespace), "ip", "link", "set", "radio"]
    subprocess.run([*link, "down"], check=True)
    until(lambda: a.kinds("neighbor_down"), "the loss is not seen")
    subprocess.run([*link, "up"], check=True)
    with Client(a.socket) as one, Client(b.socket) as two:
        one.subscribe('kind = "back"')
        assert received(two, one, {"kind": "back"})[1].hops == 1
    assert "radio is down; the node continues and waits for it" in b.end()
    assert re.findall(r"neighbor 2 is (up|down)", a.end())[:3] == ["up", "down", "up"]


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_garbage_on_both_sockets_changes_nothing(three):
    a, b, c = three
    for host in (a, b):
        host.start()
        host.ready()
    joined([a, b])
    babble = textwrap.dedent("""
        import random, socket, time
        dice = random.Random(7)
        s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        for i in range(2000):
            head = b"Rc\\x01" if i % 2 else b""
            s.sendto(head + dice.randbytes(dice.randrange(1400)), ("10.77.0.255", 4710))
            if i % 20 == 0:
                time.sleep(0.02)  # or a busy machine's kernel throws most of them away
    """)
    subprocess.run([*inside(c.namespace), sys.executable, "-c", babble], check=True)
    dice = random.Random(11)
    for rubbish in [
        dice.randbytes(5000),
        b"\n\n{}\n[]\n",
        b'{"do":"subscribe","filter":7}\n',
        b'{"do":"publish"}\n',
        b'{"do":"publish","attributes":{"a":{"bytes":"!"}}}\n',
        b'{"do":' + b"[" * 100_000 + b"\n",
        b'{"do":"publish","attributes":{"n":NaN}}\n',
        b"x" * (2 * protocol.MAX_LINE_BYTES),
    ]:
        with socket.socket(socket.AF_UNIX) as program:
            program.settimeout(PATIENCE)
            program.connect(str(a.socket))
            answers = program.makefile("rb")
            assert json.loads(answers.readline())["node"] == 1
            try:
                program.sendall(rubbish)
                if rubbish.endswith(b"\n"):
                    answer = json.loads(answers.readline())
                    with safety():
                        assert answer["ok"] is False
                        assert answer["error"]
            except ConnectionError:
                assert len(rubbish) > protocol.MAX_LINE_BYTES  # disconnected while still sending
    with Client(a.socket) as one, Client(b.socket) as two:
        two.subscribe('kind = "temp"')
        assert received(one, two, {"kind": "temp"})[1].attributes == {"kind": "temp"}
        with pytest.raises(ClientError, match="finite"):
            one.publish({"n": float("inf")})
        with pytest.raises(ClientError, match="column 6"):
            one.subscribe("kind ==== 3")
    a.end()
    with safety():
        assert not {record["neighbor"] for record in a.kinds("neighbor_up")} - {2}
    assert sum(drop["datagrams"] for record in a.kinds("traffic") for drop in record["dropped"]) >= 1000


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_the_journal_of_a_real_node_replays(three):
    a, b, _ = three
    a.start("--journal", str(a.folder / "1.journal"))
    b.start()
    for host in (a, b):
        host.ready()
    joined([a, b])
    with Client(a.socket) as one, Client(b.socket) as two:
        one.subscribe('kind = "temp"')
        received(two, one, {"kind": "temp", "raw": b"\x00"})
    a.end()
    keys = "--keys", a.folder / "quick.toml"
    replayed = subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", "journal", a.folder / "1.journal", "--check", a.records, *keys],
        env=environment(),
        capture_output=True,
        text=True,
    )
    with safety():
        assert "all the same" in replayed.stdout, replayed.stdout + replayed.stderr
    assert [{"key": "recovery", "value": "none"} in one["shared"] for one in a.kinds("settings")] == [True]


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_a_slow_reader_loses_events_and_gets_their_count(three):
    a = three[0]
    a.start()
    a.ready()
    with Client(a.socket) as slow, Client(a.socket) as quick:
        slow.subscribe('kind = "much"')
        count = 400
        for _ in range(count):
            quick.publish({"kind": "much"}, bytes(10_000))
        got = 0
        end = time.monotonic() + PATIENCE
        while got + slow.lost < count and time.monotonic() < end:
            got += slow.receive(0.1) is not None
        assert slow.receive(0.1) is None
        assert slow.lost > 0
        assert got + slow.lost == count
    a.end()
    assert any(record["name"] == "client_queue_bytes" for record in a.kinds("limit_reached"))


@pytest.mark.needs("ip")
@as_root
@pytest.mark.expensive
def test_startup_errors(three, tmp_path):
    a, b, _ = three
    a.start()
    a.ready()
    b.namespace = a.namespace
    assert "UDP port 4710 is in use on radio" in b.fails()
    assert "a node already listens here" in b.fails("--port", "4711", "--control", str(a.socket))
    assert "there is no interface wlan9" in subprocess_fails(b, "wlan9")
    (tmp_path / "file").touch()
    assert "is not a socket" in b.fails("--port", "4711", "--control", str(tmp_path / "file"))
    assert "cannot be locked" in b.fails("--port", "4711", "--state", str(tmp_path / "file/state"))
    assert "did you mean hello_losses" in b.fails("--config", config(tmp_path, "hello_loses = 3"))
    assert "node.ack_delay: found 11; expected a number from 0 to 10" in b.fails(
        "--config", config(tmp_path, "ack_delay = 11")
    )
    assert "node.hello_up: found 9; expected at most node.hello_window = 8" in b.fails(
        "--config", config(tmp_path, "hello_up = 9")
    )
    a.end(signal.SIGKILL)
    assert a.socket.exists()
    a.start()  # the dead socket is replaced
    a.ready()
    a.process.send_signal(signal.SIGINT)
    assert a.process.wait(PATIENCE) == 0


def subprocess_fails(host: Host, interface: str) -> str:
    command = host.command()
    command[command.index("radio")] = interface
    done = subprocess.run(command, env=environment(), capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 2
    return done.stderr


def config(folder: Path, line: str) -> str:
    (folder / "bad.toml").write_text(f"[node]\n{line}\n")
    return str(folder / "bad.toml")


@pytest.mark.parametrize(
    "keys, warned",
    [
        ('strategy = "leased"', True),
        ('strategy = "wrapped"', True),
        ('strategy = "leased"\ndiameter = 3', False),
        ("", False),
    ],
)
def test_a_node_with_leases_and_no_diameter_warns_before_it_starts(tmp_path, keys, warned):
    """The start then fails, because the state directory is a file."""
    file = tmp_path / "node.toml"
    file.write_text(f"[node]\n{keys}\n")
    done = here("node", "--config", str(file), "--id", "1", "--interface", "lo", "--state", str(file), cwd=tmp_path)
    assert done.returncode == 2
    assert ("node.diameter: not set, so the lease was checked for one hop only" in done.stderr) == warned, done.stderr
