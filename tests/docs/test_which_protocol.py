"""The generator of the page "Which protocol when"."""

import pytest

import roamcast
from benchmarks.which_protocol import design, losses, measure, page
from roamcast.analysis.definitions.registry import BY_KEY


def samples(ratios, airtime):
    numbers = dict.fromkeys(BY_KEY, 0.0) | {"airtime_share": airtime}
    return [measure.Sample("walking", seed, numbers | {"ratio": ratio}, "") for seed, ratio in enumerate(ratios, 1)]


def test_losses_are_computed_from_valid_runs_only(tmp_path):
    data = {part: [] for part in design.LABELS} | {
        "roamcast": samples([0.8, 0.9, 0.7], 0.1),
        "mqtt": samples([0.89, 1.0, 0.81], 0.095),
    }
    data["mqtt"][1:] = [sample._replace(invalid="late") for sample in data["mqtt"][1:]]
    expected = "loses on **delivery** in 1 of 3 conditions (walking: 80.0 % against 89.0 % for MQTT)."
    assert expected in page.render(data, tmp_path)


@pytest.mark.parametrize(("ratio", "airtime", "wins"), [(0.9, 0.05, True), (0.9, 0.095, False), (0.8, 0.05, False)])
def test_a_saving_counts_only_if_it_is_large_and_delivery_is_as_good(ratio, airtime, wins):
    means = {
        ("roamcast", "walking"): {"ratio": 0.9, "airtime_share": 0.1},
        ("zenoh", "walking"): {"ratio": ratio, "airtime_share": airtime},
    }
    assert [loss.winner for loss in losses.losses(means, "roamcast", "airtime_share")] == ["zenoh"] * wins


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
