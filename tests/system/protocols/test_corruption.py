"""Corruption from the scenario file to the verdict, in the simulator and in namespaces."""

import math

import pytest

from roamcast import topologies
from roamcast.analysis.io import run
from roamcast.analysis.network import table_audit
from roamcast.analysis.network.routing import Routing, TableHop
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.quality.checks import check_corruptions
from roamcast.analysis.report import html
from roamcast.analysis.report.text import Summary
from roamcast.analysis.stabilization import recovery_time
from roamcast.analysis.stabilization.recovery_time import HARMLESS, HEALED, INCONCLUSIVE, LATE, NEVER
from roamcast.emulation import records, runner
from roamcast.node.host.recording import journal_replay
from roamcast.node.host.recording.record_kinds import is_host_record
from roamcast.node.schema import config
from roamcast.topologies.scenario.validation.stabilization import corruptible_state
from tests.analysis.support.injected_runs import LIMITS
from tests.support import runs
from tests.support.netns import NETNS_MARKS
from tests.support.real_time import safety

TIMES = {"lease": 2, "refresh": 1, "hop_delay_max": 0.1}
LEASED = {"strategy": "leased", **TIMES}
WRAPPED = {"strategy": "wrapped", **TIMES}
ADVERTISED = {"advertisements": "on", "backfill_window": 1}
UPWARD = {"hierarchical": True}
EVERYTHING = ["tables", "clients", "flags", "clocks", "messages"]
RESTART = [
    {"at": 9, "host": 1, "action": "crash"},
    {"at": 9.5, "host": 1, "action": "start", "state_from": 7},
]
GONE = {"hosts": [2], "filter": "gone = 1", "until": 8}  # in host 1's old table, but no longer wanted


def corrupt(**keys) -> dict:
    return {"at": 8, "action": "corrupt", "share": 1, **keys}


def chain(node: dict, faults: list[dict], *subscribe: dict, publish=(), roam=(), **settings) -> topologies.Scenario:
    """Host 0 publishes to host 2 through host 1. The filters cover each other and can be merged."""
    wanted = [{"hosts": [2], "filter": text} for text in ("x > 1", "x > 7", "y = 1", "y = 2")]
    published = [{"hosts": [0], "at": 7.05, "every": 0.2, "event": event} for event in ({"x": 5}, {"y": 1})]
    return topologies.build(
        {
            "run": {"duration": 16, "warm_up": 7, "deadline": 1, "capture": False, **settings},
            "mobility": {"positions": [[0, 0], [100, 0], [200, 0]]},
            "node": {"backfill_window": 0, **node},
            "workload": {"subscribe": [*wanted, *subscribe], "publish": [*published, *publish], "roam": list(roam)},
            "faults": faults,
        }
    )


def run_and_analyse(scenario: topologies.Scenario, folder):
    return analyse_run(run.read(runner.run(scenario, folder / "run")))


def verdicts(found) -> list[str]:
    return [one.verdict for one in found.episodes]


def expensive(*values):
    return pytest.param(*values, marks=pytest.mark.expensive)


@pytest.mark.expensive_after(13)
@pytest.mark.extended
@pytest.mark.parametrize(
    "node",
    [
        LEASED | {"forwarding": "merging"},
        WRAPPED,
        LEASED | UPWARD,
        expensive(WRAPPED | UPWARD),
        *(expensive(WRAPPED | ADVERTISED | {"forwarding": name}) for name in ("simple", "covering", "merging")),
        *(expensive(LEASED | {"forwarding": name}) for name in ("simple", "identity", "covering")),
        *(expensive(LEASED | {"forwarding": name, "variant": 2}) for name in ("covering", "merging")),
        *(expensive(WRAPPED | {"forwarding": name}) for name in ("simple", "covering", "merging")),
    ],
)
def test_self_stabilizing_routing_heals_within_its_bound(tmp_path, node):
    found = run_and_analyse(chain(node, [corrupt(what=EVERYTHING)]), tmp_path)
    numbers = found.numbers
    assert verdicts(found) == [HEALED], found.notes
    assert 0 <= numbers["heal_deliveries"] < numbers["heal_tables"] <= numbers["heal_bound"]
    assert numbers["lost_corrupted"] == numbers["expected"] - numbers["delivered"] > 0


