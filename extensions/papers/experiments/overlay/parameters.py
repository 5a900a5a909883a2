"""The parameters of an overlay run: the paper's Table I, and the choices that the paper leaves open.

cugola-frey-murphy-picco-dynamic-topology, section V-A. The defaults are Table I's, but without events (publish = 0), as
in the paper's figures on subscription tables.
"""

from collections.abc import Iterable, Iterator, Mapping
from difflib import get_close_matches
from typing import Annotated

from pydantic import Field, GetPydanticSchema, ValidationError
from pydantic_core import core_schema

from roamcast.errors import RoamcastError
from roamcast.node.schema import config
from roamcast.node.schema.config_types import Keys
from roamcast.topologies.scenario.schema.base import Section, Share
from roamcast.topologies.scenario.schema_errors import from_validation

NODE = Keys()  # with its defaults
PROTOCOLS = tuple(name for name in config.keys()["reconcile"].choices if name != "none")
STRATEGIES = ("subscription", "event")  # the others need a root, or a radio
TREES = {
    "balanced": "as flat as its degree allows",
    "recursive": "each dispatcher joins an earlier one that has room",
}
MEMORIES = ("sent", "none")
RECOVERY = ("recovery", *config.dependent_keys("recovery"), "cache_bytes", "cache_eviction")  # passed on to the nodes


BIN = 0.1  # s, the resolution of time series


class OverlayError(RoamcastError):
    """An invalid parameter. The message names the key, its value and the valid values."""


def _one_of(choices: Iterable[str]) -> GetPydanticSchema:
    """Return the constraint of a `Literal`, for choices that are known only at run time."""
    return GetPydanticSchema(lambda *_: core_schema.literal_schema(list(choices)))


def _as_in_node(name: str) -> object:
    """Return the constraint of the node setting with this name."""
    key = config.keys()[name]
    return _one_of(key.choices) if key.range is None else Field(ge=key.range[0], le=key.range[1])


