"""What frames alone tell, frames against records, and that a run is ingested once."""

from __future__ import annotations

import json
import os
import shutil
import struct
from pathlib import Path

import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import topologies
from roamcast.analysis import AnalysisError
from roamcast.analysis import captures as frames
from roamcast.analysis.captures import agree, job, pcap, show, store
from roamcast.analysis.captures.flat import Asked
from roamcast.analysis.captures.tables import Walk, walk
from roamcast.analysis.io import run as runs
from roamcast.analysis.io import warehouse
from roamcast.cli.main import main
from roamcast.emulation import runner
from roamcast.node import __version__
from roamcast.node.schema.ieee80211 import Phy
from tests.analysis.support import captures as made
from tests.analysis.support.rundirs import Log
from tests.support.command import here

ROOT = Path(__file__).resolve().parents[3]


@pytest.fixture(scope="module")
def chain(tmp_path_factory) -> Path:
    """`chain-5` in the simulator, with captures."""
    folder = tmp_path_factory.mktemp("chain")
    return runner.run(topologies.load(ROOT / "topologies" / "chain-5.toml"), folder / "run", lambda *_: None)


@pytest.fixture
def copy(chain, tmp_path) -> Path:
    """That run as it was recorded, to be changed."""
    return Path(shutil.copytree(chain, tmp_path / "run", ignore=shutil.ignore_patterns("tables")))


@pytest.fixture(scope="module")
def ingested(spark, chain) -> tuple[runs.Run, store.Ingested, dict[str, list[dict]]]:
    """That run, what ingesting it told, and all rows that its frames tell."""
    run = runs.read(chain)
    done = store.ingest(spark, run)
    return run, done, rows(spark, run, chain.parent / "out")


def rows(spark, what: runs.Run | list[Path], out: Path) -> dict[str, list[dict]]:
    """All rows of all tables, as `--out` writes them; frames without a rate have that of the scenario's radio."""
    if isinstance(what, list):
        show.of_captures(spark, what, (6e6, 24e6), out)
    else:
        show.of_run(spark, what, (6e6, 24e6), out)
    return {path.stem: pq.read_table(path).to_pylist() for path in out.iterdir()}


@pytest.mark.extended
def test_a_capture_that_was_cut_is_no_disagreement(spark, tmp_path):
    """Its frames are fewer than the records say, which the manifest's note explains."""
    scenario = topologies.load(
        ROOT / "topologies" / "chain-5.toml", {"run.capture_most": 5000, "run.duration": 30, "run.window": [5, 15]}
    )
    run = runs.read(runner.run(scenario, tmp_path / "run", lambda *_: None))
    store.bring(spark, run)
    asked = store.asked(run)
    told = job.told(spark, store.pieces(run, asked), asked, None)
    assert not len(agree.disagreements(told, run, asked)) and any(
        "reached run.capture_most" in note for note in run.notes
    )
    run.manifest.pop("captures_cut")
    assert len(agree.disagreements(told, run, asked))


