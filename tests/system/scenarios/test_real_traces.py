"""Every real trace is inspected, replayed in the simulator, and replayed again from its run directory.

The default tier takes small files of a few formats, and the extended tier takes all files.
"""

import io
import json
from contextlib import redirect_stdout
from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility
from roamcast.cli.commands.trace.text import flag
from roamcast.cli.main import main
from roamcast.mobility.geo import Origin
from roamcast.mobility.io.tables.links import LINKS
from roamcast.mobility.io.trace import CONTACTS, MOVEMENTS
from tests.support import runs
from tests.support.inputs.tables import write_workbook

TRACES = Path(__file__).resolve().parents[2] / "data" / "traces"
FACTS = json.loads((TRACES / "expected.json").read_text())
HOSTS = 4
SECONDS = 2.0
OPTIONS = {name: facts.get("read_as", {}) for name, facts in FACTS.items()} | {
    "mininet-wifi/node1.dat": {"step": 1},
    "mininet-wifi/node2.dat": {"step": 1},
    "odd/sumo30_truncated.fcd.xml.xz": {"truncated": "keep"},
}
NO_MOVEMENT = (
    "mininet-wifi/clientTrace.txt",
    "mininet-wifi/node1_rssiData.dat",
    "mininet-wifi/throughputData.dat",
    "ns2/sumo30.ns2activity.tcl",
    "ns2/sumo30.ns2config.tcl",
)
NO_REAL_FILE = ("gpsd", "parquet", "contacts")
WALK = [("time", "x", "y"), (0, 10, 20), (4, 18, 20), (9, 18, 40)]
# The formats of which there is no real file, and which Roamcast cannot write. A workbook gets the rows of WALK.
MADE_UP = {
    "netanim": '<anim ver="netanim-3.108" filetype="animation" >\n<node id="0" sysId="0" locX="10" locY="20" />\n'
    + "".join(f'<nu p="p" t="{step / 4}" id="0" x="{10 + step}" y="20" />\n' for step in range(20))
    + "</anim>\n",
    "json": "\n".join(json.dumps(dict(zip(WALK[0], row))) for row in WALK[1:]),
    "ion": "a contact +5 +25 7 8 125000\na contact +5 +25 8 7 125000\n",
    "meshtastic": "date,time,from,sender name,sender lat,sender long,rx lat,rx long,rx elevation,rx snr,distance\n"
    + "".join(f"2026-05-03,10:00:0{s},11,Base,47.5,9.7,47.5000{s},9.7,410,8.0,{s}\n" for s in (0, 4, 8)),
    "workbook": None,
}


def traces(folder: Path) -> list[str]:
    """All files except parameters and BonnMotion's statistics, smallest first."""
    files = sorted(folder.glob("*/*"), key=lambda path: (path.stat().st_size, path))
    names = [path.relative_to(folder).as_posix() for path in files if not path.name.endswith("params")]
    return [
        name
        for name in names
        if name not in NO_MOVEMENT and (not name.startswith("reference/") or "linkdump" in name or "one_" in name)
    ]


def _moment(trace: mobility.Movement) -> tuple[int, float]:
    """How many hosts to replay and from when, so that the run includes a contact, arrival or departure if possible."""
    hosts = min(HOSTS, len(trace))
    if trace.links is None:
        changes = np.concatenate([way.presence.ravel() for way in trace.trajectories[:hosts]])
    else:
        hosts = max(hosts, int(trace.links.j.min()) + 1)
        changes = trace.links.up[trace.links.j < hosts]
    middle = min(changes[np.isfinite(changes)].tolist(), default=trace.duration / 2)
    return hosts, max(0.0, min(middle - SECONDS / 2, trace.duration - SECONDS))


def replay(path: Path, options: dict, folder: Path) -> None:
    """Do what a user does: paste the table that `inspect` prints into a scenario."""
    trace = mobility.read(path, **options)
    flags = [f"{flag(name)}={value}" for name, value in options.items()]
    with redirect_stdout(io.StringIO()) as printed:
        assert main(["trace", "inspect", str(path), *flags, *(["--range=100"] if trace.links is None else [])]) == 0
    table = printed.getvalue().rpartition("[mobility]")[2]
    hosts, start = _moment(trace)
    text = (
        f"[run]\nduration = {SECONDS}\ngrace = 0\ndeadline = 1\ncapture = false\n"
        f"[hosts]\ncount = {hosts}\n[mobility]{table}start = {start}\n"
    )
    run = runs.run(runs.scenario_file(folder, text), folder / "run")
    assert runs.of_kind(run, "node_started")
    if trace.links is None:
        saved = mobility.read(run / MOVEMENTS)
        for t in np.arange(0.003, SECONDS, 0.07):
            np.testing.assert_allclose(saved.positions(t), trace.positions(start + t)[:hosts], rtol=0, atol=1e-6)
    elif trace.link_table is not None:
        saved = mobility.read(run / LINKS).link_table
        assert saved.rows.tobytes() == trace.first(hosts).window(start, SECONDS).link_table.rows.tobytes()
    else:
        links = trace.contacts(1, start, start + SECONDS).tolist()
        wanted = [(i, j, up - start, down - start) for i, j, up, down in links if j < hosts]
        assert wanted
        np.testing.assert_allclose(mobility.read(run / CONTACTS).links.tolist(), wanted, rtol=0, atol=1e-9)
    assert runs.contents(runs.run(run / "scenario.toml", folder / "again")) == runs.contents(run)


def _replay_real(name: str, folder: Path) -> None:
    replay(TRACES / name, {key: value for key, value in OPTIONS.get(name, {}).items() if key != "format"}, folder)


@pytest.fixture(scope="module")
def smallest() -> dict[str, str]:
    """By format. Files under 1 kB are the last choice, because little or nothing moves in them."""
    names = sorted(traces(TRACES), key=lambda name: (TRACES / name).stat().st_size < 1000)
    return {mobility.format_of(TRACES / name): name for name in reversed(names)}


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize(
    "format", [name for name in mobility.FORMATS if name not in (*NO_REAL_FILE, *MADE_UP, "graph", "links")]
)
def test_one_file_of_each_format(tmp_path, smallest, format):
    _replay_real(smallest[format], tmp_path)


@pytest.mark.extended
@pytest.mark.parametrize("format", NO_REAL_FILE)
def test_a_written_file_where_no_real_one_is_available(tmp_path, format):
    movement = mobility.read(TRACES / "bonnmotion/rwp3d_15.movements").first(HOSTS).replace(origin=Origin(50, 7))
    radius = 250 if mobility.FORMATS[format].capabilities.motion == "contacts" else None
    mobility.write(movement, tmp_path / "trace", format, radius=radius)
    replay(tmp_path / "trace", {"format": format}, tmp_path)


@pytest.mark.extended
@pytest.mark.parametrize("format", MADE_UP)
def test_a_made_up_file_where_none_can_be_written(tmp_path, format):
    path = tmp_path / "trace"
    if format == "workbook":
        write_workbook(path := tmp_path / "trace.xlsx", WALK)
    else:
        path.write_text(MADE_UP[format])
    assert mobility.format_of(path) == format
    replay(path, {}, tmp_path)


@pytest.mark.expensive_after(11)
@pytest.mark.extended
@pytest.mark.parametrize("name", traces(TRACES))
def test_every_file(tmp_path, name):
    _replay_real(name, tmp_path)


@pytest.mark.parametrize("name", NO_MOVEMENT)
def test_a_file_without_movement_is_refused_as_such(capsys, name):
    assert main(["trace", "inspect", str(TRACES / name)]) == 2
    assert "no movement" in capsys.readouterr().err
