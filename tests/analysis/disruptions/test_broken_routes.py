"""Disruptions without a tree. Host 0 reaches host 2 over the relay 1, or over the hosts 3 and 4."""

import math

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.disruption_text import describe
from roamcast.emulation import runner
from tests.analysis.disruptions.oracle import rows
from tests.analysis.support.streams import event_at, stream

DETOUR = [(0, 3, 0.0), (3, 4, 0.0), (2, 4, 0.0)]
COLUMNS = "kind cause outcome host peer broke resumed protocol_seconds avoidable_pairs"


def mesh(delays, contacts, routes=()):
    """`routes` have the hosts over which an event was sent, by its time of publication."""
    log = stream(delays, contacts, hosts=6)
    log.scenario["node"] = {"tree": "none"}
    for t, route in dict(routes).items():
        for step, (sender, recipient) in enumerate(zip(route, route[1:], strict=False)):
            log.add(sender, t + step / 1000, "event_sent", event=event_at(t), recipient=recipient, published=float(t))
            if step:
                log.add(sender, t + step / 1000, "event_received", event=event_at(t), sender=route[step - 1])
    return log


def analysed(log, folder, columns=COLUMNS):
    result = analyse_run(log.write(folder / "run"))
    return rows(result, "disruptions", columns)[1:], result


@pytest.mark.extended
def test_a_route_that_breaks_while_another_path_exists_is_a_disruption(tmp_path):
    contacts = [(0, 1, 0.0), (1, 2, 0.0, 11.5), (3, 5, 0.0, 11.9), (4, 5, 0.0), *DETOUR]
    log = mesh(dict.fromkeys((12, 13, 14)), contacts, {12: (0, 1, 2), 13: (0, 1, 2)})
    found, result = analysed(log, tmp_path)
    assert found == [("route", "radio", "rerouted", 1, 2, 11.5, 15.01, 3.51, 3)]
    lost = result.tables.read("outcomes").to_pandas().query("not in_time")
    assert lost["part"].tolist() == ["detection", "detection", "routes"]
    assert set(lost["disruption"]) == {"disruption-1"}
    assert rows(result, "interruptions", "seconds disruption") == [(3.01, "disruption-1")]
    assert math.isnan(result.disruptions["detection_seconds"][1])
    assert describe(result.disruptions.iloc[1], result.run.hosts) == "a route lost its link between h1 and h2"


@pytest.mark.extended
@pytest.mark.parametrize(("routes", "broken"), [({}, (1, 2, 11.5)), ({11: (0, 3, 4, 2)}, (3, 4, 11.75))])
def test_the_last_route_or_else_a_shortest_path_shows_which_break_it_was(tmp_path, routes, broken):
    contacts = [(0, 1, 0.0), (1, 2, 0.0, 11.5), (0, 3, 0.0), (2, 4, 0.0), (3, 4, 0.0, 11.75), (3, 5, 0.0), (4, 5, 0.0)]
    if not routes:
        contacts[4] = (3, 4, 0.0)
        contacts[5] = (3, 5, 0.0, 11.75)
    assert analysed(mesh({12: None}, contacts, routes), tmp_path, "host peer broke")[0] == [broken]


@pytest.mark.extended
def test_the_time_in_which_traffic_flowed_after_a_break_is_not_the_protocols(tmp_path):
    contacts = [(0, 1, 0.0), (1, 2, 0.0, 11.5), (4, 5, 0.0), *DETOUR]
    log = mesh({15: None, 18: None}, contacts, {15: (0, 1, 2), 18: (0, 1, 2)})
    found, result = analysed(log, tmp_path, "broke resumed no_path_seconds protocol_seconds")
    assert found == [(11.5, 19.01, 0, 2.02)]
    assert result.numbers["disruption_worst"] == 2.02


@pytest.mark.extended
@pytest.mark.parametrize("last_loss", [13, 15])
def test_the_losses_after_a_partition_are_not_blamed_on_a_later_crash(tmp_path, last_loss):
    contacts = [(0, 1, 0.0), (1, 2, 0.0, 11.5), (1, 2, 12.5), (0, 3, 0.0), (3, 4, 0.0), (4, 5, 0.0)]
    log = mesh(dict.fromkeys([*range(12, last_loss + 1), *range(17, 21)]), contacts)
    log.add(-1, 16.5, "host_down", host=2, cause="crash")
    found, _ = analysed(log, tmp_path, "kind protocol_seconds lost_pairs")
    assert found == [("partition", pytest.approx(last_loss + 1.01 - 12.5), last_loss - 11), ("host", None, 4)]


@pytest.mark.extended
def test_a_protocol_may_give_up_a_route_that_works(tmp_path):
    log = mesh({12: None}, [(0, 1, 0.0), (1, 2, 0.0), (4, 5, 0.0), *DETOUR], {11: (0, 1, 2)})
    assert analysed(log, tmp_path)[0] == [("route", "closed", "rerouted", 0, 2, 12, 13.01, 1.01, 1)]


