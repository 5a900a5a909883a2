"""Our variant of MAODV's repair, which chooses by link quality.

This is `parent_selection = "etx"`. The search costs fewer frames and yields shorter paths. It changes each of the
paper's steps (maodv.py):

0. A node leaves a lossy parent before the link breaks, if a much better one is in range.
1. The orphan first asks only its likely parents. This is attempt 0. If they fail, it broadcasts, and
   soon repeats that if nobody replies.
2. The far end of a candidate replies itself, at any depth. Descendants forward only replies that improve on earlier
   ones, as in AODV (RFC 3561, section 6.7).
3. The orphan selects by its new depth, in which a lossy link counts as several hops.
"""

from roamcast.node.repair import BoundedDict, Candidate, Search
from roamcast.node.repair.maodv import MaodvRepair, Rank

POOR_COST = 6  # hops; a link that costs this much is given up for a better one
LOADED_POOR_COST = 13  # likewise while other traffic can destroy three beacons in a row
SWITCH_GAIN = 3  # the factor by which that link must be cheaper
SPARE_REPLIES = 2  # forwarded per request even if they are no improvement
MAX_REQUESTS = 128  # whose forwarded replies are remembered
REPEAT_WAIT = 0.025  # s without a reply, after which a broadcast is repeated
BUSY_BACKOFF = 0.05  # s, after a refusal by a root that is being repaired itself

type ReplyRank = tuple[bool, int]  # a sort key, like the start of a `Rank`


def new_depth(candidate: Candidate) -> int:
    """Return a measure of the orphan's depth over a candidate, in lossless hops."""
    return candidate.far_depth + candidate.cost + len(candidate.route)


class EtxRepair(MaodvRepair):
    """Overrides the steps of `MaodvRepair` that differ."""

    joins_locally = True
    reply_window = 0.012  # s; less than in the paper's repair, because no request travels up the other tree

    def __init__(self) -> None:
        super().__init__()
        self.was_answered = False  # in this search, so the subtree is not cut off
        self.awaited = 0  # replies of likely parents
        self.forwarded: BoundedDict[tuple[int, int], list[ReplyRank]] = BoundedDict(MAX_REQUESTS)  # best first

    def merge_cost(self, neighbor: int) -> int:
        return self.link_cost(neighbor)

    # ---- step 0: leave a lossy parent
    def on_parent_check(self) -> None:
        parent = self.parent
        if parent is not None and self.has_leader and not self.has_exchanges and self.has_better_than(parent):
            self.drop_link(parent, lossy=True)

    def has_better_than(self, parent: int) -> bool:
        """Return whether the link is so lossy that a repair pays off. Congestion must not be the cause."""
        cost = self.link_cost(parent)
        if cost < POOR_COST and not self.is_fading(parent):
            return False
        is_quiet = self.is_channel_quiet()
        poor_cost = POOR_COST if is_quiet else LOADED_POOR_COST
        if cost >= poor_cost and not self.is_channel_busy():
            max_cost = cost / SWITCH_GAIN
        elif is_quiet:
            max_cost = 1.0  # if all links lose beacons, small differences are random
        else:
            return False
        return bool(self.likely_parents(max_cost))

    # ---- step 1: request
    def first_attempt(self, search: Search) -> None:
        self.was_answered = False
        likely = self.likely_parents()
        if not likely:
            self.next_attempt(search)
            return
        self.awaited = len(likely)
        search.send_request(likely)
        self.select_after(search, self.parameters.request_wait / 2 * self.slowdown())

    def broadcast_request(self, search: Search) -> None:
        search.broadcast_request()
        if search.attempt == 1 or self.was_answered:
            attempt = search.attempt
            self.call_later(REPEAT_WAIT * self.slowdown(), lambda: self.repeat_request(search, attempt))

    def repeat_request(self, search: Search, attempt: int) -> None:
        """Broadcast again if nobody has replied. The old parent's retries often destroy a request."""
        if search.attempt == attempt and not search.candidates and not self.joins and not self.is_channel_busy():
            search.broadcast_request()

    # ---- step 2: reply
    def should_forward_reply(self, request_id: tuple[int, int], candidate: Candidate) -> bool:
        rank = (candidate.seeking, new_depth(candidate))
        earlier = self.forwarded.get(request_id, [])
        best = sorted([*earlier, rank])[:SPARE_REPLIES]
        self.forwarded.put(request_id, best)
        return len(earlier) < SPARE_REPLIES or rank < earlier[0]

    def on_candidate(self, search: Search, candidate: Candidate) -> None:
        self.was_answered = True
        asks_likely_parents = search.attempt == 0
        if not (asks_likely_parents and candidate.seeking):  # the broadcast may still find a tree with a leader
            super().on_candidate(search, candidate)
        if self.joins:
            return
        if asks_likely_parents:
            self.awaited -= 1
            if not self.awaited:
                self.select_after(search, 0.0)
        elif self.has_lost_same_leader(search, candidate):
            self.select_after(search, self.reply_window)

    def has_lost_same_leader(self, search: Search, candidate: Candidate) -> bool:
        """Return whether the first reply suggests that the leader itself has gone, so that waiting is useless."""
        return candidate.seeking and search.old_depth == 1 and len(search.candidates) == 1

    # ---- step 3: selection
    def rank(self, search: Search, candidate: Candidate) -> Rank:
        return int(candidate.seeking), new_depth(candidate), len(candidate.route), candidate.route

    def on_join_failed(self, search: Search, reason: str) -> None:
        if reason == "busy":
            self.select_after(search, BUSY_BACKOFF * self.slowdown())
        else:
            self.select(search)


# A copy of this file is a plug-in.
PARTS = {"parent_selection": {"my_etx": {"part": EtxRepair, "doc": "a copy of etx"}}}
