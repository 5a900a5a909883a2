"""How emulated runs share the machine. A pipe stands for each worker process."""

import os
from types import SimpleNamespace

import pytest

from roamcast.experiments.studies import emulated


class Workers:
    """Logs starts with their cores, results and kills. Each worker has ended as soon as it has started."""

    def __init__(self, monkeypatch):
        self.log = []
        monkeypatch.setattr(emulated, "_Worker", self._start)
        monkeypatch.setattr(emulated, "os", SimpleNamespace(sched_getaffinity=lambda pid: {0, 1, 2, 3}))

    def _start(self, run, params, cores):
        def end(how):
            self.log.append((how, params["name"]))
            os.close(reading)

        reading, writing = os.pipe()
        os.close(writing)
        self.log.append((params["name"], cores))
        worker = {"params": params, "cores": cores, "fileno": lambda: reading}
        return SimpleNamespace(**worker, result=lambda: end("result"), kill=lambda: end("kill"))


def runs(names):
    """Capital letters run in guests."""
    return [{"name": name, "virtual_time": name.isupper()} for name in names]


@pytest.mark.parametrize(
    ("jobs", "cores"), [(2, [[0, 2], [1, 3]]), (None, [[0], [1], [2], [3]]), (9, [[0], [1], [2], [3]])]
)
def test_runs_in_real_time_have_the_machine_in_turn_and_then_guests_divide_its_cores(monkeypatch, jobs, cores):
    log = Workers(monkeypatch).log
    finished = []
    emulated.run_all(print, runs("AaBCbDE"), lambda params, result: finished.append(params["name"]), jobs)
    assert log[:4] == [("a", [0, 1, 2, 3]), ("result", "a"), ("b", [0, 1, 2, 3]), ("result", "b")]
    assert sorted(own for _, own in log[4:][: len(cores)]) == cores
    assert (log[4 + len(cores)][0], sorted(finished)) == ("result", list("ABCDEab"))


def test_an_interrupt_kills_the_running_workers_and_starts_no_more(monkeypatch):
    def interrupt(params, result):
        raise KeyboardInterrupt

    log = Workers(monkeypatch).log
    with pytest.raises(KeyboardInterrupt):
        emulated.run_all(print, runs("ABCD"), interrupt, 3)
    assert [step for step, _ in log] == ["A", "B", "C", "result", "kill", "kill"]
