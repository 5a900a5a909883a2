"""Requests of local clients: validation, delivery and records."""

from functools import partial

import pytest

from roamcast.extensions.papers.routing.advertisements import AdvertisedForwarding
from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import PUBLISHERS
from roamcast.node.core.routing.local_clients import MAX_PAYLOAD, RequestError
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.filters import FilterError, parse
from roamcast.node.filters.location.attributes import destination_attributes
from roamcast.node.filters.location.geometry import Position
from roamcast.node.reconcile.timed import Timed
from roamcast.node.types import SESSION_PREFIX, EventId
from roamcast.node.wire.options import EventOptions
from tests.node.support.reconcile.lone_broker import LoneBroker
from tests.node.support.reconcile.tree_world import TreeWorld


def single_node():
    core = TreeWorld(1).cores[0]
    core.attach("c")
    return core


def test_records_of_a_subscription_an_event_and_its_delivery():
    core = single_node()
    core.env.time = 2.5
    subscription = core.clients.subscribe("c", 'kind = "temp" and value > 30')
    name = core.clients.publish("c", {"kind": "temp", "value": 31.5, "raw": b"\x01", "ok": True}, b"12345")
    core.clients.unsubscribe("c", 'value > 30 and kind = "temp"')
    assert name == EventId(0, 1, 1)
    route = [subscription.hash.hex()[:12]]
    changes = [(fields["added"], fields["removed"]) for kind, fields in core.env.records if kind == "routes_changed"]
    assert changes == [(route, []), ([], route)]
    assert [record for record in core.env.records if record[0] != "routes_changed"] == [
        (
            "subscribed",
            {
                "client": "c",
                "filter": str(subscription),
                "hash": subscription.hash.hex(),
                "constraints": [
                    {"name": "kind", "op": "=", "values": [{"s": "temp"}]},
                    {"name": "value", "op": ">", "values": [{"n": 30}]},
                ],
            },
        ),
        (
            "published",
            {
                "client": "c",
                "event": "0.1.1",
                "bytes": 5,
                "attributes": [
                    {"name": "kind", "value": {"s": "temp"}},
                    {"name": "value", "value": {"n": 31.5}},
                    {"name": "raw", "value": {"x": "01"}},
                    {"name": "ok", "value": {"b": True}},
                ],
            },
        ),
        ("delivered", {"client": "c", "event": "0.1.1", "hops": 0, "published": 2.5, "recovered": False}),
        ("unsubscribed", {"client": "c", "hash": subscription.hash.hex()}),
    ]
    ((_, event),) = core.delivered
    assert event.payload == b"12345"
    assert event.published == 2.5


def test_an_event_is_delivered_once_however_many_filters_match():
    core = single_node()
    core.attach("d")
    for text in ("x > 1", "x > 2", "*"):
        core.clients.subscribe("c", text)
    core.clients.subscribe("d", "x > 100")
    core.clients.publish("d", {"x": 5})
    assert [client for client, _ in core.delivered] == ["c"]


def test_repeated_and_unknown_requests_change_nothing():
    core = single_node()
    core.clients.subscribe("c", "x > 1")
    core.clients.subscribe("c", "x > 1")
    core.clients.unsubscribe("c", "x > 2")
    assert [kind for kind, _ in core.env.records] == ["subscribed", "routes_changed"]


def test_detaching_removes_the_subscriptions():
    core = single_node()
    core.clients.subscribe("c", "x > 1")
    core.clients.subscribe("c", "x > 2")
    core.clients.detach("c")
    assert len(core.routing.table) == 0
    assert len(core.env.of_kind("unsubscribed")) == 2
    core.attach("c")
    core.clients.publish("c", {"x": 5})
    assert core.delivered == []


def test_the_publisher_may_change_its_attributes_afterwards():
    core = single_node()
    core.clients.subscribe("c", "*")
    attributes = {"x": 1}
    core.clients.publish("c", attributes)
    attributes["x"] = 2
    assert core.delivered[0][1].attributes == {"x": 1}


def test_sequence_numbers_are_per_node_not_per_client():
    core = single_node()
    core.attach("d")
    assert [core.clients.publish(client, {}).sequence for client in "cdc"] == [1, 2, 3]


@pytest.mark.parametrize(
    "operation, found",
    [
        (lambda c: c.publish("x", {}), "'x' is not attached"),
        (lambda c: c.subscribe("x", "*"), "'x' is not attached"),
        (lambda c: c.detach("x"), "'x' is not attached"),
        (lambda c: c.attach("c", print), "'c' is already attached"),
        (lambda c: c.attach("", print), "1 to 64 characters"),
        (lambda c: c.attach("n" * 65, print), "1 to 64 characters"),
        (lambda c: c.publish("c", {}, bytes(MAX_PAYLOAD + 1)), "payload: found 262145 bytes"),
    ],
)
def test_invalid_requests_raise_client_error(operation, found):
    core = single_node()
    with pytest.raises(RequestError, match=found):
        operation(core.clients)
    assert not core.env.records


