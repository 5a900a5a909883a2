"""What a backend makes of a run's end, and which backend a scenario gets."""

import signal

import pytest

from roamcast.experiments.studies import backends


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
