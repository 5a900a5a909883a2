"""Warnings about missing logs, missing segments and mismatched settings."""

import tomllib
from dataclasses import asdict
from pathlib import Path

import pytest

from roamcast.analysis.io import run as runs
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation.clocks.alignment import Walk
from roamcast.extensions.deployment import lint
from roamcast.extensions.deployment.collect import collect
from roamcast.extensions.deployment.logs import Incarnation, NodeLog
from roamcast.node.config import NodeConfig
from roamcast.node.schema.config import shared_settings
from tests.support.command import here
from tests.support.inputs.field_logs import WALK, node_records, notes, record, reporting, with_traffic, write


def test_an_identity_conflict_is_reported_for_the_id_in_the_record(tmp_path):
    incarnation = node_records(0, None)
    incarnation.insert(2, record(0, 0, "identity_conflict", peer=7, epochs=[1, 2]))
    assert "node 7: node 0 found two running nodes with this id" in notes(tmp_path, n0=incarnation)


def test_all_missing_segments_are_reported(tmp_path):
    (write(tmp_path / "in") / "0.jsonl.1").touch()
    incarnation = [record(0, 0, "segment_started", segment=5, repeated_lines=0), *node_records(0, None)]
    assert "segments of 0.jsonl are missing (.2 to .4)" in notes(tmp_path, n0=incarnation)


@pytest.mark.extended
def test_the_run_epoch_is_exact_and_the_node_version_is_reported(tmp_path):
    notes(tmp_path, n0=node_records(0, None, wall=WALK + 0.9, until=3))
    run = runs.read(tmp_path / "run")
    assert run.epoch == pytest.approx(WALK + 0.9, abs=1e-3)
    assert any(note.startswith("the nodes ran version 1;") for note in analyse_run(run).notes)


def test_an_incarnation_aligned_only_by_an_event_is_reported_and_has_no_bound(tmp_path):
    assert "aligned by events alone" in notes(tmp_path, n0=node_records(0, None), n1=node_records(1, 0))
    assert [clock["error"] for clock in runs.read(tmp_path / "run").manifest["clocks"]] == [0, None]


@pytest.mark.expensive_after(3)
@pytest.mark.extended
@pytest.mark.parametrize(
    "reason", ["authenticated", "unauthenticated", "key", "forged", "version", "unverified_sender"]
)
def test_the_analysis_names_nodes_that_could_not_read_each_other(tmp_path, reason):
    incarnation = reporting(0, range(1, 30))
    incarnation[-1]["dropped"] = [{"reason": reason, "datagrams": 7}]
    notes(tmp_path, n0=incarnation)
    output = "\n".join(analyse_run(runs.read(tmp_path / "run")).notes)
    assert (f"{reason} (7); unless" in output) == (reason != "unverified_sender")


def set_up(node: int, **values) -> list[dict]:
    config = NodeConfig(**{"strategy": "subscription"} | values)
    incarnation = node_records(node, 1 - node, until=15)
    recorded = [{"key": key, "value": value} for key, value in shared_settings(asdict(config)).items()]
    return [incarnation[0], record(0, node, "settings", shared=recorded), *incarnation[1:]]


@pytest.mark.expensive_after(3)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("first", "second", "output"),
    [
        ({}, {"recovery": "push"}, "node.recovery was none at node 0, but push at node 1"),
        ({}, {"reconcile": "strawman"}, "node.reconcile was timed at node 0, but strawman at node 1"),
        ({"optimize": "ci"}, {"optimize": "mst"}, "node.optimize was ci at node 0, but mst at node 1"),
        ({"optimize": "ci"}, {"optimize": "ci", "optimize_filter": 999}, "node.optimize_filter was 768 at node 0"),
        ({}, {"leader_interval": 9}, "node.leader_interval was 2 at node 0, but 9 at node 1"),
        ({}, {"leader_interval": 2, "lease": 99, "optimize_filter": 999, "channel_queue": 5000}, ""),
    ],
)
def test_mismatched_settings_are_reported_by_collect_and_the_analysis(tmp_path, first, second, output):
    lines = notes(tmp_path, n0=set_up(0, **first), n1=set_up(1, **second)).splitlines()
    for recorded in (lines, analyse_run(runs.read(tmp_path / "run")).notes):
        assert [output in note for note in recorded if "the same value" in note] == [True] * bool(output)


@pytest.mark.parametrize("given", ["mst", "ci", "none"])
def test_given_settings_are_checked_against_the_recorded_ones(tmp_path, given):
    folder = write(tmp_path / "in", n0=set_up(0, optimize="mst"), n1=set_up(1, optimize="mst"))
    output = "\n".join(collect([folder], tmp_path / "run", NodeConfig(optimize=given)).notes)
    assert (f"node.optimize was mst at nodes 0, 1, but the given settings say {given}" in output) == (given != "mst")


