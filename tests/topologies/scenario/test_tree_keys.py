"""A scenario that sets a key of the tree keeps the tree."""

import pytest

from roamcast import topologies
from roamcast.node.config import NodeConfig
from roamcast.node.schema import config
from roamcast.topologies.scenario.summary import overridden_defaults
from tests.support.command import here

BASE = "run = { duration = 3, warm_up = 0, deadline = 1 }\nhosts.count = 2\nmobility.area = [50, 50]\n"


@pytest.fixture
def file(tmp_path):
    (tmp_path / "s.toml").write_text(BASE)
    return tmp_path / "s.toml"


@pytest.mark.parametrize("key", ["reconcile", "repair", "request_attempts", "merge_wait", "unsubscription_timer"])
def test_a_key_of_the_repair_or_the_reconciler_selects_the_tree(file, key):
    given = {f"node.{key}": config.defaults()[key]}
    scenario = topologies.load(file, given)
    assert scenario.node.strategy == "subscription"
    assert any(note.endswith(f"because node.{key} is set") for note in overridden_defaults(scenario))
    assert topologies.load(file, given | {"node.strategy": "adaptive"}).node.strategy == "adaptive"


def test_a_real_node_that_tunes_a_timer_may_still_leave_the_tree():
    assert NodeConfig(request_wait=0.5).strategy == "adaptive"
    assert NodeConfig(repair=False).strategy == "subscription"


@pytest.mark.parametrize("line", ["", 'node = { strategy = "adaptive", request_wait = 0.5 }'])
def test_a_stored_run_repeats_with_its_own_strategy(file, line):
    file.write_text(BASE + line)
    assert here("run", "s.toml", "--no-analysis", "--out", "r", cwd=file.parent).returncode == 0
    stored = file.parent / "r/scenario.toml"
    assert topologies.load(stored).node.strategy == "adaptive"
    stored.write_text(stored.read_text().replace("\nrepair = true", ""))  # as in an earlier release
    assert topologies.load(stored).node.strategy == "adaptive"
    if not line:
        assert topologies.load(stored, {"node.reconcile": "path"}).node.strategy == "subscription"