@pytest.mark.parametrize(
    "operation",
    [
        lambda c: c.subscribe("c", "kind ="),
        lambda c: c.publish("c", {"x": None}),
        lambda c: c.publish("c", {"x": float("nan")}),
        lambda c: c.publish("c", {f"a{i}": i for i in range(129)}),
    ],
)
def test_bad_filters_and_attributes_are_refused_before_anything_happens(operation):
    core = single_node()
    with pytest.raises(FilterError):
        operation(core.clients)
    assert not core.env.records
    assert core.clients.publish("c", {}).sequence == 1


def test_clients_and_their_filters_are_bounded():
    core = single_node()
    for i in range(capacity.FILTERS_PER_CLIENT):
        core.clients.subscribe("c", parse(f"x = {i}"))
    with pytest.raises(RequestError, match="at most 1024"):
        core.clients.subscribe("c", "x > 1")
    for i in range(capacity.CLIENTS - 1):
        core.attach(f"client {i}")
    with pytest.raises(RequestError, match="at most 256"):
        core.attach("one more")
    assert [one["name"] for one in core.env.of_kind("limit_reached")] == ["filters_per_client", "clients"]


def accepted(request, names):
    """Make the request for each name until the node refuses one, and return the names before that one."""
    found = []
    for name in names:
        try:
            request(name)
        except RequestError:
            break
        found.append(name)
    return found


@pytest.mark.parametrize("way", ["withdraw", "detach"])
@pytest.mark.parametrize(
    ("limit", "operation", "advertisements"),
    [
        ("FILTERS_PER_CLIENT", "subscribe", "off"),
        ("CLIENT_FILTERS", "subscribe", "off"),
        ("CLIENT_ADVERTISEMENTS", "advertise", "off"),
        ("CLIENT_ADVERTISEMENTS", "advertise", "on"),
    ],
)
def test_withdrawn_filters_leave_their_room_to_others(monkeypatch, limit, operation, advertisements, way):
    monkeypatch.setattr(capacity, limit, 3 if limit == "FILTERS_PER_CLIENT" else capacity.FilterLimit(3, 100, 1000))
    strategy = AdvertisedForwarding if advertisements == "on" else SubscriptionForwarding
    world = TreeWorld(1, strategy=strategy, advertisements=advertisements)
    core = world.cores[0]
    core.attach("c")
    for name in "wxyz":
        texts = accepted(partial(getattr(core.clients, operation), "c"), [f"{name} = {n}" for n in range(9)])
        assert len(texts) == 3
        if way == "detach":
            core.clients.detach("c")
            core.attach("c")
        else:
            for text in texts:
                getattr(core.clients, f"un{operation}")("c", text)
        world.settle()


def test_detached_clients_leave_their_room_to_others():
    core = TreeWorld(1).cores[0]
    for prefix in "abc":
        names = accepted(core.attach, [f"{prefix}{number}" for number in range(capacity.CLIENTS + 1)])
        assert len(names) == capacity.CLIENTS
        for name in names:
            core.clients.detach(name)


def remote_event(sequence, x=1, **options):
    return wire.Event(7, 2, sequence, 900.5, 3, {"x": x}, b"", options=EventOptions(**options).encode())


def test_late_and_overtaken_events_go_to_their_own_callback_and_a_full_queue_leaves_a_record():
    core = single_node()
    calls = []
    core.clients.attach("d", lambda event: event.sequence != 2, lambda event: calls.append(event.sequence))
    core.clients.subscribe("d", "*")
    core.env.records.clear()
    core.env.time = 50.0
    arguments = [(1, {}), (2, {}), (3, {"published_at": 40.0}), (4, {"overtaken": True})]
    for sequence, options in arguments:
        assert [core.clients.deliver("d", remote_event(sequence), **options) for _ in range(2)] == [True, False]
    assert core.clients.deliver("d", remote_event(3), 40.0, known_new=True)
    assert calls == [3, 4, 3]
    assert core.env.of_kind("undelivered") == [{"client": "d", "event": "7.2.2", "published": 900.5}]
    assert core.env.of_kind("delivered") == [
        {"client": "d", "event": f"7.2.{sequence}", "hops": 3, "published": 900.5, "recovered": sequence > 1}
        for sequence in (1, 3, 4, 3)
    ]


