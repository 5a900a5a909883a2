"""Nodes that share a process keep their own faults, failures, sockets and files."""

import os
import signal
import sys

import pytest

from roamcast.emulation import records
from roamcast.emulation.realtime import worker
from roamcast.emulation.realtime.client import Client
from roamcast.node.host.recording import journal_replay
from tests.support import runs
from tests.support.netns import NETNS_MARKS, clique, deliveries
from tests.support.real_time import safety

pytestmark = [*NETNS_MARKS, pytest.mark.expensive]


@pytest.fixture
def one_worker(monkeypatch):
    monkeypatch.setattr(worker, "partition", lambda hosts, cores: [list(hosts)])


def faults(*rows: tuple[float, int, str]) -> str:
    return "".join(f'[[faults]]\nat = {at}\nhost = {host}\naction = "{action}"\n' for at, host, action in rows)


def inject_action(monkeypatch, action) -> None:
    """Have a timer of host 2's first node call `action` after a second."""
    attach = Client.attach

    def with_timer(client, broker, env):
        if tuple(broker.local) == (2, 1):
            env.call_later(1.0, action)
        attach(client, broker, env)

    monkeypatch.setattr(Client, "attach", with_timer)


@pytest.mark.parametrize("hosts, cores, workers", [(0, 2, 0), (8, 2, 8), (9, 1, 2), (9, 16, 9), (501, 4, 4)])
def test_many_hosts_are_spread_evenly_over_the_cores(hosts, cores, workers):
    parts = worker.partition(range(hosts), cores)
    assert len(parts) == workers
    assert sorted(host for part in parts for host in part) == list(range(hosts))
    assert all(len(part) - hosts // workers in (0, 1) for part in parts)


GREET = """
import json, os, socket
with socket.socket(socket.AF_UNIX) as end:
    os.chdir(os.path.dirname(os.environ["ROAMCAST_CONTROL_SOCKET"]))
    end.connect(os.path.basename(os.environ["ROAMCAST_CONTROL_SOCKET"]))
    print(json.loads(end.makefile().readline())["node"])
"""


def test_a_fault_affects_only_its_node(tmp_path, one_worker):
    (tmp_path / "greet.py").write_text(GREET)
    more = faults(
        *((2, 2, "crash"), (2.0001, 2, "start")),
        *((2, 3, "stop"), (3, 3, "start")),
        *((2, 4, "freeze"), (3.5, 4, "thaw")),
        (1, 5, "start"),
    )
    scenario = clique(tmp_path, dict.fromkeys((0, 1), f"{sys.executable} {tmp_path}/greet.py"), more)
    out = runs.run(scenario, tmp_path / "run", run__journal=True)
    fidelity = runs.manifest(out)["fidelity"]
    assert fidelity["workers"] == 1
    assert fidelity["invalid_because"] == []
    assert fidelity["nodes"]["worst"] < 1
    assert sorted(r["node"] for r in runs.of_kind(out, "node_started")) == [0, 1, 2, 2, 3, 3, 4, 5]
    assert [r["node"] for r in runs.of_kind(out, "node_stopped")] == [3]
    assert [(out / "programs" / f"{host}.log").read_text() for host in (0, 1)] == ["0\n", "1\n"]
    written = [list(records.read(out / "nodes" / f"{host}.jsonl")) for host in range(6)]
    assert [host for host in range(6) if not any(2.2 < r["t"] < 3.5 for r in written[host])] == [4]
    for host in range(6):
        with safety():
            assert list(journal_replay.replay(out / "journals" / f"{host}.journal")) == written[host]
        assert deliveries(out, host, after=6)


def test_a_frozen_node_may_end_with_unread_datagrams(tmp_path, one_worker):
    more = faults((0.5, 1, "freeze"), (3, 1, "crash"), (0.5, 2, "freeze"), (3, 2, "stop"))
    out = runs.run(clique(tmp_path, {}, more, 4), tmp_path / "run", node__hello_interval=0.1)
    assert runs.manifest(out)["fidelity"]["invalid_because"] == []


def test_an_error_ends_only_its_node(tmp_path, one_worker, monkeypatch):
    inject_action(monkeypatch, lambda: 1 / 0)
    out = runs.run(clique(tmp_path, {}, duration=5), tmp_path / "run")
    [reason] = runs.manifest(out)["fidelity"]["invalid_because"]
    assert reason.startswith("host 2's node ended (exit code 1; see hosts.log)")
    assert "ZeroDivisionError" in (out / "hosts.log").read_text()
    assert [host for host in range(6) if not deliveries(out, host, after=3)] == [2]


def test_a_killed_worker_is_reported_for_each_node_and_replaced(tmp_path, one_worker, monkeypatch):
    inject_action(monkeypatch, lambda: os.kill(os.getpid(), signal.SIGKILL))
    out = runs.run(clique(tmp_path, {}, faults((0.5, 0, "crash"), (2, 0, "start")), 4), tmp_path / "run")
    reasons = runs.manifest(out)["fidelity"]["invalid_because"]
    assert [reason.split("'")[0] for reason in reasons if "killed" in reason] == [f"host {k}" for k in range(1, 6)]
    assert deliveries(out, 0, after=2)


@pytest.mark.needs("ip")
def test_a_node_follows_the_interface_of_its_own_namespace(tmp_path, one_worker):
    out = runs.run(clique(tmp_path, {1: "ip link set wlan0 down"}, duration=3), tmp_path / "run")
    assert (out / "hosts.log").read_text().count("wlan0 is down") == 1


def test_programs_that_are_slow_to_start_delay_nobody(tmp_path):
    busy = "nice; for k in 1 2 3 4 5 6 7 8; do timeout 1 sh -c 'while :; do :; done' & done; wait"
    out = runs.run(clique(tmp_path, dict.fromkeys(range(6), busy), duration=3), tmp_path / "run")
    fidelity = runs.manifest(out)["fidelity"]
    assert fidelity["invalid_because"] == []
    assert max(fidelity[part]["worst"] for part in ("supervisor", "nodes")) < 1
    assert int((out / "programs" / "0.log").read_text()) >= 0
