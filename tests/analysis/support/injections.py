"""Scenarios that each produce exactly one loss cause, to test the classification of losses.

Each scenario injects a fault at a known time, and publishes only while that fault alone can block the events. The
expected cause is therefore independent of the records.

Most use the FORK topology: publisher 0 with a neighbor 4, and two paths, via 1 and via 3, to the subscribers 1, 2 and
3. Faults leave one path up at a time. Thanks to host 4, no end of a cut link is isolated, so a node that loses its
parent searches for a new one instead of becoming a leader at once.

A link break is detected after about 0.2 to 1.1 s (docs/concepts/protocols.md), and a new neighbor is accepted after
three beacons, which take at least 0.9 s. The publication windows avoid both transitions.
"""

import copy
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

type Table = dict[str, Any]

FORK = [[0, 0], [80, 60], [160, 0], [80, -60], [-100, 0]]  # m; range 110: 0 hears 1, 3 and 4; 2 hears 1 and 3
ROW = [[100 * host, 0] for host in range(5)]
SETTLED = 15.0  # s until the tree has converged
CYCLE = 20.0  # s from one injection to the next
WANTED = 'kind = "x"'
UNNOTICED = {"stall_detection": False}  # or a burst would reveal the break, and its later events have other causes


class Injection(NamedTuple):
    """An injected loss cause. `scenario` maps the number of repetitions to the tables of a scenario."""

    reason: str
    scenario: Callable[[int], Table]
    detail: str = ""  # a substring of the expected detail
    real_detail: str = ""  # replaces it in real time, where the world does not record single frames
    real: bool = True  # whether real time and namespaces are exact enough for it
    limit: int | None = None  # hop limit, in place of the node's 255
    silence: int | None = None  # the host whose records are taken away
    distrusting: int | None = None  # the host whose roster is empty
    misdating: bool = False  # whether nodes date every event before their start


def injection_times(times: int) -> list[float]:
    return [SETTLED + CYCLE * k for k in range(times)]


def scenario(
    times: int,
    positions: list[list[int]],
    published: Iterable[Table],
    subscribers: list[int],
    faults: list[Table] | None = None,
    **tables: Table,
) -> Table:
    result: Table = {
        "run": {
            "duration": SETTLED + CYCLE * times,
            "deadline": 5,
            "grace": 2,
            "warm_up": 1,
            "capture": False,
            "window": [1, SETTLED + CYCLE * times - 5],
        },
        "mobility": {"model": "static", "positions": positions},
        "radio": {"range": 110},
        "node": {"backfill_window": 0},
        "workload": {"subscribe": [{"hosts": subscribers, "filter": WANTED}], "publish": list(published), "payload": 0},
        "faults": sorted(faults or [], key=lambda fault: fault["at"]),
    }
    for name, table in tables.items():
        result[name] = {**result.get(name, {}), **table}
    return copy.deepcopy(result)


def burst(at: float, until: float, host: int = 0, every: float = 0.01, **event: object) -> Table:
    return {
        "hosts": [host],
        "at": round(at, 6),
        "every": every,
        "until": round(until, 6),
        "event": {"kind": "x", **event},
    }


def at_once(at: float, events: int, **event: object) -> list[Table]:
    """Publish `events` events within a millisecond."""
    return [{"hosts": [0], "at": round(at + 0.00002 * n, 6), "event": {"kind": "x", **event}} for n in range(events)]


def link(at: float, action: str, *ends: int) -> Table:
    return {"at": at, "link": list(ends), "action": action}


def flips(times: int, later: float = 0.0) -> list[Table]:
    """At each injection, cut the current path, and restore the other one `later` s afterwards."""
    faults = [link(0, "cut", 0, 3)]
    relays = [1, 3]
    for t in injection_times(times):
        faults += [link(t + later, "restore", 0, relays[1]), link(t, "cut", 0, relays[0])]
        relays.reverse()
    return faults


