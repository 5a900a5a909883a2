"""Mutants of the MAODV tree."""

from __future__ import annotations

from tests.mutants import listed

_REPORT_NEAR = "        self._report_replacement(lost, new, message.path, route)\n"
_OPEN_NEAR = "        if is_near_end:\n            tree.open_link(new, parent=True)\n"
_REPORT_FAR = "        self._report_replacement(lost, link, path, (join_id[0], near_end, self._local))\n"
_OPEN_FAR = "        self._tree.open_link(link, parent=False)\n"

_BY_FILE = {
    "join": [
        ("a late GRANT commits", "pending.message.request != reply.request or ", ""),
        ("ACTIVATE over any link", " or self._tree.links[sender.node] != in_link:", ":"),
        ("a pending root grants", "if self.pending or (", "if ("),
        ("an orphan grants lower ids", " or (orphan and message.route[0] < self._local)", ""),
        ("a walk from a non-child", "not self._tree.is_child(sender.node) or ", ""),
        ("a walk revisits a node", "elif self._local in chain:", "elif False:"),
        ("a loop is detected late", "elif parent in message.walk or parent in message.route:", "elif False:"),
        ("a JOIN descends from a non-parent", "self._tree.parent != sender or ", ""),
        ("grants never expire", " and join.expires_at > self._env.now()", ""),
        ("grants expire at once", " + self._timeout(MAX_PATH + MAX_WALK)", ""),
        ("granted twice", " or join.link_token:", ":"),
        ("unlimited walks", "elif len(message.walk) >= MAX_WALK:", "elif False:"),
        ("gained before replaced at the near end", _REPORT_NEAR + _OPEN_NEAR, _OPEN_NEAR + _REPORT_NEAR),
        ("gained before replaced at the far end", _REPORT_FAR + _OPEN_FAR, _OPEN_FAR + _REPORT_FAR),
        ("a restarted old end reports replaced", " or self._tree.has_lost(lost)", " or True"),
        ("the lost link stays", "if lost is not None and self._local in lost[:2]:", "if False:"),
        ("REPLACED stops one hop early", "elif index + 1 < len(path):", "elif index + 2 < len(path):"),
        ("no LEAVE for a closed link", "self._relay.send(peer, wire.Leave(link_token))", "pass"),
        ("a fixed longest wait", " * max(1.0, hops / HOPS_PER_TIMEOUT)", ""),
    ],
    "repair": [
        ("no depth rule", "if tree.depth > message.depth and", "if False and"),
        ("the depth rule always applies", " and message.attempt <= 1 and not seeking:", ":"),
        ("the orphan's descendants reply", " or not set(route[:crossing]).isdisjoint(tree.root_path)", ""),
        ("RREQ does not close the lost link", 'tree.close_link(link, "other_end")', "pass"),
        ("a new neighbor is not asked", "if self._phase is Phase.COLLECTING and not self._candidates:", "if False:"),
        ("the farthest candidate", "min(self._candidates, key=", "max(self._candidates, key="),
        ("one attempt more", "self._attempt == self", "self._attempt > self"),
        ("no exponential backoff", "2 ** (self._attempt - 1)", "1"),
        ("replies of an earlier repair", " or not self._is_current(message.request)", ""),
        ("the path lacks the common ancestor", "far_path[: up + 1]", "far_path[:up]"),
        ("no hop limit", " and len(route) <= self._config.request_hops", ""),
        ("abandoned is not reported", "self._listener.abandoned(self._lost)", "pass"),
        ("deep candidates are preferred", "candidate.far_depth,", "-candidate.far_depth,"),
    ],
    "tree": [
        ("a stale beacon counts", "if same_leader and received < known:", "if False:"),
        ("a child's beacon counts", "if peer != self.parent or self.links.get(peer) != link:", "if False:"),
        ("a repeated beacon resets the timeout", "if fresh or self.state is TreeState.ATTACHING:", "if True:"),
        ("no leader timeout", "> self._leader_timeout():", "> 1e9:"),
        ("LEAVE is ignored", "self._on_leave,", "lambda *_: None,"),
        ("any link token closes a link", "if self.links.get(peer) != link:", "if peer not in self.links:"),
        ("depth is one too low", "self.depth = message.depth + 1", "self.depth = message.depth"),
        ("another leader's sequence is continued", "self._own_sequence += 1", "self._own_sequence = self.sequence + 1"),
        ("a new child gets no beacon", "if not parent and", "if False and"),
        ("a new child gets a stale position", " and self.state is not TreeState.ATTACHING:", ":"),
        ("no LEAVE is sent", "if notify:", "if False:"),
    ],
    "merge": [
        ("both trees join", "if should_join and", "if"),
        ("offers have no rate limit", "if count < limit:", "if True:"),
        ("leaderless trees are offered", "or other.seeking or", "or"),
        ("a new leader triggers no check", "if leader != self._leader:", "if False:"),
        ("busy is not retried", 'elif outcome == "busy" and', "elif False and"),
        ("busy is retried forever", " and self._busy_retries < MAX_BUSY_RETRIES", ""),
        ("offers from a non-child", "or not self._tree.is_child(sender.node)", ""),
        ("the farthest offer", "best = min(self._offers)", "best = max(self._offers)"),
        ("unlimited offers", "if len(self._offers) >= MAX_OFFERS:", "if False:"),
        ("tries are not counted", "self._failures += 1", "pass"),
    ],
}
_EQUIVALENT = {
    "a loop is detected late": "the parent finds itself on the list and refuses",
    "grants never expire": "loop freedom does not depend on a clock",
}
MUTANTS = [
    mutant._replace(equivalent=_EQUIVALENT.get(mutant.name, "")) for mutant in listed(_BY_FILE, "node/overlay/maodv/")
]
