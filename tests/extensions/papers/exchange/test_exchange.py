"""The planned exchange: normal operation, competing locks, the fallback and bad input."""

from collections import Counter
from itertools import pairwise

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.coordinator import MAX_ATTEMPTS
from roamcast.extensions.papers.exchange.participant import MAX_EARLY
from roamcast.node.core.routing.announcements.simple import with_owners
from roamcast.node.filters import parse
from roamcast.node.types import LinkId, Peer
from tests.node.support.overlay.exchange_world import ExchangeWorld

CYCLE = (0, 1, 2, 3, 4, 5)
OLD = 2
BEFORE = sorted([*pairwise(CYCLE), (1, 6), (4, 7)])
AFTER = sorted({*BEFORE, (0, 5)} - {(2, 3)})
EVENT = wire.Event(9, 1, 1, 0.0, 1, {"x": 1}, b"")
STOP = wire.Stop(9, 1, 1, 1, (), (), (6,), ())


class Line(ExchangeWorld):
    """A line of six with two leaves, 6 and 7, which subscribe to everything."""

    def __init__(self, **config):
        super().__init__(8, BEFORE, paces=(0.01,), **config)
        self.got = {6: [], 7: []}
        for node, got in self.got.items():
            receive = lambda event, got=got: got.append(event.attributes["x"])  # noqa: E731
            self.cores[node].clients.attach("in", receive, receive)
            self.cores[node].clients.attach("out", print)
            self.cores[node].clients.subscribe("in", f"x >= 0 and to = {node}")
        self.settle()
        self.sent.clear()

    def stream(self, events=60, gap=0.01):
        """Each leaf publishes for the other."""
        for x in range(events):
            for node in (6, 7):
                clients = self.cores[node].clients
                self.at(self.time + x * gap, lambda c=clients, x=x, to=13 - node: c.publish("out", {"x": x, "to": to}))
        return {6: list(range(events)), 7: list(range(events))}

    def until(self, condition):
        while not condition():
            assert self.advance(), "it never happened"

    def link(self, a, b):
        return self.script.neighbors[a][b]

    def stall(self, sender, receiver, seconds):
        """Delay all further messages in one direction of a link until this time has passed."""
        self.directions[self.link(sender, receiver), sender][1] = self.time + seconds

    def has_begun(self, node):
        participant = self.cores[node].exchange.participant
        return participant is not None and participant.phase.name != "LOCKED"

    def is_idle(self):
        cores = [self.cores[node] for node in self.living()]
        return not any(core.exchange.busy or set(core.channels) != set(core.routing.links) for core in cores)


def test_message_counts():
    world = Line()
    outcome = world.exchange(CYCLE, OLD)
    assert outcome == []
    assert world.cores[0].exchange.busy
    world.settle()
    assert outcome == ["done"]
    assert world.edges() == AFTER
    assert world.is_idle()
    assert not world.drops
    steps = {"LOCK": 6, "BEGIN": 3, "RELAYED": 8, "SEPARATOR": 14, "END": 6, "UNLOCK": 8, "SUB": 4, "UNSUB": 4}
    assert Counter(message.name for *_, message in world.sent) == steps
    assert all({sender, receiver} <= set(CYCLE) for sender, receiver, _ in world.sent)
    (started,) = world.of_kind("exchange_started")
    ended = world.of_kind("exchange_ended")
    assert (started["cycle"], started["old_link_index"], started["attempt"]) == (list(CYCLE), OLD, 1)
    assert sorted((one["node"], one["initiator"], one["outcome"], one["new_link"]) for one in ended) == [
        (node, node == 0, "done", started["new_link"]) for node in CYCLE
    ]


@pytest.mark.extended
def test_a_stronger_order_makes_events_wait_longer():
    waited = []
    for order in ("none", "fifo", "causal"):
        waited.append(0)
        for old in range(5):
            world = Line(order=order)
            world.exchange(CYCLE, old)
            expected = world.stream()
            world.settle()
            assert {node: sorted(got) if order == "none" else got for node, got in world.got.items()} == expected
            waited[-1] += sum(one["queued_seconds"] for one in world.of_kind("exchange_ended"))
    assert waited[0] < waited[1] < waited[2]


