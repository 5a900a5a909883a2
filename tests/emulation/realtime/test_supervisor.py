"""The supervisor's schedule and verdict, in a run of 4 s whose processes answer from a table."""

import json
import os
import selectors
from contextlib import ExitStack
from dataclasses import replace
from types import SimpleNamespace

import pytest

from roamcast.emulation.realtime import fidelity, supervisor
from roamcast.emulation.realtime.processes import Failed, Hosts
from tests.emulation.realtime.scripted import FIRST_PID, Children
from tests.extensions.deployment.fleet.laptop_time import UNIX_OFFSET
from tests.support.plans import chain_plan

MEDIUM = FIRST_PID
SETTINGS = {"run.world": "netns", "run.duration": 4, "run.window": [0, 4], "netns.self_check": False}
REPORT = {
    "ended": 4.0,
    "receptions": 10_000,
    "socket_drops": 1,
    "device_drops": 2,
    "tap_refused": 3,
    "socket_drops_of": [0, 0, 0],
    "disturbances": [],
    "priority": "normal",
    "processor": 1.0,
    "total_processor": 2.0,
}


class Bench:
    """`events` has functions by the second of the run after which they are called."""

    def __init__(self, path, monkeypatch, stack, overrides):
        self.children = children = Children(monkeypatch, stack)
        self.plan = chain_plan(path, SETTINGS | overrides)
        self.plan.backend = replace(self.plan.backend, counts_datagrams=True)
        stack.enter_context(self.plan.poll)
        self.report = dict(REPORT)
        self.events = {}
        bench = self

        class Selector(selectors.DefaultSelector):
            def select(self, timeout):
                if not (ready := super().select(0)):
                    children.time.sleep(timeout + 1e-9)
                    for second in [second for second in bench.events if second <= bench.now()]:
                        bench.events.pop(second)()
                return ready

        class EmptyHosts(Hosts):
            def make(self):
                for host in self.all:
                    host.tap, host.namespace = os.open(os.devnull, os.O_RDONLY), 100 + host.number
                return {}

            def end(self, grace):
                bench.to_medium = children.messages(MEDIUM)
                children.ends[MEDIUM].send({"report": bench.report})

            def cpu_seconds(self):
                return 5.0

        replacements = {
            "Hosts": EmptyHosts,
            "selectors": SimpleNamespace(DefaultSelector=Selector, EVENT_READ=selectors.EVENT_READ),
            "signal": SimpleNamespace(SIGCHLD=0, signal=lambda *_: None, set_wakeup_fd=lambda *_, **__: None),
            "time": children.time,
            "fork": children.fork,
            "reap": children.reap,
            "wait_for": list,
        }
        for name, replacement in replacements.items():
            monkeypatch.setattr(supervisor, name, replacement)
        monkeypatch.setattr(supervisor.kernel, "raise_priority", list)
        self.caller, self._to_caller = children.pair()

    def now(self):
        return self.children.time.now - 5000.056 - self.plan.devices.start_delay

    def count(self, counter, *counts):
        for stats, count in zip(self.plan.nodes, counts):
            stats.counters[counter] = count

    def run(self):
        """Return the messages to the caller."""
        self.count(fidelity.LAST_HEARTBEAT, *[4 * 10**9] * 3)
        supervisor.Supervisor(self.plan, self._to_caller).run()
        return list(iter(lambda: self.caller.receive(0), {}))

    def records(self):
        return [(one["host"], one["record"], *one["fields"].values()) for one in self.to_medium if "record" in one]


@pytest.fixture
def bench(tmp_path, monkeypatch):
    with ExitStack() as stack:
        yield lambda overrides=None: Bench(tmp_path, monkeypatch, stack, overrides or {})


def test_all_learn_the_same_start_and_the_caller_sees_each_second_with_its_faults(bench):
    changes = [(0.5, "crash"), (1.5, "start")]
    bench = bench({"faults": [{"at": at, "action": action, "host": 1} for at, action in changes]})
    bench.plan.devices.start_delay = 2.0
    bench.count(fidelity.PUBLISHED, 1, 2, 4)
    bench.count(fidelity.DELIVERED, 10, 20, 40)
    bench.count(fidelity.NEIGHBORS, 1, 2, 1)
    _, announcement, *ticks, end = bench.run()
    start = {"began": pytest.approx(5002.056), "epoch": pytest.approx(UNIX_OFFSET + 5002.056, abs=1e-3)}
    assert (announcement, bench.to_medium[0]) == (start | {"up": 2.056}, start)
    assert bench.children.messages(MEDIUM + 1)[0] == {"began": start["began"]}
    assert [(round(tick["now"], 3), tick["published"], tick["delivered"]) for tick in ticks] == [
        (second, 7, 70) for second in (1, 2, 3)
    ]
    counts = {"neighbors": 2, "published": 2, "delivered": 20, "unsent": 0}
    assert [tick["hosts"][1] for tick in ticks[:2]] == [
        counts | {"epoch": 1, "state": "down"},
        counts | {"epoch": 2, "state": "up"},
    ]
    assert bench.records() == [(1, "host_down", "crash"), (1, "host_up", 2)]
    assert (end["ended"], end["workload"], end["fidelity"]["valid"]) == (4, {"published": 7, "delivered": 70}, True)


