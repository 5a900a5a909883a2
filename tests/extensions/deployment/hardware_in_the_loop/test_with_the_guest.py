"""On a kernel without radios, a container is a full host of Mininet-WiFi in the guest."""

import pytest

from roamcast.emulation.guest import devices
from roamcast.emulation.worlds.hwsim import radio
from tests.support import guest, roaming_device, runs
from tests.support.machines import loop_bed, testbed

pytestmark = [pytest.mark.wifi, pytest.mark.real_time, pytest.mark.needs(*testbed.PROGRAMS)]


@pytest.fixture(autouse=True)
def in_the_guest():
    guest.require_mininet()
    if radio.load_module() is None:
        pytest.skip("this kernel has radios, so the run would not use the guest")


def test_a_device_publishes_subscribes_and_relays_in_real_time(bed, tmp_path):
    out = tmp_path / "run"
    loop_bed.finish(loop_bed.start_chain(bed, out, "run.world=mininet"), 0)
    latencies = loop_bed.latencies(out)
    assert [len(values) for values in latencies.values()] == [18] * 6
    manifest = runs.manifest(out)
    assert manifest["fidelity"]["real_time"]
    assert devices.NOTE in manifest["fidelity"]["notes"]
    [clock] = [clock for clock in manifest["clocks"] if clock["node"] == 1]
    assert min(map(min, latencies.values())) > -clock["error"]
    assert loop_bed.leftovers(bed.device) == ""


def test_a_device_roams_and_crashes(bed, tmp_path):
    loop_bed.finish(loop_bed.start_walk(bed, tmp_path / "run", "run.world=mininet"), 0)
    roaming_device.check(tmp_path / "run")
