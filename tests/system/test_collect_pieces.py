"""`collect` believes nothing that a piece says of itself, and notices lines that lack their counterpart."""

from __future__ import annotations

from pathlib import Path

import pytest

from roamcast.emulation.field.collect import collect
from roamcast.emulation.field.logs import BETWEEN, UNREPEATED
from roamcast.node.config import NodeConfig
from roamcast.node.exchange.course import FALLBACKS, REFUSALS
from roamcast.node.schema.words import words
from tests.system.test_collect import HASH, a_life, record, write, written
from tests.system.test_collect_forged import with_records

LIFE = a_life(0, None, until=20)
STATE, EARLY, MIDDLE, LATE = LIFE[:3], LIFE[:8], LIFE[8:14], LIFE[14:]
MISPLACED = "does not fit its place among the pieces"


def head(piece: int, before: list[dict], carried: int = 3) -> dict:
    return record(before[-1]["t"], 0, "continued", piece=piece, carried=carried)


SOUND = {"1": EARLY, "2": [head(2, EARLY), *STATE, *MIDDLE], "": [head(3, MIDDLE), *STATE, *LATE]}


def collected(folder: Path, pieces: dict[str, list]) -> tuple[str, list[dict]]:
    for number, lines in sorted(pieces.items(), reverse=True):
        file = write(folder / "in", n0=lines) / "0.jsonl"
        file.rename(file.with_name(f"0.jsonl.{number}".rstrip(".")))
    return "\n".join(collect([folder / "in"], folder / "run", NodeConfig()).notes), written(folder / "run")[0]


def test_sound_pieces_get_no_note(tmp_path):
    assert collected(tmp_path, SOUND) == ("", LIFE)


@pytest.mark.parametrize(
    "lines", [[head(2, EARLY, 7), *STATE], [head(2, EARLY), STATE[0], b"\0" * 300 + b"\n"], [head(2, EARLY), STATE[2]]]
)
def test_a_head_with_fewer_lines_than_it_says_swallows_no_records(tmp_path, lines):
    said, kept = collected(tmp_path, SOUND | {"2": [*lines, *MIDDLE]})
    assert kept == LIFE and UNREPEATED in said


def test_pieces_in_one_file_are_checked_too(tmp_path):
    for name in "ab":
        (tmp_path / name).mkdir()
    assert collected(tmp_path / "a", {"": SOUND["1"] + SOUND["2"] + SOUND[""]}) == ("", LIFE)
    assert BETWEEN in collected(tmp_path / "b", {"": SOUND["1"] + SOUND[""]})[0]


def test_a_head_shows_what_the_piece_before_lacks(tmp_path):
    assert UNREPEATED in collected(tmp_path, SOUND | {"1": EARLY[:2] + EARLY[3:]})[0]


@pytest.mark.parametrize(
    "pieces",
    [
        {"1": SOUND["2"], "": [head(2, MIDDLE), *STATE, *LATE]},  # all pieces were removed, and the numbers began again
        SOUND | {"2": MIDDLE[2:]},
        SOUND | {"": LATE[2:]},
        SOUND | {"2": [record(5, 0, "joined", first=1, last=2), *SOUND["2"]]},
    ],
)
def test_a_piece_that_does_not_begin_as_its_number_demands_is_named(tmp_path, pieces):
    assert MISPLACED in collected(tmp_path, pieces)[0]


