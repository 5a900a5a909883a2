"""A relay fetches only what a subscriber behind it lacks. Host 0 publishes, and 1 and 2 are relays."""

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.layers.backfill.offer import MAX_OFFERED_FILTERS, filters_of, offer_of
from roamcast.node.layers.backfill.receiver import ANSWER_TIMEOUT, UNSTABLE_PERIOD
from tests.node.support.reconcile.tree_world import TreeWorld

FIRST, SECOND = 3, 4  # the subscribers


def run(world, silent=None):
    """Run all steps but the timers. No message reaches the host `silent`."""
    while steps := [
        (what, where) for what, where in world.steps() if what != "timer" and (what != "message" or where[1] != silent)
    ]:
        world.happen(*steps[0])


def publish(world, kinds):
    for kind in kinds:
        world.cores[0].clients.publish("c", {"kind": kind})
    run(world)


def cut_off(second_filter="kind = 'a'", relay_losses=0, wait=0, **config):
    """Return a world in which FIRST has missed the events from 5 on, and SECOND those from 3 on.

    The link between the relays has broken `relay_losses` times, `wait` seconds before the first event.
    """
    world = TreeWorld(5, edges=[(0, 1), (1, 2), (0, FIRST), (0, SECOND)], backfill_window=60, **config)
    for core in world.cores:
        core.attach("c")
    world.cores[FIRST].clients.subscribe("c", "kind = 'a'")
    world.cores[SECOND].clients.subscribe("c", second_filter)
    world.settle()
    for _ in range(relay_losses):
        world.replace(world.cut(1, 2), (1, 1), (2, 2))
        world.settle()
    for core in world.cores:
        core.env.time += wait
    lost = {}
    for host in (SECOND, FIRST):
        publish(world, "ab")
        lost[host] = world.cut(0, host)
        world.settle()
    publish(world, "ab")
    return world, lost


def rejoin(world, lost, host):
    world.replace(lost[host], (0, 2), (host, host))


def late(world, host):
    return [message.event.sequence for _, message in world.cores[host].sent if type(message) is wire.Late]


def delivered(world, host):
    return sorted(event.sequence for _, event in world.cores[host].delivered)


@pytest.mark.parametrize(("forwarding", "sent"), [("identity", [5]), ("covering", [1, 3, 5])])
def test_the_relays_of_a_new_path_fetch_only_the_missed_events_if_they_can_tell(forwarding, sent):
    world, lost = cut_off(forwarding=forwarding)
    rejoin(world, lost, FIRST)
    run(world)
    assert [late(world, host) for host in range(3)] == [sent] * 3
    assert delivered(world, FIRST) == [1, 3, 5]
    assert not any(core.routing.is_backfilling(link) for core in world.cores for link in core.routing.links)


@pytest.mark.parametrize("together", [False, True])
@pytest.mark.parametrize(
    ("second_filter", "expected", "sent"),
    [
        ("kind = 'a'", [1, 3, 5], [3, 5]),
        ("kind = 'b'", [2, 4, 6], [4, 5, 6]),
        ("kind != 'c'", range(1, 7), [3, 4, 5, 6]),
    ],
)
def test_another_subscriber_gets_the_events_that_the_relays_have_declined(together, second_filter, expected, sent):
    world, lost = cut_off(second_filter)
    rejoin(world, lost, FIRST)
    if not together:
        run(world)
    rejoin(world, lost, SECOND)
    run(world)
    assert delivered(world, SECOND) == list(expected)
    assert sorted(late(world, 0)) == sent


@pytest.mark.parametrize(
    ("losses", "wait", "fetched"),
    [(2, 0, [5]), (3, 0, [1, 3, 5]), (3, UNSTABLE_PERIOD - 1, [1, 3, 5]), (3, UNSTABLE_PERIOD + 1, [5])],
)
def test_a_relay_whose_links_keep_breaking_fetches_every_event_that_it_has_not_seen(losses, wait, fetched):
    world, lost = cut_off(relay_losses=losses, wait=wait)
    rejoin(world, lost, FIRST)
    run(world)
    assert (late(world, 0), late(world, 1), delivered(world, FIRST)) == (fetched, fetched, [1, 3, 5])


def waiting_for_second():
    world, lost = cut_off()
    for host in (SECOND, FIRST):
        rejoin(world, lost, host)
        run(world, silent=SECOND)
    assert delivered(world, FIRST) == [1, 3]
    return world


def test_a_silent_link_holds_up_the_others_only_until_the_timeout():
    world = waiting_for_second()
    relay = world.cores[2]
    relay.env.time += ANSWER_TIMEOUT
    for timer in list(relay.timers):
        timer.run()
    run(world, silent=SECOND)
    assert delivered(world, FIRST) == [1, 3, 5]
    run(world)
    assert delivered(world, SECOND) == [1, 3, 5]


def test_a_subscriber_that_joins_while_the_relay_waits_for_an_answer_gets_its_own_offer():
    world, lost = cut_off()
    for host in (FIRST, SECOND):
        rejoin(world, lost, host)
        run(world, silent=FIRST)
    run(world)
    assert delivered(world, SECOND) == [1, 3, 5]


def test_a_relay_fetches_what_it_has_asked_a_closed_link_about():
    world = waiting_for_second()
    world.cut(2, SECOND)
    run(world)
    assert (late(world, 1), delivered(world, FIRST)) == ([1, 3, 5], [1, 3, 5])


def test_a_relay_does_not_answer_over_a_closed_link():
    world = waiting_for_second()
    world.cores[2].take_sent()
    world.cut(1, 2)
    world.settle()
    assert not [name for peer, name, _ in world.cores[2].take_sent() if peer == 1]


def test_an_offer_names_all_filters_of_an_event_or_none():
    keys = sorted(parse(f"n = {number}").hash for number in range(MAX_OFFERED_FILTERS + 1))
    matches = [keys[:-2], keys[-3:], keys[-3:-1]]
    offer = offer_of([((7, 1, sequence, 0.5), found) for sequence, found in enumerate(matches)])
    assert [filters_of(offer, index) for index in range(3)] == [matches[0], [], matches[2]]
