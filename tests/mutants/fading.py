"""Mutants of make before break: the turn of the tree, the quality of links, and the search for a spare link."""

from __future__ import annotations

from tests.mutants import listed

TURN_MUTANTS = listed(
    {
        "overlay/maodv/reroot": [
            ("the child end lets walks pass", "            self._join.block_walks()", "            pass"),
            ("the way stays closed", "        self._join.unblock_walks()\n", ""),
            ("a moved pointer commits", " or self._invalidated or", " or"),
            ("a vanished neighbor is adopted", "self._invalidated or not self._is_feasible(plan)", "self._invalidated"),
            ("a broker that is not settled holds", " or not tree.has_leader", ""),
            (
                "no TURN is sent",
                "self._channels.send([tree.links[plan.outward]], wire.Turn(plan.new.link_token))",
                "pass",
            ),
            ("both new ends are parents", "parent=below", "parent=False"),
            ("the upper side turns too", "plan.is_old_end and tree.parent", "tree.parent"),
            ("a half turn stays", "if received_turn and", "if False and"),
            ("a TURN of any exchange counts", " and plan.new.link_token == message.link_token", ""),
            ("a child may TURN", "peer != self._tree.parent or ", ""),
            ("any missed plan closes the old link", " and self._old_link[0] == plan", ""),
        ],
        "overlay/maodv/join": [
            ("an earlier walk is granted", " and self._is_invalidated(message)", " and False"),
            ("a later walk is void too", "self._valid_walks.add_if_new((message.route[0], message.request))", "pass"),
        ],
    }
)
MUTANTS = listed(
    {
        "link/quality": [
            ("no trend", "return y + slope * (seconds - t)", "return y"),
            ("the signal is not extrapolated", "signal.predict(SIGNAL_HORIZON)", "signal.predict(0)"),
            ("any signal is believed", "if signal not in VALID_SIGNALS:", "if False:"),
            ("lost beacons are ignored", "self._beacon_loss(node) / WEAK_LOSS", "0"),
            ("retries are ignored", "retries / WEAK_RETRIES", "0"),
            ("one retry is a warning", "trend.weight + PRIOR_SUCCESSES", "trend.weight + 1e-9"),
        ],
        "exchange/make_before_break": [
            ("no hysteresis", "self.quality.value + HYSTERESIS", "self.quality.value"),
            (
                "good links are exchanged",
                "quality.value < 0 and peer == parent",
                "quality.value < 1 and peer == parent",
            ),
            ("the backoff does not grow", "min(2 * backoff.delay, MAX_BACKOFF)", "1"),
            ("the backoff never shrinks", "backoff.delay = 1\n", "pass\n"),
            ("the parent keeps quiet", 'quality.cause != "signal"', "False"),
            ("the subtree is not asked", "not search.reach and", "False and"),
            ("a scout goes any distance", "= below <= message.reach and", "="),
            ("the worst spare wins", "max(search.spares)", "min(search.spares)"),
            ("depth is ignored", "HOP_PENALTY * (message.depth + old)", "0"),
            ("the weak link need not be on the cycle", " or cycle[: len(prefix)] != prefix", ""),
            ("every scout is served", 'if self._endpoint.limiter.allow("scout_replies"):', "if True:"),
            ("every spare is kept", "len(search.spares) >= MAX_SPARES", "False"),
            ("anybody may start an exchange", "(route[0], message.request) not in self._forwarded", "False"),
        ],
    }
)