@pytest.mark.extended
def test_chain_5_by_its_frames_and_by_its_records(ingested):
    """Static and without loss: what nodes recorded and what radios saw agree to the byte, and both know the chain."""
    run, done, found = ingested
    assert done.records and done.frames.fresh and not done.notes and not done.frames.malformed
    assert not found["disagreements"]
    heard = {(int(row["receiver"]), row["sender"]): row for row in found["hearing"]}
    assert heard.keys() == {(a, b) for a in range(5) for b in range(5) if abs(a - b) == 1}
    assert all(row["beacons_missed"] == 0 and row["beacons"] > 100 and row["said"] > 0 for row in heard.values())
    assert [(row["a"], row["b"], row["receivers"]) for row in found["hidden"]] == [
        (0, 2, ["1"]),
        (1, 3, ["2"]),
        (2, 4, ["3"]),
    ]
    traffic = pd.read_parquet(run.tables / "traffic.parquet")
    sent = pd.DataFrame([one for cell in traffic["sent"] for one in cell]).groupby("type")[["messages", "bytes"]].sum()
    air = {row["type"]: row for row in found["airtime"]}
    assert {name: (row["messages"], row["bytes"]) for name, row in air.items()} == {
        name: (row["messages"], row["bytes"]) for name, row in sent.iterrows()
    }
    medium = pd.read_parquet(run.tables / "radio_traffic.parquet")
    # captures do not repeat retries
    tries = 1 + medium["retries"].sum() / (medium["broadcasts"].sum() + medium["unicasts"].sum())
    assert 1.0 <= medium["airtime"].sum() / sum(row["airtime"] for row in air.values()) <= tries + 0.001
    delivered = pd.read_parquet(run.tables / "delivered.parquet")
    reached = {row["event"]: row["reached"] for row in found["events"]}
    assert set(delivered["event"]) == reached.keys() and all(nodes == [1, 2, 3, 4] for nodes in reached.values())


@pytest.mark.extended
def test_many_tasks_tell_what_one_does(spark, ingested, tmp_path, monkeypatch):
    """Frames of one sender meet, and then what is known of one event, wherever they were read."""
    run, _, found = ingested
    monkeypatch.setattr(job, "FEW", {"frames": 0})
    monkeypatch.setattr(job, "TOGETHER", 1000)
    again = rows(spark, run, tmp_path / "out")
    assert again.keys() == found.keys()
    for name, order in show.ORDER.items():
        key = [column.removeprefix("-") for column in order if column not in ("-airtime", "-again", "-rows")]
        one, other = (sorted(table[name], key=lambda row: [row[column] for column in key]) for table in (found, again))
        assert [row.keys() for row in one] == [row.keys() for row in other]
        for row, same in zip(one, other, strict=True):
            assert {k: pytest.approx(v) if isinstance(v, float) else v for k, v in row.items()} == same


@pytest.mark.extended
def test_a_run_is_ingested_once_and_again_when_files_change(spark, copy):
    done = store.ingest(spark, runs.read(copy))
    assert done.records and done.frames.fresh
    written = (copy / "tables" / "frames.parquet" / "capture=0").stat().st_mtime_ns
    done = store.ingest(spark, runs.read(copy))
    assert not done.records and not done.frames.fresh and store.all_current(runs.read(copy))
    assert (copy / "tables" / "frames.parquet" / "capture=0").stat().st_mtime_ns == written
    (copy / "captures" / "3.pcap").write_bytes((copy / "captures" / "3.pcap").read_bytes()[:-5])
    done = store.ingest(spark, runs.read(copy))
    assert not done.records and done.frames.fresh and done.frames.malformed == {"cut": 1}
    state = warehouse.state(runs.read(copy))
    del state["disagreements"]  # as after an interruption
    warehouse.write_state(copy / "tables", state)
    assert (
        not store.all_current(runs.read(copy))
        and not store.ingest(spark, runs.read(copy)).frames.fresh
        and store.all_current(runs.read(copy))
    )
    os.utime(copy / "nodes" / "0.jsonl", (1, 1))
    assert not warehouse.has_records(runs.read(copy))
    assert store.ingest(spark, runs.read(copy)).records


@pytest.mark.extended
def test_an_analysis_takes_over_what_was_ingested_and_says_the_same(spark, study, copy):
    fresh = study(copy)
    store.ingest(spark, runs.read(copy))
    again = study(copy)
    assert (
        again.numbers.keys() == fresh.numbers.keys()
        and repr(again.numbers) == repr(fresh.numbers)
        and again.notes == fresh.notes
    )
    assert warehouse.has_frames(runs.read(copy)) and (copy / "tables" / "outcomes.parquet").exists()
    (copy / "nodes" / "1.jsonl").write_text("")  # its tables are not taken over
    assert study(copy).ingest.counts != again.ingest.counts and not warehouse.has_frames(runs.read(copy))


