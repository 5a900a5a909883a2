"""Every BonnMotion and ns-2 file in tests/data, against expected values computed by other programs."""

import json
import re
import shutil
import tempfile
from functools import cache

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility.io.textfile import read_lines
from tests.support.inputs.traces import TRACES

FOLDERS = ("bonnmotion", "ns2", "odd")
FORMATS = {"BonnMotion movements": "bonnmotion", "ns-2 movement": "ns2"}  # keyed by the start of the description


def _files() -> dict[str, tuple[str, dict]]:
    """Return (format, expected values) by path."""
    found = {}
    for path, facts in json.loads((TRACES / "expected.json").read_text()).items():
        for begin, format in FORMATS.items():
            if path.startswith(FOLDERS) and str(facts.get("format")).startswith(begin):
                found[path] = (format, facts)
    return found


FILES = _files()


@cache
def _read(path: str, format: str) -> mobility.Movement:
    """Read a trace without SUMO's activity file, which the facts ignore."""
    if "ns2mobility" not in path:
        return mobility.read(TRACES / path, format, time_zero="file")
    with tempfile.TemporaryDirectory() as folder:
        return mobility.read(shutil.copy(TRACES / path, folder), format)


def _ids(names: list[str]) -> list[str]:
    return names if len(names) <= 10 else [*names[:2], "...", names[-1]]


def test_every_file_has_expected_values():
    on_disk = {
        str(path.relative_to(TRACES))
        for folder in FOLDERS
        for path in (TRACES / folder).iterdir()
        if not path.name.endswith(("params", "config.tcl", "activity.tcl", ".csv", ".one", ".xml.xz"))
    }
    assert len(FILES) >= 30
    assert on_disk == set(FILES)


@pytest.mark.parametrize("path", FILES)
def test_nodes_positions_and_links(path):
    format, facts = FILES[path]
    movement = _read(path, format)
    assert len(movement) == facts["nodes"]
    if "node_ids" in facts:
        assert _ids(movement.names) == facts["node_ids"]
    for place in facts.get("positions", []):
        found = movement.positions(place["t"])[movement.names.index(place["node"])]
        expected = [place[axis] for axis in "xyz" if axis in place]
        assert len(expected) == movement.dimensions
        assert found == pytest.approx(expected, abs=1e-6)  # the facts are rounded to 1e-6 m
        alone = movement.trajectories[movement.names.index(place["node"])].position(place["t"])
        assert alone == pytest.approx(found, abs=1e-9)
    for fact in facts.get("links", []):
        places = movement.positions(fact["t"])
        apart = np.linalg.norm(places[:, None] - places[None], axis=2)
        assert movement.present(fact["t"]).sum() == fact["present"]
        assert ((apart <= fact["radius"]).sum() - len(places)) // 2 == fact["links"]


@pytest.mark.parametrize("path", [path for path, (_, facts) in FILES.items() if facts.get("bbox")])
def test_bounding_box(path):
    """The facts cover ns-2 files only up to `played_until`."""
    format, facts = FILES[path]
    movement = _read(path, format)
    if facts.get("played_until"):
        movement = movement.window(0.0, facts["played_until"])
    points = np.vstack([trajectory.points for trajectory in movement.trajectories])
    expected = np.array(facts["bbox"])[: movement.dimensions]
    assert np.abs(points.min(axis=0) - expected[:, 0]).max() <= 0.0051  # rounded to 0.01 m
    assert np.abs(points.max(axis=0) - expected[:, 1]).max() <= 0.0051


@pytest.mark.parametrize("path", FILES)
def test_duration(path):
    """Without a declared duration, a trace ends with its last leg."""
    format, facts = FILES[path]
    movement = _read(path, format)
    last = max(trajectory.times[-1] for trajectory in movement.trajectories)
    declared = facts.get("declared_duration")
    if path.startswith("ns2/bm_"):
        side_file = (TRACES / path.split(".ns_movements")[0]).with_suffix(".ns_params").read_text()
        declared = float(side_file.split("duration)")[1])
    if "core" in path and (header := re.search(r"max time: ([\d.]+)", "\n".join(read_lines(TRACES / path)))):
        declared = float(header[1])
    assert movement.duration == pytest.approx(last if declared is None else declared)
    for key in ("t_last", "all_motion_ends"):
        if facts.get(key) is not None:
            assert last == pytest.approx(facts[key], abs=1e-5)