@pytest.mark.extended
def test_the_wrapper_with_advertisements_meets_the_bound_of_equation_3_11(tmp_path):
    """An advertisement that comes and goes after the tables have healed must not be blamed on the fault."""
    publish = [{"hosts": [1], "at": 14, "event": {"x": 9, "z": 1}}]
    unserved = {"hosts": [0], "filter": "x = 0", "at": 10}  # rightly stays where it is
    found = run_and_analyse(
        chain(WRAPPED | ADVERTISED, [corrupt(at=9)], unserved, publish=publish, duration=22), tmp_path
    )
    assert verdicts(found) == [HEALED]
    assert "the bound is 8.4 s (equation 3.11)" in found.episodes[0].explanation
    assert 0 < found.numbers["heal_tables"] <= 4.3
    assert found.numbers["lost_corrupted"] == found.numbers["expected"] - found.numbers["delivered"] > 0


@pytest.mark.extended
def test_damage_to_the_advertisement_table_alone_is_seen(tmp_path):
    found = run_and_analyse(chain(ADVERTISED, [corrupt(what=["clients"], hosts=[0])]), tmp_path)
    assert {one["advertised"] for one in runs.of_kind(found.run.path, "table_changed") if one["injected"]} == {True}
    assert verdicts(found) == [NEVER]


@pytest.mark.expensive_after(2)
@pytest.mark.extended
@pytest.mark.parametrize("node, verdict", [(WRAPPED, HEALED), ({}, NEVER), expensive(LEASED, HEALED)])
def test_the_entries_of_a_roaming_device_are_checked(tmp_path, node, verdict):
    """The device changes a subscription twice while attached, and once more where its broker cannot hear it."""
    faults = [corrupt(what=["clients"]), {"at": 15, "link": [1, 2], "action": "cut"}]
    changing = [{"hosts": [2], "filter": f"z = {end}", "at": 13, "until": end} for end in (14, 16)]
    near = [{"hosts": [1], "at": 8.001, "event": {"x": 5}}]
    found = run_and_analyse(chain(node, faults, *changing, publish=near, roam=[2], duration=24), tmp_path)
    assert verdicts(found) == [verdict], found.notes
    lost = found.tables.read("outcomes").to_pandas().query("~in_time and published < 13")
    assert set(lost["reason"]) == {"corrupted"}
    if verdict == HEALED:
        assert found.numbers["heal_tables"] <= found.numbers["heal_bound"] == 4.1  # the device adds no hop


@pytest.mark.parametrize("world", ["sim", pytest.param("netns", marks=NETNS_MARKS)])
@pytest.mark.parametrize(
    "node, roam",
    [({"forwarding": "simple"}, [2]), ({"forwarding": "merging"}, [2]), (WRAPPED, [2]), (WRAPPED | ADVERTISED, [])],
    ids=["simple", "merging", "wrapped", "advertised"],
)
@pytest.mark.expensive
def test_the_same_routing_heals_in_both_worlds(tmp_path, world, node, roam):
    limits = {"fidelity": LIMITS} if world == "netns" else {}
    found = run_and_analyse(chain(node, [corrupt()], roam=roam, world=world, **limits), tmp_path)
    with safety():
        assert found.numbers["twice"] == 0
    assert verdicts(found) == [HEALED], found.notes
    outcomes = found.tables.read("outcomes").to_pandas()
    after = outcomes[outcomes["published"] > found.episodes[0].last + found.episodes[0].tables]
    assert len(after) > 20
    assert after["in_time"].all()


@pytest.mark.extended
@pytest.mark.parametrize("node", [{}, {"strategy": "hierarchical"}])
def test_healing_times_agree_with_digest_repairs_and_the_last_loss(tmp_path, node):
    found = run_and_analyse(chain(node, [corrupt()]), tmp_path)
    repaired = runs.of_kind(found.run.path, "table_resynced")[-1]["t"] - 8
    assert repaired <= found.numbers["heal_tables"] <= repaired + 0.1
    lost = found.tables.read("outcomes").to_pandas().query("~in_time")
    assert found.numbers["heal_deliveries"] == lost["published"].max() - 8
    assert math.isnan(found.numbers["heal_bound"])


@pytest.mark.expensive
def test_without_a_repair_mechanism_summary_and_report_say_never_healed(tmp_path):
    found = run_and_analyse(chain({"digest": False}, [corrupt()]), tmp_path)
    summary = Summary.of_run(found)
    assert summary["heal_never"] == 1
    assert math.isnan(summary["heal_tables"])
    assert math.isnan(summary["heal_deliveries"])
    assert "faults[0] at 8.0 s: never healed" in summary.table()
    assert "<td>never healed</td>" in html.render(found)


@pytest.mark.expensive
def test_an_exceeded_bound_and_missing_records_are_reported(tmp_path):
    path = runner.run(chain(LEASED, [corrupt()]), tmp_path / "run")
    claimed = path / "scenario.toml"
    claimed.write_text(claimed.read_text().replace("lease = 2.0", "lease = 0.5"))
    assert verdicts(analyse_run(run.read(path))) == [LATE]
    (path / "nodes" / "1.jsonl").unlink()
    (episode,) = analyse_run(run.read(path)).episodes
    assert episode.verdict == INCONCLUSIVE
    assert "hosts 1 were not recorded" in episode.explanation


