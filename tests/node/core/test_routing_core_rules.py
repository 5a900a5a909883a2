"""How the routing core selects its protocols, and passes notifications between them."""

from unittest.mock import Mock, call

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.coordinator import Exchange
from roamcast.extensions.papers.optimize import context_of
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.types import LinkId
from tests.node.support.client_world import ClientWorld
from tests.node.support.components import component
from tests.node.support.lossy_air import event

OLD = LinkId(0, 1, 7)
NEW = LinkId(0, 2, 7)


@pytest.fixture
def world():
    return ClientWorld(1, make_before_break="on")


@pytest.fixture
def core(world):
    return world.brokers[0].core


@pytest.fixture
def calls(core):
    """Replace the reconciler, add a component, and log the calls of both in order."""
    calls = Mock()
    core.reconciler = calls.reconciler
    core.components.append(calls.component)
    return calls.mock_calls


@pytest.mark.parametrize(
    ("config", "routing", "reconciler"),
    [
        ({}, "AdaptiveForwarding", "Timed"),
        ({"reconcile": "timed"}, "SubscriptionForwarding", "Timed"),
        ({"advertisements": "on"}, "AdvertisedForwarding", "Timed"),
        ({"location_tables": True}, "LocationForwarding", "Timed"),
        ({"strategy": "flood"}, "Flooding", "LinksOnly"),
    ],
)
def test_the_settings_select_the_strategy_and_the_reconciler(config, routing, reconciler):
    broker = ClientWorld(1, **config).brokers[0]
    core = broker.core
    assert (type(core.routing).__name__, type(core.reconciler).__name__) == (routing, reconciler)
    assert (component(broker, Exchange) is not None) == (routing in ("AdaptiveForwarding", "SubscriptionForwarding"))


@pytest.mark.parametrize(
    ("config", "may_wait"), [({}, True), ({"reconcile": "path"}, False), ({"make_before_break": "on"}, False)]
)
def test_subscriptions_leave_at_once_where_a_protocol_depends_on_it(config, may_wait, monkeypatch):
    create = Mock(wraps=SubscriptionForwarding)
    monkeypatch.setattr("roamcast.node.core.routing_core.STRATEGIES", {"subscription": create})
    ClientWorld(1, strategy="subscription", **config)
    assert create.call_args.args[0].announcements_may_wait == may_wait


def test_a_link_is_opened_reconciled_and_announced_in_this_order(world, core, calls):
    core.gained(OLD)
    assert calls == [call.reconciler.gained(OLD), call.component.link_gained(OLD)]
    assert world.brokers[0].links.is_open(OLD)


def test_a_lost_link_is_recorded_before_its_dropped_events_and_reconciled_once_closed(world, core, calls):
    links = world.brokers[0].links
    links.open(OLD)
    links.send([OLD], event(1))
    core.reconciler.lost.side_effect = lambda link: world.envs[0].record("reconciled")
    core.lost(OLD, "silent")
    assert calls == [call.reconciler.lost(OLD), call.component.link_lost(OLD)]
    assert [record["kind"] for record in world.records[-3:]] == ["link_lost", "event_dropped", "reconciled"]


def test_an_exchange_is_recorded_but_not_reconciled(world, core, calls):
    core.retired(OLD)
    core.adopted(NEW)
    core.tree_changed()
    assert calls == [call.component.link_gained(NEW), call.component.tree_changed()]
    assert [(record["kind"], record["neighbor"]) for record in world.records[-2:]] == [
        ("link_lost", 1),
        ("link_gained", 2),
    ]


@pytest.mark.parametrize("role", ["new_near", "old_near"])
def test_the_end_of_a_repair_reaches_the_records_the_reconciler_and_at_the_new_link_the_routing(
    world, core, calls, role
):
    core.tree_routing.note_repair = Mock()
    core.replaced(OLD, OLD, NEW, (1, 0, 2), role)
    core.abandoned(NEW)
    assert calls == [call.reconciler.replaced(OLD, OLD, NEW, (1, 0, 2), role), call.reconciler.abandoned(NEW)]
    assert [(r["kind"], r.get("path")) for r in world.records[-2:]] == [
        ("link_replaced", [1, 0, 2]),
        ("link_abandoned", None),
    ]
    assert core.tree_routing.note_repair.called == (role == "new_near")


@pytest.mark.parametrize("exchanging", [False, True])
def test_a_failed_channel_concerns_the_tree_unless_an_exchange_owns_it(world, core, exchanging):
    core.tree.open_link(OLD, parent=False)
    component(world.brokers[0], Exchange).claims_failed_link = lambda link: exchanging
    core.link_failed(OLD, "reset")
    assert (OLD in core.tree_links()) == exchanging


def test_messages_without_a_handler_are_dropped(world, core, calls):
    core.link_message(OLD, wire.Leave(7))
    core.routed_message((1, 0), wire.Leave(7))
    assert calls == [call.component.unhandled_link_message(OLD)]
    assert world.brokers[0].endpoint.traffic.unreported()[2] == {"misplaced": 2}


def test_a_recovered_event_is_delivered_and_carried():
    world = ClientWorld(1, carry="epidemic")
    world.subscribe(0)
    assert world.brokers[0].core.deliver_recovered(event(1), 0.0) == 1
    assert (world.numbers(0), len(world.brokers[0].store)) == ([1], 1)


def test_discovery_starts_after_the_parts_and_before_the_other_components(core):
    parts = Mock()
    core.components = [parts.strategy, parts.host, parts.tree]
    core.start(parts.discovery)
    assert parts.mock_calls == [call.strategy.start(), call.host.start(), call.discovery.start(), call.tree.start()]


def test_the_exchange_consumes_its_messages(core, calls):
    core.link_message(OLD, wire.Separator(7, True))
    assert calls == []


def test_a_link_into_another_tree_does_not_count_as_a_repair(core):
    core.tree_routing.note_repair = Mock()
    core.replaced(OLD, OLD, NEW, None, "new_near")
    assert not core.tree_routing.note_repair.called


def test_the_record_of_a_replacement_names_each_link_in_its_own_field(world, core, calls):
    core.replaced(LinkId(3, 4, 7), OLD, NEW, None, "on_path")
    fields = ("reconfiguration_id", "lost_link", "new_link", "path", "role")
    assert [world.records[-1][name] for name in fields] == [str(LinkId(3, 4, 7)), str(OLD), str(NEW), None, "on_path"]


@pytest.mark.parametrize(
    ("config", "order"),
    [({}, "fifo"), ({"make_before_break": "on"}, "none"), ({"make_before_break": "on", "order": "causal"}, "causal")],
)
def test_the_exchanges_of_a_planned_stop_keep_fifo_order_unless_the_setting_applies(config, order):
    assert component(ClientWorld(1, **config).brokers[0], Exchange)._ctx.order == order


def test_an_optimizer_sees_the_links_that_repairs_and_exchanges_have_left(core, calls):
    links = context_of(core, exchanger=None, costs=None).links
    core.gained(OLD)
    core.adopted(NEW)
    assert list(links) == [OLD, NEW]
    core.retired(OLD)
    core.lost(NEW, "silent")
    assert not links
