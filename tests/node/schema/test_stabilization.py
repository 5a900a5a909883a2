"""The bounds of self-stabilization that follow from a configuration. A message crosses this tree in 2 to 8 s."""

import pytest

from roamcast.node.schema import config, stabilization


def values(strategy, **changes):
    times = {"lease": 100.0, "refresh": 30.0, "diameter": 4, "hop_delay_min": 0.5, "hop_delay_max": 2.0}
    return config.defaults() | times | {"strategy": strategy} | changes


@pytest.mark.parametrize(
    ("strategy", "changes", "bound"),
    [
        ("subscription", {}, None),
        ("leased", {}, (208, "3.5")),
        ("leased", {"diameter": 0}, (200 + 9 * 2, "3.5")),
        ("leased", {"forwarding": "merging", "variant": 2}, (238, "3.9")),
        ("wrapped", {}, (208, "3.10")),
        ("colored", {}, (400 + 4 * (4 - 0.5), "4.3")),
    ],
)
def test_each_strategy_has_its_bound_and_ten_brokers_without_a_diameter_form_a_chain(strategy, changes, bound):
    assert stabilization.bound(values(strategy, **changes), 10) == bound


@pytest.mark.parametrize(
    ("strategy", "gap", "risk", "equation"),
    [
        ("leased", 36, "expire between two renewals", "3.3"),
        ("wrapped", 46, "end before a table is rebuilt", "3.10"),
        ("colored", 46, "end before a table is rebuilt", "4.2"),
    ],
)
def test_a_lease_must_exceed_the_time_that_its_strategy_needs(strategy, gap, risk, equation):
    assumed = "node.refresh = 30 s, a diameter of 4 and 0.5 to 2 s per hop"
    assert list(stabilization.lease_errors(values(strategy, lease=gap), 10)) == [
        ("lease", f"{gap} s, which can {risk} with {assumed} (equation {equation})", f"use at least {gap}.001")
    ]
    assert not list(stabilization.lease_errors(values(strategy, lease=gap + 0.001), 10))


@pytest.mark.parametrize(
    ("strategy", "changes", "advice"),
    [
        ("leased", {"diameter": 0}, ["use at least 43.501, or set node.diameter if the 10 brokers never form a chain"]),
        ("leased", {"diameter": 60_000}, ["no lease is long enough"]),
        ("leased", {"forwarding": "flooding"}, []),
        ("colored", {"diameter": 0}, ["give the number of brokers minus one"]),
    ],
)
def test_the_advice_names_a_change_that_can_work(strategy, changes, advice):
    errors = stabilization.lease_errors(values(strategy, lease=30.0, **changes), 10)
    assert all(found.startswith(start) for (_, _, found), start in zip(errors, advice, strict=True))


@pytest.mark.parametrize(("lease", "warned"), [(38.0, ["hop_delay_min"]), (38.1, [])])
def test_a_lease_that_relies_on_slow_hops_gets_a_warning(lease, warned):
    assert [key for key, _ in stabilization.lease_warnings(values("leased", lease=lease), 10)] == warned
