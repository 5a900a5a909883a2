"""A radio's busy time is a part of the time for which it is on."""

import pytest

from roamcast.emulation.radio.busy_time import BusyTime
from tests.support.medium.air import Air, line


def test_a_frame_is_divided_between_two_reports():
    busy = BusyTime(3)
    busy.add([0, 1], 0.75, 1.5)
    assert busy.take(1.0) == (2 * 0.25, 3)
    assert busy.take(2.0) == (2 * 0.5, 3)


def test_a_radio_that_is_off_is_neither_busy_nor_idle():
    air = Air(line(2))
    air.at(1.0, 0, None)  # takes 244 us
    air.clock.call_at(1.0001, lambda: air.medium.host_down(1))
    air.clock.call_at(9.0, lambda: air.medium.host_up(1))
    air.run(10.0).medium.record_traffic()
    [traffic] = [fields for _, kind, fields in air.records if kind == "radio_traffic"]
    assert traffic["busy_time"] == pytest.approx(244e-6 + 100e-6)
    assert traffic["on_time"] == pytest.approx(10 + 1.0001 + 1)


@pytest.mark.parametrize("carrier_sense", [True, False])
@pytest.mark.parametrize("model", ["unit_disk", "log_distance"])
def test_a_saturated_channel_is_busy_for_at_most_all_of_the_time(model, carrier_sense):
    air = Air(line(4, 10), model=model, carrier_sense=carrier_sense)
    for frame in range(40):
        air.at(0.0, frame % 4, None, bytes(1400))
    air.run(0.009).medium.record_traffic()
    [traffic] = [fields for _, kind, fields in air.records if kind == "radio_traffic"]
    assert 0.9 < traffic["busy_time"] / traffic["on_time"] <= 1
