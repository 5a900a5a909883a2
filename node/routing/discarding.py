"""The end of a table that the wrapper or the colored tree no longer uses.

A strategy and its parts refer to each other, and so do the entries of an index and their blocks. Only a full collection
of garbage would free them, and that stops a real node (node/shell/garbage.py). So they are taken apart, in slices.
"""

from __future__ import annotations

from roamcast.node.environment import Runtime, Timer
from roamcast.node.filters import weight
from roamcast.node.routing.backlog import PAUSE, Budget, Job
from roamcast.node.routing.strategy import Strategy
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.routing.told import Told


def take_apart(env: Runtime, strategy: Strategy, timer: Timer | None) -> None:
    """Nothing may use the strategy afterwards. `timer`: of its next slice."""
    if timer is not None:
        timer.cancel()
    job = _freeing(list(strategy.links.values()), strategy.table)
    strategy.links.clear()
    strategy.link_messages.clear()
    vars(strategy).clear()
    _later(env, job)


def _later(env: Runtime, job: Job) -> None:
    env.call_later(PAUSE, lambda: None if Budget(env).run(job) else _later(env, job))


def _freeing(links: list[Told], table: SubscriptionTable) -> Job:
    while links:
        yield from links[-1].drop_jobs().dropping()
        yield len(links.pop().filters)
    filters = table.distinct()
    while filters:
        wanted = filters.pop()
        for hop in list(table.hops_of(wanted.hash)):
            table.remove(hop, wanted.hash)
            yield weight(wanted)
