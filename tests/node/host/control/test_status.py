"""Status reports of simulated nodes in a known state."""

import json

import pytest

from roamcast.cli.commands.status import format_status
from roamcast.node.host.control.status import MAX_LISTED_CHARACTERS, Totals, node_status
from roamcast.node.host.network.problems import Problem
from tests.node.support.radio_world import RadioWorld
from tests.node.support.recovery.durable_world import chain, subscribed_chain
from tests.node.support.roaming_world import APP, World
from tests.node.support.strategies.adaptive_world import leave_tree


def status_of(world: World, host: int) -> dict:
    totals = Totals(host)
    for time, node, kind, fields in world.records:
        if node == host:
            totals.add(time, kind, fields)
    return json.loads(json.dumps(node_status(world.sim.brokers[host], totals, 0))) | {"clients": []}


def test_status_of_the_middle_node_of_a_chain():
    world = World(3, devices=0)
    broker = world.sim.brokers[1]
    for host in (1, 2):
        world.sim.brokers[host].subscribe(APP, 'kind = "temp"')
    world.run(12.0)
    broker.datagram_received(b"noise")
    broker.qualities.heard(2, -61)
    for _ in range(60):
        broker.publish(APP, {"kind": "temp"}, bytes(30_000))
    status = status_of(world, 1)
    assert [(one["node"], one["loss"], one["signal"]) for one in status["neighbors"]] == [(0, 0, None), (2, 0, -61)]
    assert (status["leader"], status["parent"], status["children"], status["uptime"]) == (0, 0, [2], 12)
    assert status["counters"]["published"] == status["counters"]["delivered"] == 60
    assert status["counters"]["delivered_remote"] == 0
    assert status["congested"]
    [queue] = [queue for queue in status["queues"] if queue["filters"]]
    assert queue["neighbor"] == 2
    assert queue["bytes"] // 30_000 + status["drops"]["events"]["overflow"] == 60
    assert status["drops"]["datagrams"]["short"] == 1
    text = "\n".join(format_status(status))
    assert all(part in text for part in ("parent 0, children 2", "-61 dBm", 'kind = "temp"', "(overflow "))
    world.run(20.0)
    counters = status_of(world, 2)["counters"]
    assert counters["delivered_remote"] == counters["delivered"] > 0


def test_status_says_when_and_why_a_node_left_the_tree_and_whom_it_followed():
    world = World(2, devices=1)
    world.run(8.0)
    assert status_of(world, 0)["left_tree"] is None
    leave_tree(world.sim.brokers[0])
    for seconds in (3.0, 6.0):
        world.run(3.0)
        for host, neighbor in [(0, None), (1, 0)]:
            status = status_of(world, host)
            ago = pytest.approx(seconds, abs=0.1)
            assert status["mode"] == "broadcast"
            assert status["left_tree"] == {"seconds_ago": ago, "cause": "breaks", "neighbor": neighbor}
    assert status_of(world, 2)["left_tree"] is None


def test_status_shows_the_lag_behind_a_publisher_and_when_it_was_last_heard():
    world, program = subscribed_chain(2)
    program.is_paused = True
    for _ in range(8):
        world.publish(payload=bytes(100_000))
        world.run(1)
    world.crash(0)
    world.run(30)
    status = node_status(world.brokers[1], Totals(1), 0) | {"clients": []}
    assert status["lags"] == [
        {"client": "reader", "publisher": 0, "events": 2, "last_heard": pytest.approx(30.5, abs=0.5)}
    ]
    assert "\n0          2 events  31 s ago  reader\n" in "\n".join(format_status(status))


def test_a_durable_subscriber_without_subscriptions_has_no_lag():
    world, program = subscribed_chain(2)
    for text in list(program.checkpoint.subscriptions):
        program.unsubscribe(text)
    world.publish()
    world.run(20)
    assert node_status(world.brokers[1], Totals(1), 0)["lags"] == []