def test_a_subscription_counts_from_its_own_start_and_anew_after_a_withdrawal():
    core = single_node()
    core.attach("d")
    for core.env.time, client, text in [(10.0, "c", "x = 1"), (20.0, "d", "x > 0"), (30.0, "c", "x > 0")]:
        core.clients.subscribe(client, text)
    assert [core.clients.subscribers({"x": 1}, at) for at in (9.9, 10.0, 20.0)] == [[], ["c"], ["c", "d"]]
    assert [core.clients.has_subscriber({"x": 2}, at) for at in (19.9, 20.0)] == [False, True]
    core.env.time = 40.0
    core.clients.unsubscribe("c", "x = 1")
    core.clients.subscribe("c", "x = 1")
    assert [core.clients.was_subscribed("c", {"x": 1}, at) for at in (29.9, 30.0)] == [False, True]


def test_of_the_events_before_a_subscription_a_value_is_delivered_and_a_deletion_only_reported():
    core = single_node()
    core.env.time = 50.0
    core.clients.subscribe("c", "*")
    tombstones = []
    core.clients.watch_tombstones("c", tombstones.append)
    events = [remote_event(1), remote_event(2, retain="a"), remote_event(3, retain="b", clear=True)]
    assert [core.clients.deliver("c", event, 40.0) for event in events] == [False, True, False]
    assert (core.delivered, tombstones) == ([("c", events[1])], events[2:])
    assert core.env.of_kind("delivery_withheld") == [
        {"client": "c", "event": event, "published": 900.5, "precedes": "subscription"} for event in ("7.2.1", "7.2.3")
    ]


def test_a_publication_records_its_lifetime_and_its_key_and_has_a_time_in_real_seconds():
    core = TreeWorld(1, time_scale=10.0).cores[0]
    core.attach("c")
    core.clients.subscribe("c", "*")
    core.env.time = 2.5
    core.clients.publish("c", {"topic": "a/b"}, options=EventOptions(lifetime=30, retain=True))
    assert core.clients.take_number() == 2
    core.clients.publish("c", {"topic": "a/c"}, options=EventOptions(clear=True))
    assert [record.get("lifetime") for record in core.env.of_kind("published")] == [30.0, None]
    assert core.env.of_kind("retained") == [
        {"event": "0.1.1", "key": "a/b", "clear": False},
        {"event": "0.1.3", "key": "a/c", "clear": True},
    ]
    assert [event.published for _, event in core.delivered] == [25.0, 25.0]


def test_the_longest_name_and_payload_are_accepted_but_no_name_of_a_device():
    core = single_node()
    core.attach("n" * 64)
    assert core.clients.publish("n" * 64, {}, bytes(MAX_PAYLOAD)).sequence == 1
    with pytest.raises(RequestError, match="which is for sessions"):
        core.attach(f"{SESSION_PREFIX}9")


@pytest.mark.parametrize(("window", "linger"), [(4, 4), (60, 10)])
def test_an_advertisement_is_routed_once_and_lingers_after_its_last_client_has_withdrawn_it(window, linger):
    broker = LoneBroker(Timed, strategy=AdvertisedForwarding, advertisements="on", backfill_window=window)
    clients = broker.core.clients
    broker.core.attach("d")
    first, second = parse("x > 0"), parse("y > 0")
    changes = []
    clients.advertise("c", first)
    clients.advertising.watch(lambda *change: changes.append((broker.time, *change)))
    for client in "cd":
        clients.advertise(client, second)
    for client in "cd":
        broker.wait(100)
        assert clients.unadvertise(client, second)
    broker.wait(100)
    assert changes == [
        (0, PUBLISHERS, first, True),
        (0, PUBLISHERS, second, True),
        (200 + linger, PUBLISHERS, second, False),
    ]
    key = second.hash.hex()
    assert broker.core.env.of_kind("advertised")[2] == {"client": "d", "filter": "y > 0", "hash": key}
    assert broker.core.env.of_kind("unadvertised") == [{"client": client, "hash": key} for client in "cd"]


@pytest.mark.parametrize(("then", "now", "is_due"), [(5, 6, True), (50, 6, False), (5, 50, False)])
def test_a_late_event_for_an_area_is_due_only_at_a_host_that_was_there_and_still_is(then, now, is_due):
    core = single_node()
    core.clients.subscribe("c", "*")
    for core.env.time, x in [(10.0, then), (30.0, now)]:
        core.clients.locator.update(Position(x, 15))
    event = remote_event(1)._replace(attributes=destination_attributes((0, 10, 10, 20)))
    assert core.clients.was_subscribed("c", event.attributes, 20.0) == (then == 5)
    assert core.clients.deliver("c", event, 20.0) == is_due
