"""Mutants of the colored tree and its routing."""

from __future__ import annotations

from tests.mutants import listed

_COLORED = {  # file -> (what is wrong, old text, new text)
    "overlay/colored/tree": [
        (
            "the timeout is (4.1)",
            "config.diameter * config.hop_delay_max +",
            "config.diameter * (config.hop_delay_max - config.hop_delay_min) +",
        ),
        ("RECOLOR may circle forever, as printed", " and 0 < message.depth <= self._config.diameter", ""),
        ("RECOLOR is taken from anybody", "link != self.new.parent or not", "not"),
        ("RECOLOR is taken from the current parent", "link != self.new.parent or", "link != self.current.parent or"),
        ("RECOLOR is not acknowledged", "self._channels.send([link], wire.Recolored())", "pass"),
        ("a silent child stays", "self._remove_pointers(link, notify=True)", "pass"),
        (
            "a broker keeps its own colors",
            "= message.color, message.depth, self._generation + 1",
            "= (self.color + 1) % COLORS, message.depth, self._generation + 1",
        ),
        ("a corrupt parent of the root stays", "            self.new.parent = None", "            pass"),
        (
            "every proposal is applied",
            "dict(message.exchanges)",
            "{getattr(self.proposals.role, 'link_token', 0): True} | dict(message.exchanges)",
        ),
        (
            "a silent child blocks a place",
            "self.new.children - self.unacknowledged if overdue else self.new.children",
            "self.new.children",
        ),
        ("the degree is one too high", "len(children) >= self", "len(children) > self"),
        ("joins ignore the height", " or self.depth >= self._config.diameter", ""),
        ("any PLACED is taken", "link != self.joiner.asked or ", ""),
        (
            "a lost parent is noticed only by the timer",
            "if link == self.new.parent and not self._is_root:",
            "if False:",
        ),
    ],
    "overlay/colored/layer": [
        ("pointers do not turn around", "self.children.add(role.towards_old)", "pass"),
        ("the old link stays", "self.remove(role.towards_old)", "pass"),
    ],
    "overlay/colored/join": [("pointers are followed forever", " and self._redirects < self._config.diameter", "")],
    "overlay/colored/proposals": [
        ("exchanges may overlap", "self.role is not None or ", ""),
        ("a late proposal is taken", " or message.color != self._tree.color", ""),
        ("the wrong side turns around", "after == self._tree.new.parent", "after != self._tree.new.parent"),
        ("the root collects without a limit", " and len(self.ready) < MAX_EXCHANGES", ""),
    ],
    "stabilizing/colored": [
        (
            "the new table is not emptied",
            "self.new, self._new_table()\n        self.old.r",
            "self.new, self.old\n            self.new.retired = False\n        self.old.r",
        ),
        ("the old table passes nothing on", "= self.retired, False", "= self.retired, self.retired"),
        ("the old table sends", "self.old.retired = True", "pass"),
        (
            "events take the receiver's color",
            "self._route_by(table, event, link)",
            "self._route_by(self.current, event, link)",
        ),
        (
            "events take the new color",
            "self._route_by(self.current, event, None)",
            "self._route_by(self.new, event, None)",
        ),
        ("renewals go to the current table", "self.new.inner.refresh(", "self.current.inner.refresh("),
        (
            "a subscription waits for the next color",
            "for table in (self.current, self.new):",
            "for table in (self.new,):",
        ),
        ("early messages are dropped", "if in_a_tree or", "if True or"),
        ("a join does not renew", "if rotations == COLORS:", "if False:"),
        ("causal order holds nothing", "queue_at = [None]", "pass"),
        ("causal order holds in every period", '"causal" and exchanged', '"causal"'),
        ("FIFO order holds nothing", "if link not in self.old.inner.links]", "if False]"),
        ("events wait for one crossing only", "self.drain = 2 * ", "self.drain = "),
        ("events wait without a limit", "elif self._bytes > self._max_bytes:", "elif False:"),
    ],
}
MUTANTS = listed(_COLORED)
