"""Roaming devices, checked against jaeger-self-managing-thesis, definition 5, in the simulator.

A random history consists of changes in radio range or of the cell, announced moves, unsubscriptions, broker crashes and
restarts, and link failures. The network is then reconnected and left to settle, and these properties are checked:

    safety      no event is delivered twice, without being published, or without a subscription
    custody     an event that enters a session reaches the device, unless a broker crashes while holding it
    liveness    an event published after the network has settled reaches all subscribers
    no loss     if the tree does not change, every event published under a lasting subscription arrives,
                in FIFO order per publisher, both from and to the device
"""

import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from roamcast.node.core.roaming import handoff, sessions
from roamcast.node.core.roaming.buffer import Buffer
from roamcast.node.core.roaming.session import Phase as SessionPhase
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.filters import parse
from tests.node.support.roaming_world import World, in_memory
from tests.support.examples import examples

BROKERS = 4
DEVICE = 4
FILTERS = 'kind = "a"', 'kind = "b"'
QUIET = 40.0  # s: four STOPs after the last cut, at least
COUNTED = 1.5  # s after a subscription until it must be known everywhere

brokers = st.integers(0, BROKERS - 1)
moves = st.one_of(
    st.tuples(st.just("hear"), st.sets(brokers, max_size=2)),
    st.tuples(st.just("join_cell"), st.sets(brokers, max_size=2)),
    st.tuples(st.just("move_out"), st.none()),
    st.tuples(st.just("move_in"), st.none()),
)
changes = st.one_of(
    moves,
    moves,
    st.tuples(st.just("unsubscribe"), st.none()),
    st.tuples(st.just("subscribe"), st.none()),
    st.tuples(st.just("crash"), brokers),
    st.tuples(st.just("start"), brokers),
    st.tuples(st.just("cut"), st.integers(0, BROKERS - 2)),
    st.tuples(st.just("restore"), st.integers(0, BROKERS - 2)),
)
pauses = st.floats(0.1, 4.0)
walks = st.lists(st.tuples(pauses, moves), min_size=2, max_size=10)
histories = st.lists(st.tuples(pauses, changes), min_size=2, max_size=14)


def play(history, seed: int = 1, **config) -> World:
    """Run the history, reconnect the network, wait for QUIET, and publish one more event of each kind everywhere."""
    world = World(BROKERS, seed=seed, end=400.0, **config)
    for host in (0, BROKERS - 1):
        world.subscribe(host, 'kind = "mine"')
    for wanted in FILTERS:
        world.subscribe(DEVICE, wanted)
    world.run(4.0)
    world.hear(DEVICE, [0])
    world.run(3.0)
    until = world.clock.time + sum(pause for pause, _ in history)
    for place, host in enumerate((0, BROKERS - 1)):
        world.every(0.11, lambda host=host, kind="ab"[place]: world.publish(host, kind=kind), until)
    world.every(0.23, lambda: world.publish(DEVICE, kind="mine"), until)
    for pause, change in history:
        world.run(pause)
        act(world, *change)
    world.calm = world.clock.time
    for broker in world.brokers:
        world.start(broker)
    for link in world.links:
        world.restore(link)
    world.sim.brokers[DEVICE].move_in()
    world.hear(DEVICE, [1])
    world.run(QUIET)
    world.last = [world.publish(0, kind="a"), world.publish(BROKERS - 1, kind="b"), world.publish(DEVICE, kind="mine")]
    world.run(5.0)
    return world


def act(world: World, what: str, value) -> None:
    device = world.sim.brokers[DEVICE]
    if what == "hear":
        world.hear(DEVICE, value)
    elif what == "join_cell":
        world.hear(DEVICE, value)
        device.link_up()
    elif what in ("move_out", "move_in"):
        getattr(device, what)()
    elif what in ("subscribe", "unsubscribe"):
        getattr(world, what)(DEVICE, FILTERS[1])
    elif what in ("crash", "start"):
        getattr(world, what)(value)
    else:
        getattr(world, what)((value, value + 1))