def gaps(times: int, seconds: float) -> list[Table]:
    """Partition the publisher from the subscribers for `seconds` before each injection."""
    return [link(0, "cut", 0, 3)] + [
        fault for t in injection_times(times) for fault in (link(t - seconds, "cut", 0, 1), link(t, "restore", 0, 1))
    ]


# ---- the radio ----------------------------------------------------------------------------------------------
def partitioned(times: int) -> Table:
    return scenario(
        times, FORK, (burst(t - 8, t - 7.5, every=0.02) for t in injection_times(times)), [1, 2, 3], gaps(times, 10)
    )


def apart(times: int) -> Table:
    return scenario(
        times, FORK, (burst(t - 4, t - 3.5, every=0.02) for t in injection_times(times)), [1, 2, 3], gaps(times, 10)
    )


# ---- the tree ---------------------------------------------------------------------------------------------------
def in_flight(times: int) -> Table:
    bursts = (burst(t + 0.01, t + 0.1, every=0.005) for t in injection_times(times))
    return scenario(times, FORK, bursts, [1, 2, 3], flips(times), node=UNNOTICED)


def seeking(times: int) -> Table:
    return scenario(
        times,
        FORK,
        (burst(t + 1.05, t + 1.2) for t in injection_times(times)),
        [1, 2, 3],
        flips(times, 0.8),
        node={"backfill_window": 0, "request_attempts": 6},
    )


def unmerged(times: int) -> Table:
    return scenario(
        times, FORK, (burst(t + 0.05, t + 0.5, every=0.02) for t in injection_times(times)), [1, 2, 3], gaps(times, 8)
    )


# ---- tables ---------------------------------------------------------------------------------------------------------
def not_spread(times: int) -> Table:
    """Subscribe, and publish a matching event four hops away in the same millisecond."""
    result = scenario(times, ROW, [], [4], run={"grace": 0})
    result["workload"] = {
        "subscribe": [
            {"hosts": [4], "filter": f'kind = "x{t:g}-{n}"', "at": t} for t in injection_times(times) for n in range(40)
        ],
        "publish": [
            {"hosts": [0], "at": t + 0.0002, "event": {"kind": f"x{t:g}-{n}"}}
            for t in injection_times(times)
            for n in range(40)
        ],
    }
    return result


def held_back(times: int) -> Table:
    """Crash relay 1, so that it cannot send ACTIVATE to the new end of the replacement link.

    While that end waits, it holds back other brokers' subscriptions, so the hosts behind it miss the events published
    beyond the link. The end has no subscription of its own, because those are announced at once.
    """
    faults = [link(0, "cut", 2, 3)]
    for t in injection_times(times):
        faults += [
            link(t - 4, "restore", 2, 3),
            {"at": t, "host": 1, "action": "crash"},
            {"at": t + 10, "host": 1, "action": "start"},
            link(t + 14, "cut", 2, 3),
        ]
    published = [burst(t + 4, t + 6, host=host, every=0.04) for t in injection_times(times) for host in (0, 2)]
    return scenario(
        times,
        FORK[:4],
        published,
        [0, 2],
        faults,
        node={"backfill_window": 0, "reconcile": "informed", "activate_wait": 8, "digest": False},
    )


def held_beyond(times: int) -> Table:
    """Like `held_back`, but publish one hop further away, where the stale subscription is not yet withdrawn."""
    result = held_back(times)
    result["mobility"]["positions"] = [*FORK[:4], [260, 0]]
    result["node"] |= {"unsubscription_timer": 12}
    for row in result["workload"]["publish"]:
        row["hosts"] = [4 if host == 2 else host for host in row["hosts"]]
    return result


def beyond_horizon(times: int) -> Table:
    return hops(times) | {"node": {"strategy": "semi_probabilistic", "horizon": 2, "link_fraction": 0}}


def selfish(times: int) -> Table:
    return hops(times) | {"groups": {"relay": {"hosts": [1], "node": {"selfish": True}}}}


def hops(times: int) -> Table:
    return scenario(times, ROW, (burst(t, t + 1, every=0.04) for t in injection_times(times)), [3, 4])


