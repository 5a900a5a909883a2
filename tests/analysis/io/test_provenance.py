"""Runs that replayed different files are different settings."""

import gzip

import pytest

from roamcast.analysis.io.provenance import provenance
from roamcast.analysis.io.run import read
from tests.analysis.support.rundirs import Log

TRACE = {"trace": "trace.movements.gz"}


@pytest.mark.parametrize(
    "mobility, file, settings",
    [
        (TRACE, "trace.movements.gz", 2),
        (TRACE, "publications.csv", 2),
        ({"model": "gauss_markov"}, "trace.movements.gz", 1),
    ],
)
def test_files_are_compared_by_content_unless_generated_from_the_seed(tmp_path, mobility, file, settings):
    keys = set()
    for seed, content in enumerate([b"0 0 0", b"0 0 0", b"0 1 0"]):
        log = Log(2, 60.0, seed=seed)
        log.scenario["mobility"] = mobility
        path = log.write(tmp_path / str(seed))
        (path / file).write_bytes(gzip.compress(content, mtime=seed) if file.endswith(".gz") else content)
        keys.add(tuple(provenance(read(path)).items()))
    assert len(keys) == settings
