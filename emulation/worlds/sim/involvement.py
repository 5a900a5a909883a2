"""Track the brokers involved in each reconfiguration (cugola-frey-murphy-picco-dynamic-topology, section V-C.5).

Involved are the endpoints of the lost and the new link, and every receiver of a routing message that the change caused.
Messages and timers inherit the current cause, which separates overlapping reconfigurations. The wire format is
unchanged: a message is identified by its position in its channel.
"""

from collections.abc import Callable, Sequence

from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.endpoint import Decode
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.environment import Environment, EnvironmentWrapper, Timer
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId

ROUTING_MESSAGES = wire.having("updates_routes")


type Cause = tuple[str, LinkId]  # ("lost", the link that was lost), or ("gained", a new one that replaces none)


class Involvement:
    """Tracker for one run, whose `broker` method is the broker factory.

    `changes` maps each cause to the brokers involved, and `began` to its start time (s).
    """

    def __init__(self) -> None:
        self.changes: dict[Cause, set[NodeId]] = {}
        self.began: dict[Cause, float] = {}
        self.cause: Cause | None = None  # of the action being run
        self._replaces: dict[LinkId, LinkId] = {}  # new link -> lost link
        self._queued: dict[tuple[LinkId, NodeId, int], Cause] = {}  # link, sender, position in the channel

    def broker(self, node: NodeId, epoch: int, config: NodeConfig, env: Environment, decode: Decode) -> Broker:
        return _TrackedBroker(self, node, epoch, config, env, decode)

    def lost(self, since: float) -> list[int]:
        """Return the number of brokers involved in each link loss from time `since` (s) on."""
        return [
            len(brokers) for cause, brokers in self.changes.items() if cause[0] == "lost" and self.began[cause] >= since
        ]

    def run_with_cause(self, cause: Cause | None, action: Callable[[], None]) -> None:
        """Run `action` with `cause` as the current cause."""
        before = self.cause
        self.cause = cause
        try:
            action()
        finally:
            self.cause = before

    def begin(self, cause: Cause, time: float, link: LinkId) -> Cause:
        """Register a cause, and count the endpoints of `link` as involved."""
        self.began.setdefault(cause, time)
        self.changes.setdefault(cause, set()).update(link[:2])
        return cause

    def gained(self, link: LinkId) -> Cause:
        return ("lost", self._replaces[link]) if link in self._replaces else ("gained", link)

    def replaced(self, lost: LinkId, new: LinkId) -> Cause:
        self._replaces[new] = lost
        return "lost", lost

    def queued(self, link: LinkId, sender: NodeId, position: int) -> None:
        if self.cause is not None:
            self._queued[link, sender, position] = self.cause

    def received(self, link: LinkId, sender: NodeId, position: int) -> Cause | None:
        return self._queued.pop((link, sender, position), None)


class _TrackedEnvironment(EnvironmentWrapper):
    """An environment whose timers inherit the current cause."""

    def __init__(self, tracker: Involvement, env: Environment) -> None:
        super().__init__(env)
        self._tracker = tracker

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        tracker = self._tracker
        cause = self._tracker.cause
        if cause is None:
            return self._env.call_later(delay, action)
        return self._env.call_later(delay, lambda: tracker.run_with_cause(cause, action))


@mypyc_attr(allow_interpreted_subclasses=True)
class _TrackedLinks(ChannelManager):
    """Channels that tag each queued message with the current cause."""

    tracker: Involvement

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        if type(message) is wire.Event:
            super().send(links, message)
            return
        before = [self.sent_position(link) for link in links]
        super().send(links, message)
        for link, position in zip(links, before):
            after = self.sent_position(link)
            if after != position:  # else the queue was full
                self.tracker.queued(link, self._local, after)


@mypyc_attr(allow_interpreted_subclasses=True)
class _TrackedCore(RoutingCore):
    """A core that handles each message and each change of the tree under its cause."""

    tracker: Involvement
    now: Callable[[], float]  # the world's time, regardless of `time_scale`

    def link_message(self, link: LinkId, message: wire.Message) -> None:
        tracker = self.tracker
        handle = super().link_message
        if type(message) is wire.Event:
            handle(link, message)
            return
        cause = tracker.received(
            link, link.other_end(self._endpoint.local.node), self._channels.received_position(link)
        )
        if cause is not None and type(message) in ROUTING_MESSAGES:
            tracker.changes[cause].add(self._endpoint.local.node)
        tracker.run_with_cause(cause, lambda: handle(link, message))

    def routed_message(self, route: tuple[NodeId, ...], message: wire.Message) -> None:
        reconfiguration_id = getattr(message, "reconfiguration_id", None)
        if reconfiguration_id is None and self.tracker.cause is None:
            super().routed_message(route, message)
            return
        cause = None if reconfiguration_id is None else ("lost", LinkId(*reconfiguration_id))
        handle = super().routed_message
        self.tracker.run_with_cause(cause if cause in self.tracker.changes else None, lambda: handle(route, message))

    def gained(self, link: LinkId) -> None:
        handle = super().gained
        self._track(self.tracker.gained(link), link, lambda: handle(link))

    def lost(self, link: LinkId, reason: str) -> None:
        handle = super().lost
        self._track(("lost", link), link, lambda: handle(link, reason))

    def replaced(
        self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: tuple[NodeId, ...] | None, role: str
    ) -> None:
        handle = super().replaced
        self._track(
            self.tracker.replaced(reconfiguration_id, new),
            new,
            lambda: handle(reconfiguration_id, lost, new, path, role),
        )

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        handle = super().abandoned
        self._track(("lost", reconfiguration_id), reconfiguration_id, lambda: handle(reconfiguration_id))

    def _track(self, cause: Cause, link: LinkId, action: Callable[[], None]) -> None:
        self.tracker.run_with_cause(self.tracker.begin(cause, self.now(), link), action)


class _TrackedBroker(Broker):
    channel_manager_class = _TrackedLinks
    core_class = _TrackedCore

    def __init__(
        self, tracker: Involvement, node: NodeId, epoch: int, config: NodeConfig, env: Environment, decode: Decode
    ) -> None:
        super().__init__(node, epoch, config, _TrackedEnvironment(tracker, env), decode)
        assert isinstance(self.links, _TrackedLinks)
        assert isinstance(self.core, _TrackedCore)
        self.links.tracker = self.core.tracker = tracker
        self.core.now = env.now
