"""Quoted keys, tables as values, glued lines and the options of pcapng are read as written, noted or refused."""

from __future__ import annotations

import io
import json
import struct
from pathlib import Path
from types import SimpleNamespace

import pytest

from roamcast import mobility, topologies
from roamcast.analysis import ingest, local, signals
from roamcast.analysis.frames import capture, layers, table
from roamcast.analysis.frames.pcapng import BYTE_ORDER, FILTERED, SECTION
from roamcast.analysis.run import Run
from roamcast.cli.commands import collect, dissect, pub, radio, run
from roamcast.cli.errors import UserError
from roamcast.emulation.studies import backends
from roamcast.emulation.studies import study as sweep
from roamcast.node import lines
from roamcast.topologies import ScenarioError, study
from tests.cli.test_nothing_dropped import LEG, STILL, arguments, load, write

BEACON = b"\x80" + bytes(39)


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write("x.toml", STILL)


def settings(text):
    found = study.load(write("study.toml", f'base = "x.toml"\nseeds = "1-3"\n{text}'))
    return found.keys, [sweep._tables(setting.scenario) for setting in found.settings]


@pytest.mark.parametrize("quoted, name", [('"a.zipf"', "a.zipf"), ("'a.b'", "a.b"), ('"a"', "a"), (r'"a\"b"', 'a"b')])
def test_a_name_in_quotes_is_one_name(quoted, name):
    key = f"workload.event.{quoted}"
    for text in (f"[grid]\n{key} = [3]", f"[[settings]]\n{key} = 3"):
        assert settings(text)[1][0]["workload"]["event"] == {name: 3}
    assert topologies.load("x.toml", run._overrides(arguments(run, f"x --set {key}=3"))).workload.event == {name: 3}
    assert backends.tables_of({key: 3}) == {"workload": {"event": {name: 3}}}


@pytest.mark.parametrize("words", ['workload.event."a=1', "workload.event.a=12#3", 'run."seed"=1 --seed 2'])
def test_set_refuses_open_quotes_comments_and_a_second_spelling(words):
    with pytest.raises(UserError, match="--set"):
        run._overrides(arguments(run, f"x --set {words}"))


@pytest.mark.parametrize(
    "text, value",
    [("grid.workload.event.a = [{exponential = 3}]", {"exponential": 3}), ("grid.hosts.count = [1]", 1)],
)
def test_the_table_of_a_study_has_the_value_of_each_key(text, value):
    write("x.tcl", LEG.replace("(0)", "(7)"))
    write("x.toml", 'run.duration = 60\nmobility.trace = "x.tcl"\nmobility.unplaced = "origin"')
    keys, (tables,) = settings(text)
    assert sweep._values(tables, keys) == {keys[0]: value}


def test_a_sweep_tells_orders_of_draws_apart():
    _, (one, other) = settings("grid.workload.event = [{a.zipf = 3, b.zipf = 9}, {b.zipf = 9, a.zipf = 3}]")
    assert sweep._key(one) != sweep._key(other)


@pytest.mark.parametrize("draw", ["uniform = [-1e308, 1e308]", "choice = [1, 2], weights = [1e308, 1e308]"])
def test_a_distribution_that_overflows_is_refused(draw):
    with pytest.raises(ScenarioError):
        load(f"{STILL}workload.event.a = {{{draw}}}")


def test_quotes_do_not_become_part_of_a_column_name():
    write("x.csv", 'time, host, "a"\n20,1,5\n')
    with pytest.raises(ScenarioError, match="quotes"):
        load(STILL + 'workload.log = "x.csv"')


def test_pub_skips_a_byte_order_mark_and_refuses_a_list():
    assert list(pub.events({}, io.StringIO("\ufeffa=b\n"))) == [{"a": "b"}]
    with pytest.raises(UserError):
        list(pub.events({}, io.StringIO('[{"a":"x=1"}]')))


@pytest.mark.parametrize("number", [b"9007199254740993.0", b"1e-400"])
def test_the_control_socket_rounds_no_number(number):
    assert lines.decode(b'{"a": 0.10000000000000001}') == {"a": 0.1}
    with pytest.raises(lines.BadLine, match="more digits"):
        lines.decode(b'{"a": %s}' % number)


@pytest.mark.parametrize("line", ["$god_ set-dist 0 1 1", '$ns_ at 2 "$god_ set-dist 0 1 1"', "$god_ new_node $n "])
def test_a_leg_glued_to_a_line_for_god_is_refused(line):
    with pytest.raises(mobility.TraceError):
        mobility.read(write("x.tcl", LEG + line + LEG))


@pytest.mark.parametrize(
    "line, said", [("# nodes: 5", "header that differs"), ("set node_(0) [$ns_ node];" * 2, "new node")]
)
def test_a_second_header_and_a_second_node_of_one_name_are_noted(line, said):
    found = mobility.read(write("x.tcl", f"# nodes: 1, pause: 2, max time: 300\n{LEG}{line}\n"))
    assert said in " ".join(found.notes)
    assert found.duration == 300


def test_a_parameter_with_a_colon_is_noted_whatever_follows():
    write("x.params", "nn=1\nduration: 50 # was=40\n")
    assert "expected key=value" in " ".join(mobility.read(write("x.movements", "0 1 1 10 30 20\n")).notes)


def test_radio_down_takes_no_network():
    with pytest.raises(UserError, match="radio up"):
        radio._wanted(arguments(radio, "down wlan0 --country DE"))


