"""Collecting damaged logs, incomplete logs, and logs of several walks."""

import json
import os
import resource
import shutil
import subprocess
import sys
from itertools import cycle
from pathlib import Path

import pytest

from roamcast.extensions.deployment.collect import CollectError, collect
from roamcast.node.config import NodeConfig
from tests.node.support.host.field_hosts import environment
from tests.support.command import here
from tests.support.inputs import field_logs
from tests.support.inputs.field_logs import (
    WALK,
    delivery,
    node_records,
    record,
    with_records,
    write,
    written,
)


def files(folder: Path, **texts: str) -> None:
    for name, text in texts.items():
        (folder / f"{name}.jsonl").write_text(text)


START = '{"t":0.0,"node":%d,"kind":"node_started","epoch":%d,"version":"1"}\n'


@pytest.mark.parametrize(
    ("make", "says"),
    [
        (lambda f: files(f, a=START % (1, 5), b=START % (1, 6)), "of node 1, and so does"),
        (lambda f: files(f, a=START % (70000, 5)), "ids up to 9999"),
        (lambda f: files(f, a="nonsense\n"), "no record of a node"),
        (lambda f: files(f, a='{"t":0.0,"node":1,"kind":"node_stopped","epoch":5}\n'), "no node_started record"),
        (lambda f: None, "no records in this folder"),
        (lambda f: os.mkfifo(f / "a.jsonl"), "a.jsonl: not a regular file"),
        (lambda f: (files(f, a=START % (1, 5)), (f / "a.jsonl.1").mkdir()), "a.jsonl.1: not a regular file"),
    ],
)
def test_unusable_input_is_refused_in_one_line(tmp_path, make, says):
    (tmp_path / "in").mkdir()
    make(tmp_path / "in")
    done = here("fleet", "collect", "--no-analysis", tmp_path / "in", "--out", tmp_path / "run", cwd=tmp_path)
    assert done.returncode == 2, done.stderr
    assert says in done.stderr, done.stderr
    assert done.stderr.count("\n") == 1, done.stderr
    assert not (tmp_path / "run").exists()
    with pytest.raises(CollectError, match="such"):
        collect([tmp_path / "gone.jsonl"], tmp_path / "run", NodeConfig())


