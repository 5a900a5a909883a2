"""`roamcast trace`, on real traces and on small ones that leave questions open."""

from __future__ import annotations

import json
import re
import shutil
import tomllib

import numpy as np
import pytest

from roamcast import mobility
from roamcast.analysis import run, setting, traceplot
from roamcast.cli import tracetext
from roamcast.cli.commands import sweep
from roamcast.cli.commands._batch import run_batch
from roamcast.emulation.studies import engine
from roamcast.emulation.studies.backends import MEASURE
from roamcast.mobility import statistics
from tests.support.command import ROOT, here

TRACES = ROOT / "tests" / "data" / "traces"
DRONES = TRACES / "bonnmotion" / "rwp3d_15.movements.gz"
LATE = """time,node,x,y
1700000000,ann,0,0
1700000040,ann,0,0
1700000010,bob,-20,0
1700000030,bob,20,0
"""
ANSWERS = ("--time-zero", "first", "--absent", "down")


@pytest.fixture
def trace(tmp_path):
    """Runs the command in a folder that holds late.csv."""
    (tmp_path / "late.csv").write_text(LATE)
    return lambda *words: here("trace", *words, cwd=tmp_path)


def row(text: str, label: str) -> list[str]:
    return re.search(rf"(?m)^{re.escape(label)}  +(.*)", text)[1].split()


def test_inspect_agrees_with_bonnmotion():
    done = here("trace", "inspect", "topologies/traces/rwp50_ped.movements.gz", "--range", 100, cwd=ROOT)
    assert done.returncode == 0
    means = [row(done.stdout, label)[0] for label in ("contacts", "mean node degree", "link duration (s)")]
    assert means == ["458", "2.2", "108"]  # BonnMotion's


def test_inspect_names_the_flag_for_each_trouble(trace):
    done = trace("inspect", "late.csv", "--range", 10)
    assert done.returncode == 0 and "cover 40 s from 1700000000 s" in done.stdout
    assert "duration   40 s, ending at 1700000040 s" in done.stdout
    assert re.findall(r"(?m)^trouble: .*; use (\S+)", done.stdout) == ["--absent", "--time-zero"]
    answered = trace("inspect", "late.csv", "--range", 10, *ANSWERS).stdout
    assert "trouble" not in answered and row(answered, "partitions") == ["1.25", "1", "1", "1", "2", "2"]
    assert row(answered, "inter-contact time (s)") == ["-"] * 6


def test_a_host_that_vanishes_has_not_stopped(trace, tmp_path):
    (tmp_path / "x.csv").write_text(LATE.replace("40,ann,0", "40,ann,40"))
    assert row(trace("inspect", "x.csv", *ANSWERS).stdout, "speed (m/s)") == ["1.33", "1", "1", "1", "2", "2"]


def test_the_printed_table_works_in_a_scenario_once_its_choices_are_made(trace, tmp_path):
    printed = trace("inspect", "late.csv", "--origin", -33.9, 18.4, "--range", 12.5).stdout
    table = printed[printed.index("[run]\n") :]
    assert "duration = 40\n" in table and tomllib.loads(table)["radio"] == {"range": 12.5}
    assert "latitude -33.9, longitude 18.4" in printed and tomllib.loads(table)["mobility"]["origin"] == [-33.9, 18.4]
    for text, code in ((table, 2), (table.replace("\n# ", "\n"), 0)):
        (tmp_path / "x.toml").write_text(text)
        done = here("check", "x.toml", cwd=tmp_path)
        assert done.returncode == code, done.stderr


def test_the_units_that_were_assumed_are_said_wherever_a_trace_is_used(trace, tmp_path):
    (tmp_path / "x.contacts").write_text("0 1 0 1\n")
    (tmp_path / "x.toml").write_text('[run]\nduration = 12\n[mobility]\ntrace = "x.contacts"\ntime_unit = "min"\n')
    said = "times without a unit are read as min"
    for done in (
        trace("inspect", "x.contacts", "--time-unit", "min"),
        trace("convert", "x.contacts", "x.conn", "--time-unit", "min"),
        trace("plot", "x.contacts", "--time-unit", "min"),
        here("check", "x.toml", cwd=tmp_path),
        here("run", "x.toml", "--no-analysis", "--no-capture", "--out", "run", cwd=tmp_path),
    ):
        assert f"{said}\n" in done.stdout, done.stderr
    assert dict(setting.facts(run.read(tmp_path / "run")))["units of the trace"] == said
    assert f"units: {said}\n" in trace("contacts", "x.contacts", "--time-unit", "min").stderr
    for words in (("--seeds", "1", "--no-analysis"), ("--measure",)):
        assert f"in x.contacts, {said}\n" in here("run", "x.toml", *words, cwd=tmp_path).stderr


