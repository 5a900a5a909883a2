"""Mutants of the planned exchange: the seven rules of jaeger-self-managing-thesis 4.4.2, the lock and the fallback."""

from __future__ import annotations

from tests.mutants import listed

_FILES = {  # file -> (what is wrong, old text, new text)
    "colors": [
        ("rule 1: gray events cross the old link", "place.inward if place.is_old_end else None", "None"),
        ("rule 1: black events cross the new link", "place.new if place.is_new_end else None", "None"),
        ("rule 1: gray events travel unmarked", "wire.Gray(self._place.new.link_token, event)", "event"),
        (
            "rule 1: black events turn gray on the way",
            "(self.gray if link == place.outward else self.cleared)",
            "self.gray",
        ),
        ("rule 6: FIFO waits for the wrong side", "not self.crossed  # rule 6", "not self.returned"),
        ("rule 7: causal waits for one side only", "not self.cleared  # rule 7", "not self.crossed"),
        ("without order, events overtake a subscription", "return not self.gray", "return False"),
        ("the queue has no limit", 'self.give_up("queue_full")', "pass"),
        ("the fallback forgets the queue", "self._given_up = True\n        self.release()", "self._given_up = True"),
    ],
    "participant": [
        (
            "rule 2: the old link takes no events once this side is gray",
            "            self.colors.received(link, message, marked=False)",
            "            if not (place.is_old_end and link == place.inward and self.colors.gray):\n"
            "                self.colors.received(link, message, marked=False)",
        ),
        (
            "rule 2: the old link goes when one side is gray",
            "self.colors.cleared if place",
            "self.colors.gray if place",
        ),
        ("rule 3: what still comes over the old link is lost", "self._relay(message)  # rule 4", "pass"),
        (
            "rule 4: filters go over both links",
            "self.place.is_old_end and self.phase is not Phase.LOCKED  # rule 4",
            "False",
        ),
        ("rule 4: filters over the old link spread from there", "self._relay(message)  # rule 4", "return False"),
        ("rule 5: filters cross the new link before END", "not self.committed  # rule 5", "False"),
        ("rule 5: withheld filters are never sent", "self._routing.reannounce(place.new,", "(place.new,"),
        ("the old link's filters are not relayed", "self._routing.entries_as_subs(self.place.inward)", "()"),
        ("the old link's filters stay", "self._routing.clear_entries(self.place.inward)", "pass"),
        (
            "a replay stops short of the new link",
            "place = self.plan, self.place\n        self._routing.reset_backfill(",
            "place = self.plan, self.place\n        self._routing.reset_backfill = id\n        (",
        ),
        ("a long replay ends with the old link", "self._relay(RESUME_REPLAY)", "pass"),
        ("the new end owes no replay", "if self._replay_owed:", "if False:"),
        ("no timer", 'self.abort("timeout", begun=True)', "pass"),
        ("the fallback asks for no replay", "routing.reannounce(place.inward, (), missed=True)", "pass"),
        ("the fallback leaves stale filters", "routing.send_snapshot(place.inward)", "pass"),
        ("the fallback keeps the new link", "routing.remove_link(place.new)", "pass"),
        ("a withheld request for replay is forgotten", "self._held, self._replay_withheld", "self._held, False"),
        (
            "a SEPARATOR counts before its turn",
            "self.phase is not Phase.RELAYED or link == place.new",
            "link == place.new",
        ),
        ("UNLOCK counts before its turn", "if not in_turn or link in", "if link in"),
    ],
    "coordinated": [
        (
            "locks overlap",
            'if self._routing.reconfiguring:\n            return "busy"',
            'if False:\n            return "busy"',
        ),
        ("any LOCK is believed", "not at or not is_cycle(cycle, message.old) or ", ""),
        (
            "steps of any exchange count",
            "is not None and message.link_token == participant.plan.new.link_token:",
            "is not None:",
        ),
        ("the old channel closes at once", "self._run_out(links.inward)", "self._channels.close(links.inward)"),
        (
            "a lost link is not noticed",
            "link in (participant.place.inward, participant.place.outward):\n            participant.abort",
            "False:\n            participant.abort",
        ),
    ],
    "attempts": [
        ("no second attempt", "self.count < ATTEMPTS", "False"),
        ("attempts never end", "self.count < ATTEMPTS", "True"),
    ],
}
MUTANTS = listed(_FILES, "node/exchange/")
