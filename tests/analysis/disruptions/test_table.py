"""The rows of `disruptions` for hand-written records, and the metrics that follow from them."""

import math

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.disruption_text import describe
from roamcast.analysis.report.text import Summary
from tests.analysis.support import simulated
from tests.analysis.support.rundirs import Log


def network(hosts: int, *contacts: tuple, **run: object) -> Log:
    log = Log(hosts, 100.0, warm_up=10.0, **run)
    log.up(*range(hosts))
    for contact in contacts:
        log.contact(*contact)
    return log


def crash(log: Log, host: int, t: float) -> None:
    log.add(-1, t, "host_down", host=host, cause="crash")


def analysed(log: Log, folder, columns: str) -> tuple[list[tuple], dict]:
    """Return these columns of the rows after the start-up, and the metrics."""
    result = analyse_run(log.write(folder / "run"))
    rows = result.tables.read("disruptions").to_pylist()[1:]
    return [tuple(row[name] for name in columns.split()) for row in rows], result.numbers


@pytest.mark.extended
def test_a_repair_starts_at_the_radio_loss_and_not_at_its_detection(tmp_path):
    log = network(3, (0, 1, 0.0, 20.0), (0, 2, 0.0), (1, 2, 0.0))
    old = log.link(0, 1, 1.0, 23.0)
    log.link(0, 2, 1.0)
    new = log.link(1, 2, 23.5)
    rows, numbers = analysed(log, tmp_path, "kind cause outcome host peer links new_links broke noticed joined")
    assert rows == [("link", "radio", "repair", 1, 0, [old], [new], 20.0, 23.0, 23.5)]
    assert (numbers["outage_median"], numbers["outage_noticed"], numbers["disruptions"]) == (3.5, 3.0, 1)


@pytest.mark.extended
def test_a_closed_link_and_a_short_loss_of_all_paths_leave_whole_rows(tmp_path):
    """The two splits of a run in Mininet-WiFi, each with an election and a merge."""
    log = network(3, (0, 1, 0.0, 12.0), (0, 2, 0.0), (1, 2, 0.0, 45.5), (0, 1, 40.0, 50.0), (0, 1, 50.5))
    links = log.link(0, 1, 1.0, 11.92, reason="left"), log.link(1, 2, 17.72, 46.0)
    log.link(0, 2, 1.0)
    log.link(0, 1, 56.93, nonce=2)
    for link, t in zip(links, (13.0, 47.0), strict=True):
        log.add(1, t, "repair_ended", reconfiguration_id=link, cause="repair", outcome="elected", attempts=3, seconds=1)
    rows, numbers = analysed(log, tmp_path, "cause outcome broke joined no_path_seconds protocol_seconds")
    assert rows == [("closed", "merge", 11.92, 17.72, 0, 5.8), ("radio", "merge", 45.5, 56.93, 0.5, 10.93)]
    assert (numbers["disruption_worst"], numbers["outage_worst"], numbers["outage_disconnected"]) == (10.93, 10.93, 1)


@pytest.mark.extended
def test_contact_may_return_before_anyone_notices_or_never(tmp_path):
    log = network(2, (0, 1, 0.0, 20.0), (0, 1, 21.5, 95.0))
    log.link(0, 1, 1.0, 96.0)
    rows, numbers = analysed(log, tmp_path, "outcome noticed joined seconds no_path_seconds in_window")
    assert rows == [("contact", None, 21.5, 1.5, 1.5, True), ("open", 96.0, None, 5.0, 5.0, False)]
    assert (numbers["outage_count"], numbers["outage_returned"]) == (0, 1)
    assert math.isnan(numbers["outage_median"])


@pytest.mark.extended
def test_a_fallen_host_has_one_row_from_its_crash_over_the_bypass_to_its_return(tmp_path):
    log = network(4, *((i, j, 0.0) for i in range(4) for j in range(i + 1, 4)))
    for leaf in (1, 2, 3):
        log.link(0, leaf, 1.0, 20.5)
    crash(log, 0, 20.0)
    log.link(1, 3, 21.0)
    log.link(2, 3, 22.5)
    log.up(0, t=30.0, epoch=2)
    log.link(0, 1, 31.0, nonce=2)
    columns = "kind cause outcome cut_off noticed bypassed joined no_path_seconds protocol_seconds outage_seconds"
    rows, numbers = analysed(log, tmp_path, columns)
    assert rows == [("host", "crash", "restart", [0, 1, 2], 20.5, 22.5, 31.0, 7.5, 3.5, 2.5)]
    assert (numbers["outage_departures"], numbers["outage_median"]) == (1, 2.5)


