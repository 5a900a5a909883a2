"""The episodes and their pairs in seeded random scenarios, against the brute force of oracle.py."""

import random
from collections import Counter

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from tests.analysis.disruptions.oracle import Oracle

NODES = ({"strategy": "subscription"}, {"strategy": "flood"}, {}, {"preset": "published"})


def random_scenario(seed: int) -> dict:
    """Return a small and sparse network of fast hosts, some of which roam or crash."""
    rng = random.Random(seed)
    hosts = rng.randint(7, 11)
    side = rng.uniform(300, 450)
    return {
        "run": {"seed": seed, "duration": 40, "warm_up": 5, "deadline": 4, "grace": 2},
        "hosts": {"count": hosts},
        "mobility": {"model": "random_waypoint", "area": [side, side], "speed": rng.uniform(4, 16), "pause": 0},
        "radio": {"range": 150},
        "node": dict(NODES[seed % len(NODES)]),
        "workload": {"kinds": 3, "subscriptions": 1, "publish_interval": 2, "roam": list(range(rng.randint(1, 2)))},
        "churn": {"uptime": rng.uniform(15, 60), "downtime": rng.uniform(2, 10)},
    }


@pytest.mark.parametrize("seed", range(12))
@pytest.mark.extended_after(1)
def test_the_episodes_and_their_pairs_agree_with_brute_force(tmp_path, seed):
    result = analyse_run(runner.run(topologies.build(random_scenario(seed)), tmp_path / "run"))
    oracle = Oracle(result)
    table = result.tables.read("disruptions").to_pylist()
    cuts = [row for row in table if row["kind"] != "route"]
    pairs = result.tables.read("outcomes").to_pylist()
    caught = [oracle.disruption_of(pair) for pair in pairs]
    # Pairs that no episode parted may name one all the same, and then lengthen it.
    lengthened = {pair["disruption"] for pair in pairs if pair["part"]}
    assert len(cuts) >= 8
    for row, expected in zip(cuts, oracle.episodes, strict=True):
        protocol_seconds = row["protocol_seconds"] or 0.0
        assert row["no_path_seconds"] + protocol_seconds == pytest.approx(row["seconds"])
        found = row | {"protocol_seconds": protocol_seconds}
        if row["id"] in lengthened and (row["kind"] in ("host", "startup") or row["search_seconds"] is None):
            for key in expected.keys() & {"seconds", "protocol_seconds"}:
                assert found[key] >= expected[key] - 1e-5
                found[key] = expected[key]
        assert {key: found[key] for key in expected} == pytest.approx(expected, abs=1e-5), row["id"]

    for pair, number in zip(pairs, caught, strict=True):
        if number is not None:
            assert pair["disruption"] == cuts[number]["id"]
        elif pair["part"] in (None, "unavoidable"):
            assert pair["disruption"] is None
    lost = [pair for pair in pairs if not pair["in_time"] and not pair["local"]]
    assert lost
    assert all(pair["reason"] for pair in lost)
    by_episode = Counter(pair["disruption"] for pair in lost)
    assert [row["lost_pairs"] for row in table] == [by_episode[row["id"]] for row in table]
    assert result.numbers["expected"] + result.numbers["node_down"] == result.numbers["expected_all"]