def test_the_manifest_has_each_measurement_under_its_name(bench):
    bench = bench()
    bench.report |= {"capture_drops": 6, "notes": ["from the medium"]}
    bench.count(fidelity.SETUP_CPU, 10**9)
    bench.count(fidelity.UNSENT, 1, 0, 8)
    bench.count(fidelity.REFUSED, 1, 0, 4)
    bench.plan.nodes[2].late(0.002, 1.0)
    measured = bench.run()[-1]["fidelity"]
    counts = {"socket_drops": 1, "tap_drops": 2, "tap_refused": 3, "unsent": 9, "latest_node": 2, "workers": 3}
    loads = {"medium_processors": 0.25, "setting_up_processor_seconds": 1.0, "host_processors": 0.5}
    assert measured.items() >= (counts | loads | {"valid": True}).items()
    assert (measured["nodes"]["worst"], measured["medium"]["worst"]) == (0.002, None)
    assert [note.partition(" (")[0] for note in measured["notes"]] == [
        "from the medium",
        "kernels refused 5 datagrams from the nodes of hosts 0, 2",
        "the captures lack 6 frames that were not read in time",
    ]


def test_each_kind_of_disturbance_makes_the_run_invalid(bench):
    bench = bench()
    bench.report["disturbances"] = ["a port went down"]
    bench.count(fidelity.RECORDS_LOST, 0, 1, 1)
    bench.plan.medium.late(1.5, 2.0)
    bench.events[2] = lambda: bench.children.statuses.append((MEDIUM + 3, 9))
    measured = bench.run()[-1]["fidelity"]
    beginnings = ["the medium stalled", "the 99th", "2 records were lost", "host 2's node was killed", "a port went"]
    assert [reason[: len(text)] for reason, text in zip(measured["invalid_because"], beginnings)] == beginnings
    assert not measured["valid"]


def test_datagrams_are_lost_inside_a_host_only_if_neither_its_socket_nor_a_freeze_explains_them(bench):
    bench = bench({"faults": [{"at": 1, "action": "freeze", "host": 1}]})
    bench.count(fidelity.INTERFACE_RECEIVED, 100, 100, 100)
    bench.report["socket_drops_of"] = [100, 0, 0]
    [reason] = bench.run()[-1]["fidelity"]["invalid_because"]
    assert reason.startswith("100 of 100 datagrams that reached host 2's interface")


def test_an_empty_battery_takes_its_host_down_and_ctrl_c_ends_the_medium(bench):
    bench = bench()
    bench.events[1] = lambda: bench.children.ends[MEDIUM].send({"battery_empty": 2})
    bench.events[2] = lambda: bench.caller.send({"stop": True})
    assert "ended" in bench.run()[-1]
    assert (bench.records(), bench.to_medium[-1]) == ([(2, "host_down", "crash")], {"end": True})
    assert bench.now() == pytest.approx(2)


def test_a_medium_that_fails_ends_the_run_with_its_reason(bench):
    bench = bench()
    bench.events[2] = lambda: bench.children.ends[MEDIUM].send({"failed": "Mininet-WiFi has ended"})
    with pytest.raises(Failed, match="ended at 2.0 s: Mininet-WiFi has ended"):
        bench.run()


def test_a_fault_of_the_root_hits_the_leader_that_most_running_nodes_report(bench):
    faults = [{"at": at, "action": "crash", "root": True, "duration": 0.75} for at in (1.5, 2.5)]
    bench = bench({"faults": faults})
    bench.count(fidelity.LEADER, 1, 3, 3)  # The counter holds the leader's id plus 1.
    bench.events[2] = lambda: bench.count(fidelity.LEADER, 2, 2, 0)
    bench.run()
    assert bench.records() == [
        (2, "host_down", "crash"),
        (2, "host_up", 2),
        (1, "host_down", "crash"),
        (1, "host_up", 2),
    ]


def test_live_json_leads_to_the_namespace_of_each_host(bench, tmp_path):
    bench().run()
    live = json.loads((tmp_path / "live.json").read_text())
    start = supervisor.kernel.process_start(live["pid"])
    assert live == {"pid": int(os.readlink("/proc/self")), "start": start, "spaces": [100, 101, 102], "interfaces": {}}


@pytest.mark.parametrize(
    ("rounds", "failure"),
    [
        ([[(0, 1), (1, 0)], [(0, 2)]], None),
        ([[(0, 1), (1, 0), (0, 2), (2, 0)]], "host 0 hears host 2, which is out of its range"),
        ([[(0, 1), (1, 0)]] * 8, "host 2 does not hear host 0"),
    ],
)
def test_the_self_check_repeats_until_it_has_seen_each_link_in_its_direction(bench, monkeypatch, rounds, failure):
    def fork(job, keep):
        pid, channel = bench.children.fork(job)
        channel.receive()
        for message in ({"probing": True}, {"prepared": True}):
            bench.children.ends[pid].send(message)
        return pid, channel

    bench = bench({"netns.self_check": True, "hosts.0.range": 250, "hosts.1.range": 110, "hosts.2.range": 10})
    remaining = [[*pairs, (1, 2)] for pairs in rounds]
    monkeypatch.setattr(supervisor, "fork", fork)
    monkeypatch.setattr(supervisor.probe, "run_round", lambda sockets, timeout: remaining.pop(0))
    if failure:
        with pytest.raises(Failed, match=failure):
            bench.run()
    else:
        assert bench.run()[-1]["fidelity"]["valid"]
    assert remaining == []
