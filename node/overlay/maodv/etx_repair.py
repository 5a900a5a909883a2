"""Our variant of the paper's repair (repair.py), for `parent_selection = "etx"`.

The search costs fewer frames and yields shorter paths. It changes each of the paper's steps:

1. The orphan first asks only its likely parents (parents.py). This is attempt 0. If they fail, it broadcasts.
2. The far end of a candidate replies itself, at any depth. Descendants forward only replies that improve on earlier
   ones, as in AODV (RFC 3561, section 6.7).
3. The orphan selects by its new depth, in which a lossy link counts as several hops.
"""

from roamcast.node import wire
from roamcast.node.overlay import MAX_DEPTH, Context
from roamcast.node.overlay.maodv.join import Join
from roamcast.node.overlay.maodv.parents import Parents
from roamcast.node.overlay.maodv.repair import MAX_SEEN_REQUESTS, Candidate, Phase, Rank, Repair, RequestId
from roamcast.node.overlay.maodv.state import TreeNode
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict

SPARE_REPLIES = 2  # forwarded per request even if they are no improvement
BUSY_BACKOFF = 0.05  # s, after a refusal by a root that is being repaired itself

type ReplyRank = tuple[bool, int]  # a sort key, like the start of a `Rank`


class EtxRepair(Repair):
    """Overrides the steps of `Repair` that differ."""

    def __init__(self, ctx: Context, tree: TreeNode, join: Join, parents: Parents) -> None:
        super().__init__(ctx, tree, join)
        self._parents = parents
        self._asked = 0  # likely parents
        self._forwarded: BoundedDict[RequestId, list[ReplyRank]] = BoundedDict(MAX_SEEN_REQUESTS)  # best first

    # ---- step 1: request
    def _search(self) -> None:
        likely = self._parents.likely(self._old_depth, self._old_path)
        if not likely:
            self._next_attempt()
            return
        self._forget_candidates()
        self._asked = len(likely)
        request = self._new_request()
        for node in likely:
            self._relay.send(node, request, tries=2)
        self._select_after(self._config.request_wait / 2 * self._relay.slowdown())

    def _max_reply_depth(self) -> int:
        return MAX_DEPTH

    # ---- step 2: reply
    def _forward_reply(self, next_hop: NodeId, reply: wire.Rrep) -> None:
        request_id = (reply.route[0], reply.request)
        new_depth = reply.depth + reply.cost + len(reply.route)
        rank = (reply.seeking, new_depth)
        earlier = self._forwarded.get(request_id, [])
        best = sorted([*earlier, rank])[:SPARE_REPLIES]
        self._forwarded.put(request_id, best)
        if len(earlier) < SPARE_REPLIES or rank < earlier[0]:
            self._relay.send(next_hop, reply)

    def _add_candidate(self, candidate: Candidate) -> None:
        asks_likely_parents = self._attempt == 0
        if asks_likely_parents and candidate.seeking:  # the broadcast may still find a tree with a leader
            return
        super()._add_candidate(candidate)
        have_all_replied = asks_likely_parents and len(self._candidates) == self._asked
        if have_all_replied and self._phase is Phase.COLLECTING:
            self._select_after(0.0)

    # ---- step 3: selection
    def _rank(self, candidate: Candidate) -> Rank:
        hops = len(candidate.route)
        new_depth = candidate.far_depth + candidate.cost + hops
        return int(candidate.seeking), new_depth, hops, candidate.route

    def _join_done(self, outcome: str) -> None:
        if outcome == "busy":
            self._select_after(BUSY_BACKOFF * self._relay.slowdown())
        else:
            super()._join_done(outcome)
