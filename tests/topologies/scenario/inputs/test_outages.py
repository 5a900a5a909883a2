"""Hosts that fail together: faults of a share or a group, and churn.together."""

import math
from collections import Counter

import pytest
from scipy import stats

from roamcast import topologies
from roamcast.topologies.scenario.errors import ScenarioError
from roamcast.topologies.scenario.summary import outage_summary

CHURN = {"uptime": 20, "downtime": 10}


def build(*faults, seed=1, **tables):
    groups = {"roof": {"hosts": [2, 3, 5, 7, 11]}, "cars": {"hosts": [20, 21]}}
    base = {"run": {"duration": 100, "seed": seed}, "hosts": {"count": 30}, "mobility": {"area": [500, 500]}}
    return topologies.build(base | {"groups": groups, "faults": list(faults)} | tables)


def crash(at=30, **keys):
    return {"at": at, "action": "crash", **keys}


def chosen(*faults, **keys):
    return set(build(*faults, **keys).downtime())


@pytest.mark.parametrize(("share", "count"), [(0, 0), (0.01, 0), (0.05, 2), (0.15, 5), (0.3, 9), (1, 30)])
def test_a_share_is_rounded_to_whole_hosts(share, count):
    scenario = build(crash(share=share))
    assert list(scenario.downtime().values()) == [[(30, math.inf)]] * count
    assert next(outage_summary(scenario)).startswith(f"faults[0]: {count} of 30 hosts crash at 30 s")


def test_the_choice_follows_the_seed_alone():
    hosts = chosen(crash(share=0.3))
    assert hosts == chosen(crash(50, share=0.3, duration=5), node={"strategy": "flood"})
    assert hosts == chosen({"at": 1, "action": "cut", "link": [0, 1]}, crash(share=0.3))
    assert chosen(crash(share=0.1)) < hosts < chosen(crash(share=0.5))
    counts = Counter(host for seed in range(100) for host in chosen(crash(share=0.3), seed=seed))
    assert stats.chisquare([counts[host] for host in range(30)]).pvalue > 0.001


def test_a_group_returns_after_the_duration():
    assert build(crash(group="cars", duration=15)).downtime() == {20: [(30, 45)], 21: [(30, 45)]}
    assert build(crash(group="cars", duration=70)).downtime() == {20: [(30, math.inf)], 21: [(30, math.inf)]}
    part = chosen(crash(group="roof", share=0.4))
    assert len(part) == 2
    assert part < {2, 3, 5, 7, 11}


def test_a_share_passes_over_hosts_that_are_down_or_have_their_own_faults():
    own = min(chosen(crash(share=0.3)))
    first, second = build(crash(share=0.3), crash(40, share=0.5), crash(90, host=own)).outage_hosts().values()
    assert (len(first), len(second), len({*first, *second, own})) == (9, 15, 25)


def test_a_host_is_down_while_the_churn_or_an_outage_has_it_down():
    def down_at(scenario):
        spans = scenario.downtime().items()
        return {(host, t) for host, periods in spans for a, b in periods for t in range(100) if a <= t < b}

    outages = crash(share=0.5, duration=20), crash(40, group="roof", duration=30)
    assert down_at(build(*outages, churn=CHURN)) == down_at(build(*outages)) | down_at(build(churn=CHURN))


def test_churn_takes_a_group_down_together_and_leaves_the_others_as_they_were():
    alone = build(churn=CHURN).downtime()
    scenario = build(churn=CHURN | {"together": ["roof", "cars"], "crash_share": 0.5})
    together = scenario.downtime()
    assert together[2] == together[3] == together[11] != together[20] == together[21]
    assert together[0] == alone[0] != together[2]
    actions = [[fault.action for fault in scenario.all_faults() if fault.host == host] for host in (2, 11)]
    assert actions[0] == actions[1]


def test_a_stored_scenario_makes_the_same_choice(tmp_path):
    scenario = build(crash(share=0.3, duration=5), crash(50, root=True), churn=CHURN | {"together": ["roof"]})
    (tmp_path / "s.toml").write_text(scenario.to_toml())
    assert topologies.load(tmp_path / "s.toml").all_faults() == scenario.all_faults()


@pytest.mark.parametrize(
    ("fault", "tables", "message"),
    [
        (crash(share=30), {}, r"faults\[0\].share: found 30"),
        (crash(group="rof"), {}, r'faults\[0\].group: found "rof", which is not a group; expected "roof" or "cars"'),
        (crash(root=True, share=0.1), {}, "give the root a fault of its own"),
        (crash(root=False), {}, "names no host"),
        (crash(host=1, share=0.1), {}, "give either single hosts, or share, group or root"),
        (crash(share=0.1, action="start"), {}, "duration"),
        (crash(share=0.1), {"churn": CHURN | {"together": ["bikes"]}}, 'churn.together: found "bikes"'),
        (crash(root=True), {"run": {"duration": 100, "world": "netns"}, "middleware": {"system": "mqtt"}}, r"\.root"),
    ],
)
def test_mistakes_are_refused(fault, tables, message):
    with pytest.raises(ScenarioError, match=message):
        build(fault, **tables)


def test_an_outage_may_hit_hosts_that_return_at_that_moment_and_keeps_them_down():
    later, earlier = crash(45, share=1, duration=5, action="stop"), crash(30, share=1, duration=15)
    scenario = build(later, earlier)
    assert [(fault.at, fault.action) for fault in scenario.all_faults() if fault.host == 4] == [
        (30, "crash"),
        (50, "start"),
    ]
    assert {fault.action for fault in build(later).all_faults()} == {"stop", "start"}
    assert build(later | {"at": 44}, earlier).outage_hosts()[0] == []
