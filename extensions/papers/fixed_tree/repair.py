"""A root's search for a parent (cugola-murphy-picco-mobile-environment, section 5.1.2).

local    The children of a failed broker rank themselves by id. The first asks the grandparent, and the one at rank i
         asks the sibling at rank (i - 1) // 2. They form a binary tree: neither a star nor a line. Further ancestors
         and the other siblings of lower rank are next.
root     The same without ancestors, which elects the surviving child with the lowest id.
global   If no relative helps, the orphan asks cached brokers for a parent of lower depth than its own.
merge    A leader asks a broker of another tree (merge.py).

An orphan that finds no parent becomes a leader.
"""

from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.fixed_tree.endpoint import BrokerAddress
from roamcast.extensions.papers.fixed_tree.neighbors import RoutedNeighbors
from roamcast.node.core.overlay import Context
from roamcast.node.tree.join import MAX_WALK
from roamcast.node.tree.search import reconfiguration_path
from roamcast.node.tree.state import TreeState
from roamcast.node.tree.tree import RootedTree
from roamcast.node.types import LinkId, NodeId, Route

GLOBAL_CANDIDATES = 4
MAX_RETRIES = 5  # for each candidate, while it is busy or the join fails
BACKOFF = 0.04  # s, doubled for each retry
MAX_DURATION = 15.0  # s after which a search gives up


class Candidate(NamedTuple):
    contact: BrokerAddress
    procedure: str
    depth: int | None = None  # the parent's depth must be lower
    referrals: int = 0
    retries: int = 0


@dataclass(slots=True)
class _Search:
    cause: str  # repair or merge
    candidates: list[Candidate]  # the first is being asked
    started_at: float
    lost: LinkId | None = None
    old_path: Route = ()
    requests: int = 0


def local_candidates(node: NodeId, relatives: wire.Relatives) -> list[Candidate]:
    """Return the relatives that `node` asks after losing its parent, in order."""
    lower = sorted(sibling for sibling in relatives.children if sibling[0] < node)
    first = [lower.pop((len(lower) - 1) // 2)] if lower else []
    procedure = "local" if relatives.ancestors else "root"
    return [Candidate(contact, procedure) for contact in (*first, *relatives.ancestors, *lower)]


class Repair:
    """Asks one candidate at a time, follows its referrals, and joins the broker that accepts."""

    def __init__(self, ctx: Context, tree: RootedTree, neighbors: RoutedNeighbors) -> None:
        self._env = ctx.endpoint.env
        self._listener = ctx.listener
        self._tree = tree
        self._neighbors = neighbors
        self._search: _Search | None = None

    def start(self, lost: LinkId | None, old_path: Route, old_depth: int, relatives: wire.Relatives | None) -> None:
        """Replace the link to the parent. `relatives` is the parent's last report, if there was one."""
        candidates = [] if relatives is None else local_candidates(self._tree.local, relatives)
        if relatives is None or relatives.ancestors:
            known = {*old_path[:2], *self._tree.links, *(candidate.contact[0] for candidate in candidates)}
            cached = self._neighbors.cache.sample(GLOBAL_CANDIDATES, known)
            candidates += [Candidate(contact, "global", old_depth) for contact in cached]
        self._begin(_Search("repair", candidates, self._env.now(), lost, old_path))

    def merge(self, contact: BrokerAddress) -> None:
        """Join the tree of this broker, if this node is an idle leader."""
        if self._search is None and self._tree.state is TreeState.LEADER:
            self._begin(_Search("merge", [Candidate(contact, "merge")], self._env.now()))

    def _begin(self, search: _Search) -> None:
        self._search = search
        self._env.record("repair_started", reconfiguration_id=search.lost and str(search.lost), cause=search.cause)
        self._ask(search)

    def _ask(self, search: _Search) -> None:
        if not search.candidates or self._env.now() - search.started_at > MAX_DURATION:
            self._give_up(search)
            return
        search.requests += 1
        candidate = search.candidates[0]
        lost_parent = search.lost and search.lost.other_end(self._tree.local)
        request = wire.AdoptRequest(0, candidate.depth, lost_parent)
        answered = partial(self._on_reply, search)
        failed = partial(self._next_candidate, search)
        self._neighbors.request(candidate.contact[1], request, answered, failed)

    def _next_candidate(self, search: _Search) -> None:
        del search.candidates[0]
        self._ask(search)

    def _retry(self, search: _Search) -> None:
        candidate = search.candidates[0]
        if candidate.retries == MAX_RETRIES:
            self._next_candidate(search)
            return
        search.candidates[0] = candidate._replace(retries=candidate.retries + 1)
        delay = BACKOFF * 2**candidate.retries * self._env.random.uniform(0.5, 1.5)
        self._env.call_later(delay, partial(self._ask, search))

    def _on_reply(self, search: _Search, node: NodeId, reply: wire.AdoptReply) -> None:
        candidate = search.candidates[0]
        local = self._tree.local
        if reply.answer == "accept":
            self._neighbors.connect(node)
            path = reconfiguration_path(search.old_path, (local, node), reply.path)
            done = partial(self._join_done, search, node)
            self._tree.join.start((local, node), search.lost, path, len(reply.path) + 1, done)
        elif reply.answer == "busy":
            self._retry(search)
        elif reply.referrals and reply.referrals[0][0] != local and candidate.referrals < MAX_WALK:
            depth = candidate.depth if reply.answer == "up" else None
            search.candidates[0] = Candidate(reply.referrals[0], candidate.procedure, depth, candidate.referrals + 1)
            self._ask(search)
        else:
            self._next_candidate(search)

    def _join_done(self, search: _Search, parent: NodeId, outcome: str) -> None:
        if outcome == "joined":
            candidate = search.candidates[0]
            self._env.record("adopted", parent=parent, procedure=candidate.procedure, referrals=candidate.referrals)
            self._end(search, outcome)
        elif outcome in ("met", "far"):
            self._next_candidate(search)
        else:
            self._retry(search)

    def _give_up(self, search: _Search) -> None:
        self._end(search, "refused" if search.cause == "merge" else "elected")
        if search.cause == "repair":
            self._tree.become_root(TreeState.LEADER)
        if search.lost is not None:
            self._listener.abandoned(search.lost)

    def _end(self, search: _Search, outcome: str) -> None:
        self._search = None
        self._env.record(
            "repair_ended",
            reconfiguration_id=search.lost and str(search.lost),
            cause=search.cause,
            outcome=outcome,
            attempts=search.requests,
            seconds=self._env.now() - search.started_at,
        )
