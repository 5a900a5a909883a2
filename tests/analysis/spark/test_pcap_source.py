"""The Spark data source `pcap`."""

import gzip
import os

import pyarrow as pa
import pytest
from pyspark.sql.datasource import CaseInsensitiveDict

from roamcast.analysis.captures import decode, scan
from roamcast.analysis.captures.files import CaptureSet, list_captures
from roamcast.analysis.spark import parcels, pcap_source
from tests.analysis.support import captures as build


def reader(**options):
    source = pcap_source.PcapDataSource(CaseInsensitiveDict({name: str(value) for name, value in options.items()}))
    return source.reader(source.schema())


@pytest.mark.expensive
def test_spark_reads_a_folder(spark, tmp_path):
    (tmp_path / "0.pcap").write_bytes(build.pcap([build.ethernet(1, build.hello(1, 1))]))
    (tmp_path / "roof.pcapng.gz").write_bytes(gzip.compress(build.pcapng([build.radiotap(2, build.hello(2, 1))], 127)))
    pcap_source.register(spark)
    frames = spark.read.format("pcap").load(tmp_path.as_uri())
    rows = frames.select("capture", "link", "sender", "messages.type").collect()
    assert sorted(map(tuple, rows)) == [("0", "ethernet", 1, ["HELLO"]), ("roof", "radiotap", 2, ["HELLO"])]


@pytest.mark.expensive
def test_the_shuffle_brings_the_copies_of_a_datagram_together_and_changes_no_row(spark, tmp_path, monkeypatch):
    monkeypatch.setattr(scan, "MIN_PARTITION_BYTES", 1000)
    monkeypatch.setattr(pcap_source, "BUCKET_BYTES", 1000)
    monkeypatch.setattr(pcap_source, "parallelism", lambda spark: 3)
    for host in range(3):
        frames = [build.radiotap(5, build.hello(5, k), signal=-60 - host) for k in range(1, 40)]
        (tmp_path / f"{host}.pcap").write_bytes(build.pcap([*frames, build.radiotap(1, b"foreign")], 127))
    frames = pcap_source.read_sets(spark, [CaptureSet("run", list_captures(tmp_path)[0])], decode.SCHEMA)
    rows = frames.selectExpr("*", "spark_partition_id() AS task").toArrow()
    places = {(row["counter"], row["task"]) for row in rows.to_pylist() if row["sender"]}
    assert len(places) == 39
    assert len({task for _, task in places}) > 1
    direct = reader(path=tmp_path)
    expected = pa.Table.from_batches(batch for part in direct.partitions() for batch in direct.read(part))
    actual = rows.select(decode.SCHEMA.names).sort_by([("capture", "ascending"), ("offset", "ascending")])
    assert actual.to_pylist() == expected.to_pylist()


def test_each_frame_goes_into_one_bucket_with_the_other_copies_of_its_datagram():
    whole = [build.hello(5, counter) for counter in range(1, 30)]
    payloads = [*whole, *(payload[:-2] for payload in whole), *[None] * 20]
    frames = pa.table({"payload": payloads, "offset": range(len(payloads))})
    packed = parcels.pack(0, {"frames": pcap_source._with_hashes(frames)}, 3, {"frames": "hash"})
    assert packed["group"].to_pylist() == [0, 1, 2]
    offsets = [parcels.unpack([parcel])["frames"]["offset"].to_pylist() for parcel in packed.to_pylist()]
    assert sorted(offset for own in offsets for offset in own) == list(range(len(payloads)))
    for own in offsets:
        assert all(offset + len(whole) in own for offset in own if offset < len(whole))
        assert any(payloads[offset] is None for offset in own)


@pytest.mark.parametrize(("size", "partitions"), [(1000, 1), (100_000, 4), (1 << 20, 10)])
def test_small_files_share_partitions(tmp_path, size, partitions):
    for host in range(320):
        (tmp_path / f"{host}.pcap").touch()
        os.truncate(tmp_path / f"{host}.pcap", size)
    plan = reader(path=tmp_path, numPartitions=4).partitions()
    assert [len(partition.value) for partition in plan] == [320 // partitions] * partitions


def test_input_is_never_ignored_silently(tmp_path):
    with pytest.raises(FileNotFoundError, match="no captures"):
        reader(path=tmp_path)
    with pytest.raises(ValueError, match="unknown option pathglobfilter"):
        reader(path=tmp_path, pathGlobFilter="0.pcap")
    (tmp_path / "walk.pcap.xz").touch()
    with pytest.raises(ValueError, match="walk.pcap.xz"):
        reader(path=tmp_path)


def test_a_partition_has_the_decoded_frames_of_all_its_files(tmp_path):
    for name, sender in (("3.pcap", 1), ("roof.cap", 2)):
        (tmp_path / name).write_bytes(build.pcap([build.ethernet(sender, build.hello(sender, 7))]))
    for path, expected in ((tmp_path, [("3", 1, 7), ("roof", 2, 7)]), (tmp_path / "roof.cap", [("roof", 2, 7)])):
        source = reader(path=path)
        rows = [
            row for partition in source.partitions() for batch in source.read(partition) for row in batch.to_pylist()
        ]
        assert [(row["capture"], row["sender"], row["counter"]) for row in rows] == expected