@pytest.mark.extended
def test_a_capture_without_some_frames_is_told_in_the_output_and_the_report(spark, study, copy):
    data = (copy / "captures" / "4.pcap").read_bytes()
    (copy / "captures" / "4.pcap").write_bytes(data[:24] + _records(data)[40:][0] + b"".join(_records(data)[300:]))
    done = here("ingest", copy, cwd=copy)
    assert done.returncode == 0
    assert "warning: frames and records disagree about datagrams sent at 1 host (4)" in done.stderr
    assert "events delivered from other hosts" in done.stderr
    assert [note for note in study(copy).notes if "disagree" in note] == [
        line.removeprefix("warning: ") for line in done.stderr.splitlines() if "disagree" in line
    ]


def _records(data: bytes) -> list[bytes]:
    at, found = 24, []
    while at < len(data):
        size = 16 + struct.unpack_from("<I", data, at + 8)[0]
        found.append(data[at : at + size])
        at += size
    return found


def walked(folder: Path, link: int = 127) -> Path:
    """A sniffer's capture: 0 and 2 do not hear each other, 1 hears both; beacon 3 of node 0 is lost, and a DATA comes
    twice."""
    frames, whom = [], {0: (1,), 1: (0, 2), 2: (1,)}
    for count in range(1, 6):
        frames += [
            made.FRAMES[link](node, made.hello(node, count, whom[node])) for node in whom if (node, count) != (0, 3)
        ]
    event = made.message(
        "EVENT", source=0, epoch=1, sequence=70007, published=1.0, hop_count=0, attributes={}, payload=b""
    )
    data = made.message("DATA", recipients=[[1, 9, 4]], message=event)
    frames += [made.FRAMES[link](0, made.datagram(0, count, data), 1) for count in (6, 7)]
    if link == 127:
        frames.append(made.radiotap(0, made.datagram(0, 7, data), 1, retry=True))
    ack = made.message("ACK", recipient=0, link_token=9, cumulative_ack=5, sack=0)
    frames.append(made.FRAMES[link](1, made.datagram(1, 6, ack), 0))
    frames.append(made.FRAMES[link](1, b"Rc\x05\0" + bytes(30)))
    path = folder / "walk.pcap"
    path.write_bytes(made.pcap(frames, link))
    return path


@pytest.mark.extended
def test_one_sniffer_tells_who_heard_whom_losses_retransmissions_and_hidden_terminals(spark, tmp_path):
    found = rows(spark, [walked(tmp_path)], tmp_path / "out")
    heard = {(row["receiver"], row["sender"]): row for row in found["hearing"]}
    assert heard.keys() == {("walk", 0), ("walk", 1), ("walk", 2), ("0", 1), ("1", 0), ("1", 2), ("2", 1)}
    assert (heard["walk", 0]["beacons"], heard["walk", 0]["beacons_missed"], heard["walk", 0]["loss"]) == (4, 1, 0.2)
    assert (heard["walk", 0]["datagrams"], heard["walk", 0]["datagrams_missed"]) == (6, 1)
    assert heard["walk", 2]["signal_median"] == -60 and heard["1", 2]["said"] == 5
    assert [(row["a"], row["b"], row["receivers"]) for row in found["hidden"]] == [(0, 2, ["1", "walk"])]
    (channel,) = found["channels"]
    assert (
        channel["sender"],
        channel["receiver"],
        channel["transmissions"],
        channel["again"],
        channel["radio_retries"],
    ) == (0, 1, 2, 1, 1)
    (event,) = found["events"]
    assert (event["event"], event["transmissions"], event["reached"], event["acknowledged"]) == ("0.1.70007", 2, [1], 1)
    air = {row["type"]: row for row in found["airtime"]}
    assert air["HELLO"]["messages"] == 14 and air["EVENT"]["messages"] == 3
    hello = Phy().frame_time(24 + 4 + 8 + 20 + 8 + len(made.hello(1, 1, (0, 2))), 6e6)
    assert air["HELLO"]["airtime"] == pytest.approx(14 * hello, rel=0.05)
    (bad,) = found["malformed"]
    assert (bad["capture"], bad["what"], bad["rows"]) == ("walk", "epoch", 1)


