"""Several parts at one node: each gets its own messages, and a reconciler can have the services too."""

import pytest

from roamcast.emulation import runner
from roamcast.node.broker import plugins
from roamcast.node.config import NodeConfig
from roamcast.node.schema.plugins import PluginError
from tests.node.support.plugins import loaded, selecting
from tests.node.support.radio_world import RadioWorld
from tests.support.inputs.scenarios import chain

THREE_PARTS = """
from parts_helper.talk import Talker
from roamcast.node.parts import Part
from roamcast.node.reconcile.timed import Timed
from roamcast.node.repair.etx import EtxRepair
from roamcast.node.strategies.strategy import SubscriptionStrategy

class A(Talker, SubscriptionStrategy): pass
class B(Talker, Timed, Part): pass
class C(Talker, EtxRepair): pass

PARTS = {
    "strategy": {"a": {"part": A, "doc": "", "supplies": ["announcements", "tables"]}},
    "reconcile": {"b": {"part": B, "doc": ""}},
    "parent_selection": {"c": {"part": C, "doc": ""}},
}
"""
HELPER = """
from typing import NamedTuple

class Word(NamedTuple):
    text: str

class Talker:
    messages = [Word]
    def on_start(self):
        self.heard = set()
    def on_beacon(self):
        yield Word(type(self).__name__)
    def on_message(self, sender, message):
        self.heard.add((sender, message.text))
"""
CHOSEN = {"strategy": "a", "reconcile": "b", "parent_selection": "c"}


@pytest.fixture(scope="module")
def file(tmp_path_factory):
    folder = tmp_path_factory.mktemp("parts")
    (folder / "parts_helper").mkdir()
    (folder / "parts_helper/talk.py").write_text(HELPER)
    (folder / "three.py").write_text(THREE_PARTS)
    return folder / "three.py"


def test_parts_that_share_a_message_class_receive_only_those_of_their_own_kind(file):
    with loaded(file):
        plugins.check(NodeConfig(**CHOSEN))
        world = RadioWorld(2, **CHOSEN)
    world.link(0, 1)
    world.run(3)
    broker = world.brokers[0]
    parts = broker.routing, broker.core.reconciler, broker.tree.repair
    assert [part.heard for part in parts] == [{(1, name)} for name in "ABC"]


def test_a_run_keeps_one_copy_of_a_file_with_several_plugins_and_the_modules_that_it_imports(file, tmp_path):
    with loaded(file):
        run = runner.run(selecting(chain({"run.duration": 10, "run.deadline": 1}), **CHOSEN), tmp_path / "run")
    copies = {str(path.relative_to(run / "parts")): path.read_text() for path in (run / "parts").rglob("*.py")}
    assert copies == {"three.py": THREE_PARTS, "parts_helper/talk.py": HELPER}


def test_a_strategy_with_tables_records_its_routes_whatever_its_name(file):
    with loaded(file):
        world = RadioWorld(2, **CHOSEN)
    world.link(0, 1)
    world.brokers[0].attach("app", lambda event: None)
    world.brokers[0].subscribe("app", "x = 1")
    world.run(3)
    assert {record["node"] for record in world.of_kind("routes_changed")} == {0, 1}


def test_the_hooks_of_a_reconciler_with_services_are_checked(file):
    wrong = file.with_name("wrong.py")
    wrong.write_text(THREE_PARTS.replace("Part): pass", "Part):\n    def on_neighbor_up(self): pass"))
    with loaded(wrong), pytest.raises(PluginError, match=r"expected on_neighbor_up\(neighbor\)"):
        plugins.check(NodeConfig(**CHOSEN))
