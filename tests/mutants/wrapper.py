"""Mutants of the two-table wrapper and its bounds, and of simple and merging forwarding."""

from __future__ import annotations

from tests.mutants import listed

_WRAPPER = {  # file -> (what is wrong, old text, new text)
    "schema/stabilization": [
        ("theorem 1 without the refresh", "times.refresh + (3 if", "(3 if"),
        ("theorem 1 with one crossing", "3 if advertised else 2", "3 if advertised else 1"),
        ("no time for pulled subscriptions", "3 if advertised else 2", "2"),
        ("3.10 with one lease", "layer = 2 * times.lease", "layer = times.lease"),
        ("3.10 without the crossing", "layer = 2 * times.lease + times.crossing", "layer = 2 * times.lease"),
        ("3.11 for one layer", "2 * layer", "layer"),
    ],
    "broker": [("advertisements are not renewed", "self.clients.advertising.refresh()", "pass")],
    "stabilizing/wrapper": [
        ("every broker acts as the root", "status.parent is None and ", ""),
        ("an orphan acts as the root", " and not status.seeking", ""),
        ("the root switches too rarely", "config.lease, self._overrun", "1.1 * config.lease, self._overrun"),
        ("a new root ignores the last switch", "self.clock.set(0)  # if", "# if"),
        ("tags repeat", "self._env.random.randrange(TAGS.start, TAGS.stop)", "TAGS.start"),
        ("a child can switch", "link.other_end(self._local) != self._tree.status().parent or ", ""),
        ("a reserved tag is accepted", " or message.tag not in TAGS", ""),
        ("SWITCH is not forwarded", "if link != in_link]", "if in_link is None]"),
        ("SWITCH is sent back", " if link != in_link]", "]"),
        ("the older table is never discarded", "= self.newer, Table(", "= self.older, Table("),
        ("an early switch drops subscriptions", "            self._catch_up()", "            pass"),
        ("an early switch drops advertisements", "self.newer.advertise(advertisement)", "pass"),
        ("every switch copies the old table", "self._env.now() - self.newer.created_at < self._config.refresh", "True"),
        ("an early switch revives subscriptions", "table.subscriptions.pop((client, key), None)", "pass"),
        ("an early switch revives advertisements", "table.advertisements.pop(key, None)", "pass"),
        ("tags are ignored", " if table.tags.get(link) == tagged.tag", ""),
        ("an event can be sent to one table", "kind in self.link_handlers or ", ""),
        (
            "UNSUB applies to both tables, as in the thesis",
            "table.inner.link_handlers[kind](link, tagged.message)",
            "[entry.inner.link_handlers[kind](link, tagged.message) "
            "for entry in (self.tables if kind is wire.Unsub else [table])]",
        ),
        ("unsubscribing spares the older table", "table.inner.unsubscribe", "self.newer.inner.unsubscribe"),
        ("renewals go to the older table", "self.newer.subscribe(list(", "self.older.subscribe(list("),
        ("a subscription waits for advertisements", 'self._config.advertisements == "on" else', "False else"),
        ("an advertisement waits for subscriptions", "self.tables:  # the sub", "[self.newer]:  # the sub"),
        ("advertisements are not withdrawn", "table.inner.unadvertise(key)", "pass"),
        ("a new link misses the older table", "self.older.add_link(link, OLDER)", "pass"),
        ("a lost link keeps its tags", "table.tags.pop(link, None)", "pass"),
        ("a new table does not know the parent", "self.inner.tree_changed()", "pass"),
        ("tables miss a change of parent", "table.inner.tree_changed()", "pass"),
        ("nothing is backfilled", "self.inner.share_backfill(wrapper)", "pass"),
        ("events ignore the older table", "self.older.inner.next_hops", "self.newer.inner.next_hops"),
        ("events ignore the newer table", "self.newer.inner.next_hops", "self.older.inner.next_hops"),
        ("events are forwarded once per table", "{*links, *more_links}", "links + more_links"),
        ("events are delivered once per table", "{*clients, *more_clients}", "clients + more_clients"),
    ],
}

_FORWARDINGS = {
    "filters/merging": [
        ("mergers depend on the order", "sorted(filters, key=lambda f: f.hash)", "filters"),
        ("large groups are not split", "in _split(similar)", "in [similar]"),
    ],
    "routing/announcements/merged": [
        ("obsolete mergers stay", "for key in self._mergers if", "for key in () if"),
        ("the digest lags behind the mergers", "self._digest = None", "pass"),
        ("a merger asks for backfill only when it is new", "since is not None and any", "False and any"),
    ],
    "routing/announcements/simple": [
        ("clients share an owner", "(self._endpoint.local.node, client)", "self._endpoint.local.node"),
        ("brokers share an owner", "(self._endpoint.local.node, client)", "client"),
        (
            "snapshots have no owners",
            "if isinstance(message, (wire.Sub, wire.Snapshot))",
            "if type(message) is wire.Sub",
        ),
    ],
    "routing/table": [("one of two equal subscriptions takes the route with it", "if not repeats:", "if True:")],
}

MUTANTS, FORWARDING_MUTANTS = listed(_WRAPPER), listed(_FORWARDINGS)