@pytest.mark.extended
def test_the_command_on_captures_prints_and_writes(spark, tmp_path):
    path = walked(tmp_path, 1)
    done = here("frames", path, "--out", "out", cwd=tmp_path)
    assert done.returncode == 0
    assert (
        "18 frames, 17 of Roamcast, 1 malformed" in done.stdout
        and "have no rate" in done.stdout
        and "Hidden terminals" in done.stdout
    )
    assert pd.read_parquet(tmp_path / "out" / "hidden.parquet")[["a", "b"]].to_numpy().tolist() == [[0, 2]]
    assert here("frames", path, "--out", "out", cwd=tmp_path).returncode == 2


@pytest.mark.extended
def test_several_runs_and_captures_have_a_folder_of_tables_each(spark, ingested, tmp_path):
    run, path = ingested[0].path, walked(tmp_path)
    done = here("frames", run, path, "--out", "out", cwd=tmp_path)
    assert done.returncode == 0 and done.stdout.endswith("All rows: out\n") and done.stdout.count("frames, ") == 2
    for name, hidden in ((run.name, 3), ("captures", 1)):
        assert len(pd.read_parquet(tmp_path / "out" / name / "hidden.parquet")) == hidden
    shutil.copytree(run, tmp_path / "other" / run.name, ignore=shutil.ignore_patterns("tables", "captures"))
    (tmp_path / "other" / run.name / "captures").mkdir()
    shutil.copy(path, tmp_path / "other" / run.name / "captures")
    manifest = tmp_path / "other" / run.name / "manifest.json"
    manifest.write_text(json.dumps({**json.loads(manifest.read_text()), "started": "2026-01-01T00:00:00+00:00"}))
    done = here("frames", run, manifest.parent, "--out", "new", cwd=tmp_path)
    assert done.returncode == 2 and "have the same name" in done.stderr and not (tmp_path / "new").exists()


@pytest.mark.extended
def test_a_merge_of_several_captures_is_told(spark, tmp_path):
    """mergecap, or cat, makes one capture of two sniffers': what both heard stands there twice."""

    def capture_of(name: str, times: int, retry: bool = False) -> Path:
        sent = [
            (made.radiotap(0, made.hello(0, k)), made.radiotap(0, made.hello(0, k), retry=retry)) for k in range(1, 31)
        ]
        (tmp_path / name).write_bytes(
            made.pcap([frame for both in sent for frame in both[:times]], 127, step=1 / times)
        )
        return tmp_path / name

    found = show.of_captures(
        spark,
        [capture_of("merged.pcap", 2), capture_of("alone.pcap", 1), capture_of("retries.pcap", 2, retry=True)],
        (6e6, 24e6),
        None,
    )
    assert [note.partition(" although")[0] for note in found[2]] == ["merged repeats 30 of its 30 datagrams"]


@pytest.mark.extended
def test_a_number_that_begins_with_0_is_the_name_of_a_sniffer(spark, tmp_path):
    """Of a run 3.pcap is host 3's; what host 3 sent is a reception for 03.pcap."""
    asked = Asked(("03", "3"), (store._host("03"), store._host("3")), True, (6e6, 24e6), 0)
    assert asked.hosts == (None, 3) and store._host("0") == 0
    for name in asked.captures:
        (tmp_path / f"{name}.pcap").write_bytes(made.pcap([made.radiotap(3, made.hello(3, 1))], 127))
    pieces = [
        job.Piece("capture", part, asked.captures.index(part.capture), 1)
        for part in pcap.cut([tmp_path / f"{name}.pcap" for name in asked.captures])
    ]
    found = walk(job.told(spark, pieces, asked, None), asked)
    assert [row["receiver"] for row in found.hearing.to_pylist()] == ["03"]


