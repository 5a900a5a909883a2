"""The link updates that wmediumd gets, and their lateness. None of this needs Mininet-WiFi."""

from types import SimpleNamespace

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.realtime import clock, fidelity
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.mininet import carrier, monitors, snr
from roamcast.emulation.worlds.mininet.custom import ObservedNetwork
from tests.support.plans import chain_plan


@pytest.fixture
def plan(tmp_path):
    plan = chain_plan(tmp_path)
    with plan.poll:
        yield plan


@pytest.fixture
def updates(plan, monkeypatch):
    """A `client`, the `driver` at its other end, and a function that goes to a time of the run."""
    machine = SimpleNamespace(monotonic=lambda: 7000.0)
    monkeypatch.setattr(clock, "time", machine)
    scheduler = clock.RealTimeScheduler()
    scheduler.began = 7000.0
    plan.network, driver = Channel.pair()

    def advance(t):
        machine.monotonic = lambda: 7000.0 + t
        scheduler.advance()
        return list(iter(lambda: driver.receive(0), {}))

    client = carrier.DriverClient(plan, scheduler, lambda t: {"t": round(t, 6)})
    yield SimpleNamespace(client=client, driver=driver, advance=advance)
    plan.network.close()
    driver.close()


def test_updates_that_wait_for_the_driver_become_one_with_the_actual_time(plan, updates):
    updates.client.step()
    assert updates.advance(0.01) == [{"t": 0.01}]
    for t in (0.35, 0.65):
        assert updates.advance(t) == []
        updates.driver.send({})
        updates.client.receive()
        assert updates.advance(t + 0.01) == [{"t": round(t + 0.01, 6)}]
    lateness = fidelity.lateness([plan.positions])
    assert (lateness["samples"], lateness["worst"], lateness["worst_from"]) == (4, pytest.approx(0.55, abs=1e-5), 0.1)


def test_the_changes_of_one_instant_are_one_update_and_an_unanswered_one_is_late(plan, updates):
    updates.advance(2.0)
    for _ in range(3):
        updates.client.request_update()
    assert updates.advance(2.0) == [{"t": 2.0}]
    updates.advance(4.0)
    updates.client.request_update()
    updates.advance(5.0)
    updates.client.end()
    lateness = fidelity.lateness([plan.positions])
    assert (lateness["samples"], lateness["worst"], lateness["worst_from"]) == (2, 3.0, 2.0)


def test_a_driver_that_fails_or_dies_ends_the_run(updates):
    updates.driver.send({"failed": "wmediumd has ended"})
    updates.driver.close()
    for reason in ("wmediumd has ended", "was killed"):
        with pytest.raises(carrier.NetworkEnded, match=reason):
            updates.client.receive()


def planned_links(plan):
    scheduler = Clock()
    switched = []
    links = carrier.PlannedLinks(scheduler, plan, lambda kind, **_: None, lambda *change: switched.append(change))
    scheduler.run(1.0)
    return scheduler, links, switched


def test_an_update_has_each_changed_pair_once(plan):
    _, links, switched = planned_links(plan)
    for _ in range(2):
        assert links.update(1.0) == {"snrs": []}
        links.host_down(2)
        assert links.update(1.0) == {"snrs": [[1, 2, snr.NO_LINK]]}
        assert links.update(1.0) == {"snrs": []}
        links.host_up(2)
        assert links.update(1.0) == {"snrs": [[1, 2, snr.NOMINAL - snr.NOISE]]}
    assert switched == [(2, False), (2, True)] * 2


def test_changes_that_do_not_fit_into_an_update_follow_in_the_next(plan, monkeypatch):
    monkeypatch.setattr(snr, "MAX_CHANGES", 1)
    _, links, _ = planned_links(plan)
    links.host_down(1)
    assert [links.update(1.0)["snrs"] for _ in range(3)] == [[[0, 1, snr.NO_LINK]], [[1, 2, snr.NO_LINK]], []]


def test_the_radio_of_a_stopping_host_stays_on_for_its_last_frames(plan):
    scheduler, links, switched = planned_links(plan)
    links.host_leaves(2)
    scheduler.run(1.05)
    links.host_up(2)
    links.host_leaves(2)
    scheduler.run(1.14)
    assert (links.neighborhood.of[1], switched) == ((0, 2), [])
    scheduler.run(1.16)
    assert (links.neighborhood.of[1], switched) == ((0,), [(2, False)])


def test_the_signal_follows_a_known_model_only_with_a_single_exponent(tmp_path):
    def model(name):
        plan = chain_plan(tmp_path, {"radio.model": name})
        plan.poll.close()
        return monitors.path_loss(plan.scenario)

    assert (model("unit_disk"), model("two_ray_ground")) == (None, None)
    assert model("log_distance").distance == 1


@pytest.mark.parametrize(("seen_at", "verb"), [(2, "heard"), (0, "did not hear")])
def test_the_frames_of_a_users_network_check_its_links(plan, seen_at, verb):
    plan.scenario = SimpleNamespace(mininet=SimpleNamespace(attached=False), names="abc")
    network = ObservedNetwork(plan, lambda: 100.0, lambda kind, **_: None)
    network.neighborhood.follow({"cells": ["a"] * 3, "errors": [[0, 1, 0.0]]})
    for _ in range(20):
        network.on_frame(0, addresses.mac(1) + addresses.mac(0))
        network.on_frame(2, b"\xff" * 6 + b"\x02other")
    assert network.manifest_entries()["links"] == {"known": True, "reason": None}
    for _ in range(20):
        network.on_frame(seen_at, b"\xff" * 6 + addresses.mac(0))
    assert f" {verb} host a" in network.manifest_entries()["links"]["reason"]
