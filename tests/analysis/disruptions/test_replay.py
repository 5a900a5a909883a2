"""The episodes and their pairs in seeded random scenarios, against the brute force of oracle.py."""

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from tests.analysis.disruptions.oracle import Oracle, random_scenario


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("seed", range(12))
def test_the_episodes_and_their_pairs_agree_with_brute_force(tmp_path, seed):
    result = analyse_run(runner.run(topologies.build(random_scenario(seed)), tmp_path / "run"))
    oracle = Oracle(result)
    table = result.tables.read("disruptions").to_pylist()
    # The oracle does not split a start-up. test_known_causes.py has that rule.
    cuts = [row for row in table if row["kind"] != "route" and row["cause"] != "start"]
    episodes = [episode for episode in oracle.episodes if episode["kind"] != "startup"]
    pieces = result.tables.read("waits").to_pylist()
    # A piece that no episode parted may name one all the same, and then lengthen it.
    lengthened = {piece["disruption"] for piece in pieces}
    assert len(cuts) >= 6
    for row, expected in zip(cuts, episodes, strict=True):
        protocol_seconds = row["protocol_seconds"] or 0.0
        flowing = row["seconds"] - row["no_path_seconds"] - protocol_seconds
        assert flowing >= -1e-5
        found = row | {"protocol_seconds": protocol_seconds}
        if row["id"] in lengthened and (row["kind"] == "host" or row["search_seconds"] is None):
            assert found["protocol_seconds"] >= expected["protocol_seconds"] - 1e-5
            found["protocol_seconds"] = expected["protocol_seconds"]
        else:
            assert flowing == pytest.approx(0, abs=1e-5)
        assert {key: found[key] for key in expected} == pytest.approx(expected, abs=1e-5), row["id"]
        expected["id"] = row["id"]

    starts = {row["id"] for row in table if row["cause"] == "start"}
    checked = 0
    for piece in pieces:
        parted = oracle.parted(piece["source"], piece["node"], piece["began"])
        if parted and (piece["cause"] == "out_of_range" or (piece["in_time"] and piece["cause"] != "subscriber_down")):
            allowed = [{episode["id"]} if "id" in episode else starts for episode in parted]
            assert piece["disruption"] in set().union(*allowed)
            checked += 1
    assert checked
    assert result.numbers["expected"] + result.numbers["node_down"] == result.numbers["expected_all"]
