"""Random histories of a tree of brokers, and the model that they are checked against.

A history is a list of lines: client actions, link changes, and choices of the next step. It is built from integers that
Hypothesis draws, and can be printed and replayed from its printed form.
"""

from functools import reduce

from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.core.routing.announcements.simple import OwnerAdapter
from roamcast.node.core.routing.overrides import AllFilters
from roamcast.node.filters import covers, parse
from roamcast.node.types import EventId, LinkId
from tests.node.support.mergers import mergers
from tests.node.support.reconcile.tree_world import TreeWorld

FILTERS = [
    parse(text)
    for text in (
        'kind = "a"',
        'kind = "b"',
        'kind = "a" and x > 3',
        'kind = "a" and x > 5',
        "x > 3",
        "x > 3 and x > 2",
        "x >= 4",
        "x = 4",
        "x in [4, 9]",
        "*",
        'kind prefix "a"',
        'kind in ["a", "b"] and x < 9',
    )
]
EVENTS = [{"kind": kind, "x": x} for kind in "abc" for x in (2, 4, 9)]
REPAIR_WINDOW = 6.0  # s; a repair promises to backfill only so far
CLIENTS = ("one", "two")
UNFINISHED = ("pending", "new_end", "reservation")  # protocol state that must be empty at quiescence


