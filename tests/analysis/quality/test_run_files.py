"""The diagnostics that follow from a manifest."""

import pytest

from roamcast.analysis.quality.run_files import check_clocks, check_fidelity, check_files
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log

COMPLETE = {"outcome": "complete"}
UNKNOWN_LINKS = COMPLETE | {"fidelity": {"links": {"known": False, "reason": "they differ"}}}


@pytest.mark.parametrize(
    ("changes", "code", "text"),
    [
        ({"manifest": {}}, "incomplete-run", "manifest.json is missing"),
        ({"manifest": {"outcome": "killed"}}, "incomplete-run", "the run was killed"),
        ({"manifest": {"outcome": "failed", "reason": "no disk"}}, "incomplete-run", "(failed: no disk)"),
        ({"manifest": {"outcome": "interrupted"}, "ended": 40.0}, "incomplete-run", "after 40 s of 60 s"),
        ({"manifest": COMPLETE | {"notes": ["a late start"]}}, "recording-problem", "a late start"),
        ({"missing_hosts": (0, 2)}, "missing-records", "2 of 3 hosts (h0, h2)"),
        ({"has_world_records": False}, "missing-records", "world.jsonl"),
        ({"world": "field"}, "observed-bound", "contacts that its nodes observed"),
        ({"world": "field", "has_world_records": False}, "no-bound", "a field run"),
        ({"scenario": {"mininet": {}}, "manifest": UNKNOWN_LINKS}, "no-bound", "they differ"),
    ],
)
def test_each_flaw_has_one_diagnostic(changes, code, text):
    [diagnostic] = check_files(run_of(Log(3, 60.0), **changes))
    assert diagnostic.code == code
    assert text in diagnostic.message


@pytest.mark.parametrize(
    ("fidelity", "codes"),
    [
        ({"notes": ["a", "b"]}, ["recording-problem", "recording-problem"]),
        ({"notes": ["a", "b"], "virtual_time": True}, ["clock-accuracy", "recording-problem"]),
        ({"queueing_delay": {"p90": 0.05}}, []),
        ({"queueing_delay": {"p90": 0.06}}, ["shared-queue"]),
    ],
)
def test_the_fidelity_has_notes_and_warns_of_a_long_shared_queue(fidelity, codes):
    assert [diagnostic.code for diagnostic in check_fidelity(fidelity)] == codes


@pytest.mark.parametrize(
    ("clocks", "texts"),
    [
        ([("reference", 0.0)], []),
        ([("reference", 0.0), ("machine", 0.0)], ["share its clock"]),
        ([("two way", 0.004), ("reference", 0.0), ("two way", 0.003), ("two way", 0.001)], ["agree to 7.0 ms"]),
        (
            [("reference", 0.0), ("one way", 0.5), (None, None)],
            ["nodes 1 were aligned by one-way", "nodes 2 could not"],
        ),
    ],
)
def test_clocks_agree_within_their_two_largest_bounded_errors(clocks, texts):
    found = check_clocks(
        [{"node": node, "method": method, "error": error} for node, (method, error) in enumerate(clocks)]
    )
    for diagnostic, text in zip(found, texts, strict=True):
        assert text in diagnostic.message


def test_the_findings_of_the_manifest_are_passed_on_in_milliseconds():
    fidelity = {"desk": {"skew_ms": 3.0, "uncertainty_ms": 0.5, "limit_ms": 20}, "queueing_delay": {"p90": 0.25}}
    manifest = COMPLETE | {"fidelity": fidelity, "clocks": [{"node": 1}]}
    manifest["warnings"] = [{"code": "unused-key", "key": "node.lease", "message": "unused"}]
    texts = ["nodes h1 could not be aligned", "node.lease: unused", "3.0 ± 0.5 ms (limit: 20 ms)", "waited 250 ms"]
    for diagnostic, text in zip(check_files(run_of(Log(3, 60.0), manifest=manifest)), texts, strict=True):
        assert text in diagnostic.text
