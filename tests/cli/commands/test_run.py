"""`roamcast run`: its output, its exit codes, and the files that it leaves."""

import json
import re
import signal
import subprocess
import time

import pytest

from roamcast import topologies
from roamcast.emulation import records, runner
from roamcast.emulation.capture import pcap
from tests.support.command import ROOT, here, roamcast, start

PARK = (ROOT / "topologies" / "park-12.toml").read_text()


BAD = {
    "wrong type": (PARK.replace("duration = 120", 'duration = "long"'), "run.duration", "a number"),
    "unknown key": (PARK.replace("range = 150", "rang = 150"), "radio.rang", 'did you mean "range"'),
    "impossible pair": (PARK.replace("warm_up = 20", "warm_up = 120"), "run.warm_up", "less than run.duration"),
    "missing trace": (
        re.sub(r"(?s)model = .*?pause[^\n]*", 'trace = "gone.movements"', PARK),
        "mobility.trace",
        "gone.movements",
    ),
    "trace too short": (
        re.sub(r"(?s)model = .*?pause[^\n]*", 'trace = "two.movements"', PARK).replace("count = 12", "count = 2"),
        "run.duration",
        "at most 50",
    ),
    "too few hosts in the trace": (
        re.sub(r"(?s)model = .*?pause[^\n]*", 'trace = "two.movements"', PARK).replace(
            "duration = 120", "duration = 40"
        ),
        "hosts.count",
        "at most 2",
    ),
    "no filter": (PARK + '\n[[workload.subscribe]]\nfilter = "value >"\n', "workload.subscribe[0].filter", "column"),
    "not TOML": ("[run\n", "not TOML", "correct that line"),
}


@pytest.mark.parametrize("name", BAD)
def test_bad_input_gives_one_line_with_file_key_and_hint_and_starts_nothing(tmp_path, name):
    text, key, cure = BAD[name]
    # The times are not round, because a run may outlast handwritten paths.
    (tmp_path / "two.movements").write_text("0 1 1 17.318 1 9 50 1 20\n0 5 5 31.077 5 8 50 5 30\n")
    (tmp_path / "bad.toml").write_text(text)
    shown = here("run", "bad.toml", cwd=tmp_path)
    assert shown.returncode == 2
    assert shown.stdout == ""
    assert re.fullmatch(r"roamcast: bad\.toml: [^\n]+\n", shown.stderr), shown.stderr
    assert key in shown.stderr
    assert cure in shown.stderr
    assert sorted(file.name for file in tmp_path.iterdir()) == ["bad.toml", "two.movements"]


def test_a_missing_scenario_is_reported(tmp_path):
    shown = here("run", "nowhere.toml", cwd=tmp_path)
    assert shown.returncode == 2
    assert shown.stderr.startswith("roamcast: nowhere.toml: no such file")
    assert list(tmp_path.iterdir()) == []


@pytest.mark.expensive
def test_a_run_prints_its_directory_and_progress(tmp_path):
    (tmp_path / "walk.toml").write_text(PARK)
    shown = roamcast("run", "walk.toml", "--seed", 5, "--no-analysis", cwd=tmp_path)
    assert shown.returncode == 0
    [directory] = (tmp_path / "runs").iterdir()
    assert re.fullmatch(r"walk-s5-\d{8}-\d{6}", directory.name)
    assert f"runs/{directory.name}" in shown.stdout
    assert re.search(r"^\d+ of 120 s, [\d,]+ delivered, \d+ s left$", shown.stderr, re.MULTILINE)
    assert "seed = 5" in (directory / "scenario.toml").read_text()
    again = here("run", "walk.toml", "--no-analysis", "--out", directory, cwd=tmp_path)
    assert again.returncode == 2
    assert "exists already" in again.stderr


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_ctrl_c_keeps_what_was_recorded(tmp_path, number):
    (tmp_path / "long.toml").write_text(PARK.replace("duration = 120", "duration = 36000"))
    process = start("run", "long.toml", "--no-analysis", "--out", "run", cwd=tmp_path)
    world = tmp_path / "run" / "world.jsonl"
    deadline = time.monotonic() + 600
    while not (world.exists() and any(record["t"] > 10 for record in records.read(world))):
        assert process.poll() is None
        assert time.monotonic() < deadline
        time.sleep(0.05)
    process.send_signal(number)
    out, err = process.communicate(timeout=600)
    assert process.returncode == 130
    assert "Interrupted: the run stopped after" in out
    assert "Traceback" not in err
    found = json.loads((tmp_path / "run" / "manifest.json").read_text())
    assert found["outcome"] == "interrupted"
    assert 10 < found["ended"] < 36000
    last = [record["t"] for record in records.read(world)][-1]
    assert found["ended"] - 2 < last <= found["ended"]
    for host in range(12):
        text = (tmp_path / "run" / "nodes" / f"{host}.jsonl").read_bytes()
        assert text.endswith(b"\n")
        assert len(list(pcap.read(tmp_path / "run" / "captures" / f"{host}.pcap"))) > 5


