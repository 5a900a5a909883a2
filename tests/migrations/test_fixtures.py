"""No stored format changes without a new version and a fixture."""

import gzip
import io
import re
import tarfile

import pyarrow.parquet as pq
import pytest

from roamcast.migrations import runs
from roamcast.node.schema import description
from tests.migrations import fixtures
from tests.support import stored

MACHINE_PATH = re.compile(rb"(?<![\w.<])/(?:tmp|home|Users|root|work|private|var/folders)/[\w./-]*")


@pytest.mark.parametrize("kind", fixtures.KINDS)
def test_the_current_format_is_that_of_its_fixture(kind, tmp_path):
    writer = fixtures.writer(kind)
    remedy = f"run `python -m tests.migrations {kind}`"
    if archive := fixtures.released_archive(kind):
        remedy = f"version {writer.FORMAT.version} is released, so raise it, add its migration, and {remedy}"
    else:
        archive = fixtures.unreleased_archive(kind)
    assert archive.is_file(), f"the format of {writer.FORMAT.name} has no fixture; {remedy}"
    fresh = tmp_path / "fresh"
    fresh.mkdir()
    writer.write(fresh)
    expected = writer.layout(stored.unpack(archive, tmp_path / "stored"))
    assert writer.layout(fresh) == expected, f"the format of {writer.FORMAT.name} has changed; {remedy}"


def test_the_messages_of_a_released_wire_version_stay_as_they_are():
    today = description.describe()
    version = today["header"]["version"]
    for released in runs.released_schemas():
        assert released["header"]["version"] <= version
        if released["header"]["version"] == version:
            for table in ("header", "flags", "messages"):
                assert today[table] == released[table], "raise the version in node/schema/header.toml"


def test_all_wire_versions_have_the_header_that_the_decoders_assume():
    today = description.describe()
    for released in runs.released_schemas():
        for key in ("magic", "port", "fields"):
            assert released["header"][key] == today["header"][key]
        if released["flags"]["encrypted"]:
            assert released["flags"]["encrypted"] == today["flags"]["encrypted"]
            assert released["header"]["tag_bytes"] == today["header"]["tag_bytes"]


def readable(name, content):
    """Return a file's content without its compression."""
    if name.endswith(".gz"):
        return gzip.decompress(content)
    if name.endswith(".parquet"):
        table = pq.ParquetFile(io.BytesIO(content)).read(use_threads=False)
        texts = [column.unique().to_pylist() for column in table.columns if column.type == "string"]
        return content + repr(texts).encode()
    return content


@pytest.mark.extended
@pytest.mark.parametrize("kind", fixtures.KINDS)
def test_no_fixture_names_a_path_of_the_machine_that_wrote_it(kind):
    found = {}
    for archive in stored.archives(kind):
        with tarfile.open(archive) as packed:
            for member in packed:
                content = readable(member.name, packed.extractfile(member).read()) if member.isfile() else b""
                if path := MACHINE_PATH.search(content + b" " + member.linkname.encode()):
                    found[f"{archive.name}/{member.name}"] = path[0]
    assert not found