def notes_with_config(folder: Path, **files: list[dict | bytes]) -> list[str]:
    folder.mkdir(exist_ok=True)
    return collect([write(folder / "in", **files)], folder / "run", NodeConfig()).notes


def with_neighbor(incarnation: list[dict], other: int, epoch: int = 100) -> list[dict]:
    """With the records of a two-way neighbor that has published nothing."""
    node = incarnation[0]["node"]
    met = [
        record(1.5, node, "neighbor_up", neighbor=other, epoch=epoch),
        record(9.5, node, "datagram_heard", peer=other, epoch=epoch, counter=7),
    ]
    return sorted([*incarnation, *met], key=lambda r: r["t"])


@pytest.mark.extended
def test_the_missing_log_of_a_device_that_others_heard_is_reported(tmp_path):
    output = "heard by nodes 0, 1, but its records of that time are missing; add its log"
    both = {
        "n0": with_neighbor(with_traffic(node_records(0, 1)), 2),
        "n1": with_neighbor(with_traffic(node_records(1, 0)), 2),
    }
    assert notes_with_config(tmp_path / "a", **both) == [f"node 2: {output}"]
    old = notes_with_config(tmp_path / "b", **both, n2=node_records(2, None, epoch=90, wall=1_600_000_000.0))
    assert f"node 2: {output}" in old  # its file exists, but is from another day
    assert not notes_with_config(tmp_path / "c", **both, n2=with_neighbor(with_traffic(node_records(2, None)), 0))


@pytest.mark.expensive
def test_a_device_heard_only_on_another_walk_is_not_reported_missing(tmp_path):
    def days(node: int, other: int) -> list[dict]:
        return with_neighbor(node_records(node, other), 2) + node_records(
            node, other, epoch=200, wall=1_700_086_400.0, until=300
        )

    cards = write(tmp_path / "in", n0=days(0, 1), n1=days(1, 0))
    assert not any("heard by" in note for note in collect([cards], tmp_path / "2", NodeConfig(), 2).notes)
    assert any(
        "node 2: heard by nodes 0, 1" in note for note in collect([cards], tmp_path / "1", NodeConfig(), 1).notes
    )


def continued(incarnation: list[dict], at: float, segment: int) -> list[dict]:
    """Return the last segment of a log rotated at `at`. It starts with the state that was carried over."""
    return [
        record(at, incarnation[0]["node"], "segment_started", segment=segment, repeated_lines=3),
        *incarnation[:3],
        *(r for r in incarnation if r["t"] >= at),
    ]


@pytest.mark.parametrize(("segment", "there"), [(2, []), (5, []), (3, [1]), (9_000_000_000_000_000, [1])])
def test_missing_segments_before_the_current_file_are_reported(tmp_path, segment, there):
    incarnation = with_traffic(node_records(0, 1))
    cards = write(tmp_path / "in", n0=continued(incarnation, 30.0, segment), n1=with_traffic(node_records(1, 0)))
    for number in there:
        write(tmp_path / "segment", n0=[r for r in incarnation if r["t"] < 15.0])
        (tmp_path / "segment" / "0.jsonl").rename(cards / f"0.jsonl.{number}")
    result = collect([cards], tmp_path / "run", NodeConfig()).notes
    [note] = result
    assert note.startswith(f"node 0: segments of 0.jsonl are missing (.{len(there) + 1}")
    assert f".{segment - 1})" in note


@pytest.mark.parametrize(
    ("jump", "until", "recorded"),
    [(100.0, 30, True), (1.0, 30, True), (-100.0, 30, False), (0.06, 30, False), (100.0, 60, True)],
)
def test_a_wall_clock_that_jumps_ahead_without_datagrams_around_it_may_mean_sleep(tmp_path, jump, until, recorded):
    incarnation = [r for r in with_traffic(node_records(0, 1)) if r["kind"] != "delivered" or r["t"] <= until]
    looks = [
        record(t, 0, "clock", unix_time=1_700_000_000.0 + t + (jump if t > 40 else 0.0)) for t in (20.0, 40.0, 50.0)
    ]
    other = [r for r in with_traffic(node_records(1, 0)) if r["kind"] != "delivered" or r["t"] <= until]
    result = notes_with_config(tmp_path, n0=sorted([*incarnation, *looks], key=lambda r: r["t"]), n1=other)
    assert (
        result
        == [
            f"node 0: its wall clock jumped ahead by {jump} s at 50.0 s; if the host slept, "
            "its times are off by as much"
        ]
        * recorded
    )


