"""Each request of both clients, through the control socket of a broker in virtual time."""

import inspect
from contextlib import ExitStack, closing
from functools import partial

import pytest
import trio

from roamcast import AsyncClient, Client, ClientError
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.core import Session
from tests.node.support.host.served_world import served_world

WAIT = 30.0  # s
SQUARE = (0, 10, 20, 30)


class Awaited:
    """An `AsyncClient` whose calls block."""

    def __init__(self, *arguments, **options):
        self._client = AsyncClient(*arguments, **options)
        self.connect()

    def __getattr__(self, name):
        member = getattr(self._client, name)
        if inspect.iscoroutinefunction(member):
            return lambda *arguments, **options: trio.run(partial(member, *arguments, **options))
        return member


@pytest.fixture
def resources():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def serve(resources, tmp_path):
    return lambda **config: resources.enter_context(served_world(tmp_path, **config))


@pytest.fixture(params=[Client, Awaited])
def connect(request, resources, tmp_path):
    return lambda **options: resources.enter_context(closing(request.param(tmp_path / "node.sock", WAIT, **options)))


def numbers(client):
    """Return the numbers of the events that the node has delivered so far."""
    client.status()  # its reply follows them
    return [event.attributes["n"] for event in iter(lambda: client.receive(0), None)]


def test_a_subscription_is_told_apart_by_its_area_and_ends_once(serve, connect):
    serve()
    client = connect()
    client.subscribe("n > 0")
    client.subscribe("n > 0", SQUARE)
    assert [client.unsubscribe("n>0") for _ in range(2)] == [True, False]
    for number, position in enumerate([(5, 25), (25, 5), (20, 10)], 1):
        client.set_position(*position)
        client.publish({"n": number})
    assert client.unsubscribe("n > 0", SQUARE)
    client.publish({"n": 4})
    assert numbers(client) == [1, 3]


def test_a_closed_client_leaves_no_subscription_however_many_it_had(serve, connect):
    serve()
    client, observer = connect(), connect()
    for number in range(20):
        client.subscribe(f"n = {number}")
    assert len(observer.status()["subscriptions"]) == 20
    client.close()
    assert any(len(observer.status()["clients"]) == 1 for _ in range(100))
    assert observer.status()["subscriptions"] == []


def test_an_event_arrives_with_its_place_and_its_limits(serve, connect):
    serve()
    client = connect()
    client.subscribe("n > 0")
    client.set_position(5, 25)
    client.publish({"n": 1}, area=(10, 0, 30, 20))  # this node is outside
    for limit in ({"area": SQUARE}, {"radius": 7.5}, {"max_hops": 2}):
        event_id = client.publish({"n": 2}, b"data", **limit)
        event = client.receive(WAIT)
        assert (event.id, event.attributes, event.payload, event.position) == (event_id, {"n": 2}, b"data", (5, 25))
        limits = {"area": event.area, "radius": event.radius, "max_hops": event.max_hops}
        assert limits == dict.fromkeys(limits) | limit


def test_mistaken_publications_are_refused_with_their_cause(serve, connect):
    serve(channel_queue=65536)
    client = connect()
    for options, cause in [
        ({"radius": 5}, "no position yet"),
        ({"payload": "text"}, "encode it first"),
        ({"payload": bytes(65536)}, "node.channel_queue"),
    ]:
        with pytest.raises(ClientError, match=cause):
            client.publish({"n": 1}, **options)
    assert client.publish({"n": 1}, bytes(65000)) == "1.1.1"  # the refused ones took no number


@pytest.mark.parametrize(("advertisements", "is_routed"), [("off", False), ("on", True)])
def test_an_advertisement_limits_its_clients_events_until_it_ends(serve, connect, advertisements, is_routed):
    serve(advertisements=advertisements)
    client = connect()
    assert [client.advertise(text) for text in ("n = 1", "n = 2")] == [is_routed, is_routed]
    client.publish({"n": 2})
    assert [client.unadvertise("n=2") for _ in range(2)] == [True, False]
    with pytest.raises(ClientError, match="outside what this client advertised"):
        client.publish({"n": 2})


def test_a_retained_value_has_its_age_by_another_clock_and_ends_with_its_lifetime(serve, connect):
    world = serve(time_scale=2.0)
    world.call(world.publish, 0, 1, retain="old")
    client = connect()
    client.publish({"n": 2}, retain="brief", lifetime=5)
    world.call(world.run, 10)
    client.subscribe("n > 0")
    event = client.receive(WAIT)
    assert (event.retain, event.clear, event.recovered, event.hops) == ("old", False, True, 1)
    assert 10 <= event.age < 10.5
    assert numbers(client) == []


def test_an_earlier_deletion_arrives_only_on_request(serve, connect):
    serve()
    writer, reader, copier = connect(), connect(), connect()
    writer.publish({"n": 1}, retain="key")
    writer.publish({"n": 2}, retain="key", clear=True)
    reader.subscribe("n > 0")
    copier.subscribe("n > 0", cleared=True)
    event = copier.receive(WAIT)
    assert (event.retain, event.clear, numbers(reader)) == ("key", True, [])


def test_a_durable_subscriber_gets_its_backlog_with_its_age_but_not_that_of_an_ended_filter(serve, connect):
    world = serve()
    checkpoint = Checkpoint()
    client = connect(catch_up=checkpoint)
    client.subscribe("n = 1")
    client.subscribe("n = 2")
    client.unsubscribe("n = 1")
    client.close()
    writer = connect()
    for number in (1, 2):
        writer.publish({"n": number}, synced=False)
    writer.sync()
    world.call(world.run, 10)
    client = connect(catch_up=checkpoint)
    client.status()
    world.call(world.run, 2)
    event = client.receive(WAIT)
    assert (event.attributes, event.recovered, event.late) == ({"n": 2}, True, False)
    assert 10 <= event.age < 12 + WAIT
    assert [(lag.publisher, lag.events) for lag in client.lag() if lag.publisher == 1] == [(1, 0)]


def test_settling_takes_the_neighbors_acknowledgement(serve, connect):
    world = serve()
    client = connect()
    assert client.settle(0)
    world.call(world.unlink, 0, 1)
    client.subscribe("n > 0")
    assert not client.settle(0)


def test_the_waits_that_a_program_chooses_reach_the_node_and_it_may_confirm_by_itself(serve, connect, monkeypatch):
    def note(session, reply):
        requests.append(session._in_flight.fields)
        on_reply(session, reply)

    requests = []
    on_reply = Session._on_reply
    monkeypatch.setattr(Session, "_on_reply", note)
    serve()
    checkpoint = Checkpoint()
    client = connect(catch_up=checkpoint, max_wait=2.5)
    client.subscribe("n > 0")
    client.settle(0)
    client.publish({"n": 1}, synced=False)
    client.publish({"n": 2})
    client.sync()
    assert requests[0] == {"do": "resume", "name": checkpoint.name, "max_wait": 2.5}
    assert requests[-3:] == [
        {"do": "publish", "attributes": {"n": 1}, "synced": False},
        {"do": "publish", "attributes": {"n": 2}},
        {"do": "sync"},
    ]
    client.receive(WAIT, confirm=False)
    cursors = dict(checkpoint.cursors)
    client.receive(WAIT, confirm=False)
    assert checkpoint.cursors == cursors
