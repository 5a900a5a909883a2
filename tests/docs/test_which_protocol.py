"""The generator of the page "Which protocol when"."""

import pytest

import roamcast
from roamcast.analysis.metrics.registry import BY_KEY
from tests.bench.which_protocol import design, measure, page


def samples(ratios, airtime):
    numbers = dict.fromkeys(BY_KEY, 0.0) | {"airtime_share": airtime}
    return [measure.Sample("walking", seed, numbers | {"ratio": ratio}, "") for seed, ratio in enumerate(ratios, 1)]


def test_winners_are_computed_from_valid_runs_only():
    data = {
        "roamcast": samples([0.8, 0.9, 0.7], 0.1),
        "mqtt": samples([0.89, 1.0, 0.81], 0.095),
        "zenoh": samples([0.5, 0.6, 0.4], 0.05),
    }
    assert list(page.winners(data, "roamcast", "walking", "ratio")) == ["**MQTT 90.0 %**"]
    assert list(page.winners(data, "roamcast", "walking", "airtime_share")) == ["**Zenoh 5.0 %** †"]
    data["mqtt"][1:] = [sample._replace(invalid="late") for sample in data["mqtt"][1:]]
    assert list(page.winners(data, "roamcast", "walking", "ratio")) == ["MQTT 89.0 %"]


def test_only_missing_and_invalid_runs_are_executed(tmp_path, monkeypatch):
    made = []

    def run(folder, system, scenario, seed):
        made.append(scenario)
        return measure.Sample(scenario, seed, {}, "", "late" if scenario == "driving" else "")

    monkeypatch.setattr(measure, "_run", run)
    for max_attempts in (2, 2, 3):
        measure.emulate(tmp_path, "mqtt", range(1, 2), max_attempts)
    assert made == [*design.SCENARIOS, "driving", "driving"]


@pytest.mark.parametrize("protocol", design.PROTOCOLS)
def test_every_setting_is_valid(protocol):
    for changes in design.CONDITIONS.values():
        roamcast.Scenario(measure.HERE / "simulated.toml", design.PROTOCOLS[protocol] | changes)
