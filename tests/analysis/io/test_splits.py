"""Each line is read once, wherever a split or a block ends."""

import pytest

from roamcast.analysis.io import splits
from roamcast.analysis.io.records import WORLD_NODE

FILES = {"3.jsonl": "a\nbcd\n\n é\r\nf".encode(), "4.jsonl": b"", "world.jsonl": b"g\nhi\n"}
LINES = [(3, b"a"), (3, b"bcd"), (3, "é".encode()), (3, b"f"), (WORLD_NODE, b"g"), (WORLD_NODE, b"hi")]


@pytest.fixture
def paths(tmp_path):
    for name, content in FILES.items():
        (tmp_path / name).write_bytes(content)
    return [tmp_path / name for name in FILES]


def lines_of(partitions):
    blocks = [block for partition in partitions for block in splits.read_blocks(partition)]
    return [line for block in blocks for line in zip(block.owner.tolist(), block.text.tolist(), strict=True)]


@pytest.mark.parametrize("block_bytes", [1, 2, 5, 100])
def test_partitions_of_any_size_give_the_same_lines(paths, monkeypatch, block_bytes):
    monkeypatch.setattr(splits, "BLOCK_BYTES", block_bytes)
    for max_bytes in range(1, 20):
        partitions = splits.partition_files(paths, max_bytes)
        assert all(sum(split.end - split.start for split in partition) <= max_bytes for partition in partitions)
        assert lines_of(partitions) == LINES


def test_a_line_belongs_to_the_split_that_has_its_first_byte(paths):
    def lines_between(start, end):
        return [text for _, text in lines_of([[splits.FileSplit(paths[0], 3, start, end)]])]

    assert [lines_between(0, end) for end in (1, 2, 3)] == [[b"a"], [b"a"], [b"a", b"bcd"]]
    assert [lines_between(start, 6) for start in (1, 2, 3)] == [[b"bcd"], [b"bcd"], []]


@pytest.mark.parametrize("block_bytes", [1, 100])
def test_rows_keep_their_numbers_across_blocks_and_skipped_rows(paths, monkeypatch, block_bytes):
    monkeypatch.setattr(splits, "BLOCK_BYTES", block_bytes)
    split = splits.FileSplit(paths[0], 3, 0, len(FILES["3.jsonl"]), skipped_rows=frozenset({0, 2}))
    rows = [
        row
        for block in splits.read_blocks([split])
        for row in zip(block.row.tolist(), block.text.tolist(), strict=True)
    ]
    assert rows == [(1, b"bcd"), (3, b"f")]