@pytest.mark.extended
@pytest.mark.parametrize(("child", "cut_off"), [(1, [0, 1]), (2, [2, 3])])
def test_of_two_equal_halves_that_without_the_root_is_cut_off(tmp_path, child, cut_off):
    log = network(4, (0, 1, 0.0), (1, 2, 0.0, 20.0), (2, 3, 0.0))
    for i in range(3):
        log.link(i, i + 1, 1.0)
    log.add(3 - child, 1.0, "tree_state", leader=0, depth=1, parent=child, repairing=False)
    log.add(child, 2.0, "tree_state", leader=0, depth=2, parent=3 - child, repairing=False)
    assert analysed(log, tmp_path, "host cut_off")[0] == [(child, cut_off)]


@pytest.mark.extended
def test_all_hosts_may_be_down_at_once(tmp_path):
    log = network(2, (0, 1, 0.0))
    log.link(0, 1, 1.0)
    crash(log, 0, 20.0)
    crash(log, 1, 25.0)
    log.up(0, 1, t=30.0, epoch=2)
    log.link(0, 1, 31.0, nonce=2)
    assert analysed(log, tmp_path, "host broke joined protocol_seconds")[0] == [(0, 20, 31, 1), (1, 25, 31, 1)]


@pytest.mark.extended
def test_an_outage_is_cut_short_when_its_hosts_leave_the_tree(tmp_path):
    log = network(3, (0, 1, 0.0, 20.0), (0, 2, 0.0, 40.0), (1, 2, 0.0), (0, 1, 50.0))
    log.link(0, 1, 1.0, 20.5)
    log.link(0, 2, 1.0, 21.0, reason="suspended")
    for host in range(3):
        log.add(host, 21.0, "mode_changed", mode="broadcast", cause="breaks", neighbor=None)
    rows, numbers = analysed(log, tmp_path, "kind outcome host broke joined")
    assert rows == [("link", "left_tree", 1, 20.0, 21.0), ("partition", "contact", 0, 40.0, 50.0)]
    assert (numbers["outage_count"], numbers["outage_cut_short"]) == (1, 1)


@pytest.mark.extended
def test_without_radio_links_an_episode_begins_when_a_node_notices(tmp_path):
    log = Log(3, 100.0, warm_up=10.0)
    for host in range(3):
        log.add(host, 0.0, "node_started", epoch=1, version="test")
    log.link(0, 1, 1.0, 23.0)
    log.link(0, 2, 1.0)
    log.link(1, 2, 23.5)
    rows, _ = analysed(log, tmp_path, "cause broke noticed joined no_path_seconds protocol_seconds")
    assert rows == [("closed", 23.0, 23.0, 23.5, None, None)]


@pytest.mark.extended
def test_a_client_is_without_a_broker_from_when_it_leaves_its_access_point(tmp_path):
    log = network(3, (0, 1, 0.0), (0, 2, 0.0), (1, 2, 0.0))
    log.scenario["workload"] = {"roam": [2]}
    log.link(0, 1, 1.0)
    for t, name in ((0.0, "ap1"), (20.0, None), (20.5, "ap2")):
        log.add(-1, t, "host_association", host=2, access_point=name)
    log.add(2, 2.0, "device_attached", broker=0, attach_sequence=1, previous_brokers=[], detached_seconds=None)
    log.add(2, 20.25, "device_detached", broker=0, attach_sequence=1, reason="silent", announced=False)
    log.add(2, 21.0, "device_attached", broker=1, attach_sequence=2, previous_brokers=[0], detached_seconds=0.75)
    for t, broker in ((2.25, 0), (21.25, 1)):
        log.add(2, t, "device_admitted", broker=broker, attach_sequence=broker + 1, seconds=0.25, timed_out=False)
    rows, numbers = analysed(log, tmp_path, "kind outcome peer new_peer broke noticed joined no_path_seconds")
    assert rows == [("client", "handoff", 0, 1, 20.0, 20.25, 21.25, 0.5)]
    assert numbers["roam_away"] == 1.0


