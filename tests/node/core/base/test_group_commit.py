"""Group commit, and a node whose storage fails or has no clock."""

import pytest

from roamcast.node.core.base.group_commit import MIN_INTERVAL
from roamcast.node.core.routing.local_clients import StorageUnavailableError
from roamcast.node.storage import StorageError
from roamcast.node.storage.memory import COMMIT_TIME
from tests.node.support.recovery.durable_world import WRITER, chain


def test_the_publications_during_one_commit_share_the_next():
    world = chain(1)
    first = world.publish()
    world.run(COMMIT_TIME / 2)
    others = [world.publish() for _ in range(50)]
    assert not world.acknowledged
    world.run(COMMIT_TIME)
    assert world.acknowledged == {first}
    world.run(COMMIT_TIME)
    assert world.acknowledged == {first, *others}


def test_a_device_tells_when_its_event_is_committed():
    world = chain(1, devices=[0])
    world.publish()
    rows = []
    world.brokers[0].when_committed(lambda error: rows.append(len(world.disks[0].tables["log"])))
    world.run(2 * COMMIT_TIME)
    assert rows == [1]


def test_a_later_publication_does_not_postpone_the_commit_that_is_due():
    world = chain(1)
    events = set()
    for _ in range(3):
        events.add(world.publish())
        world.run(COMMIT_TIME / 4)
    world.run(2 * COMMIT_TIME)
    assert world.acknowledged == events


def test_publications_for_which_nobody_waits_share_a_commit_until_somebody_does():
    world = chain(1)
    rows = world.disks[0].tables["log"]
    world.publish()
    for _ in range(5):
        world.run(2 * COMMIT_TIME)
        world.brokers[0].publish(WRITER, {"n": 1}, b"")
    assert len(rows) == 1
    world.run(MIN_INTERVAL - 5 * COMMIT_TIME)
    assert len(rows) == 6
    world.brokers[0].publish(WRITER, {"n": 1}, b"")
    awaited = world.publish()
    world.run(2 * COMMIT_TIME)
    assert awaited in world.acknowledged
    assert len(rows) == 8


@pytest.mark.parametrize(("how", "rows"), [("crash", 0), ("stop", 2)])
def test_only_a_crash_drops_uncommitted_events(how, rows):
    world = chain(1)
    world.publish()
    world.run(COMMIT_TIME / 2)
    world.publish()
    getattr(world, how)(0)
    world.run(10)
    assert len(world.disks[0].tables["log"]) == rows


def test_damage_in_a_running_node_starts_a_new_log_and_causes_a_notice(monkeypatch):
    world = chain(2, backfill_window=0.0)
    program = world.subscribe(1)
    program.kill()
    world.run(1)
    world.publish()
    world.run(1)
    error = StorageError("malformed", is_damage=True)
    with monkeypatch.context() as patch:
        patch.setattr(world.envs[0].storage, "_finish", lambda done: done(error))
        failed = world.publish()
        world.run(0.1)
    with pytest.raises(StorageUnavailableError, match="malformed"):
        world.publish()
    for rows in world.disks[0].tables.values():
        rows.clear()
    world.run(2)
    event = world.publish()
    program.start()
    world.run(5)
    assert failed not in world.acknowledged
    assert program.ids == [event]
    assert [(gap.before, gap.reason) for gap in program.gaps] == [(event, "log_lost")]


@pytest.mark.parametrize("last_writer", [0, 1])
def test_the_last_retained_value_wins_after_a_reboot_without_a_clock(last_writer):
    world = chain(2)
    world.publish(1 - last_writer, retain="valve")
    world.run(3)
    world.unlink(0, 1)
    if last_writer == 0:
        last = world.publish(0, retain="valve")
    world.run(2)
    world.crash(0)
    world.disks[0].power_off(world.time)
    world.run(10)
    if last_writer == 1:
        last = world.publish(1, retain="valve")
    world.run(90)
    world.boot(0)
    world.link(0, 1)
    world.run(10)
    programs = [world.subscribe(host) for host in (0, 1)]
    world.run(1)
    assert [program.stored for program in programs] == [[last], [last]]
