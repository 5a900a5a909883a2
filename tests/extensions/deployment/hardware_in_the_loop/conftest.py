"""The container that is the device behind a cable."""

import pytest

from tests.support.machines import loop_bed


@pytest.fixture(scope="package")
def bed(tmp_path_factory, container_platform):
    with loop_bed.CableBed(tmp_path_factory.mktemp("bed")) as bed:
        result = bed.roamcast("fleet", "wheels", *container_platform)
        assert result.returncode == 0, result.stderr
        yield bed