def test_late_subscription_on_the_old_link_is_relayed():
    world = Line()
    world.discards = lambda sender, receiver, message: message.name == "SEPARATOR" and {sender, receiver} == {2, 3}
    world.exchange(CYCLE, OLD)
    world.until(lambda: world.sent[-1][:2] == (2, 1) and world.sent[-1][2].name == "RELAYED")
    world.cores[3].clients.attach("late", world.got[7].append)
    subscription = world.cores[3].clients.subscribe("late", "y = 1")
    world.run(1)
    assert world.cores[2].table.hops_of(subscription.hash).keys() == {world.cores[2].tree.link_to(1)}
    assert not world.cores[2].table.filters_of(world.link(2, 3))
    world.cores[6].clients.publish("out", {"y": 1})
    world.run(1)
    assert len(world.got[7]) == 1
    assert world.cores[0].exchange.busy


def test_even_unordered_gray_events_wait_for_a_subscription_that_has_crossed_the_old_link():
    world = Line(order="none")
    outcome = world.exchange(CYCLE, OLD)
    world.until(lambda: world.has_begun(0))
    world.stall(3, 4, 1.0)  # the subscription reaches the other side long before its own side's new end
    got = []
    world.cores[3].clients.attach("late", got.append)
    world.cores[3].clients.subscribe("late", "y = 1")
    world.run(0.5)
    assert world.cores[1].exchange.participant.colors.gray
    world.cores[6].clients.publish("out", {"y": 1})
    world.settle()
    assert (outcome, len(got)) == (["done"], 1)


def test_competing_locks_back_off_until_one_wins():
    world = Line()
    outcomes = world.exchange(CYCLE, OLD), world.exchange(CYCLE[::-1], OLD)
    world.until(lambda: len([one for one in world.of_kind("exchange_ended") if one["initiator"]]) == 2)
    assert {one["outcome"] for one in world.of_kind("exchange_ended")} == {"busy"}
    world.settle()
    assert sorted(outcomes) == [["done"], ["no_path"]]
    assert world.edges() == AFTER
    assert world.is_idle()


def test_an_initiator_gives_up_on_a_cycle_that_stays_locked():
    world = Line()
    world.discards = lambda sender, receiver, message: receiver == 5
    world.exchange((3, 4, 5), 0)
    outcome = world.exchange((1, 2, 3), 0)
    second = world.exchange((1, 2, 3, 4), 0)
    world.settle()
    assert outcome == second == ["busy"]
    assert len(world.of_kind("exchange_started", 1)) == MAX_ATTEMPTS
    assert world.edges() == BEFORE
    assert world.is_idle()


@pytest.mark.parametrize(
    ("cycle", "old"),
    [((0, 1), 0), ((0, 1, 2), 2), ((0, 1, 2), -1), ((0, 2, 3), 0), ((0, 1, 3), 0), ((0, 1, 2, 1), 0), ((0,), 0)],
)
def test_invalid_cycle_changes_nothing(cycle, old):
    world = Line()
    outcome = world.exchange(cycle, old)
    world.settle()
    assert outcome == ["no_path"]
    assert world.edges() == BEFORE
    assert world.is_idle()
    assert {message.name for *_, message in world.sent} <= {"LOCK", "ABORT"}


@pytest.mark.parametrize(("node", "method"), [(0, "may_link"), (5, "may_link"), (0, "hold"), (3, "hold")])
def test_the_tree_may_refuse(node, method):
    world = Line()
    setattr(world.cores[node].tree, method, lambda _: False)
    outcome = world.exchange(CYCLE, OLD)
    world.settle()
    assert outcome == ["refused"]
    assert world.edges() == BEFORE
    assert world.is_idle()


