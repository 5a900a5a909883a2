"""`reconciled` and `cleaned`, against the brokers' real tables at each instant of a simulation."""

import json
from collections import defaultdict
from itertools import groupby

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from tests.analysis.support.simulated import BREAK, handoff, link_break
from tests.support.command import ROOT

RECONCILERS = ("strawman", "timed", "notified", "informed", "path")


@pytest.fixture
def snapshots(monkeypatch):
    """Collect (time, broker, filters by hop) whenever a broker's routing has handled something."""
    taken = []
    flush = SubscriptionForwarding.flush

    def spy(routing):
        entries = {str(hop): set(filters) for hop, filters in routing.table.by_hop().items()}
        taken.append((round(routing._env.now(), 6), routing._local, entries))
        flush(routing)

    monkeypatch.setattr(SubscriptionForwarding, "flush", spy)
    return taken


def errors(tables: dict, links: list[dict], broker: int) -> tuple[set, set]:
    """Return the missing and the stale routes in the broker's tree, each as (broker, link, filter)."""

    def behind(host: int, avoided: dict | None) -> set[int]:
        onward = [link for link in links if host in (link["i"], link["j"]) and link is not avoided]
        return {host}.union(*(behind(link["i"] + link["j"] - host, link) for link in onward))

    needed, present = set(), set()
    tree = behind(broker, None)
    for link in (link for link in links if link["i"] in tree):
        for near, far in ((link["i"], link["j"]), (link["j"], link["i"])):
            present |= {(near, link["link"], key) for key in tables[near].get(link["link"], ())}
            clients = (keys for host in behind(far, link) for hop, keys in tables[host].items() if "." not in hop)
            needed |= {(near, link["link"], key) for keys in clients for key in keys}
    return needed - present, present - needed


def replay(result, snapshots: list, new_link: str) -> list[float | None]:
    """Return `reconciled` and `cleaned` after this link had opened."""
    links = result.tables.read("tree_links").to_pylist()
    [new] = [link for link in links if link["link"] == new_link]
    edges = [(link[edge], None, None) for link in links for edge in ("up", "down")]
    tables = defaultdict(dict)
    reconciled = stale = None
    for t, changes in groupby(sorted([*snapshots, *edges], key=lambda one: one[0]), lambda one: one[0]):
        tables |= {broker: entries for _, broker, entries in changes}
        if t < new["up"]:
            continue
        if t >= new["down"] and reconciled is None:
            break
        missing, extra = errors(tables, [link for link in links if link["up"] <= t < link["down"]], new["j"])
        if reconciled is None and not missing:
            reconciled, stale = t, extra
        if reconciled is not None and not (stale := stale & extra):
            return [reconciled, t if t < new["down"] else None]
    return [reconciled, None]


def assert_replayed(result, snapshots: list) -> int:
    rows = [row for row in result.tables.read("disruptions").to_pylist() if row["outcome"] in ("repair", "merge")]
    for row in rows:
        assert [row["reconciled"], row["cleaned"]] == replay(result, snapshots, row["new_links"][-1]), row["id"]
    return len(rows)


@pytest.mark.expensive_after(4)
@pytest.mark.extended
@pytest.mark.parametrize("reconciler", RECONCILERS)
def test_the_times_of_one_repair_equal_a_replay_of_the_real_tables(tmp_path, snapshots, reconciler):
    result = analyse_run(link_break(tmp_path, {"reconcile": reconciler}))
    assert assert_replayed(result, snapshots) == 1
    [repair] = result.tables.read("repairs").to_pylist()
    assert BREAK < repair["joined"] < repair["reconciled"] < repair["joined"] + 0.1
    assert result.numbers["bytes_reconcile"] * result.numbers["deliveries"] == pytest.approx(
        repair["reconciliation_bytes"]
    )
    assert result.numbers["reconciliation_bytes"] == repair["reconciliation_bytes"] > 0


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("reconciler", RECONCILERS)
def test_the_times_in_the_park_equal_a_replay_of_the_real_tables(tmp_path, snapshots, reconciler):
    scenario = topologies.load(ROOT / "topologies/park-30.toml", {"node.reconcile": reconciler, "run.duration": 100})
    assert assert_replayed(analyse_run(runner.run(scenario, tmp_path / "run")), snapshots) >= 10


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("forwarding", ["simple", "covering", "merging"])
def test_each_way_of_forwarding_has_the_times(tmp_path, forwarding):
    filters = {4: ["n > 1", "n > 5"], 3: ["n < 3"], 2: ["n > 7"]}
    workload = {
        "subscribe": [{"hosts": [host], "filter": text} for host, texts in filters.items() for text in texts],
        "publish": [{"hosts": [0], "every": 1, "event": {"n": 2}}],
    }
    node = {"forwarding": forwarding, "reconcile": "timed", "unsubscription_timer": 1.0}
    node["stall_detection"] = False  # Otherwise the parent starts its timer long before the child notices.
    [repair] = analyse_run(link_break(tmp_path, node, workload=workload)).tables.read("repairs").to_pylist()
    assert repair["joined"] < repair["reconciled"] < repair["joined"] + 0.1
    assert repair["cleaned"] > repair["noticed"] + 0.5


@pytest.mark.extended
def test_a_handoff_serves_the_client_when_the_routes_lead_to_the_new_broker(tmp_path):
    result = analyse_run(handoff(tmp_path))
    [row] = result.disruptions.query("outcome == 'handoff'").to_dict("records")
    changes = result.tables.read("routes_changed").to_pandas().query("t > @BREAK")
    added = changes[changes["added"].map(len) > 0]
    assert added["t"].max() < row["joined"] == row["reconciled"] <= row["cleaned"] == max(row["joined"], *changes["t"])


@pytest.mark.extended
@pytest.mark.parametrize("kept", ["no record", "thinned"])
def test_without_complete_records_the_times_are_null(tmp_path, kept):
    run = link_break(tmp_path)
    for file in (run / "nodes").iterdir():
        lines = file.read_text().splitlines(keepends=True)
        if kept == "no record":
            lines = [line for line in lines if '"routes_changed"' not in line]
        else:
            note = {"t": json.loads(lines[-1])["t"], "node": int(file.stem), "kind": "records_thinned", "records": 1}
            lines.append(json.dumps(note, separators=(",", ":")) + "\n")
        file.write_text("".join(lines))
    rows = analyse_run(run).disruptions
    assert rows["outcome"].tolist() == ["formed", "repair"]
    assert rows[["reconciled", "cleaned"]].isna().all(axis=None)
