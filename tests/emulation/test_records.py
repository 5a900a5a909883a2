"""Record files: exact lines, torn last lines, and a disk that is full."""

import os
import resource
import subprocess
import sys
import textwrap
from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.emulation import records
from roamcast.emulation.record_writer import RecordWriter
from roamcast.node.types import LinkId
from tests.support.runs import open_files

VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text(),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=5), inner, max_size=3),
    max_leaves=8,
)


@pytest.mark.expensive
@given(
    st.dictionaries(
        st.text(min_size=1, max_size=8).filter(lambda name: name not in ("t", "node", "kind")), VALUES, max_size=4
    )
)
def test_a_line_is_the_json_of_its_record(tmp_path_factory, fields):
    path = tmp_path_factory.mktemp("records") / "7.jsonl"
    writer = RecordWriter(path, 7, lambda: 1.23456789)
    writer.record("published", **fields)
    writer.flush()
    text = path.read_text(encoding="utf-8")
    assert text.count("\n") == 1
    assert text.endswith("\n")
    assert list(records.read(path)) == [{"t": 1.234568, "node": 7, "kind": "published", **fields}]


def test_a_torn_last_line_is_left_out(tmp_path):
    path = tmp_path / "0.jsonl"
    writer = RecordWriter(path, 0, lambda: 0.0)
    for number in range(3):
        writer.record("n", number=number)
    writer.flush()
    whole = path.read_bytes()
    for size in range(len(whole) + 1):
        path.write_bytes(whole[:size])
        assert [record["number"] for record in records.read(path)] == list(range(whole[:size].count(b"\n")))


def test_nothing_is_written_through_a_symlink_that_replaced_the_file(tmp_path):
    (tmp_path / "victim").write_text("mine")
    writer = RecordWriter(tmp_path / "0.jsonl", 0, lambda: 0.0)
    writer.record("n")
    writer.flush()
    (tmp_path / "0.jsonl").unlink()
    (tmp_path / "0.jsonl").symlink_to("victim")
    writer.record("n")
    with pytest.raises(OSError, match="replaced by a symbolic link"):
        writer.flush()
    with pytest.raises(FileExistsError):
        records.AppendOnlyFile(tmp_path / "0.jsonl")
    assert (tmp_path / "victim").read_text() == "mine"


@pytest.mark.parametrize(("value", "expected"), [(LinkId(1, 2, 3), [1, 2, 3]), (2**64, 2**64)])
def test_a_plugin_may_record_the_same_values_as_on_a_real_node(tmp_path, value, expected):
    writer = RecordWriter(tmp_path / "0.jsonl", 0, lambda: 0.0)
    writer.record("n", value=value)
    writer.flush()
    assert [record["value"] for record in records.read(tmp_path / "0.jsonl")] == [expected]


def test_a_non_json_value_is_refused(tmp_path):
    writer = RecordWriter(tmp_path / "0.jsonl", 0, lambda: 0.0)
    with pytest.raises(TypeError, match="bytes is not JSON serializable"):
        writer.record("n", data=b"x")


def test_files_are_not_held_open(tmp_path):
    writers = [RecordWriter(tmp_path / f"{k}.jsonl", k, lambda: 0.0) for k in range(50)]
    for writer in writers:
        writer.record("n")
        writer.flush()
    # counting them would be flaky: files of earlier tests may be garbage-collected at any time
    assert not [name for name in open_files(os.getpid()) if name.startswith(f"{tmp_path.resolve()}/")]


@pytest.mark.usefixtures("no_bytecode")
def test_a_full_disk_keeps_what_fits_and_is_reported_once(tmp_path):
    """A file size limit stands in for the full disk."""
    program = textwrap.dedent("""
        import resource, sys
        from pathlib import Path
        from roamcast.emulation.records import DiskFull
        from roamcast.emulation.record_writer import RecordWriter
        resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000))
        writer = RecordWriter(Path(sys.argv[1]), 0, lambda: 0.0)
        for number in range(100):
            writer.record("n", number=number)
        try:
            writer.flush()
        except DiskFull as error:
            print(error)
        writer.record("n", number=100)
        writer.flush()
    """)
    path = tmp_path / "0.jsonl"
    shown = subprocess.run([sys.executable, "-c", program, path], capture_output=True, text=True, check=True)
    assert shown.stdout.startswith("0.jsonl: ")
    assert path.stat().st_size == 1000
    numbers = [record["number"] for record in records.read(path)]
    assert numbers == list(range(len(numbers)))
    assert len(numbers) > 20
    assert resource.getrlimit(resource.RLIMIT_FSIZE)[0] != 1000


def test_a_full_buffer_is_written_without_a_flush_each_time(tmp_path):
    file = records.AppendOnlyFile(tmp_path / "file")
    sizes = []
    for _ in range(4):
        file.append(bytes(records.BUFFER_BYTES // 2))
        sizes.append(file.path.stat().st_size / records.BUFFER_BYTES)
    assert sizes == [0, 1, 1, 2]


@pytest.mark.parametrize(("limit", "kept"), [(7, b"headabc"), (8, b"headabc"), (6, b"head")])
def test_a_limited_file_ends_before_the_first_chunk_that_does_not_fit_and_is_listed_once(tmp_path, limit, kept):
    (tmp_path / "captures").mkdir()
    file = records.AppendOnlyFile(tmp_path / "captures/0.pcap", b"head", limit)
    for chunk in (b"abc", b"de", b"f"):
        file.append(chunk)
        file.flush()
    assert (file.path.read_bytes(), (tmp_path / records.TRUNCATED_CAPTURES).read_text()) == (kept, "0.pcap\n")


def test_all_files_are_flushed_before_the_first_full_one_is_reported():
    files = [Mock(**{"flush.side_effect": effect}) for effect in (records.DiskFull("a"), records.DiskFull("b"), None)]
    with pytest.raises(records.DiskFull, match="^a$"):
        records.flush_all(files)
    assert [file.flush.call_count for file in files] == [1, 1, 1]