@pytest.mark.extended
def test_a_sniffer_beside_the_captures_of_hosts(spark, copy, tmp_path):
    """Its name is no host's: it counts as a receiver, and no host's records are compared with it."""
    shutil.copy(walked(tmp_path), copy / "captures" / "walk.pcap")
    found = rows(spark, runs.read(copy), tmp_path / "out")
    assert {row["receiver"] for row in found["hearing"]} == {"walk", *map(str, range(5))}
    (event,) = (row for row in found["events"] if row["event"] == "0.1.70007")
    assert event["received"] == 0  # the sniffer is nobody to deliver to


def of_hosts(spark, captures: dict[int, bytes], folder: Path) -> Walk:
    """What captures of these hosts tell, without a run."""
    asked = Asked(tuple(map(str, captures)), tuple(captures), True, (6e6, 24e6), 0)
    pieces = []
    for number, (host, data) in enumerate(captures.items()):
        (folder / f"{host}.pcap").write_bytes(data)
        pieces += [job.Piece("capture", part, number, 1) for part in pcap.cut([folder / f"{host}.pcap"])]
    return walk(job.told(spark, pieces, asked, None), asked)


@pytest.mark.extended
def test_only_captures_of_the_whole_channel_tell_which_datagrams_were_missed(spark, tmp_path):
    """Radio 2 of the world hwsim hands up what is for 2 or for all; radio 3 here hands up everything."""
    event = made.message("EVENT", source=0, epoch=1, sequence=7, published=1.0, hop_count=0, attributes={}, payload=b"")
    sent = {
        2: [(1, None), (2, 2), (5, None)],
        3: [(1, None), (2, 2), (3, 1), (5, None)],
    }
    found = of_hosts(
        spark,
        {
            host: made.pcap(
                [
                    made.radiotap(
                        0, made.datagram(0, count, made.message("DATA", recipients=[[to, 9, count]], message=event)), to
                    )
                    if to is not None
                    else made.radiotap(0, made.hello(0, count))
                    for count, to in datagrams
                ],
                127,
            )
            for host, datagrams in sent.items()
        },
        tmp_path,
    )
    assert {row["receiver"]: row["datagrams_missed"] for row in found.hearing.to_pylist()} == {"2": None, "3": 1}


@pytest.mark.extended
def test_a_short_beacon_behind_a_long_one_numbers_on_modulo_16(spark, tmp_path):
    beacons = [
        made.hello(0, 1, sequence=1000),
        made.datagram(0, 2, made.message("BEAT", sequence=1002 % 16)),
        made.hello(0, 3, sequence=1005),
    ]
    (tmp_path / "walk.pcap").write_bytes(made.pcap([made.radiotap(0, beacon) for beacon in beacons], 127))
    (row,) = rows(spark, [tmp_path / "walk.pcap"], tmp_path / "out")["hearing"]
    assert (row["beacons"], row["beacons_missed"], row["loss"]) == (3, 3, 0.5)


@pytest.mark.extended
def test_a_capture_named_as_a_node_is_not_taken_for_it(spark, tmp_path):
    path = walked(tmp_path).rename(tmp_path / "1.pcap")
    heard = {(row["receiver"], row["sender"]): row for row in rows(spark, [path], tmp_path / "out")["hearing"]}
    assert heard["capture 1", 0]["said"] is None and heard["1", 0]["frames"] is None
    assert "treated as a sniffer" in show._numbered([path])[0] and show._numbered([tmp_path / "walk.pcap"]) == []


def test_a_folder_without_captures_is_an_error_and_no_empty_table(tmp_path):
    (tmp_path / "walk.txt").write_text("")
    with pytest.raises(FileNotFoundError, match="no file in it ends in"):
        pcap.files(tmp_path)


