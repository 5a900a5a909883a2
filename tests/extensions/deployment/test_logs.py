"""Reading field logs: checksums, rotated segments and duplicated lines."""

from pathlib import Path

import pytest
import trio

from roamcast.analysis.io import ingest, splits
from roamcast.analysis.io import run as runs
from roamcast.analysis.quality.records import check_lines
from roamcast.emulation import records
from roamcast.extensions.deployment.collect import collect
from roamcast.extensions.deployment.logs import scan
from roamcast.extensions.papers.exchange.participant import FALLBACKS, REFUSALS
from roamcast.node import schema
from roamcast.node.config import NodeConfig
from roamcast.node.host.recording.logs import FieldRecordLog, rotated_files
from roamcast.node.schema.duplicate_records import DELIVERY_KINDS, UNIQUE_KINDS
from tests.analysis.support.ingest import ingest_text
from tests.support.inputs.field_logs import (
    WALK,
    delivery,
    line_of,
    node_records,
    record,
    reporting,
    with_records,
    write,
    written,
)
from tests.support.record_values import enumerations

pytestmark = pytest.mark.usefixtures("quick_disk")


def write_as_node(
    path: Path, epoch: int = 100, until: int = 12, budget: int | None = None, crash: bool = False
) -> None:
    """Write an incarnation as a node does."""
    records = FieldRecordLog(path, 0, budget, None)
    for one in node_records(0, 1, epoch, until=until)[: -1 if crash else None]:
        records.append(one.pop("t"), one.pop("kind"), {key: one[key] for key in one if key != "node"})
        trio.run(records.commit)
    before = path.read_bytes()
    records.close()
    if crash:
        path.write_bytes(before + b'{"t":13.0,"no')


def checksum_failures(path: Path) -> list[object]:
    return [one for incarnation in scan(path, 0).incarnations for one in incarnation.checksum_failures]


@pytest.mark.expensive_after(3)
@pytest.mark.extended
@pytest.mark.parametrize("budget", [None, 200_000, 60_000])
@pytest.mark.parametrize("crash", [False, True])
def test_checksums_of_intact_logs_match(tmp_path, budget, crash):
    path = tmp_path / "0.jsonl"
    for epoch in (100, 101, 102):
        write_as_node(path, epoch, until=101, budget=budget, crash=crash)
    assert bool(rotated_files(path)) == (budget is not None)
    assert checksum_failures(path) == []
    for segment in [*rotated_files(path), path]:
        segment.write_bytes(segment.read_bytes().replace(b"\n", b"\r\n"))
    assert checksum_failures(path) == []


DAMAGE = {
    "lost": lambda lines, k: lines[:k] + lines[k + 1 :],
    "twice": lambda lines, k: lines[: k + 1] + lines[k:],
    "changed": lambda lines, k: [*lines[:k], lines[k].replace(b'"t":', b'"t":1'), *lines[k + 1 :]],
    "swapped": lambda lines, k: [*lines[: k - 1], lines[k], lines[k - 1], *lines[k + 1 :]],
    "lost with a checksum": lambda lines, k: lines[:k] + lines[k + 8 :],
}


@pytest.mark.extended_after(4)
@pytest.mark.parametrize("damage", DAMAGE)
def test_damage_to_any_line_is_found(tmp_path, damage):
    path = tmp_path / "0.jsonl"
    write_as_node(path)
    lines = path.read_bytes().splitlines(keepends=True)
    for k in range(1, len(lines) - 8 * (damage == "lost with a checksum")):
        if b"checksum" not in lines[k]:
            path.write_bytes(b"".join(DAMAGE[damage](lines, k)))
            assert checksum_failures(path), lines[k]


def notes(path: Path, out: Path) -> list[str]:
    return [note for note in collect([path], out, NodeConfig()).notes if "checksum" in note]


def test_collect_names_the_time_of_the_damage_and_leaves_the_checksums_out(tmp_path):
    path = tmp_path / "0.jsonl"
    write_as_node(path)
    assert notes(path, tmp_path / "sound") == []
    assert "checksum" not in (tmp_path / "sound" / "nodes" / "0.jsonl").read_text()
    path.write_text(path.read_text().replace('"1.100.6","hops":1', '"1.100.6","hops":2'))
    (note,) = notes(path, tmp_path / "changed")
    assert note.startswith("node 0: checksum mismatch at 7.0 s")


