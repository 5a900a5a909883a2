"""The runs of the thesis's section 5.6: cost model, workload, and each shortcut against the full computation."""

from collections import Counter
from functools import partial
from itertools import pairwise

import numpy as np
import pytest
from pytest import approx
from scipy.sparse.csgraph import minimum_spanning_tree

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.experiments.overlay.events import CLIENT
from roamcast.extensions.papers.experiments.overlay.scripted_tree import Script
from roamcast.extensions.papers.experiments.thesis import jobs, underlay, world
from roamcast.extensions.papers.experiments.thesis.caches import event_id
from roamcast.extensions.papers.experiments.thesis.costs import Costs, Tree, lower_bound
from roamcast.extensions.papers.experiments.thesis.jobs import Scenario, Workload
from roamcast.extensions.papers.experiments.thesis.meter import BIN
from roamcast.extensions.papers.experiments.thesis.optimizing import TICK, Experiment, Settings, job_filter
from roamcast.extensions.papers.optimize.optimizer import OPTIMIZERS

SMALL = Scenario(seed=1, ticks=4000, brokers=14, jobs=4, subscribers=3)


@pytest.fixture(autouse=True)
def small_underlays(monkeypatch):
    monkeypatch.setattr(jobs, "_delays", partial(underlay.between_brokers, longest=10, domains=10, routers=10))


def random_case(seed):
    draw = np.random.default_rng(seed)
    brokers = int(draw.integers(2, 15))
    order = draw.permutation(brokers).tolist()
    size = draw.integers(2, brokers + 1)
    links = [(order[draw.integers(k)], order[k]) for k in range(1, brokers)]
    half = draw.random((brokers, brokers))
    groups = np.array([draw.permutation(brokers)[:size] for _ in range(4)])
    return links, groups, Costs(draw.random(brokers), half + half.T)


# ---- the cost model -----------------------------------------------------------------------------------


@pytest.mark.parametrize(("p", "c12", "c13", "c23"), [((4, 1, 1), 4, 2, 5), ((5, 1, 2), 3, 1, 4)])
def test_the_worked_example_of_section_5_4_3(p, c12, c13, c23):
    """We lack figure 5.2. These are the only positive whole costs that solve (5.5) to (5.7)."""
    costs = Costs(np.array(p, float), np.array([[0, c12, c13], [c12, 0, c23], [c13, c23, 0]], float))
    traffic = {(1, 2, 0): 5, (1, 2): 5, (0, 1): 1}  # B1, B2 and B3 are 0, 1 and 2

    def cost(*links):
        return sum(count * Tree(3, links).deliveries(np.array([one]), costs).cost[0] for one, count in traffic.items())

    assert [cost((0, 1), (0, 2)), cost((0, 1), (1, 2)), cost((0, 2), (1, 2))] == [129, 119, 113]


@pytest.mark.parametrize("seed", range(25))
def test_a_delivery_tree_is_the_union_of_the_paths_to_the_subscribers(seed):
    links, groups, costs = random_case(seed)
    script = Script(len(links) + 1, lambda *notice: None)
    for link in links:
        script.join(*link)
    found = Tree(len(links) + 1, links).deliveries(groups, costs)
    for (publisher, *subscribers), *values in zip(groups.tolist(), *found):
        paths = [script.path(publisher, one) for one in subscribers]
        used = {link for path in paths for link in pairwise(path)}
        cost = costs.processing[list(set().union(*paths))].sum() + sum(costs.links[link] for link in used)
        assert values == approx([cost, len(used), np.mean([len(path) - 1 for path in paths])])


@pytest.mark.parametrize("seed", range(10))
def test_the_lower_bound_is_the_minimum_spanning_tree_of_each_group(seed):
    _, groups, costs = random_case(seed)
    trees = [minimum_spanning_tree(costs.links[np.ix_(one, one)]).sum() for one in groups]
    assert lower_bound(groups, costs) == approx(trees + costs.processing[groups].sum(axis=1))
    assert lower_bound(groups, costs._replace(links=0 * costs.links)) == approx(costs.processing[groups].sum(axis=1))


@pytest.mark.parametrize("links", [[(0, 1), (2, 3)], [(0, 1), (1, 2), (2, 0)], [(0, 1), (1, 2), (2, 0), (2, 3)]])
def test_a_topology_that_is_not_a_tree_fails_the_run(links):
    with pytest.raises(ValueError, match="no tree"):
        Tree(4, links)