@pytest.mark.extended
@pytest.mark.parametrize(("strategy", "least_wait"), [("subscription", 0.0), ("shortest_path", 0.1)])
def test_a_clients_disruption_lasts_until_its_new_broker_serves_it(tmp_path, strategy, least_wait):
    result = analyse_run(simulated.handoff(tmp_path, {"strategy": strategy}))
    [handoff] = result.tables.read("handoffs").to_pylist()
    [row] = result.disruptions.query("kind == 'client'").to_dict("records")
    assert row["joined"] == handoff["served"] > handoff["attached"] + least_wait
    assert row["protocol_seconds"] == row["seconds"] == pytest.approx(handoff["seconds"])
    assert result.numbers["roam_away"] == pytest.approx(handoff["attached"] - row["broke"])


@pytest.mark.extended
def test_a_broker_that_never_serves_the_client_does_not_end_its_disruption(tmp_path):
    log = network(4, *((i, j, 0.0) for i in range(4) for j in range(i + 1, 4)))
    log.scenario["workload"] = {"roam": [3]}
    log.link(0, 1, 1.0)
    log.link(0, 2, 1.0)
    for broker, attached, served, left in ((0, 2.0, 2.5, 20.0), (1, 21.0, None, 22.0), (2, 24.0, 24.5, None)):
        ids = {"broker": broker, "attach_sequence": broker + 1}
        log.add(3, attached, "device_attached", previous_brokers=[], detached_seconds=1.0, **ids)
        if served:
            log.add(3, served, "device_admitted", seconds=0.5, timed_out=False, **ids)
        if left:
            log.add(3, left, "device_detached", reason="silent", announced=False, **ids)
    rows, numbers = analysed(log, tmp_path, "peer new_peer broke joined protocol_seconds")
    assert rows == [(0, 2, 20.0, 24.5, 4.5)]
    assert numbers["roam_away"] == 1.0


@pytest.mark.extended
def test_service_resumes_with_the_first_delivery_between_the_parts(tmp_path):
    log = network(3, (0, 1, 0.0, 20.0), (0, 2, 0.0), (1, 2, 0.0))
    log.link(0, 1, 1.0, 21.0)
    log.link(0, 2, 1.0)
    log.link(1, 2, 22.0)
    for host in (1, 2):
        log.subscribe(host, 1.0, "app", [], "all")
    for number, (published, arrivals) in enumerate([(18.5, {2: 18.6}), (19.5, {2: 19.6}), (21, {2: 22.1, 1: 22.2})], 1):
        log.publish(0, published, f"0.1.{number}", {})
        for host, t in arrivals.items():
            log.deliver(host, t, f"0.1.{number}", 1, published)
    result = analyse_run(log.write(tmp_path / "run"))
    row = result.disruptions.iloc[1]
    assert (row["resumed"], row["lost_pairs"], row["delayed_pairs"]) == (22.2, 1, 1)
    at_1 = result.tables.read("outcomes").to_pandas().query("node == 1").sort_values("published")
    assert at_1["disruption"].notna().tolist() == [False, True, True]  # The first was lost too long before the break.
    assert describe(row, result.run.hosts) == "the tree link between h1 and h0 broke"


@pytest.mark.extended
def test_the_losses_at_hosts_that_were_down_are_on_the_books(tmp_path):
    result = analyse_run(simulated.crashes(tmp_path))
    numbers = result.numbers
    rows = result.disruptions.query("kind == 'host'")
    assert rows[["host", "outcome"]].to_numpy().tolist() == [[2, "restart"], [3, "restart"], [2, "open"]]
    assert rows["lost_pairs"].sum() == pytest.approx(numbers["expected_all"] * (1 - numbers["ratio_all"]))
    assert rows["lost_expected_pairs"].sum() == 0
    assert (rows["reconciliation_bytes"][:2] > 0).all()  # A host that returns needs the routes.
    costliest = rows.loc[rows["lost_pairs"].idxmax()]
    assert f"Costliest    {costliest['id']}: host 2 crashed at 8.0 s" in Summary.of_run(result).table()


@pytest.mark.extended
def test_a_loss_is_not_charged_to_a_longer_break_that_began_seconds_later(tmp_path):
    log = network(2, (0, 1, 0.0, 20.0), (0, 1, 22.0, 25.0), (0, 1, 40.0))
    log.link(0, 1, 1.0)
    log.subscribe(1, 2.0, "app", [], "s")
    log.publish(0, 21.0, "0.1.1", {"kind": "a"})
    assert analysed(log, tmp_path, "broke lost_pairs")[0] == [(20, 1), (25, 0)]