def violations(world: World, whole_tree: bool) -> list[str]:
    """Return all violations of the properties above."""
    return [*safety(world), *custody(world), *liveness(world), *(no_loss(world) if whole_tree else ())]


def safety(world: World):
    for host in (*world.brokers, DEVICE):
        got = world.got(host)
        incarnations = 1 if host == DEVICE else max(1, sum(r[3]["host"] == host for r in world.kinds("host_up")))
        for event in set(got):
            if got.count(event) > incarnations:  # a crashed broker forgets which events it has delivered
                yield f"{event} came {got.count(event)} times to {host}"
        for t, event in world.delivered[host]:
            if event not in world.published or world.published[event][0] > t:
                yield f"{event} came to {host}, unpublished"
            elif not any(
                since <= t <= until and parse(text).matches(world.published[event][2])
                for since, until, text in world.held[host]
            ):
                yield f"{event} came to {host}, unwanted"


def custody(world: World):
    got = set(world.got(DEVICE))
    dropped = {fields["event"] for _, _, _, fields in world.kinds("buffer_dropped")}
    for _, broker, device, event in world.taken:
        lost = event not in got and str(event) not in dropped and (device, event) not in world.crashed_with
        if lost and event.source != DEVICE and subscribed_throughout(world, event, world.published[event][0]):
            yield f"{event}, which broker {broker} had taken, did not come"
    for broker in world.brokers:
        for device, event in in_memory(world.sim.brokers[broker]):
            if event not in got:
                yield f"{event} for {device} is held by {broker} at the end"


def subscribed_throughout(world: World, event, since: float) -> bool:
    return any(
        begin <= since and until == float("inf") and parse(text).matches(world.published[event][2])
        for begin, until, text in world.held[DEVICE]
    )


def liveness(world: World):
    for event, hosts in zip(world.last, ([DEVICE], [DEVICE], [0, BROKERS - 1]), strict=True):
        for host in hosts:
            if event not in world.got(host) and (host != DEVICE or subscribed_throughout(world, event, world.calm)):
                yield f"{event}, published when all was quiet, did not come to {host}"


def no_loss(world: World):
    for source in (0, BROKERS - 1):
        events = [
            event
            for event, (t, host, _) in world.published.items()
            if host == source and subscribed_throughout(world, event, t - COUNTED)
        ]
        got = [event for event in world.got(DEVICE) if event.source == source]
        if missing := set(events) - set(got):
            yield f"{len(missing)} of {source} did not come: {sorted(missing)[:3]}"
        if got != sorted(got):
            yield f"events of {source} came out of order"
    mine = [event for event, (_, host, _) in world.published.items() if host == DEVICE]
    for host in (0, BROKERS - 1):
        if world.got(host) != mine:
            yield f"what the device published came as {len(world.got(host))} of {len(mine)} to {host}, or not in order"


# Each history takes a third of a second. Shrinking would take minutes, and histories are already short.
SETTINGS = settings(
    max_examples=examples(15),
    deadline=None,
    suppress_health_check=list(HealthCheck),
    phases=(Phase.explicit, Phase.reuse, Phase.generate),
)


@pytest.mark.extended
@given(walks, st.integers(0, 3))
@SETTINGS
def test_a_walking_device_loses_nothing(history, seed):
    assert violations(play(history, seed), whole_tree=True) == []


@pytest.mark.extended
@given(histories, st.integers(0, 3))
@SETTINGS
def test_crashes_and_partitions_lose_only_buffered_events(history, seed):
    assert violations(play(history, seed), whole_tree=False) == []


TIMES = {"lease": 2.0, "refresh": 1.0, "hop_delay_max": 0.1}
ROUTINGS = [
    {"forwarding": "simple"},
    {"forwarding": "merging"},
    {"strategy": "wrapped", **TIMES},
    {"strategy": "wrapped", "forwarding": "merging", **TIMES},
    {"strategy": "leased", **TIMES},
]


