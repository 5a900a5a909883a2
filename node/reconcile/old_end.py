"""The end of a lost link: it tells the new end of its side which filters the new link need not hear of.

cugola-frey-murphy-picco-dynamic-topology, section IV-B, step 2: ACTIVATE(rId, P), P = the filters that were wanted
towards the lost neighbor only.
"""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.reconcile import Context, Path, Routing, crossing
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, FilterHash
from roamcast.node.types import LinkId
from roamcast.node.util.containers import BoundedDict

OVERTAKEN = 64  # reconfigurations
ROOM = 1080  # bytes of a datagram for the route and the hashes of an ACTIVATE
ID, HASH = 5, 17  # bytes of one of each at most


class OldEnd:
    def __init__(self, ctx: Context[Routing]) -> None:
        self._endpoint, self._source_router, self._routing = ctx.endpoint, ctx.source_router, ctx.routing
        self._overtaken: BoundedDict[LinkId, list[FilterHash]] = BoundedDict(
            OVERTAKEN
        )  # P of what is processed already

    def only(self, reconfiguration_id: LinkId) -> list[FilterHash]:
        """P: what is wanted towards the lost neighbor only. A liar can leave more than any link is told, and more
        than the parts of an ACTIVATE can number. The rest is told over the new link, which loses nothing."""
        kept = self._routing.deferred_filters(reconfiguration_id)[:MAX_FILTERS_PER_LINK]
        return [wanted.hash for wanted in kept if not self._routing.is_needed(reconfiguration_id, wanted.hash)]

    def put(self, reconfiguration_id: LinkId) -> None:
        """What the link wanted is about to be processed; over radio that may be before the tree names the new link."""
        if only := self.only(reconfiguration_id):
            self._overtaken.put(reconfiguration_id, only)

    def inform(self, reconfiguration_id: LinkId, new: LinkId, path: Path) -> None:
        """[2]; nothing to send where it is a new end too."""
        local = self._endpoint.local.node
        turn = crossing(path, new)
        if turn is None or local not in (path[0], path[-1]):
            self._endpoint.dropped("bad_path")
            return
        route = path[: turn + 1] if local == path[0] else path[:turn:-1]
        if len(route) == 1:
            return
        only = self._overtaken.pop(reconfiguration_id, None) or self.only(reconfiguration_id)
        size = min((ROOM - ID * len(route)) // HASH, 256)
        pieces = [tuple(only[i : i + size]) for i in range(0, len(only), size)] or [()]
        for part, piece in enumerate(pieces):
            self._source_router.send(route, wire.InformedActivate(reconfiguration_id, part, len(pieces), piece))
