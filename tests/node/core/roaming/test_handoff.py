"""Handoffs in a simulated network: announced, unannounced, across partitions and after restarts."""

from random import Random
from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.endpoint import MAX_DATAGRAMS
from roamcast.node.core.roaming.buffer import Entry
from roamcast.node.core.roaming.session import MAX_RECENT, Phase, Session
from roamcast.node.handoff.jedi import Jedi
from roamcast.node.layers.planned_stop.steps import DEADLINE
from roamcast.node.roaming_node import STOP_DEADLINE
from roamcast.node.wire.events import BufferedEvent
from tests.node.support.roaming_world import APP, DEVICE, broker_of, last_record, published, world_with_device


def test_an_announced_move(monkeypatch):
    """After moveOut, the old broker buffers events. After moveIn, the new broker fetches and deduplicates them."""
    world = world_with_device()
    before = published(world, 5)
    world.sim.brokers[DEVICE].move_out()
    world.run(0.5)
    assert broker_of(world) is None
    assert last_record(world, "device_detached")["announced"]
    assert last_record(world, "session_suspended")["reason"] == "device_detached"
    during = published(world, 20)
    world.hear(DEVICE, [2])
    world.sim.brokers[DEVICE].move_in()
    world.run(4.0)
    after = published(world, 5)
    world.run(1.0)
    assert broker_of(world) == 2
    assert world.got(DEVICE) == [*before, *during, *after]
    done = last_record(world, "handoff", device=DEVICE, previous_broker=0)
    assert (done["outcome"], done["events"], done["late"]) == ("fetched", 20, False)
    assert last_record(world, "handed_over", to=2)["events"] == 20
    assert DEVICE not in world.sim.brokers[0].sessions.by_client  # no subscription is left behind
    assert not world.sim.brokers[0].routing.table.filters_of(f"@{DEVICE}")


def test_a_session_is_resumed():
    world = world_with_device()
    published(world, 3)
    world.hear(DEVICE, [])
    published(world, 30)
    world.hear(DEVICE, [0])
    world.run(5.0)
    assert world.got(DEVICE) == sorted(world.published)
    assert last_record(world, "session_opened")["resumed"]
    assert not world.kinds("handoff")


def test_a_restarted_broker_has_lost_its_buffer():
    """The broker knows that it has no session, so there is no wait. Without backfill, its buffered events are lost."""
    world = world_with_device(backfill_window=0)
    first = published(world, 3)
    world.hear(DEVICE, [])
    lost = published(world, 10)
    world.crash(0)
    world.run(6.0)
    world.start(0)
    world.run(6.0)
    world.hear(DEVICE, [0])
    world.run(5.0)
    assert world.got(DEVICE)[:3] == first
    assert broker_of(world) == 0
    after = published(world, 3)
    world.run(1.0)
    assert world.got(DEVICE) == [*first, *after]
    assert set(lost) <= {event for device, event in world.crashed_with} <= {*first, *lost}
    assert last_record(world, "device_admitted")["seconds"] < 0.5


@pytest.mark.parametrize("config", [{}, {"forwarding": "simple"}, {"forwarding": "covering"}], ids=str)
@pytest.mark.extended_after(1)
def test_backfill_brings_the_events_of_each_restart_of_the_only_broker(config):
    """The second time, the device is back before the broker has joined the tree."""
    world = world_with_device(**config)
    events = published(world, 3)
    for is_cut_off in (False, True):
        world.crash(0)
        events += published(world, 10, seconds=1.0)
        if is_cut_off:
            world.cut((0, 1))
        world.start(0)
        world.run(4.0)
        assert broker_of(world) == 0
        world.restore((0, 1))
        world.run(6.0)
        assert world.got(DEVICE) == events
    assert len(world.kinds("duplicate")) <= 13  # only those from shortly before each crash


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("new", "publisher"), [(1, 3), (3, 1), (2, 2)])
def test_a_device_neither_waits_for_its_crashed_broker_nor_misses_events(new, publisher):
    """Under (3, 1), STOP is already on its way when a relay loses the link to the crashed broker."""
    world = world_with_device(delay=0.002)
    world.hear(DEVICE, [0, new])
    events = published(world, 100, host=publisher)
    world.crash(0)
    events += published(world, 30, host=publisher)
    assert broker_of(world) == new
    assert last_record(world, "device_admitted")["seconds"] < 0.5
    assert world.got(DEVICE) == events


