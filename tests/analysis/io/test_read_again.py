"""What a run left behind is read again later: files that were swapped, analyses that are stale, and means and figures
that must pass on what their runs say."""

from __future__ import annotations

import gzip
import json
import math
import os
import re
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.analysis import _save
from roamcast.analysis.captures import pcap, show, signal
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.findings import findings
from roamcast.analysis.io import run as runs
from roamcast.analysis.io import study_table, warehouse
from roamcast.analysis.quality import clocks
from roamcast.analysis.report.text import Summary
from roamcast.analysis.spark.local import Local
from roamcast.analysis.sql import over
from roamcast.analysis.stats import groups, seeds
from roamcast.emulation import runner
from roamcast.mobility import plugins
from roamcast.util import checksums
from tests.analysis.captures import test_signals
from tests.analysis.network import test_roaming
from tests.analysis.sql import test_over
from tests.analysis.stats import test_compare
from tests.analysis.support.rundirs import Log
from tests.support.command import here

CHAIN = Path(__file__).parents[3] / "topologies" / "chain-5.toml"


def analysed(path: Path) -> Path:
    found = findings(Local(), runs.read(path))
    _save(path / "summary.json", found.run, Summary("", [found.numbers], found.notes))
    return path


def chain(path: Path, **keys: object) -> Path:
    given = {"duration": 30, "window": [5, 15], **keys}
    return runner.run(topologies.load(CHAIN, {f"run.{key}": value for key, value in given.items()}), path)


@pytest.fixture(scope="module")
def two(tmp_path_factory):
    return [chain(tmp_path_factory.mktemp("seeds") / "run", seed=seed) for seed in (1, 2)]


@pytest.mark.parametrize("name", ["scenario.toml", "world.jsonl", "nodes/3.jsonl", "captures/2.pcap"])
def test_a_file_of_another_run_is_named(two, tmp_path, name):
    path = shutil.copytree(two[0], tmp_path / "run", copy_function=shutil.copy)
    assert runs.read(path).notes == runs.read(two[0]).notes and runs.file_notes(runs.read(path)) == []
    shutil.copy(two[1] / name, path / name)
    note = runs.read(path).notes[-1]
    assert note.startswith("files were changed after the run") and note.endswith(f": {name}")


def damage(file: Path) -> None:
    """Change one digit in the middle, and keep the size and the time."""
    before, text = file.stat(), file.read_bytes()
    at = text.index(b"1", len(text) // 2)
    file.write_bytes(text[:at] + b"2" + text[at + 1 :])
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))


@pytest.mark.parametrize("settled", [-1.0, 60.0])
def test_a_fingerprint_covers_every_byte(tmp_path, monkeypatch, settled):
    monkeypatch.setattr(checksums, "MIN_CACHE_AGE", settled)
    (file := tmp_path / "a").write_bytes(b"1" * 3 * checksums.CHUNK)
    before, changed = checksums.fingerprint(file), file.stat().st_ctime_ns
    while file.stat().st_ctime_ns == changed:
        damage(file)
    assert checksums.fingerprint(file) != before


def test_tables_of_a_damaged_copy_do_not_outlast_it(two, tmp_path):
    path = shutil.copytree(two[0], tmp_path / "run")
    damage(path / "nodes" / "3.jsonl")
    assert warehouse.has_records(runs.read(analysed(path)))
    shutil.copy2(two[0] / "nodes" / "3.jsonl", path / "nodes")
    assert not warehouse.has_records(runs.read(path))


@pytest.mark.parametrize("files", [None, [], {}, {"world.jsonl": "5 0123abcd"}, {"../a": "5 crc32:0123abcd"}])
def test_a_run_whose_files_cannot_be_checked_says_so(two, files):
    run = runs.read(two[0])
    assert runs.file_notes(replace(run, manifest=run.manifest | {"files": files})) == [runs.UNCHECKED]


