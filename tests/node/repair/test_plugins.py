"""Repairs as plug-ins: copies of the built-in ones, the manual's examples, and those that misbehave."""

import random

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from roamcast.node.broker import plugins
from roamcast.node.config import NodeConfig
from roamcast.node.repair import Candidate
from roamcast.node.schema import config
from roamcast.node.schema.plugins import PluginCrash, PluginError
from roamcast.topologies.scenario import examples
from tests.digests import cases, runs
from tests.node.support.overlay.lone_tree import CHILD, LOCAL, LoneTree
from tests.node.support.overlay.maodv_world import Walkers, World
from tests.node.support.plugins import OWN_PARTS, loaded, selecting
from tests.node.support.radio_world import RadioWorld
from tests.support import pages
from tests.support.runs import of_kind

TEMPLATE = """from roamcast.node.repair import Candidate, Repair
from roamcast.node.repair.etx import EtxRepair
class Mine({base}):
{body}
PARTS = {{"parent_selection": {{"mine": {{"part": Mine, "doc": ""}}}}}}
"""
RECKLESS = """
    joins_locally = {locally}
    def on_parent_lost(self, search):
        self.on_join_failed(search, "")
    def on_join_failed(self, search, reason):
        search.attempt += 1
        targets = self.children + self.neighbors
        if search.attempt > 6 or not targets:
            search.become_leader()
        elif self.children and self.random.random() < 0.3:
            route = self.node, self.children[0], 1000 if len(targets) < 2 else self.random.choice(targets)
            search.join(Candidate(tuple(dict.fromkeys(route)), (), 0, False, 1))
        else:
            search.join(search.candidate_at(self.random.choice(targets)))
    def on_parent_check(self):
        if self.random.random() < 0.2:
            self.drop_link(self.parent)
"""


def write(folder, body, base="Repair"):
    (folder / "mine.py").write_text(TEMPLATE.format(base=base, body=body))
    return folder / "mine.py"


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize(("name", "built_in"), [("maodv", "nearest"), ("etx", "etx")])
def test_a_copy_of_a_built_in_repair_gives_the_same_run_and_the_same_tables(tmp_path, name, built_in):
    original = cases.scenario_of({"strategy": "subscription", "parent_selection": built_in})
    expected = runs.simulate(original), runs.analyse(original)
    (copy,) = examples.copy(name, tmp_path)
    with loaded(copy):
        own = selecting(original, parent_selection=f"my_{name}")
        assert (runs.simulate(own), runs.analyse(own)) == expected
    assert "repair_ended" in expected[0]


@pytest.mark.seeds(2, extended=12)
def test_a_repair_that_joins_its_own_descendants_closes_no_cycle(tmp_path, seed):
    with loaded(write(tmp_path, RECKLESS.format(locally=seed % 2 == 0))):
        world = World(random.Random(seed).randint(6, 10), seed, loss=0.05, parent_selection="mine")
        Walkers(world, 250, 110, (1, 10), seed)
        world.run(20)  # raises Cycle
    outcomes = [fields["outcome"] for _, _, kind, fields in world.records if kind == "repair_ended"]
    assert outcomes.count("joined") > 10


def test_the_manuals_repair_joins_without_a_request_and_leaves_the_usual_records(tmp_path):
    (tmp_path / "direct.py").write_text(dict(pages.files("how-to/simulate/plugins.md"))["direct.py"])
    with loaded(tmp_path / "direct.py"):
        plugins.check(NodeConfig(parent_selection="direct"))
        world = RadioWorld(3, parent_selection="direct")
    world.link(0, 1, 2)
    world.link(0, 2)
    world.run(5)
    world.unlink(0, 2)
    world.run(5)
    assert [broker.tree.parent for broker in world.brokers.values()] == [None, 0, 1]
    (ended,) = [record for record in world.of_kind("repair_ended") if record["cause"] == "repair"]
    assert (ended["outcome"], ended["attempts"]) == ("joined", 1)
    assert not any(broker.tree.discovery._seen for broker in world.brokers.values())


def test_a_search_refuses_a_malformed_or_second_join_and_does_nothing_once_it_has_ended():
    node = LoneTree()
    for _ in range(2):
        node.attach()
        node.lose_parent()
        search = node.tree.repair.search
        for route in [(LOCAL,), (CHILD, 2), (LOCAL, CHILD, LOCAL)]:
            with pytest.raises(ValueError, match="expected one from 5 to another node"):
                search.join(Candidate(route, (), 0, False, 1))
        search.join(search.candidate_at(2))
        with pytest.raises(ValueError, match="under way already"):
            search.join(search.candidate_at(3))
        search.become_leader()
        node.forget_output()
        search.join(search.candidate_at(3))
        search.broadcast_request()
        search.send_request([3])
        search.set_timer(0.0, pytest.fail)
        search.become_leader()
        assert (node.sent, node.world.records, node.tree.repair.search) == ([], [], None)
        node.run(1)


@pytest.mark.parametrize(("uses", "is_shared"), [([], False), (["exchanges"], True)])
def test_a_repair_that_exchanges_links_must_run_on_all_hosts(tmp_path, uses, is_shared):
    with loaded(write(tmp_path, f"    uses = {uses}", "EtxRepair")):
        settings = NodeConfig(parent_selection="mine").settings()
        assert ("parent_selection" in config.shared_settings(settings)) == is_shared