def test_events_from_a_partitioned_broker_arrive_late():
    """In a partition, new events are delivered after a search, and buffered events once the partition heals."""
    world = world_with_device(handoff_wait=1.5)
    published(world, 3, host=0)
    world.hear(DEVICE, [])
    world.run(2.0)
    kept = published(world, 10, host=0)
    world.cut((1, 2))
    world.run(8.0)
    world.hear(DEVICE, [3])
    world.run(6.0)
    waited = last_record(world, "handoff_wait_ended")
    assert waited["timed_out"]
    assert waited["seconds"] == pytest.approx(1.5 / 8, abs=0.01)
    assert last_record(world, "device_admitted")["timed_out"]
    there = published(world, 5, host=3)
    assert set(there[:4]) <= set(world.got(DEVICE))
    assert not set(kept) & set(world.got(DEVICE))
    world.restore((1, 2))
    world.run(30.0)
    assert set(kept) <= set(world.got(DEVICE))
    assert len(set(world.got(DEVICE))) == len(world.got(DEVICE))
    assert last_record(world, "handoff", previous_broker=0)["late"]
    late = {
        fields["event"] for _, host, _, fields in world.kinds("delivered") if host == DEVICE and fields["recovered"]
    }
    assert late == set(map(str, kept))


@pytest.mark.parametrize("options", [{}, {"backfill_window": 0}], ids=["backfill", "handoff alone"])
def test_late_events_are_marked_recovered(options):
    world = world_with_device(handoff_wait=1.5, **options)
    usual = []
    late = []
    device = world.sim.brokers[DEVICE]
    device.attach("program", usual.append, late.append)
    device.subscribe("program", 'kind = "a"')
    world.run(1.0)
    published(world, 3, host=0)
    world.hear(DEVICE, [])
    world.run(2.0)
    kept = published(world, 5, host=0)
    world.cut((1, 2))
    world.run(8.0)
    world.hear(DEVICE, [3])
    world.run(6.0)
    published(world, 2, host=3)
    world.restore((1, 2))
    world.run(30.0)
    assert [event[2] for event in late] == [event.sequence for event in kept]
    assert len(usual) == 5


def test_a_handoff_gives_up_on_an_unreachable_old_broker():
    world = world_with_device(client_age=12.0)
    world.cut((1, 2))
    world.run(6.0)
    world.hear(DEVICE, [3])
    world.run(40.0)
    assert last_record(world, "handoff", previous_broker=0)["outcome"] == "abandoned"
    assert world.sim.brokers[DEVICE]._sessions == [world.sim.brokers[DEVICE]._attachment.remote]
    assert last_record(world, "session_closed", reason="expired")
    asked = last_record(world, "handoff", previous_broker=0)["stop_requests"]
    assert asked <= 6  # with backoff


def test_a_move_during_a_handoff():
    """The device moves from 0 to 3 during a partition, then to 2 and back. Events buffered at 0 and 3 still arrive."""
    world = world_with_device()
    world.hear(DEVICE, [])
    world.run(2.0)
    at_0 = published(world, 10, host=0)
    world.cut((1, 2))
    world.run(8.0)
    world.hear(DEVICE, [3])
    world.run(3.5)
    world.hear(DEVICE, [])
    at_3 = published(world, 30, host=3)
    world.restore((1, 2))
    world.hear(DEVICE, [2])
    world.run(25.0)
    assert set(world.got(DEVICE)) == {*at_0, *at_3}
    assert len(world.got(DEVICE)) == 40
    assert world.sim.brokers[DEVICE]._sessions == [world.sim.brokers[DEVICE]._attachment.remote]


def test_publications_wait_for_a_broker_and_go_out_once():
    world = world_with_device()
    world.subscribe(3, 'kind = "mine"')
    world.run(2.0)
    device = world.sim.brokers[DEVICE]
    mine = [world.publish(DEVICE, kind="mine")]
    world.run(1.0)
    world.hear(DEVICE, [])
    for _ in range(20):
        mine.append(world.publish(DEVICE, kind="mine"))
        world.run(0.2)
    assert device.unsent == 20
    assert world.got(3) == mine[:1]
    world.hear(DEVICE, [2])
    world.run(5.0)
    assert world.got(3) == mine
    assert device.unsent == 0


