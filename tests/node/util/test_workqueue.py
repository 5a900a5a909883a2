"""The work queue, and the largest documented workload on brokers that need time to compute."""

import gc
import time
from collections import defaultdict, deque
from functools import partial

import pytest

from roamcast.node.broker.broker import Broker
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements.announced import WILDCARD
from roamcast.node.host.recording.journal import JournaledBroker, open_journal
from roamcast.node.host.recording.journal_replay import replay
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import HOST_BUDGET, SLICE_INTERVAL, Lane, WorkQueue
from tests.node.support.radio_world import RadioWorld
from tests.node.support.reconcile.tree_world import Env


def queue_with(budget):
    env = Env([])
    return env, WorkQueue(env, RateLimiter(env), budget)


def job(log, steps):
    for step in steps:
        log.append(step)
        yield 10


def run_slices(env, count=100):
    for _ in range(count):
        if env.timers:
            env.time += SLICE_INTERVAL
            env.timers[0].run()


def test_an_unlimited_queue_runs_jobs_at_once_without_timers_or_records():
    (env, queue) = queue_with(None)
    log = []
    Lane(queue).submit(job(log, range(HOST_BUDGET)))
    assert len(log) == HOST_BUDGET
    assert not env.timers
    assert not env.records


def test_lanes_keep_their_order_and_share_the_budget_round_robin():
    (env, queue) = queue_with(20)
    log = []
    letters = Lane(queue)
    digits = Lane(queue)
    for lane, steps in (letters, "abc"), (digits, "1234"), (letters, "def"):
        lane.submit(job(log, steps))
    assert "".join(log) == "ab"
    run_slices(env)
    assert "".join(log) == "abcd12ef34"
    assert not env.timers
    assert [record["name"] for record in env.of_kind("limit_reached")] == ["work_budget"]


def test_jobs_wait_until_the_lane_is_ready_and_a_key_replaces_its_job():
    (env, queue) = queue_with(None)
    log = []
    lane = Lane(queue, is_ready=lambda: env.time > 1)
    for steps, key in ("a", "key"), ("b", None), ("c", "key"):
        lane.submit(job(log, steps), key)
    run_slices(env, 3)
    assert not log
    run_slices(env)
    assert log == ["b", "c"]


def test_a_journal_is_replayed_with_its_budget(tmp_path):
    with open_journal(tmp_path / "journal") as file:

        def make(node, *rest):
            return Broker(node, *rest) if node else JournaledBroker(file, node, *rest, work_budget=50)

        world = RadioWorld(2, make=make, forwarding="covering")
        world.brokers[0].attach("c", print)
        for number in range(10):
            world.brokers[0].subscribe("c", f"x = {number}")
        world.link(0, 1)
        world.run(5)
    kinds = [record["kind"] for record in world.records if record["node"] == 0]
    assert "limit_reached" in kinds
    assert [record["kind"] for record in replay(tmp_path / "journal")] == kinds


class ComputingWorld(RadioWorld):
    """Brokers with a real host's work budget. If `timed`, each input blocks its broker for the CPU time it takes."""

    def __init__(self, nodes, timed, **config):
        self.timed = timed
        self.inputs = defaultdict(deque)  # by node; the first is being handled
        self.longest = 0.0
        super().__init__(nodes, make=self._broker, **config)

    def _broker(self, node, epoch, config, env, decode):
        call_later = env.call_later

        def queued(delay, action):
            def due():
                timer.action = action  # it can still be cancelled
                self.submit(node, lambda: timer.action and action())

            timer = call_later(delay, due)
            return timer

        env.call_later = queued
        return Broker(node, epoch, config, env, work_budget=HOST_BUDGET)

    def arrive(self, sender, receiver, datagram):
        self.submit(receiver, partial(super().arrive, sender, receiver, datagram))

    def submit(self, node, action):
        self.inputs[node].append(action)
        if len(self.inputs[node]) == 1:
            self._handle(node)

    def _handle(self, node):
        started = time.thread_time()
        self.inputs[node][0]()
        took = time.thread_time() - started if self.timed else 0.0
        self.longest = max(self.longest, took)
        self.at(self.time + took, partial(self._handled, node))

    def _handled(self, node):
        self.inputs[node].popleft()
        if self.inputs[node]:
            self._handle(node)


@pytest.mark.expensive
@pytest.mark.parametrize(
    "config",
    [
        {"forwarding": "identity"},
        {"forwarding": "covering"},
        {"forwarding": "merging"},
        {"strategy": "leased", "diameter": 2},
        {"strategy": "wrapped", "diameter": 2},
    ],
    ids=lambda config: next(iter(config.values())),
)
@pytest.mark.parametrize("timed", [False, True], ids=["instant", "timed"])
def test_the_largest_documented_workload_causes_no_link_timeout(config, timed, request):
    """A broker with the maximum number of client filters joins a tree, receives an event, and leaves.

    The timed variant charges each input its CPU time, so the result depends on the machine and its load.
    """
    gc.freeze()  # otherwise a full collection charges the nodes for the objects of earlier tests
    request.addfinalizer(gc.unfreeze)
    world = ComputingWorld(3, timed, **config)
    received = []
    subscriber = world.brokers[2]
    publisher = world.brokers[0]
    count = capacity.CLIENT_FILTERS.entries
    for number in range(count):
        client = f"program {number // capacity.FILTERS_PER_CLIENT}"
        if client not in subscriber.clients:
            subscriber.attach(client, received.append)
        subscriber.subscribe(client, f"x >= {2 * number} and x < {2 * number + 1}")
    world.link(0, 1, 2)
    world.run(40)
    table = publisher.routing.snapshot()
    assert [len(filters) for filters in table.values()] == [count]
    assert not any(WILDCARD.hash in filters for filters in table.values())
    publisher.attach("p", print)
    publisher.publish("p", {"x": 2 * count - 2})
    world.run(2)
    assert len(received) == 1, world.longest
    assert not world.of_kind("link_lost"), world.longest
    world.stop(2)
    world.run(20)
    assert not publisher.routing.snapshot()
    assert [record["neighbor"] for record in world.of_kind("link_lost")] == [2], world.longest
    print(f"longest input: {world.longest:.2f} s")


def test_a_lane_counts_its_running_job_which_only_clearing_stops_and_reports_each_slice():
    (env, queue) = queue_with(20)
    log = []
    lengths = []
    lane = Lane(queue, on_progress=lambda: lengths.append(len(lane)))
    for steps in ("abc", "d", "efghi", "j"):
        lane.submit(job(log, steps), key=steps)
    lane.cancel("abc")
    lane.cancel("d")
    assert (len(lane), lengths) == (3, [])
    run_slices(env, 2)
    lane.clear()
    run_slices(env)
    assert ("".join(log), lengths, len(lane)) == ("abcefg", [2, 2], 0)
    lane.submit(job(log, "k"))
    assert log[-1] == "k"