@pytest.fixture
def small_disk(tmp_path, request):
    """A file system of 1 MB, or of the parameter's size. Mounting it needs root."""
    size = getattr(request, "param", "1m")
    place = tmp_path / "small"
    place.mkdir()
    done = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", place], capture_output=True, check=False
    )
    if done.returncode:
        pytest.skip("mounting a file system needs root; the file size limit's test covers the same code")
    yield place
    subprocess.run(["umount", place], check=True)


@pytest.mark.expensive
def test_a_full_disk_ends_the_run_and_keeps_what_was_written(tmp_path, small_disk):
    (tmp_path / "walk.toml").write_text(PARK)
    shown = roamcast("run", "walk.toml", "--out", small_disk / "run", cwd=tmp_path)
    assert shown.returncode == 1
    assert "Traceback" not in shown.stderr
    assert "The disk is full" in shown.stdout
    assert f"free some space, then: roamcast analyse {small_disk / 'run'}" in shown.stdout
    found = json.loads((small_disk / "run" / "manifest.json").read_text())
    assert found["outcome"] == "disk_full"
    assert 0 < found["ended"] < 120
    times = [record["t"] for record in records.read(small_disk / "run" / "world.jsonl")]
    assert times == sorted(times)
    assert times
    for file in (small_disk / "run" / "captures").iterdir():
        if file.stat().st_size >= 24:
            list(pcap.read(file))


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("small_disk", ["300k", "3m"], indirect=True)
def test_on_a_full_disk_records_come_before_captures(tmp_path, small_disk):
    scenario = topologies.load(ROOT / "topologies" / "park-12.toml", {"run.capture": True})
    cut = runner.run(scenario, small_disk / "run")
    manifest = json.loads((cut / "manifest.json").read_text())
    assert manifest["outcome"] == "disk_full"
    whole = runner.run(scenario, tmp_path / "whole")
    for name in ["world.jsonl", *(f"nodes/{host}.jsonl" for host in range(12))]:
        kept, expected = (
            [record for record in records.read(run / name) if record["t"] < manifest["ended"]] for run in (cut, whole)
        )
        assert kept == expected != []


@pytest.mark.expensive
@pytest.mark.usefixtures("no_bytecode")
def test_the_file_size_limit_ends_the_run_in_the_same_way(tmp_path):
    import resource

    (tmp_path / "walk.toml").write_text(PARK)
    shown = roamcast(
        "run",
        "walk.toml",
        "--no-analysis",
        "--out",
        "run",
        cwd=tmp_path,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (60_000, 60_000)),
    )
    assert shown.returncode == 1, shown.stderr
    assert "The disk is full" in shown.stdout, shown.stderr
    assert json.loads((tmp_path / "run" / "manifest.json").read_text())["outcome"] == "disk_full"


@pytest.mark.expensive
@pytest.mark.parametrize("limit", [1_000, 64_000])
@pytest.mark.usefixtures("no_bytecode")
def test_a_disk_too_full_for_the_run_directory_leaves_nothing_behind(tmp_path, limit):
    import resource

    (tmp_path / "walk.toml").write_text(PARK)
    shown = roamcast(
        "run",
        "walk.toml",
        "--no-analysis",
        cwd=tmp_path,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (limit, limit)),
    )
    if limit == 1_000:
        assert shown.returncode == 2
        assert "cannot be created: manifest.json: File too large; free some space" in shown.stderr
        assert list((tmp_path / "runs").iterdir()) == []
    else:
        assert shown.returncode == 1, shown.stderr
        assert "The disk is full" in shown.stdout, shown.stderr
    assert "Traceback" not in shown.stderr


