"""The tables `repairs` and `handoffs`, against a run's metrics, its traffic records and its captures."""

import shutil

import pandas as pd
import pytest

import roamcast
from roamcast import topologies
from roamcast.analysis.captures.datagrams import decode_datagram
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.sequence_text import title
from roamcast.analysis.sequences.activities import AFTERMATH
from roamcast.emulation import runner
from roamcast.emulation.capture import pcap
from roamcast.emulation.worlds.sim.world import EPOCH
from tests.analysis.support.simulated import BREAK, handoff, link_break
from tests.support.command import ROOT

HEADERS = 42  # bytes of Ethernet, IPv4 and UDP
UPDATES = ["SUB", "UNSUB"]
LINK_TESTS = ["STALLED", "PROBE", "LEAVE", "RESET"]
SEARCH = [*LINK_TESTS, "RREQ", "RREP", "JOIN", "GRANT", "REFUSE", "ACTIVATE", "REPLACED"]
BACKFILL = ["BACKFILL_OFFER", "EVENT_REQUEST", "LATE"]
HANDOFF = [
    "STALLED",
    "SOLICIT",
    "AVAILABLE",
    "ATTACH",
    "ATTACHED",
    "WANT",
    "MOVE_IN",
    "READY",
    "SETTLED",
    "STOP",
    "HANDED",
    "FETCH",
    "RESET",
]


def table(result, name: str) -> pd.DataFrame:
    return result.tables.read(name).to_pandas()


def captured(result) -> pd.DataFrame:
    """Return `t`, `type` and `size` of every message that a host sent, as the decoder of `frames` reads them."""
    rows = {}
    for file in (result.run.path / "captures").glob("*.pcap"):
        for time, frame in pcap.read(file):
            datagram = decode_datagram(frame[HEADERS:], with_fields=False)
            if datagram.sender != int(file.stem):
                continue
            for index, (name, _, size, *_) in enumerate(datagram.messages):
                key = datagram.sender, datagram.epoch, datagram.counter, index
                rows.setdefault(key, ((time - round(EPOCH * 1e9)) / 1e9, name, size))
    return pd.DataFrame(rows.values(), columns=["t", "type", "size"])


def totals(messages: pd.DataFrame, types: list[str]) -> list[int]:
    sizes = messages.loc[messages["type"].isin(types), "size"]
    return [len(sizes), sizes.sum()]


def sums(rows: pd.DataFrame, purpose: str) -> list[int]:
    return rows[[f"{purpose}_messages", f"{purpose}_bytes"]].sum().tolist()


@pytest.mark.extended
@pytest.mark.parametrize("action", ["crash", "stop"])
def test_simultaneous_repairs_add_up_to_the_captures_and_the_traffic_records(tmp_path, action):
    """Host 1 goes down, and its children 2 and 3 both need a new parent."""
    faults = [{"at": 0, "action": "cut", "link": link} for link in ([0, 2], [0, 3], [2, 3])]
    faults += [fault | {"at": 5, "action": "restore"} for fault in faults]
    faults.append({"at": BREAK, "action": action, "host": 1})
    tables = {"faults": faults, "mobility": {"positions": [[0, 0], [50, 0], [100, 0], [0, 100], [0, 240]]}}
    node = {"strategy": "subscription", "preset": "published", "reconcile": "strawman"}
    result = analyse_run(link_break(tmp_path, node, **tables))
    repairs = table(result, "repairs")
    assert sorted(repairs["node"]) == [2, 3]
    assert (set(repairs["cause"]), set(repairs["lost"]), result.numbers["repairs"]) == ({action}, {BREAK}, 2)
    disruption = table(result, "disruptions").query("kind == 'host'")
    assert repairs["disruption"].tolist() == disruption["id"].tolist() * 2

    messages = captured(result).query("t >= @BREAK")
    recorded = table(result, "messages").set_index("type").reindex(UPDATES)[["messages", "bytes"]].sum().tolist()
    assert sums(repairs, "reconciliation") == totals(messages, UPDATES) == recorded != [0, 0]
    # The remainder closes the third of host 1's links. That one led to its parent, so no repair replaces it.
    remainder = totals(messages, SEARCH)[0] - sums(repairs, "control")[0]
    assert remainder == totals(messages, LINK_TESTS)[0] / 3
    assert sums(disruption, "control") == totals(messages, SEARCH)
    assert sums(disruption, "reconciliation") == recorded


@pytest.mark.extended
def test_a_repair_after_a_radio_loss_has_all_messages_but_the_events_and_the_beacons(tmp_path):
    result = analyse_run(link_break(tmp_path))
    repairs = table(result, "repairs")
    messages = captured(result).query("t >= @BREAK")
    assert repairs[["id", "node", "old_parent", "cause", "lost"]].to_numpy().tolist() == [
        ["repair-1", 4, 2, "radio", BREAK]
    ]
    for purpose, types in (("control", SEARCH), ("reconciliation", UPDATES), ("backfill", BACKFILL)):
        assert sums(repairs, purpose) == totals(messages, types) != [0, 0]

    shutil.rmtree(result.run.path / "captures")
    without = table(analyse_run(result.run.path), "repairs")
    assert without.dropna(axis=1).equals(repairs.filter(regex="^(?!.*_(messages|bytes)$)"))


