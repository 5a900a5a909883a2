"""MAODV's repair of the tree, as in the paper.

This is `parent_selection = "nearest"`. Source: cugola-murphy-picco-mobile-environment, section 5.1.1, figure 3.

1. The orphan (the node that lost its parent) broadcasts a route request, which its descendants rebroadcast.
2. The request crosses one non-tree link, the candidate. From there it travels only up the other tree,
   until a node that is no deeper than the orphan was replies.
3. The orphan joins over the candidate whose far end is nearest to its former parent.
   After `request_attempts` failures it becomes a leader.

Differences from the paper:

- The depth rule applies only to the first attempt, because the node's join prevents loops.
- The orphan selects soon after the first reply, because the best candidates are near and reply first.
- A leaderless subtree replies to orphans with a higher id. When a leader fails, its children therefore gather under
  the lowest id, which elects itself early. This replaces the protocol of section 5.1.2.
"""

from roamcast.node.repair import Candidate, Repair, RouteRequest, Search

JOINS_PER_ATTEMPT = 4
MAX_WAIT_FACTOR = 1.2  # an attempt's wait is stretched at random by up to this factor
IN_OLD_TREE, IN_OTHER_TREE, LEADERLESS = range(3)  # the groups of candidates, best first

type Rank = tuple[int, int, int, tuple[int, ...]]  # a sort key, which is lowest for the best candidate


class MaodvRepair(Repair):
    """Searches from the whole subtree, and joins the node nearest to the former parent."""

    reply_window = 0.03  # s from the first reply to the selection

    def __init__(self) -> None:
        self.heard_higher_orphan = False  # in this search
        self.found_leader = False  # in this attempt
        self.joins = 0  # likewise

    # ---- step 1: request
    def on_parent_lost(self, search: Search) -> None:
        self.heard_higher_orphan = False
        self.forget_candidates(search)
        self.first_attempt(search)

    def first_attempt(self, search: Search) -> None:
        self.next_attempt(search)

    def next_attempt(self, search: Search) -> None:
        if self.is_hopeless(search):
            search.become_leader()
            return
        search.attempt += 1
        self.forget_candidates(search)
        self.broadcast_request(search)
        backoff = 2 ** (search.attempt - 1)
        wait = self.parameters.request_wait * max(backoff, self.slowdown())
        self.select_after(search, wait * self.random.uniform(1.0, MAX_WAIT_FACTOR))

    def broadcast_request(self, search: Search) -> None:
        search.broadcast_request(max_depth=search.old_depth)

    def on_neighbor_up(self, neighbor: int) -> None:
        """Repeat an unanswered request for the new neighbor."""
        search = self.search
        if search is not None and not search.candidates and not self.joins:
            self.broadcast_request(search)

    def is_hopeless(self, search: Search) -> bool:
        """Return whether another broadcast is unlikely to find a tree with a leader."""
        if not self.neighbors or search.attempt == self.parameters.request_attempts:
            return True
        has_met_orphans = self.heard_higher_orphan or search.has_granted_join
        return search.attempt > 0 and has_met_orphans and not self.found_leader

    def forget_candidates(self, search: Search) -> None:
        search.candidates.clear()
        self.found_leader = False
        self.joins = 0

    # ---- step 2: reply
    def on_route_request(self, request: RouteRequest) -> None:
        if self.search is not None and self.node < request.orphan:
            self.heard_higher_orphan = True
        if self.is_seeking and request.orphan < self.leader:  # orphans gather under the lowest id
            return
        has_depth_rule = request.attempt <= 1 and not self.is_seeking
        if has_depth_rule and self.depth > request.max_depth:
            request.pass_up()
        else:
            request.reply()

    def on_candidate(self, search: Search, candidate: Candidate) -> None:
        search.candidates.append(candidate)
        if candidate.seeking or self.found_leader:
            return
        self.found_leader = True
        if not self.joins:
            self.select_after(search, self.reply_window)

    # ---- step 3: selection
    def select_after(self, search: Search, delay: float) -> None:
        search.set_timer(delay, lambda: self.select(search))

    def select(self, search: Search) -> None:
        remaining = self.deadline(search) - self.now()
        if remaining < 1e-9:
            search.become_leader()
        elif not search.candidates or self.joins == JOINS_PER_ATTEMPT:
            self.next_attempt(search)
        else:
            best = min(search.candidates, key=lambda candidate: self.rank(search, candidate))
            search.candidates.remove(best)
            self.joins += 1
            search.join(best, time_limit=remaining)

    def on_join_failed(self, search: Search, reason: str) -> None:
        self.select(search)

    def rank(self, search: Search, candidate: Candidate) -> Rank:
        """Prefer the far end that is nearest to the former parent, so that few subscription tables change."""
        route = candidate.route
        if candidate.seeking:
            return LEADERLESS, candidate.far_depth, len(route), route
        path = search.reconfiguration_path(candidate)
        if path is None:
            return IN_OTHER_TREE, candidate.far_depth, len(route), route
        hops_to_former_parent = len(path) - len(route)
        return IN_OLD_TREE, hops_to_former_parent, len(path), route

    def deadline(self, search: Search) -> float:
        """Return the time by which all attempts over short routes would end. Slower joins are left to a merge."""
        attempts = self.parameters.request_attempts
        collecting = self.parameters.request_wait * MAX_WAIT_FACTOR * (2.0**attempts - 1)
        joining = attempts * JOINS_PER_ATTEMPT * self.parameters.join_wait
        return float(search.started_at + collecting + joining)


# A copy of this file is a plug-in.
PARTS = {"parent_selection": {"my_maodv": {"part": MaodvRepair, "doc": "a copy of nearest"}}}