# ---- the workload -------------------------------------------------------------------------------------


def test_the_defaults_are_tables_5_1_and_5_2():
    workload = Workload(Scenario(seed=1, ticks=10_000))
    config = Settings().config()
    costs, loads = workload.costs, workload.loads
    assert workload.groups.shape == (50, 10)
    assert all(len(set(one.group)) == 10 for one in workload.reassignments)
    assert len(workload.event_times) == approx(50 * 10_000 / 5, rel=0.02)
    assert len(workload.reassignments) == approx(50 * 10_000 / 2500, rel=0.25)
    assert [costs.links.max(), costs.processing.max(), loads.min(), loads.max()] == approx([10, 10, 0.1, 1], rel=0.2)
    assert [config.optimize_interval / TICK, config.optimize_lifetime / TICK] == approx([250, 281])
    assert (config.optimize_hops, config.optimize_cache, 8 * config.optimize_filter) == (3, 4608, 55_296)


@pytest.mark.extended
def test_clients_are_placed_by_load():
    workload = Workload(SMALL._replace(brokers=3, subscribers=1))
    workload.loads = np.array([0.6, 0.1, 0.3])
    draw = np.random.default_rng(1)
    placed = Counter(tuple(workload.place(draw)) for _ in range(2000))
    assert [placed[0, 1] / 2000, placed[0, 2] / 2000] == approx([0.6 * 0.25, 0.6 * 0.75], abs=0.04)


def test_all_initial_trees_are_equally_likely(monkeypatch):
    monkeypatch.setattr(jobs, "_delays", lambda seed, brokers: np.ones((brokers, brokers)))
    trees = [Workload(Scenario(seed, ticks=1, brokers=4, jobs=1, subscribers=1)).links for seed in range(160)]
    stars = sum(max(Tree(4, links).degrees) == 3 for links in trees)
    assert len({frozenset(map(frozenset, links)) for links in trees}) == 16
    assert stars == approx(40, abs=15)


# ---- the shortcuts ------------------------------------------------------------------------------------


def at_each_event(experiment, action):
    """Call `action(number, job, brokers of the job at that time)` when each event is published."""

    def publish(number, job):
        action(number, job, experiment.meter.groups[job].tolist())

    workload = experiment.workload
    for number, (at, job) in enumerate(zip(workload.event_times.tolist(), workload.event_jobs.tolist())):
        experiment.world.clock.call_at(at * TICK, partial(publish, number, job))


class WithTheNodesCaches(Experiment):
    def make_optimizers(self, arounds):
        return [OPTIMIZERS[ctx.endpoint.config.optimize](ctx) for ctx in arounds]


@pytest.mark.expensive
@pytest.mark.parametrize(
    "settings",
    [Settings(), Settings(cache=100), Settings(cache=300, history=1000), Settings("mit", ttl=5, cache=256)],
    ids=str,
)
def test_bulk_caches_give_the_same_result_as_the_node_caches(settings):
    slow = WithTheNodesCaches(SMALL, settings)
    at_each_event(slow, lambda number, _, group: [slow.optimizers[one].consumed(event_id(number)) for one in group])
    found = Experiment(SMALL, settings).run()
    assert found == slow.run()
    assert sum(found["sums"]["exchanges"]) > 3


