"""A host's share of the workload and of the corruption faults, with the same random streams as in `sim`."""

import math
from functools import partial

from roamcast.emulation.corruption import Corrupter
from roamcast.emulation.realtime.fidelity import DELIVERED, LEADER, PUBLISHED, ProcessStats
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.driver import Driver
from roamcast.node.broker.broker import Broker
from roamcast.node.host.environment import HostEnvironment
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.storage.memory import Disk
from roamcast.topologies.scenario.inputs.churn import Spans
from roamcast.topologies.scenario.schema.faults import root_outages

LEADER_INTERVAL = 0.1  # s between two reports of a node's leader


class SharedCounts:
    """Workload counters in shared memory, accumulated over a host's restarts."""

    def __init__(self, stats: ProcessStats) -> None:
        self._counters = stats.counters

    @property
    def published(self) -> int:
        return self._counters[PUBLISHED]

    @published.setter
    def published(self, count: int) -> None:
        self._counters[PUBLISHED] = count

    @property
    def delivered(self) -> int:
        return self._counters[DELIVERED]

    @delivered.setter
    def delivered(self, count: int) -> None:
        self._counters[DELIVERED] = count


class Client:
    """Outlives the host's nodes, so that a restart need not replay the workload while other nodes wait.

    `downtime` is `plan.churn.down()`. Times are run times in seconds.
    """

    def __init__(self, plan: Plan, host: int, downtime: Spans) -> None:
        scenario = plan.scenario
        self.host = host
        self.disk = Disk()
        self._clock = Clock()
        self._running: dict[int, Broker | RoamingNode] = {}  # the host's node, while it is up
        changes = [change for change in plan.churn.host_changes() if change.host == host]
        self._starts = [change.at for change in changes if change.action == "start"]
        self._stops = [change.at for change in changes if change.action in ("stop", "crash")]
        self._root_outages = root_outages(scenario.faults)
        self._counters = plan.nodes[host].counters
        self._next_start, self._next_stop = min(self._starts, default=math.inf), math.inf
        self._workload = Driver(
            self._clock,
            scenario.workload,
            plan.hosts,
            scenario.run.seed,
            scenario.run.duration,
            self._running.get,
            only=[host],
            counts=SharedCounts(plan.nodes[host]),
            log=scenario.logged_publications(),
            advertise=scenario.node.advertisements == "on",
            trajectories=plan.movement.trajectories,
            down=downtime,
            reboots=plan.churn.reboots(),
        )
        for change in changes:
            if change.reboot:
                self._clock.call_at(change.at, partial(self.disk.power_off, change.at))
        self._corrupter = Corrupter(self._clock, scenario, [host], self._running.get)

    def attach(self, broker: Broker | RoamingNode, env: HostEnvironment) -> None:
        """Drive a node that has just started. It catches up on the actions since its scheduled start."""
        starts = [*self._starts, *(outage.end for outage in self._root_outages)]
        start = max((at for at in starts if at <= env.now()), default=0.0)
        self._next_start = min((at for at in self._starts if at > start), default=math.inf)
        self._next_stop = min((at for at in self._stops if at > start), default=math.inf)
        self._clock.run(start)
        self._running[self.host] = broker
        self._workload.started(self.host, broker)
        self._corrupter.started(self.host, env.now())
        self._run_until(env, start)
        if self._root_outages and isinstance(broker, Broker):
            self._report_leader(broker, env)

    def _report_leader(self, broker: Broker, env: HostEnvironment) -> None:
        """Keep the supervisor informed, which chooses the host of a fault with `root = true`."""
        self._counters[LEADER] = broker.tree.status().leader + 1
        env.call_later(LEADER_INTERVAL, partial(self._report_leader, broker, env))

    def detach(self) -> None:
        self._running.clear()

    def skip_downtime(self, now: float) -> None:
        """Discard the actions before `now` if the host is down."""
        if not self._running:
            self._clock.run(min(now, self._next_start))

    def _run_until(self, env: HostEnvironment, time: float) -> None:
        self._clock.run(math.nextafter(time, math.inf))
        # actions after the scheduled stop belong to the host's next node, even if the stop arrives late
        if (due := self._clock.due()) is not None and due < self._next_stop:
            env.call_later(due - env.now(), partial(self._run_until, env, due))
