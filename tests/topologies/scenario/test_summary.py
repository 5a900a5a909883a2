"""The lines of `roamcast check` on what a run approximates or leaves out."""

from __future__ import annotations

import pytest

from roamcast.topologies.scenario.schema.worlds import MAX_LOSS_RATES
from roamcast.topologies.scenario.summary import unmeasured_flow_events, wmediumd_approximations
from tests.support.inputs.scenarios import chain

WEAKER = "both directions of a link get the quality of the weaker one"
ROUNDED = "delivery ratios are rounded to multiples of 0.05"


@pytest.mark.parametrize(
    "world, ratios, is_symmetric, changes",
    [
        ("mininet", MAX_LOSS_RATES, True, None),
        ("mininet", MAX_LOSS_RATES + 1, True, ROUNDED),
        ("mininet", 1, False, WEAKER),
        ("mininet", MAX_LOSS_RATES + 1, False, f"{WEAKER}, and {ROUNDED}"),
        ("sim", MAX_LOSS_RATES + 1, False, None),
    ],
)
def test_mininet_says_how_it_changes_a_link_table(tmp_path, world, ratios, is_symmetric, changes):
    links = ["0,1", "1,0"] if is_symmetric else ["0,1"]
    rows = [f"{time},{link},{1 - time / 100}\n" for time in range(ratios) for link in links]
    (tmp_path / "links.csv").write_text("time,src,dst,pdr\n" + "".join(rows))
    lines = list(wmediumd_approximations(chain({"run.world": world, "radio.links": str(tmp_path / "links.csv")})))
    assert lines == ([f'in "mininet", {changes}; "hwsim" applies the links exactly'] if changes else [])


def test_mininet_approximates_nothing_without_a_link_table():
    assert list(wmediumd_approximations(chain({"run.world": "mininet"}))) == []


@pytest.mark.parametrize(
    "warm_up, grace, start, keys",
    [(10, 0, 10, "run.warm_up"), (0, 4, 4, "run.grace"), (10, 4, 10, "run.warm_up and run.grace")],
)
def test_the_events_of_a_flow_count_from_the_later_of_warm_up_and_grace(warm_up, grace, start, keys):
    flow = {"pairs": [[0, 2]], "at": 0, "every": 0.5}
    [line] = unmeasured_flow_events(chain({"run.warm_up": warm_up, "run.grace": grace, "workload.flows": flow}))
    assert line == f"workload.flows: the first {2 * start} events, before {start} s, are not measured because of {keys}"
