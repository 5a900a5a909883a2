"""An event that has waited has the same age under every protocol that can bring it late.

The hosts' clocks are an hour apart. Host 0 publishes while host 2 is away, and the event comes through host 1.
"""

import pytest

from tests.node.support.client_world import ClientWorld

TREES = "adaptive", "subscription", "hierarchical", "leased", "wrapped"
BACKFILLING = [{"strategy": name} for name in (*TREES, "mpl", "shortest_path")]
GOSSIPING = [
    {"strategy": "subscription", "backfill_window": 0.0, "recovery": name}
    for name in ("push", "subscriber_pull", "publisher_pull", "combined")
]
CARRYING = [{"strategy": "flood", "carry": name} for name in ("epidemic", "spray_and_wait")]
MARGIN = 1.0  # s between the publication and the subscriptions around it
WAIT = 6.0  # s from the publication until host 2 returns


def after_an_outage(time_scale=1.0, wait=WAIT, **config):
    """Return the numbers of the events that each client of host 2 gets, by the time of its subscription.

    Event 1 lasts, event 2 has a lifetime that ends during the wait, and that of event 3 ends later.
    """
    world = ClientWorld(3, range(3), time_scale=time_scale, **config)
    received = {}

    def run(seconds):
        world.run(seconds * time_scale)

    def subscribe(client):
        received[client] = numbers = set()
        world.brokers[2].attach(client, lambda event: numbers.add(event.attributes["n"]))
        world.brokers[2].subscribe(client, "n > 0")

    subscribe("always")
    world.subscribe(1, text="n > 0")  # subscriber pull needs somebody to ask
    run(4)
    world.publish(0, 9)  # and publisher pull a route
    run(0.1)
    received["always"].remove(9)
    world.unlink(1, 2)
    subscribe("just before")
    run(MARGIN)
    for number, lifetime in [(1, None), (2, (wait - MARGIN) * time_scale), (3, 3 * wait * time_scale)]:
        world.publish(0, number, lifetime=lifetime)
    run(MARGIN)
    subscribe("just after")
    run(wait - MARGIN)
    world.link(1, 2)
    run(8)
    return received


@pytest.mark.extended_after(4)
@pytest.mark.parametrize("config", [*BACKFILLING, *GOSSIPING, *CARRYING], ids=str)
def test_a_late_event_reaches_those_who_had_subscribed_at_its_publication_unless_it_has_expired(config):
    assert after_an_outage(**config) == {"always": {1, 3}, "just before": {1, 3}, "just after": set()}


@pytest.mark.parametrize("config", [BACKFILLING[0], CARRYING[0]], ids=str)
def test_lifetimes_are_real_seconds_at_any_time_scale(config):
    assert after_an_outage(time_scale=10.0, **config) == {"always": {1, 3}, "just before": {1, 3}, "just after": set()}


@pytest.mark.parametrize("config", BACKFILLING, ids=str)
def test_nothing_comes_from_before_the_backfill_window(config):
    assert 1 not in after_an_outage(wait=12.0, backfill_window=10.0, **config)["always"]


@pytest.mark.parametrize("config", GOSSIPING, ids=str)
def test_gossip_serves_nothing_older_than_the_cache_lifetime(config):
    assert after_an_outage(cache_lifetime=3.0, **config)["always"] == set()


@pytest.mark.parametrize("config", CARRYING, ids=str)
def test_the_carry_lifetime_ends_only_events_without_their_own(config):
    assert after_an_outage(carry_lifetime=3.0, **config)["always"] == {3}
