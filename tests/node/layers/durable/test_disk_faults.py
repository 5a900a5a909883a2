"""Durable subscriptions while a publisher's disk fails, fills up, or comes from elsewhere."""

from copy import deepcopy

import pytest

from roamcast.node.storage import HEADER, Put, Row
from tests.node.support.recovery.durable_world import chain, publish_unrouted


def subscribed_pair(**config):
    """Return two hosts and the program at the second, which has received one event of the first."""
    world = chain(2, backfill_window=0.0, **config)
    program = world.subscribe(1)
    world.run(2)
    world.publish()
    world.run(4)
    return world, program


def test_a_failed_commit_of_a_full_log_hides_no_overflow():
    world, program = subscribed_pair(log_bytes=1500)
    world.unlink(0, 1)
    for _ in range(30):
        world.publish(payload=bytes(50))
        world.run(0.1)
    world.fail_commits(0, 0.5)
    world.publish(payload=bytes(200))
    world.run(0.002)  # the commit is in progress
    world.publish(payload=bytes(500))
    world.run(5)
    world.crash(0)
    world.boot(0)
    world.link(0, 1)
    world.run(20)
    lost = world.acknowledged - set(program.ids)
    assert lost
    assert all(world.reasons(program, event) == {"overflow"} for event in lost)


def test_a_reply_does_not_skip_an_event_whose_commit_is_retried():
    world, program = subscribed_pair()
    world.brokers[0].routing.publish = lambda event: None
    world.fail_commits(0, 25)
    second = world.publish()
    world.run(60)
    assert program.ids[1:] == [second]


def test_a_restored_card_causes_a_notice_and_hides_no_new_event():
    world, program = subscribed_pair()
    world.crash(0)
    image = deepcopy(world.disks[0])
    expected = list(program.ids)
    for _ in range(2):
        world.disks[0] = deepcopy(image)
        world.boot(0)
        expected += [world.publish() for _ in range(3)]
        world.run(20)
        world.crash(0)
    assert program.ids == expected
    assert [gap.reason for gap in program.gaps] == ["log_lost"]


@pytest.mark.parametrize("returns", ["before the witness", "after the witness", "after another restart"])
def test_a_subscriber_that_was_away_hears_of_a_restored_card_once_any_other_has_noticed(returns):
    world = chain(3, backfill_window=0.0)
    witness = world.subscribe(1)
    absent = world.subscribe(2)
    world.run(2)
    expected = [world.publish()]
    world.run(4)
    world.crash(2)
    world.crash(0)
    image = deepcopy(world.disks[0])
    world.boot(0)
    forgotten = world.publish()
    world.run(20)
    witness.kill()
    world.crash(0)
    world.disks[0] = image
    world.boot(0)
    if returns == "before the witness":
        world.boot(2)
        world.run(20)
    witness.start()
    world.run(20)
    if returns == "after another restart":
        world.crash(0)
        world.boot(0)
    if returns != "before the witness":
        world.boot(2)
    expected.append(world.publish())
    world.run(20)
    assert (absent.ids, world.reasons(absent, forgotten)) == (expected, {"log_lost"})
    assert (len(absent.gaps), len(witness.gaps)) == (1, 1)


def test_a_card_restored_to_an_empty_log_causes_a_notice_with_its_next_event():
    world = chain(2, backfill_window=0.0)
    program = world.subscribe(1)
    world.run(2)
    image = deepcopy(world.disks[0])
    world.crash(0)
    world.boot(0)
    received = world.publish()
    world.run(20)
    world.unlink(0, 1)
    forgotten = world.publish()
    world.run(1)
    world.crash(0)
    world.disks[0] = image
    world.power_on(0)
    world.link(0, 1)
    world.run(20)
    fresh = world.publish()
    world.run(20)
    assert program.ids == [received, fresh]
    assert world.reasons(program, forgotten) == {"log_lost"}


def test_a_copied_card_starts_an_empty_log_under_its_new_id():
    world = chain(3, backfill_window=0.0)
    world.crash(2)
    program = world.subscribe(1)
    world.crash(1)
    expected = [world.publish()]
    world.run(1)
    world.disks[2] = deepcopy(world.disks[0])
    world.boot(2)
    expected.append(world.publish(2))
    world.power_on(1)  # the subscriber then asks for whole logs
    world.run(20)
    assert (sorted(program.ids), program.gaps) == (expected, [])


def test_a_log_with_a_damaged_header_is_reported_as_lost():
    world, program = subscribed_pair()
    program.kill()
    lost = world.publish()
    world.run(1)
    world.crash(0)
    world.disks[0].apply([Put(HEADER, Row(1, 0.0, b""))])
    world.boot(0)
    fresh = world.publish()
    program.start()
    world.run(5)
    assert (program.ids[1:], world.reasons(program, lost)) == ([fresh], {"log_lost"})


@pytest.mark.parametrize("restarts", [False, True])
def test_expired_payloads_leave_a_full_log_first(restarts):
    world, program = subscribed_pair(log_bytes=20_000)
    world.unlink(0, 1)
    readings = []
    pictures = []
    for number in range(12):
        pictures.append(world.publish(n=2 * (number == 3), payload=bytes(8000), lifetime=1))
        readings.append(world.publish(payload=bytes(100), lifetime=1000))
        world.run(2)
        if restarts:
            world.crash(0)
            world.boot(0)
    assert world.brokers[0].durable.log.bytes == world.envs[0].storage.open().log_bytes <= 20_000
    world.link(0, 1)
    world.run(20)
    assert program.ids[1:] == readings
    assert [(gap.reason, gap.before) for gap in program.gaps] == [("expired", readings[3])]


def test_a_log_that_overflows_with_expiring_payloads_keeps_its_size():
    world = chain(1, log_bytes=3000)
    for number in range(100):
        world.publish(payload=bytes(70 + 400 * (number % 3)), lifetime=(0.1, 100)[number % 7 == 0])
        world.run(0.2)
        tables = world.disks[0].tables
        assert world.brokers[0].durable.log.bytes == world.envs[0].storage.open().log_bytes <= 3000
        assert {row.key for row in tables["expiry"]} <= {row.key for row in tables["log"]}


def test_the_notice_for_a_restored_card_covers_the_forgotten_events_and_older_ones_are_late():
    world = chain(2, backfill_window=0.0)
    older = world.publish()
    world.run(1)
    world.crash(0)
    image = deepcopy(world.disks[0])
    program = world.subscribe(1)
    world.boot(0)
    world.run(5)
    received = world.publish()
    world.run(2)
    forgotten = publish_unrouted(world)
    world.run(0.1)
    world.crash(0)
    world.crash(1)
    world.disks[0] = image
    world.power_on(0)
    world.power_on(1)
    fresh = world.publish()
    world.run(10)
    assert [(event.id, event.late) for event in program.events] == [(received, False), (older, True), (fresh, False)]
    assert world.reasons(program, forgotten) == {"log_lost"}


def test_a_held_event_of_a_forgotten_incarnation_brings_a_notice_for_its_neighbors():
    world, program = subscribed_pair()
    world.crash(0)
    image = deepcopy(world.disks[0])
    world.boot(0).durable._send = lambda message: True  # its heartbeats and replies get lost
    world.run(5)
    forgotten = publish_unrouted(world)
    held = world.publish()
    world.run(1)
    world.crash(0)
    world.disks[0] = image
    world.boot(0)
    world.run(20)
    assert (program.ids[1:], world.reasons(program, forgotten)) == ([held], {"log_lost"})