# ---- queues ----------------------------------------------------------------------------------------------------------
def full_channel(times: int) -> Table:
    return scenario(
        times,
        ROW,
        [event for t in injection_times(times) for event in at_once(t, 50, text="y" * 900)],
        [4],
        node={"backfill_window": 0, "channel_queue": 4096},
    )


def full_radio(times: int) -> Table:
    """Send each event once, in its own datagram, into a radio queue of two frames."""
    return scenario(
        times,
        ROW[:2],
        [event for t in injection_times(times) for event in at_once(t, 50, text="y" * 900)],
        [1],
        radio={"range": 110, "queue": 2},
        node={"backfill_window": 0, "retransmission": False},
    )


FLOOD = {"tree": "none", "strategy": "flood"}


# ---- frames ----------------------------------------------------------------------------------------------------------
def bad_radio(times: int) -> Table:
    """Sent once over a link that loses one frame in ten. On a busy machine that is enough to lose a link, too."""
    return scenario(
        times,
        ROW[:3],
        (burst(t, t + 9, every=0.05) for t in injection_times(times)),
        [1, 2],
        radio={"range": 110, "retries": 0, "links": [{"from": 0, "to": 1, "loss": 0.1}]},
        node={"backfill_window": 0, "retransmission": False},
    )


def bad_broadcasts(times: int, loss: float = 0.4) -> Table:
    return scenario(
        times,
        ROW[:3],
        (burst(t, t + 4, every=0.05) for t in injection_times(times)),
        [1, 2],
        radio={"range": 110, "loss": loss},
        node=FLOOD,
    )


# ---- hosts -----------------------------------------------------------------------------------------------------------
def next_down(times: int) -> Table:
    """Crash the relay while an alternative path is available."""
    faults = [link(0, "cut", 0, 3)]
    for t in injection_times(times):
        faults += [
            {"at": t, "host": 1, "action": "crash"},
            link(t, "restore", 0, 3),
            {"at": t + 8, "host": 1, "action": "start"},
            link(t + 12, "cut", 0, 3),
        ]
    bursts = (burst(t + 0.01, t + 0.15, every=0.004) for t in injection_times(times))
    return scenario(times, FORK, bursts, [2, 3], faults, node=UNNOTICED)


def publisher_down(times: int) -> Table:
    """Take the publisher down just after it publishes, before any frame is sent."""
    faults = [
        fault
        for t in injection_times(times)
        for fault in ({"at": t, "host": 0, "action": "crash"}, {"at": t + 5, "host": 0, "action": "start"})
    ]
    return scenario(
        times,
        FORK,
        (
            {"hosts": [0], "at": t - 0.00001, "event": {"kind": "x", "n": n}}
            for t in injection_times(times)
            for n in range(20)
        ),
        [1, 2, 3],
        faults,
    )


# ---- time ------------------------------------------------------------------------------------------------------------
def late_backfill(times: int) -> Table:
    result = in_flight(times)
    result["node"] = {}
    result["run"] |= {"deadline": 0.5}
    return result


def late_frames(times: int) -> Table:
    return scenario(
        times,
        ROW,
        (burst(t, t + 3, every=0.05) for t in injection_times(times)),
        [4],
        radio={"range": 110, "delay": 0.03},
        run={"deadline": 0.1},
    )


# ---- clients that roam -----------------------------------------------------------------------------------------------
def away(times: int) -> Table:
    """Device 4 is out of every broker's range, and its buffered events expire after a second."""
    faults = [fault for t in injection_times(times) for fault in (link(t, "cut", 0, 4), link(t + 7, "restore", 0, 4))]
    return scenario(
        times,
        FORK,
        (burst(t + 3, t + 5, host=2, every=0.05) for t in injection_times(times)),
        [4],
        faults,
        run={"deadline": 6},
        node={"client_age": 1},
        workload={"roam": [4]},
    )


def client_between(times: int) -> Table:
    """Only device 1 is in range of both the publisher and the subscriber."""
    published = [burst(t, t + 0.5) for t in injection_times(times)]
    return scenario(times, ROW[:3], published, [2], workload={"roam": [1]})


