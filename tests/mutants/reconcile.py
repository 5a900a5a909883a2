"""Mutants of node/reconcile."""

from __future__ import annotations

from tests.mutants import Mutant


def _in(file: str, name: str, old: str, new: str, does: str, equivalent: str = "") -> Mutant:
    return Mutant(name, f"node/reconcile/{file}.py", old, new, does, equivalent)


MUTANTS = [
    # ---- FLUSH
    _in(
        "notified",
        "flush first",
        "self._routing.add_link(link)  # [2]\n        self.flush.send(link, replacement)  # [3]",
        "self.flush.send(link, replacement)\n        self._routing.add_link(link)",
        "FLUSH goes ahead of the new link's subscriptions and fences nothing",
    ),
    _in(
        "new_end",
        "flush before release",
        "self._routing.release(link, still=tagged)  # [4]\n        self._flush.send(link, waiting.replacement)  # [5]",
        "self._flush.send(link, waiting.replacement)\n        self._routing.release(link, still=tagged)",
        "likewise in informed link activation",
    ),
    _in(
        "flush",
        "flush back to its sender",
        "if link != arrival and link not in ridden]",
        "if link not in ridden]",
        "FLUSH returns to where it came from",
    ),
    _in(
        "flush",
        "flush on a link that it rode",
        "if link != arrival and link not in ridden]",
        "if link != arrival]",
        "FLUSH is sent again where it went on the back of a SUB",
    ),
    _in(
        "flush",
        "flush more than once",
        "return self._flushed.first_time(rid)",
        "return True",
        "each FLUSH is passed on, though one was here before",
    ),
    _in(
        "flush",
        "flush confined backward",
        "2 * here - path.index(came)",
        "path.index(came)",
        "FLUSH along the path finds no next broker and goes everywhere",
    ),
    _in(
        "flush",
        "flush goes on at the old end",
        "return  # an old end: this was the way",
        "confined = links; onward = here",
        "an old end passes FLUSH on beyond the path",
    ),
    _in(
        "flush",
        "repeated rider dropped",
        "if not self.first_time(rid):\n            self._routing.subscribed(link, message.filters, message.since)",
        "if not self.first_time(rid):",
        "the subscriptions on which a second FLUSH rides are lost",
    ),
    _in(
        "flush",
        "no arrival of a rider",
        "self._routing.end_ride())  # [4]\n        self._arrived(rid)  # [5]",
        "self._routing.end_ride())",
        "an old end does not notice a FLUSH that rides",
    ),
    _in(
        "flush",
        "process, then spread",
        "self.spread(rid, message.path, link)  # [4]\n            self._arrived(rid)",
        "self._arrived(rid)\n            self.spread(rid, message.path, link)",
        "unsubscriptions go ahead of the FLUSH that lets them go",
    ),
    *[
        _in(
            file,
            f"flush before the loss, {file}",
            "if link in self.flush:  # this end",
            "if False:  #",
            "a FLUSH that came before this end noticed the loss is forgotten",
        )
        for file in ("notified", "informed", "path")
    ],
    # ---- what waits
    _in(
        "pending",
        "restart from now",
        "left = lost.since + wait - self._env.now()",
        "left = wait",
        "T_u is counted anew after a refused path",
    ),
    _in(
        "pending",
        "a leaf defers",
        "keep=leaf_too or not leaf",
        "keep=True",
        "a leaf waits, and unsubscribes over its next link",
    ),
    _in(
        "pending",
        "a leaf of two",
        "leaf = all(other == link for other in self._routing.links)",
        "leaf = len(self._routing.links) <= 2",
        "who has one more neighbor counts as a leaf",
    ),
    _in(
        "pending",
        "never processed",
        "self._routing.let_go(rid)  # [3]",
        "pass",
        "the entries of a lost link are never withdrawn",
    ),
    _in(
        "pending",
        "t_u left running",
        'lost.timer.cancel()\n        self._env.record("unsubscriptions_processed"',
        'self._env.record("unsubscriptions_processed"',
        "the timer runs on behind FLUSH",
        "it finds nothing that waits: a lost link is lost once",
    ),
    _in(
        "pending",
        "one more waits",
        "if len(self._lost) >= MAX_PENDING:",
        "if len(self._lost) > MAX_PENDING:",
        "the bound is off by one",
    ),
    _in(
        "strawman",
        "strawman keeps",
        "self._routing.remove_link(link)  # [1]",
        "self._routing.remove_link(link, keep=True)",
        "what a lost link wanted is never withdrawn",
    ),
    _in(
        "timed",
        "timed tells nothing",
        "self._routing.add_link(link)  # [2]",
        "self._routing.add_link(link, [key for key, _ in self._routing.table])",
        "a new link is told nothing",
    ),
    _in(
        "timed",
        "t_u of nothing",
        "self.pending.defer(link, self._unsubscription_timer)",
        "self.pending.defer(link, 0.0)",
        "T_u expires at once, as in the strawman",
    ),
    *[
        _in(
            file,
            f"abandoned, {file}",
            'self.pending.process(rid, "abandoned")',
            "pass",
            "an end that gives up waits for T_u all the same",
        )
        for file in ("notified", "informed", "path")
    ],
    # ---- ACTIVATE
    _in(
        "old_end",
        "P is all that was kept",
        " if not self._routing.is_wanted(rid, wanted.hash)]",
        "]",
        "what others want too is held back until T_s",
    ),
    _in(
        "old_end",
        "nothing overtaken",
        "self._overtaken.pop(rid, None) or self.only(rid)",
        "self.only(rid)",
        "P is empty where FLUSH or T_u came before the tree's notice",
    ),
    _in(
        "old_end",
        "ACTIVATE to the other side",
        "path[: turn + 1] if me == path[0]",
        "path[:turn + 2] if me == path[0]",
        "an old end tells the new end beyond the new link",
    ),
    _in(
        "informed",
        "a shared end tells all",
        'self.new_end.activate(link, self.old_end.only(rid), "shared")',
        'self.new_end.activate(link, (), "shared")',
        "an end of both links holds nothing back",
        "its table has lost the lost link's entries already, so nothing of P that others do not want is left there",
    ),
    _in(
        "informed",
        "no ear for an early ACTIVATE",
        "self.new_end.listen(rid)",
        "pass",
        "an ACTIVATE that came before the link is not heard",
    ),
    _in(
        "informed",
        "local filters wait",
        "self._config.activate_wait, OTHERS)",
        "self._config.activate_wait)",
        "a new link is not told of the own clients' filters before ACTIVATE",
    ),
    _in(
        "informed",
        "no path waits",
        'self.new_end.activate(link, (), "no_path")',
        "pass",
        "where no path is known the link waits for an ACTIVATE that cannot come",
    ),
    _in(
        "new_end",
        "local filters tagged",
        " and not self._table.is_local(key)]",
        "]",
        "filters of local clients are held back, too",
        "the routing holds back no filter of a local client",
    ),
    _in(
        "new_end",
        "unwanted tagged",
        "if self._routing.is_wanted(link, key) and not",
        "if not",
        "what nobody wants is held back, and told late to whoever wants it anew",
    ),
    _in(
        "new_end",
        "T_s does nothing",
        'self._env.record("subscriptions_released", link=str(link))\n        self._routing.release(link)',
        'self._env.record("subscriptions_released", link=str(link))',
        "tagged filters are never told",
    ),
    _in(
        "new_end",
        "T_s of a lost link",
        "if tagged is not None:\n            tagged.cancel()",
        "if False:\n            pass",
        "T_s runs on when its link is lost",
    ),
    _in(
        "new_end",
        "no end of the wait",
        'self._env.call_later(wait, lambda: self.activate(link, (), "timeout"))',
        "self._env.call_later(wait, lambda: None)",
        "a link waits for ACTIVATE for ever",
    ),
    _in(
        "new_end",
        "ACTIVATE of strangers",
        "route[0] not in rid[:2] or not",
        "not",
        "who is no end of the lost link may say P",
    ),
    _in(
        "new_end",
        "a part beyond the last",
        " or not message.part < message.parts:",
        ":",
        "a part with a number too high counts",
    ),
    _in(
        "words",
        "one part too few",
        "if len(word) < message.parts:",
        "if len(word) < message.parts - 1:",
        "a link is activated before all of P is here",
    ),
    # ---- the reservation
    _in(
        "reservation",
        "busy takes part",
        'elif self.course is not None:\n            self._channels.send([link], wire.Reserved(rid, "busy"))',
        'elif False:\n            self._channels.send([link], wire.Reserved(rid, "busy"))',
        "a broker takes part in two reconfigurations at once",
    ),
    _in(
        "reservation",
        "reserved before the loss",
        "elif rid not in self._routing.links:",
        "else:",
        "the far old end answers before it has noticed the loss",
    ),
    _in(
        "reservation",
        "no answer after the loss",
        'self.back(course, wire.Reserved(course.rid, ""))  # it had waited',
        "pass  #",
        "a far old end that notices late never answers",
    ),
    _in("reservation", "broken alone", "if onward:", "if False:", "who gives a path up does not tell the others"),
    _in(
        "reservation",
        "the last link is no part",
        "if course is not None and link in (course.prev, course.next):\n            self._break",
        "if course is not None and link == course.prev:\n            self._break",
        "the loss of the next link does not break a path",
    ),
    _in(
        "reservation",
        "no resume",
        "self._new_end.resume(course.new)",
        "pass",
        "a link that a path left untold waits for ever",
    ),
    _in(
        "reservation",
        "over the lost link",
        " and link != course.rid), None",
        "), None",
        "RESERVE may take the lost link itself, where its loss is not known yet",
        "the near old end knows the loss, or nothing would be replaced, and no broker beside it is an end of the "
        "lost link",
    ),
    # ---- REC
    _in(
        "path",
        "no snapshots after a break",
        "self._send_snapshot(link)\n",
        "pass\n",
        "links of a broken path are not compared",
    ),
    _in(
        "path",
        "REC astray without snapshot",
        "self._send_snapshot(link, asked=True)",
        "pass",
        "a path given up here does not get its sender's table compared",
    ),
    _in(
        "path",
        "REC astray forgets",
        "self._routing.erase(link, message.remove)",
        "pass",
        "Pdel of a path given up here does not count",
    ),
    _in(
        "path",
        "P'del by UNSUB",
        "withdrawn = routing.take_withdrawn(onward, MAX_REMOVE)",
        "pass",
        "what REC carries goes by UNSUB instead",
    ),
    _in(
        "path",
        "Pdel ignored",
        "routing.erase(prev, remove)  # subTab[n] - Pdel",
        "pass",
        "what the previous broker withdraws by REC stays",
    ),
    _in(
        "path",
        "RECACK after REC",
        "self._channels.send([link], wire.RecAck(course.rid))  # [1c]\n            self._rec_on_head(course, "
        "message.add, message.remove)",
        "self._rec_on_head(course, message.add, message.remove)\n            self._channels.send([link], "
        "wire.RecAck(course.rid))",
        "RECACK follows the corrections, which are then ignored",
    ),
    _in(
        "path",
        "refusal forgotten",
        "if self._refusals.pop(rid, None) == path:",
        "if False:",
        "PATH_REFUSED that overtook the tree's notice is lost",
    ),
    _in(
        "path",
        "the far old end is not told",
        "self._courier.send(path, wire.PathRefused(rid))",
        "pass",
        "after a refusal the far old end waits for REC",
    ),
    _in(
        "path",
        "no step 8",
        "self.new_end.tell_all(course.new)\n        self.reservation.leave(course)",
        "self.reservation.leave(course)",
        "the far new end tells the new link nothing",
    ),
    _in(
        "path",
        "no step 4",
        "self._routing.prune(course.new)\n        self._routing.flush()",
        "pass",
        "the far new end does not unsubscribe what nobody there wants of Padd",
    ),
    _in("path", "too large for a REC", "elif _is_large(filters):", "elif False:", "more filters than a REC carries"),
    _in(
        "path",
        "the wait goes on",
        "self.pending.restart(rid, self._config.unsubscription_timer)\n        if new in",
        "if new in",
        "after a refusal unsubscriptions wait for as long as for REC",
    ),
]