UNROTATED = node_records(0, None, until=20)
STATE = UNROTATED[:3]
EARLY = UNROTATED[:8]
MIDDLE = UNROTATED[8:14]
LATE = UNROTATED[14:]


def head(segment: int, before: list[dict], carried: int = 3) -> dict:
    return record(before[-1]["t"], 0, "segment_started", segment=segment, repeated_lines=carried)


SEGMENTS = {"1": EARLY, "2": [head(2, EARLY), *STATE, *MIDDLE], "": [head(3, MIDDLE), *STATE, *LATE]}


def collected(folder: Path, segments: dict[str, list]) -> tuple[str, list[dict]]:
    for number, lines in sorted(segments.items(), reverse=True):
        file = write(folder / "in", n0=lines) / "0.jsonl"
        file.rename(file.with_name(f"0.jsonl.{number}".rstrip(".")))
    return "\n".join(collect([folder / "in"], folder / "run", NodeConfig()).notes), written(folder / "run")[0]


def test_consistent_segments_get_no_note(tmp_path):
    assert collected(tmp_path, SEGMENTS) == ("", UNROTATED)


@pytest.mark.parametrize(
    "lines", [[head(2, EARLY, 7), *STATE], [head(2, EARLY), STATE[0], b"\0" * 300 + b"\n"], [head(2, EARLY), STATE[2]]]
)
def test_a_short_segment_header_swallows_no_records(tmp_path, lines):
    assert collected(tmp_path, SEGMENTS | {"2": [*lines, *MIDDLE]})[1] == UNROTATED


def test_concatenated_segments_are_read(tmp_path):
    assert collected(tmp_path, {"": SEGMENTS["1"] + SEGMENTS["2"] + SEGMENTS[""]}) == ("", UNROTATED)


def test_the_known_exchange_outcomes_match_the_node():
    assert set(enumerations()["exchange_ended"]["outcome"]) == {"done", *FALLBACKS, *REFUSALS}


AGAIN = record(
    4.5, 0, "duplicate", event="1.100.4", link=None, published=None
)  # a correct node may write this record twice
LIFE = with_records(
    node_records(0, None, until=8), *reporting(0, range(1, 9))[2:], delivery(4.2, "1.100.4", 4), AGAIN, AGAIN
)
TRAFFIC = next(k for k, one in enumerate(LIFE) if one["kind"] == "traffic")
COPIED = {
    "nothing": LIFE,
    "a report": LIFE[: TRAFFIC + 1] + LIFE[TRAFFIC:],
    "the start": LIFE[:1] + LIFE,
    "a block": LIFE[:16] + LIFE[8:],
    "a block, later": LIFE[:-1] + LIFE[8:16] + LIFE[-1:],
    "the end": LIFE + LIFE[-5:],
    "a first try": LIFE[:12] + LIFE,
    "the file": LIFE + LIFE,
}


