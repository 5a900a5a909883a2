"""What a station gets before the run. Its namespace and its radio are absent."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from roamcast.emulation.linux import netlink
from roamcast.emulation.realtime.plan import Interface, Network
from roamcast.emulation.worlds.mininet import station
from tests.support.plans import chain_plan


@pytest.mark.parametrize("has_joined", [True, False])
@pytest.mark.parametrize("owner", ["run", "script"])
def test_only_the_runs_own_stations_get_addresses_and_only_a_scripts_may_join_later(
    tmp_path, monkeypatch, owner, has_joined
):
    plan = chain_plan(tmp_path, {"run.world": "mininet"})
    plan.poll.close()
    plan.network = Network(None, -1, [10, 11, 12], {}, has_medium=False)
    plan.neighbors = b"permanent"
    if owner == "script":
        plan.interfaces[1] = Interface("bat0", "", "", radios=["sta1-wlan0"])
    system = Mock(**{"if_nametoindex.return_value": 9})
    system.await_carrier.side_effect = None if has_joined else station.NotJoined
    for name in ("os", "interface_captures", "socket"):
        monkeypatch.setattr(station, name, system)
    for module, name in ((station, "await_carrier"), (netlink, "set_up")):
        monkeypatch.setattr(module, name, getattr(system, name))
    is_refused = not has_joined and owner != "script"
    with pytest.raises(station.NotJoined) if is_refused else nullcontext():
        station.make(plan, 1)
    assert system.open_interface.call_args_list == ([(("bat0",),)] if owner == "script" else [])
    assert system.await_carrier.call_args_list[0].args[0] == ("sta1-wlan0" if owner == "script" else "wlan0")
    assert system.setns.call_args.args[0] == 11
    addressed = [((1, netlink.permanent_neighbors(3, 9), 9), {"ethernet": False})]
    assert system.set_up.call_args_list == (addressed if owner == "run" and has_joined else [])
