"""The rows of a client that moves several times, returns to a broker, and restarts."""

import math

from roamcast.analysis.network import roaming
from roamcast.mobility import Movement, Trajectory
from tests.analysis.support.memory_tables import frame

NAN = math.nan
# Client 3 goes from broker 0 to 1, returns to 1, is down from 40 to 50 s, and then attaches to 0.
UPTIME = frame("node up down", (0, 0, 45), (0, 46, 99), (1, 0, 99), (3, 0, 40), (3, 50, 99))
TABLES = {
    "device_attached": frame(
        "t node broker attach_sequence detached_seconds",
        (1.0, 3, 0, 1, NAN),
        (12.0, 3, 1, 2, 0.5),
        (22.0, 3, 1, 3, 0.5),
        (51.0, 3, 0, 1, NAN),
    ),
    "device_detached": frame("t node", (10.0, 3), (22.0, 3)),
    "device_admitted": frame(
        "t node attach_sequence seconds timed_out", (12.5, 3, 2, 0.5, False), (53.0, 3, 1, 2.0, True)
    ),
    "handoff": frame(
        "t node device events duplicates",
        (13.0, 1, 3, 1, 0),
        (14.0, 1, 3, 2, 1),
        (41.0, 1, 3, 4, 0),
        (52.0, 0, 3, 8, 0),
    ),
    "session_opened": frame("t node device", (1.0, 0, 3), (5.0, 0, 4), (12.0, 1, 3), (51.0, 0, 3)),
    "session_closed": frame("t node device", (13.0, 0, 3)),
    "host_association": frame("host"),
}


def rows(table, *columns):
    return table[list(columns)].astype(object).where(table.notna(), None).to_numpy().tolist()


def test_an_attachment_ends_with_its_detachment_its_hosts_stop_or_the_run():
    assert rows(roaming.attachments(TABLES, UPTIME, 90.0), "link", "up", "down") == [
        ["@3-0.1", 1, 10],
        ["@3-1.2", 12, 22],
        ["@3-1.3", 22, 40],
        ["@3-0.1", 51, 90],
    ]


def test_a_session_outlasts_its_client_but_not_its_broker():
    assert rows(roaming.sessions(TABLES, UPTIME, 90.0), "broker", "device", "up", "down") == [
        [0, 3, 1, 13],
        [0, 3, 51, 90],
        [0, 4, 5, 45],
        [1, 3, 12, 90],
    ]


def test_each_move_has_the_values_of_its_own_attachment():
    walk = Trajectory([0, 20, 60], [(0, 0), (20, 0), (180, 0)])
    disruptions = frame(
        "kind host broke seconds no_path_seconds",
        ("client", 3, 9.0, 3.5, 0.0),
        ("client", 3, 15.0, 1.0, 1.0),  # The contact came back.
        ("client", 3, 21.0, 19.0, NAN),
    )
    arrivals = {1: (12.75, 2), 2: (math.inf, 0), 3: (55.0, 0)}
    attachments = roaming.attachments(TABLES, UPTIME, 90.0)
    moves = roaming.moves(Movement(list("abcd"), [walk] * 4, 90), TABLES, attachments, arrivals, disruptions)
    assert rows(moves, *moves.columns[2:-1]) == [
        # at, moved, detached_seconds, speed, admission_delay, timed_out, first, fetched, duplicates
        [1, False, None, 1, None, False, None, 0, 0],
        [12, True, 3, 1, 0.5, False, 0.75, 3, 3],
        [22, False, None, 4, None, False, None, 4, 0],
        [51, False, None, 4, 2, True, 4, 8, 0],
    ]


def test_a_ping_pong_undoes_the_same_clients_previous_move_within_five_seconds():
    steps = [  # time, client, broker, whether it is a ping-pong
        *[(1, 3, 0, False), (10, 3, 1, False), (15, 3, 0, True), (16, 3, 0, False), (17, 3, 1, True)],
        *[(18, 3, 2, False), (23.1, 3, 1, False), (24, 4, 1, False), (25, 4, 2, False), (26, 4, 1, True)],
    ]
    attached = [(float(t), client, broker, number, 0.1) for number, (t, client, broker, _) in enumerate(steps)]
    tables = TABLES | {"device_attached": frame("t node broker attach_sequence detached_seconds", *attached)}
    moves = roaming.moves(None, tables, roaming.attachments(tables, UPTIME, 90.0), {}, None)
    assert moves["ping_pong"].tolist() == [expected for *_, expected in steps]


def test_a_speed_on_an_edge_is_in_the_faster_bin_and_only_changes_of_broker_count():
    given = [(True, 0.0, 1), (True, 1.5, 1), (True, 2.0, 2), (True, 2.5, 9), (False, 2.0, 99), (True, NAN, 1)]
    moves = frame("moved speed first", *given)
    moves = moves.assign(detached_seconds=0, admission_delay=0, fetched=moves["first"], duplicates=0, timed_out=True)
    assert [(row["speed"], row["moves"], row["first"], row["fetched"]) for row in roaming.by_speed(moves)] == [
        ("0 to 0.5", 1, 1, 1),
        ("1.5 to 3", 3, 2, 4),
        ("not known", 1, 1, 1),
    ]