def test_a_walker_and_its_brokers_show_each_other_on_every_move():
    world = World(2, devices=1)
    walker = 2
    world.subscribe(walker, "n > 0")
    for broker, other in [(0, 1), (1, 0), (0, 1)]:
        world.hear(walker, [broker])
        world.run(20.0)
        world.sim.brokers[walker].brokers.on_signal(world.sim.brokers[broker].local, -70 - broker)
        world.sim.brokers[broker].qualities.heard(walker, -60)
        status = status_of(world, walker)
        [link] = status["neighbors"]
        assert (status["parent"], link["node"], link["loss"], link["signal"]) == (broker, broker, 0, -70 - broker)
        assert f"{broker} 0% {-70 - broker} dBm" in " ".join(" ".join(format_status(status)).split())
        [client] = status_of(world, broker)["roaming_clients"]
        assert (client["node"], client["attached"], client["signal"], client["events"]) == (walker, True, -60, 0)
        assert status_of(world, other)["roaming_clients"] == []
    world.hear(walker, [])
    for _ in range(3):
        world.publish(1, n=1)
    world.run(15.0)
    assert "no broker in range" in format_status(status_of(world, walker))
    status = status_of(world, 0)
    [client] = status["roaming_clients"]
    assert (client["attached"], client["signal"], client["events"]) == (False, None, 3)
    assert 15 < client["last_heard"] < 20
    assert any(line.split()[:3] == ["2", "3", "events"] and line.endswith("away") for line in format_status(status))


def test_a_walker_reports_the_loss_of_its_link():
    world = World(1, devices=1, loss=0.2)
    world.hear(1, [0])
    losses = []
    for _ in range(20):
        world.run(16.0)
        losses += [broker["loss"] for broker in status_of(world, 1)["neighbors"]]
    assert sum(losses) / len(losses) == pytest.approx(0.2, abs=0.06)


def test_a_walkers_lag_is_unknown_while_it_has_no_broker():
    world = chain(2, devices=[1])
    world.subscribe(1)
    walker = world.brokers[1]

    def status():
        return node_status(walker, Totals(1), 0) | {"clients": []}

    for _ in range(2):
        world.publish()
        world.run(10)
        assert [lag["events"] for lag in status()["lags"]] == [0]
        walker.move_out()
        world.run(1)
        world.publish()
        world.run(5)
        assert [lag["events"] for lag in status()["lags"]] == [None]
        assert any(line.split()[:2] == ["0", "unknown"] for line in format_status(status()))
        walker.move_in()


def test_reported_loss_matches_the_link_loss():
    world = World(2, devices=0, loss=0.2)
    losses = []
    for _ in range(20):
        world.run(16.0)
        losses += [neighbor["loss"] for neighbor in status_of(world, 0)["neighbors"]]
    assert sum(losses) / len(losses) == pytest.approx(0.2, abs=0.06)


@pytest.mark.parametrize("strategy", ["adaptive", "mpl"])
def test_a_node_that_nobody_hears_says_so_until_the_link_works(strategy):
    world = RadioWorld(2, strategy=strategy, tree="none" if strategy == "mpl" else "maodv")
    world.hears[0].add(1)

    def status(host):
        return node_status(world.brokers[host], Totals(host), 0) | {"clients": []}

    world.run(30.0)
    assert [status(host)["unheard_by"] for host in (0, 1)] == [[], [0]]
    text = "\n".join(format_status(status(1)))
    assert "this node hears 0, but no node hears this one" in text
    assert 'strategy = "flood"' in text
    world.link(0, 1)
    world.run(5.0)
    assert status(1)["unheard_by"] == []


def test_a_device_names_its_broker():
    world = World(1, devices=1)
    world.hear(1, [0])
    world.run(8.0)
    assert "tree       roaming client, broker 0" in format_status(status_of(world, 1))


@pytest.mark.parametrize(
    "config",
    [{"strategy": "flood", "tree": "none"}, {"strategy": "colored", "tree": "colored"}, {"strategy": "wrapped"}],
    ids=str,
)
def test_status_with_other_protocols(config):
    world = World(2, devices=0, diameter=2, **config)
    world.run(5.0)
    assert next(format_status(status_of(world, 1))).endswith("up 0:00:05")


