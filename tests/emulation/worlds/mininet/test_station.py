"""What a station gets before the run. Its namespace and its radio are absent."""

from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from roamcast.emulation.linux import netlink
from roamcast.emulation.realtime.plan import Interface
from roamcast.emulation.worlds.mininet import access_category, station
from roamcast.node.host.network.netlink import attributes
from tests.support.plans import chain_plan


@pytest.mark.parametrize("has_joined", [True, False])
@pytest.mark.parametrize("owner", ["run", "script", "device"])
def test_only_the_runs_own_stations_get_addresses_and_only_a_scripts_may_join_later(
    tmp_path, monkeypatch, owner, has_joined
):
    plan = chain_plan(tmp_path, {"run.world": "mininet"} | ({"hosts.1.interface": "eth1"} if owner == "device" else {}))
    plan.poll.close()
    plan.stations, plan.neighbors = [10, 11, 12], b"permanent"
    if owner == "script":
        plan.interfaces[1] = Interface("sta1-wlan0", "", "")
    system = Mock(**{"open_ring.return_value": (Mock(), 0), "if_nametoindex.return_value": 9})
    system.await_carrier.side_effect = None if has_joined else station.NotJoined
    for name in ("os", "monitors", "socket"):
        monkeypatch.setattr(station, name, system)
    for module, name in ((station, "open_ring"), (station, "await_carrier"), (netlink, "set_up")):
        monkeypatch.setattr(module, name, getattr(system, name))
    is_refused = not has_joined and owner != "script"
    with pytest.raises(station.NotJoined) if is_refused else nullcontext():
        station.make(plan, 1)
        assert system.add.call_args.args == ("sta1-wlan0" if owner == "script" else "wlan0",)
    assert system.setns.call_args.args[0] == 11
    addressed = [((1, netlink.permanent_neighbors(3, 9), 9), {"ethernet": False})]
    assert system.set_up.call_args_list == (addressed if owner == "run" and has_joined else [])


def test_unmarked_packets_become_video_on_each_radio_although_one_is_in_no_network(monkeypatch):
    generic = Mock(**{"request.side_effect": [OSError, 0] * 2})
    monkeypatch.setattr(access_category, "genetlink", generic)
    monkeypatch.setattr(access_category.os, "setns", Mock())
    monkeypatch.setattr(access_category, "socket", SimpleNamespace(if_nametoindex=len))
    maps = access_category.QosMaps([(10, "a"), (11, "bb")])
    maps.apply()
    maps.apply()
    requests = [(call.args[2], attributes(call.args[3], 0)) for call in generic.request.call_args_list]
    assert [(command, sum(fields[3]), fields[199]) for command, fields in requests] == [
        (104, index, b"\x00\x05" + b"\xff" * 16) for index in (1, 2, 1, 2)
    ]
