"""FLUSH: it follows the subscriptions of a new link and tells the old ends that they have come.

cugola-frey-murphy-picco-dynamic-topology, section IV-A.2; figure 8 is lost, its steps are in the prose. [3] An end of
the new link sends FLUSH(rId) right behind its subscriptions, in the same FIFO channel. [4] Whoever receives it passes
it on, behind the subscriptions that came before it, and [5] is told that it was here.

How FLUSH spreads is `config.flush`. broadcast: to all neighbors but the one it came from, as the paper
evaluates it. piggyback: likewise, but on the back of the last SUB where one goes the same way. (The paper
would send it nowhere else until subscriptions stop; but they may all turn off toward a subscriber beside the
path, and the old end would wait for T_u.) path: to the next broker of the reconfiguration path only; where
that is unknown or no neighbor any more, to all.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from roamcast.node import wire
from roamcast.node.interfaces import LinkHandlers
from roamcast.node.reconcile import Context, Path, Replacement, Routing, crossing
from roamcast.node.types import LinkId
from roamcast.node.util.containers import SeenSet

REMEMBERED = 256  # reconfigurations whose FLUSH was here


class Flush:
    """Those of a broker; `arrived(reconfiguration_id)` is called once for each that comes."""

    def __init__(self, ctx: Context[Routing], arrived: Callable[[LinkId], None]) -> None:
        self._channels, self._routing = ctx.channels, ctx.routing
        self._local, self._how = ctx.endpoint.local.node, ctx.endpoint.config.flush
        self._arrived = arrived
        self._flushed: SeenSet[LinkId] = SeenSet(REMEMBERED)  # a FLUSH goes through a node once
        self.link_handlers: LinkHandlers = {wire.Flush: self.received, wire.SubFlush: self.sub_received}

    def __contains__(self, reconfiguration_id: LinkId) -> bool:
        """Whether the FLUSH of this reconfiguration was here."""
        return reconfiguration_id in self._flushed

    def add_if_new(self, reconfiguration_id: LinkId) -> bool:
        """From now on it was here; False if it was before."""
        return self._flushed.add_if_new(reconfiguration_id)

    def begin(self, reconfiguration_id: LinkId) -> None:
        """Subscriptions follow that the FLUSH may ride on."""
        if self._how == "piggyback":
            self._routing.begin_piggyback(reconfiguration_id)

    def send(self, link: LinkId, replacement: Replacement) -> None:
        """[3] at an end of the new link, behind its subscriptions."""
        reconfiguration_id, path = replacement
        if path is None or self._how != "path" or crossing(path, link) is None:
            path = ()
        if link not in self._routing.end_piggyback():
            self._send_behind_subscriptions([link], wire.Flush(reconfiguration_id, path))

    def received(self, link: LinkId, message: wire.Flush) -> None:
        reconfiguration_id = LinkId(*message.reconfiguration_id)
        if self.add_if_new(reconfiguration_id):
            self.spread(reconfiguration_id, message.path, link)  # [4]
            self._arrived(reconfiguration_id)  # [5]

    def sub_received(self, link: LinkId, message: wire.SubFlush) -> None:
        reconfiguration_id = LinkId(*message.reconfiguration_id)
        if not self.add_if_new(reconfiguration_id):
            self._routing.handle_sub(link, message.filters, message.since)
            return
        self._routing.begin_piggyback(reconfiguration_id)
        self._routing.handle_sub(link, message.filters, message.since)
        self.spread(reconfiguration_id, (), link, self._routing.end_piggyback())  # [4]
        self._arrived(reconfiguration_id)  # [5]

    def spread(
        self, reconfiguration_id: LinkId, path: Path, arrival: LinkId | None, ridden: Collection[LinkId] = ()
    ) -> None:
        """[4]: to the next broker of the path, or to all neighbors but those that have it."""
        links = [link for link in self._routing.links if link != arrival and link not in ridden]
        if path and self._local in path and arrival is not None:
            here = path.index(self._local)
            came = arrival.other_end(self._local)
            onward = 2 * here - path.index(came) if came in path else -1
            if abs(onward - here) == 1:
                if not 0 <= onward < len(path):
                    return  # an old end: this was the way
                confined = [link for link in links if link.other_end(self._local) == path[onward]]
                if confined:
                    self._send_behind_subscriptions(confined, wire.Flush(reconfiguration_id, path))
                    return
        if links:
            self._send_behind_subscriptions(links, wire.Flush(reconfiguration_id, ()))

    def _send_behind_subscriptions(self, links: list[LinkId], message: wire.Flush) -> None:
        self._routing.after_announcements(lambda: self._channels.send(links, message))