# ---- failures, which the thesis excludes
@pytest.mark.extended_after(11)
@pytest.mark.parametrize("number", range(45))
def test_any_lost_message_ends_in_the_fallback_and_loses_no_event(number):
    """Channels are FIFO, so later exchange messages on that link are dropped too. The channel itself does not fail."""
    world = Line(order="causal", backfill_window=10)
    seen = []

    def discards(sender, receiver, message):
        seen.extend([(sender, receiver)] * (message.family == "exchange"))
        return message.family == "exchange" and seen[number : number + 1] == [(sender, receiver)]

    world.discards = discards
    outcome = world.exchange(CYCLE, OLD)
    expected = world.stream(20, 0.03)
    world.run(7)
    world.reconnect()
    world.settle()
    assert len(seen) > number
    assert len(outcome) == 1
    assert world.is_idle()
    assert {node: sorted(got) for node, got in world.got.items()} == expected


def test_fallback_resynchronizes_the_old_link():
    world, _ = stalled(backfill_window=10)
    world.cores[7].clients.unsubscribe("in", "x >= 0 and to = 7")
    world.cores[1].link_message(world.link(1, 6), wire.Sub((parse("x >= 0 and to = 6"),), 100))
    world.run(1)
    world.sent.clear()
    world.settle()
    assert not world.cores[2].table.filters_of(world.link(2, 3))
    assert [one.since >= 100 for *ends, one in world.sent if ends == [2, 3] and one.name == "SUB"] == [True]


@pytest.mark.parametrize(("a", "b"), list(pairwise(CYCLE)))
def test_losing_a_link_of_the_cycle_releases_all_locks_without_a_timeout(a, b):
    world, _ = stalled()
    world.cut(a, b)
    world.run(0.5)
    assert [one["outcome"] for one in world.of_kind("exchange_ended")] == ["link_lost"] * len(CYCLE)


def queueing(**config):
    """Start an exchange in which events queue at broker 5 for a SEPARATOR that never arrives."""
    world = Line(order="fifo", **config)
    world.discards = lambda sender, receiver, message: (sender, receiver, message.name) == (4, 5, "SEPARATOR")
    outcome = world.exchange(CYCLE, OLD)
    world.until(lambda: world.cores[1].exchange.participant and world.cores[1].exchange.participant.colors.gray)
    return world, outcome


def test_fallback_releases_queued_events():
    world, outcome = queueing()
    expected = world.stream(10)
    world.run(1)
    assert world.got[7] == []
    world.settle()
    assert world.got[7] == expected[7]
    assert outcome != ["done"]
    assert [one["events"] for one in world.of_kind("ordering_abandoned", 5)] == [10]


def test_full_queue_abandons_order_without_loss():
    world, _ = queueing(channel_queue=4096)
    expected = world.stream(40)
    world.run(1)
    (record,) = world.of_kind("ordering_abandoned")
    assert world.got[7] == expected[7]
    assert record["reason"] == "queue_full"
    assert 10 < record["events"] <= 4096 / 200


@pytest.mark.parametrize("node", CYCLE)
def test_crashed_broker_leaves_no_lock(node):
    world = Line()
    world.exchange(CYCLE, OLD)
    world.discards = lambda sender, receiver, message: receiver == 0  # LOCK does not return
    world.until(lambda: world.cores[5].exchange.busy)
    world.discards = lambda sender, receiver, message: receiver == node  # not even a channel notices
    world.kill(node, noticed=False)
    world.run(world.config.exchange_wait + 1)
    assert not any(world.cores[other].exchange.busy for other in world.living())
    world.settle()
    assert world.edges() == BEFORE
    assert world.is_idle()
    assert {one["outcome"] for one in world.of_kind("exchange_ended")} == {"timeout"}


def test_aborted_broker_reports_a_missed_commit():
    world = Line()
    missed = []
    world.cores[1].tree.missed = missed.append
    world.exchange(CYCLE, OLD)
    world.until(lambda: world.of_kind("exchange_ended", 2))
    world.cores[1].exchange.participant.abort("timeout")
    world.settle()
    assert [plan.inward for plan in missed] == [2]
    assert world.is_idle()
    assert world.edges() == sorted(set(BEFORE) - {(2, 3)})