@pytest.mark.extended
def test_an_edited_summary_and_tables_that_nothing_vouches_for_are_stale(two, tmp_path):
    run = runs.read(analysed(shutil.copytree(two[0], tmp_path / "run")))
    summary = groups._summary(run, ())
    assert groups.outdated(run, summary | {"numbers": summary["numbers"] | {"ratio": 0.5}})
    state = run.tables / warehouse.STATE
    state.write_text(json.dumps(warehouse.state(run) | {"disagreements": []}))
    assert not warehouse.has_records(run)
    state.unlink()
    assert groups._summary(run, ()) is None


def test_a_warm_up_that_was_edited_in_vain_is_named(two, tmp_path):
    scenario = shutil.copytree(two[0], tmp_path / "run") / "scenario.toml"
    scenario.write_text(re.sub("warm_up = .*", "warm_up = 12", scenario.read_text()))
    assert "run.warm_up = 12 has no effect: run.window begins at 5 s" in runs.read(scenario.parent).notes


def test_a_capture_may_be_packed_but_not_lost(two, tmp_path):
    captures = shutil.copytree(two[0], tmp_path / "run") / "captures"
    (captures / "1.pcap.gz").write_bytes(gzip.compress((captures / "1.pcap").read_bytes()))
    for name in ("1.pcap", "2.pcap"):
        (captures / name).unlink()
    [note] = runs.file_notes(runs.read(captures.parent))
    assert note.startswith("files were removed") and note.endswith(": captures/2.pcap")


@pytest.mark.extended
def test_frames_say_that_captures_were_cut_and_claim_no_agreement(spark, tmp_path):
    text = "\n".join(show.texts(spark, runs.read(chain(tmp_path / "run", capture_most=5000)), [], None))
    assert "reached run.capture_most" in text and "Frames against records" not in text


@pytest.mark.extended
def test_a_capture_without_a_frame_disagrees_with_the_records(spark, two, tmp_path):
    path = shutil.copytree(two[0], tmp_path / "run")
    os.truncate(path / "captures" / "2.pcap", pcap.HEAD)
    tables, *_ = show.of_run(spark, runs.read(path), (6e6, 24e6), None)
    assert set(tables["disagreements"]["node"].to_pylist()) == {2}


@pytest.mark.extended
def test_a_summary_is_stale_when_only_the_tables_followed_other_records(two, tmp_path):
    path = analysed(shutil.copytree(two[0], tmp_path / "run"))
    assert groups._summary(runs.read(path), ()) is not None
    shutil.copy(two[1] / "nodes" / "3.jsonl", path / "nodes")
    os.utime(path / "nodes" / "3.jsonl", (4, 4))  # as rsync keeps it
    with warehouse.growing(run := runs.read(path)) as folder:  # as `roamcast ingest` does
        warehouse.records(Local(), run, folder)
    assert groups._summary(run, ()) is None


@pytest.mark.extended
def test_a_figure_of_a_killed_run_knows_its_reconfigurations_and_says_what_the_analysis_said(tmp_path):
    path = test_over.chain(1, tmp_path / "run")
    (path / "manifest.json").write_text(json.dumps({"outcome": "killed"}))
    [chart] = over.charts([analysed(path)], "change", ["ratio"])
    assert "0.5 to 1" not in chart.missing
    assert any("the run was killed" in note for note in chart.notes)


@pytest.mark.extended
def test_a_figure_says_that_its_scenario_was_edited_or_its_runs_are_of_two_versions(tmp_path):
    paths = [analysed(test_over.chain(seed, tmp_path / str(seed))) for seed in (1, 2)]
    scenario, manifest = paths[0] / "scenario.toml", paths[1] / "manifest.json"
    scenario.write_text(scenario.read_text() + "# edited\n")
    manifest.write_text(json.dumps(json.loads(manifest.read_text()) | {"roamcast": "9.9"}))
    notes = "\n".join(over.charts(paths, "time", ["ratio"])[0].notes)
    assert f"{paths[0]} has changed since its analysis" in notes and "different versions" in notes


