"""Compression, encodings, size limits and atomic writing of trace files."""

import bz2
import gzip
import io
import lzma
import subprocess
import sys
import tarfile
import zipfile
import zlib

import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from roamcast.mobility.io import textfile
from roamcast.mobility.io.textfile import write_files
from tests.support.command import ENVIRONMENT
from tests.support.inputs.traces import (
    sentence,
)

MEGABYTE = 1 << 20
MAX_MEMORY = 300 << 20  # bytes; loading a scenario without a trace takes about 100 MB
_CHILD = """
import re, sys
from roamcast import topologies
try:
    topologies.load(sys.argv[1])
except topologies.ScenarioError as error:
    print(error, file=sys.stderr)
# ru_maxrss would include the memory of the parent process.
print(re.search("VmHWM:(.*) kB", open("/proc/self/status").read())[1])
"""


def _bomb(unit: bytes) -> bytes:
    """Return a megabyte of gzip that unpacks to a gigabyte of `unit`."""
    member = gzip.compress(unit * (MEGABYTE // len(unit)))
    return member * (MEGABYTE // len(member))


def _greedy_xz(text: bytes) -> bytes:
    """Return a valid file whose block header asks for a dictionary of 1 GiB."""
    data = bytearray(lzma.compress(text, preset=0))
    data[16] = 36
    data[20:24] = zlib.crc32(data[12:20]).to_bytes(4, "little")
    assert lzma.decompress(data) == text
    return bytes(data)


def _zip(text: bytes) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        archive.writestr("x.movements", text)
    return file.getvalue()


@pytest.mark.expensive
@pytest.mark.parametrize(
    ("name", "unit", "problem"),
    [
        ("one line.movements", b"0 ", "a line of more than 16 MiB"),
        ("many hosts.movements", b"0 0 0\n", "more than 100000 nodes"),
        ("long lines.movements", b"00 " * 300_000 + b"\n", "unpacks to more than 20 times its size"),
        (
            "many legs.tcl",
            b'$ns_ at 1 "$node_(0) setdest 1 2 3"\n' + b" " * 200 + b"\n",
            "unpacks to more than 20 times its size",
        ),
        ("comments.tcl", b"#" * 1000 + b"\n", "unpacks to more than 20 times its size"),
        ("goes on.tcl", b"#" * 5000 + b"\\\n", "more than 1 MiB in lines continued"),
    ],
    ids=lambda value: "" if isinstance(value, bytes) else None,
)
def test_a_decompression_bomb_is_refused_in_bounded_memory(tmp_path, name, unit, problem):
    (tmp_path / name).write_bytes(_bomb(unit))
    (tmp_path / "x.toml").write_text(f'[run]\nduration = 60\n[mobility]\ntrace = "{name}"\n')
    child = subprocess.run(
        [sys.executable, "-P", "-c", _CHILD, str(tmp_path / "x.toml")],
        capture_output=True,
        text=True,
        env=ENVIRONMENT,
        check=True,
    )
    assert problem in child.stderr
    assert child.stderr.count("\n") == 1
    assert int(child.stdout) << 10 < MAX_MEMORY


def test_the_ratio_limit_applies_only_to_compressed_files(tmp_path, monkeypatch):
    monkeypatch.setattr(textfile, "RATIO_EXEMPT_BYTES", 1000)
    text = b"0 1 2\n" * 500
    (tmp_path / "x.movements.gz").write_bytes(gzip.compress(text))
    with pytest.raises(TraceError, match="unpack it first"):
        mobility.read(tmp_path / "x.movements.gz")
    (tmp_path / "x.movements").write_bytes(text)
    assert len(mobility.read(tmp_path / "x.movements")) == 500


@pytest.mark.parametrize(
    ("pack", "problem"),
    [
        (bz2.compress, "bzip2"),
        (lzma.compress, None),
        (lambda text: lzma.compress(text[:6]) + bytes(4) + lzma.compress(text[6:]), None),
        (lambda text: lzma.compress(text)[:-9], "damaged xz"),
        (_greedy_xz, "needs more than 80 MiB"),
        (lambda text: lzma.compress(b"#" * MEGABYTE + b"\n", preset=0) * 1000, "more than 50 times its size"),
        (_zip, "zip"),
        (lambda text: text.decode().encode("utf-16"), None),
        (lambda text: b"\xef\xbb\xbf" + text, None),
        (lambda text: text.replace(b"\n", b"\r"), None),
        (lambda text: gzip.compress(text[:6]) + gzip.compress(text[6:]), None),
        (lambda text: "# gr\xfcn\n".encode("latin-1") + text, "UTF-8"),
    ],
)
def test_compressions_and_encodings_are_read_or_named(tmp_path, pack, problem):
    (tmp_path / "x.movements").write_bytes(pack(b"0 1 2\n0 3 4\n"))
    if problem is None:
        assert mobility.read(tmp_path / "x.movements").positions(0.0).tolist() == [[1, 2], [3, 4]]
        return
    with pytest.raises(TraceError, match=problem):
        mobility.read(tmp_path / "x.movements")


@pytest.mark.parametrize("mode", ["w", "w:gz", "w:xz"])
@pytest.mark.parametrize("dialect", [tarfile.GNU_FORMAT, tarfile.PAX_FORMAT])
def test_a_tar_archive_is_refused(tmp_path, mode, dialect):
    (tmp_path / "a.nmea").write_text(sentence("GPRMC,100000,A,5000.0,N,00700.0,E,,,010524,,"))
    with tarfile.open(tmp_path / "logs", mode, format=dialect) as archive:
        archive.add(tmp_path / "a.nmea", "a.nmea")
    with pytest.raises(TraceError, match="a tar archive; unpack it"):
        mobility.read(tmp_path / "logs")


def test_unreadable_and_unwritable_files(tmp_path):
    for name, data, problem in (
        ("a.movements.gz", b"\x1f\x8bgarbage", "damaged gzip file"),
        ("b.movements", b"\xff\xfe\x00", "no text in UTF-8"),
    ):
        (tmp_path / name).write_bytes(data)
        with pytest.raises(TraceError, match=problem):
            mobility.read(tmp_path / name)
    (tmp_path / "cut.movements.gz").write_bytes(gzip.compress(b"0 1 2\n" * 1000)[:30])
    with pytest.raises(TraceError, match="damaged gzip file"):
        mobility.read(tmp_path / "cut.movements.gz")
    with pytest.raises(TraceError, match="no such file"):
        mobility.read(tmp_path / "absent.movements")
    with pytest.raises(TraceError, match="cannot be read"):
        mobility.read(tmp_path, "bonnmotion")
    with pytest.raises(TraceError, match='format "nonesuch"; give "bonnmotion" or'):
        mobility.read(tmp_path / "x.movements", "nonesuch")
    movement = mobility.random_waypoint(1, (1, 1), (1, 1), (0, 0), 1, 1)
    with pytest.raises(TraceError, match="cannot be written"):
        mobility.write(movement, tmp_path / "no" / "x.movements")


def test_gzip_output_is_reproducible(tmp_path):
    movement = mobility.random_waypoint(3, (10, 10), (1, 2), (0, 1), 20, seed=1)
    for folder in ("a", "b"):
        (tmp_path / folder).mkdir()
        mobility.write(movement, tmp_path / folder / "x.movements.gz")
    assert (tmp_path / "a/x.movements.gz").read_bytes() == (tmp_path / "b/x.movements.gz").read_bytes()


def test_all_files_are_written_or_none(tmp_path):
    folder = tmp_path / "hosts"
    file = tmp_path / "x"
    write_files(folder, {folder / "a": "1"})
    for path, names in ((folder, [folder / "b"]), (file, [file, folder]), (file, [file / "../b"])):
        with pytest.raises(TraceError):
            write_files(path, dict.fromkeys(names, "2"))
    assert sorted(tmp_path.rglob("*")) == [folder, folder / "a"]


def test_a_trace_is_packed_as_its_name_says_and_gzip_has_no_date(tmp_path):
    for name in ("x.GZ", "x.xz"):
        write_files(tmp_path / name, {tmp_path / name: "ü"})
    packed = (tmp_path / "x.GZ").read_bytes()
    assert gzip.decompress(packed) == lzma.decompress((tmp_path / "x.xz").read_bytes()) == "ü".encode()
    assert packed[4:8] == bytes(4)


def test_a_line_that_is_too_long_is_named_also_in_a_later_block(tmp_path, monkeypatch):
    monkeypatch.setattr(textfile, "MAX_LINE", 20)
    (tmp_path / "x").write_text("short\n" * 5 + "x" * 20 + "\n" + "y" * 50)
    with pytest.raises(TraceError, match="x:7: found a line of more than"):
        list(textfile.read_blocks(tmp_path / "x", 8))