@pytest.mark.extended
def test_a_move_is_no_handoff_if_handoffs_are_switched_off(tmp_path):
    result = analyse_run(handoff(tmp_path, {"handoff": False}))
    [_, row] = result.tables.read("disruptions").to_pylist()
    assert row["outcome"] == "reattachment"
    assert title(row, {}) == "client 3 lost its broker 0, until an attachment to 2"
    assert len(table(result, "handoffs")) == result.numbers["roam_moves"] == 0
    assert row["control_messages"] > 0
    assert result.numbers["roam_first"] > 0


@pytest.mark.extended
def test_a_handoff_has_all_messages_but_those_of_normal_service(tmp_path):
    result = analyse_run(handoff(tmp_path))
    handoffs = table(result, "handoffs")
    [row] = handoffs.to_dict("records")
    assert (row["id"], row["device"], row["old_broker"], row["new_broker"], row["lost"]) == (
        "handoff-1",
        3,
        0,
        2,
        BREAK,
    )
    assert row["served"] - row["attached"] == pytest.approx(result.numbers["roam_let_in"])
    [disruption] = table(result, "disruptions").query("id == @row['disruption']").to_dict("records")
    assert result.numbers["roam_away"] == pytest.approx(row["attached"] - BREAK)
    assert disruption["seconds"] == pytest.approx(row["served"] - BREAK)
    assert row["first_event"] - row["attached"] == pytest.approx(result.numbers["roam_first"])
    assert row["fetched_events"] == result.numbers["roam_fetched"] > 0
    messages = captured(result).query("t >= @BREAK")
    assert sums(handoffs, "reconciliation") == totals(messages, UPDATES) != [0, 0]
    # The remainder is the keepalives after the move.
    messages = messages[(messages["type"] != "ALIVE") | (messages["t"] < row["attached"])]
    assert sums(handoffs, "control") == totals(messages, [*HANDOFF, "ALIVE"])


@pytest.mark.extended
def test_a_repair_before_the_window_has_a_row_without_an_id(tmp_path):
    result = analyse_run(link_break(tmp_path, run={"duration": 13, "warm_up": 10, "deadline": 2}))
    assert result.numbers["repairs"] == 0
    assert result.tables.read("repairs", ["id", "in_window"]).to_pylist() == [{"id": None, "in_window": False}]
    assert table(result, "disruptions")["in_window"].tolist() == [False, False]
    assert table(result, "tree_links").sort_values("down")["in_window"].tolist() == [False, True, True, True, True]
    assert set(table(result, "positions").query("in_window")["t"]) == {10}


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("example", "overrides"),
    [("park-12", {"churn.uptime": 60, "churn.downtime": 5, "node.strategy": "subscription"}), ("roaming-clients", {})],
)
def test_the_sums_of_a_random_run_equal_its_metrics_and_its_captures_up_to_a_remainder(tmp_path, example, overrides):
    scenario = topologies.load(ROOT / f"topologies/{example}.toml", overrides | {"run.duration": 180})
    result = analyse_run(runner.run(scenario, tmp_path / "run"))
    repairs = table(result, "repairs")
    handoffs = table(result, "handoffs")
    numbers = pd.Series(result.numbers).fillna(0)
    assert (repairs["in_window"].sum(), handoffs["in_window"].sum()) == (numbers["repairs"], numbers["roam_moves"])
    assert numbers["repairs"] + numbers["roam_moves"] >= 10
    fetched = handoffs.query("in_window")["fetched_events"].sum()
    assert fetched == pytest.approx(numbers["roam_fetched"] * numbers["roam_moves"])

    # The remainder is the updates after new subscriptions, and after changes of links that belong to no repair.
    gained, lost = table(result, "link_gained"), table(result, "link_lost")
    other_causes = [
        *table(result, "subscribed")["t"],
        *table(result, "unsubscribed")["t"],
        *gained.loc[~gained["link"].isin(repairs["new_link"]), "t"],
        *lost.loc[~lost["link"].isin(repairs["link"]), "t"],
    ]
    messages = captured(result)
    is_ambiguous = [any(0 <= t - cause + 1e-6 <= AFTERMATH for cause in other_causes) for t in messages["t"]]
    certain = totals(messages[~pd.Series(is_ambiguous)], UPDATES)
    attributed = sums(pd.concat([rows for rows in (repairs, handoffs) if len(rows)]), "reconciliation")
    for least, value, most in zip(certain, attributed, totals(messages, UPDATES), strict=True):
        assert 0 < least <= value <= most


@pytest.mark.extended
def test_a_sweep_without_captures_has_the_cost_of_its_repairs(tmp_path, spark):
    scenario = roamcast.Scenario("park-12", run={"duration": 60}, churn={"uptime": 60, "downtime": 5})
    results = roamcast.sweep(scenario, tmp_path / "study", grid={"node.reconcile": ["timed"]}, seeds=[1])
    repairs = results.to_pandas("repairs")
    assert len(repairs)
    assert (repairs["control_bytes"] > 0).all()
    assert len(results.to_pandas("positions")) == 12 * 61
    kept = roamcast.sweep(scenario, tmp_path / "kept", grid={"node.reconcile": ["timed"]}, seeds=[1], keep="records")
    assert not list(tmp_path.rglob("captures"))
    assert list(kept.to_pandas("repairs")["control_bytes"]) == list(repairs["control_bytes"])
    for folders in ([kept.folder, results.folder], [results.folder, kept.folder]):
        assert len(roamcast.load(folders).to_pandas("delivered"))
    with pytest.raises(roamcast.AnalysisError, match="a run has no captures"):
        kept.table("frames")