def test_damaged_lines_and_torn_ends_are_left_out_and_reported(tmp_path):
    good = START % (0, 5) + '{"t":1.5,"node":0,"kind":"clock","unix_time":1700000000.0}\n'
    damage = (
        '{"t":2.0,"node":0,"kind":"clock"}\n{"t":3.0,"node":0,"kind":"delivered","event":7}\nrubbish\n[[[\n\0\0\0\n'
    )
    (tmp_path / "0.jsonl").write_text(good + damage + '{"t":4.0,"node":0,"kind":"tra')
    shutil.copy(tmp_path / "0.jsonl", tmp_path / "0.jsonl.bak")  # no segment
    done = here("fleet", "collect", "--no-analysis", tmp_path / "0.jsonl", "--out", tmp_path / "run", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert "node 0: 5 lines left out: not a valid record" in done.stdout
    assert "node 0: 1 line left out: truncated" in done.stdout
    manifest = json.loads((tmp_path / "run" / "manifest.json").read_text())
    assert manifest["world"] == "field"
    assert manifest["started"] == "2023-11-14T22:13:18+00:00"
    assert manifest["clocks"] == [{"node": 0, "epoch": 5, "method": "reference", "error": 0.0}]
    assert manifest["nodes"] == [0]
    assert manifest["excluded"] == []
    assert manifest["notes"] == [
        line.strip()
        for line in done.stdout.splitlines()
        if "left out" in line or "the records cover 1.5 s" in line or "settings were not given" in line
    ]
    assert "no event counts" in manifest["notes"][-1]


@pytest.mark.expensive_after(14)
@pytest.mark.extended_after(3)
@pytest.mark.parametrize(
    "spoiled",
    [
        lambda r: r | {"t": -1e12},
        lambda r: r | {"t": 1e9},
        lambda r: r | {"t": True},
        lambda r: r | {"t": None},
        lambda r: r | {"t": 5e7},
        lambda r: r | {"t": -5e7},
        lambda r: r | {"node": -1},
        lambda r: r | {"node": 2**40},
        lambda r: r | {"kind": "clock", "unix_time": -1.0},
        lambda r: r | {"kind": "clock", "unix_time": 1e20},
        lambda r: r | {"kind": "datagram_heard", "peer": 1, "epoch": 0, "counter": 1},
        lambda r: r | {"kind": "datagram_heard", "peer": 1, "epoch": 100, "counter": -1},
        lambda r: r | {"kind": "node_started", "epoch": 2**32},
        lambda r: r | {"kind": "node_started", "epoch": "100"},
        lambda r: r | {"attributes": [{"name": "a", "value": {"x": "AB"}}]},
        lambda r: r | {"event": f"0{r['event']}"},
        lambda r: r | {"event": "0.100"},
        lambda r: r | {"event": "0.100.1e9"},
        lambda r: r | {"event": "x"},
        lambda r: r | {"client": "\ud800"},
        lambda r: r | {"bytes": -1},
        lambda r: r | {"bytes": 1e300},
        lambda r: r | {"hops": "1"},
        lambda r: r | {"kind": "delivered", "hops": 10**6, "published": 1.0, "recovered": False},
        lambda r: r | {"kind": "delivered", "hops": 1, "published": float("inf"), "recovered": False},
        lambda r: r | {"kind": "link_gained", "link": "7-3.00000001", "neighbor": 1},
    ],
)
def test_an_invalid_record_is_left_out_and_changes_no_time(tmp_path, spoiled):
    sound = node_records(0, 1)
    bad = node_records(0, 1)
    bad.insert(40, spoiled(sound[40]))
    collect([write(tmp_path / "sound", n0=sound, n1=node_records(1, 0))], tmp_path / "a", NodeConfig())
    result = collect([write(tmp_path / "bad", n0=bad, n1=node_records(1, 0))], tmp_path / "b", NodeConfig())
    assert written(tmp_path / "b") == written(tmp_path / "a")
    assert result.skipped_lines == 1
    assert sum("left out" in note for note in result.notes) == 1


@pytest.mark.extended_after(4)
@pytest.mark.parametrize("event", ["1.100.20", "1.100.4294967295", "4294967295.4294967295.1"])
@pytest.mark.parametrize("claimed", [-1.7e308, -1e7, 3000.0, 1e7, 1.7e308])
def test_the_timestamp_of_a_forged_event_does_not_affect_alignment(tmp_path, event, claimed):
    bad = node_records(0, 1)
    bad.insert(43, bad[42] | {"event": event, "published": claimed})
    collect([write(tmp_path / "sound", n0=node_records(0, 1), n1=node_records(1, 0))], tmp_path / "a", NodeConfig())
    result = collect([write(tmp_path / "bad", n0=bad, n1=node_records(1, 0))], tmp_path / "b", NodeConfig())
    kept = written(tmp_path / "b")
    forged = kept[0].pop(43)
    assert result.skipped_lines == 0
    assert (forged["event"], forged["t"]) == (event, kept[0][42]["t"])
    assert kept == written(tmp_path / "a")


def test_every_number_that_a_program_may_publish_is_kept(tmp_path):
    values = [1e300, -1e300, 2**53, 5e-324, 0.1]
    incarnation = [
        r | {"attributes": [{"name": "a", "value": {"n": value}}]} if r["kind"] == "published" else r
        for r, value in zip(node_records(0, 1), cycle(values), strict=False)
    ]
    result = collect([write(tmp_path / "in", n0=incarnation, n1=node_records(1, 0))], tmp_path / "run", NodeConfig())
    recorded = [r["attributes"][0]["value"]["n"] for r in written(tmp_path / "run")[0] if r["kind"] == "published"]
    assert result.skipped_lines == 0
    assert set(recorded) == set(values)


@pytest.mark.extended
@pytest.mark.parametrize(
    "raw",
    [
        b'{"t":1e999,"node":0,"kind":"node_stopped","epoch":100}\n',
        b'{"t":NaN,"node":0,"kind":"node_stopped","epoch":100}\n',
        b"[" * 5000 + b"\n",
        b'{"t":1' + b"0" * 5000 + b"}\n",
        b'{"t":1,"node":0,"kind":7}\n',
        b"x" * (3 << 20) + b"\n",
    ],
)
def test_an_unparsable_line_is_left_out_and_changes_no_time(tmp_path, raw):
    sound = node_records(0, 1)
    collect([write(tmp_path / "sound", n0=sound, n1=node_records(1, 0))], tmp_path / "a", NodeConfig())
    for place in (0, 1, 40, len(sound)):
        cards = write(tmp_path / f"bad-{place}", n0=[*sound[:place], raw, *sound[place:]], n1=node_records(1, 0))
        result = collect([cards], tmp_path / f"b-{place}", NodeConfig())
        assert written(tmp_path / f"b-{place}") == written(tmp_path / "a")
        assert result.skipped_lines == 1


@pytest.mark.extended_after(6)
@pytest.mark.parametrize("t", [-5000.0, 7200.0, 1e7])
@pytest.mark.parametrize("place", [0, 1, 40, -1])
def test_one_wrong_timestamp_does_not_lengthen_an_incarnation(tmp_path, place, t):
    incarnation = node_records(0, 1)
    incarnation[place] |= {"t": t}
    result = collect([write(tmp_path / "in", n0=incarnation, n1=node_records(1, 0))], tmp_path / "run", NodeConfig())
    assert result.duration == pytest.approx(75.0, abs=0.5)
    assert result.skipped_lines in (
        1,
        2,
    )  # 2 if the start record that it contradicts is skipped too
    assert [r["kind"] for r in written(tmp_path / "run")[0]][0] == "node_started"


def test_records_after_hours_of_a_full_disk_stay_valid(tmp_path):
    incarnation = node_records(0, None, until=30)[:-1]
    incarnation += [record(9000, 0, "records_lost", records=700), record(8999.5, 0, "clock", unix_time=WALK + 8999.5)]
    incarnation += [record(9001 + k, 0, "clock", unix_time=WALK + 9001 + k) for k in range(12)]
    result = collect([write(tmp_path / "in", n0=incarnation)], tmp_path / "run", NodeConfig())
    assert result.duration == 9012.0
    assert result.notes == ["node 0: 700 of its records could not be written"]


def interleaved(apart: float) -> list[dict]:
    """Return the interleaved records of two incarnations of node 2 that started `apart` s apart."""
    both = [
        (r["t"] + shift, r)
        for shift, incarnation in ((0.0, node_records(2, 0)), (apart, node_records(2, 0, epoch=101)))
        for r in incarnation
    ]
    return [r for _, r in sorted(both, key=lambda pair: pair[0])]


@pytest.mark.parametrize("apart", [0.25, 7.0, 40.0])
def test_interleaved_incarnations_in_one_file_are_reported_and_excluded(tmp_path, apart):
    cards = write(tmp_path / "in", n0=node_records(0, 1), n1=node_records(1, 0), n2=interleaved(apart))
    result = collect([cards], tmp_path / "run", NodeConfig())
    assert result.nodes == [0, 1]
    assert result.excluded.keys() == {(2, 100), (2, 101)}
    assert "node 2, epoch 100 is left out: two processes wrote its log at the same time" in result.notes
    with pytest.raises(CollectError, match="two processes wrote its log"):
        collect([write(tmp_path / "alone", n2=interleaved(apart))], tmp_path / "none", NodeConfig())


def test_records_of_two_nodes_in_one_file_are_refused(tmp_path):
    with pytest.raises(CollectError, match="mixes records of nodes 0, 1"):
        collect([write(tmp_path / "in", n0=node_records(0, 1) + node_records(1, 0))], tmp_path / "run", NodeConfig())


def test_a_segment_without_its_log_is_refused(tmp_path):
    cards = write(tmp_path / "in", n0=node_records(0, 1), n1=node_records(1, 0))
    (cards / "1.jsonl").rename(cards / "1.jsonl.1")
    (cards / "1.jsonl").touch()
    with pytest.raises(CollectError, match="a rotated segment; give .*1.jsonl to read all"):
        collect([cards / "0.jsonl", cards / "1.jsonl.1"], tmp_path / "run", NodeConfig())
    assert collect([cards / "0.jsonl", cards / "1.jsonl"], tmp_path / "run", NodeConfig()).nodes == [0, 1]


def test_unread_logs_in_subfolders_are_reported(tmp_path):
    cards = write(tmp_path / "in", n0=node_records(0, 1), n1=node_records(1, 0))
    (cards / "roam-2").mkdir()
    (cards / "roam-2" / "2.jsonl").write_bytes((cards / "1.jsonl").read_bytes())
    (cards / "pictures").mkdir()
    assert collect([cards], cards / "run", NodeConfig()).notes == [
        f"{cards}: not read: roam-2/2.jsonl; give them too if they belong to this walk"
    ]


def test_an_explicitly_given_subfolder_is_not_reported_as_unread(tmp_path):
    cards = write(tmp_path / "in", n0=node_records(0, 1))
    assert not collect([cards, write(cards / "more", n1=node_records(1, 0))], tmp_path / "run", NodeConfig()).notes


@pytest.mark.expensive
@pytest.mark.usefixtures("no_bytecode")
def test_a_full_disk_leaves_no_directory(tmp_path):
    cards = write(tmp_path / "in", n0=node_records(0, 1)[:-1], n1=node_records(1, 0))
    longest = 64_000  # file size limit in bytes: only the manifest and the schema fit
    with (cards / "0.jsonl").open("ab") as file:
        while file.tell() < 4 * longest:
            file.write(b'{"t":1e4,"node":0,"kind":"clock","unix_time":%d}\n' % (1.7e9 - file.tell()))
    done = subprocess.run(
        [
            sys.executable,
            "-P",
            "-m",
            "roamcast.cli",
            "fleet",
            "collect",
            "--no-analysis",
            cards,
            "--out",
            tmp_path / "run",
        ],
        env=environment(),
        capture_output=True,
        text=True,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (longest, longest)),
    )
    assert done.returncode == 2, done.stderr
    assert "the disk is full (0.jsonl" in done.stderr, done.stderr
    assert done.stderr.count("\n") == 1, done.stderr
    assert not (tmp_path / "run").exists()


