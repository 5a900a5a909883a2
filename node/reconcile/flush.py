"""FLUSH, which follows the subscriptions of a new link to the old ends.

Source: cugola-frey-murphy-picco-dynamic-topology, section IV-A.2; `notified` lists the steps. The setting `flush` is:

- broadcast: forward to all other neighbors, as in the paper's evaluation.
- piggyback: the same, but inside the last SUB on links that carry one. The paper uses only those links, which can all
  lead away from the old end and leave it waiting for T_u.
- path: forward to the next broker of the reconfiguration path. Broadcast if that broker is unknown or unreachable.
"""

from collections.abc import Callable, Collection

from roamcast.node import wire
from roamcast.node.core.base.component import LinkHandlers
from roamcast.node.reconcile import Context, Path, Replacement, Routing, head_end_index
from roamcast.node.types import LinkId
from roamcast.node.util.containers import SeenSet

MAX_SEEN = 256  # reconfigurations


class Flush:
    """Sends and forwards FLUSH, and calls `on_flush(lost)` once per reconfiguration."""

    def __init__(self, ctx: Context[Routing], on_flush: Callable[[LinkId], None]) -> None:
        self._ctx = ctx
        self._routing = ctx.routing
        self._local = ctx.endpoint.local.node
        self._on_flush = on_flush
        self.seen: SeenSet[LinkId] = SeenSet(MAX_SEEN)
        self.link_handlers: LinkHandlers = {wire.Flush: self.received, wire.SubFlush: self._sub_flush_received}

    def prepare(self, lost: LinkId) -> None:
        """Let the next subscriptions carry the FLUSH, in piggyback mode. Call `send` after them."""
        if self._ctx.endpoint.config.flush == "piggyback":
            self._routing.begin_piggyback(lost)

    def send(self, link: LinkId, replacement: Replacement) -> None:
        """[3] Send FLUSH over the new link, unless a SUB has carried it."""
        lost, path = replacement
        if path is None or self._ctx.endpoint.config.flush != "path" or head_end_index(path, link) is None:
            path = ()
        if link not in self._routing.end_piggyback():
            self._send_behind_subscriptions([link], wire.Flush(lost, path))

    def received(self, link: LinkId, message: wire.Flush) -> None:
        lost = LinkId(*message.reconfiguration_id)
        if self.seen.add_if_new(lost):
            self.forward(lost, message.path, link)
            self._on_flush(lost)

    def _sub_flush_received(self, link: LinkId, message: wire.SubFlush) -> None:
        lost = LinkId(*message.reconfiguration_id)
        is_new = self.seen.add_if_new(lost)
        if is_new:
            self._routing.begin_piggyback(lost)
        self._routing.handle_sub(link, message.filters, message.since)
        if is_new:
            piggybacked = self._routing.end_piggyback()
            self.forward(lost, (), link, piggybacked)
            self._on_flush(lost)

    def forward(self, lost: LinkId, path: Path, in_link: LinkId | None, piggybacked: Collection[LinkId] = ()) -> None:
        """[4] Send FLUSH to the next broker of the path, or else to all neighbors that lack it."""
        links = [link for link in self._routing.links if link != in_link and link not in piggybacked]
        next_index = self._next_index(path, in_link)
        if next_index is not None:
            if not 0 <= next_index < len(path):
                return  # this is an old end
            on_path = [link for link in links if link.other_end(self._local) == path[next_index]]
            if on_path:
                self._send_behind_subscriptions(on_path, wire.Flush(lost, path))
                return
        if links:
            self._send_behind_subscriptions(links, wire.Flush(lost, ()))

    def _next_index(self, path: Path, in_link: LinkId | None) -> int | None:
        """Return the next position of a FLUSH that travels along the path, in either direction, or else None."""
        if in_link is None or self._local not in path:
            return None
        index = path.index(self._local)
        previous = in_link.other_end(self._local)
        if previous not in path:
            return None
        direction = index - path.index(previous)
        if abs(direction) != 1:
            return None
        return index + direction

    def _send_behind_subscriptions(self, links: list[LinkId], message: wire.Flush) -> None:
        self._routing.after_announcements(lambda: self._ctx.channels.send(links, message))