def test_a_master_without_an_analysis_is_refused():
    with pytest.raises(UserError, match="--master"):
        run.run(arguments(run, "x.toml --no-analysis --master local"))


def test_collect_says_what_it_takes_from_a_scenario(capsys):
    write("0.jsonl", json.dumps({"t": 0.0, "node": 0, "kind": "node_started", "epoch": 1, "version": "1"}) + "\n")
    collect.run(arguments(collect, "0.jsonl --out out --config x.toml"))
    assert "only its table [node]" in capsys.readouterr().err


def block(kind, body):
    size = struct.pack("<I", len(body) + 12)
    return struct.pack("<I", kind) + size + body + size


def packet(options=b"", kind=6, first=0):
    return block(kind, struct.pack("<5I", first, 0, 1, 40, 40) + BEACON + options)


def pcapng(blocks):
    head = block(SECTION, struct.pack("<IHHq", BYTE_ORDER, 1, 0, -1))
    Path("x.pcapng").write_bytes(head + block(1, struct.pack("<II", layers.IEEE802_11, 0)) + blocks)
    return Path("x.pcapng")


def rows(blocks):
    return next(table.batches(capture.parts(pcapng(blocks))[0], "x")).to_pylist()


@pytest.mark.parametrize(
    "blocks",
    [
        packet(struct.pack("<HHQ", 4, 8, 9)),
        packet(kind=2, first=9 << 16),
        block(5, struct.pack("<12xHHQ", 5, 8, 9)) + packet(),
    ],
    ids=["packet", "old packet", "statistics"],
)
def test_packets_that_a_capture_missed_are_listed(blocks):
    missed, kept = rows(blocks)
    assert "missed 9 packets" in missed["malformed"] and kept["malformed"] is None
    assert signals.heard(0, pcapng(blocks), 0.0)[1] == 1


def test_the_flags_of_a_frame_count():
    assert rows(packet(struct.pack("<HHI", 2, 4, 4 << 5)))[0]["air"] == len(BEACON)
    assert "errors" in rows(packet(struct.pack("<HHI", 2, 4, 1 << 24)))[0]["malformed"]
    assert "PLCP" in layers.read(layers.RADIOTAP, 52, struct.pack("<HHII", 0, 12, 1 << 14, 2) + BEACON).fault


@pytest.mark.parametrize("rest", [packet(), b""], ids=["middle", "last"])
def test_dissect_does_not_take_damage_for_the_end(rest):
    assert len(list(dissect.lines(pcapng(packet() * 2)))) == 2
    with pytest.raises(ValueError, match="is missing"):
        list(dissect.lines(pcapng(packet() + packet()[:-4] + bytes(4) + rest)))


def test_a_record_with_damaged_text_is_counted_as_malformed():
    line = b'{"t":1,"node":0,"kind":"node_started","epoch":1,"version":"%s"}\n'
    Path("0.jsonl").write_bytes(line % b"\xff" + line % "\ufffd".encode())
    found = ingest.ingest(local.Local(), [Path("0.jsonl")], Path())
    assert (found.malformed, found.counts) == ({"0.jsonl": 1}, {"node_started": 1})


def test_a_stray_key_next_to_the_table_of_a_host_is_refused():
    with pytest.raises(ScenarioError, match="found 5"):
        topologies.build({"hosts": {"each": 5, "0": {"node": True}}, "mobility": {"positions": [[0, 0], [1, 1]]}})


@pytest.mark.parametrize("epoch", ["1767225600", True, [1]])
def test_a_damaged_epoch_is_not_replaced_by_the_start(epoch):
    manifest = {"started": "2026-12-25T00:00:00+00:00"}
    assert Run.began.fget(SimpleNamespace(manifest=manifest)) is not None
    assert Run.began.fget(SimpleNamespace(manifest=manifest | {"epoch": epoch})) is None


def test_dissect_adds_the_time_offset_of_each_interface():
    shifted = block(1, struct.pack("<IIHHq", layers.IEEE802_11, 0, 14, 8, 3661))
    told = dissect.lines(pcapng(shifted + packet(first=1) + packet()))
    assert [line[:15] for line in told] == ["01:01:01.000001", "00:00:00.000001"]


@pytest.mark.parametrize("value", ["workload.log=log.csv", 'workload={log="log.csv"}', "mobility.trace=log.csv"])
def test_a_path_that_means_one_file_here_and_another_beside_the_scenario_is_refused(tmp_path, monkeypatch, value):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "old").mkdir()
    (tmp_path / "old" / "log.csv").touch()
    assert run._overrides(arguments(run, f"old/x.toml --set {value}"))
    (tmp_path / "log.csv").touch()
    assert run._overrides(arguments(run, f"x.toml --set {value}"))
    with pytest.raises(UserError, match="both in the current folder and next to the scenario"):
        run._overrides(arguments(run, f"old/x.toml --set {value}"))


@pytest.mark.parametrize("wanted", [b"ether broadcast", b""])
def test_a_capture_filter_is_listed(wanted):
    option = struct.pack("<HHx", 11, 1 + len(wanted)) + wanted + bytes(-(1 + len(wanted)) % 4)
    blocks = block(1, struct.pack("<II", layers.IEEE802_11, 0) + option) + packet(first=1)
    assert [row["malformed"] for row in rows(blocks)] == [*[FILTERED] * bool(wanted), None]
    assert len(list(dissect.lines(pcapng(blocks)))) == 1 + bool(wanted)
    assert not signals.heard(0, pcapng(blocks), 0.0).damaged
