"""The figures on recovery as data: their swept parameters, curves and quantities.

The axes are those of Costa, Migliavacca, Picco, Cugola, "Epidemic Algorithms for Reliable Content-Based
Publish-Subscribe: An Evaluation" (ICDCS 2004): link error rate, interval between reconfigurations, buffer size, gossip
interval, number of patterns, number of subscribers. We did not have its text, so the values are ours;
docs/results/epidemic.md says what depends on them. Parameters are those of `roamcast reproduce overlay`; of the figures
over radio, a scenario's keys.
"""

from __future__ import annotations

from roamcast.emulation.reproduction.evaluation import Panel, Series, Sweep
from roamcast.emulation.studies.engine import Params

ALGORITHMS = ("none", "push", "subscriber_pull", "publisher_pull", "combined")
PULLS = ("subscriber_pull", "publisher_pull")

# An event can be recovered for 3 s (60 gossip intervals). Caches and lost buffers are therefore in steady state 3 s
# after the last subscription, when the measurement begins. It covers the events that expire before the run ends.
BASE: Params = {
    "dispatchers": 30,
    "available": 21,
    "patterns": 2,
    "letters": 1,
    "subscribers": 1.0,
    "publish": 5.0,
    "settled": 0.5,
    "first": 3.5,
    "last": 5.0,
    "duration": 8.0,
    "cache_lifetime": 3.0,
    "lost_patience": 3.0,
    "rate": 0.0,
    "loss": 0.1,
    "gossip_interval": 0.05,
    "cache_bytes": 131072,
}
# As in BASE, a pattern has three subscribers, and about a tenth of the dispatchers want an event.
LARGE = BASE | {"dispatchers": 100, "available": 70, "letters": 3}
# Error-free links, which keep breaking while events are recovered; tables follow by deferred unsubscription.
BREAKING = BASE | {"loss": 0.0, "protocol": "timed", "last": 7.8}

LOSS = ("loss", (0.02, 0.05, 0.1, 0.2))
RATE = ("rate", (0.67, 2.0, 5.0, 12.0))
BUFFER = ("cache_bytes", (8192, 16384, 32768, 65536, 131072))
GOSSIP = ("gossip_interval", (0.025, 0.05, 0.1, 0.2, 0.4))
PATTERNS = ("available", (18, 35, 70, 140, 280))
SUBSCRIBERS = ("subscribers", (0.1, 0.25, 0.5, 1.0))
FRAMES = ("radio.loss", (0.0, 0.1, 0.2))

DELIVERED = "delivered (%)"
OVERHEAD = "overhead bits (% of event bits)"
SENT = "recovery messages per dispatcher per s"


def curves(*more: Series, names: tuple[str, ...] = ALGORITHMS, key: str = "recovery") -> tuple[Series, ...]:
    return (*(Series(name, {key: name}) for name in names), *more)


def three(
    figure: str,
    about: str,
    sweep: Sweep,
    xlabel: str,
    base: Params = BASE,
    log: bool = False,
    more: tuple[Series, ...] = (),
) -> tuple[Panel, ...]:
    """Return panels of delivery, and of recovery's overhead in bits and in messages."""
    active = curves(*more, names=ALGORITHMS[1:])
    return (
        Panel(
            figure, "-delivery", f"{about}: delivery", "delivery", DELIVERED, sweep, xlabel, curves(*more), base, log
        ),
        Panel(figure, "-bits", f"{about}: overhead", "overhead", OVERHEAD, sweep, xlabel, active, base, log),
        Panel(figure, "-messages", f"{about}: messages", "messages", SENT, sweep, xlabel, active, base, log),
    )


# As topologies/park-30.toml, but shorter; an event may come within 20 gossip intervals.
PARK: Params = {
    "hosts.count": 30,
    "mobility.model": "random_waypoint",
    "mobility.area": [600, 600],
    "mobility.speed": [0.5, 2],
    "mobility.pause": [0, 30],
    "radio.range": 150,
    "workload.kinds": 20,
    "workload.subscriptions": 2,
    "workload.publish_interval": 5,
    "workload.payload": 0,
    "node.preset": "published",
    "run.duration": 70,
    "run.warm_up": 20,
    "run.deadline": 20.0,
}
BOUND = Series("bound", {"node.recovery": "none"}, "bound")


def radio(figure: str, about: str, **more: object) -> tuple[Panel, ...]:
    frames = "share of frames that the radio loses"
    base = PARK | more
    return (
        Panel(
            figure,
            "-delivery",
            f"{about}: delivery",
            "delivery",
            DELIVERED,
            FRAMES,
            frames,
            curves(BOUND, key="node.recovery"),
            base,
            seed="run.seed",
        ),
        Panel(
            figure,
            "-bytes",
            f"{about}: all that is sent",
            "bytes",
            "byte per host and s",
            FRAMES,
            frames,
            curves(key="node.recovery"),
            base,
            seed="run.seed",
        ),
    )


ADAPTIVE = (Series("push, adaptive", {"recovery": "push", "gossip_adaptive": True}),)

PANELS: tuple[Panel, ...] = (
    *three("large", "100 dispatchers", ("loss", (0.1,)), "share of messages that a link loses", LARGE),
    *three("loss", "Link error rate", LOSS, "share of messages that a link loses"),
    Panel(
        "loss",
        "-said",
        "Computed delivery over lossy links",
        "said",
        DELIVERED,
        LOSS,
        "",
        curves(names=("none",)),
        BASE,
        drawn=False,
    ),
    Panel(
        "large",
        "-round",
        "100 dispatchers: bits of a gossip round",
        "round",
        "kbit per dispatcher and round",
        ("loss", (0.1,)),
        "",
        curves(names=ALGORITHMS[1:]),
        LARGE,
        drawn=False,
    ),
    *three(
        "interval",
        "Interval between reconfigurations",
        RATE,
        "reconfigurations a second",
        BREAKING,
        log=True,
        more=ADAPTIVE,
    ),
    *three("buffer", "Buffer size, 100 dispatchers", BUFFER, "cache of a dispatcher (byte)", LARGE, log=True),
    *three("gossip", "Gossip interval", GOSSIP, "gossip interval (s)", log=True),
    Panel(
        "gossip",
        "-late",
        "Gossip interval: how late recovered events are",
        "late",
        "median (s)",
        GOSSIP,
        "gossip interval (s)",
        curves(names=ALGORITHMS[1:]),
        BASE,
        log=True,
    ),
    *three("patterns", "Patterns, 100 dispatchers", PATTERNS, "available patterns", LARGE, log=True),
    *three("subscribers", "Number of subscribers", SUBSCRIBERS, "share of dispatchers that subscribe"),
    *radio("radio", "MAODV under random waypoint, links that retransmit"),
    *radio(
        "once", "MAODV under random waypoint, events sent once", **{"node.retransmission": False, "radio.retries": 0}
    ),
)
