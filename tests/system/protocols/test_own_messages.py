"""A plug-in's own messages, records and phases in the tables, the report, `explain` and `capture dissect`."""

import re

import pandas as pd
import pytest

from tests.support import runs
from tests.support.command import ENVIRONMENT, here, roamcast

pytestmark = pytest.mark.extended
PLUGIN = """
from typing import NamedTuple

from roamcast.node.repair.etx import EtxRepair


class Help(NamedTuple):
    depth: int
    excuse: str


class Orphaned(NamedTuple):
    depth: int


class Loud(EtxRepair):
    messages = [Help]
    records = [Orphaned]
    phases = ["calling"]

    def on_parent_lost(self, search):
        self.begin_phase("calling")
        self.record(Orphaned(search.old_depth))
        self.broadcast(Help(search.old_depth, "<b>"))
        super().on_parent_lost(search)

    def on_joined(self, candidate):
        self.end_phase("calling", outcome="heard")
        super().on_joined(candidate)


PARTS = {"parent_selection": {"loud": {"part": Loud, "doc": "calls for help"}}}
"""
SCENARIO = """
run = { duration = 13, warm_up = 7, deadline = 2 }
mobility.positions = [[0, 120], [120, 120], [240, 120], [120, 0], [240, 0]]
radio.range = 150
node = { strategy = "subscription", parent_selection = "loud" }
faults = [
  { at = 0, action = "cut", link = [3, 4] },
  { at = 5, action = "restore", link = [3, 4] },
  { at = 8, action = "cut", link = [2, 4] },
]
"""


def test_a_repairs_own_message_record_and_phase_are_shown_and_counted(tmp_path, monkeypatch):
    (tmp_path / "loud.py").write_text(PLUGIN)
    monkeypatch.setitem(ENVIRONMENT, "ROAMCAST_ROUTING_PLUGINS", "loud.py")
    done = roamcast("run", runs.scenario_file(tmp_path, SCENARIO).name, "--out", "run", cwd=tmp_path)
    assert done.returncode == 0, done.stderr

    explained = here("explain", "run", "repair-1", cwd=tmp_path).stdout
    page = (tmp_path / "run/report.html").read_text()
    for text in ("begins the phase calling", "records Orphaned (depth=3)", "ends the phase calling (heard)"):
        assert f"4 {text}" in explained
        assert text in page
    assert "Help (broadcast, for repair, depth=3, excuse='<b>')" in explained
    assert "own message, with the purpose repair." in page

    [repair] = pd.read_parquet(tmp_path / "run/tables/repairs").to_dict("records")
    counted = sum(repair[f"{purpose}_messages"] for purpose in ("control", "reconciliation", "backfill"))
    arrows = re.findall(r"^ +[\d.]+ [-|<>x ]*o[-|<>x ]* \w+(?: ×(\d+))?", explained, re.MULTILINE)
    assert counted == sum(int(count or 1) for count in arrows)

    dissected = here("capture", "dissect", "run/captures/3.pcap", cwd=tmp_path).stdout
    assert "STRATEGY_CONTROL:repair.Help(depth=3, excuse='<b>')" in dissected
