"""Durable subscriptions while a publisher's disk fails, fills up, or comes from elsewhere."""

from copy import deepcopy

from roamcast.node import database, wire
from tests.node.support.durable_world import chain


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


def test_a_copied_card_starts_an_empty_log_under_its_new_id():
    world = chain(3, backfill_window=0.0)
    world.crash(2)
    program = world.subscribe(1)
    program.checkpoint.subscriptions = dict.fromkeys(program.checkpoint.subscriptions, -1e9)  # as after a reboot
    program.kill()
    expected = [world.publish()]
    world.run(1)
    world.disks[2] = deepcopy(world.disks[0])
    world.boot(2)
    expected.append(world.publish(2))
    world.run(3)
    program.start()
    world.run(5)
    assert (sorted(program.ids), program.gaps) == (expected, [])


def test_a_log_of_another_format_is_reported_as_lost(monkeypatch):
    world, program = subscribed_pair()
    program.kill()
    lost = world.publish()
    world.run(1)
    world.crash(0)
    monkeypatch.setattr(database, "FORMAT", database.FORMAT + 1)
    world.boot(0)
    fresh = world.publish()
    program.start()
    world.run(5)
    assert (program.ids[1:], world.reasons(program, lost)) == ([fresh], {"log_lost"})


def test_a_change_of_the_encoding_of_events_needs_another_format():
    event = wire.Event(1, 2, 3, 4.0, 5, {"n": 6}, b"7", b"8", b"9", b"0")
    assert (database.FORMAT, wire.encode_message(event).hex()) == (
        1,
        "8b16010203fb401000000000000005a1616e064137413841394130",
    )
