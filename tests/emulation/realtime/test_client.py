"""A host's workload in a real-time run, where nodes start and stop later than planned."""

from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

from roamcast.emulation.realtime.client import Client
from roamcast.emulation.realtime.fidelity import DELIVERED, LEADER, PUBLISHED
from roamcast.emulation.scheduler import Clock
from roamcast.node.broker.broker import Broker
from tests.support.inputs.scenarios import flow
from tests.support.plans import chain_plan

OUTAGE = [{"at": 3.5, "action": "crash", "host": 0}, {"at": 6, "action": "start", "host": 0}]


def run_node(client, since, until):
    """Attach a node for this time, and return the times of its publications and its number of subscriptions."""
    clock = Clock()
    clock.run(since)
    published = []
    filters = []
    broker = SimpleNamespace(
        attach=lambda *_: None,
        subscribe=lambda *arguments: filters.append(arguments),
        publish=lambda *_: published.append(clock.now()),
    )
    env = SimpleNamespace(now=clock.now, call_later=lambda delay, action: clock.call_at(clock.now() + delay, action))
    client.attach(broker, env)
    clock.run(until)
    client.detach()
    return published, len(filters)


def make_client(path):
    plan = chain_plan(path, flow(at=1, every=1, spread=0) | {"faults": OUTAGE})
    plan.poll.close()
    return plan, Client(plan, 0, plan.churn.down())


def test_a_node_that_starts_late_catches_up_on_its_own_time_only(tmp_path):
    plan, client = make_client(tmp_path)
    assert run_node(client, 1.5, 3.5) == ([1.5, 2, 3], 1)
    client.skip_downtime(7.25)
    assert run_node(client, 7.5, 8.5) == ([7.5, 7.5, 8], 1)
    assert [stats.counters[PUBLISHED] for stats in plan.nodes] == [6, 0, 0]


def test_a_node_whose_stop_arrives_late_leaves_the_next_nodes_events_alone(tmp_path):
    _, client = make_client(tmp_path)
    assert run_node(client, 0, 6.5)[0] == [1, 2, 3]
    assert run_node(client, 6.5, 7.5)[0] == [6.5, 7]


def test_a_real_node_gets_the_scenarios_log_positions_advertisements_and_corruption(tmp_path):
    (tmp_path / "log.csv").write_text("time,host,b\n2,1,7\n2,0,8\n")
    faults = [{"at": 3, "action": "corrupt", "hosts": [1]}, {"at": 30, "action": "crash", "root": True}]
    settings = {"workload.log": str(tmp_path / "log.csv"), "workload.positions": True, "node.advertisements": "on"}
    plan = chain_plan(tmp_path, flow() | settings | {"faults": faults})
    plan.poll.close()
    clock = Clock()
    env = SimpleNamespace(now=clock.now, call_later=lambda delay, action: clock.call_at(clock.now() + delay, action))
    broker = MagicMock(Broker, clients=Mock(), tree=Mock())
    broker.tree.status().leader = 0

    Client(plan, 1, plan.churn.down()).attach(broker, env)
    clock.run(1.0)
    broker.tree.status().leader = 2
    clock.run(4.0)
    for source in (0, 1, 2):
        broker.attach.call_args.args[1](SimpleNamespace(source=source))

    assert [call.args[1] for call in broker.publish.call_args_list] == [{"b": 7}]
    assert (broker.advertise.call_count, broker.set_position.call_args.args[0].x) == (1, 100)
    assert {call.args[0][0] for call in broker.inject.call_args_list} > {"watch"}
    assert (plan.nodes[1].counters[LEADER], plan.nodes[1].counters[DELIVERED]) == (2 + 1, 2)