def forwarded(scenario, settings, monkeypatch):
    """Return the run's sums, and the cost, messages and deliveries of real forwarding per publication bin."""
    real = np.zeros((3, scenario.ticks // BIN))
    send = world.Broker.send

    def counting(broker, links, message):
        if type(message) in world.EVENTS:
            event = getattr(message, "message", message)
            near = broker.local.node
            costs = experiment.meter.costs
            for far in (link.other_end(near) for link in links):
                real[:2, bin_of(event[2] - 1)] += costs.links[near, far] + costs.processing[far], 1
        send(broker, links, message)

    def bin_of(number):
        return int(experiment.workload.event_times[number] // BIN)

    def publish(number, job, group):
        real[0, bin_of(number)] += experiment.meter.costs.processing[group[0]]
        experiment.world.brokers[group[0]].routing.publish(wire.Event(group[0], 1, number + 1, 0, 0, {"job": job}, b""))

    def delivered(node, event):
        real[2, bin_of(event[2] - 1)] += 1

    monkeypatch.setattr(world.Broker, "send", counting)
    experiment = Experiment(scenario, settings._replace(subscriptions=True))
    experiment.world.on_delivered = delivered
    at_each_event(experiment, publish)
    sums = experiment.run()["sums"]
    experiment.world.clock.run((scenario.ticks + 200) * TICK)
    return sums, real


@pytest.mark.expensive
def test_on_a_settled_tree_the_meter_equals_real_forwarding(monkeypatch):
    sums, real = forwarded(SMALL._replace(reassigned=False), Settings("mst"), monkeypatch)
    assert sums["exchanges"][1] > 3
    assert not sums["exchanges"][-1]
    assert real[:, -1] == approx([sums["forwarding"][-1], sums["messages"][-1], 3 * sums["events"][-1]], rel=1e-9)
    assert sums["bound"][-1] < sums["forwarding"][-1] != sums["static forwarding"][-1]


@pytest.mark.expensive
@pytest.mark.parametrize("heuristic", ["ci", "associativity"])
def test_while_the_tree_and_the_jobs_change_the_meter_stays_close_to_real_forwarding(heuristic, monkeypatch):
    sums, real = forwarded(SMALL._replace(jobs=6), Settings(heuristic), monkeypatch)
    assert sum(sums["exchanges"]) > 3
    assert real[:2, 1:].sum(axis=1) == approx([sum(sums[name][1:]) for name in ("forwarding", "messages")], rel=0.03)


def test_empty_routing_tables_change_no_decision():
    empty, full = (Experiment(SMALL, Settings(subscriptions=one)).run()["sums"] for one in (False, True))
    assert all(empty[name] == full[name] for name in ("forwarding", "broadcasts", "requests", "exchanges"))
    assert sum(full["reconfigurations"]) > sum(empty["reconfigurations"]) > 0


def test_requests_are_charged_to_the_heuristic_and_not_to_reconfigurations():
    experiment = Experiment(SMALL, Settings())
    blank = [None] * len(wire.CostRequest._fields)
    experiment._sent(wire.CostRequest(*blank), 0, 1)
    assert experiment._counts["requests"] > 0 == experiment._counts["reconfigurations"]


def test_a_broadcast_costs_its_link_and_its_receiver():
    experiment = Experiment(SMALL._replace(brokers=2, subscribers=1, ticks=2000), Settings("mst"))
    sums = experiment.run()["sums"]
    costs = experiment.meter.costs
    assert sums["broadcasts"] == approx([0, 4 * (2 * costs.links[0, 1] + costs.processing.sum())])
    assert sums["control messages"] == [0, 8]


def test_a_broker_without_load_gets_no_client_and_fixed_jobs_are_never_reassigned():
    workload = Workload(SMALL._replace(reassigned=False))
    workload.loads = np.array([0.0] * 10 + [1.0] * 4)
    assert sorted(workload.place(np.random.default_rng(1))) == [10, 11, 12, 13]
    assert workload.reassignments == []


def test_the_meter_follows_the_exchanged_tree_and_the_subscriptions_follow_the_jobs():
    experiment = Experiment(SMALL._replace(brokers=7), Settings("mst", subscriptions=True))
    result = experiment.run()
    overlay, meter = experiment.world, experiment.meter

    assert meter.tree.degrees == [len(neighbors) for neighbors in overlay.tree.neighbors]
    assert sum(result["sums"]["exchanges"]) == result["records"]["exchange_ended:done"] > 0
    assert result["sums"]["forwarding"][0] == result["sums"]["static forwarding"][0]
    assert sum(result["sums"]["events"]) == len(experiment.workload.event_times)
    assert (meter.groups != experiment.workload.groups).any()
    for job, (_, *subscribers) in enumerate(meter.groups.tolist()):
        key = job_filter(job).hash
        assert [one.local.node for one in overlay.brokers if key in one.table.filters_of(CLIENT)] == sorted(subscribers)


def test_a_message_costs_its_link_and_the_processing_of_its_receiver_not_its_sender():
    experiment = Experiment(SMALL, Settings("none"))
    experiment._sent(wire.Sub((), None), 2, 5)
    costs = experiment.workload.costs
    assert experiment._counts["reconfigurations"] == approx(costs.links[2, 5] + costs.processing[5])