@pytest.mark.extended
def test_a_frame_that_the_radio_lost_is_no_disruption(tmp_path):
    contacts = [(0, 1, 0.0), (1, 2, 0.0), (0, 2, 0.0, 11.5), (4, 5, 0.0), *DETOUR]
    found, result = analysed(mesh({12: None}, contacts, {12: (0, 1, 2)}), tmp_path)
    assert (found, result.numbers["budget_lost_radio"]) == ([], 1)


@pytest.mark.extended
def test_a_dead_relay_has_a_bypass_and_its_downtime_is_not_the_protocols(tmp_path):
    log = mesh({12: None, 13: None}, [(0, 1, 0.0), (1, 2, 0.0), (4, 5, 0.0), *DETOUR], {12: (0, 1), 13: (0, 1)})
    log.add(-1, 12.0, "host_down", host=1, cause="crash")
    found, result = analysed(log, tmp_path, "kind bypassed resumed bypass_seconds down_seconds return_seconds")
    assert found == [("host", 14.01, 14.01, 2.01, 25.99, None)]
    assert (result.numbers["lost_node_down"], result.numbers["disruption_worst"]) == (2, 2.01)


@pytest.mark.extended
def test_a_crash_that_no_pair_met_shows_nothing_of_the_protocol(tmp_path):
    log = mesh({}, [(0, 1, 0.0), (1, 2, 0.0), (4, 5, 0.0), *DETOUR])
    log.add(-1, 12.0, "host_down", host=1, cause="crash")
    assert analysed(log, tmp_path, "protocol_seconds bypass_seconds")[0] == [(None, None)]


@pytest.mark.extended
def test_a_fallen_hosts_episode_lasts_until_it_is_served_again(tmp_path):
    log = mesh(dict.fromkeys((12, 13, 14, 15)), [(0, 1, 0.0), (1, 2, 0.0), (4, 5, 0.0), *DETOUR], {14: (0, 1, 2)})
    log.add(-1, 11.5, "host_down", host=2, cause="crash")
    log.up(2, t=13.5, epoch=2)
    log.subscribe(2, 13.5, "app", [], "all")
    found, result = analysed(log, tmp_path, "restarted resumed seconds down_seconds return_seconds lost_pairs")
    assert found == [(13.5, 16.01, 4.51, 2, 2.51, 4)]
    assert [result.numbers[f"budget_lost_{cause}"] for cause in ("subscriber_down", "return", "radio")] == [2, 2, 0]


@pytest.mark.expensive_after(3)
@pytest.mark.extended
@pytest.mark.parametrize("strategy", ["olsr", "aodv", "adaptive", "shortest_path"])
def test_an_interruption_is_the_silence_after_a_relays_crash(tmp_path, strategy):
    positions = [[0, 0], [90, 40], [180, 0], [45, -80], [135, -80]]
    # These would end the silence before an event counts as held up.
    slow = {"olsr": {"olsr_link_reports": False}, "adaptive": {"stall_detection": False}}
    scenario = {
        "run": {"duration": 42, "warm_up": 25, "deadline": 5},
        "mobility": {"model": "static", "positions": positions},
        "radio": {"range": 100},
        "node": {"strategy": strategy} | slow.get(strategy, {}),
        "workload": {"flows": [{"pairs": [[0, 2]], "at": 20, "every": 0.05}]},
        "faults": [{"at": 27, "host": 1, "action": "crash"}],
    }
    result = analyse_run(runner.run(topologies.build(scenario), tmp_path / "run"))
    silence = result.tables.read("outcomes").to_pandas()["delivered"].sort_values().diff().max()
    assert result.numbers["interruption_worst"] == pytest.approx(silence, abs=0.1)


@pytest.mark.extended
@pytest.mark.parametrize(("left_tree", "reason"), [(13.5, "radio"), (14.5, "separate_trees")])
def test_a_returned_host_that_is_still_on_its_own_tree_does_not_blame_the_radio(tmp_path, left_tree, reason):
    log = stream(dict.fromkeys((12, 13, 14)))
    log.scenario["node"] = {"strategy": "adaptive"}
    for host, t in ((0, 2.0), (1, 2.0), (2, 2.0), (2, left_tree)):
        log.add(host, t, "mode_changed", mode="broadcast", cause="breaks", neighbor=None)
    log.add(-1, 11.5, "host_down", host=2, cause="crash")
    log.up(2, t=13.25, epoch=2)
    log.subscribe(2, 13.25, "app", [], "all")
    log.add(0, 14.0, "event_sent", event=event_at(14), recipient=None, published=14.0)
    _, result = analysed(log, tmp_path)
    assert (14, reason, "return", "disruption-1") in rows(result, "outcomes", "published reason part disruption")