def test_a_log_that_ends_early_is_reported(tmp_path):
    """A truncated log is reported, even if another incarnation follows. A clean shutdown is not."""
    for rest in (b'{"t":31.0,"node":1,"ki', b""):
        cut = [r for r in node_records(1, 0) if r["t"] <= 30.0]
        result = collect(
            [write(tmp_path / f"in{len(rest)}", n0=node_records(0, 1), n1=[*cut, rest])],
            tmp_path / f"run{len(rest)}",
            NodeConfig(),
        )
        assert [note.partition(", ")[0] for note in result.early_ends] == ["host 1's records end at 30.0 s of 75.0 s"]
    stopped = [*cut, record(30.5, 1, "node_stopped", epoch=100)]
    assert (
        collect(
            [write(tmp_path / "stopped", n0=node_records(0, 1), n1=stopped)], tmp_path / "a", NodeConfig()
        ).early_ends
        == []
    )
    back = [*cut, *(r | {"t": r["t"] + 40.0} for r in node_records(1, None, epoch=101, wall=WALK + 40.0, until=10))]
    assert (
        collect([write(tmp_path / "back", n0=node_records(0, 1), n1=back)], tmp_path / "b", NodeConfig()).early_ends
        == []
    )


def two_days() -> tuple[list[dict], list[dict]]:
    """Return logs of nodes 0 and 1 with a long desk test, and a walk on the next day."""

    def days(node: int, other: int) -> list[dict]:
        return node_records(node, other, until=300) + node_records(
            node, other, epoch=200, wall=WALK + 86400.0, until=60
        )

    return days(0, 1), days(1, 0)


