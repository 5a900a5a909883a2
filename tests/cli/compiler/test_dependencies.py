"""Which edits make a compiled build stale."""

import pytest

from roamcast import compiled
from roamcast.cli.compiler import build


def names(paths):
    return {path.relative_to(compiled.SOURCES).as_posix() for path in paths}


@pytest.mark.extended
def test_a_build_depends_on_its_modules_and_their_imports():
    imported = {
        "extensions/papers/experiments/thesis/underlay.py",
        "node/strategies/mesh/mpl/header.py",
        "node/wire/__init__.py",
        "node/schema/config.py",
        "topologies/scenario/schema/radio.py",
    }
    assert names(build.source_files()) >= names(build.compiled_files()) | imported | {build.MODULE_LIST}


@pytest.mark.extended
def test_a_build_does_not_depend_on_unrelated_modules():
    unrelated = {
        "extensions/rivals/protocols/aodv.py",
        "extensions/deployment/mqtt/bridge.py",
        "mobility/io/ns2/reader.py",
        "emulation/runner.py",
    }
    assert all((compiled.SOURCES / name).is_file() for name in unrelated)
    assert names(build.source_files()).isdisjoint(unrelated)
