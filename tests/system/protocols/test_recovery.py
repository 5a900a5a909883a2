"""Recovery across a partition in `sim`: missed events are fetched from caches."""

import pytest

from tests.support.runs import LIBRARY, of_kind, run

APART = (115.0, 165.0)  # s; the two groups are partitioned from 110 to 170 s
DURATION = 230.0


def cross_partition_deliveries(directory) -> tuple[int, int, list[dict]]:
    """Return the expected (event, subscriber) pairs across the partition, how many arrived, and the deliveries."""
    wanted = {}
    due = set()
    made = []
    for record in of_kind(directory, "subscribed", "published", "delivered"):
        if record["kind"] == "subscribed":
            wanted.setdefault(record["constraints"][0]["values"][0]["s"], set()).add(record["node"])
        elif record["kind"] == "published" and APART[0] <= record["t"] <= APART[1]:
            (kind,) = (a["value"]["s"] for a in record["attributes"] if a["name"] == "kind")
            due |= {(record["event"], node) for node in wanted[kind] if (node < 5) != (record["node"] < 5)}
        elif record["kind"] == "delivered" and (record["event"], record["node"]) in due:
            made.append(record)
    return len(due), len({(record["event"], record["node"]) for record in made}), made


@pytest.mark.expensive
def test_events_missed_during_a_one_minute_partition_are_recovered(tmp_path):
    found = {}
    for recovery in ("none", "combined"):
        directory = run(
            LIBRARY / "minute-apart.toml",
            tmp_path / recovery,
            run__duration=DURATION,
            run__capture=False,
            node__recovery=recovery,
            node__backfill_window=0,
            run__window=[30.0, 130.0],
        )
        found[recovery] = cross_partition_deliveries(directory)
        if recovery == "combined":
            everything = [(r["event"], r["node"]) for r in of_kind(directory, "delivered")]
            assert len(everything) == len(set(everything)), "nothing twice"
            suppliers = of_kind(directory, "event_recovered")
    due, came, _ = found["none"]
    assert due > 200
    assert came == 0
    assert found["combined"][0] == due
    assert found["combined"][1] >= 0.97 * due
    late = found["combined"][2]
    assert all(record["recovered"] for record in late)
    assert all(record["t"] > 165.0 for record in late)
    assert {(record["event"], record["node"]) for record in late} <= {(r["event"], r["node"]) for r in suppliers}
    assert all(r["received_from"] != r["node"] and r["rounds"] >= 1 and r["seconds"] > 0 for r in suppliers)