def ingested(folder: Path, lines: list[dict], tasks: int, monkeypatch) -> tuple[ingest.RecordSummary, dict[str, list]]:
    monkeypatch.setattr(splits, "BLOCK_BYTES", 1000)
    text = b"".join(map(line_of, lines))
    result, tables = ingest_text(folder, text, partition_bytes=-(-len(text) // tasks))
    return result, {kind: sorted(tables.read(kind)["t"].to_pylist()) for kind in result.counts}


@pytest.mark.parametrize("lines", COPIED.values(), ids=COPIED)
def test_collect_drops_and_counts_duplicated_lines(tmp_path, lines):
    result = collect([write(tmp_path / "in", n0=lines)], tmp_path / "run")
    copies = len(lines) - len(LIFE)
    assert list(records.read(tmp_path / "run" / "nodes" / "0.jsonl")) == LIFE
    assert result.skipped_lines == copies
    assert any("left out: duplicate" in note for note in result.notes) == bool(copies)


@pytest.mark.expensive_after(10)
@pytest.mark.extended_after(2)
@pytest.mark.parametrize("tasks", [1, 5])
@pytest.mark.parametrize("lines", COPIED.values(), ids=COPIED)
def test_the_analysis_drops_and_counts_duplicated_lines(tmp_path, monkeypatch, lines, tasks):
    result, tables = ingested(tmp_path, lines, tasks, monkeypatch)
    assert tables == {one["kind"]: [r["t"] for r in LIFE if r["kind"] == one["kind"]] for one in LIFE}
    assert result.counts["traffic"] == 8
    assert not result.clock_jumps
    assert not result.double_deliveries
    assert result.duplicates == ({} if lines is LIFE else {"0.jsonl": len(lines) - len(LIFE)})


@pytest.mark.parametrize("tasks", [1, 2])
def test_a_duplicated_line_is_found_across_a_split_boundary(tmp_path, monkeypatch, tasks):
    result, tables = ingested(tmp_path, [LIFE[TRAFFIC]] * 2, tasks, monkeypatch)
    assert result.duplicates == {"0.jsonl": 1}
    assert tables == {"traffic": [1]}


@pytest.mark.extended
def test_two_deliveries_in_one_instant_both_count_and_are_reported(tmp_path, monkeypatch):
    lines = with_records(LIFE, delivery(4.2, "1.100.4", 4), LIFE[TRAFFIC])
    result, tables = ingested(tmp_path / "in", lines, 1, monkeypatch)
    collect([tmp_path / "in" / "0.jsonl"], tmp_path / "run")
    output = "\n".join(map(str, check_lines(runs.read(tmp_path / "run"), result)))
    assert tables["delivered"] == [4.2, 4.2]
    assert "deliveries are recorded twice at one instant in 0.jsonl (1)" in output
    assert "as after a bad copy, were left out: 0.jsonl (1)" in output


def test_equal_lines_of_two_incarnations_are_not_duplicates(tmp_path):
    incarnations = node_records(0, None, until=8) + node_records(0, None, epoch=101, until=8)
    assert not collect([write(tmp_path / "in", n0=incarnations)], tmp_path / "run").skipped_lines


def test_a_second_incarnation_with_the_same_epoch_is_not_a_duplicate(tmp_path):
    incarnations = node_records(0, None, until=8) + node_records(0, None, wall=WALK + 100, until=8)
    result = collect([write(tmp_path / "in", n0=incarnations, n1=node_records(1, None))], tmp_path / "run")
    assert result.excluded == {(0, 100): "the node started twice with this epoch"}


def test_the_deduplicated_record_kinds_are_in_the_schema():
    assert schema.records().keys() >= UNIQUE_KINDS | DELIVERY_KINDS


def test_each_impossible_value_costs_its_own_line_and_the_largest_possible_ones_stay(tmp_path):
    published = record(5, 0, "published", client="a", event="0.100.1", bytes=0, attributes=[])
    heard = record(5, 0, "datagram_heard", peer=1, epoch=100, counter=1)
    link = record(5, 0, "link_gained", link="3-7.00000001", neighbor=1)
    arrived = delivery(5, "1.100.1", 4.0)
    valid = [published, heard, link, arrived, arrived | {"event": f"{2**32 - 1}.{2**32 - 1}.{2**53 - 1}"}]
    invalid = [
        *(published | {"t": t} for t in (-2e8, 2e8, True, None)),
        *(published | {"node": node} for node in (-1, 2**32, 0.0)),
        *(published | change for change in ({"client": "\ud800"}, {"bytes": -1}, {"bytes": "1"}, {"kind": 7})),
        published | {"attributes": [{"name": "a", "value": {"x": "AB"}}]},
        *(arrived | {"event": event} for event in ("1.100", "1.0.1", f"{2**32}.1.1", f"1.1.{2**53}", "01.1.1")),
        arrived | {"published": float("inf")},
        heard | {"epoch": 0},
        heard | {"counter": -1},
        link | {"link": "7-3.00000001"},
        b"[1]\n",
    ]
    lost = [record(5, 0, "records_lost", records=count) for count in (2, 3)]
    (tmp_path / "0.jsonl").write_bytes(b"".join(map(line_of, [STATE[0], *invalid, *valid, *lost])))
    log = scan(tmp_path / "0.jsonl", 0)
    assert log.skipped == dict.fromkeys(range(1, len(invalid) + 1), "not a valid record")
    assert ([one for _, one in log.records()], log.lost_records) == ([STATE[0], *valid, *lost], 5)


def test_a_few_records_beyond_an_hours_gap_at_either_end_have_wrong_times(tmp_path):
    times = [-4000, *range(20), 3600, 7300, 7301]
    lines = [STATE[0] | {"t": -4001}, *(record(t, 0, "clock", unix_time=WALK + t) for t in times)]
    (tmp_path / "0.jsonl").write_bytes(b"".join(map(line_of, lines)))
    log = scan(tmp_path / "0.jsonl", 0)
    assert log.skipped == dict.fromkeys([0, 1, 23, 24], "out of order")
