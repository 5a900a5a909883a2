"""Mutants of node/reconcile."""

from __future__ import annotations

from tests.mutants import listed


def _swap(fault: str, first: str, second: str, indent: int = 8) -> tuple[str, str, str]:
    """Return a mutant that swaps two adjacent statements."""
    separator = "\n" + " " * indent
    return fault, first + separator + second, second + separator + first


def _flush_mutants(protocol: str) -> list[tuple[str, str, str]]:
    return [
        (f"{protocol}: a FLUSH before the loss is ignored", "if link in self.flush.seen:", "if False:"),
        (
            f"{protocol}: an abandoned link waits for T_u",
            'self.pending.process(reconfiguration_id, "abandoned")',
            "pass",
        ),
    ]


_FILES = {  # file -> (fault, old text, new text)
    "strawman": [("the strawman never unsubscribes", "remove_link(link)", "remove_link(link, keep=True)")],
    "timed": [
        ("timed announces nothing", "add_link(link)", "add_link(link, [key for key, _ in self._routing.table])"),
        ("T_u is zero", "self._config.unsubscription_timer", "0.0"),
    ],
    "notified": [
        *_flush_mutants("notified"),
        _swap("FLUSH precedes SUB", "self._routing.add_link(link)  # [2]", "self.flush.send(link, replacement)  # [3]"),
    ],
    "informed": [
        *_flush_mutants("informed"),
        ("a shared end holds nothing back", "self.old_end.exclusive_filters(lost)", "()"),
        ("an early ACTIVATE is ignored", "self.new_end.activate_if_informed(lost)", "pass"),
        ("local filters wait for ACTIVATE", "activate_wait, REMOTE_FILTERS)", "activate_wait)"),
        ("a link without a path waits for ACTIVATE", 'self.new_end.activate(link, (), "no_path")', "pass"),
    ],
    "flush": [
        ("FLUSH returns to its sender", "link != in_link and ", ""),
        ("a piggybacked FLUSH is sent again", " and link not in piggybacked", ""),
        ("no FLUSH is remembered", "SeenSet(MAX_SEEN)", "SeenSet(0)"),
        ("FLUSH follows the path backwards", "2 * index - path.index(previous)", "path.index(previous)"),
        ("FLUSH continues past the old end", "return  # this is an old end", "next_index = index"),
        ("a SUB with a repeated FLUSH is lost", "self._routing.handle_sub(", "is_new and self._routing.handle_sub("),
        ("a piggybacked FLUSH has no effect", "end_piggyback())\n            self._on_flush(lost)", "end_piggyback())"),
        _swap("UNSUB precedes FLUSH", "self.forward(lost, message.path, link)", "self._on_flush(lost)", 12),
    ],
    "pending": [
        ("T_u restarts from now", "entry.lost_at + delay - self._env.now()", "delay"),
        ("a leaf defers", "keep=even_at_leaf or not is_leaf", "keep=True"),
        ("two links make a leaf", "all(link == lost for link in self._routing.links)", "len(self._routing.links) <= 2"),
        ("pending entries are never withdrawn", "self._routing.withdraw_deferred(lost)", "pass"),
        ("T_u is not cancelled", "entry.timer.cancel()\n            self._env.record", "self._env.record"),
        ("the limit is off by one", ">= MAX_RECONFIGURATIONS", "> MAX_RECONFIGURATIONS"),
    ],
    "activation": [
        _swap(
            "FLUSH precedes step 4",
            "self._routing.release(link, tagged)  # [4]",
            "self._flush.send(link, waiting.replacement)  # [5]",
        ),
        ("P includes filters with other subscribers", " if not self._routing.is_needed(lost, key)", ""),
        ("P is empty after an early FLUSH", "self._saved.pop(lost, None) or ", ""),
        ("ACTIVATE goes to the other side", "path[: head_end + 1]", "path[: head_end + 2]"),
        ("local filters are tagged", " and not self._table.is_local(key)", ""),
        ("filters without subscribers are tagged", "self._routing.is_needed(link, key) and ", ""),
        ("tagged filters are never announced", "self._routing.release(link)  # [7]", "pass"),
        ("T_s outlives its link", ".pop(link).cancel()", ".pop(link)"),
        ("a link waits for ACTIVATE forever", 'self.activate(link, (), "timeout")', "None"),
        ("any broker may send ACTIVATE", "route[0] not in (lost.low, lost.high) or ", ""),
        ("any fragment index is accepted", " or message.index >= message.count", ""),
        ("the last fragment is not awaited", "len(self.fragments) >=", "len(self.fragments) + 1 >="),
    ],
    "reservation": [
        ("reservations overlap", "elif self._routing.reconfiguring:", "elif False:"),
        ("RESERVED precedes the loss", "elif lost not in self._routing.links:", "else:"),
        ("a postponed RESERVED is never sent", "self._reply(state, GRANTED)  # postponed", "pass  #"),
        ("BROKEN is not sent", "self._channels.send(out_links,", "(out_links,"),
        ("losing the next link breaks no path", "state.next):\n            self._break", "):\n            self._break"),
        ("the timeout for ACTIVATE is not restarted", "self._new_end.restart_timer(state.new)", "pass"),
        ("RESERVE may take the lost link", " if link != state.lost", ""),
    ],
    "path": [
        *_flush_mutants("path"),
        ("no snapshots follow a broken path", "self._routing.send_snapshot(link)\n", "pass\n"),
        ("no snapshot follows an unexpected REC", "self._routing.send_snapshot(link, asked=True)", "pass"),
        ("Pdel of an unexpected REC is ignored", "self._routing.remove_entries(link, message.remove)", "pass"),
        ("P'del is sent as UNSUB", "routing.take_withdrawals(out_link, MAX_REMOVE)", "()"),
        ("Pdel is ignored", "routing.remove_entries(in_link, remove)", "pass"),
        _swap(
            "RECACK follows the corrections",
            "self._channels.send([link], wire.RecAck(state.lost))  # [1c]",
            "self._rec_on_head(state, message.add, message.remove)",
            12,
        ),
        ("an early PATH_REFUSED is ignored", "self._refusals.pop(reconfiguration_id, None) == path", "False"),
        ("PATH_REFUSED is not sent", "self._source_router.send(path, wire.PathRefused(lost))", "pass"),
        ("step 8 is skipped", "self.new_end.announce_all(state.new)  # [8]", "pass"),
        ("step 4 is skipped", "self._routing.prune(state.new)  # [4]\n            self._routing.flush()", "pass"),
        ("Padd may have any size", "not self._fits_rec(self._routing.deferred_filters(lost))", "False"),
        ("the fallback does not restore T_u", "self.pending.restart(lost, self._config.unsubscription_timer)", "pass"),
    ],
}
_EQUIVALENT = {
    "T_u is not cancelled": "the timer finds no entry, because a link is lost only once",
    "a shared end holds nothing back": "the lost link's entries have left its table, so no filter of P is needed",
    "local filters are tagged": "the routing never holds back a tagged filter of a local client",
    "RESERVE may take the lost link": "only the initiator could use that link, and it has already detected the loss",
}
MUTANTS = [mutant._replace(equivalent=_EQUIVALENT.get(mutant.name, "")) for mutant in listed(_FILES, "node/reconcile/")]