def test_a_publication_resent_through_another_broker_is_delivered_once():
    """The device missed the first broker's acknowledgement, and resends the event through the next broker."""
    world = world_with_device()
    for host in (0, 3):
        world.subscribe(host, 'kind = "mine"')
    world.run(2.0)
    mine = world.publish(DEVICE, kind="mine")
    world.run(0.021)  # the frame takes 20 ms, and its acknowledgement waits for more than 1 ms
    world.hear(DEVICE, [])
    world.run(4.0)
    assert world.got(0) == [mine]
    assert world.sim.brokers[DEVICE].unsent == 1
    world.hear(DEVICE, [2])
    world.run(5.0)
    assert world.got(0) == [mine]
    assert world.got(3) == [mine]
    assert world.sim.brokers[DEVICE].unsent == 0


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("recovery", ["push", "subscriber_pull", "publisher_pull", "combined"])
def test_recovery_sees_no_gaps_in_events_of_a_device(recovery):
    """A device's events have no recovery tags, because each broker would number them with its own counters."""
    world = world_with_device(hears=(2,), recovery=recovery)
    world.subscribe(3, 'kind = "mine"')
    world.run(2.0)
    others = [world.publish(0, kind="mine") for _ in range(20)]
    mine = []
    for place in (2, 0, 1):
        world.hear(DEVICE, [place])
        world.run(5.0)
        for _ in range(5):
            mine.append(world.publish(DEVICE, kind="mine"))
            published(world, 1)
    world.run(1.0)
    assert world.got(3) == others + mine
    assert len(world.got(DEVICE)) == 15
    if recovery != "push":
        assert not len(world.sim.brokers[3].core.recovery.lost)


def test_buffers_are_bounded_in_bytes_oldest_first():
    world = world_with_device(client_buffer=4096)
    world.hear(DEVICE, [])
    first = published(world, 1)
    world.run(8.0)  # events in flight are never dropped, so wait until there are none
    events = first + [world.sim.brokers[3].publish(APP, {"kind": "a"}, bytes(500)) for _ in range(20)]
    world.run(2.0)
    world.hear(DEVICE, [0])
    world.run(4.0)
    dropped = [fields["event"] for _, _, _, fields in world.kinds("buffer_dropped")]
    assert {fields["reason"] for _, _, _, fields in world.kinds("buffer_dropped")} == {"bytes"}
    assert dropped == list(map(str, events[: len(dropped)]))
    assert world.got(DEVICE) == events[len(dropped) :]
    assert 5 <= len(world.got(DEVICE)) <= 8  # of about 530 bytes each


def test_buffers_are_bounded_in_age():
    world = world_with_device(client_age=14.0)
    world.hear(DEVICE, [])
    world.run(3.0)
    old = published(world, 3)
    world.run(6.0)
    new = published(world, 3)
    world.run(0.5)
    assert not world.kinds("buffer_dropped")
    world.run(7.5)
    world.hear(DEVICE, [0])
    world.run(3.0)
    assert [(fields["event"], fields["reason"]) for _, _, _, fields in world.kinds("buffer_dropped")] == [
        (str(event), "age") for event in old
    ]
    assert world.got(DEVICE) == new


def test_a_device_that_stays_away_is_forgotten():
    world = world_with_device(client_age=10.0)
    world.hear(DEVICE, [])
    events = published(world, 3)
    world.run(20.0)
    assert last_record(world, "session_closed")["reason"] == "expired"
    assert {fields["event"] for _, _, _, fields in world.kinds("buffer_dropped")} == set(map(str, events))
    assert not world.sim.brokers[0].sessions.by_client
    assert not world.sim.brokers[3].routing.table.filters_of("@4")


def test_a_clean_stop_ends_the_session():
    world = world_with_device()
    world.sim.stop(DEVICE)
    world.run(1.0)
    assert last_record(world, "session_closed")["reason"] == "left"
    assert all(len(world.sim.brokers[host].routing.table) == 0 for host in world.brokers)


@pytest.mark.parametrize("place", [0, 3])
def test_a_restarted_device_gets_a_new_session(place):
    """At any broker, events buffered for the previous incarnation are dropped, and none is delivered twice."""
    world = world_with_device()
    first = published(world, 3)
    world.hear(DEVICE, [])
    waiting = published(world, 5)
    world.run(6.0)
    world.crash(DEVICE)
    world.hear(DEVICE, [place])
    world.start(DEVICE)
    world.run(6.0)
    assert broker_of(world) == place
    assert last_record(world, "session_closed")["reason"] == "restarted"
    after = published(world, 5)
    world.run(1.0)
    assert world.got(DEVICE) == [*first, *after]
    dropped = {fields["event"] for _, _, _, fields in world.kinds("buffer_dropped")}
    assert set(map(str, waiting)) <= dropped <= set(map(str, first + waiting))  # the last may not be acknowledged


