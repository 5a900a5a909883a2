"""Paths on S3 behave like local ones."""

import gzip
import pickle
from pathlib import Path

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.filesystem import as_path, expand, local_copy, remove_tree, to_spark, write_atomic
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