def test_a_date_suffix_is_reported_as_one_range_of_missing_segments(tmp_path):
    cards = write(tmp_path / "in", n0=node_records(0, None))
    for number in (1, 202405011030):
        (cards / f"0.jsonl.{number}").touch()
    assert "(.2 to .202405011029)" in "".join(collect([cards], tmp_path / "run", NodeConfig()).notes)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("kind", "fields"),
    [
        ("session_opened", {"device": 7, "epoch": 100, "attach_sequence": 1, "resumed": False, "previous_brokers": []}),
        ("session_suspended", {"device": 7, "reason": "channel", "events": 3}),
        ("device_attached", {"broker": 7, "attach_sequence": 1, "previous_brokers": [], "detached_seconds": None}),
        ("session_suspended", {"device": 70_000, "reason": "channel", "events": 3}),
    ],
)
def test_a_roaming_device_or_its_broker_without_a_file_is_reported(tmp_path, kind, fields):
    left = [record(2.5, 0, "device_detached", broker=7, attach_sequence=1, reason="silent", announced=False)] * (
        kind == "device_attached"
    )
    incarnation = sorted(
        [*with_traffic(node_records(0, 1)), record(1.5, 0, kind, **fields), *left], key=lambda r: r["t"]
    )
    both = {"n0": incarnation, "n1": with_traffic(node_records(1, 0))}
    [note] = notes_with_config(tmp_path / "a", **both)
    assert "heard by node 0, but its records of that time are missing" in note
    if 7 in fields.values():
        assert not notes_with_config(tmp_path / "b", **both, n7=with_traffic(node_records(7, None)))


# Each differs from the defaults, and the records show that in its first key.


@pytest.mark.parametrize(
    ("text", "secret"), [("", ""), ('keys = "walk.keys"', "emulated"), ('[node]\nsecret = "pass phrase"', "emulated")]
)
def test_the_run_says_whether_the_nodes_had_a_group_key(tmp_path, text, secret):
    (config := tmp_path / "node.toml").write_text(text)
    cards = write(tmp_path / "in", n0=with_traffic(node_records(0, 1)), n1=with_traffic(node_records(1, 0)))
    here("fleet", "collect", "--no-analysis", cards, "--out", "run", "--config", config, cwd=tmp_path)
    assert tomllib.loads((tmp_path / "run" / "scenario.toml").read_text())["node"]["secret"] == secret


@pytest.mark.parametrize(("root", "noted"), [(0, True), (2, False)])
def test_a_walk_without_the_root_of_its_colored_tree_is_noted(tmp_path, root, noted):
    incarnations = {f"n{node}": with_traffic(node_records(node, 3 - node)) for node in (1, 2)}
    for node, incarnation in enumerate(incarnations.values(), 1):
        shared = [{"key": "tree", "value": "colored"}, {"key": "root", "value": str(root)}]
        incarnation.insert(1, {"t": 0, "node": node, "kind": "settings", "shared": shared})

    assert ("node.root was 0, but" in notes(tmp_path, **incarnations)) == noted


def log_of(node: int, *incarnations: dict) -> NodeLog:
    """Return the index of a log whose epochs count from 1. Each incarnation is given by its other fields."""
    indexed = [Incarnation((node, epoch), 0, False, **fields) for epoch, fields in enumerate(incarnations, 1)]
    return NodeLog(node, Path(f"{node}.jsonl"), indexed)


def test_only_the_settings_of_the_walks_own_incarnations_must_agree():
    none, push, pull = ({"settings": {"recovery": value}} for value in ("none", "push", "pull"))
    logs = [log_of(0, pull, none), log_of(1, push), log_of(2, none)]
    [note] = lint.check_settings(logs, dict.fromkeys([(0, 2), (1, 1), (2, 1)]), NodeConfig())
    assert note.startswith("node.recovery was none at nodes 0, 2, but push at node 1, so events may have been lost")


@pytest.mark.parametrize(
    ("config", "silence"),
    [
        (NodeConfig(carry="none", hello_interval=3, time_scale=2, traffic_interval=1), 17),
        (NodeConfig(carry="none", traffic_interval=10), 25),
        (NodeConfig(carry="retained", traffic_interval=1), 13),
    ],
)
def test_a_log_ends_early_only_after_a_sync_and_two_of_its_slowest_intervals(config, silence):
    logs = [log_of(0, {}), log_of(1, {}), log_of(2, {"stopped": True}, {}, {})]
    ends = {(0, 1): 100, (1, 1): 100 - silence, (2, 1): 5, (2, 2): 99 - silence}
    expected = f"host 2's records end at {99 - silence}.0 s of 100.0 s, so it counts as down"
    assert list(lint.check_ends(logs, ends, config)) == [expected]


def test_a_walk_must_outlast_its_warm_up_and_its_deadline():
    assert list(lint.check_duration(14.1, 10, 4)) == []
    [note] = lint.check_duration(14, 10, 4)
    assert "the records cover 14.0 s and the deadline is 4 s after a warm-up of 10 s" in note


def test_an_undated_walk_has_its_duration_and_at_most_six_nodes():
    walks = [Walk(number, [(node, 1) for node in range(number)], None, 1234.4) for number in (6, 8)]
    period = "1,234 s at an unknown time (no wall clock can be trusted); nodes 0, 1, 2, 3, 4, 5"
    assert lint.format_walks(walks) == f"6 ({period}), 8 ({period} and 2 more)"