class Parameters(Section):
    """One run. Times in s, rates in 1/s, sizes in bit."""

    protocol: Annotated[str, _one_of(PROTOCOLS)] = "strawman"
    strategy: Annotated[str, _one_of(STRATEGIES)] = "subscription"  # how events find their way
    flush: Annotated[str, _as_in_node("flush")] = "broadcast"  # how FLUSH spreads
    # remember the subscriptions sent, as the node does; none: literal.py
    memory: Annotated[str, _one_of(MEMORIES)] = "sent"
    seed: Annotated[int, Field(ge=0, le=2**32 - 1)] = 1
    # Table I
    dispatchers: Annotated[int, Field(ge=4, le=5000)] = 100  # N
    degree: Annotated[int, Field(ge=3, le=64)] = 4  # delta, at most
    available: Annotated[int, Field(ge=1, le=4096)] = 96  # Pi, patterns
    patterns: Annotated[int, Field(ge=1)] = 7  # pi, per subscriber
    letters: Annotated[int, Field(ge=1, le=64)] = 9  # mu, of an event
    subscribers: Share = 0.2  # sigma_s, share of the dispatchers
    # epsilon, per dispatcher; Table I has 1, figures 13 to 20 and 27 to 29 0
    publish: Annotated[float, Field(ge=0, le=1000)] = 0.0
    rate: Annotated[float, Field(ge=0, le=1000)] = 3.0  # rho, reconfigurations a second
    repair: Annotated[float, Field(ge=0.001, le=10)] = 0.1  # t_rep
    unsubscription_timer: Annotated[float, Field(ge=0, le=60)] = 0.15  # T_u
    subscription_timer: Annotated[float, Field(ge=0, le=60)] = 0.15  # T_s
    # section V-A, in prose
    tree: Annotated[str, _one_of(TREES)] = "balanced"  # at the start: TREES
    duration: Annotated[float, Field(ge=0.5, le=600)] = 8.0
    first: Annotated[float, Field(ge=0)] = 3.0  # reconfigurations begin ...
    last: Annotated[float, Field(ge=0)] = 7.0  # ... and end: later ones do not start
    settled: Annotated[float, Field(ge=0)] = 2.0  # the stable core subscribes before, and not after
    core: Share = 1.0  # share of the dispatchers that are the stable core
    bandwidth: Annotated[float, Field(ge=1e3, le=1e12)] = 1e7
    loss: Share = 0.0  # rate at which a link loses events, which nobody repeats
    # costa-epidemic-reliability: the keys of a node's configuration; the paper gives no values
    recovery: Annotated[str, _as_in_node("recovery")] = "none"
    gossip_interval: Annotated[float, _as_in_node("gossip_interval")] = 0.1  # s
    gossip_adaptive: bool = NODE.gossip_adaptive
    gossip_forward: Annotated[float, _as_in_node("gossip_forward")] = NODE.gossip_forward  # P_forward
    gossip_subscribers: Annotated[float, _as_in_node("gossip_subscribers")] = NODE.gossip_subscribers
    gossip_counters: bool = False  # COUNTERS, which are our addition
    lost_patience: Annotated[float, _as_in_node("lost_patience")] = NODE.lost_patience  # s
    cache_bytes: Annotated[int, _as_in_node("cache_bytes")] = 262144
    cache_lifetime: Annotated[float, _as_in_node("cache_lifetime")] = NODE.cache_lifetime  # s
    cache_eviction: Annotated[str, _as_in_node("cache_eviction")] = NODE.cache_eviction
    # not specified by the papers
    # (un)subscriptions a second of each subscriber outside the core
    churn: Annotated[float, Field(ge=0, le=1000)] = 1.0
    pattern_bits: Annotated[float, Field(ge=1, le=1e6)] = 1000.0  # of a pattern in SUB, UNSUB, REC, ACTIVATE
    event_bits: Annotated[float, Field(ge=1, le=1e6)] = 1000.0
    control_bits: Annotated[float, Field(ge=1, le=1e6)] = 100.0  # of a message without patterns: Table II's tenth
    # of a number in recovery's messages and tags: sizes.numbers
    number_bits: Annotated[float, Field(ge=1, le=1e6)] = 32.0

    def model_post_init(self, context: object, /) -> None:
        """Check the rules that involve several parameters. Raises OverlayError."""
        for key, least, most in (
            ("patterns", 1, self.available),
            ("first", 0, self.duration),
            ("last", self.first, self.duration),
            ("settled", 0, self.first),
        ):
            if not least <= (found := getattr(self, key)) <= most:
                raise OverlayError(f"{key}: found {_format(found)}; from {_format(least)} to {_format(most)}")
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
        if self.memory == "none" and (self.protocol == "path" or self.strategy != "subscription"):
            what = (
                "protocol 'path', whose figure 11 already defines what is remembered"
                if self.protocol == "path"
                else (f"strategy {self.strategy!r}, which does not forward subscriptions")
            )
            raise OverlayError(f"memory: found 'none' with {what}; leave memory at sent")
        if self.memory == "none" and self.protocol == "informed" and self.recovery != "none":
            raise OverlayError(
                f"memory: found 'none' with protocol 'informed' and recovery {self.recovery!r}, which would gossip "
                "over the lost link; leave memory at sent"
            )

    @classmethod
    def of(cls, values: Mapping[str, object]) -> Parameters:
        """Return the parameters with these values. Raises OverlayError, with one line per problem."""
        for key in values:
            if key not in cls.model_fields:
                near = get_close_matches(key, cls.model_fields, 1, 0.5)
                meant = f"did you mean {near[0]}?" if near else f"known: {', '.join(cls.model_fields)}"
                raise OverlayError(f"{key}: no such parameter; {meant}")
        try:
            return cls.model_validate(dict(values))
        except ValidationError as error:
            problems, _, _ = from_validation("overlay", error, cls)
            raise OverlayError("\n".join(problems)) from None

    def warnings(self) -> Iterator[str]:
        """Yield a warning for each changed parameter that has no effect or distorts a count."""
        chosen = {"strategy": self.strategy, "reconcile": self.protocol, "recovery": self.recovery}
        idle = [
            (keys, without.replace("node.reconcile", "protocol").replace("node.", ""))
            for keys, without in config.unused_keys(config.defaults() | chosen)
        ]
        if not self.publish:
            idle.append((("loss", "letters", "event_bits"), "events; give publish"))
        changed = self.model_dump(exclude_defaults=True)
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
        if self.protocol == "timed":  # FLUSH and REC do not wait for the timers
            ends.append(("unsubscription_timer", "it last expires", broken + self.unsubscription_timer))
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
        return self.model_dump()


def _format(number: float) -> str:
    """Format a number without rounding integers."""
    return str(number) if isinstance(number, int) else f"{number:.15g}"