GAINED = record(2.5, 0, "link_gained", link="0-1.0000000a", neighbor=1)
LOST = GAINED | {"t": 3.5, "kind": "link_lost", "reason": "silent"}
ROW = {"type": "ACK", "messages": 1, "bytes": 30, "filters": None}
REPORT = record(2.5, 0, "traffic", sent=[ROW], received=[], dropped=[], datagrams_sent=1, datagrams_received=0)
BEGUN = record(2.6, 0, "repair_started", rid=None, cause="merge")
ENDED = BEGUN | {"t": 2.7, "kind": "repair_ended", "outcome": "joined", "attempts": 1, "seconds": 0.1}
TAKEN_BACK = record(4.5, 0, "unsubscribed", client="a", hash=HASH)
OFFERED = record(2.5, 0, "advertised", client="a", filter='kind = "walk"', hash=HASH)
MOVED_IN = record(2.5, 0, "moved_in", broker=1, turn=1, holders=[], away=None)
LET_IN = record(2.75, 0, "let_in", broker=1, turn=1, seconds=0.25, waited=False)
MOVED_OUT = record(3.5, 0, "moved_out", broker=1, turn=1, reason="silent", announced=False)
OUT_AGAIN = MOVED_OUT | {"t": 5.75, "turn": 2}
FORWARDED = record(2.5, 0, "forwarded", event="0.100.2", to=["0-1.0000000a"], **{"from": None})
OPENED = record(2.5, 0, "session_opened", device=7, epoch=1, turn=1, resumed=False, holders=[])
RESUMED = OPENED | {"t": 3.5, "turn": 2, "resumed": True}
CLOSED = record(4.5, 0, "session_closed", device=7, turn=2, reason="left", events=0)
NEW = "0-2.0000000b"
LOCKED = record(2.5, 0, "exchange_started", new=NEW, cycle=[0, 1, 2], old=0, attempt=1)
UNLOCKED = record(3.5, 0, "exchange_ended", new=NEW, initiator=True, outcome="done", seconds=1.0, queued=0)
UNLOCKED["queued_seconds"] = 0.0
NO_HOP = record(3.5, 0, "delivered", client="a", event="7.1.1", hops=0, published=3.0, recovered=False)


@pytest.mark.parametrize(
    ("more", "told"),
    [
        ([GAINED, REPORT, BEGUN, ENDED, LOST, TAKEN_BACK], ""),
        ([STATE[2] | {"t": 2.5, "client": "b", "filter": 'kind = "talk"'}], "contradict themselves (subscribed 1)"),
        ([REPORT | {"sent": [{"type": "HELLO", "messages": 1, "bytes": 90_000, "filters": None}]}], "(traffic 1)"),
        ([REPORT | {"datagrams_sent": 9}], "(traffic 1)"),
        ([REPORT | {"sent": [ROW | {"messages": 91}]}], "(traffic 1)"),
        ([record(2.5, 0, "moved_out", broker=1, turn=1, reason="silent", announced=False)], "(moved_out 1)"),
        ([ENDED], "(repair_ended 1)"),
        ([BEGUN, BEGUN | {"t": 5.5}], "(repair_started 1)"),
        ([ENDED, record(5.5, 0, "records_thinned", records=1)], ""),
        ([OFFERED, MOVED_IN, LET_IN, OPENED, OPENED | {"device": 8}, RESUMED, CLOSED, LOCKED, UNLOCKED, MOVED_OUT], ""),
        ([STATE[2] | {"t": 2.5, "client": "b", "hash": HASH[:-1] + "3"}], "contradict themselves (subscribed 1)"),
        ([OFFERED | {"hash": HASH[:16]}], ""),  # before version 5 of the wire
        ([OFFERED | {"hash": HASH[:18]}], "contradict themselves (advertised 1)"),
        ([OFFERED | {"filter": 'kind = "talk"'}], "contradict themselves (advertised 1)"),
        ([BEGUN, ENDED | {"seconds": 9.1}], "since their beginning (repair_ended 1)"),
        ([BEGUN, ENDED | {"seconds": 0.01}, record(5.5, 0, "records_thinned", records=2)], ""),
        ([MOVED_IN, LET_IN | {"seconds": 0.75}], "since their beginning (let_in 1)"),
        ([LOCKED, UNLOCKED | {"seconds": 7.0}], "since their beginning (exchange_ended 1)"),
        ([BEGUN, ENDED | {"outcome": "joinec"}], "unknown words (repair_ended.outcome 'joinec' 1)"),
        ([BEGUN | {"cause": "merje"}], "unknown words (repair_started.cause 'merje' 1)"),
        ([LOCKED, UNLOCKED | {"outcome": "dome"}], "unknown words (exchange_ended.outcome 'dome' 1)"),
        ([GAINED, LOST | {"reason": "silemt"}], "unknown words (link_lost.reason 'silemt' 1)"),
        ([REPORT | {"dropped": [{"reason": "kex", "datagrams": 3}]}], "(traffic.dropped.reason 'kex' 1)"),
        ([MOVED_IN | {"cause": []}], "from another version"),
        ([REPORT | {"datagrams_received": 2}], "(traffic 1)"),
        ([REPORT | {"received": [ROW], "datagrams_received": 1}, FORWARDED], ""),
        ([FORWARDED | {"to": ["1-2.0000000a"]}], "contradict themselves (forwarded 1)"),
        ([FORWARDED | {"from": "10-20.0000000a"}], "contradict themselves (forwarded 1)"),
        ([GAINED | {"neighbor": 2}], "contradict themselves (link_gained 1)"),
        ([record(2.5, 0, "tree_state", leader=1, depth=1, parent=0, seeking=False)], "(tree_state 1)"),
        ([MOVED_IN, LET_IN, MOVED_OUT, MOVED_IN | {"t": 5.5, "turn": 2, "away": 2.0}, OUT_AGAIN], ""),
        ([MOVED_IN, MOVED_OUT, MOVED_IN | {"t": 5.5, "turn": 2, "away": 7.0}], "their beginning (moved_in 1)"),
        ([MOVED_IN, MOVED_OUT | {"broker": 3}], "(moved_out 1)"),
        ([MOVED_IN, LET_IN | {"turn": 3}, MOVED_OUT | {"turn": 3}], "(let_in 1)"),
        ([LET_IN], "(let_in 1)"),
        ([CLOSED], "(session_closed 1)"),
        ([RESUMED, CLOSED], "(session_opened 1)"),
        ([OPENED, OPENED | {"t": 5.5}], "(session_opened 1)"),
        ([UNLOCKED], "(exchange_ended 1)"),
        ([UNLOCKED | {"initiator": False}], ""),
        ([LOCKED, LOCKED | {"t": 5.5, "new": "0-2.0000000c"}], "(exchange_started 1)"),
        ([LOST], "(link_lost 1)"),
        ([GAINED, GAINED | {"t": 5.5}], "(link_gained 1)"),
        ([TAKEN_BACK | {"client": "b"}], "(unsubscribed 1)"),
        ([record(2.5, 0, "host_down", host=0, how="crash")], "not records"),
    ],
)
def test_records_that_no_node_writes_are_named(tmp_path, more, told):
    said, _ = collected(tmp_path, {"": with_records(LIFE, *more)})
    if told:
        assert told in said
    else:  # sound records; only their brokers and devices are named, because these have no file here
        absent = sorted({one[key] for one in more for key in ("broker", "device") if key in one})
        assert [note.partition(", but its records were not given")[0] for note in said.splitlines()] == [
            f"node {node}: heard by node 0" for node in absent
        ]


