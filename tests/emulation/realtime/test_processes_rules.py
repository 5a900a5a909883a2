"""Which signals a host's programs get, and which of their ends spoil a run."""

from contextlib import ExitStack
from signal import SIGCONT, SIGKILL, SIGSTOP, SIGTERM

import pytest

from roamcast.emulation.realtime import middleware
from roamcast.emulation.realtime.fidelity import LAST_HEARTBEAT
from roamcast.emulation.realtime.processes import Hosts
from tests.emulation.realtime.scripted import Children
from tests.support.plans import chain_plan

COMMAND = {"hosts.1": {"command": ["ping", "a"]}}
MQTT = {"middleware.system": "mqtt"}
STOPPED, CONTINUED = SIGSTOP << 8 | 0x7F, 0xFFFF  # wait statuses


@pytest.fixture
def begin(tmp_path, monkeypatch):
    """Return the hosts, the children and the records of a run that is at its time 0."""

    def begin(overrides):
        children = Children(monkeypatch, stack)
        plan = chain_plan(tmp_path, {"run.world": "netns"} | overrides)
        stack.enter_context(plan.poll)
        records = []
        hosts = Hosts(
            plan, lambda *notice, **fields: records.append((*notice, fields)), lambda: children.time.now - 5000
        )
        stack.callback(hosts.exits[0].close)
        hosts.plan = plan
        hosts.prepare()
        hosts.begin(5000.0)
        assert all(children.messages(pid) == [{"began": 5000.0}] for pid in children.jobs)
        return hosts, children, records

    with ExitStack() as stack:
        yield begin


def test_a_late_host_has_its_worker_from_the_start_but_its_command_only_once_it_is_up(begin):
    hosts, children, _ = begin(COMMAND | {"faults": [{"at": 5, "action": "start", "host": 1}]})
    assert [job.args[2] for job in children.jobs.values()] == [[0], [], [2]]
    assert [(host.epoch, host.up) for host in hosts.all] == [(1, True), (0, False), (1, True)]
    for epoch in (1, 2):
        hosts.start(1)
        host = hosts.all[1]
        command = host.command
        assert (children.jobs[command].args[-1], children.messages(command)) == (["ping", "a"], [{"began": 5000.0}])
        assert children.messages(host.node)[-1] == {"host": 1, "start": epoch}
        hosts.crash(1)
        assert children.signals.pop() == (-command, SIGKILL)
        hosts.on_status(command, SIGKILL)
    assert hosts.disturbances == []


def test_an_adapter_stops_its_own_daemons_but_they_freeze_and_crash_with_it(begin):
    hosts, children, records = begin(MQTT)
    first, second = hosts.all[0].node, hosts.all[1].node
    hosts.freeze(0)
    hosts.crash(0)
    assert children.signals == [(first, SIGSTOP), (-first, SIGSTOP), (first, SIGKILL), (-first, SIGKILL)]
    children.signals.clear()
    hosts.stop(1)
    hosts.on_status(second, 0)
    assert children.signals == [(second, SIGTERM), (second, SIGCONT), (-second, SIGCONT), (-second, SIGKILL)]
    assert (records[-1], hosts.disturbances) == ((1, "leave", {}), [])
    hosts.start(1)
    assert children.jobs[hosts.all[1].node].args[1:] == (1, -1, 2)


@pytest.mark.parametrize(
    ("status", "failure", "reason"),
    [
        (0, None, None),
        (3 << 8, None, "ping ended with exit code 3; see programs/1.log"),
        (SIGKILL, None, "ping was killed externally (signal 9); see programs/1.log"),
        (127 << 8, "ping: not found", "ping: not found"),
    ],
)
def test_a_command_may_end_but_not_fail(begin, status, failure, reason):
    hosts, children, _ = begin(COMMAND)
    children.time.sleep(2.5)
    if failure:
        children.ends[hosts.all[1].command].send({"failed": failure})
    hosts.on_status(hosts.all[1].command, status)
    assert hosts.disturbances == ([f"host 1's command failed at 2.5 s: {reason}"] if reason else [])
    assert (hosts.all[1].up, hosts.all[1].command) == (True, None)


def test_a_killed_worker_takes_its_host_down_and_is_replaced_at_the_restart(begin):
    hosts, children, records = begin({})
    worker = hosts.all[2].node
    hosts.on_status(worker, SIGKILL)
    assert hosts.disturbances == ["host 2's node was killed externally (signal 9) at 0.0 s"]
    assert records == [(2, "down", "host_down", {"cause": "died"})]
    hosts.start(2)
    assert hosts.all[2].node != worker
    assert children.messages(hosts.all[2].node) == [{"began": 5000.0}, {"host": 2, "start": 2}]


def test_only_a_long_suspension_that_the_scenario_did_not_ask_for_spoils_a_run(begin):
    hosts, children, _ = begin(COMMAND)
    node, command = hosts.all[0].node, hosts.all[1].command
    hosts.freeze(2)
    hosts.on_status(hosts.all[2].node, STOPPED)
    for seconds in (1, 1.5):
        hosts.on_status(node, STOPPED)
        children.time.sleep(seconds)
        hosts.on_status(node, CONTINUED)
    hosts.on_status(command, STOPPED)
    children.time.sleep(2)
    hosts.check_stalls()
    assert hosts.disturbances == [
        "host 0's node was stopped externally (SIGSTOP) from 1.0 s to 2.5 s",
        "host 1's command was stopped externally (SIGSTOP) from 2.5 s to the end",
    ]


def test_a_node_that_is_silent_at_the_end_has_stalled_since_its_next_heartbeat_was_due(begin):
    hosts, children, _ = begin({})
    hosts.plan.nodes[0].counters[LAST_HEARTBEAT] = 4 * 10**9
    hosts.freeze(1)
    hosts.freeze(2)
    children.time.sleep(7)
    hosts.thaw(1)
    children.time.sleep(3)
    hosts.check_stalls()
    stalls = [(round(stats.worst, 6), round(stats.worst_from, 6)) for stats in hosts.plan.nodes]
    assert stalls == [(5.5, 4.5), (2.5, 7.5), (0, 0)]


def test_the_end_asks_all_programs_and_kills_only_those_that_stay(begin):
    hosts, children, _ = begin(COMMAND)
    workers, command = [host.node for host in hosts.all], hosts.all[1].command
    children.statuses = [(workers[0], 0), (workers[1], STOPPED), (workers[2], 0), (command, SIGTERM)]
    hosts.end(grace=1.0)
    assert [children.messages(pid) for pid in workers] == [[{"end": True}]] * 3
    assert children.signals == [(-command, SIGTERM), (-command, SIGCONT), (workers[1], SIGKILL)]
    assert children.time.now == pytest.approx(5001, abs=0.03)


def test_at_the_end_a_frozen_adapter_is_killed_because_it_could_not_answer(begin):
    hosts, children, _ = begin(MQTT)
    adapters = [host.node for host in hosts.all]
    hosts.freeze(1)
    children.signals.clear()
    children.statuses = [(pid, 0) for pid in adapters]
    hosts.end(grace=1.0)
    assert children.signals == list(zip(adapters, [middleware.END_SIGNAL, SIGKILL, middleware.END_SIGNAL]))