def test_totals_add_up_counts_and_keep_the_latest_state_of_each_interface():
    totals = Totals(1)
    for sent, signal in ((3, -50), (4, -70)):
        traffic = {"datagrams_sent": sent, "datagrams_received": 10, "dropped": [{"reason": "short", "datagrams": 2}]}
        totals.add(0.0, "traffic", traffic)
        for name in ("wlan0", "wlan1"):
            totals.add(0.0, "interface", {"name": name, "state": "up"})
            totals.add(0.0, "wifi_state", {"name": name, "cell": "c", "signals": [{"peer": sent, "signal": signal}]})
        totals.add(0.0, "position", {"x": sent})
    totals.add(0.0, "interface", {"name": "wlan0", "state": "down"})
    for number in range(10):
        totals.add(0.0, "gap", {"number": number})
    for event in ("1.1.1", "11.1.1", "2.1.1"):
        totals.add(0.0, "delivered", {"event": event})
    for kind in ("buffer_dropped", "publication_dropped", "undelivered", "event_dropped"):
        totals.add(0.0, kind, {"reason": "overflow"})
    assert +totals.counters == {
        "datagrams_sent": 7,
        "datagrams_received": 20,
        "gaps": 10,
        "delivered": 3,
        "delivered_remote": 2,
    }
    assert totals.dropped_datagrams == {"short": 4}
    assert totals.dropped_events == {"device_buffer": 2, "slow_client": 1, "overflow": 1}
    assert [(row["state"], row["cell"]) for row in totals.interfaces.values()] == [("down", None), ("up", "c")]
    assert totals.signals == {"wlan0": {4: -70}, "wlan1": {4: -70}}
    assert totals.position == {"x": 4}
    assert [gap["number"] for gap in totals.gaps] == list(range(2, 10))


@pytest.mark.parametrize("time_scale", [1.0, 4.0])
def test_status_gives_seconds_of_the_hosts_own_clock_at_any_time_scale(time_scale):
    world = RadioWorld(2, time_scale=time_scale)
    world.link(0, 1)
    world.run(5 * time_scale)
    world.unlink(0, 1)
    world.run(0.01)
    totals = Totals(1)
    totals.add(3601.0, "node_started", {})
    totals.add(3602.0, "mode_changed", {"cause": "breaks", "neighbor": None})
    totals.add(3602.0, "interface", {"name": "wlan0", "state": "up"})
    totals.add(3602.0, "wifi_state", {"name": "wlan0", "cell": None, "signals": [{"peer": 0, "signal": -66}]})
    before = node_status(world.brokers[1], totals, 0)
    world.run(0.1 * time_scale)
    after = node_status(world.brokers[1], totals, 0)
    assert (after["time"], after["uptime"], after["left_tree"]["seconds_ago"]) == pytest.approx(
        (3600 + world.time, world.time - 1, world.time - 2), abs=0.001
    )
    [earlier], [later] = before["neighbors"], after["neighbors"]
    assert later["last_heard"] - earlier["last_heard"] == pytest.approx(0.1 * time_scale, abs=0.002)
    assert later["signal"] == -66


def test_status_has_the_hosts_own_facts_the_log_and_a_waiting_queue():
    world = RadioWorld(2, strategy="subscription", time_scale=2.0, log_bytes=2_000_000)
    world.link(0, 1)
    for broker in world.brokers.values():
        broker.attach(APP, lambda event: None)
    for host, text in [(0, "n > 0"), (1, "n < 0"), (1, "n < -5")]:
        world.brokers[host].subscribe(APP, text)
    world.run(10)
    world.unlink(0, 1)
    for _ in range(3):
        world.brokers[1].publish(APP, {"n": 1}, bytes(100))
    world.run(0.1)
    totals = Totals(1, 7000)
    totals.problems = [Problem("firewall", "closed", "open it")]
    for kind in ("event_rejected", "event_evicted", "event_evicted"):
        totals.add(0.0, kind, {})
    status = node_status(world.brokers[1], totals, 0)
    assert [status[key] for key in ("node", "epoch", "role", "port", "depth")] == [1, 1, "broker", 7000, 1]
    assert status["problems"] == [{"name": "firewall", "found": "closed", "fix": "open it"}]
    assert status["drops"]["events"] == {"signature": 1, "full_store": 2}
    assert sorted(row["filter"] for row in status["subscriptions"]) == ["n < -5", "n < 0"]
    assert (300 < status["log"]["bytes"] < 1000, status["log"]["max_bytes"]) == (True, 2_000_000)
    [queue] = status["queues"]
    assert (queue["neighbor"], queue["messages"], queue["filters"]) == (0, 3, 1)


def test_long_filters_share_the_room_in_the_status_and_a_short_one_stays_whole():
    broker = RadioWorld(1).brokers[0]
    long = f'a = "{"x" * 1000}" and b = "{"y" * 1000}"'
    for number, text in enumerate(["n < 0", *[long] * 139]):
        broker.attach(f"app{number}", lambda event: None)
        broker.subscribe(f"app{number}", text)
    listed = {row["filter"] for row in node_status(broker, Totals(0), 0)["subscriptions"]}
    assert listed == {"n < 0", long[: MAX_LISTED_CHARACTERS // 140] + "..."}
