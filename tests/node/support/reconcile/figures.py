"""A reference model of the reconciliation protocols, independent of node/reconcile.

Source: cugola-frey-murphy-picco-dynamic-topology, figures 2, 7, 8 and 9, with identity-based forwarding. Like the node,
a dispatcher remembers the patterns announced on each link and sends only the differences.
"""

from collections import Counter, deque

from tests.node.support.reconcile.timed_world import LINK


class Dispatcher:
    """Figure 2. The methods are named as in the figure."""

    def __init__(self, node_id, net):
        self.node_id = node_id
        self.net = net
        self.local = Counter()  # pattern -> clients of this dispatcher that want it
        self.sub_tab = {}  # neighbor link -> patterns
        self.announced = {}  # link -> patterns
        self.held = {}  # link -> patterns held back: the taggedSubs of figure 9
        self.pending = {}  # rId -> patterns

    def needed(self, link):
        beyond = {p for other, patterns in self.sub_tab.items() if other != link for p in patterns}
        return beyond | set(+self.local)

    def deferred(self):
        return {p for patterns in self.pending.values() for p in patterns}

    def update(self):
        """Send each link the difference, SUB before UNSUB. Pending patterns are not withdrawn."""
        changes = []
        for link, announced in self.announced.items():
            needed = self.needed(link)
            if link in self.held:
                self.held[link] &= needed  # a later subscription is announced immediately
            held = self.held.get(link, ())
            added = {p for p in needed - announced if p not in held or self.local[p] > 0}
            removed = announced - needed - self.deferred()
            announced |= added
            announced -= removed
            changes.append((link, added, removed))
        for link, added, _ in changes:
            self.net.send(self.node_id, link, "SUB", added)
        for link, _, removed in changes:
            self.net.send(self.node_id, link, "UNSUB", removed)

    def subscription_received(self, link, patterns):
        if link in self.sub_tab:
            self.sub_tab[link] |= patterns
            self.update()

    def unsubscription_received(self, link, patterns):
        if link in self.sub_tab:
            self.sub_tab[link] -= patterns
            self.update()

    def add_link_to(self, link, held=frozenset()):
        self.sub_tab[link] = set()
        self.announced[link] = set()
        self.held[link] = set(held)
        self.update()

    def remove_link_to(self, link):
        del self.announced[link], self.sub_tab[link]
        self.held.pop(link, None)
        self.update()

    def substitute_link_to(self, reconfiguration_id, new, path, role):
        pass

    def abandoned(self, reconfiguration_id):
        pass


class Timed(Dispatcher):
    """Figure 7."""

    def remove_link_to(self, link):
        patterns = self.sub_tab[link]
        if len(self.announced) > 1 and patterns:  # self is a non-leaf dispatcher
            self.pending[link] = patterns
            self.net.later(self.node_id, "unsub", link, self.net.t_u)  # [1]
        super().remove_link_to(link)

    def unsub_timer_expires(self, reconfiguration_id):
        if self.pending.pop(reconfiguration_id, None) is not None:
            self.update()  # [3]


class Notified(Timed):
    """Figure 8: FLUSH is broadcast."""

    def __init__(self, node_id, net):
        super().__init__(node_id, net)
        self.replacement = {}
        self.flushed = set()

    def substitute_link_to(self, reconfiguration_id, new, path, role):
        if role.startswith("new"):
            self.replacement[new] = reconfiguration_id

    def remove_link_to(self, link):
        super().remove_link_to(link)
        self.replacement.pop(link, None)
        if link in self.flushed:
            self.old_end_notified(link)

    def add_link_to(self, link, held=frozenset()):
        super().add_link_to(link, held)  # [2]
        if link in self.replacement:
            self.net.send(self.node_id, link, "FLUSH", self.replacement.pop(link))  # [3]

    def flush_received(self, link, reconfiguration_id):
        if reconfiguration_id not in self.flushed:
            self.flushed.add(reconfiguration_id)
            for other in self.announced:
                if other != link:
                    self.net.send(self.node_id, other, "FLUSH", reconfiguration_id)  # [4]
            self.old_end_notified(reconfiguration_id)  # [5]

    def old_end_notified(self, reconfiguration_id):
        self.unsub_timer_expires(reconfiguration_id)

    def abandoned(self, reconfiguration_id):
        self.unsub_timer_expires(reconfiguration_id)