@pytest.mark.extended
@pytest.mark.parametrize("config", ROUTINGS[:3], ids=str)
def test_handoffs_lose_nothing_with_other_routing(config):
    """The pauses are out of step with the lease, so the handoffs meet the wrapper in different phases."""
    world = play([(3.7, ("hear", {broker})) for broker in (3, 0, 2, 1)], **config)
    assert violations(world, whole_tree=True) == []
    assert len(world.kinds("handoff")) >= 3


@pytest.mark.expensive
@pytest.mark.parametrize("config", ROUTINGS, ids=str)
@given(walks, histories, st.integers(0, 3))
@SETTINGS
def test_random_histories_with_other_routing(config, walk, history, seed):
    assert violations(play(walk, seed, **config), whole_tree=True) == []
    assert violations(play(history, seed, **config), whole_tree=False) == []


# ---- seeded bugs that the oracle must find
def stop_before_the_subscriptions(monkeypatch):
    """STOP overtakes the subscriptions that it should follow."""
    opened = sessions.Sessions._open

    def early(self, session, *rest):
        opened(self, session, *rest)
        self.handoffs.begin(session)

    def move_in(self, link, message):
        session = self.links[link]
        session.enter(SessionPhase.SERVED if session.is_served else SessionPhase.FETCHING)

    monkeypatch.setattr(sessions.Sessions, "_open", early)
    monkeypatch.setattr(sessions.Sessions, "_on_move_in", move_in)


def discards_unconfirmed_events(monkeypatch):
    """The old broker discards its events after the first batch, before the new broker acknowledges them."""
    part = handoff.Handoffs._send_batch

    def once(self, stopped, *rest):
        part(self, stopped, *rest)
        stopped.events = []

    monkeypatch.setattr(handoff, "BATCH_EVENTS", 2)
    monkeypatch.setattr(handoff.Handoffs, "_send_batch", once)


def has_no_duplicate_filter(monkeypatch):
    """The device does not filter duplicates."""
    monkeypatch.setattr(SeenEvents, "add_if_new", lambda *_: True)
    monkeypatch.setattr(
        Buffer, "put_before", lambda self, earlier, now: [self.add(event.taken_at(now), now) for event in earlier] and 0
    )


def appends_fetched_events(monkeypatch):
    """The new broker delivers the fetched events after the newly routed ones."""

    def put_behind(self, earlier, now):
        for event in earlier:
            self.add(event.taken_at(now), now)
        return 0

    monkeypatch.setattr(Buffer, "put_before", put_behind)


MUTANTS = (stop_before_the_subscriptions, discards_unconfirmed_events, has_no_duplicate_filter, appends_fetched_events)
TO_AND_FRO = [
    ("move_out", None),
    ("hear", {1, 2}),
    ("move_in", None),
    ("move_out", None),
    ("move_in", None),
    ("hear", {3}),
    ("hear", {0}),
]


@pytest.mark.extended
@pytest.mark.parametrize("mutate", MUTANTS)
@pytest.mark.expensive_after(1)
def test_the_oracle_finds_a_seeded_bug(mutate, monkeypatch):
    """One of a dozen walks with different pauses must detect the bug. All of them pass without the bug."""

    def found(k: int) -> bool:
        return bool(violations(play([(1.0 + 0.137 * k, move) for move in TO_AND_FRO]), whole_tree=True))

    assert not found(5)
    mutate(monkeypatch)
    assert any(map(found, range(12)))


@pytest.mark.expensive
@given(walks, st.integers(0, 100))
@settings(SETTINGS, max_examples=500)
def test_many_walks(history, seed):
    assert violations(play(history, seed), whole_tree=True) == []


@pytest.mark.expensive
@given(histories, st.integers(0, 100))
@settings(SETTINGS, max_examples=500)
def test_many_histories(history, seed):
    assert violations(play(history, seed), whole_tree=False) == []