def test_an_event_that_a_closing_channel_has_acknowledged_is_delivered():
    world = Line()
    old = world.link(2, 3)
    world.exchange(CYCLE, OLD)
    world.run(1)
    world.cores[3].link_message(old, EVENT._replace(attributes={"x": 1, "to": 7}))
    world.settle()
    assert world.got[7] == [1]


# ---- other components
def stalled(name="SEPARATOR", **config):
    """Start an exchange in which all messages of this type are lost. The result includes the link token."""
    world = Line(**config)
    world.discards = lambda sender, receiver, message: message.name == name
    world.exchange(CYCLE, OLD)
    world.run(1)
    return world, world.cores[0].exchange.participant.plan.new


def test_handoff_stop_does_not_overtake_withheld_filters():
    world, new = stalled()
    for node, link, stopped in ((3, world.link(2, 3), True), (5, new, True), (4, world.link(3, 4), False)):
        assert world.cores[node].exchange.received(link, STOP) == stopped
    assert world.drops == {"exchanging": 2}


def test_early_tree_messages_wait_in_a_bounded_queue():
    for count, outcome in ((MAX_EARLY, "done"), (MAX_EARLY + 1, "overflow")):
        world = Line()
        heard = []
        core = world.cores[5]
        core.link_handlers[wire.Leave] = lambda link, message, w=world, heard=heard: heard.append(
            link in w.script.links
        )
        world.exchange(CYCLE, OLD)
        world.until(lambda core=core: core.exchange.busy)
        for _ in range(count):
            core.link_message(core.exchange.participant.plan.new, wire.Leave(1))
        world.settle()
        assert world.of_kind("exchange_ended", 5)[0]["outcome"] == outcome
        assert heard == [True] * (count if outcome == "done" else 0)


def test_withheld_backfill_request_uses_the_new_link():
    world = Line(backfill_window=10)
    world.exchange(CYCLE, OLD)
    world.until(
        lambda: world.cores[2].exchange.participant and world.cores[2].exchange.participant.phase.name != "LOCKED"
    )
    world.cores[1].link_message(world.link(1, 6), wire.Sub((parse("y = 1"),), 100))
    world.settle()
    (asked,) = [one for *ends, one in world.sent if ends == [0, 5] and one.name == "SUB"]
    assert parse("y = 1") in asked.filters
    assert asked.since >= 100


@pytest.mark.extended_after(5)
@pytest.mark.parametrize("forwarding", ["simple", "identity", "covering"])
@pytest.mark.parametrize("publisher", [0, 1, 2, 6], ids=["new end", "middle", "old end", "off the cycle"])
def test_long_backfill_continues_over_the_new_link(publisher, forwarding):
    world = Line(backfill_window=10, forwarding=forwarding, reconcile="strawman")
    world.cut(4, 7)
    world.run(1)
    clients = world.cores[publisher].clients
    clients.attach("source", print)
    for x in range(60):  # twenty batches
        clients.publish("source", {"x": x, "to": 7}, bytes(4000))
    world.script.join(4, 7)
    world.until(lambda: world.got[7])
    outcome = world.exchange(CYCLE, OLD)
    world.until(lambda: outcome)
    assert outcome == ["done"]
    assert len(world.got[7]) < 60
    world.settle()
    assert sorted(world.got[7]) == list(range(60))


def test_a_backfill_request_follows_an_old_filter_towards_the_publishers_that_are_now_behind_it():
    world = Line(backfill_window=10, reconcile="strawman")
    wanted = "x >= 0 and to = 7"  # broker 1 has long announced this filter to broker 0, for subscriber 7
    world.cores[6].clients.subscribe("in", wanted)
    world.settle()
    world.cut(1, 6)
    world.run(1)
    world.cores[7].clients.publish("out", {"x": 0, "to": 7})
    world.run(1)
    world.cores[1].clients.attach("in", lambda event: None)
    world.cores[1].clients.subscribe("in", wanted)  # keeps that announcement through the exchange
    world.run(1)
    outcome = world.exchange(CYCLE, OLD)
    world.run(2)
    assert outcome == ["done"]
    world.script.join(1, 6)
    world.settle()
    assert world.got[6] == [0]


