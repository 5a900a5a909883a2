"""What a backend makes of a run's end, and which backend a scenario gets."""

import json
import os
import signal

import pytest

from roamcast.emulation.worlds.base import WorldError
from roamcast.experiments.studies import backends
from tests.support.inputs.scenarios import chain


def stall(params):
    try:
        signal.raise_signal(signal.SIGALRM)
    except Exception:  # as a simulator's own handler would
        return {"caught": True}


@pytest.mark.parametrize(
    ("run", "result"),
    [
        (lambda params: {"cost": 2}, {"cost": 2}),
        (lambda params: params["other"], {"parameters": {"seed": 1}, "failed": "KeyError: 'other'"}),
        (stall, {"parameters": {"seed": 1}, "failed": f"it took more than {backends.TIMEOUT} s"}),
    ],
)
def test_every_result_names_its_code_and_no_alarm_outlasts_its_run(run, result):
    handler = signal.getsignal(signal.SIGALRM)
    backend = backends.Backend(run, ("util",))
    assert backend.execute({"seed": 1}) == result | {"code": backend.code}
    assert (signal.alarm(0), signal.getsignal(signal.SIGALRM)) == (0, handler)


def test_one_real_device_makes_the_code_of_devices_count():
    hosts = {"count": 2, "0": {"range": 50}}
    assert backends.analysing_backend({"hosts": hosts}) is backends.ANALYSE
    assert backends.analysing_backend({"hosts": hosts | {"1": {"ssh": "pi"}}}) is backends.ANALYSE_WITH_DEVICES


def test_dotted_keys_share_their_tables_and_their_values_are_copied():
    keys = {"mobility.speed": [1, 2], "mobility.model": "walk", "hosts.1.range": 50}
    tables = backends.tables_of(keys)
    assert tables == {"mobility": {"speed": [1, 2], "model": "walk"}, "hosts": {"1": {"range": 50}}}
    assert tables["mobility"]["speed"] is not keys["mobility.speed"]


def test_a_measurement_leaves_out_the_lost_links_and_the_events_of_the_warm_up():
    overrides = {
        "run": {"duration": 8, "warm_up": 4.5, "deadline": 0.2, "grace": 0},
        "node.strategy": "subscription",
        "faults": [{"at": 2, "action": "cut", "link": [0, 1]}, {"at": 5, "action": "cut", "link": [1, 2]}],
        "workload.subscribe": [{"hosts": [2], "filter": "a = 1"}],
        "workload.publish": [{"hosts": [1], "at": at, "event": {"a": 1}} for at in (1.5, 4.6)],
    }
    result = backends.measure_scenario(chain(overrides))
    assert (len(result["involved"]), result["numbers"]["expected"]) == (1, 1)


@pytest.fixture
def attempts(monkeypatch):
    """The manifests with which the next runs end, in place of running."""

    def run(scenario, path, world, input_root):
        path.mkdir()
        (path / "manifest.json").write_text(json.dumps(manifests.pop(0)))

    manifests = []
    monkeypatch.setattr(backends.runner, "run", run)
    return manifests


def invalid(*reasons):
    return {"outcome": "complete", "fidelity": {"invalid_because": reasons}}


def test_an_invalid_run_is_repeated_twice_with_a_note_each_and_an_incomplete_one_never(tmp_path, attempts):
    def record():
        return backends._record(chain({}), tmp_path / "run", False, "")

    attempts += [invalid("late", "lossy"), invalid("slow"), invalid()]
    assert record() == [f"repeated after an invalid attempt: {reasons}" for reasons in ("late; lossy", "slow")]
    attempts += [invalid("a"), invalid("b"), invalid("c"), {"outcome": "disk_full", "reason": "0.jsonl"}]
    with pytest.raises(WorldError, match="^not valid in 3 attempts: c$"):
        record()
    with pytest.raises(WorldError, match="ended early: disk_full, 0.jsonl"):
        record()


@pytest.mark.parametrize(
    ("overrides", "has_repairs"),
    [({}, True), ({"node.strategy": "flood"}, False), ({"node.strategy": "flood", "workload.roam": [2]}, True)],
)
def test_a_study_captures_the_control_messages_if_there_are_repairs_or_handoffs(tmp_path, overrides, has_repairs):
    scenario = chain({"run.duration": 0.5, "run.deadline": 0.1, "run.capture": False} | overrides)
    backends._record(scenario, tmp_path / "run", False, "")
    assert (tmp_path / "run/control/0.pcap").exists() == has_repairs


def test_a_world_that_fails_leaves_its_logs_in_the_result_and_no_scratch_folder_of_a_dead_worker(tmp_path, monkeypatch):
    def record(scenario, path, virtual_time, input_root):
        path.mkdir()
        (path / "hosts.log").write_text(f"seed {scenario.run.seed}, {virtual_time}")
        raise WorldError(f"see {path.resolve()}/hosts.log")

    monkeypatch.setattr(backends, "_record", record)
    monkeypatch.setattr(backends.tempfile, "tempdir", str(tmp_path))
    living, dead = (tmp_path / f"roamcast-run-{os.getuid()}-{pid}-x" for pid in (os.getpid(), 1 << 23))
    for folder in (living, dead):
        folder.mkdir()
    tables = {"run": {"duration": 60, "seed": 7}, "mobility": {"positions": [[0, 0]]}}

    result = backends.run_and_analyse({"scenario": tables, "run_id": "r", "folder": None, "virtual_time": True})

    assert result == {"failed": "see hosts.log", "logs": {"hosts.log": "seed 7, True"}}
    assert list(tmp_path.iterdir()) == [living]
