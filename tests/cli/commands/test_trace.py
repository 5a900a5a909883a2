"""`roamcast trace`, on real traces and on small ones with ordinary flaws."""

import re
import shutil
import tomllib

import numpy as np
import pytest

from roamcast import mobility
from roamcast.analysis.io import run
from roamcast.analysis.report import run_details, trace_figures
from roamcast.cli import studies
from roamcast.cli.commands.trace.text import distributions, facts, with_flags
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


def test_inspect_summarizes_the_cleaning(trace):
    text = trace("inspect", "late.csv", "--range", 10).stdout
    assert "hosts down outside their records (1); time counted from 2023-11-14" in text
    assert "warning" not in text
    assert row(text, "partitions") == ["1.25", "1", "1", "1", "2", "2"]
    assert row(text, "inter-contact time (s)") == ["-"] * 6
    assert "40 s, ending at 1700000040 s" in trace("inspect", "late.csv", "--time-zero", "file").stdout


def test_a_host_that_vanishes_has_not_stopped(trace, tmp_path):
    (tmp_path / "x.csv").write_text(LATE.replace("40,ann,0", "40,ann,40"))
    assert row(trace("inspect", "x.csv").stdout, "speed (m/s)") == ["1.33", "1", "1", "1", "2", "2"]


def test_the_suggested_scenario_is_valid(trace, tmp_path):
    printed = trace("inspect", "late.csv", "--origin", -33.9, 18.4, "--range", 12.5).stdout
    table = printed[printed.index("[run]\n") :]
    assert "duration = 40\n" in table
    assert tomllib.loads(table)["radio"] == {"range": 12.5}
    assert "latitude -33.9, longitude 18.4" in printed
    assert tomllib.loads(table)["mobility"]["origin"] == [-33.9, 18.4]
    (tmp_path / "x.toml").write_text(table)
    assert here("check", "x.toml", cwd=tmp_path).returncode == 0


def test_every_command_shows_the_summary(trace, tmp_path):
    (tmp_path / "x.contacts").write_text("0 1 0 1\n")
    (tmp_path / "x.toml").write_text('[run]\nduration = 12\n[mobility]\ntrace = "x.contacts"\ntime_unit = "min"\n')
    summary = "2 hosts, 60 s, 1 contact; times in min"
    for done in (
        trace("inspect", "x.contacts", "--time-unit", "min"),
        trace("convert", "x.contacts", "x.conn", "--time-unit", "min"),
        here("check", "x.toml", cwd=tmp_path),
        here("run", "x.toml", "--no-analysis", "--no-capture", "--out", "run", cwd=tmp_path),
    ):
        assert f"{summary}\n" in done.stdout, done.stderr
    assert summary in run_details.provenance(run.read(tmp_path / "run")).values()


def test_a_sweep_shows_each_distinct_summary_once(tmp_path, capsys):
    (tmp_path / "x.contacts").write_text("0 1 0 1\n")
    (tmp_path / "x.toml").write_text('[run]\nduration = 12\n[mobility]\ntrace = "x.contacts"\n')
    grid = '[grid]\nmobility.time_unit = ["min", "h"]\nnode.hello_interval = [1, 2]\n'
    (tmp_path / "study.toml").write_text(f'base = "x.toml"\nseeds = "1-2"\n{grid}')
    studies.load(tmp_path / "study.toml", keep="tables")
    assert re.findall(r"x.contacts: 2 hosts, (\d+) s", capsys.readouterr().err) == ["60", "3600"]


def test_a_symlinked_trace_falls_back_to_the_side_files_of_its_target(trace, tmp_path):
    (tmp_path / "far").mkdir()
    (tmp_path / "far" / "x.movements").write_text("0 1 1 10 5 5\n")
    (tmp_path / "far" / "x.params").write_text("duration=600\n")
    (tmp_path / "link.movements").symlink_to("far/x.movements")
    assert row(trace("inspect", "link.movements").stdout, "duration")[0] == "600"
    assert "change the input" in trace("convert", "link.movements", "far/x.params", "--to", "csv").stderr
    (tmp_path / "link.params").write_text("duration=70\n")
    assert row(trace("inspect", "link.movements").stdout, "duration")[0] == "70"


def test_a_contact_trace_in_unix_time_has_statistics():
    links = np.array([(0, 1, 1e9, 1e9 + 10), (0, 1, 1e9 + 30, 1e9 + 40)], mobility.CONTACT)
    movement = mobility.Movement.of_contacts("abc", links, 1e9 + 40)
    network = statistics.network(movement, np.inf, *statistics.period(movement))
    text = "\n".join(facts(movement, "x", None, network, None) + distributions(3, None, network))
    assert row(text, "partitions")[0] == "2.5"
    assert row(text, "inter-contact time (s)")[0] == "20"
    assert "1 of 3 meet" in text
    assert "area" not in text
    assert "speed" not in text


