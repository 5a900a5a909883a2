"""Warnings about a node's configuration are accurate, and the same in a scenario and in the field."""

import itertools
from dataclasses import asdict

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.node.client import ClientError
from roamcast.node.client.roaming import RoamingClient
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.reliable.channel import MIN_TRIES
from roamcast.node.host import settings
from roamcast.node.schema import config, config_warnings, secret
from roamcast.node.tree.discovery import MAX_REQUEST_ROUTE
from tests.node.support.radio_world import RadioWorld

PARK = "run.duration = 60\nhosts.count = 3\nmobility.area = [300, 200]\n"
FLOOD = {"tree": "none", "strategy": "flood"}
LEASES = {"lease": 2.0, "refresh": 1.0, "hop_delay_max": 0.05, "diameter": 3}
# Prerequisites of some choices.
BESIDE = ({}, FLOOD, {"tree": "colored", "strategy": "colored"}, {"strategy": "leased"})


@pytest.fixture
def park(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path / "park.toml"


def prefix_keys(table, values):
    return {f"{table}.{key}": value for key, value in values.items()}


def choices():
    """Return a valid configuration for each value of each key that enables other keys."""
    found = {}
    for name in ("tree", "reconcile", "strategy", "forwarding", "recovery", "optimize", "make_before_break"):
        for choice in config.keys()[name].choices:
            tried = (beside | {name: choice} for beside in BESIDE)
            chosen = next(one for one in tried if not any(NodeConfig(**LEASES | one).conflicts()))
            found[NodeConfig(**chosen)] = chosen
    return list(found.values())


def other_value(key, value):
    if key.choices:
        return next(choice for choice in key.choices if choice != value)
    if key.kind == "text":
        return "10.0.0.1"
    return not value if key.kind == "bool" else value + 1 if key.kind == "int" else value / 2 + 0.001


def records(values):
    """Return the records of three brokers that publish while one link replaces another."""
    world = RadioWorld(3, **values)
    world.link(0, 1, 2)
    for node, broker in world.brokers.items():
        broker.attach("c", lambda event: None)
        broker.subscribe("c", f"x != {node}")
    for second in range(7):
        world.brokers[second % 3].publish("c", {"x": 7})
        world.run(1)
        if second == 3:
            world.link(0, 2)
            world.unlink(0, 1)
    # Neighbors exchange the value of `hierarchical` as a string, so its length affects the traffic.
    return [record for record in world.records if record["kind"] != "traffic" or values["forwarding"] != "flooding"]


@pytest.mark.extended_after(5)
@pytest.mark.parametrize("chosen", choices(), ids=lambda chosen: ",".join(chosen.values()))
def test_unused_keys_have_no_effect(chosen):
    values = asdict(NodeConfig(**LEASES | chosen))
    idle = {key: other_value(config.keys()[key], values[key]) for keys, _ in config.unused_keys(values) for key in keys}
    if "order" in dict(NodeConfig(**values | {"order": "fifo"}).warnings()):
        idle["order"] = "fifo"
    assert records(values | idle) == records(values)


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"ack_delay": 1.0}, "ack_delay: 1 s, but"),
        ({"channel_give_up": 0.1}, f"channel_give_up: 0.1 s, but a link also needs {MIN_TRIES} unanswered tries"),
        ({"channel_give_up": 0.5}, "channel_give_up: 0.5 s, but"),
        ({"recovery": "push", "cache_lifetime": 0.1}, "cache_lifetime: 0.1 s is less than a round"),
        ({"recovery": "combined", "lost_patience": 0.1}, "lost_patience: 0.1 s is less than a round"),
        ({"recovery": "push", "lost_patience": 0.1}, 'lost_patience: with recovery = "push", it ends no requests'),
        ({"recovery": "push", "lost_patience": 5.0}, 'lost_patience: with recovery = "push", it ends no requests'),
        ({"optimize": "ci", "exchange_wait": 0.1}, "exchange_wait: 0.1 s is less"),
        ({"order": "fifo"}, "order: has no effect without"),
        ({"tree": "colored", "strategy": "colored", "diameter": 5, "order": "fifo"}, "order: has no effect without"),
        ({"reconcile": "path", "flush": "piggyback"}, 'flush: with reconcile = "path"'),
        ({"reconcile": "notified", "advertisements": "on", "flush": "piggyback"}, "flush: with advertisements ="),
    ],
)
def test_a_scenario_and_a_field_node_have_the_same_warnings(park, values, message):
    [of_scenario] = map(str, runner.warnings(topologies.load(park, prefix_keys("node", values))))
    [of_node] = map(": ".join, NodeConfig(**values).warnings())
    assert of_node.startswith(message)
    assert of_scenario.startswith(f"node.{of_node}")