class Informed(Notified):
    """Figure 9. Unlike the figure, a new link is open before ACTIVATE, and carries local patterns immediately."""

    def __init__(self, node_id, net):
        super().__init__(node_id, net)
        self.waiting = {}
        self.early_activates = {}
        self.saved = {}

    def exclusive(self, reconfiguration_id):
        return {p for p in self.pending.get(reconfiguration_id, ()) if p not in self.needed(reconfiguration_id)}

    def old_end_notified(self, reconfiguration_id):
        if self.exclusive(reconfiguration_id):
            self.saved[reconfiguration_id] = self.exclusive(reconfiguration_id)
        super().old_end_notified(reconfiguration_id)

    def substitute_link_to(self, reconfiguration_id, new, path, role):
        super().substitute_link_to(reconfiguration_id, (new, path), path, role)
        if role.startswith("old") and path is not None:
            head_end = next(i for i in range(len(path)) if {path[i], path[i + 1]} == set(new[:2]))
            to = path[head_end] if self.node_id == path[0] else path[head_end + 1]
            if to != self.node_id:
                self.net.activate(
                    self.node_id,
                    to,
                    reconfiguration_id,
                    self.saved.pop(reconfiguration_id, None) or self.exclusive(reconfiguration_id),
                )  # [2]

    def remove_link_to(self, link):
        self.waiting.pop(link, None)
        for key in [key for key in self.replacement if key[0] == link]:
            del self.replacement[key]
        super().remove_link_to(link)

    def add_link_to(self, link, held=frozenset()):
        found = next((key for key in self.replacement if key[0] == link), None)
        if found is None:
            super().add_link_to(link)
            return
        reconfiguration_id = self.replacement.pop(found)
        path = found[1]
        self.waiting[link] = reconfiguration_id
        self.sub_tab[link] = set()
        self.announced[link] = set()
        self.held[link] = _All()
        self.update()
        if path is None or self.node_id in reconfiguration_id[:2]:
            self.activate(link, self.exclusive(reconfiguration_id) if path is not None else set())
        elif reconfiguration_id in self.early_activates:
            self.activate(link, self.early_activates.pop(reconfiguration_id))
        else:
            self.net.later(self.node_id, "wait", link, self.net.t_wait)

    def activate_received(self, reconfiguration_id, patterns):
        for link, waits in self.waiting.items():
            if waits == reconfiguration_id:
                self.activate(link, patterns)
                return
        self.early_activates[reconfiguration_id] = patterns

    def activate(self, link, patterns):
        reconfiguration_id = self.waiting.pop(link)
        self.held[link] = {p for p in patterns if p in self.needed(link) and not self.local[p] > 0}
        if self.held[link]:
            self.net.later(self.node_id, "sub", link, self.net.t_s)  # [3]
        self.update()  # [4]
        self.net.send(self.node_id, link, "FLUSH", reconfiguration_id)  # [5]

    def wait_ends(self, link):
        if link in self.waiting:
            self.activate(link, set())

    def sub_timer_expires(self, link):
        if link in self.announced:
            self.held[link] = set()
            self.update()  # [7]


class _All(set):
    """Every pattern."""

    def __iand__(self, other):
        return self

    def __contains__(self, pattern):
        return True


FIGURES = {"strawman": Dispatcher, "timed": Timed, "notified": Notified, "informed": Informed}


class Net:
    """FIFO links with the delays of `TimedWorld`. A broken link loses its messages in flight."""

    def __init__(self, nodes, make, t_u, t_s, t_wait, hop):
        self.t_u = t_u
        self.t_s = t_s
        self.t_wait = t_wait
        self.hop = hop
        self.time = 0.0
        self.agenda = deque()
        self.alive = set()
        self.counts = Counter()
        self.log = []  # (sender, far end, type, patterns), in order
        self.dispatchers = [make(node, self) for node in range(nodes)]

    def at(self, time, action):
        index = len(self.agenda)
        while index and self.agenda[index - 1][0] > time:
            index -= 1
        self.agenda.insert(index, (time, action))

    def send(self, sender, link, kind, content):
        if kind != "FLUSH" and not content:
            return
        self.counts[kind] += len(content) if kind != "FLUSH" else 1
        far = link[0] if link[1] == sender else link[1]
        self.log.append((sender, far, kind, frozenset(content) if kind != "FLUSH" else None))
        content = set(content) if kind != "FLUSH" else content
        receive = {"SUB": "subscription_received", "UNSUB": "unsubscription_received", "FLUSH": "flush_received"}[kind]
        self.at(
            self.time + self.hop(link, sender),
            lambda: link in self.alive and getattr(self.dispatchers[far], receive)(link, content),
        )

    def activate(self, sender, to, reconfiguration_id, patterns):
        self.counts["ACTIVATE"] += 1
        self.at(self.time + LINK, lambda: self.dispatchers[to].activate_received(reconfiguration_id, patterns))

    def later(self, node, kind, key, seconds):
        action = {"unsub": "unsub_timer_expires", "sub": "sub_timer_expires", "wait": "wait_ends"}[kind]
        self.at(self.time + seconds, lambda: getattr(self.dispatchers[node], action)(key))

    def run(self, until):
        while self.agenda and self.agenda[0][0] <= until:
            self.time, action = self.agenda.popleft()
            action()
        self.time = until

    # ---- tree changes
    def opened(self, link):
        self.alive.add(link)

    def closed(self, link):
        self.alive.discard(link)