def test_a_restarted_device_refuses_only_the_late_events_that_precede_its_restart():
    def send(sequence, stamp, seems_published_at):
        event = wire.Event(3, 1, sequence, stamp, 1, {"kind": "a"}, b"")
        world.sim.brokers[broker_of(world)].sessions.by_client[DEVICE].deliver(event, seems_published_at)

    world = world_with_device()
    send(1, 1000.0, world.clock.now())
    world.run(1.0)
    world.crash(DEVICE)
    world.start(DEVICE)
    restarted_at = world.clock.now()
    world.run(4.0)
    for sequence, stamp in enumerate([1000.0, 1000.9, 1001.1], 1):
        send(sequence, stamp, restarted_at + 0.5)
    world.run(1.0)
    assert [event.sequence for event in world.got(DEVICE)] == [1, 3]


def test_a_stopping_broker_resets_its_devices():
    world = world_with_device(hears=(0, 1), preset="published")
    first = broker_of(world)
    world.sim.stop(first)
    world.run(1.5)
    assert last_record(world, "device_detached")["reason"] == "reset"
    assert broker_of(world) == 1 - first


def test_a_link_with_held_filters_is_not_synchronized():
    world = world_with_device()
    broker = world.sim.brokers[1]
    link = next(iter(broker.routing.links))
    broker.routing.overrides.hold(link, [b"12345678"])
    assert link not in broker.routing.synchronized_links()
    assert len(broker.routing.synchronized_links()) == 1
    broker.routing.release(link)
    assert link in broker.routing.synchronized_links()


def test_a_stopping_device_records_unsent_events():
    world = world_with_device()
    world.hear(DEVICE, [])
    world.run(6.0)
    events = published(world, 3, host=DEVICE)
    world.sim.stop(DEVICE)
    world.run(STOP_DEADLINE)  # in which it waits for a broker
    dropped = [(record["event"], record["reason"]) for *_, record in world.kinds("publication_dropped")]
    assert dropped == [(str(event), "stopped") for event in events]


def test_a_stopping_broker_records_buffered_events():
    """Covers a device that is out of range, and one that has moved but not fetched its events."""
    world = world_with_device(preset="published")
    world.hear(DEVICE, [])
    away = published(world, 3)
    world.sim.stop(0)
    dropped = [(record["event"], record["reason"]) for *_, record in world.kinds("buffer_dropped")]
    assert dropped == [(str(event), "broker_stopped") for event in away]


def test_a_stopping_broker_records_unfetched_events():
    world = world_with_device()
    world.hear(DEVICE, [])
    world.run(6.0)
    events = published(world, 3)
    handoffs = world.sim.brokers[0].sessions.handoffs
    handoffs._send_batch = lambda *arguments: None  # drop the reply
    world.hear(DEVICE, [2])
    world.run(4.0)
    assert DEVICE in handoffs._stopped
    world.sim.stop(0)
    world.run(DEADLINE)
    assert [record["event"] for *_, record in world.kinds("buffer_dropped")] == [str(event) for event in events]


def test_a_device_stops_sending_at_its_counter_limit():
    world = world_with_device()
    world.sim.brokers[DEVICE].endpoint.counter = MAX_DATAGRAMS - 2
    world.run(10.0)
    assert world.sim.brokers[DEVICE].endpoint.counter == MAX_DATAGRAMS
    limits = [(record["name"], record["limit"]) for *_, record in world.kinds("limit_reached")]
    assert limits == [("datagram_counter", MAX_DATAGRAMS)]


def test_a_merge_refreshes_the_duplicate_history():
    env = SimpleNamespace(now=lambda: 0.0, record=lambda kind, **fields: None, random=Random(1))
    session = Session(SimpleNamespace(env=env, config=NodeConfig()), None, DEVICE, 1, b"k" * 16)
    events = [wire.Event(1, 1, sequence, 0.0, 0, {}, b"") for sequence in range(MAX_RECENT + 1)]
    for event in events[:MAX_RECENT]:
        assert session.deliver(event)
    session.merge([Entry(BufferedEvent(events[0]))])
    assert session.deliver(events[MAX_RECENT])
    assert not session.deliver(events[0])
    assert session.deliver(events[1])


