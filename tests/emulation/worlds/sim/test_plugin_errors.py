"""A plug-in's error is reported whenever in the run it happens, with its host and its time."""

import pytest

from roamcast.emulation.observe import observe
from roamcast.node.schema.plugins import PluginCrash, PluginError
from tests.node.support.plugins import loaded
from tests.support.inputs.scenarios import chain

STRATEGY = """from roamcast.node.strategies.strategy import MeshStrategy
class Mine(MeshStrategy):
    shared = {{"rows": []}}
    def on_event(self, event, sender, header):
        {hook}
PARTS = {{"strategy": {{"mine": {{"part": Mine, "doc": ""}}}}}}
"""


def simulate(folder, hook, *times):
    """Run a strategy for 10 s, in which host 2 publishes at these times."""
    (folder / "mine.py").write_text(STRATEGY.format(hook=hook))
    publications = [{"hosts": [2], "at": at, "event": {"x": 1}} for at in times]
    scenario = chain(
        {"run.duration": 10, "run.deadline": 0.01, "node.strategy": "flood", "workload.publish": publications}
    )
    node = scenario.node.model_copy(update={"strategy": "mine"})  # this process has fixed the schema's choices
    with loaded(folder / "mine.py"):
        observe(scenario.model_copy(update={"node": node}), lambda *record: None)


@pytest.mark.parametrize("times", [[9.9], [0.1, 0.9], [8.9, 9.9]], ids=["at the end", "undone early", "undone late"])
def test_a_change_of_a_shared_object_is_noticed_at_any_time_even_if_it_is_undone(tmp_path, times):
    toggle = "rows = self.shared['rows']; rows[:] = [] if rows else [1]"  # the check of the source misses an alias
    with pytest.raises(PluginError, match="the run has changed Mine.shared"):
        simulate(tmp_path, toggle, *times)


@pytest.mark.parametrize(
    ("hook", "place"),
    [
        ("1 / 0", r"host 2 at 5\.000000 s"),
        ("self.broadcast_event(event) if sender is None else 1 / 0", r"host 1 at 5\.00\d+ s"),
        ("self.call_later(2, lambda: 1 / 0)", r"host 2 at 7\.000000 s"),
    ],
    ids=["publication", "reception", "timer"],
)
def test_an_exception_names_the_host_the_time_and_the_line(tmp_path, hook, place):
    with pytest.raises(PluginCrash, match=rf"failed on {place}: ZeroDivisionError: .*mine\.py:5$"):
        simulate(tmp_path, hook, 5)
