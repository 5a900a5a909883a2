"""A standby that relays for hosts which the active gateway does not reach, in virtual time."""

import pytest
import trio

from roamcast.extensions.deployment.mqtt.gateways.election import SPLIT_TIME
from tests.node.support.host.gateway_histories import reasons
from tests.node.support.host.mqtt_model import ModelBroker
from tests.node.support.host.mqtt_world import mesh
from tests.support.trio_tests import trio_test


@pytest.mark.extended
@trio_test(virtual_time=True)
async def test_one_relay_lasts_as_long_as_the_split_and_passes_on_the_notice_of_a_full_log():
    server = ModelBroker()
    async with mesh(4, bridged=False, settle=0, log_bytes=2048, backfill_window=1.0) as hosts:
        active, standby, site, _ = hosts  # the last one keeps the active gateway connected
        site.start_bridge(["sensors/#"], [])
        for gateway in (active, standby):
            gateway.checkpoint.seconds = None  # its true age
            gateway.start_bridge([], ["sensors/#"], server=server)
            await trio.sleep(3)
        for splits in (1, 2):
            for host in (standby, site):
                host.leave()
            for number in range(30):
                site.write("sensors/a", f"{splits} {number}".ljust(200), retain=False)
            await trio.sleep(10)
            site.radio.link(standby.number, site.number)
            await trio.sleep(SPLIT_TIME + 20)
            assert [one.payload for one in server.seen if one.topic == "sensors/a"][-1].startswith(b"%d 29" % splits)
            assert reasons(server) == {"overflow"}
            assert standby.logged("for the hosts that the active gateway does not reach") == splits
            server.seen.clear()
            standby.come_back()
            await trio.sleep(SPLIT_TIME)
            assert "standing by" in standby.log[-1]