@pytest.mark.parametrize(
    ("scenario", "rates"),
    [
        ({"radio": {"base_rate": 1e6, "data_rate": 11e6}}, ((1e6, 11e6), True)),
        ({"node": {"base_rate": 2e6, "data_rate": 12e6}}, ((2e6, 12e6), True)),
        ({"node": {"base_rate": 2e6}}, ((2e6, 24e6), False)),
        ({"radio": {"base_rate": True, "data_rate": "x"}}, ((6e6, 24e6), False)),
        ({}, ((6e6, 24e6), False)),
    ],
)
def test_rates_that_a_scenario_does_not_state_are_a_guess_that_is_said(scenario, rates):
    assert show._rates(scenario) == rates


@pytest.mark.parametrize(
    ("command", "what", "why"),
    [
        ("ingest", "nothing", "no such folder"),
        ("ingest", "empty", "not a run directory"),
        ("ingest", "unfinished", "no readable manifest.json"),
        ("ingest", "run copy", "are the same run"),
        ("frames", "run", "has no captures"),
        ("frames", "empty", "not a run directory"),
        ("frames", "gone.pcap", "gone.pcap: no such file; give a capture"),
        ("frames", "text.pcap", "not a capture"),
        ("frames", "walk.pcap other/walk.pcap.gz", "have the same name"),
    ],
)
def test_what_cannot_be_read_is_one_sentence_and_nothing_is_begun(tmp_path, command, what, why):
    log = Log(2, 30.0)
    log.manifest["started"] = "2026-11-29T05:55:27+00:00"
    for name in ("run", "copy"):
        log.write(tmp_path / name)
    shutil.copytree(tmp_path / "run", tmp_path / "unfinished")
    (tmp_path / "unfinished" / "manifest.json").unlink()
    (tmp_path / "empty").mkdir()
    (tmp_path / "other").mkdir()
    (tmp_path / "text.pcap").write_text("not a capture at all, whatever")
    shutil.copy(walked(tmp_path), tmp_path / "other" / "walk.pcap.gz")
    done = here(command, *what.split(), cwd=tmp_path)
    assert done.returncode == 2 and why in done.stderr and done.stderr.count("\n") == 1
    assert not (tmp_path / "run" / "tables").exists()


def test_a_run_of_another_version_is_said(tmp_path):
    log = Log(2, 30.0)
    log.manifest["roamcast"] = "0.0.1"
    run = runs.read(log.write(tmp_path / "run"))
    assert "version 0.0.1" in store.check([run], __version__)[0] and store.check([run], "0.0.1") == []


def test_a_damaged_state_is_as_none(tmp_path):
    run = runs.read(Log(2, 30.0).write(tmp_path / "run"))
    run.tables.mkdir()
    for text in ("", "[]", "{", json.dumps({"form": 3}), "\0"):
        (run.tables / warehouse.STATE).write_text(text)
        assert warehouse.state(run) == {} and not warehouse.has_records(run)
    warehouse.write_state(run.tables, {"records": warehouse._records_state(run), "kinds": ["../../x"]})
    assert not warehouse.has_records(run)
    with pytest.raises(AnalysisError):
        list(frames.ingest([tmp_path / "nothing"], __version__))


def test_what_a_capture_heard_is_printed_before_what_nodes_said():
    hearing = pa.table({"receiver": ["10", "2", "walk"], "sender": [1, 1, 1], "frames": [None, None, 7]})
    assert show.ordered("hearing", hearing)["receiver"].to_pylist() == ["walk", "2", "10"]


@pytest.mark.extended
@pytest.mark.parametrize("command", ["analyse", "ingest", "frames"])
def test_every_command_names_another_version(spark, copy, capsys, command):
    manifest = copy / "manifest.json"
    manifest.write_text(json.dumps(json.loads(manifest.read_text()) | {"roamcast": "0.0.1"}))
    assert main([command, str(copy)]) == 0
    assert "was recorded by version 0.0.1" in capsys.readouterr().err
