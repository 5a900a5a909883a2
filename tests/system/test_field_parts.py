"""Parts of a walk that nobody copied: the card of a device, pieces of its records, their begin or their end. All of it
is said."""

from __future__ import annotations

from pathlib import Path

import pytest

from roamcast.emulation.field.collect import collect
from roamcast.node.config import NodeConfig
from tests.system.test_collect import a_life, record, reports, write


def notes(folder: Path, **files: list[dict | bytes]) -> list[str]:
    folder.mkdir(exist_ok=True)
    return collect([write(folder / "in", **files)], folder / "run", NodeConfig()).notes


def with_neighbor(life: list[dict], other: int, epoch: int = 100) -> list[dict]:
    """With the records of a two-way neighbor that has published nothing."""
    node = life[0]["node"]
    met = [
        record(1.5, node, "neighbor_up", neighbor=other, epoch=epoch),
        record(9.5, node, "datagram_heard", other=other, epoch=epoch, counter=7),
    ]
    return sorted([*life, *met], key=lambda r: r["t"])


def test_a_device_that_others_heard_and_whose_card_is_not_here_is_named(tmp_path):
    said = (
        "heard by nodes 0, 1, but its records were not given: its publications and deliveries are missing; "
        "give its file, too"
    )
    both = {"n0": with_neighbor(reports(a_life(0, 1)), 2), "n1": with_neighbor(reports(a_life(1, 0)), 2)}
    assert notes(tmp_path / "a", **both) == [f"node 2: {said}"]
    old = notes(tmp_path / "b", **both, n2=a_life(2, None, epoch=90, wall=1_600_000_000.0))
    assert f"node 2, life 100: {said}" in old  # its file is there, of another day
    assert not notes(tmp_path / "c", **both, n2=with_neighbor(reports(a_life(2, None)), 0))


def test_a_device_that_was_heard_on_another_walk_alone_is_not_missed(tmp_path):
    def days(node: int, other: int) -> list[dict]:
        return with_neighbor(a_life(node, other), 2) + a_life(node, other, epoch=200, wall=1_700_086_400.0, until=300)

    cards = write(tmp_path / "in", n0=days(0, 1), n1=days(1, 0))
    assert not any("heard by" in note for note in collect([cards], tmp_path / "2", NodeConfig(), 2).notes)
    assert any(
        "node 2: heard by nodes 0, 1" in note for note in collect([cards], tmp_path / "1", NodeConfig(), 1).notes
    )


def continued(life: list[dict], at: float, piece: int) -> list[dict]:
    """The last piece of records that were rotated at `at`: it begins with what still stands."""
    return [
        record(at, life[0]["node"], "continued", piece=piece, carried=3),
        *life[:3],
        *(r for r in life if r["t"] >= at),
    ]


@pytest.mark.parametrize(("piece", "there"), [(2, []), (5, []), (3, [1]), (9_000_000_000_000_000, [1])])
def test_pieces_that_were_not_copied_are_missed_also_right_before_the_file_itself(tmp_path, piece, there):
    life = reports(a_life(0, 1))
    cards = write(tmp_path / "in", n0=continued(life, 30.0, piece), n1=reports(a_life(1, 0)))
    for number in there:
        write(tmp_path / "piece", n0=[r for r in life if r["t"] < 15.0])
        (tmp_path / "piece" / "0.jsonl").rename(cards / f"0.jsonl.{number}")
    found = collect([cards], tmp_path / "run", NodeConfig()).notes
    assert (
        f"node 0: 0.jsonl.{piece - 1} missing among the pieces of its records; its activity in that time is unknown"
        ", and counts as lost or as never sent" in found
    )
    assert any(note.startswith(f"node 0: no records from {'14.5' if there else '0.1'} to 30.0 s") for note in found)