# ---- records ---------------------------------------------------------------------------------------------------------
def corrupted(times: int) -> Table:
    """Without digests, nothing brings back the publisher's only route."""
    faults = [{"at": SETTLED - 1, "action": "corrupt", "hosts": [0], "share": 1}] * 20
    return scenario(
        times, ROW, [burst(t, t + 0.5) for t in injection_times(times)], [2], faults, node={"digest": False}
    )


def rejected(times: int, **node: object) -> Table:
    """More events at a time than the host in the middle may record; once is enough."""
    published = [burst(t, t + 1.5, every=0.005) for t in injection_times(1)]
    return scenario(1, ROW[:3], published, [1, 2], node={"secret": "emulated", "signatures": True, **node})


def one_way(times: int) -> Table:
    """The subscriber hears the publisher, but its own frames do not reach back."""
    published = [burst(t, t + 0.5) for t in injection_times(times)]
    return scenario(times, [[0, 0], [200, 0]], published, [1], hosts={"0": {"range": 250}})


def central_broker_down(times: int) -> Table:
    """The publisher and the subscriber remain neighbors."""
    faults = [{"at": t, "action": "crash", "host": 2, "duration": 9} for t in injection_times(times)]
    published = [burst(t + 0.1, t + 0.6) for t in injection_times(times)]
    result = scenario(times, ROW[:3], published, [1], faults)
    return result | {"node": {"strategy": "aodv", "central_broker": 2, "central_retries": 0}}


def undisturbed(times: int) -> Table:
    return scenario(times, ROW[:3], [burst(t, t + 0.5) for t in injection_times(times)], [2])


def unrecorded(times: int) -> Table:
    return hops(times)


INJECTIONS = {
    "partitioned": Injection("partitioned", partitioned),
    "weak link": Injection("weak_link", lambda times: bad_broadcasts(times, loss=0.6)),
    "apart": Injection("no_end_to_end_path", apart),
    "one way": Injection("no_end_to_end_path", one_way, "one-way link"),
    "in flight": Injection("link_broke", in_flight, "a link broke while it carried the event"),
    "seeking": Injection("tree_repair", seeking),
    "unmerged": Injection("separate_trees", unmerged),
    "not spread": Injection("stale_route", not_spread, "had no matching subscription", real=False),
    "held back": Injection("stale_route", held_back, "a reconciler held it back"),
    "held beyond": Injection("stale_route", held_beyond, "a reconciler held it back"),
    "hops": Injection("stale_route", hops, "hop limit", real=False, limit=2),
    "horizon": Injection("not_forwarded", beyond_horizon, "no host sent it towards the subscriber"),
    "selfish": Injection("selfish", selfish, "selfish host 1 did not"),
    "corrupted": Injection("corrupted", corrupted),
    "full channel": Injection("overflow", full_channel, "a queue on the way was full"),
    "full radio": Injection("congestion", full_radio, "the radio's queue was full", real=False),
    "bad radio": Injection("radio", bad_radio, "the frame of host 0 faded before host 1", real=False),
    "bad broadcasts": Injection("radio", bad_broadcasts, "faded before host", real_detail="broadcast in range of"),
    "next down": Injection("node_down", next_down, "the next host on its way was down"),
    "publisher down": Injection("node_down", publisher_down, "a host went down with it", real=False),
    "central broker": Injection("central_broker", central_broker_down, "the central broker was down", real=False),
    "late backfill": Injection("late", late_backfill, "a backfill"),
    "late frames": Injection("late", late_frames, "in its publisher's order"),
    "client between": Injection("partitioned", client_between, "a roaming client as a relay"),
    "away": Injection("handoff", away),
    "rejected": Injection("rejected", rejected, real=False, distrusting=1),
    "rejected flood": Injection(
        "rejected", lambda times: rejected(times, tree="none", strategy="flood"), real=False, distrusting=1
    ),
    "misdated": Injection("withheld", undisturbed, "before the restart", real=False, misdating=True),
    "unrecorded": Injection("unknown", unrecorded, limit=2, real=False, silence=1),
}
