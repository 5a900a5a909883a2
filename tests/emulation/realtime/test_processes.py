"""How the supervisor carries out faults. The hosts are real devices here, so that a signal is only a message."""

from signal import SIGCONT, SIGINT, SIGKILL, SIGSTOP, SIGTERM

import pytest

from roamcast.emulation.realtime import worker
from roamcast.emulation.realtime.fidelity import THAWED
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.processes import Hosts
from tests.support.plans import chain_plan


class Supervised(Hosts):
    """Host 1 has started in its first epoch."""

    def __init__(self, path):
        self.plan = chain_plan(path)
        self.plan.poll.close()
        self.plan.devices.channels[1], self.device = Channel.pair()
        self.time = 12.5
        self.notices = []
        super().__init__(self.plan, self._note, lambda: self.time)
        self.start(1)

    def _note(self, host, action, record=None, **fields):
        self.notices.append(" ".join(map(str, filter(None, [action, record, *fields.values()]))))

    def requests(self):
        """Return the new requests to the device: signals, and the epochs of starts."""
        messages = iter(lambda: self.device.receive(0), {})
        return [message.get("signal") or f"start {message['start']}" for message in messages]

    def exit(self, number, epoch=None, code=0):
        self.device.send({"host": number, "epoch": epoch or self.all[number].epoch, "code": code})
        self.on_exit(self.plan.devices.channels[number])


@pytest.fixture
def hosts(tmp_path):
    hosts = Supervised(tmp_path)
    assert (hosts.requests(), hosts.notices.pop()) == (["start 1"], "up host_up 1")
    yield hosts
    for channel in (hosts.device, *hosts.exits):
        channel.close()


STOPPED = "nothing host_down stop"
CRASHED = "down host_down crash"
RESTARTED = "up host_up 2"
FROZEN = "nothing host_frozen"


@pytest.mark.parametrize(
    ("actions", "requests", "notices", "state"),
    [
        ("start thaw", [], [], "up"),
        ("stop stop", [SIGTERM, SIGCONT], [STOPPED], "stopping"),
        ("stop exit", [SIGTERM, SIGCONT], [STOPPED, "leave"], "down"),
        ("leave", [SIGTERM, SIGCONT, SIGINT], [STOPPED], "stopping"),
        ("crash crash freeze", [SIGKILL], [CRASHED], "down"),
        ("freeze crash start", [SIGSTOP, SIGKILL, "start 2"], [FROZEN, CRASHED, RESTARTED], "up"),
        ("power_off start", [SIGKILL], [CRASHED], "down"),
        ("freeze thaw freeze", [SIGSTOP, SIGCONT, SIGSTOP], [FROZEN, "nothing host_thawed", FROZEN], "frozen"),
        ("stop start crash exit", [SIGTERM, SIGCONT, SIGINT], [STOPPED, "leave"], "down"),
        (
            "stop start freeze exit",
            [SIGTERM, SIGCONT, SIGINT, "start 2", SIGSTOP],
            [STOPPED, "leave", RESTARTED, FROZEN],
            "frozen",
        ),
    ],
)
def test_each_fault_has_its_signals_and_its_record(hosts, actions, requests, notices, state):
    for action in actions.split():
        getattr(hosts, action)(1)
    assert (hosts.requests(), hosts.notices, hosts.all[1].state()) == (requests, notices, state)
    assert hosts.disturbances == []


def test_the_end_of_a_crashed_node_is_not_taken_for_the_death_of_its_successor(hosts):
    hosts.crash(1)
    hosts.start(1)
    hosts.exit(1, epoch=1)
    assert (hosts.all[1].state(), hosts.disturbances) == ("up", [])
    hosts.exit(1, epoch=2, code=-9)
    assert hosts.disturbances == ["host 1's node was killed externally (signal 9) at 12.5 s"]
    assert hosts.notices[-1] == "down host_down died"


def test_a_thaw_is_noted_in_nanoseconds_of_the_run(hosts):
    hosts.freeze(1)
    hosts.thaw(1)
    assert hosts.plan.nodes[1].counters[THAWED] == 12_500_000_000


def test_a_node_that_never_finishes_its_stop_is_a_disturbance(hosts):
    hosts.stop(1)
    hosts.check_stalls()
    assert hosts.disturbances == []
    hosts.time = 60.0
    hosts.check_stalls()
    assert hosts.disturbances == ["host 1's node was asked to stop at 12.5 s and still ran at the end"]


@pytest.mark.parametrize(("count", "cores", "workers"), [(8, 2, 8), (9, 4, 4), (9, 1, 2), (9, 64, 9)])
def test_many_nodes_share_a_worker_for_each_core(count, cores, workers):
    parts = worker.partition(range(count), cores)
    assert (len(parts), sorted(host for part in parts for host in part)) == (workers, list(range(count)))