@pytest.mark.parametrize("recovery", ["publisher_pull", "combined"])
def test_a_pull_detects_the_loss_of_a_black_event_that_could_not_cross_the_new_link(recovery):
    world = Line(recovery=recovery, gossip_interval=0.1)
    world.cores[0].clients.attach("in", lambda event: None)
    world.cores[0].clients.subscribe("in", "to = 7")  # attracts black events to the new end
    world.run(1)
    world.cores[6].clients.publish("out", {"x": 0, "to": 7})
    world.run(1)
    outcome = world.exchange(CYCLE, OLD)
    world.until(lambda: world.has_begun(1) and world.cores[1].exchange.participant.phase.name == "RELAYED")
    world.stall(0, 1, 1.0)  # this side stays black after the new end has announced its counters
    world.run(0.5)
    world.discards = lambda sender, receiver, message: (receiver, message.name) == (3, "TAGGED_EVENT")
    world.cores[6].clients.publish("out", {"x": 1, "to": 7})
    world.settle()
    assert (outcome, world.got[7]) == (["done"], [0, 1])


def test_backfill_includes_black_events_in_flight():
    world = Line(backfill_window=10, reconcile="strawman")
    world.cores[0].clients.attach("in", lambda event: None)
    world.cores[0].clients.subscribe("in", "to = 7")  # attracts black events to the new end
    world.cut(4, 7)
    world.run(1)
    outcome = world.exchange(CYCLE, OLD)
    world.until(
        lambda: world.cores[1].exchange.participant and world.cores[1].exchange.participant.phase.name == "RELAYED"
    )
    world.script.join(5, 7)
    world.directions[world.link(0, 1), 0][1] = world.time + 0.5  # this side stays black while the other gets ready
    world.run(0.4)
    world.directions[world.link(0, 1), 1][1] = world.time + 1  # the event is overtaken by the request over the new link
    world.cores[6].clients.publish("out", {"x": 0, "to": 7})
    world.settle()
    assert outcome == ["done"]
    assert world.got[7] == [0]


def test_the_deepest_relayed_message_fits_the_wire():
    sub = with_owners(wire.Sub((parse("x in [1, 2]"),), None))
    data = wire.Data(((1, 1, 1),), wire.Relayed(1, sub))
    assert wire.decode(wire.encode(Peer(1, 1), 1, [data])).messages == (data,)


# ---- bad input
@pytest.mark.parametrize(
    ("cycle", "old"),
    [((), 0), ((0, 1), 0), ((1, 2, 3), 0), ((2, 1, 0), 0), ((0, 2, 3), 0), ((0, 1, 2, 0), 0), ((0, 1, 2), 200)],
)
def test_lock_with_an_invalid_cycle_is_refused(cycle, old):
    world = Line()
    world.cores[1].link_message(world.link(0, 1), wire.Lock(7, cycle, old))
    assert world.drops == {"bad_cycle": 1}
    assert world.is_idle()
    assert world.sent == [(1, 0, wire.Abort(7, "no_path", False))]


def test_forged_lock_changes_no_table():
    world = Line()
    before = [dict(core.table.by_hop()).keys() for core in world.cores]
    world.cores[1].link_message(world.link(0, 1), wire.Lock(7, CYCLE, OLD))
    expected = world.stream()
    world.settle()
    assert world.got == expected
    assert world.edges() == BEFORE
    assert world.is_idle()
    assert before == [core.table.by_hop().keys() for core in world.cores]


def forgeries(link_token):
    yield from (wire.Separator(link_token, left) for left in (True, False))
    yield from (
        wire.End(link_token, ()),
        wire.Unlock(link_token),
        wire.Begin(link_token),
        wire.Abort(link_token, "timeout", True),
    )
    yield from (
        wire.Relayed(link_token, inner)
        for inner in (wire.Sub((parse("y = 1"),), None), wire.Separator(link_token, True))
    )


