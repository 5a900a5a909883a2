"""The wire format of a run, and of the captures in its folder."""

import json

import pytest

from roamcast.analysis.captures.files import Capture, CaptureSet
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.wire import wire_beside, wire_of
from roamcast.node.schema.description import current_wire, describe
from tests.analysis.support.captures import field_run


def test_a_runs_own_schema_decodes_the_captures_in_its_folder_and_no_others(tmp_path):
    run = field_run(tmp_path, {})
    assert wire_of(run) is current_wire()
    description = describe() | {"messages": {"RESET": describe()["messages"]["RESET"]}}
    (run.path / "schema.json").write_text(json.dumps(description))
    inside, outside = run.path / "captures/0.pcap", run.path / "nodes/0.pcap"
    files = CaptureSet("", [Capture("a", outside), Capture("b", inside)])
    wires = wire_of(run), wire_beside(inside), files.wire, CaptureSet.of_run(run).wire
    assert [list(wire.messages) for wire in wires] == [["RESET"]] * 4
    assert wire_beside(outside) is None
    (run.path / "schema.json").write_text("{}")
    with pytest.raises(AnalysisError, match="schema.json: not in the form .*; restore it"):
        wire_of(run)
