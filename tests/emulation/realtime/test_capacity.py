"""The load forecast."""

import os

from roamcast import topologies
from roamcast.emulation.realtime import capacity


def test_the_forecast_grows_with_hosts_and_events():
    def expected(path: str, **changes) -> capacity.Forecast:
        scenario = topologies.load(path, {key.replace("__", "."): value for key, value in changes.items()})
        return capacity.forecast(scenario, scenario.movement(), speed=1.0)

    park = os.path.join(os.path.dirname(topologies.__file__), "park-30.toml")
    usual = expected(park)
    busy = expected(park, workload__publish_interval=0.01)
    assert 0.05 < usual.processors < 0.5
    assert not usual.overloaded
    assert "about 0.1 of" in str(usual)
    assert busy.processors > 10 * usual.processors
    assert busy.overloaded
    assert "more than" in str(busy)
