"""Requests of local clients: validation, delivery and records."""

from __future__ import annotations

from functools import partial

import pytest

from roamcast.node.base import capacity
from roamcast.node.filters import FilterError, parse
from roamcast.node.routing.advertisements import AdvertisedForwarding
from roamcast.node.routing.local_clients import MAX_PAYLOAD, RequestError
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.types import EventId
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
