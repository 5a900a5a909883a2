"""The parts of the budget on a tree, in which host 2 loses its link to host 0 at 11.5 s and joins host 1."""

import math

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.disruptions.oracle import rows
from tests.analysis.support.streams import event_at, stream


def repaired(delays, path_from=0.0, noticed=13.0, joined=14.5):
    log = stream(delays, [(0, 1, 0.0), (0, 2, 0.0, 11.5), (1, 2, path_from)])
    log.link(0, 1, 1.0)
    log.link(0, 2, 1.0, noticed)
    log.link(1, 2, joined)
    return log


def budget_of(log, folder):
    """Return the lost pairs, the delayed pairs and the delay of each part that has any."""
    result = analyse_run(log.write(folder / "run"))
    parts = rows(result, "budget", "part lost_pairs delayed_pairs delay_seconds")
    return {part: pytest.approx(tuple(numbers), abs=0.02) for part, *numbers in parts if any(numbers)}, result


def test_a_delay_is_shared_among_the_phases_and_its_pair_goes_to_the_longest(tmp_path):
    budget, result = budget_of(repaired({12: 2.75, 13: 1.75, 14: 0.75}), tmp_path)
    assert budget == {"detection": (0, 0, 1), "search": (0, 3, 3.5), "routes": (0, 0, 0.75)}
    columns = "detection_seconds search_seconds avoidable_pairs avoidable_delay resumed"
    assert rows(result, "disruptions", columns)[1] == (1.5, 1.5, 0, 5.25, 14.75)


@pytest.mark.extended
def test_detection_lasts_until_the_orphan_notices_although_its_parent_has_noticed_before(tmp_path):
    log = repaired({12: 2.75, 13: 1.75, 14: 0.75})
    log.add(2, 14.25, "repair_started", reconfiguration_id="0-2.00000001", cause="repair")
    budget, result = budget_of(log, tmp_path)
    assert {part: numbers.expected[2] for part, numbers in budget.items()} == pytest.approx(
        {"detection": 3.75, "search": 0.75, "routes": 0.75}, abs=0.05
    )
    assert rows(result, "disruptions", "noticed detection_seconds search_seconds")[1] == (13, 2.75, 0.25)


def test_a_loss_goes_to_the_step_that_its_reason_names(tmp_path):
    log = repaired({12: None, 14: None, 18: 0.5})
    log.add(0, 13.0, "event_dropped", event=event_at(12), link="0-2.00000001", reason="link_lost")
    assert budget_of(log, tmp_path)[0] == {"detection": (1, 0, 0), "search": (1, 0, 0), "radio": (0, 1, 0.5)}


def test_a_partition_is_never_the_protocols_time(tmp_path):
    delays = {12: None, 13: None, 14: 4.5, 15: None, 16: 2.5, 17: 1.5, 18: 0.5}
    budget, result = budget_of(repaired(delays, path_from=17.5, joined=18.5), tmp_path)
    assert budget == {"out_of_range": (1, 2, 5.5), "carrying": (2, 0, 0), "search": (0, 2, 3.5)}
    columns = "no_path_seconds detection_seconds search_seconds lost_pairs avoidable_pairs"
    assert rows(result, "disruptions", columns)[1] == (6, 0, 1, 3, 2)


@pytest.mark.extended
def test_a_middleware_shows_only_what_was_unavoidable(tmp_path):
    log = stream({12: None})
    log.scenario["middleware"] = {"system": "mqtt"}
    budget, result = budget_of(log, tmp_path)
    assert budget == {"unknown": (1, 0, 0)}
    assert (result.numbers["avoidable_losses"], result.numbers["budget_lost_unavoidable"]) == (1, 0)
    assert math.isnan(result.numbers["budget_lost_detection"])
