"""When a battery runs out, for radios with fixed shares of time in each state."""

from types import SimpleNamespace

import pytest

from roamcast.emulation.radio.energy import EnergyMeter
from roamcast.emulation.scheduler import Clock
from tests.support.inputs.scenarios import chain


def test_each_battery_runs_out_once_when_its_states_have_used_it_up():
    def record(kind, **fields):
        records.append((clock.now(), kind, fields))

    powers = {"radio.tx_consumption": 2.0, "radio.rx_consumption": 1.0, "radio.idle_consumption": 0.25}
    scenario = chain(powers | {"hosts.0.battery": 7.5, "hosts.2.battery": 15.0, "run.window": [5, 40]})
    clock = Clock()
    records, empty = [], []
    medium = SimpleNamespace(radio_time=lambda host: [share * clock.now() for share in (0.1, 0.4, 0.5)])  # 0.725 W
    meter = EnergyMeter(scenario, clock, medium, record, lambda host: empty.append((host, clock.now())))
    clock.run(60)
    meter.record_times()
    meter.record_times()
    assert empty == [(0, pytest.approx(10.345, abs=0.002)), (2, pytest.approx(20.69, abs=0.002))]
    times = [(time, fields) for time, kind, fields in records if kind == "radio_time" and fields["host"] == 2]
    assert [time for time, _ in times] == [5, 40, 60]
    assert times[0][1] == {"host": 2, "transmit": 0.5, "receive": 2, "idle": 2.5, "battery": 15}