@pytest.mark.expensive
def test_one_of_several_walks_can_be_selected(tmp_path):
    zero, one = two_days()
    cards = write(tmp_path / "in", n0=zero, n1=one)
    periods = ["2023-11-14 22:13:20 to 22:18:35 UTC", "2023-11-15 22:13:20 to 22:14:35 UTC"]
    for number, epoch, lasts in ((None, 100, 315.0), (1, 100, 315.0), (2, 200, 75.0)):
        result = collect([cards], tmp_path / f"run-{number}", NodeConfig(), number)
        assert {name[1] for name in result.clocks} == {epoch}
        assert result.duration == pytest.approx(lasts, abs=0.1)
        assert result.notes[0].startswith(f"this is walk {number or 1} of 2; `roamcast fleet collect --walk` selects")
        assert result.period == periods[number == 2]
        assert periods[number != 2] in result.notes[0]
        assert result.notes == json.loads((tmp_path / f"run-{number}" / "manifest.json").read_text())["notes"]
    for number in (0, 3, -1):
        with pytest.raises(
            CollectError, match=rf"--walk {number}: no such walk; choose from 1 \(2023-11-14 .*, 2 \(2023-11-15 "
        ):
            collect([cards], tmp_path / "none", NodeConfig(), number)
    done = here("fleet", "collect", "--no-analysis", cards, "--out", tmp_path / "run", "--walk", "2", cwd=tmp_path)
    assert done.returncode == 0
    assert "75.0 s; 2023-11-15 22:13:20 to 22:14:35 UTC" in done.stdout.splitlines()[0]


