"""Which node gets which injected fault, and when."""

from unittest.mock import Mock

import pytest

from roamcast.emulation import corruption
from roamcast.emulation.scheduler import Clock
from tests.support.inputs.scenarios import chain

STALE_RESTART = [
    {"at": 20, "action": "crash", "host": 1},
    {"at": 30, "action": "start", "host": 1, "state_from": 10},
]


class Injected(corruption.Corrupter):
    def __init__(self, faults, hosts):
        self.clock = Clock()
        self.injections = []
        super().__init__(self.clock, chain({"faults": faults}), hosts, self._broker)

    def _broker(self, host):
        def inject(injection):
            self.injections.append((self.clock.now(), host, injection))

        return Mock(corruption.Broker, routing=f"table at {self.clock.now():g}", inject=inject)


def test_only_the_planned_restart_of_its_host_gets_the_saved_table(monkeypatch):
    monkeypatch.setattr(corruption, "save_table", lambda routing, host: f"{routing} of {host}")
    corrupter = Injected(STALE_RESTART, [0, 1])
    for time, host in ((25, 1), (30, 0), (30, 1), (40, 1)):
        corrupter.clock.run(time)
        corrupter.started(host, time)
    watch = corruption.Injection("watch")
    restart = corruption.Injection("restart", 1, saved="table at 10 of 1")
    assert corrupter.injections == [
        *[(29, 0, watch), (29, 1, watch)],
        *[(30, 0, watch), (30, 1, watch), (30, 1, restart), (40, 1, watch)],
    ]


def test_a_host_is_hit_alike_whether_it_shares_a_process_or_not():
    faults = [{"at": at, "action": "corrupt", "hosts": [1, 2], "share": 0.25} for at in (10, 20)]
    together, alone = Injected(faults, range(3)), Injected(faults, [2])
    for corrupter in (together, alone):
        corrupter.clock.run(60)
    assert alone.injections == [one for one in together.injections if one[1] == 2]
    hits = [(time, host, injection) for time, host, injection in together.injections if time > 9]
    assert {(time, host, injection[1], injection[2]) for time, host, injection in hits} == {
        (time, host, number, 0.25) for number, time in enumerate((10, 20)) for host in (1, 2)
    }
    assert len({injection[3] for _, _, injection in hits}) == len(hits)


@pytest.mark.parametrize(("hosts", "at", "warnings"), [([1], 25, 1), ([1], 35, 0), ([0, 1], 25, 0)])
def test_a_corruption_is_ineffective_only_if_all_its_hosts_are_down(hosts, at, warnings):
    scenario = chain({"faults": [*STALE_RESTART, {"at": at, "action": "corrupt", "hosts": hosts}]})
    assert len(list(corruption.warnings(scenario))) == warnings


def test_each_kind_of_damage_is_injected_with_the_faults_share_and_duration():
    what = list(chain({"faults": [{"at": 10, "action": "corrupt"}]}).faults[0].what)
    fault = {"at": 10, "action": "corrupt", "hosts": [0], "what": [*what[:1], "messages"], "share": 0.25, "duration": 3}
    corrupter = Injected([fault], range(3))
    corrupter.clock.run(60)
    hits = [(host, one[0], one[2], one[4]) for time, host, one in corrupter.injections if time == 10]
    assert hits == [(0, kind, 0.25, 3) for kind in fault["what"]]


def test_the_chance_is_the_share_of_the_hosts_that_are_hit():
    corrupter = Injected([{"at": 10, "action": "corrupt", "chance": 0.2}], range(100))
    corrupter.clock.run(60)
    assert len({host for time, host, _ in corrupter.injections if time == 10}) == pytest.approx(20, abs=16)  # 4 sigma