@pytest.mark.parametrize(
    ("kept", "told"),
    [
        (lambda t: t < 0.2 or t >= 30.0, "0.1 to 30.0"),
        (lambda t: t < 30.0 or t > 74.9, "29.5 to 75.0"),
        (lambda t: not 20.0 < t < 40.0, "20.0 to 40.0"),
    ],
)
def test_records_that_are_missing_behind_the_start_or_before_the_end_of_a_life_are_missed(tmp_path, kept, told):
    life = [r for r in reports(a_life(0, 1)) if kept(r["t"])]
    assert notes(tmp_path, n0=life, n1=reports(a_life(1, 0))) == [
        f"node 0: no records from {told} s: it stalled, or records are missing, "
        "and its activity in that time is unknown, and counts as lost or as never sent"
    ]


@pytest.mark.parametrize(
    ("jump", "until", "told"),
    [(100.0, 30, True), (1.0, 30, True), (-100.0, 30, False), (0.06, 30, False), (100.0, 60, True)],
)
def test_a_wall_clock_that_jumps_ahead_without_datagrams_around_it_may_mean_sleep(tmp_path, jump, until, told):
    life = [r for r in reports(a_life(0, 1)) if r["kind"] != "delivered" or r["t"] <= until]
    looks = [record(t, 0, "clock", wall=1_700_000_000.0 + t + (jump if t > 40 else 0.0)) for t in (20.0, 40.0, 50.0)]
    other = [r for r in reports(a_life(1, 0)) if r["kind"] != "delivered" or r["t"] <= until]
    found = notes(tmp_path, n0=sorted([*life, *looks], key=lambda r: r["t"]), n1=other)
    assert (
        found
        == [
            f"node 0: its wall clock jumped ahead by {jump} s at 50.0 s, and no datagram tells why: the clock was "
            "set, or the host slept; if it slept, its records on one side of that time are off by as much"
        ]
        * told
    )


@pytest.mark.parametrize(
    ("given", "told"),
    [
        (NodeConfig(), None),
        (NodeConfig(traffic_interval=1.3), None),
        (
            NodeConfig(traffic_interval=10.0),
            "nodes 0, 1: node.traffic_interval = 10, but traffic was recorded every 1 s",
        ),
        (NodeConfig(tree="none", strategy="flood"), 'node 0: node.tree = "none", but tree links were recorded'),
    ],
)
def test_settings_of_other_nodes_than_those_of_the_records_are_told(tmp_path, given, told):
    linked = sorted(
        [*reports(a_life(0, 1)), record(2.0, 0, "link_gained", link="0-1.0000000a", neighbor=1)], key=lambda r: r["t"]
    )
    found = collect([write(tmp_path / "in", n0=linked, n1=reports(a_life(1, 0)))], tmp_path / "run", given).notes
    start = "the settings that were given are not those of "
    said = [note.removeprefix(start) for note in found if note.startswith(start)]
    assert [note.startswith(told or "-") for note in said] == [True] * (told is not None)


@pytest.mark.parametrize("lost", [0, 2])
def test_a_piece_that_lacks_its_last_lines_is_told(tmp_path, lost):
    life = reports(a_life(0, 1))
    before, after = [r for r in life if r["t"] <= 30.5], [r for r in continued(life, 30.5, 2) if r["t"] != 30.5]
    cards = write(tmp_path / "in", n0=before[: len(before) - lost], n1=reports(a_life(1, 0)))
    (cards / "0.jsonl").rename(cards / "0.jsonl.1")
    write(cards, n0=[continued(life, 30.5, 2)[0], *after])
    told = ["1 line of node 0 left out: missing at the end of a piece, perhaps with others; copy it again"]
    told.append(
        "node 0: no report on traffic from 29.5 to 31.5 s: it stalled, or lines are missing and its traffic is "
        "counted too low"
    )
    assert collect([cards], tmp_path / "run", NodeConfig()).notes == told * bool(lost)


