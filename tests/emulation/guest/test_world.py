"""When a run goes into the guest, and what passes between its two halves. No kernel starts."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from roamcast.emulation.guest import cache, job, machine, world
from roamcast.emulation.guest.relay import Mailbox
from roamcast.emulation.realtime import launcher, virtual
from roamcast.emulation.worlds.base import Progress, Refusal, WorldError
from roamcast.emulation.worlds.hwsim import radio
from tests.support.inputs.scenarios import chain


@pytest.mark.parametrize(
    ("name", "facts", "in_guest"),
    [
        ("netns", {"user": 1000, "is_built": True, "module": "no module"}, False),
        ("netns", {"virtual_time": True}, True),
        ("hwsim", {"is_built": True}, False),
        ("hwsim", {"user": 1000, "is_built": True}, True),
        ("hwsim", {"user": 1000, "module": radio.NEEDS_ROOT}, False),
        ("hwsim", {"module": "no module"}, True),
        ("hwsim", {"module": "no module", "virtual_time": True, "is_inside": True}, False),
    ],
)
def test_a_run_takes_the_guest_if_asked_or_if_only_that_has_radios(monkeypatch, name, facts, in_guest):
    monkeypatch.setattr(world, "os", SimpleNamespace(geteuid=lambda: facts.get("user", 0)))
    monkeypatch.setattr(cache, "is_built", lambda: facts.get("is_built"))
    monkeypatch.setattr(radio, "load_module", lambda: facts.get("module"))
    monkeypatch.setattr(virtual, "in_guest", lambda: facts.get("is_inside"))
    assert isinstance(world.choose(name, facts.get("virtual_time", False)), world.GuestWorld) == in_guest


class Guest(machine.Machine):
    """Each `poll` brings the next of `script`: an update, or the job's exit code."""

    booted = True

    def __init__(self, folder, script):
        self.scratch = folder
        self.script = script
        self.sockets = []
        self.pacing = []
        self._updates = Mailbox(folder, "updates")

    def listen(self, path, target):
        self.sockets.append((path.name, target == path))

    def boot(self, shares, command, memory, date, ports):
        self.settings = shares, memory

    def poll(self):
        self.pacing.append(self.paced)
        message = self.script.pop(0)
        (Mailbox(self.scratch, "exit") if isinstance(message, int) else self._updates).send(message)


@pytest.fixture
def follow(tmp_path, monkeypatch):
    """Return a run that the user stops at its first progress, its guest, and what the user is shown."""

    def follow(*script, paced=True):
        def report(progress):
            shown.append(progress)
            run.stopping = True

        guest = Guest(tmp_path, list(script))
        monkeypatch.setattr(machine, "create", lambda: nullcontext(guest))
        scenario = chain({"run.world": "netns", "hosts.1": {"node": False, "command": ["true"]}})
        shown = []
        run = world.GuestRun(scenario, scenario.movement(), report, shown.append, paced)
        return run, guest, shown

    (tmp_path / "run").mkdir()
    return follow


def status(now, error=None):
    return job.Status(now, {"epoch": 1.8e9, "fidelity": {"valid": True}}, error)


@pytest.mark.parametrize("paced", [True, False])
def test_a_guest_is_paced_only_from_the_runs_beginning_until_its_one_stop(follow, tmp_path, paced):
    run, guest, shown = follow("a note", status(1), Progress(1, 60, 2, 3), status(1.5), 0, paced=paced)
    run.run(SimpleNamespace(path=tmp_path / "run"))
    assert (shown, run.now(), run.manifest_entries()) == (["a note", Progress(1, 60, 2, 3)], 1.5, status(0).manifest)
    assert guest.pacing == [False, False, paced, False, False]
    request, *others = Mailbox(tmp_path, "requests").received()
    assert (request.path, others, guest.settings) == (tmp_path / "run", ["stop"], ([tmp_path / "run"], 2048 + 3 * 32))
    assert guest.sockets == [("guest.sock", False), ("0.sock", True), ("2.sock", True)]
    assert not list((tmp_path / "run").iterdir())


def test_the_jobs_own_error_reaches_the_caller(follow, tmp_path):
    run, _, _ = follow(status(0, Refusal("why")), 0)
    with pytest.raises(Refusal, match="^why$"):
        run.run(SimpleNamespace(path=tmp_path / "run"))


def test_a_job_that_crashes_makes_the_run_invalid_and_leaves_its_output(follow, tmp_path):
    run, _, _ = follow(status(1), 1)
    (tmp_path / "log").write_text("KeyError: 7")
    with pytest.raises(WorldError, match=r"crashed in the guest \(KeyError: 7\)"):
        run.run(SimpleNamespace(path=tmp_path / "run"))
    assert not run.manifest_entries()["fidelity"]["valid"]
    assert (tmp_path / "run/guest.log").read_text() == "KeyError: 7"


def test_the_job_reports_each_second_keeps_a_request_to_stop_and_ends_with_its_error(tmp_path, monkeypatch):
    def run_in(run, path):
        for second in (1, 2, 3):
            run._now = second
            run._progress(Progress(second, 60, 0, 0))
            stopping.append(run.stopping)
            if second == 1:
                requests.send("stop")
        raise WorldError("why")

    monkeypatch.setenv(virtual.VARIABLE, "1")
    monkeypatch.setenv(virtual.SHARES, "[]")
    monkeypatch.setattr(job.kernel, "mount", lambda *_: None)
    monkeypatch.setattr(launcher, "forecast", lambda *_: SimpleNamespace(processors=1))
    monkeypatch.setattr(launcher.RealTimeRun, "run_in", run_in)
    scenario = chain({"run.world": "netns"})
    stopping = []
    requests = Mailbox(tmp_path, "requests")
    requests.send(job.Job(scenario, scenario.movement(), tmp_path))
    job.main(tmp_path)
    updates = list(Mailbox(tmp_path, "updates").received())
    assert [(type(one), one.now) for one in updates[:2]] == [(job.Status, 1), (Progress, 1)]
    assert (stopping, updates[-1].now, str(updates[-1].error)) == ([False, True, True], 3, "why")


def test_a_real_device_is_refused_only_if_virtual_time_was_asked_for(monkeypatch):
    monkeypatch.setattr(cache, "is_built", lambda: True)
    monkeypatch.setattr(radio, "load_module", lambda: "no module")
    scenario = chain({"run.world": "hwsim", "hosts.1": {"interface": "nowhere0"}})
    with pytest.raises(WorldError, match="behind nowhere0 cannot keep virtual time"):
        world.choose("hwsim", virtual_time=True).check(scenario)
    with pytest.raises(WorldError, match="^host 1: there is no interface nowhere0"):
        world.choose("hwsim", virtual_time=False).check(scenario)