@pytest.mark.extended
def test_healing_that_is_cut_short_cannot_be_judged(tmp_path):
    found = run_and_analyse(chain(LEASED, [corrupt(), corrupt(at=9.5)], duration=11), tmp_path)
    assert verdicts(found) == [INCONCLUSIVE, INCONCLUSIVE]
    assert "the next fault struck" in found.episodes[0].explanation
    assert "the run ended" in found.episodes[1].explanation


@pytest.mark.extended
def test_a_fault_just_before_the_end_is_not_called_never_healed(tmp_path):
    assert verdicts(run_and_analyse(chain({}, [corrupt()], duration=8.01), tmp_path)) == [INCONCLUSIVE]


@pytest.mark.extended
def test_the_explanation_says_when_a_crash_removed_the_corruption(tmp_path):
    faults = [corrupt(hosts=[0]), {"at": 10, "host": 0, "action": "crash"}]
    assert "went down" in run_and_analyse(chain({"digest": False}, faults), tmp_path).episodes[0].explanation


@pytest.mark.extended
def test_messages_are_corrupted_only_while_the_fault_lasts(tmp_path):
    late = [{"hosts": [2], "filter": f"z = {n}", "at": 11.1 + n / 5} for n in range(10)]
    faults = [corrupt(what=["messages"]), corrupt(what=["messages"], at=11, hosts=[1]), corrupt(chance=1e-9)]
    found = run_and_analyse(chain({"digest": False}, faults, *late), tmp_path)
    assert [(one.verdict, one.changes, one.hosts) for one in found.episodes] == [(HARMLESS, 0, 3), (NEVER, 5, 1)]
    assert any(note.startswith("faults[2] corrupted no host") for note in found.notes)


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("node, host", [({}, 2), ({"strategy": "hierarchical"}, 0), (ADVERTISED, 0)])
def test_an_ordinary_change_is_not_blamed_on_the_fault(tmp_path, node, host):
    found = run_and_analyse(
        chain(node, [corrupt(), {"at": 11, "host": host, "action": "crash"}], duration=24), tmp_path
    )
    assert verdicts(found) == [HEALED]
    assert found.numbers["heal_tables"] < 3
    assert "went down" not in found.episodes[0].explanation


@pytest.mark.expensive
@pytest.mark.parametrize("world", ["sim", pytest.param("netns", marks=NETNS_MARKS)])
def test_a_restart_brings_back_the_old_table_and_the_journal_replays_it(tmp_path, world):
    faults = [*RESTART, corrupt(at=20, what=EVERYTHING)]
    limits = {"fidelity": LIMITS} if world == "netns" else {}
    found = run_and_analyse(chain(LEASED, faults, GONE, duration=27, world=world, journal=True, **limits), tmp_path)
    path = found.run.path
    restored = [one for one in runs.of_kind(path, "table_changed") if one["injected"] and one["t"] < 19]
    assert [(one["node"], one["link"][:3]) for one in restored if "gone" in str(one["added"])] == [(1, "1-2")]
    assert verdicts(found) == [HEALED, HEALED], found.notes
    assert all(one.tables > 0 for one in found.episodes)
    assert found.episodes[1].what == sorted(EVERYTHING)
    written = [one for one in records.read(path / "nodes" / "1.jsonl") if not is_host_record(one)]
    replayed = list(journal_replay.replay(path / "journals" / "1.journal"))
    if world == "netns":  # the kill can come between an input's entry in the journal and its records
        second = [k for k, one in enumerate(written) if one["kind"] == written[0]["kind"]][1]
        unwritten = slice(second, replayed.index(written[second]))
        assert all(one["t"] > RESTART[0]["at"] - 0.1 for one in replayed[unwritten])
        del replayed[unwritten]
    with safety():
        assert replayed == written


