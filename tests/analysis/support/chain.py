"""A `NetworkState` without a run directory, for testing one rule of the delivery kernel in a millisecond.

Hosts 0, 1 and 2 form a chain with the tree links A and B. Host 0 publishes at 10 s, and the deadline is at 15 s.
"""

from dataclasses import replace
from functools import cache

import numpy as np
import pandas as pd

from roamcast.analysis.delivery.areas import PositionIndex
from roamcast.analysis.delivery.congestion import Congestion, Periods
from roamcast.analysis.delivery.event import EVENT_FIELDS
from roamcast.analysis.delivery.evidence import Evidence
from roamcast.analysis.delivery.expected import SubscriptionIndex, UptimeIndex
from roamcast.analysis.delivery.matching import FilterIndex
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.io.run import MeasurementConfig
from roamcast.analysis.network.forest import Forest, TreeStates
from roamcast.analysis.network.modes import BroadcastTimes
from roamcast.analysis.network.reachability import ContactGraph
from roamcast.analysis.network.roaming import AssociationIndex
from roamcast.analysis.network.uptime import UptimeHistory

A, B = "0-1.00000001", "1-2.00000001"
EVENT = "0.1.1"
END = 99.0  # s
ALWAYS = ((0, END),)


def columns(names: str, rows) -> dict[str, np.ndarray]:
    """Return the rows in a form that `iter_rows` reads, and that is much cheaper to build than a DataFrame."""
    return {name: np.array([row[index] for row in rows]) for index, name in enumerate(names.split())}


@cache
def forest(*links: str | None, half_open: bool = False) -> Forest:
    """Return a chain with these links. If `half_open`, host 2 still has the link B, which host 1 closed at 9 s."""
    rows = [(link, i, i + 1, 0, END) for i, link in enumerate(links) if link]
    ends = [(B, 1, 2, 0, 9), (B, 2, 1, 0, END)] * half_open
    return Forest(columns("link i j up down", rows), columns("link near far up down", ends))


def radio(a_until: float = END, b_until: float = END, b_from: float = 0, two_way: bool = True) -> ContactGraph:
    links = [(0, 1, 0, a_until), (1, 0, 0, a_until), (1, 2, b_from, b_until), *[(2, 1, b_from, b_until)] * two_way]
    return ContactGraph(*np.array(links).T, hosts=3)


def associations(*rows, roaming_clients=()) -> AssociationIndex:
    return AssociationIndex(columns("device broker up down", rows), roaming_clients)


def congestion(radios=(), nodes=()) -> Congestion:
    """Each argument holds (host, end) of congested seconds."""
    return Congestion(*(Periods([columns("host t", rows)], 1.0) for rows in (radios, nodes)))


@cache
def positions(*fixes: tuple[float, float], starts: tuple[float, ...] = ()) -> PositionIndex:
    """Return the positions of host 2, given as (t, x) on the x axis."""
    frame = pd.DataFrame(
        [(t, line, 2, x, 0) for line, (t, x) in enumerate(fixes)], columns=["t", "line", "node", "x", "y"]
    )
    return PositionIndex({"position": frame, "node_started": columns("t node", [(t, 2) for t in starts])})


def chain(
    *,
    absent=(),
    up=None,
    subscribed=((2, 0, END),),
    requested=None,
    repairing=(),
    broadcasting=(),
    at=10.0,
    size=0,
    lifetime=None,
    attributes=(),
    **changes,
):
    """Return the state, and the records of EVENT.

    `up` maps hosts to their (start, end) intervals. `subscribed` and `requested` hold (host, start, end).
    `changes` are fields of the state, its config or its evidence, or lists of records by kind.
    """

    def take(names):
        return {name: changes.pop(name) for name in names if name in changes}

    def subscriptions(rows):
        return columns("hash client node up down", [("all", "app", *row) for row in rows])

    spans = dict.fromkeys(range(3), ALWAYS) | (up or {})
    incarnations = columns("node up down", [(host, *span) for host in spans for span in spans[host]])
    uptime = UptimeIndex(incarnations)
    config = MeasurementConfig((5, 50), grace=1, deadline=5, radio_known=True, mesh_routing=False, retransmits=True)
    evidence = Evidence(
        forest=forest(A, B),
        tree_states=TreeStates(columns("t line node repairing", [(0, 0, host, True) for host in repairing])),
        broadcast_times=BroadcastTimes(columns("node up down", [(host, 0, END) for host in broadcasting])),
        opened={A: 0, B: 0},
        closed={},
        withheld={},
        log_ends={},
        radio_overflows={},
        congestion=congestion(),
        middleware=None,
        carries=False,
        uses_tables=True,
        rejections={},
        progress={},
        onward_progress={},
    )
    state = NetworkState(
        config=config._replace(**take(config._fields)),
        uptime=uptime,
        uptime_history=UptimeHistory(
            pd.DataFrame(incarnations), pd.DataFrame(absent, columns=["host", "t", "seconds"])
        ),
        filters=FilterIndex({"all": []}),
        subscriptions=SubscriptionIndex(subscriptions(requested or subscribed), subscriptions(subscribed), uptime),
        positions=positions(),
        radio=radio(),
        tree_changes=np.array([]),
        retained_until={},
        evidence=evidence._replace(**take(evidence._fields)),
    )
    records = {"published": [(at, 0, "app", attributes, size, lifetime)]} | take(EVENT_FIELDS)
    if "forwarded" in records:
        records["forwarded"] = [(*record, None) for record in records["forwarded"]]  # none is late
    return replace(state, **changes), records


def delivery(t: float, host: int = 2, recovered: bool = False) -> tuple:
    return t, host, "app", 2, recovered, 10.0
