"""Observed contacts, from the node's recorder to the links of a walk."""

import pytest

from roamcast import topologies
from roamcast.extensions.deployment.collect import collect
from roamcast.extensions.deployment.contacts import observe
from roamcast.extensions.deployment.history import History
from roamcast.node.config import NodeConfig
from roamcast.node.schema.record_values import MAX_UNSYNCED_TIME
from tests.support.inputs import walks
from tests.support.inputs.field_logs import record


def history(node: int, *records: tuple[float, str, dict]) -> History:
    result = History(node, 0.0, 100.0)
    for t, kind, fields in records:
        result.add(record(t, node, kind, **fields))
    return result


def heard(node: int, other: int, first: float, last: float) -> History:
    down = {"peer": other, "seconds": 2.25}
    return history(node, (first, "contact_up", {"peer": other}), (last + 2.25, "contact_down", down))


def test_contacts_too_brief_for_the_neighbor_table_are_found_within_a_beacon_interval(tmp_path):
    spans = [(2.0, 8.0), (14.0, 14.7), (20.0, 25.0)]
    (tmp_path / "a.contacts").write_text("".join(f"0 1 {up} {down}\n" for up, down in spans))
    scenario = walks.scenario(tmp_path, text='[run]\nduration = 25\n[mobility]\ntrace = "a.contacts"')
    path = collect([walks.write_logs(scenario, tmp_path / "logs")], tmp_path / "walk").path
    links = topologies.load(path / "scenario.toml").movement().links
    assert list(zip(links.up, links.down)) == [pytest.approx(span, abs=0.5) for span in spans]


def changes(contacts, *link):
    """Return the time and the new delivery ratio of each row of a link."""
    rows = contacts.table.rows.tolist()
    return [(pytest.approx(t, abs=0.2), ratio) for t, *ends, ratio, _ in rows if tuple(ends) == link]


def test_each_direction_has_its_own_contacts():
    contacts = observe([heard(0, 1, 10, 60), heard(1, 0, 10.4, 30)], NodeConfig(), 100.0)
    assert changes(contacts, 1, 0) == [(10, 1), (60, 0)]
    assert changes(contacts, 0, 1) == [(10, 1), (30, 0)]


def test_counted_beacons_give_the_delivery_ratio_of_the_time_before_and_the_records_of_the_bound():
    counts = [(t, "beacons_heard", {"peer": 1, "received": n, "sent": 20}) for t, n in [(20, 18), (30, 18), (40, 8)]]
    contacts = observe([history(0, (10, "contact_up", {"peer": 1}), *counts), history(1)], NodeConfig(), 100.0)
    assert changes(contacts, 1, 0) == [(10, 0.9), (30, 0.4)]
    assert [(round(row["t"]), row["kind"]) for row in contacts.world_records()] == [
        (10, "radio_up"),
        (30, "radio_weak"),
    ]


def test_logs_of_emulated_nodes_give_contacts_from_their_neighbor_tables():
    older = history(0, (11, "neighbor_up", {"neighbor": 1}), (31.5, "neighbor_down", {"neighbor": 1}))
    contacts = observe([older], NodeConfig(), 100.0)
    assert changes(contacts, 0, 1) == changes(contacts, 1, 0) == [(10, 1), (30, 0)]


def test_the_links_are_unknown_if_a_roaming_client_recorded_no_contacts():
    assert observe([heard(0, 1, 10, 60), history(2, (5, "device_attached", {}))], NodeConfig(), 100.0, [2]) is None
    assert observe([heard(0, 1, 10, 60), history(1, (5, "session_opened", {"device": 2}))], NodeConfig(), 100.0) is None


