"""A host's workload in a real-time run, where nodes start and stop later than planned."""

from types import SimpleNamespace

from roamcast.emulation.realtime.client import Client
from roamcast.emulation.realtime.fidelity import PUBLISHED
from roamcast.emulation.scheduler import Clock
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