@pytest.mark.extended
def test_the_figure_of_a_study_tells_of_unsafe_runs_and_notes(tmp_path):
    rows = [
        study_table.Row("a", {}, 1, {"ratio": 0.5, "twice": 3.0}),
        study_table.Row("a", {}, 2, {"ratio": 0.6, "twice": 0.0}, notes="something"),
    ]
    study_table.write(tmp_path, study_table.Table([], rows))
    done = here("plot", tmp_path, cwd=tmp_path)
    assert "safety is VIOLATED in 1 of 2 runs" in done.stderr and "1 of 2 runs have notes" in done.stdout


def test_a_mean_says_when_some_runs_lack_the_number():
    numbers = [test_compare.NUMBERS | {"heal_tables": value} for value in (2.0, math.nan, 4.0)]
    [line] = [line for line in Summary("", numbers).table().splitlines() if "only" in line and "runs have it" in line]
    assert "tables right again" in line and "only 2 of 3 runs have it" in line


def test_runs_on_networks_of_different_scripts_are_not_compared(tmp_path):
    paths = [test_compare.made(tmp_path / str(seed), seed) for seed in (1, 2)]
    for path in paths:
        (path / "topology.py").write_text(f"POWER = {path.name}\n")
    with pytest.raises(AnalysisError, match="topology.py: the script that built the network differs"):
        test_compare.compare(paths)


def test_a_comparison_says_which_side_ran_in_virtual_time(tmp_path):
    paths = [test_compare.made(tmp_path / name, run__world="netns") for name in "ab"]
    manifest = paths[1] / "manifest.json"
    manifest.write_text(json.dumps(json.loads(manifest.read_text()) | {"fidelity": {"virtual_time": "uml"}}))
    [note] = test_compare.compare(paths).notes
    assert note.startswith("right, seeds 1: ran in virtual time in uml")


def test_a_device_that_restarts_has_each_attachment_once(tmp_path):
    log, device = Log(4, 60.0), test_roaming.DEVICE
    log.up(*range(4))
    test_roaming.moved(log, 5.0, 0, 1, [], None, waited=True)
    log.add(-1, 20.0, "host_down", host=device, how="crash")
    log.up(device, t=25.0, epoch=2)
    test_roaming.moved(log, 26.0, 1, 1, [], None)
    numbers = findings(Local(), runs.read(log.write(tmp_path / "run"))).numbers
    assert [numbers[key] for key in ("roam_attachments", "roam_waited", "roam_moves")] == [2, 1, 0]


def test_signals_from_before_the_run_or_from_other_nodes_are_said(tmp_path):
    log = Log(3, 30.0)
    log.manifest["epoch"] = 110.0  # the first frame is from 100 s
    path = log.write(tmp_path / "run")
    (path / "captures").mkdir()
    test_signals.capture(path / "captures" / "0.pcap", [test_signals.datagram(host) for host in [7] + [1] * 20])
    found = signal.signals(Local(), runs.read(path), signal.captured(runs.read(path))[0], tmp_path)
    assert signal.broken_off(found._replace(spans={}), 30.0) == [
        "the signals include frames from nodes that are not in this run: 7"
    ]
    assert "was made from -10 to 10 s" in signal.broken_off(found._replace(spans={0: (-10, 10)}), 30.0)[1]


def test_two_clocks_may_be_apart_by_both_their_errors(tmp_path):
    told = [{"node": node, "by": "datagrams", "wrong": wrong} for node, wrong in enumerate((0.0, 0.002, 0.003))]
    assert "agree to 5.0 ms" in clocks.notes(tmp_path, {"clocks": told})[0]


def test_a_summary_is_stale_when_a_metric_from_outside_has_other_code(tmp_path, monkeypatch):
    path = test_over.chain(1, tmp_path / "run")
    for name in ("first", "second"):
        (tmp_path / f"{name}.py").write_text(f"{plugins.METRICS[2]} = []  # {name}\n")
    monkeypatch.setenv(plugins.METRICS[1], str(tmp_path / "first.py"))
    assert groups._summary(runs.read(analysed(path)), ()) is not None
    monkeypatch.setenv(plugins.METRICS[1], str(tmp_path / "second.py"))
    assert groups._summary(runs.read(path), ()) is None