@pytest.mark.parametrize("at", [0.0, 0.05, 0.1, 0.15, 0.2])
def test_messages_from_outside_the_exchange_are_dropped(at):
    world = Line(order="causal")
    outcome = world.exchange(CYCLE, OLD)
    expected = world.stream()
    forged = 0
    link_token = world.cores[0].exchange.participant.plan.new.link_token
    world.run(at)
    for node, sender, token in (
        (1, 6, link_token),
        (4, 7, link_token),
        (2, 1, link_token + 1),
        (0, 1, link_token + 1),
        (6, 1, link_token),
    ):
        for message in forgeries(token):
            world.cores[node].link_message(world.link(node, sender), message)
            forged += 1
    world.settle()
    assert outcome == ["done"]
    assert world.got == expected
    assert world.drops["unknown_exchange"] + world.drops["unexpected_exchange_step"] == forged == world.drops.total()


def test_premature_messages_are_dropped():
    world, new = stalled("BEGIN")
    link_token = new.link_token
    forged = 0
    for node in CYCLE:
        participant = world.cores[node].exchange.participant
        for link in (participant.links.inward, participant.links.outward):
            steps = [wire.Separator(link_token, True), wire.Separator(link_token, False), wire.Unlock(link_token)]
            steps += [wire.End(link_token, ())] * (link != new) + [wire.Abort(link_token, "\x1b[2J", True)]
            for message in (*steps, wire.Relayed(link_token, EVENT), wire.Lock(link_token, CYCLE, OLD)):
                world.cores[node].link_message(link, message)
                forged += 1
        assert not participant.colors.gray
        assert not participant.colors.own_side_drained
        assert not participant.colors.other_side_drained
        assert not participant.unlocked
    assert world.drops == {"unexpected_exchange_step": forged}


def test_duplicate_messages_are_dropped():
    world = Line(order="causal")
    transmit = world.transmit

    def twice(sender, link, message):
        for _ in range(1 + (message.name in ("SEPARATOR", "END", "BEGIN"))):
            transmit(sender, link, message)

    world.transmit = twice
    outcome = world.exchange(CYCLE, OLD)
    expected = world.stream()
    world.settle()
    assert outcome == ["done"]
    assert world.got == expected
    assert world.drops.total() == 14 + 6 + 3


def test_a_gray_envelope_carries_events_only():
    world = Line()
    world.cores[1].link_message(LinkId(0, 1, 1), wire.Gray(1, wire.Gray(1, EVENT)))
    assert world.drops == {"misplaced": 1}
    assert not world.sent


def test_an_optimizer_sees_the_new_link_only_after_the_commit():
    world = Line()
    core = world.cores[0]
    links = core.committed_links
    world.exchange(CYCLE, OLD)
    new = core.exchange.participant.plan.new
    world.until(lambda: new in core.routing.links)
    assert new not in links
    world.settle()
    for core in world.cores:
        assert set(core.committed_links) == set(core.routing.links)


def test_the_pauses_between_the_attempts_of_an_initiator_double():
    world = Line(exchange_wait=4.0)
    core = world.cores[0]
    core.env.random.random = lambda: 0.5
    core.routing.reconfiguring = True
    outcome = world.exchange(CYCLE, OLD)
    world.run(0.25 + 0.5 + 0.99)
    core.routing.reconfiguring = False
    assert not world.sent
    world.run(0.02)
    assert [record["attempt"] for record in world.of_kind("exchange_started")] == [4]
    world.settle()
    assert outcome == ["done"]


def test_the_record_of_an_exchange_has_its_duration_and_the_waits_of_its_queued_events():
    world, _ = queueing()
    participant = world.cores[5].exchange.participant
    world.run(0.25)
    for sequence, pause in [(1, 0.25), (2, 0.125)]:
        world.cores[5].link_message(participant.links.new, EVENT._replace(sequence=sequence))
        world.run(pause)
    participant.abort("timeout")
    world.settle()
    ((queued, queued_seconds),) = [(one["queued"], one["queued_seconds"]) for one in world.of_kind("exchange_ended", 5)]
    assert (queued, queued_seconds) == (2, pytest.approx(0.375 + 0.125))
    (started,), (ended,) = world.of_kind("exchange_started"), world.of_kind("exchange_ended", 0)
    assert ended["seconds"] == pytest.approx(ended["t"] - started["t"], abs=1e-5)
