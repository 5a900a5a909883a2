"""Reservation of a reconfiguration path, so that each broker joins one reconfiguration at a time.

The protocol of cugola-frey-murphy-picco-dynamic-topology, section IV-C, does not tolerate overlapping paths. We
therefore send RESERVE along the path first. RESERVED returns from the last broker, or with a reason from the first
that refuses. A broker that loses a link of the path, or receives nothing for `path_wait`, sends BROKEN both ways.
"""

from collections.abc import Callable
from dataclasses import dataclass

from roamcast.node import wire
from roamcast.node.core.base.component import LinkHandlers
from roamcast.node.environment import Timer
from roamcast.node.reconcile import Context, Path, Routing, head_end_index
from roamcast.node.reconcile.activation import NewEnd
from roamcast.node.types import LinkId, route_index

GRANTED = ""  # in place of a reason for refusal


@dataclass(slots=True)
class PathState:
    """One broker's state in a reconfiguration."""

    lost: LinkId
    new: LinkId
    path: Path
    index: int  # of this broker in the path
    head_end: int  # index of the near new end
    prev: LinkId | None  # towards the initiator
    next: LinkId | None = None  # set when RESERVE is forwarded
    begun: bool = False  # REC has arrived
    timer: Timer | None = None

    def is_last(self) -> bool:
        return self.index + 1 == len(self.path)

    def is_on_head(self) -> bool:
        return self.index <= self.head_end

    def is_near_new_end(self) -> bool:
        return self.index == self.head_end

    def is_far_new_end(self) -> bool:
        return self.index == self.head_end + 1


class Reservation:
    """One broker's reservation; true while it is held.

    `on_reserved(state)` and `on_refused(lost, new, path, reason)` are called at the initiator.
    `on_broken(state, links, reason)` is called at any broker, with its remaining links of the path.
    """

    def __init__(
        self,
        ctx: Context[Routing],
        new_end: NewEnd,
        on_reserved: Callable[[PathState], None],
        on_refused: Callable[[LinkId, LinkId, Path, str], None],
        on_broken: Callable[[PathState, list[LinkId], str], None],
    ) -> None:
        self._channels = ctx.channels
        self._routing = ctx.routing
        self._new_end = new_end
        self._env = ctx.endpoint.env
        self._config = ctx.endpoint.config
        self._local = ctx.endpoint.local.node
        self._on_reserved = on_reserved
        self._on_refused = on_refused
        self._on_broken = on_broken
        self.state: PathState | None = None
        self.link_handlers: LinkHandlers = {
            wire.Reserve: self._reserve_received,
            wire.Reserved: self._reserved_received,
            wire.Broken: self._broken_received,
        }

    def __bool__(self) -> bool:
        return self.state is not None

    def state_of(self, reconfiguration_id: tuple[int, int, int]) -> PathState | None:
        """Return the state if this reconfiguration holds the reservation."""
        if self.state is None or self.state.lost != reconfiguration_id:
            return None
        return self.state

    def link_opened(self, link: LinkId) -> None:
        if self.state and self.state.new == link:
            self.reserve_next(self.state)

    def link_lost(self, link: LinkId) -> None:
        state = self.state
        if state and link in (state.prev, state.next):
            self._break(state, "link")
        elif state and link == state.lost and state.is_last() and not state.begun:
            self._reply(state, GRANTED)  # postponed in `_reserve_received`

    def acquire(self, state: PathState) -> None:
        """Reserve this broker. The path's timeout replaces the new link's timeout for ACTIVATE until `release`."""
        self.state = state
        self._routing.reconfiguring = True
        self._new_end.stop_timer(state.new)
        self.restart_timer(state)

    def restart_timer(self, state: PathState) -> None:
        if state.timer is not None:
            state.timer.cancel()
        state.timer = self._env.call_later(self._config.path_wait, lambda: self._break(state, "timeout"))

    def release(self, state: PathState) -> None:
        if state.timer is not None:
            state.timer.cancel()
        if self.state is state:
            self.state = None
            self._routing.reconfiguring = False
        self._new_end.restart_timer(state.new)

    def reserve_next(self, state: PathState) -> None:
        """Send RESERVE to the next broker. The near new end waits until the new link is open."""
        if state.is_near_new_end():
            if state.new not in self._routing.links:
                return
            state.next = state.new
            self.acquire(state)  # opening the link has started its timeout
        else:
            state.next = self._link_to_next_broker(state)
        if state.next is None:
            self._reply(state, "gone")
        else:
            self._channels.send([state.next], wire.Reserve(state.lost, state.new, state.path))

    def _link_to_next_broker(self, state: PathState) -> LinkId | None:
        next_broker = state.path[state.index + 1]
        for link in self._routing.links:
            if link.other_end(self._local) == next_broker and link != state.lost:
                return link
        return None

    def _state_for(self, link: LinkId, message: wire.Reserve) -> PathState | None:
        """Return this broker's state on the path of a RESERVE, or None if the path does not fit the links."""
        lost = LinkId(*message.reconfiguration_id)
        new = LinkId(*message.new)
        path = message.path
        index = route_index(path, self._local, link.other_end(self._local))
        head_end = head_end_index(path, new)
        if not index or head_end is None or not lost.joins(path[0], path[-1]):
            return None
        state = PathState(lost, new, path, index, head_end, link)
        has_crossed_new_link = link == new
        if has_crossed_new_link != state.is_far_new_end():
            return None
        return state

    def _reserve_received(self, link: LinkId, message: wire.Reserve) -> None:
        lost = LinkId(*message.reconfiguration_id)
        state = self._state_for(link, message)
        if state is None:
            self._channels.send([link], wire.Reserved(lost, "unknown"))
        elif self._routing.reconfiguring:
            self._channels.send([link], wire.Reserved(lost, "busy"))
        else:
            self.acquire(state)
            if not state.is_last():
                self.reserve_next(state)
            elif lost not in self._routing.links:  # the far old end must detect the loss first
                self._reply(state, GRANTED)

    def _reply(self, state: PathState, refusal: str) -> None:
        if refusal:
            self.release(state)
        if state.prev is not None:
            self._channels.send([state.prev], wire.Reserved(state.lost, refusal))
        elif refusal:
            self._on_refused(state.lost, state.new, state.path, refusal)
        else:
            self._env.record("path_reserved", reconfiguration_id=str(state.lost), path=list(state.path))
            self._on_reserved(state)

    def _reserved_received(self, link: LinkId, message: wire.Reserved) -> None:
        state = self.state_of(message.reconfiguration_id)
        if state and state.next == link and not state.begun:
            self.restart_timer(state)
            self._reply(state, message.refused)

    def _broken_received(self, link: LinkId, message: wire.Broken) -> None:
        state = self.state_of(message.reconfiguration_id)
        if state and link in (state.prev, state.next):
            state.begun |= message.begun
            self._break(state, "neighbor", link)
        elif message.begun:  # this broker has finished, but the sender's entries may be stale
            self._routing.send_snapshot(link, asked=True)

    def _break(self, state: PathState, reason: str, in_link: LinkId | None = None) -> None:
        if self.state is not state:
            return
        self._env.record("path_broken", reconfiguration_id=str(state.lost), begun=state.begun, reason=reason)
        self.release(state)
        links = [link for link in (state.prev, state.next) if link is not None and link in self._routing.links]
        out_links = [link for link in links if link != in_link]
        if out_links:
            self._channels.send(out_links, wire.Broken(state.lost, state.begun))
        self._on_broken(state, links, reason)