@pytest.mark.parametrize(
    "node, faults, said",
    [
        ({}, [corrupt(what=["flags"])], r'faults\[0\].what.*"flags", which this routing does not have'),
        ({"strategy": "event", "backfill_window": 5}, [corrupt()], 'use "clients"'),
        ({}, [corrupt(what=["tabels"])], '"tables"'),
        ({}, [corrupt(what=["tables"] * 2)], "more than once"),
        ({}, [corrupt(hosts=[3])], "from 0 to 2"),
        ({}, [corrupt(hosts=[1, 1])], "more than once"),
        (LEASED, [corrupt(what=["clocks"], share=0.1)], "use chance"),
        (LEASED | {"forwarding": "flooding"}, [corrupt()], 'node.forwarding = "flooding"'),
        ({}, [corrupt(host=1)], "takes hosts"),
        ({}, [corrupt(duration=3)], 'without "messages"'),
        ({}, [corrupt()] * 1001, "at most 1,000"),
        ({}, [RESTART[0] | {"state_from": 1}], 'give it to the "start"'),
        *(({}, [RESTART[0], RESTART[1] | {"state_from": at}], "host 1 is running") for at in (9, 9.2, 10)),
    ],
)
def test_a_corruption_that_cannot_apply_is_refused(node, faults, said):
    with pytest.raises(topologies.ScenarioError, match=said):
        chain(node, faults)


@pytest.mark.expensive
@pytest.mark.parametrize(
    "node",
    [
        *({"reconcile": name} for name in ("informed", "path")),
        *({"recovery": name} for name in ("push", "combined")),
        *({"strategy": name} for name in ("hierarchical", "event")),
        *(base | {"forwarding": name} for base in ({}, LEASED, WRAPPED) for name in ("simple", "covering", "merging")),
        {"advertisements": "on"},
    ],
    ids=str,
)
def test_no_corruption_crashes_a_node_while_everything_changes(tmp_path, node):
    node = node | ({"hop_delay_max": 0.02} if "lease" in node else {})
    what = corruptible_state(config.defaults() | node)
    filters = ["x > 1", "x > 7", "y = 1", "y = 2"]
    tables = {
        "run": {"duration": 25, "capture": False},
        "hosts": {"count": 8},
        "mobility": {"model": "random_waypoint", "area": [300, 300], "speed": [10, 20]},
        "node": node,
        "workload": {
            "roam": [] if "advertisements" in node else [7],
            "subscribe": [{"filters": filters, "pick": 2, "on": {"exponential": 2}, "off": {"exponential": 2}}],
            "publish": [{"every": 1, "event": {"x": 5, "y": 1}}],
        },
        "faults": [*RESTART, *(corrupt(at=at, what=what, share=0.4) for at in range(6, 22, 2))],
    }
    path = runner.run(topologies.build(tables), tmp_path / "run")
    assert runs.manifest(path)["outcome"] == "complete"
    assert {one["what"] for one in runs.of_kind(path, "corrupted") if one["changes"]} >= set(what)


@pytest.mark.extended
def test_a_restart_without_effect_says_why(tmp_path):
    alone = [{"at": 9.2, "link": [1, other], "action": "cut"} for other in (0, 2)]
    [one] = run_and_analyse(chain(LEASED, [*RESTART, *alone], GONE), tmp_path).episodes
    assert one.verdict == HARMLESS
    assert "did not rejoin" in one.explanation


@pytest.mark.parametrize(("later", "blamed"), [(0.01, False), (0.1, False), (1.0, True)])
def test_a_withdrawal_still_in_transit_after_a_repair_is_not_blamed_on_a_fault(later, blamed):
    routing = Routing(config.defaults(), {"f": 1})
    network = table_audit.TableReplay(routing)
    link = TableHop(0, "0-1.1")
    client = TableHop(1, client="app")
    network.count(routing.subscriptions, (client, "f"), 1)
    for place in (link, client):
        network.edit(place, ["f"], [])
    network.check(0.0, injected=False)
    network.count(routing.links, (link.link, 0, 1), 1)
    network.check(10.0, injected=False)  # all tables look right
    network.edit(link, [], ["f"])
    network.check(10.0 + later, injected=False)
    assert [error.blamed for error in network.errors() if error.missing] == [blamed]


@pytest.mark.parametrize(
    "tree, what, noted", [("colored", "flags", True), ("colored", "tables", False), ("maodv", "flags", False)]
)
def test_a_note_says_that_damage_to_the_colored_tree_itself_is_not_seen(tree, what, noted):
    episode = recovery_time.Episode("faults[0]", [what], 1, 1, 8.0, 8.0)
    notes = [note.message for note in check_corruptions({"node": {"tree": tree}}, {0}, [episode])]
    assert any("damage the colored tree" in note for note in notes) == noted


@pytest.mark.parametrize("last, when", [(25.02, "at 25.0 s"), (26.0, "from 25.0 to 26.0 s")])
def test_a_note_says_from_which_injection_its_times_are_measured(last, when):
    episode = recovery_time.Episode(
        "faults[0]", ["tables"], 1, 1, 25.0, last, recovery_time.HEALED, "right after 9.8 s"
    )
    [note] = [note.message for note in check_corruptions({}, {0}, [episode])]
    assert note.startswith(f"faults[0] {when}")
    assert ("from the last injection" in note) == (last == 26.0)