def test_a_roaming_clients_links_are_as_it_heard_its_brokers_and_end_with_their_last_datagrams():
    def counted(node, peer, received):
        counts = {"peer": peer, "received": received, "sent": 10}
        down = {"peer": peer, "seconds": 0.5}
        return history(
            node, (20, "contact_up", {"peer": peer}), (30, "beacons_heard", counts), (40.5, "contact_down", down)
        )

    histories = [counted(5, 0, received=8), counted(0, 5, received=0), heard(0, 5, 50, 70), heard(6, 5, 10, 90)]
    contacts = observe(histories, SLOW_BEACONS, 100.0, clients={5, 6})
    assert rows_of(contacts) == [(0, 5, 19, 0.8), (0, 5, 40, 0), (5, 0, 19, 0.8), (5, 0, 40, 0)]


@pytest.mark.parametrize(
    "heard_by_peer, restart, link",
    [
        ((10, 53), None, [(50, 1), (53, 0)]),
        ((52, 55), None, [(52, 1), (55, 0)]),
        ((10, 90), None, [(50, 1), (50 + MAX_UNSYNCED_TIME, 0)]),
        ((10, 90), 54, [(50, 1), (54, 0)]),
        ((10, 40), None, []),
        ((80, 90), None, []),
    ],
)
def test_a_node_whose_last_records_a_power_cut_took_is_assumed_to_hear_those_who_heard_it(heard_by_peer, restart, link):
    incarnations = [History(0, 0.0, 50.0)]
    if restart:
        incarnations.append(History(0, restart, 100.0))
    contacts = observe([*incarnations, heard(1, 0, *heard_by_peer)], NodeConfig(), 100.0)
    assert changes(contacts, 1, 0) == link


def test_a_node_that_stopped_in_order_has_lost_no_records():
    stopped = History(0, 0.0, 50.0)
    stopped.add(record(50, 0, "node_stopped"))
    assert changes(observe([stopped, heard(1, 0, 10, 53)], NodeConfig(), 100.0), 1, 0) == []


SLOW_BEACONS = NodeConfig(hello_interval=1.5, time_scale=2.0)  # 3 s apart


def rows_of(contacts):
    return sorted((sender, receiver, t, ratio) for t, sender, receiver, ratio, _ in contacts.table.rows.tolist())


@pytest.mark.parametrize(("first", "last", "up", "down"), [(13, 57, 9, 61), (14, 56, 13, 57)])
def test_a_link_outlasts_its_beacons_by_a_third_of_their_interval_and_close_edges_are_one(first, last, up, down):
    contacts = observe([heard(0, 1, 10, 60), heard(1, 0, first, last)], SLOW_BEACONS, 100.0)
    assert rows_of(contacts) == [(0, 1, up, 1), (0, 1, down, 0), (1, 0, 9, 1), (1, 0, 61, 0)]


def test_a_node_without_a_log_is_up_and_hears_as_well_as_it_was_heard_in_each_contact():
    records = [(5, "contact_up", {"peer": peer}) for peer in (0, 10_000)]  # no host of a replay has these ids
    for start, received in ((0.5, 3), (50, 0)):
        records += [
            (start, "contact_up", {"peer": 7}),
            (start + 12, "beacons_heard", {"peer": 7, "received": received, "sent": 4}),
            (start + 12, "contact_down", {"peer": 7, "seconds": 2}),
        ]
    contacts = observe([history(0, *records)], SLOW_BEACONS, 100.0)
    steps = [(0, 0.75), (11.5, 0), (49, 0.2), (61, 0)]
    assert rows_of(contacts) == [(*link, *step) for link in ((0, 7), (7, 0)) for step in steps]
    assert contacts.world_records()[0] == {"t": 0, "node": -1, "kind": "host_up", "host": 7, "epoch": 1}


def test_a_record_of_a_link_names_its_sender_first():
    contacts = observe([heard(0, 1, 10, 60), history(1)], SLOW_BEACONS, 100.0)
    link = {"node": -1, "from": 1, "to": 0}
    assert contacts.world_records() == [{"t": 9, "kind": "radio_up", **link}, {"t": 61, "kind": "radio_down", **link}]