def test_an_exception_names_the_repair(tmp_path):
    scenario = selecting(cases.scenario_of({"strategy": "subscription"}), parent_selection="mine")
    with loaded(write(tmp_path, "    def on_parent_lost(self, search): 1 / 0")):
        with pytest.raises(PluginCrash, match=r'"mine" failed on host \d+ at .* ZeroDivisionError: .*mine\.py:4$'):
            observe(scenario, lambda *record: None)


@pytest.mark.parametrize(
    ("base", "body", "error"),
    [
        ("Repair", "    pass", "does not define on_parent_lost"),
        ("object", "    pass", "must derive from roamcast.node.repair.Repair"),
        ("EtxRepair", "    def on_parent_loss(self, search): pass", "rename it to on_parent_lost"),
        ("EtxRepair", "    def merge_costs(self, neighbor): return 1", "rename it to merge_cost"),
        ("EtxRepair", "    def on_join_failed(self, reason): pass", "expected on_join_failed.search, reason"),
        ("EtxRepair", "    def __init__(self, ctx): pass", "passes no arguments to __init__"),
        ("EtxRepair", "    def on_parent_check(self): self.depth = 1", "self.depth belongs to the base class"),
        ("EtxRepair", "    seen = []\n    def on_joined(self, candidate): self.seen.append(1)", "share"),
        ("EtxRepair", "    uses = ['exchange']", "expected a list with any of .* 'exchanges'"),
        ("EtxRepair", "    def on_start(self): self.switch_parent([1])", 'add "exchanges" to its `uses`'),
    ],
)
def test_a_mistake_in_a_repair_is_refused_before_the_run(tmp_path, base, body, error):
    with loaded(write(tmp_path, body, base)), pytest.raises(PluginError, match=error):
        plugins.check(NodeConfig(parent_selection="mine"))


@pytest.mark.parametrize("preset", ["default", "published"])
def test_a_switch_of_the_parent_is_no_repair_and_never_leads_below_the_node(tmp_path, preset):
    with loaded(write(tmp_path, "    uses = ['exchanges']", "EtxRepair")):
        world = RadioWorld(5, parent_selection="mine", **({"preset": preset} if preset == "published" else {}))
        world.link(0, 1, 2, 3, 4)
        world.run(8)
        world.link(0, 2, 4)
        world.run(3)
    repair = world.brokers[2].tree.repair
    outcomes = []
    for neighbors, parent in [([4], 1), ([3, 9], 1), ([0, 4], 0), ([1], 1), ([0], 0)]:
        repair.switch_parent(neighbors, outcomes.append)
        world.run(3)
        assert (repair.parent, repair.children) == (parent, [3])
    world.brokers[0].tree.repair.switch_parent([1], outcomes.append)
    world.run(1)
    assert outcomes == ["no_spare", "no_spare", "done", "done", "done", "busy"]
    assert not [record for record in world.of_kind("repair_started") if record["cause"] == "repair"]


@pytest.mark.extended
def test_the_tables_count_a_repairs_own_messages_by_their_purpose_and_its_switches_as_exchanges(tmp_path):
    workload = {"workload": cases.WORKLOAD | {"positions": True}}
    scenario = cases.scenario_of({"strategy": "subscription"}, workload)
    with loaded(OWN_PARTS / "lifetime.py"):
        own = selecting(scenario, parent_selection="lifetime", parameters={"reach": 150.0})
        result = analyse_run(runner.run(own, tmp_path / "run"))
    families = dict(zip(result.sent["type"], result.sent["family"], strict=True))
    assert families["STRATEGY_CONTROL:neighbors.Motion"] == "neighbors"
    switches = result.tables.read("part_phases").to_pandas().query("in_window and outcome == 'switched'")
    assert len(switches) == result.numbers["exchanges"] > 0
    lost = {record["link"] for record in of_kind(result.run.path, "link_lost") if record["reason"] == "exchanged"}
    assert lost
    assert lost.isdisjoint(result.tables.read("repairs")["link"].to_pylist())


@pytest.mark.extended_after(2)
@pytest.mark.parametrize(
    ("body", "error"),
    [
        ("def merge_cost(self, neighbor): return 1.5", "Mine.merge_cost returned 1.5"),
        ("def merge_cost(self, neighbor): return 300", "Mine.merge_cost returned 300"),
        ("def __init__(self): pass", 'the plug-in "mine" failed on host'),  # in the code of its base
    ],
)
def test_an_error_outside_the_plugins_file_names_the_part(tmp_path, body, error):
    (tmp_path / "mine.py").write_text(TEMPLATE.format(base="EtxRepair", body=f"    {body}"))
    scenario = selecting(cases.scenario_of({"strategy": "subscription"}), parent_selection="mine")
    with loaded(tmp_path / "mine.py"), pytest.raises(PluginCrash, match=error):
        observe(scenario, lambda *record: None)


def test_an_attribute_must_not_hide_a_method_of_a_built_in_base(tmp_path):
    (tmp_path / "mine.py").write_text(
        TEMPLATE.format(base="EtxRepair", body="    def on_start(self): self.deadline = 1")
    )
    with loaded(tmp_path / "mine.py"), pytest.raises(PluginError, match="self.deadline belongs to the base class"):
        plugins.check(NodeConfig(parent_selection="mine"))
