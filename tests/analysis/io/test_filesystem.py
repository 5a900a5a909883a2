"""Paths on S3 behave like local ones."""

import gzip
import os
import pickle
from pathlib import Path

import pytest
from pyarrow import fs

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import filesystem
from roamcast.analysis.io.filesystem import as_path, expand, local_copy, remove_tree, to_spark, write_atomic
from roamcast.analysis.quality.run_files import changed_files
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log
from tests.analysis.support.servers import s3_server


@pytest.fixture(scope="module")
def bucket(tmp_path_factory):
    with s3_server(tmp_path_factory.mktemp("s3")) as uri:
        yield as_path(uri)


@pytest.fixture(params=["local", pytest.param("s3", marks=pytest.mark.expensive)])
def folder(request, tmp_path):
    return tmp_path if request.param == "local" else request.getfixturevalue("bucket") / tmp_path.name


def test_write_and_read(folder):
    path = folder / "a b/run_id=é/data.gz"
    content = gzip.compress(b"line\n")
    write_atomic(path, content)
    assert as_path(str(path)) == pickle.loads(pickle.dumps(path)) == path
    assert path.is_file()
    assert path.parent.is_dir()
    assert path.stat().st_size == len(content)
    with path.open("rb") as file, local_copy(path) as copy:
        file.seek(3)
        assert file.read() == content[3:]
        assert copy.read_bytes() == path.read_bytes() == content


def test_list_and_delete(folder):
    for name in ("run-1/x", "run-10/x", "run-2/y", "run-notes"):
        write_atomic(folder / name, "")
    assert expand(f"{folder}/run-*/x") == [folder / "run-1/x", folder / "run-10/x"]
    remove_tree(folder / "run-1")
    (folder / "run-notes").unlink()
    assert sorted(path.name for path in folder.iterdir()) == ["run-10", "run-2"]


def test_a_missing_file(folder):
    path = folder / "absent"
    for action in (path.stat, path.read_bytes, path.open, path.unlink):
        with pytest.raises(FileNotFoundError, match="absent"):
            action()
    path.unlink(missing_ok=True)
    remove_tree(path)
    assert not path.exists()
    assert not list(path.glob("*"))


def test_uris():
    assert as_path("s3a://lab/runs/") == as_path("s3://lab") / "runs"
    assert as_path("file:///runs") == Path("/runs")
    assert to_spark(Path("/runs[1]")) == r"file:///runs\[1\]"
    with pytest.raises(AnalysisError, match="give a local path or s3://"):
        as_path("hdfs://host/runs")


@pytest.fixture
def lab(tmp_path, monkeypatch):
    """The bucket `lab`, in a local file system of Arrow, which has the interface of its S3 and needs no server."""
    store = fs.SubTreeFileSystem(str(tmp_path), fs.LocalFileSystem())
    monkeypatch.setattr(filesystem, "_connect", lambda bucket, endpoint: store)
    for name in ("run-1", "run-10", "other"):
        (tmp_path / "lab" / name).mkdir(parents=True)
    return as_path("s3://lab")


def test_a_remote_file_keeps_its_bytes_whatever_its_extension(lab, tmp_path):
    path = lab / "run-1/trace.movements.gz"
    write_atomic(path, "café")
    with path.with_name("0.pcap.gz").open("wb") as file:
        file.write(b"frames")
    os.utime(tmp_path / path.key, ns=(0, 2_500_000_000))
    assert [(tmp_path / "lab/run-1" / name).read_text() for name in (path.name, "0.pcap.gz")] == ["café", "frames"]
    assert (path.stem, path.suffix, path.stat()) == ("trace.movements", ".gz", (5, 2.5, 2_500_000_000))
    assert (path.is_file(), path.is_dir(), path.parent.is_file(), path.parent.is_dir()) == (True, False, False, True)
    with path.open() as file, local_copy(path) as copy:
        assert (file.read(), path.read_text(), copy.read_text(), copy.name) == ("café", "café", "café", path.name)
    assert (filesystem.relative_name(path, lab), lab.parent) == ("run-1/trace.movements.gz", lab)
    assert to_spark(path) == "s3a://lab/run-1/trace.movements.gz"


def test_remote_files_are_matched_and_deleted_and_a_missing_one_is_named_by_its_uri(lab):
    for name in ("run-10/x", "run-1/x", "run-1/y", "other/x"):
        (lab / name).write_text("")
    assert expand("s3://lab/run-*/x") == [lab / "run-1/x", lab / "run-10/x"]
    for name in ("run-1", "run-10/x", "absent"):
        filesystem.remove(lab / name)
    assert expand("s3://lab/*/?") == [lab / "other/x"]
    absent = lab / "run-1"
    with local_copy(absent) as copy:
        assert (absent.exists(), copy.exists(), list(absent.iterdir())) == (False, False, [])
    for action in (absent.stat, absent.read_bytes, absent.unlink):
        with pytest.raises(FileNotFoundError, match="No such file or directory: 's3://lab/run-1'"):
            action()


def test_a_remote_file_counts_as_changed_by_its_size_alone(lab):
    for name in "ab":
        (lab / name).write_text("twelve bytes")
    manifest = {"files": {"a": "12 checksum", "b": "120 checksum"}}
    assert changed_files(run_of(Log(1, 60.0), path=lab, manifest=manifest)) == ["b"]


def test_the_endpoint_for_s3_precedes_the_general_one(monkeypatch):
    monkeypatch.setattr(filesystem, "_connect", lambda *arguments: arguments)
    for variable, endpoint in (("AWS_ENDPOINT_URL", "general"), ("AWS_ENDPOINT_URL_S3", "own")):
        monkeypatch.delenv("AWS_ENDPOINT_URL_S3", raising=False)
        monkeypatch.setenv(variable, endpoint)
        assert filesystem.to_arrow(as_path("s3://lab/runs/a")) == (("lab", endpoint), "lab/runs/a")


def test_a_name_with_brackets_stands_for_itself_if_it_exists_or_nothing_matches(tmp_path):
    for name in ("run[1]", "run1", "run2"):
        (tmp_path / name).mkdir()
    patterns = "run[1]", "run[21]", "run[3]"
    assert [[path.name for path in expand(tmp_path / name)] for name in patterns] == [
        ["run[1]"],
        ["run1", "run2"],
        ["run[3]"],
    ]
