"""The parameters of an overlay run: the paper's Table I, and the choices that the paper leaves open.

cugola-frey-murphy-picco-dynamic-topology, section V-A. The defaults are Table I's, but without events (publish = 0), as
in the paper's figures on subscription tables.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from difflib import get_close_matches
from typing import Any

from roamcast.node.schema import config
from roamcast.node.schema.config_types import Keys

NODE = Keys()  # with its defaults
PROTOCOLS = tuple(config.keys()["reconcile"].choices)
STRATEGIES = ("subscription", "event")  # the others need a root, or a radio
TREES = {
    "balanced": "as flat as its degree allows",
    "random": "the older name of recursive: each dispatcher joins an earlier one that has room",
    "recursive": "each dispatcher joins an earlier one that has room",
    "labelled": "any tree of numbered dispatchers is equally likely (Pruefer's code, none above the degree)",
    "kruskal": "two dispatchers of different parts, equally likely among those with room, join until all are one",
}
REPLACEMENTS = {
    "uniform": "any link that reconnects, equally likely",
    "shared": "any link that shares an old end with it, equally likely",
    "seeker": "one that a random old end finds on the other side",
    "any_two": "any link between any two parts, equally likely",
    "end_any": "one that a random old end finds in any other part",
}
MEMORIES = ("sent", "none")
ENTRIES = ("taken", "kept")
NUMBERINGS = ("chance", "root", "leaves")
FLUSHES = (*config.keys()["flush"].choices, "none")
RECOVERY = ("recovery", *config.dependent_keys("recovery"), "cache_bytes", "cache_eviction")  # passed on to the nodes


BIN = 0.1  # s, the resolution of time series
TYPE_NAMES = {int: "a whole number", float: "a number", bool: "true or false", str: "a text"}


class OverlayError(ValueError):
    """An invalid parameter. The message names the key, its value and the valid values."""


@dataclass(frozen=True, slots=True)
class Parameters:
    """One run. Times in s, rates in 1/s, sizes in bit."""

    protocol: str = "strawman"
    strategy: str = "subscription"  # how events find their way
    flush: str = "broadcast"  # how FLUSH spreads; none: informed on its timers alone
    memory: str = "sent"  # remember the subscriptions sent, as the node does; none: literal.py
    entries: str = "taken"  # of a lost link: out of the table at once; kept: when they are processed
    seed: int = 1
    # Table I
    dispatchers: int = 100  # N
    degree: int = 4  # delta, at most
    available: int = 96  # Pi, patterns
    patterns: int = 7  # pi, per subscriber
    letters: int = 9  # mu, of an event
    subscribers: float = 0.2  # sigma_s, share of the dispatchers
    publish: float = 0.0  # epsilon, per dispatcher; Table I has 1, figures 13 to 20 and 27 to 29 0
    rate: float = 3.0  # rho, reconfigurations a second
    repair: float = 0.1  # t_rep
    unsubscription_timer: float = 0.15  # T_u
    subscription_timer: float = 0.15  # T_s
    # section V-A, in prose
    tree: str = "balanced"  # at the start: TREES
    duration: float = 8.0
    first: float = 3.0  # reconfigurations begin ...
    last: float = 7.0  # ... and end: later ones do not start
    settled: float = 2.0  # the stable core subscribes before, and not after
    core: float = 1.0  # share of the dispatchers that are the stable core
    bandwidth: float = 1e7
    loss: float = 0.0  # rate at which a link loses events, which nobody repeats
    # costa-epidemic-reliability: the keys of a node's configuration; the paper gives no values
    recovery: str = "none"
    gossip_interval: float = 0.1  # s
    gossip_adaptive: bool = NODE.gossip_adaptive
    gossip_forward: float = NODE.gossip_forward  # P_forward
    gossip_subscribers: float = NODE.gossip_subscribers
    lost_patience: float = NODE.lost_patience  # s
    cache_bytes: int = 262144
    cache_lifetime: float = NODE.cache_lifetime  # s
    cache_eviction: str = NODE.cache_eviction
    # not specified by the papers
    replacement: str = "seeker"  # which link takes a broken one's place: graph.Graph.replacement
    numbering: str = "chance"  # who has low numbers; a reconfiguration path begins at the lower old end
    churn: float = 1.0  # (un)subscriptions a second of each subscriber outside the core
    pattern_bits: float = 1000.0  # of a pattern in SUB, UNSUB, REC, ACTIVATE
    event_bits: float = 1000.0
    control_bits: float = 100.0  # of a message without patterns: Table II's tenth
    number_bits: float = 32.0  # of a number in recovery's messages and tags: sizes.numbers

    def __post_init__(self) -> None:
        for key, choices in (
            ("protocol", PROTOCOLS),
            ("strategy", STRATEGIES),
            ("flush", FLUSHES),
            ("recovery", config.keys()["recovery"].choices),
            ("cache_eviction", config.keys()["cache_eviction"].choices),
            ("tree", TREES),
            ("replacement", REPLACEMENTS),
            ("numbering", NUMBERINGS),
            ("memory", MEMORIES),
            ("entries", ENTRIES),
        ):
            if getattr(self, key) not in choices:
                raise OverlayError(f"{key}: found {getattr(self, key)!r}; one of {', '.join(choices)}")
        for key, least, most in (
            ("seed", 0, 2**32 - 1),
            ("dispatchers", 4, 5000),
            ("degree", 3, 64),
            ("available", 1, 4096),
            ("patterns", 1, self.available),
            ("letters", 1, 64),
            ("subscribers", 0, 1),
            ("publish", 0, 1000),
            ("loss", 0, 1),
            ("rate", 0, 1000),
            ("repair", 0.001, 10),
            ("unsubscription_timer", 0, 60),
            ("subscription_timer", 0, 60),
            ("duration", 0.5, 600),
            ("first", 0, self.duration),
            ("last", self.first, self.duration),
            ("settled", 0, self.first),
            ("core", 0, 1),
            ("bandwidth", 1e3, 1e12),
            ("churn", 0, 1000),
            ("pattern_bits", 1, 1e6),
            ("event_bits", 1, 1e6),
            ("control_bits", 1, 1e6),
            ("number_bits", 1, 1e6),
        ):
            found = getattr(self, key)
            if not least <= found <= most:  # also refuses NaN
                raise OverlayError(f"{key}: found {_format(found)}; from {_format(least)} to {_format(most)}")
        for key in RECOVERY:
            if (bounds := config.keys()[key].range) and not bounds[0] <= getattr(self, key) <= bounds[1]:
                raise OverlayError(
                    f"{key}: found {_format(getattr(self, key))}; from {_format(bounds[0])} to {_format(bounds[1])}"
                )
        if abs(self.first / BIN - round(self.first / BIN)) > 1e-6:
            raise OverlayError(f"first: found {_format(self.first)}; a multiple of {BIN}, as counting begins at one")
        if round(self.first / BIN) >= round(self.duration / BIN):
            raise OverlayError(
                f"first: found {_format(self.first)} with duration {_format(self.duration)}; at least {BIN} less, as "
                "counting begins there"
            )
        for key, what, hint in config.conflicts(
            config.defaults() | {"strategy": self.strategy, "recovery": self.recovery}
        ):
            raise OverlayError(f"{key}: found {what}; {hint}".replace("node.", ""))
        self._check_variant()
        if self.strategy != "subscription" and self.protocol != "strawman":
            raise OverlayError(
                f"protocol: found {self.protocol!r} with strategy {self.strategy!r}, which has no "
                "subscription tables to reconcile; leave protocol at strawman"
            )

    def _check_variant(self) -> None:
        """Refuse variants of the pseudocode that conflict or have no effect."""
        if self.flush == "none" and self.protocol != "informed":
            raise OverlayError(
                f"flush: found 'none' with protocol {self.protocol!r}; informed alone has timers for "
                "all that FLUSH does, and notified without FLUSH is timed"
            )
        if self.memory == "none" and (self.protocol == "path" or self.strategy != "subscription"):
            what = (
                "protocol 'path', whose figure 11 already defines what is remembered"
                if self.protocol == "path"
                else (f"strategy {self.strategy!r}, which does not forward subscriptions")
            )
            raise OverlayError(f"memory: found 'none' with {what}; leave memory at sent")
        if self.entries == "kept" and (self.memory != "none" or self.protocol == "strawman" or self.recovery != "none"):
            raise OverlayError(
                f"entries: found 'kept' with protocol {self.protocol!r}, memory {self.memory!r}, "
                f"recovery {self.recovery!r}; it goes with timed, notified or informed, memory none and "
                "no recovery"
            )

    @classmethod
    def of(cls, values: Mapping[str, object]) -> Parameters:
        """Build parameters from a mapping, converting strings. Raises OverlayError."""
        kinds: dict[str, type[Any]] = {field.name: type(field.default) for field in dataclasses.fields(cls)}
        chosen: dict[str, Any] = {}
        for key, value in values.items():
            if key not in kinds:
                near = get_close_matches(key, kinds, 1, 0.5)
                meant = f"did you mean {near[0]}?" if near else f"known: {', '.join(kinds)}"
                raise OverlayError(f"{key}: no such parameter; {meant}")
            kind = kinds[key]
            if kind is bool and isinstance(value, str):
                value = {"true": True, "false": False}.get(value, value)
            try:
                chosen[key] = kind(value)
                exact = kind is str or isinstance(value, str) or value == chosen[key]
            except (TypeError, ValueError, OverflowError):
                exact = False
            if not exact or isinstance(value, bool) != (kind is bool):
                raise OverlayError(f"{key}: found {value!r}; {TYPE_NAMES[kind]}")
        return cls(**chosen)

    def warnings(self) -> Iterator[str]:
        """Yield a warning for each changed parameter that has no effect or distorts a count."""
        chosen = {"strategy": self.strategy, "reconcile": self.protocol, "recovery": self.recovery}
        idle = [
            (keys, without.replace("node.reconcile", "protocol").replace("node.", ""))
            for keys, without in config.unused_keys(config.defaults() | chosen)
        ]
        if not self.publish:
            idle.append((("loss", "letters", "event_bits"), "events; give publish"))
        changed = {field.name for field in dataclasses.fields(self) if getattr(self, field.name) != field.default}
        reasons = {key: without for keys, without in reversed(idle) for key in keys}
        yield from (f"{key}: has no effect without {why}" for key, why in reasons.items() if key in changed)
        if self.rate and not self.changes:
            yield f"rate: {self.rate:g} a second for {self.last - self.first:g} s rounds to no reconfiguration"
        if self.changes:
            yield from self._warn_early_end()

    def _warn_early_end(self) -> Iterator[str]:
        """Warn if the run ends before its last reconfiguration does."""
        broken = self.first + (self.changes - 1) / self.rate
        ends = [("last", "the last link is replaced", broken + self.repair)]
        if self.protocol == "timed" or self.flush == "none":  # FLUSH and REC do not wait for the timers
            ends.append(("unsubscription_timer", "it last expires", broken + self.unsubscription_timer))
        if self.flush == "none":
            ends.append(("subscription_timer", "it last expires", broken + self.repair + self.subscription_timer))
        for key, what, late in [end for end in ends if end[2] >= self.duration][:1]:
            yield (
                f"{key}: {what} at {late:g} s, but the run ends at {self.duration:g} s, so the cost per "
                "reconfiguration is too low; use a longer duration"
            )

    @property
    def changes(self) -> int:
        """The number of reconfigurations."""
        return round((self.last - self.first) * self.rate)

    def as_dict(self) -> dict[str, object]:
        return dataclasses.asdict(self)


def _format(number: float) -> str:
    """Format a number without rounding integers."""
    return str(number) if isinstance(number, int) else f"{number:.15g}"