@pytest.mark.expensive
def test_undated_walks_come_last_and_can_be_selected(tmp_path):
    zero, one = ([r for r in day if r["kind"] != "clock" or r["unix_time"] > WALK + 1] for day in two_days())
    cards = write(tmp_path / "in", n0=zero, n1=one)
    result = collect([cards], tmp_path / "a", NodeConfig())
    assert result.duration == pytest.approx(75.0, abs=0.1) or "walk 2" in result.notes[0]
    result = collect([cards], tmp_path / "b", NodeConfig(), 2)
    assert "this is walk 2" in result.notes[0]
    assert result.duration > 300
    assert result.period == "315 s at an unknown time (no wall clock can be trusted)"


def test_an_unrecorded_publication_time_is_converted_from_the_publisher_clock(tmp_path):
    """The clock of node 0 began 100 s before that of node 1."""
    zero = [
        r for r in (r | {"t": r["t"] + 100.0} for r in node_records(0, 1, wall=WALK)) if r.get("event") != "0.100.30"
    ]
    one = [r | {"published": r["published"] + 100.0} if r["kind"] == "delivered" else r for r in node_records(1, 0)]
    collect([write(tmp_path / "in", n0=zero, n1=one)], tmp_path / "run", NodeConfig())
    came = [r for r in written(tmp_path / "run")[1] if r.get("event") == "0.100.30"]
    assert [round(r["t"] - r["published"], 3) for r in came] == [pytest.approx(0.005, abs=0.002)]


@pytest.mark.parametrize(
    ("index", "line", "reason"),
    [
        (999, record(80, 0, "clock", unix_time=WALK + 80), "written while the node was not running"),
        (-1, record(70, 0, "node_stopped", epoch=5), "from another epoch"),
        (-1, record(70, 0, "published", client="a", event="7.100.3", bytes=0, attributes=[]), "from another epoch"),
        (-1, record(70, 1, "clock", unix_time=WALK + 70), "from another node"),
        (-1, record(70, 0, "host_down", host=0, cause="crash"), "not a valid record"),
        (-1, b'{"t":3.0,"t":70.0,"node":0,"kind":"clock","unix_time":1.7e9}\n', "not a valid record"),
        (9, record(70, 0, "clock", unix_time=WALK + 70), "out of order"),
    ],
)
def test_a_skipped_line_is_reported_with_its_reason(tmp_path, index, line, reason):
    log = node_records(0, None)
    log.insert(index, line)
    result = collect([write(tmp_path / "in", n0=log)], tmp_path / "run", NodeConfig())
    assert result.notes == [f"node 0: 1 line left out: {reason}"]
    assert written(result.path)[0] == node_records(0, None)


def test_kinds_and_fields_of_other_versions_are_kept(tmp_path):
    log = node_records(0, None)
    log[-1:] = [record(70, 0, "new_kind"), log[-1] | {"new_field": 1}]
    assert written(collect([write(tmp_path / "in", n0=log)], tmp_path / "run").path)[0] == log


