"""What a station gets before the run. Its namespace and its radio are absent."""

from unittest.mock import Mock

import pytest

from roamcast.emulation.realtime.plan import Interface, Network
from roamcast.emulation.worlds.mininet import station
from tests.support.plans import chain_plan


@pytest.mark.parametrize("has_joined", [True, False])
def test_the_run_joins_its_own_stations_and_only_waits_for_a_scripts(tmp_path, monkeypatch, has_joined):
    plan = chain_plan(tmp_path, {"run.world": "mininet"})
    plan.poll.close()
    plan.network = Network(None, -1, [10, 11, 12], {}, has_medium=False)
    plan.interfaces[1] = Interface("bat0", "", "", radios=["sta1-wlan0"])
    system = Mock(NotJoined=station.radio.NotJoined, JOIN_TIMEOUT=20, CLONE_NEWNET=0)
    system.await_carrier.side_effect = None if has_joined else system.NotJoined
    for name in ("os", "interface_captures", "radio"):
        monkeypatch.setattr(station, name, system)
    assert [station.make(plan, 2), station.make(plan, 1)] == [12, system.open_interface.return_value]
    assert [(name, *arguments) for name, arguments, _ in system.method_calls] == [
        ("setns", 12, 0),
        ("join", plan, 2, 2412),
        ("setns", 11, 0),
        ("await_carrier", "sta1-wlan0", 20),
        *[("await_carrier", "bat0", 20)] * has_joined,
        ("open_interface", "bat0"),
    ]