def test_the_known_outcomes_of_an_exchange_are_those_of_the_node():
    assert set(words()["exchange_ended"]["outcome"]) == {"done", *FALLBACKS, *REFUSALS}


@pytest.mark.parametrize(
    ("more", "told"),
    [
        ([NO_HOP], True),
        ([NO_HOP | {"hops": 1}], False),
        ([NO_HOP | {"event": "0.100.3"}], False),
        ([OPENED, NO_HOP], False),
        ([MOVED_IN, NO_HOP], False),
    ],
)
def test_an_event_of_another_node_takes_a_hop(tmp_path, more, told):
    assert ("after 0 hops" in collected(tmp_path, {"": with_records(LIFE, *more)})[0]) == told


@pytest.mark.parametrize(
    ("hops", "recovered", "heard", "told"),
    [(1, False, 0, False), (2, False, 0, True), (2, True, 0, False), (3, True, 0, True), (4, False, 3, False)],
)
def test_an_event_takes_no_more_hops_than_there_are_lives(tmp_path, hops, recovered, heard, told):
    more = [record(2.5, 0, "neighbor_up", neighbor=7 + k, epoch=1) for k in range(heard)]
    more.append(NO_HOP | {"hops": hops, "recovered": recovered})
    assert (f"1 delivery after up to {hops} hops" in collected(tmp_path, {"": with_records(LIFE, *more)})[0]) == told


JOINED = {"2": [record(5, 0, "joined", first=1, last=2), *EARLY, *MIDDLE], "": SOUND[""]}


def test_a_piece_that_a_joined_one_holds_is_left_out_without_a_note(tmp_path):
    assert collected(tmp_path, JOINED | {"1": EARLY}) == ("", LIFE)


def test_a_piece_that_only_shares_its_number_with_a_joined_one_is_named(tmp_path):
    said, kept = collected(tmp_path, JOINED | {"1": a_life(0, None, epoch=90, until=20)})
    assert kept == LIFE and "0.jsonl.1 not read: a joined piece has the same number, but other records" in said