class History:
    """Runs one history and checks safety (jaeger-self-managing-thesis, definition 5) at every step."""

    def __init__(self, nodes, edges, reconciler, filters=len(FILTERS), **config):
        self.filters = filters  # how many filters to use; fewer filters interact more often
        self.world = TreeWorld(nodes, reconciler=reconciler, edges=edges, backfill_window=60, **config)
        self.lines = []
        self.broken = []  # links that were cut and may be replaced
        self.published = {}
        self.published_at = {}
        self.repaired = False  # since the last quiet moment
        self.had = set()
        self.settled = set()  # (node, client, hash): subscribed before the last quiescent state
        self.owed = {}  # event -> (node, client) -> hashes of the filters for which it is owed
        for core in self.world.cores:
            for client in CLIENTS:
                core.attach(client)

    # ---- from integers to lines
    def operation(self, what, a, b, c):
        world = self.world
        nodes = len(self.world.cores)
        links = list(world.script.links)
        broken = self.broken
        if what == "subscribe":
            pool = (c % 2 and self.contested()) or list(range(self.filters))
            self.do("subscribe", a % nodes, CLIENTS[b % 2], pool[c // 2 % len(pool)])
        elif what == "unsubscribe":
            own = [
                (node, client, FILTERS.index(one))
                for node in range(nodes)
                for client in CLIENTS
                for one in self.own(node, client).values()
            ]
            contested = self.contested() if c % 4 else []
            own = [one for one in own if one[2] in contested] or own
            if own:
                self.do("unsubscribe", *own[(a + b) % len(own)])
        elif what == "race":  # wait for a protocol message, then change a filter that it concerns
            for _ in range(a):
                if not world.steps() or self.under_way():
                    break
                self.do("step", 0)
            self.operation(("subscribe", "unsubscribe")[b % 2], b, c, 1)
        elif what == "publish":
            self.do("publish", a % nodes, c % len(EVENTS))
        elif what in ("cut", "exchange", "back") and links:
            link = links[a % len(links)]
            self.do("cut", link)
            if what == "back":
                self.do("replace", link, *link[:2], *link[:2], "named")
            elif what == "exchange":
                self.repair(link, b, c)
        elif what == "repair" and broken:
            self.repair(broken[a % len(broken)], b, c)
        elif what == "abandon" and broken:
            link = broken[a % len(broken)]
            self.do("abandon", link, link[b % 2])
        elif what == "merge":
            near, far = a % nodes, b % nodes
            if far not in world.script.component(near):
                self.do("join", near, far)
        elif what == "lose" and world.relayed:
            self.do("lose", a % len(world.relayed))

    def under_way(self):
        return any(type(message) is wire.Rec for queue in self.world.queues.values() for message in queue) or any(
            type(message) is wire.InformedActivate for _, message in self.world.relayed
        )

    def contested(self):
        """Return the filters that a protocol is holding back, deferring or moving, which are prone to races."""
        moving = {
            one.hash
            for queue in self.world.queues.values()
            for message in queue
            if type(message) is wire.Rec
            for one in message.add
        }
        waiting = set()
        for core in self.world.cores:
            routing = core.routing
            for keys in (*routing.overrides.deferred.values(), *routing.overrides.held.values()):
                if not isinstance(keys, AllFilters):
                    waiting.update(keys)
        return [number for number, one in enumerate(FILTERS) if one.hash in (moving or waiting)]

    def repair(self, link, b, c):
        """Replace the lost link by a link between any two nodes on opposite sides."""
        near_end, other_end = link[:2] if b % 2 else link[1::-1]
        near, far = (self.world.script.component(end) for end in (near_end, other_end))
        if other_end in near:  # another repair has already reconnected the two ends
            self.do("abandon", link, near_end)
        else:
            named = "unnamed" if c % 8 == 7 else "named"
            self.do(
                "replace", link, near_end, other_end, near[(b // 2 - 1) % len(near)], far[(c - 1) % len(far)], named
            )

    # ---- lines
    def do(self, word, *arguments):
        self.lines.append(" ".join([word, *map(str, arguments)]))
        getattr(self, f"_{word}")(*arguments)
        self.check_delivered()
        if not self.world.steps():
            self.check_owed()
            self.settled = {
                (core.local.node, client, key)
                for core in self.world.cores
                for client in CLIENTS
                for key in self.own(core.local.node, client)
            }

    def _subscribe(self, node, client, number):
        self.lines[-1] += f"  # {FILTERS[number]}"
        self.world.cores[node].clients.subscribe(client, FILTERS[number])

    def _unsubscribe(self, node, client, number):
        self.lines[-1] += f"  # {FILTERS[number]}"
        self.world.cores[node].clients.unsubscribe(client, FILTERS[number])
        key = FILTERS[number].hash
        self.settled.discard((node, client, key))
        for clients in self.owed.values():
            clients.get((node, client), set()).discard(key)

    def _publish(self, node, number):
        self.lines[-1] += f"  # {EVENTS[number]}"
        core = self.world.cores[node]
        following = EventId(node, core.local.epoch, core.clients._sequence + 1)
        self.published[following] = EVENTS[number]
        self.published_at[following] = core.env.now()
        owed = self.owed[following] = {}
        for reader, client, key in self.settled:
            if self.own(reader, client)[key].matches(EVENTS[number]):
                owed.setdefault((reader, client), set()).add(key)
        assert core.clients.publish(CLIENTS[0], EVENTS[number]) == following
        return following

    def _cut(self, link):
        self.world.cut(*link[:2])
        self.broken.append(link)

    def _replace(self, link, near_end, other_end, near, far, named):
        self.broken.remove(link)
        new = self.world.replace(link, (near_end, near), (other_end, far), named == "named")
        self.lines[-1] += f"  # by {new}"

    def _abandon(self, link, end):
        self.broken.remove(link)
        self.world.script.abandon(link, [end])

    def _join(self, a, b):
        self.lines[-1] += f"  # {self.world.join(a, b)}"

    def _lose(self, number):
        self.world.relayed.pop(number)

    def _step(self, choice):
        happened = self.world.step(choice)
        self.lines[-1] += f"  # {happened}"
        match happened.split():
            case [node, "hears", "abandoned", link]:
                self.check_abandoned(self.world.cores[int(node)], _argument(link))
            case [_, "hears", "replaced", *_]:
                self.repaired = True
        return happened

    def run(self, choices):
        for choice in choices:
            if self.world.steps():
                self.do("step", choice)

    def settle(self):
        while self.world.steps():
            self.do("step", 0)

    # ---- the printed form
    def text(self):
        return "\n".join(self.lines)

    def replay(self, text):
        for line in text.splitlines():
            word, *arguments = line.partition("  #")[0].split(" ")
            self.do(word, *map(_argument, arguments))

    # ---- the model
    def own(self, node, client):
        return self.world.cores[node].clients._subscriptions_of(client)

    def local(self, node):
        core = self.world.cores[node]
        if core.config.forwarding == "simple":
            named = OwnerAdapter(core, core, {}).subscription
            own = [named(client, wanted) for client in CLIENTS for wanted in self.own(node, client).values()]
            return {one.hash: one for one in own}
        return {key: wanted for client in CLIENTS for key, wanted in self.own(node, client).items()}

    def announced_to(self, node, to, forwarding):
        """Return the filters that `node` should have announced to its tree neighbor `to`, by hash."""
        beyond = [other for other in self.world.neighbors(node) if other != to]
        wanted = reduce(dict.__or__, [self.announced_to(other, node, forwarding) for other in beyond], self.local(node))
        return forwarded(wanted, forwarding)

    def check_delivered(self):
        for core in self.world.cores:
            for client, event in core.delivered:
                name = EventId(event.source, event.epoch, event.sequence)
                assert (core.local.node, client, name) not in self.had, "twice"
                self.had.add((core.local.node, client, name))
                assert self.published[name] == event.attributes, "unpublished"
                assert any(wanted.matches(event.attributes) for wanted in self.own(core.local.node, client).values()), (
                    "unsubscribed"
                )
            core.delivered.clear()

    def check_abandoned(self, core, link):
        """A protocol that waits for a replacement must stop waiting as soon as the tree gives up."""
        if core.config.reconcile in ("notified", "informed", "path"):
            assert not core.routing.deferred_filters(link), f"{core.local.node} still defers the filters of {link}"

    def check_owed(self):
        """Check at quiescence that each event has reached all earlier subscribers in its publisher's partition.

        Histories are much shorter than the backfill window.
        """
        if self.repaired:
            oldest = self.world.cores[0].env.now() - REPAIR_WINDOW
            self.owed = {name: clients for name, clients in self.owed.items() if self.published_at[name] > oldest}
            self.repaired = False
        for name, clients in self.owed.items():
            part = self.world.script.component(name.source)
            for (node, client), keys in clients.items():
                assert not keys or node not in part or (node, client, name) in self.had, (
                    f"client {client} of {node} lacks {name} {self.published[name]}"
                )

    def check_tables(self):
        """Check at quiescence that every table matches the model, and that no protocol holds anything back."""
        for core in self.world.cores:
            node = core.local.node
            forwarding = core.config.forwarding
            links = self.world.script.neighbors[node]
            assert set(core.routing.links) == set(links.values()), f"links of {node}"
            for other, link in links.items():
                held = dict(core.routing.table.filters_of(link))
                wanted = self.announced_to(other, node, forwarding)
                assert held == wanted, f"{node} holds {in_words(held)} of {other}, not {in_words(wanted)}"
                far = self.world.cores[other].routing.links[link]
                assert far.as_sent() == held, f"{other} to {node}"
                assert far.digest == core.routing.table.digest(link), f"{other} to {node}"
            routing = core.routing
            assert not routing.overrides.held, f"left over at {node}"
            assert not routing.overrides.deferred, f"left over at {node}"
            assert not routing.overrides.assumed, f"left over at {node}"
            for name in UNFINISHED:
                assert not getattr(core.reconciler, name, None), f"{name} left over at {node}"

    def check_events(self):
        """Check that every event reaches exactly its subscribers."""
        for core in self.world.cores:
            reachable = self.world.script.component(core.local.node)
            for number, attributes in enumerate(EVENTS):
                before = set(self.had)
                name = self._publish_quietly(core.local.node, number)
                expected = {
                    (node, client, name)
                    for node in reachable
                    for client in CLIENTS
                    if any(wanted.matches(attributes) for wanted in self.own(node, client).values())
                }
                assert self.had - before == expected, f"event {attributes} of {core.local.node}"

    def _publish_quietly(self, node, number):
        kept = self.lines
        self.lines = [""]
        name = self._publish(node, number)
        while self.world.step():
            self.check_delivered()
        self.check_delivered()
        self.lines = kept
        return name


def _argument(word):
    if word.isdigit():
        return int(word)
    if "-" in word and "." in word:
        ends, _, link_token = word.partition(".")
        return LinkId(*map(int, ends.split("-")), int(link_token, 16))
    return word


def in_words(filters):
    return sorted(map(str, filters.values()))


def forwarded(wanted, forwarding):
    """Return the filters that are announced for these subscriptions, by hash."""
    if forwarding == "merging":
        return {one.hash: one for one in mergers(minimal_cover(wanted).values())}
    return minimal_cover(wanted) if forwarding == "covering" else wanted


def minimal_cover(wanted):
    """Return the uncovered filters. Of several that cover each other, only the one with the lowest hash stays."""
    return {
        key: f
        for key, f in wanted.items()
        if not any(other != key and covers(g, f) and (other < key or not covers(f, g)) for other, g in wanted.items())
    }


small = st.sampled_from(range(41))  # uniform, unlike integers()
starts = st.lists(st.tuples(small, small, small), max_size=14)
steps = st.tuples(st.lists(small, max_size=8), st.sampled_from(range(13)))  # chosen ones, then some in order
WORDS = (
    ["subscribe"] * 4
    + ["unsubscribe"] * 4
    + ["exchange"] * 5
    + ["repair"] * 3
    + ["lose"] * 2
    + ["race"] * 4
    + ["publish"] * 5
    + ["back", "cut", "abandon", "merge"]
)
operations = st.tuples(st.sampled_from(WORDS), small, small, small, steps)
shapes = st.lists(small, min_size=8, max_size=8)
flushes = st.sampled_from(["broadcast", "piggyback", "path"])
wide = st.tuples(
    st.sampled_from(range(2, 10)),
    shapes,
    flushes,
    st.sampled_from([2, 5, len(FILTERS)]),
    starts,
    st.lists(operations, max_size=25),
)
# few filters, subscribed on both sides of an exchanged link and changed during the exchange
races = st.tuples(
    st.sampled_from(range(4, 7)),
    shapes,
    flushes,
    st.just(2),
    st.lists(st.tuples(small, small, small), min_size=2, max_size=5),
    st.lists(
        st.one_of(
            st.tuples(st.just("exchange"), small, small, small, st.just(([], 0))),
            st.tuples(st.just("race"), small, small, small, st.just(([], 0))),
            st.tuples(st.sampled_from(["unsubscribe", "lose"]), small, small, small, steps),
        ),
        min_size=2,
        max_size=8,
    ),
)
histories = wide | races


def drawn(chance):
    """Draw a history like those of `histories` from a random.Random, which is much faster and unbiased."""

    def several(most, least=0):
        return [chance.randrange(41) for _ in range(chance.randint(least, most))]

    def operation(words):
        return (chance.choice(words), *several(3, 3), (several(8), chance.randrange(13)))

    flush = chance.choice(["broadcast", "piggyback", "path"])
    if chance.random() < 0.5:
        words = ["exchange", "race", "exchange", "race", "unsubscribe", "lose", "publish", "publish"]
        return (
            chance.randrange(4, 7),
            several(8, 8),
            flush,
            2,
            [several(3, 3) for _ in range(chance.randint(2, 5))],
            [operation(words) for _ in range(chance.randint(2, 8))],
        )
    return (
        chance.randrange(2, 10),
        several(8, 8),
        flush,
        chance.choice([2, 5, len(FILTERS)]),
        [several(3, 3) for _ in range(chance.randrange(15))],
        [operation(WORDS) for _ in range(chance.randrange(26))],
    )


def smaller(history, fails):
    """Shrink a history as far as possible while `fails(history)` holds."""
    *shape, start, operations = history
    for part in (operations, start):
        number = len(part)
        while number > 0:
            number -= 1
            one = part.pop(number)
            if not fails((*shape, start, operations)):
                part.insert(number, one)
    return (*shape, start, operations)


def run(history, reconciler, forwarding="identity", events=True, make=History, **config):
    """Run a drawn history to quiescence, check it, and return the History. A failure includes its printed form."""
    nodes, parents, flush, filters, start, operations = history
    edges = [(node, node - 1 - parents[node - 1] % min(node, 3)) for node in range(1, nodes)]
    one = make(nodes, edges, reconciler, filters, forwarding=forwarding, flush=flush, **config)
    try:
        for subscription in start:
            one.operation("subscribe", *subscription)
        one.settle()
        for *operation, (choices, in_order) in operations:
            one.operation(*operation)
            one.run(choices)
            one.run([0] * in_order)
        one.settle()
        one.check_tables()
        if events:
            one.check_events()
    except Exception as error:
        error.add_note(
            f"nodes = {nodes}\nedges = {edges}\nforwarding = {forwarding!r}\nflush = {flush!r}\nhistory:\n{one.text()}"
        )
        raise
    return one