def test_a_copy_that_is_named_by_its_date_does_not_make_billions_of_missing_pieces(tmp_path):
    cards = write(tmp_path / "in", n0=a_life(0, None))
    for number in (1, 202405011030):
        (cards / f"0.jsonl.{number}").touch()
    assert "missing among the pieces" in "".join(collect([cards], tmp_path / "run", NodeConfig()).notes)


def beaconless(kind: str, *more: dict, gap: tuple[float, float] = (20.0, 40.0)) -> list[dict]:
    """A life that sends and hears only this type of message, and nothing in the gap."""
    rows = [{"type": kind, "messages": 1, "bytes": 30, "filters": None}]
    fields = {"sent": rows, "received": rows, "dropped": [], "datagrams_sent": 1, "datagrams_received": 1}
    told = [record(t, 0, "traffic", **fields) for t in range(1, int(gap[1]) + 20) if not gap[0] < t < gap[1]]
    return sorted([*a_life(0, None)[:2], *told, *more], key=lambda r: r["t"])


MOVED_IN = record(2, 0, "moved_in", broker=1, turn=1, holders=[], away=None)
MOVED_OUT = record(20, 0, "moved_out", broker=1, turn=1, reason="silent", announced=False)


@pytest.mark.parametrize(
    ("life", "told"),
    [
        (beaconless("ATTACH", MOVED_IN, MOVED_OUT), False),  # a device has left its broker's range
        (beaconless("ATTACH"), False),
        (beaconless("FLOOD"), False),
        ([r for r in beaconless("ATTACH", gap=(20.0, 220.0)) if r["kind"] != "clock"], False),  # as a RoamingClient
        (beaconless("ATTACH", MOVED_IN), True),  # it would have heard its broker, or left it
        (beaconless("ATTACH", MOVED_IN, MOVED_OUT | {"t": 41.0}), True),
        (beaconless("FLOOD", gap=(20.0, 220.0)), True),  # it would have recorded its clock
    ],
)
def test_a_host_without_beacons_has_nothing_to_report_out_of_range(tmp_path, life, told):
    assert any("stalled" in note for note in notes(tmp_path, n0=life)) == told


@pytest.mark.parametrize(
    ("kind", "fields", "cure"),
    [
        ("session_opened", {"device": 7, "epoch": 100, "turn": 1, "resumed": False, "holders": []}, "give its file"),
        ("session_away", {"device": 7, "reason": "channel", "events": 3}, "give its file"),
        ("moved_in", {"broker": 7, "turn": 1, "holders": [], "away": None}, "give its file"),
        ("session_away", {"device": 70_000, "reason": "channel", "events": 3}, "give it an id up to 9999"),
    ],
)
def test_a_roaming_device_or_its_broker_without_a_file_is_named(tmp_path, kind, fields, cure):
    left = [record(2.5, 0, "moved_out", broker=7, turn=1, reason="silent", announced=False)] * (kind == "moved_in")
    life = sorted([*reports(a_life(0, 1)), record(1.5, 0, kind, **fields), *left], key=lambda r: r["t"])
    both = {"n0": life, "n1": reports(a_life(1, 0))}
    [note] = notes(tmp_path / "a", **both)
    assert "heard by node 0, but its records were not given" in note and cure in note
    if 7 in fields.values():
        assert not notes(tmp_path / "b", **both, n7=reports(a_life(7, None)))


@pytest.mark.parametrize(("gone", "told"), [((20.0, 29.9), False), ((20.0, 50.0), True), ((40.0, 50.0), True)])
def test_thinning_explains_a_time_without_records_only_as_far_as_it_went(tmp_path, gone, told):
    life = [r for r in reports(a_life(0, 1)) if not gone[0] < r["t"] < gone[1]]
    life = sorted([*life, record(29.8, 0, "records_thinned", records=20)], key=lambda r: r["t"])
    assert any("no records from" in note for note in notes(tmp_path, n0=life, n1=reports(a_life(1, 0)))) == told