@pytest.mark.parametrize("growing", [warehouse.growing, lambda run: show.growing(run.path / "out")])
def test_an_interrupt_leaves_nothing_although_tasks_go_on_writing(tmp_path, monkeypatch, growing):
    run, rmdir = runs.read(Log(2, 60.0).write(tmp_path / "run")), os.rmdir
    before, late = os.listdir(run.path), ["part-0", "part-1"]

    def overtaken(path, **more):
        if late:
            Path(path, late.pop()).touch()
        rmdir(path, **more)

    with pytest.raises(KeyboardInterrupt), growing(run):
        monkeypatch.setattr(os, "rmdir", overtaken)
        raise KeyboardInterrupt
    assert os.listdir(run.path) == before and not late


@pytest.mark.extended
@pytest.mark.parametrize("name", ["outcomes", "radio_links", "tree_links"])
def test_a_table_of_another_run_makes_the_analysis_stale(two, tmp_path, name):
    path = analysed(shutil.copytree(two[0], tmp_path / "run"))
    other = analysed(chain(tmp_path / "other", seed=2, duration=31)) / "tables" / f"{name}.parquet"
    assert groups._summary(runs.read(path), ()) is not None
    (path / "tables" / other.name).rename(tmp_path / "old")
    other.rename(path / "tables" / other.name)
    assert "has changed since its analysis" in groups.caveats(runs.read(path))[0]


@pytest.mark.parametrize("name", [groups.LOG, groups.TRACE])
def test_runs_say_when_a_file_that_they_must_share_is_gone(two, tmp_path, name):
    paths = [shutil.copytree(one, tmp_path / str(k)) for k, one in enumerate(two)]
    (paths[0] / name).unlink(missing_ok=True)
    for path in paths:
        with (path / "scenario.toml").open("a") as file:
            file.write(f'[replayed]\nfile = "{name}"\n')
    assert f"{paths[0]} has no {name}" in "".join(seeds.samples([runs.read(path) for path in paths])[1])
    assert "has no" not in "".join(seeds.samples([runs.read(path) for path in two])[1])


@pytest.mark.parametrize("change", ["joined", "cp1252"])
def test_the_table_of_a_study_is_held_against_itself(tmp_path, change):
    rows = [
        study_table.Row("fast", {"k": k if change == "joined" else 1}, k, {"ratio": 1.0}, notes="±") for k in (1, 2)
    ]
    study_table.write(tmp_path, study_table.Table([study_table.Column("k", "", "", "")], rows))
    if change == "joined":
        with pytest.raises(AnalysisError, match="found the setting fast with different values"):
            study_table.read(tmp_path)
    else:  # as a spreadsheet saves it
        (tmp_path / "runs.csv").write_text((tmp_path / "runs.csv").read_text().replace(",2,", ",3,"), change)
        assert study_table.read(tmp_path).edited


@pytest.mark.extended
@pytest.mark.parametrize("damage", ["another run's", "a bit", "a copy beside it"])
def test_ingested_tables_that_were_swapped_or_damaged_are_not_used_again(two, tmp_path, damage):
    path, other = (analysed(shutil.copytree(one, tmp_path / str(k))) for k, one in enumerate(two))
    numbers = json.loads((path / "summary.json").read_text())["numbers"]
    if damage == "a bit":
        [part] = (path / "tables" / "delivered.parquet").iterdir()
        data = part.read_bytes()
        part.write_bytes(data[:60] + bytes([data[60] ^ 64]) + data[61:])
    elif damage == "a copy beside it":
        [part] = (path / "tables" / "delivered.parquet").iterdir()
        shutil.copy(part, part.with_name(f"Copy of {part.name}"))
    else:
        shutil.copy(other / "tables" / warehouse.HANDED, path / "tables")
    was_used = warehouse.has_records(runs.read(path))
    assert json.loads((analysed(path) / "summary.json").read_text())["numbers"] == numbers and not was_used