def test_an_unused_rate_gets_a_warning():
    assert "data_rate" in dict(NodeConfig(data_rate=1e7, strategy="subscription", multicast=False).warnings())
    assert not list(NodeConfig(data_rate=1e7).warnings())


def test_device_settings_on_a_broker_get_a_warning():
    assert dict(NodeConfig(roam_margin=0.5, roam_dwell=9.0).warnings()).keys() == {"roam_margin", "roam_dwell"}


def test_receivers_accept_the_longest_allowed_request():
    assert config.keys()["request_hops"].range[1] + 1 == MAX_REQUEST_ROUTE - 1


def test_neighbors_stay_up_if_the_beacon_interval_exceeds_its_wire_field():
    world = RadioWorld(2, **FLOOD, hello_interval=600.0, hello_losses=1, traffic_interval=3600.0)
    world.link(0, 1)
    world.run(60_000)
    assert len(world.of_kind("neighbor_up")) == 2
    assert not world.of_kind("neighbor_down")


def test_a_root_given_by_name_is_refused(park):
    park.write_text('[hosts]\nnames = ["1", "2"]\nnumbers = "names"\n[node]\nroot = 1')
    with pytest.raises(settings.SettingsError, match="node.root: found 1 with hosts.numbers"):
        settings.read(park)


def test_a_roaming_client_refuses_interface_with_address():
    with pytest.raises(ClientError, match="address: found together with interface"):
        RoamingClient("wlan9", address="10.77.0.1")


@pytest.mark.parametrize(
    ("text", "warned"),
    [
        *((text, True) for text in ("/etc/roamcast/group.key", "${ROAMCAST_SECRET}", "$(cat /etc/group.key)")),
        *((text, False) for text in ("/9j4AAQSkZJRgABAQ/EASABIAAD2wBDA", "$2b$12$R9h/cIPz0gi.URNNX3kh2O")),
    ],
)
def test_a_secret_that_looks_like_a_reference(text, warned):
    message = dict(NodeConfig(secret=text).warnings()).get("secret", "")
    assert bool(message) == warned
    assert text not in message


def test_reconcile_is_unused_without_tables():
    """For every strategy, `reconcile` either takes effect or is reported as unused."""
    keys = config.keys()
    for strategy, tree in itertools.product(keys["strategy"].choices, keys["tree"].choices):
        values = asdict(NodeConfig(strategy=strategy, tree=tree))
        if not any(config.conflicts(values)):
            idle = [key for names, _ in config.unused_keys(values) for key in names]
            assert ("reconcile" in idle) == ("tables" not in keys["strategy"].choices[strategy].supplies)
            assert idle.count("reconcile") <= 1 >= idle.count("digest")


def test_order_without_exchanges_gets_a_warning():
    assert "order" in dict(NodeConfig(order="causal").warnings())
    assert "order" not in dict(NodeConfig(order="causal", make_before_break="on").warnings())


@pytest.mark.parametrize("text", ["roamcast-walk.keys", "/home/pi/Documents/walk.keys", "keys/park-walk.keys"])
def test_a_secret_that_looks_like_a_key_file(text):
    assert "looks like a path" in secret.warning(text)


@pytest.mark.parametrize("rate", ["base_rate", "data_rate"])
def test_a_slow_radio_gets_the_time_scale_that_silences_its_warning(rate):
    [(key, message)] = config_warnings.check(asdict(NodeConfig(**{rate: 1e4})), roaming=False)
    assert (key, message.endswith("use about 100")) == ("time_scale", True)
    assert not list(config_warnings.check(asdict(NodeConfig(**{rate: 1e4}, time_scale=100)), roaming=False))


@pytest.mark.parametrize("roaming", [False, True])
def test_a_buffer_that_expires_during_a_handoff_matters_only_with_devices(roaming):
    warnings = config_warnings.check(asdict(NodeConfig(client_age=1.0)), roaming)
    assert [key for key, _ in warnings] == ["client_age"] * roaming


@pytest.mark.parametrize(
    ("beside", "key", "accepted", "doubted"),
    [
        ({}, "ack_delay", 0.49, 0.5),
        ({}, "channel_give_up", 0.6, 0.59),
        ({}, "client_age", 2.0, 1.9),
        ({"optimize": "mst"}, "exchange_wait", 0.3, 0.29),
        ({"recovery": "combined"}, "cache_lifetime", 1.0, 0.9),
    ],
)
def test_a_warning_begins_exactly_at_its_threshold(beside, key, accepted, doubted):
    configs = [asdict(NodeConfig(**beside, **{key: value})) for value in (accepted, doubted)]
    assert [list(dict(config_warnings.check(one, roaming=True))) for one in configs] == [[], [key]]


def test_a_value_that_nothing_reads_is_not_doubted():
    values = asdict(NodeConfig(**FLOOD, ack_delay=1.0, cache_lifetime=0.1, exchange_wait=0.1))
    assert not list(config_warnings.check(values, roaming=True))
