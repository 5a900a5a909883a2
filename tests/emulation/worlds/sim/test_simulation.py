"""The life of a simulated host, and the feedback of its radio."""

import pytest

from roamcast.emulation.worlds.sim.simulation import NodeConfig, SendFailure, SimEnvironment, Simulation
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio
from tests.support.medium.air import line


class Network(Simulation):
    def __init__(self, **radio):
        self.changes = []
        radio = UnitDiskRadio(range=150, **radio)
        super().__init__(line(3), radio, NodeConfig(), 1, 100.0, [lambda kind, **_: None] * 3, self._note)

    def _note(self, kind, **fields):
        if kind.startswith("host_"):
            self.changes.append(fields.get("epoch") or fields["cause"])


@pytest.mark.parametrize(
    ("actions", "changes"),
    [
        ("start", [1]),
        ("stop start stop start", [1, "stop", 2, "stop", 3]),
        ("crash crash stop start", [1, "crash", 2]),
        ("leave leave start", [1, "stop", 2]),
        ("power_off start", [1, "crash"]),
        ("crash power_off start", [1, "crash"]),
    ],
)
def test_each_start_has_a_new_epoch_and_each_end_its_cause(actions, changes):
    network = Network()
    network.start(2)
    for action in actions.split():
        getattr(network, action)(2)
    network.clock.run(0.1)
    assert network.changes == changes
    is_up = isinstance(changes[-1], int)
    assert (network.brokers[2] is not None, 2 in network.medium.neighborhood.of[1]) == (is_up, is_up)


def test_a_host_that_leaves_the_movement_says_goodbye_to_nobody():
    network = Network()
    for host in (1, 2):
        network.start(host)
    network.clock.run(3.0)
    network.leave(2)
    assert network.medium.neighborhood.of[2] == ()


def test_a_node_learns_of_a_unicast_that_failed_and_why():
    network = Network(queue=2)
    env = SimEnvironment(network, 0, 1)
    failures = []
    for number, to in enumerate((1, 2, 1, 1)):
        env.unicast_with_feedback(to, b"x", lambda failure, number=number: failures.append((number, failure)))
    assert failures == []  # a node is not called back from within its own call
    network.clock.run(1.0)
    assert (failures[0][1], failures[-1]) == (SendFailure.QUEUE_FULL, (1, SendFailure.NO_ACK))
    assert 0 not in dict(failures)


def test_each_incarnation_of_each_host_has_its_own_random_numbers():
    network = Network()
    draws = [SimEnvironment(network, host, epoch).random.random() for host, epoch in ((0, 1), (0, 2), (1, 1), (0, 1))]
    assert len(set(draws)) == 3
    assert draws[0] == draws[3]