def test_a_sweep_says_once_for_each_way_to_read_a_trace_which_units_it_assumes(tmp_path, capsys):
    (tmp_path / "x.contacts").write_text("0 1 0 1\n")
    (tmp_path / "x.toml").write_text('[run]\nduration = 12\n[mobility]\ntrace = "x.contacts"\n')
    grid = '[grid]\nmobility.time_unit = ["min", "h"]\nnode.hello_interval = [1, 2]\n'
    (tmp_path / "study.toml").write_text(f'base = "x.toml"\nseeds = "1-2"\n{grid}')
    sweep.load(tmp_path / "study.toml")
    assert re.findall("in x.contacts, times without a unit are read as (.*)", capsys.readouterr().err) == ["min", "h"]


def test_a_batch_says_once_for_each_way_to_read_a_trace_which_units_it_assumes(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(
        engine, "run_all", lambda run, todo, ended, _: [ended(one, run(one)) for one in todo]
    )  # no Spark
    (tmp_path / "x.contacts").write_text("0 1 0 1\n")
    given = {"run.duration": 12, "mobility.trace": str(tmp_path / "x.contacts")}
    units = enumerate(("min", "min", "h"))
    runs = ({"key": f"r{k}", "parameters": given | {"mobility.time_unit": unit}} for k, unit in units)
    (tmp_path / "runs").write_text("\n".join(map(json.dumps, runs)))
    assert run_batch(str(tmp_path / "runs"), tmp_path / "out", MEASURE) == 0
    assert re.findall("in x.contacts, times without a unit are read as (.*)", capsys.readouterr().err) == ["min", "h"]


def test_a_link_to_a_trace_is_read_with_the_side_files_of_its_target_unless_it_has_its_own(trace, tmp_path):
    (tmp_path / "far").mkdir()
    (tmp_path / "far" / "x.movements").write_text("0 1 1 10 5 5\n")
    (tmp_path / "far" / "x.params").write_text("duration=600\n")
    (tmp_path / "link.movements").symlink_to("far/x.movements")
    assert row(trace("inspect", "link.movements").stdout, "duration")[0] == "600"
    assert "change the input" in trace("convert", "link.movements", "far/x.params", "--to", "csv").stderr
    (tmp_path / "link.params").write_text("duration=70\n")
    assert row(trace("inspect", "link.movements").stdout, "duration")[0] == "70"


@pytest.mark.parametrize("words", [["inspect"], ["contacts"], ["convert", "x.conn"]], ids=" ".join)
def test_a_doubled_trace_gets_the_note_that_a_run_gives(trace, tmp_path, words):
    for copies in (1, 2):
        (tmp_path / "x.movements").write_text("0 1 1 10 5 5\n0 9 9 10 7 7\n" * copies)
        done = trace(words[0], "x.movements", *words[1:], "--range", 10)
        assert ("2 of 4 hosts move exactly like" in done.stdout + done.stderr) == (copies == 2)


def test_a_contact_trace_in_unix_time_has_statistics():
    links = np.array([(0, 1, 1e9, 1e9 + 10), (0, 1, 1e9 + 30, 1e9 + 40)], mobility.CONTACT)
    movement = mobility.Movement.of_contacts("abc", links, 1e9 + 40)
    network = statistics.network(movement, np.inf, *statistics.period(movement))
    text = "\n".join(tracetext.facts(movement, "x", None, network, None) + tracetext.distributions(3, None, network))
    assert row(text, "partitions")[0] == "2.5" and row(text, "inter-contact time (s)")[0] == "20"
    assert "1 of 3 meet" in text and "area" not in text and "speed" not in text


def test_contacts_are_csv_and_notes_stay_out_of_it(trace):
    done = trace("contacts", "late.csv", "--range", 10, *ANSWERS)
    assert done.stdout == "host1,host2,start,end\nann,bob,15.0,25.0\n" and "note: " in done.stderr


def test_positions_become_a_contact_trace_with_the_same_statistics(trace):
    format = mobility.format_of(TRACES / "contacts" / "one_s_connectivity.txt")
    convert = ("convert", DRONES, "x.txt", "--to", format)
    assert "give --range" in trace(*convert).stderr
    assert "loss: positions are lost" in trace(*convert, "--range", 100).stdout
    before, after = trace("inspect", DRONES, "--range", 100).stdout, trace("inspect", "x.txt").stdout
    for label in ("pairs", "mean node degree", "partitions", "link duration (s)", "inter-contact time (s)"):
        assert row(before, label) == row(after, label)
    assert trace("contacts", "x.txt").stdout == trace("contacts", DRONES, "--range", 100).stdout != ""
    assert "leave the range out" in trace("inspect", "x.txt", "--range", 100).stderr
    assert "needs positions" in trace("convert", "x.txt", "x.movements").stderr


def test_convert_says_how_it_puts_meters_on_earth(trace):
    assert "due east and north" in trace("convert", DRONES, "x.csv", "--origin", 51.5, 0).stdout
    assert "due east and north" not in trace("convert", "x.csv", "y.csv", "--gaps", "line").stdout


def test_convert_prints_every_loss(trace, tmp_path):
    done = trace("convert", DRONES, "x.txt.gz", "--to", "scen")
    assert re.findall(r"(?m)^loss: (\w+)", done.stdout) == ["names", "heights"]
    back = mobility.read(tmp_path / "x.txt.gz")
    assert back.positions(99.0) == pytest.approx(mobility.read(DRONES).positions(99.0)[:, :2])


@pytest.mark.parametrize("target", ["x.movements.gz", "link/x.movements.gz", "x.movements"])
def test_convert_never_changes_its_input_or_its_side_file(trace, tmp_path, target):
    originals = {"x.movements.gz": DRONES, "x.params": DRONES.with_name("rwp3d_15.params")}
    for name, original in originals.items():
        shutil.copy(original, tmp_path / name)
    (tmp_path / "link").symlink_to(tmp_path)
    done = trace("convert", "x.movements.gz", target)
    assert done.returncode == 2 and "would change the input" in done.stderr
    assert all((tmp_path / name).read_bytes() == original.read_bytes() for name, original in originals.items())


@pytest.mark.parametrize(
    ("words", "sentence"),
    [
        ((), "found no ACTION"),
        (("inspect", "missing.csv"), "missing.csv: no such file"),
        (("inspect", DRONES, "--zero-speed", "jump"), "found --zero-speed for a trace in bonnmotion"),
        (("inspect", DRONES, "--origin", "nan", 0), '--origin: found "nan"'),
        (("inspect", DRONES, "--origin", 91, 0), "found --origin 91.0 0.0"),
        (("contacts", DRONES), "give --range"),
        (("contacts", "late.csv", "--range", 5, *ANSWERS[:2]), "use --absent"),
        (("convert", "late.csv", "x.tcl", *ANSWERS[2:]), "use --time-zero"),
        (("convert", DRONES, "x.tcl", "--max-speed", 1), "or raise --max-speed"),
        (("convert", DRONES, "x.unknown"), "give --to "),
        (("convert", DRONES, "x.tcl", "--range", 5), "found --range"),
        (("convert", DRONES, "x.tcl", "--sample", 5), "found --sample"),
        (("plot", DRONES, "--out", "missing"), "not a folder"),
    ],
)
def test_a_refusal_is_one_sentence_and_writes_nothing(trace, tmp_path, words, sentence):
    done = trace(*words)
    assert (done.returncode, done.stdout, done.stderr.count("\n")) == (2, "", 1) and sentence in done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["late.csv"]


def test_plot_writes_three_figures_in_three_formats_and_notes_what_they_leave_out(trace, tmp_path):
    (tmp_path / "late.csv").write_text(
        LATE.replace("17000000", "") + "-20,cy,0,0\n0,cy,0,0\n100,cy,0,90\n110,cy,0,90\n"
    )
    said = trace("plot", "late.csv", "--range", 10, "--gaps", "stay", "--max-gap", 50).stdout
    assert "trouble: " in said and "note: the first 20 s are before 0" in said and "note: jumps cover 90 m" in said
    for figure in ("paths", "network", "links"):
        for ending, magic in (("svg", b"<?xml"), ("pdf", b"%PDF"), ("png", b"\x89PNG")):
            assert (tmp_path / f"late-{figure}.{ending}").read_bytes().startswith(magic)


def test_the_figures_show_the_statistics(trace, tmp_path):
    movement = mobility.read(tmp_path / "late.csv", time_zero="first", absent="down")
    network = statistics.network(movement, 10.0, 0.0, 40.0)
    assert {axes.get_ylabel(): list(axes.lines[0].get_ydata()) for axes in traceplot.over_time(network).axes} == {
        "mean node degree": [0, 0, 1, 0, 0, 0],
        "partitions": [1, 2, 1, 2, 1, 1],
        "hosts present": [1, 2, 2, 2, 1, 1],
    }
    assert traceplot.durations(network).axes[0].lines[0].get_xydata().tolist() == [[0, 0], [10, 100]]
    bob = traceplot.paths(statistics.legs(movement, 0.0, 40.0)).axes[0].lines[2]
    assert bob.get_xydata()[:2].tolist() == [[-20, 0], [20, 0]]


def test_advice_names_the_flag(trace, tmp_path):
    (tmp_path / "x.gpx").write_text(
        '<gpx><trk><trkseg><trkpt lat="1" lon="2"/><trkpt lat="1" lon="3"/></trkseg></trk></gpx>'
    )
    assert "or give --step, the seconds" in trace("inspect", "x.gpx").stderr
    assert tracetext.with_flags("use step for it, or use max_gap = 5") == "use --step for it, or use --max-gap 5"


@pytest.mark.parametrize("error", [0, 200])
def test_a_lone_walker_is_not_called_connected_and_a_speed_spike_is_noted(trace, tmp_path, error):
    (tmp_path / "x.csv").write_text("time,node,x,y\n" + "".join(f"{t},a,{t},{error * (t == 9)}\n" for t in range(60)))
    printed = trace("inspect", "x.csv", "--range", 10).stdout
    assert "connected  never more than one host" in printed
    assert ("note: the top speed" in printed) == bool(error)


@pytest.mark.parametrize("radius", [100, 101])
def test_contacts_that_only_touch_the_range_are_noted(trace, tmp_path, radius):
    (tmp_path / "x.movements").write_text("0 0 0 40 40 0\n0 40 100 40 0 100\n")
    printed = trace("inspect", "x.movements", "--range", radius).stdout
    assert ("shorter than 1 ms (1 of 1)" in printed) == (radius == 100)


@pytest.mark.parametrize("action", ["inspect", "contacts"])
@pytest.mark.parametrize(
    ("name", "text", "words"),
    [
        ("early.csv", "time_s,node,x_m,y_m\n-60,a,0,0\n-60,b,0,9\n30,a,0,0\n30,b,0,500\n", ("--range", "100")),
        ("early.contacts", "1 2 -60 -50\n1 2 10 20\n", ()),
    ],
)
def test_what_happens_before_0_is_not_left_out_in_silence(trace, tmp_path, action, name, text, words):
    (tmp_path / name).write_text(text)
    done = trace(action, name, *words)
    assert "note: the first 60 s are before 0 and are left out; use --time-zero first" in done.stdout + done.stderr
    done = trace(action, name, *words, "--time-zero", "first")
    assert "before 0" not in done.stdout + done.stderr


def test_hosts_that_move_in_steps_do_not_pass_for_standing(trace, tmp_path):
    (tmp_path / "a.dat").write_text("".join(f"{2 * k} 0\n" for k in range(11)))
    steps = trace("inspect", "a.dat", "--step", "1").stdout
    assert "note: jumps cover 20 m, which speeds and pauses leave out; with them, the mean speed is 2 m/s" in steps
    assert "jumps" not in trace("inspect", "late.csv", *ANSWERS).stdout


@pytest.mark.parametrize("command", [("contacts",), ("convert", "x.contacts"), ("inspect",)])
@pytest.mark.parametrize("off", [0, 900])
def test_every_command_names_position_errors(trace, tmp_path, command, off):
    rows = "".join(f"{t},ann,{t},0\n{t},bob,{t},{50 + off * (t == 100)}\n" for t in range(0, 300, 5))
    (tmp_path / "x.csv").write_text("time,id,x,y\n" + rows)
    done = trace(command[0], "x.csv", *command[1:], "--range", "100")
    assert ("like position errors (2, the first: host bob at 95 s" in done.stdout + done.stderr) == bool(off)


@pytest.mark.parametrize("command", [("contacts",), ("convert", "x.contacts"), ("inspect",)])
def test_so_they_do_between_uneven_fixes(trace, tmp_path, command):
    times = np.cumsum(np.resize([3, 10, 5, 8], 60))
    rows = "".join(f"{t},ann,{t},0\n{t},bob,{t},{50 + 900 * (t == 104)}\n" for t in (0, *times))
    (tmp_path / "x.csv").write_text("time,id,x,y\n" + rows)
    done = trace(command[0], "x.csv", *command[1:], "--range", "100")
    assert (done.stdout + done.stderr).count("position errors") == 1


@pytest.mark.parametrize(("header", "times"), [("time,node,x,y", 1), ("time_s,node,x_m,y_m", 0)])
def test_units_are_said_once_and_only_if_they_are_assumed(tmp_path, header, times):
    def said(words: str) -> int:
        done = here(*words.split(), cwd=tmp_path)
        assert done.returncode == 0, done.stderr
        return len(re.findall(r"(?m)^.*(\bunits?\b|[:,] $).*", done.stdout + done.stderr))

    (tmp_path / "u.csv").write_text(f"{header}\n0,a,0,0\n0,b,10,0\n30,a,20,5\n30,b,30,9\n")
    (tmp_path / "u.toml").write_text('run.duration = 30\nmobility.trace = "u.csv"')
    assert said("trace inspect u.csv") == said("trace contacts u.csv --range 50") == times
    assert said("check u.toml") == said("run -q u.toml --no-analysis --out a") == times
    assert said("check a/scenario.toml") == said("run a/scenario.toml --no-analysis --out b") == 0
    assert said("trace inspect a/trace.movements.gz") == said("run a/scenario.toml --measure") == 0