@pytest.mark.parametrize(
    ("name", "folder"),
    [
        ("../../out", "out"),
        (".", "run"),
        ("</script> & co", "script-co"),
        ("\U0001f600" * 64, "run"),
        ("\u6f22" * 64, "\u6f22" * 42),
    ],
)
def test_a_runs_name_is_never_a_path(name, folder):
    from roamcast.emulation import rundir

    path = rundir.default_path(name, 1)
    assert path.parts[0] == "runs"
    assert len(path.parts) == 2
    assert path.name.rsplit("-s1-", 1)[0] == folder


CHAIN = ROOT / "topologies" / "chain-5.toml"


@pytest.mark.extended
def test_measure_prints_a_brief_table_and_writes_nothing(tmp_path):
    brief, full, as_json = (
        here("run", CHAIN, "--measure", *more, cwd=tmp_path) for more in ([], ["--full"], ["--json"])
    )
    numbers = json.loads(as_json.stdout)["numbers"]
    assert numbers["delivered"] > 0
    assert re.search(rf"delivered in time +{numbers['delivered']} ", brief.stdout)
    assert len(brief.stdout.splitlines()) <= 17
    assert "radio busy" in full.stdout
    assert "radio busy" not in brief.stdout
    assert "Leave out --measure" not in brief.stdout
    assert not list(tmp_path.iterdir())


@pytest.mark.extended
def test_measure_shows_its_window_and_the_events_that_came_too_late(tmp_path):
    in_time = json.loads(here("run", CHAIN, "--measure", "--json", "--set=run.window=[10,12]", cwd=tmp_path).stdout)[
        "numbers"
    ]
    output = here("run", CHAIN, "--measure", "--set=run.window=[10,12]", "--set=run.deadline=1e-5", cwd=tmp_path).stdout
    assert "events published 10-12 s" in output
    assert f"Of the rest, {in_time['delivered']} came too late" in output
    assert "Leave out --measure" in output


def test_setting_an_item_of_a_list_is_refused_with_the_way_that_works(tmp_path):
    assert "a list can only be set as a whole" in here("run", CHAIN, "--set=faults[0].at=6", cwd=tmp_path).stderr


@pytest.mark.expensive
@pytest.mark.usefixtures("spark")
@pytest.mark.parametrize("options", [[], ["--measure"], ["--seeds", "1-2"]], ids=str)
def test_the_output_fits_a_screen_and_has_each_warning_once(tmp_path, options):
    result = here("run", CHAIN, "--set", "node.gossip_interval=2", "-q", *options, cwd=tmp_path)
    [warning] = result.stderr.splitlines()
    assert warning.startswith("warning: node.gossip_interval")
    assert "gossip" not in result.stdout
    assert "delivery ratio" in result.stdout
    assert len(result.stdout.splitlines()) <= 20


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("command", ["check", "run --measure", "run --no-analysis"])
def test_a_trace_is_summarized_once(tmp_path, command):
    (tmp_path / "two.movements").write_text("0 1 1 50 1 20\n0 5 5 50 5 30\n")
    (tmp_path / "s.toml").write_text('run.duration = 40\nmobility.trace = "two.movements"')
    result = here(*command.split(), "s.toml", cwd=tmp_path)
    assert result.stdout.count(topologies.load(tmp_path / "s.toml").trace().summary(with_speed=False)) == 1


@pytest.mark.extended
@pytest.mark.parametrize("options", [["--measure"], pytest.param(["--out", "run"], marks=pytest.mark.expensive)])
def test_a_violation_of_safety_fails_the_run(tmp_path, options):
    (tmp_path / "corrupt.toml").write_text(
        """
        [run]
        duration = 20
        warm_up = 2
        deadline = 2
        [hosts]
        count = 12
        [mobility]
        model = "random_waypoint"
        area = [100, 100]
        [[workload.subscribe]]
        filters = ['kind = "a"', 'kind = "b"']
        pick = 1
        [[workload.publish]]
        every = 4
        event = { kind = "a" }
        [[workload.publish]]
        every = 4
        event = { kind = "b" }
        [[faults]]
        at = 5
        action = "corrupt"
        what = ["clients"]
        share = 1
        """
    )
    result = here("run", "corrupt.toml", *options, cwd=tmp_path)
    assert "Safety is VIOLATED" in result.stdout
    assert result.returncode == 1