def test_contacts_are_csv_and_the_summary_goes_to_stderr(trace):
    done = trace("contacts", "late.csv", "--range", 10)
    assert done.stdout == "host1,host2,start,end\nann,bob,15.0,25.0\n"
    assert "Trace: " in done.stderr


@pytest.mark.extended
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
    assert done.returncode == 2
    assert "would change the input" in done.stderr
    assert all((tmp_path / name).read_bytes() == original.read_bytes() for name, original in originals.items())


@pytest.mark.parametrize(
    ("words", "sentence"),
    [
        ((), "required: ACTION"),
        (("inspect", "missing.csv"), "missing.csv: no such file"),
        (("inspect", DRONES, "--zero-speed", "jump"), "found --zero-speed for a trace in bonnmotion"),
        (("inspect", DRONES, "--origin", "nan", 0), "--origin: invalid float value"),
        (("inspect", DRONES, "--origin", 91, 0), "found --origin 91.0 0.0"),
        (("contacts", DRONES), "give --range"),
        (("convert", DRONES, "x.unknown"), "give --to "),
        (("convert", DRONES, "x.tcl", "--range", 5), "found --range"),
        (("convert", DRONES, "x.tcl", "--sample", 5), "found --sample"),
        (("plot", DRONES, "--out", "missing"), "not a folder"),
    ],
)
def test_bad_input_gives_a_one_line_error_and_writes_nothing(trace, tmp_path, words, sentence):
    done = trace(*words)
    assert (done.returncode, done.stdout, done.stderr.count("\n")) == (2, "", 1)
    assert sentence in done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["late.csv"]


@pytest.mark.expensive
def test_plot_writes_three_figures_in_three_formats(trace, tmp_path):
    (tmp_path / "late.csv").write_text(
        LATE.replace("17000000", "") + "-20,cy,0,0\n0,cy,0,0\n100,cy,0,90\n110,cy,0,90\n"
    )
    summary = trace("plot", "late.csv", "--range", 10, "--gaps", "stay", "--max-gap", 50).stdout
    assert "20 s before time 0 not replayed" in summary
    for figure in ("paths", "network", "links"):
        for ending, magic in (("svg", b"<?xml"), ("pdf", b"%PDF"), ("png", b"\x89PNG")):
            assert (tmp_path / f"late-{figure}.{ending}").read_bytes().startswith(magic)


def test_the_figures_show_the_statistics(trace, tmp_path):
    movement = mobility.read(tmp_path / "late.csv", time_zero="first", absent="down")
    network = statistics.network(movement, 10.0, 0.0, 40.0)
    assert {axes.get_ylabel(): list(axes.lines[0].get_ydata()) for axes in trace_figures.over_time(network).axes} == {
        "mean node degree": [0, 0, 1, 0, 0, 0],
        "partitions": [1, 2, 1, 2, 1, 1],
        "hosts present": [1, 2, 2, 2, 1, 1],
    }
    assert trace_figures.durations(network).axes[0].lines[0].get_xydata().tolist() == [[0, 0], [10, 100]]
    bob = trace_figures.paths(statistics.legs(movement, 0.0, 40.0)).axes[0].lines[2]
    assert bob.get_xydata()[:2].tolist() == [[-20, 0], [20, 0]]


def test_advice_names_the_flag(trace, tmp_path):
    (tmp_path / "x.gpx").write_text(
        '<gpx><trk><trkseg><trkpt lat="1" lon="2"/><trkpt lat="1" lon="3"/></trkseg></trk></gpx>'
    )
    assert "or give --step, the seconds" in trace("inspect", "x.gpx").stdout
    assert with_flags("use step for it, or use max_gap = 5") == "use --step for it, or use --max-gap 5"


def test_a_single_host_is_not_called_connected(trace, tmp_path):
    (tmp_path / "x.csv").write_text("time,x,y\n0,0,0\n9,9,0\n")
    assert "connected  never more than one host" in trace("inspect", "x.csv", "--range", 10).stdout


@pytest.mark.parametrize("action", ["inspect", "contacts"])
@pytest.mark.parametrize(
    ("name", "text", "words"),
    [
        ("early.csv", "time_s,node,x_m,y_m\n-60,a,0,0\n-60,b,0,9\n30,a,0,0\n30,b,0,500\n", ("--range", "100")),
        ("early.contacts", "1 2 -60 -50\n1 2 10 20\n", ()),
    ],
)
def test_the_summary_mentions_time_before_zero(trace, tmp_path, action, name, text, words):
    (tmp_path / name).write_text(text)
    done = trace(action, name, *words)
    assert "60 s before time 0 not replayed" in done.stdout + done.stderr
    done = trace(action, name, *words, "--time-zero", "first")
    assert "before time 0" not in done.stdout + done.stderr


def test_the_mean_speed_includes_jumps(trace, tmp_path):
    (tmp_path / "a.dat").write_text("".join(f"{2 * k} 0\n" for k in range(11)))
    steps = trace("inspect", "a.dat", "--step", "1").stdout
    assert "mean speed 2 m/s" in steps
