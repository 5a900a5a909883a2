"""The episodes and their pairs in seeded random scenarios, against the brute force of oracle.py."""

from collections import Counter

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from tests.analysis.disruptions.oracle import Oracle, random_scenario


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
        flowing = row["seconds"] - row["no_path_seconds"] - protocol_seconds
        assert flowing >= -1e-5
        found = row | {"protocol_seconds": protocol_seconds}
        if row["id"] in lengthened and (row["kind"] in ("host", "startup") or row["search_seconds"] is None):
            for key in expected.keys() & {"seconds", "protocol_seconds"}:
                assert found[key] >= expected[key] - 1e-5
                found[key] = expected[key]
        else:
            assert flowing == pytest.approx(0, abs=1e-5)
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
