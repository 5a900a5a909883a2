"""The deadlines of a run, and which hosts run a node."""

import pytest

from roamcast.topologies.scenario.schema.run import Hosts, Run


def test_an_event_is_due_after_the_deadline_or_at_the_end():
    run = Run(name="a", duration=60, deadline=7, window=[20, 55])
    assert (run.last_measured, run.due(20), run.due(55)) == (55, 27, 60)


@pytest.mark.parametrize(("grace", "is_short"), [(55, False), (56, True)])
def test_a_run_is_short_if_no_subscription_counts_by_the_last_measured_event(grace, is_short):
    assert Run(name="a", duration=60, grace=grace, window=[20, 55]).is_short == is_short


def test_a_host_with_node_settings_runs_a_node_although_the_others_do_not():
    each = {"1": {"node": {"selfish": True}}, "2": {"interface": "eth1"}, "3": {"interface": "eth2", "ssh": "pi"}}
    hosts = Hosts(count=4, node=False, each=each)
    assert [hosts.runs_node(host) for host in range(4)] == [False, True, False, True]
    assert [hosts.is_started_by_hand(host) for host in range(4)] == [False, False, True, False]