@pytest.mark.parametrize(
    ("back", "phases"),
    [
        (
            0.04,
            [Phase.FETCHING, Phase.REGISTERING, Phase.SERVED_EARLY, Phase.SERVED],
        ),  # the wait ends between ATTACH and MOVE_IN
        (0.5, [Phase.FETCHING, Phase.REGISTERING, Phase.FETCHING, Phase.SERVED]),
    ],
)
def test_reattachment_during_a_handoff(back, phases, monkeypatch):
    """The session enters SERVED once, whichever of the two attachments is current when the wait ends."""
    world = world_with_device()
    seen = []
    enter = Session.enter

    def noting(self, phase):
        enter(self, phase)
        seen.append((world.clock.time, phase))

    monkeypatch.setattr(Session, "enter", noting)
    monkeypatch.setattr(Jedi, "on_search_failed", lambda self, move: None)  # so that the wait takes `handoff_wait`
    world.crash(0)
    world.hear(DEVICE, [3])
    while not seen or seen[-1][1] is not Phase.FETCHING:
        world.run(0.01)
    began = seen[-1][0]
    world.run(1.0)
    world.sim.brokers[DEVICE].move_out()
    world.run(began + NodeConfig().handoff_wait - back - world.clock.time)
    world.sim.brokers[DEVICE].move_in()
    world.sim.brokers[DEVICE]._attach_to_best()  # now, and not at the next poll
    world.run(4.0)
    assert [phase for time, phase in seen if time >= began] == phases
    events = published(world, 3)
    world.run(1.0)
    assert [name for _, name in world.delivered[DEVICE]] == events


def test_a_late_attached_is_ignored():
    world = world_with_device()
    device = world.sim.brokers[DEVICE]
    at = device._attachment
    device.move_out()
    device._hop_handlers[wire.Attached](at.broker, wire.Attached(at.link_token, at.remote.session, "", ()))
    assert device.broker is None
    assert len(world.kinds("device_attached")) == 1
    world.run(2.0)
    assert device.broker is None
    assert device._attachment is None


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("then", ["moves on", "comes back", "leaves"])
def test_fetched_events_are_kept_while_another_broker_is_awaited(then):
    """The broker that handed the events over has discarded them, and the device no longer lists that broker."""
    world = world_with_device(handoff_wait=160.0)  # a search takes 20 s
    world.crash(0)
    world.hear(DEVICE, [1])
    world.run(8.0)
    kept = published(world, 5)
    world.hear(DEVICE, [2])
    world.run(8.0)
    assert last_record(world, "handed_over", to=2)["events"] == len(kept)
    assert not world.got(DEVICE)
    if then == "leaves":
        world.sim.brokers[DEVICE].stop()
        world.run(1.0)
        assert [record[3]["event"] for record in world.kinds("buffer_dropped")] == list(map(str, kept))
        return
    world.sim.brokers[DEVICE].move_out()
    world.hear(DEVICE, [3 if then == "moves on" else 2])
    world.run(1.0)
    world.sim.brokers[DEVICE].move_in()
    world.run(25.0)
    assert world.got(DEVICE) == kept


@pytest.mark.parametrize("strategy", ["subscription", "shortest_path"])
def test_without_handoffs_a_device_only_subscribes_again(strategy):
    """It moves 0, 2, 0, 2. A broker to which it returns must not repeat what the other one has delivered."""
    world = world_with_device(handoff=False, strategy=strategy)
    expected = published(world, 3)
    for broker in (2, 0, 2):
        world.run(1.0)
        world.hear(DEVICE, [])
        world.run(2.0)
        published(world, 5)
        world.run(12.0)
        world.hear(DEVICE, [broker])
        world.run(5.0)
        assert broker_of(world) == broker
        expected += published(world, 3)
    world.run(1.0)
    assert world.got(DEVICE) == expected
    assert not world.kinds("handoff", "handed_over")
    assert last_record(world, "session_closed")["reason"] == "unclaimed"
    assert len(world.sim.brokers[DEVICE]._sessions) == 1


def test_without_handoffs_a_session_is_still_resumed():
    world = world_with_device(handoff=False)
    world.hear(DEVICE, [])
    published(world, 30)
    world.hear(DEVICE, [0])
    world.run(5.0)
    assert world.got(DEVICE) == sorted(world.published)
