"""Mutants of the planned exchange: the seven rules of jaeger-self-managing-thesis 4.4.2, the lock and the fallback."""

from __future__ import annotations

from tests.mutants import listed

_FILES = {  # file -> (fault, old text, new text)
    "colors": [
        ("rule 1: gray events cross the old link", "self._links.inward if self._links.is_old_end else None", "None"),
        ("rule 1: black events cross the new link", "self._links.new if self._links.is_new_end else None", "None"),
        ("rule 1: gray events travel unmarked", "wire.Gray(self._links.new.link_token, event)", "event"),
        (
            "rule 1: black events turn gray on the way",
            "(self.gray if link == self._links.outward else self.drained)",
            "self.gray",
        ),
        ("rule 6: FIFO waits for the wrong side", "not self.other_side_drained  # rule 6", "not self.own_side_drained"),
        ("rule 7: causal waits for one side only", "not self.drained  # rule 7", "not self.other_side_drained"),
        ("without order, events overtake a subscription", "return not self.gray", "return False"),
        ("the queue has no limit", 'self.abandon_order("queue_full")', "pass"),
        (
            "the fallback forgets the queue",
            "self._order_abandoned = True\n        self.release()",
            "self._order_abandoned = True",
        ),
    ],
    "participant": [
        (
            "rule 2: the old link takes no events once this side is gray",
            "            self.colors.received(link, message, marked=False)",
            "            if not (self.links.is_old_end and link == self.links.inward and self.colors.gray):\n"
            "                self.colors.received(link, message, marked=False)",
        ),
        (
            "rule 2: the old link goes when one side is gray",
            "self.colors.drained if links",
            "self.colors.gray if links",
        ),
        ("rule 3: late filters from the old link are lost", "self._relay(message)  # rule 4", "pass"),
        (
            "rule 4: filters go over both links",
            "self.links.is_old_end and self.phase is not Phase.LOCKED  # rule 4",
            "False",
        ),
        ("rule 4: filters over the old link spread from there", "self._relay(message)  # rule 4", "return False"),
        ("rule 5: filters cross the new link before END", "not self.committed  # rule 5", "False"),
        ("rule 5: withheld filters are never sent", "self._routing.reannounce(links.new,", "(links.new,"),
        ("the old link's filters are not relayed", "self._routing.entries_as_subs(self.links.inward)", "()"),
        ("the old link's filters stay", "self._routing.clear_entries(self.links.inward)", "pass"),
        (
            "a backfill stops short of the new link",
            "self.links\n        self._routing.reset_backfill(",
            "self.links\n        self._routing.reset_backfill = id\n        (",
        ),
        ("a long backfill ends with the old link", "self._relay(SEND_BACKFILL)", "pass"),
        ("the new end owes no backfill", "if self._must_send_backfill:", "if False:"),
        ("no timer", 'self.abort("timeout")', "None"),
        ("the fallback asks for no backfill", "routing.reannounce(links.inward, (), missed=True)", "pass"),
        ("the fallback leaves stale filters", "routing.send_snapshot(links.inward)", "pass"),
        ("the fallback keeps the new link", "routing.remove_link(links.new)", "pass"),
        ("a withheld request for backfill is forgotten", "), self._must_request_backfill)", "), False)"),
        (
            "a SEPARATOR is accepted too early",
            "self.phase is not Phase.RELAYED or link == links.new",
            "link == links.new",
        ),
        ("UNLOCK is accepted too early", "if not expected or link in", "if link in"),
    ],
    "coordinator": [
        (
            "locks overlap",
            'if self._routing.reconfiguring:\n            return "busy"',
            'if False:\n            return "busy"',
        ),
        ("any LOCK is accepted", "not index or not _is_cycle(cycle, message.old) or ", ""),
        ("messages of any exchange are accepted", " and message.link_token == self.participant.token", ""),
        ("the old channel closes at once", "self._close_later(links.inward)", "self._channels.close(links.inward)"),
        ("a lost link is not detected", "self.participant.is_on_cycle(link)", "False"),
        ("no second attempt", "request.attempts < MAX_ATTEMPTS", "False"),
        ("attempts never end", "request.attempts < MAX_ATTEMPTS", "True"),
    ],
}
MUTANTS = listed(_FILES, "node/exchange/")
