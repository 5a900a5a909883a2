"""The outcome that each end of a run leaves in its directory, in a world without hosts."""

import json
import signal
from contextlib import nullcontext
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.emulation import rundir, runner
from roamcast.emulation.records import DiskFull
from roamcast.emulation.worlds.base import Refusal, WorldError
from tests.support.inputs.scenarios import chain, flow


class EmptyWorld:
    """A world and its run, which ends at 7.5 s with an exception or a signal."""

    stopping = False

    def __init__(self, ending=None, begun=True):
        self.ending = ending
        self.begun = begun

    def check(self, scenario):
        pass

    def prepare(self, *arguments):
        return self

    def now(self):
        return 7.5

    def manifest_entries(self):
        return {"epoch": 1.8e9}

    def run(self, directory):
        if isinstance(self.ending, BaseException):
            raise self.ending
        for number in self.ending or ():
            signal.raise_signal(number)


@pytest.mark.parametrize(
    ("world", "raised", "outcome", "reason"),
    [
        (EmptyWorld([signal.SIGINT]), None, rundir.INTERRUPTED, None),
        (EmptyWorld([signal.SIGINT] * 2), KeyboardInterrupt, rundir.INTERRUPTED, None),
        (EmptyWorld(DiskFull("full")), None, rundir.DISK_FULL, "full"),
        (EmptyWorld(WorldError("late")), None, rundir.FAILED, "late"),
        (EmptyWorld(WorldError("early"), begun=False), WorldError, rundir.FAILED, "early"),
        (EmptyWorld(KeyError(3)), KeyError, rundir.FAILED, "KeyError: 3"),
    ],
)
def test_the_manifest_says_how_and_when_a_run_ended(tmp_path, world, raised, outcome, reason):
    handlers = [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)]
    with pytest.raises(raised) if raised else nullcontext():
        runner.run(chain({}), tmp_path / "run", world=world)
    manifest = json.loads((tmp_path / "run/manifest.json").read_text())
    assert [manifest[key] for key in ("outcome", "reason", "ended", "epoch")] == [outcome, reason, 7.5, 1.8e9]
    assert [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)] == handlers


def test_a_refusal_leaves_no_directory_and_an_existing_one_is_never_touched(tmp_path):
    with pytest.raises(Refusal):
        runner.run(chain({}), tmp_path / "run", world=EmptyWorld(Refusal("no"), begun=False))
    assert not list(tmp_path.iterdir())
    with pytest.raises(rundir.RunDirError, match="exists already"):
        runner.run(chain({}), tmp_path, world=EmptyWorld())
    assert tmp_path.exists()


def test_a_run_directory_has_its_own_copies_of_the_inputs(tmp_path):
    wall = '<additional><poly id="a" type="building" shape="40,-5 50,-5 50,5 40,5"/></additional>'
    inputs = {"sessions.csv": "host,start,end\n0,0,60\n1,0,20\n1,30,60\n2,0,60\n", "walls.xml": wall}
    for name, text in inputs.items():
        (tmp_path / name).write_text(text)
    files = {"churn.trace": str(tmp_path / "sessions.csv"), "radio.obstacles.file": str(tmp_path / "walls.xml")}
    scenario = chain(files | {"radio.model": "log_distance"})
    run = runner.run(scenario, tmp_path / "run", world=EmptyWorld())
    for name in inputs:
        (tmp_path / name).unlink()
    repeated = topologies.load(run / "scenario.toml")
    assert repeated.downtime() == {1: [(20, 30)]}
    assert Path(repeated.obstacles.file).read_text() == wall


def test_the_manifest_names_the_users_trace_and_the_warnings_and_the_directory_has_the_log(tmp_path):
    (tmp_path / "walk.movements").write_text("0 0 0 60 120 0\n0 50 0\n")
    (tmp_path / "monday.csv").write_text("time,host,a\n20,1,7\n")
    files = {"mobility": {"trace": str(tmp_path / "walk.movements")}, "workload.log": str(tmp_path / "monday.csv")}
    scenario = chain(files | flow({"filter": "b = 1"}))

    run = runner.run(scenario, tmp_path / "run", world=EmptyWorld([signal.SIGTERM]))

    manifest = json.loads((run / "manifest.json").read_text())
    assert (manifest["trace"], manifest["as_written"]["mobility.trace"]) == ("walk.movements",) * 2
    assert manifest["trace_summary"].endswith("; mean speed 1 m/s in the run")
    assert "unmatched-filter" in [warning["code"] for warning in manifest["warnings"]]
    assert (manifest["outcome"], manifest["truth"]) == ("interrupted", {"link_exists": 0.1, "looked_every": 0.5})
    assert (run / "publications.csv").read_text() == "time,host,a\n20,1,7\n"


def test_the_command_that_repeats_a_run_has_the_plugins_of_this_process(monkeypatch):
    variables = [kind[1] for kind in (runner.PARTS, runner.plugins.MODELS, runner.METRIC_PLUGINS)]
    for variable, value in zip(variables, ("a b.py", "c.py", "d.py")):
        monkeypatch.setenv(variable, value)
    expected = "{}='a b.py' {}=c.py {}=d.py roamcast run 'my park.toml'".format(*variables)
    assert runner.run_command("my park.toml") == expected