@pytest.mark.parametrize("wall", [12.0, 1_600_000_000.0, 1.9e9])
def test_an_isolated_host_with_a_wrong_clock_is_left_out(tmp_path, wall):
    logs = field_logs.write(
        tmp_path / "in",
        n0=node_records(0, 1),
        n1=node_records(1, 0, wall=WALK + 3),
        n2=node_records(2, None, wall=wall),
    )
    result = collect([logs], tmp_path / "run")
    manifest = json.loads((result.path / "manifest.json").read_text())
    assert [(entry["node"], entry["epoch"]) for entry in manifest["excluded"]] == [(2, 100)]
    assert manifest["notes"][0].startswith("node 2, epoch 100 is left out: it exchanged no datagram")
    assert result.nodes == manifest["nodes"] == sorted(field_logs.written(result.path)) == [0, 1]
    assert result.duration == pytest.approx(75.0, abs=0.1)


def short_walk(node: int, **options) -> list[dict]:
    return node_records(node, 1 - node, until=10, **options)


def test_a_later_walk_is_selected_by_its_number_and_names_the_other(tmp_path):
    before_midnight = WALK + 86400 + 6390.5
    logs = {
        f"n{node}": short_walk(node, wall=WALK + 0.5) + node_records(node, 1 - node, 7, before_midnight, until=5)
        for node in range(2)
    }
    cards = write(tmp_path / "in", **logs)
    result = collect([cards], tmp_path / "run", NodeConfig(), 2)
    assert (set(result.clocks), result.period) == ({(0, 7), (1, 7)}, "2023-11-15 23:59:50 to 2023-11-16 00:00:10 UTC")
    assert result.notes[0] == (
        "this is walk 2 of 2; `roamcast fleet collect --walk` selects another: "
        "1 (2023-11-14 22:13:20 to 22:13:45 UTC; nodes 0, 1)"
    )
    with pytest.raises(CollectError, match="--walk 3: no such walk"):
        collect([cards], tmp_path / "none", NodeConfig(), 3)


def test_the_latest_wall_clock_dates_the_walk_and_no_event_arrives_before_its_publication(tmp_path):
    lagging = with_records(short_walk(0, wall=WALK - 3600), delivery(4.5, "1.100.5", 5.0) | {"client": "b"})
    cards = write(tmp_path / "in", n0=lagging, n1=short_walk(1))
    result = collect([cards], tmp_path / "run", NodeConfig(signatures=True), names={0: "pi", 1: "pi"}, notes=["mine"])
    manifest = json.loads((result.path / "manifest.json").read_text())
    assert manifest["epoch"] == pytest.approx(WALK, abs=0.01)
    assert (manifest["names"], manifest["notes"][0]) == ({"0": "0", "1": "1"}, "mine")
    assert 'secret = "emulated"' in (result.path / "scenario.toml").read_text()
    [early] = (one for one in written(result.path)[0] if one.get("client") == "b")
    assert early["t"] == early["published"] == pytest.approx(5, abs=0.01)


def test_each_kind_of_witness_reveals_a_missing_log_and_a_reused_id_is_named(tmp_path):
    zero = with_records(
        short_walk(0),
        record(1.5, 0, "neighbor_up", neighbor=2, epoch=100),
        record(1.5, 0, "datagram_heard", peer=1, epoch=99, counter=32),
        record(1.5, 0, "session_suspended", device=4, reason="channel", events=3),
        record(1.5, 0, "device_detached", broker=5, attach_sequence=1, reason="silent", announced=False),
        delivery(6.5, "1.100.3", 6.0),
    )
    one = with_records(short_walk(1), record(2.5, 1, "datagram_heard", peer=2, epoch=100, counter=32))
    result = collect([write(tmp_path / "in", n0=zero, n1=one)], tmp_path / "run", NodeConfig())
    assert [note.partition(", but")[0].partition(": a delivered")[0] for note in result.notes] == [
        "node 1: heard by node 0",
        "node 2: heard by nodes 0, 1",
        "node 4: heard by node 0",
        "node 5: heard by node 0",
        "conflicting event ids (1.100.3)",
    ]
