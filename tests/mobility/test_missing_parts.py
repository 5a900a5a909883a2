"""Traces that lack a host, its movement or its fixes, in a way that only they can show."""

from __future__ import annotations

import pytest

from roamcast import mobility

HEADER = "time_s,node,x_m,y_m\n"
both = pytest.mark.parametrize("faulty", [False, True])


def notes(path) -> str:
    return "\n".join(mobility.read(path).notes)


@both
def test_a_file_with_only_its_header_is_named(tmp_path, faulty):
    (tmp_path / "ann.csv").write_text(HEADER + "0,ann,1,2\n9,ann,5,6\n")
    (tmp_path / "ben.csv").write_text(HEADER + ("" if faulty else "0,ben,3,2\n9,ben,7,9\n"))
    assert ("files without rows add no host (1," in notes(tmp_path)) == faulty


@pytest.mark.parametrize("moving", [(0,), (2,), (0, 1, 2)])
def test_glomosim_hosts_without_a_waypoint_are_counted(tmp_path, moving):
    (tmp_path / "a.glomo_nodes").write_text("".join(f"{host} 0S ({host}, 5, 0)\n" for host in range(3)))
    (tmp_path / "a.glomo_mobility").write_text("".join(f"{host} 10S ({host}, 9, 0)\n" for host in moving))
    assert ("without a waypoint stand still (2," in notes(tmp_path / "a.glomo_mobility")) == (len(moving) == 1)


@both
def test_gpx_points_without_satellites_get_a_note(tmp_path, faulty):
    points = "".join(
        f'<trkpt lat="50.0000{k}" lon="7.1"><time>2020-01-01T10:00:0{k}Z</time><sat>{k + 1 - faulty}</sat></trkpt>'
        for k in range(3)
    )
    (tmp_path / "a.gpx").write_text(f"<gpx><trk><trkseg>{points}</trkseg></trk></gpx>")
    assert ("<sat>0</sat>" in notes(tmp_path / "a.gpx")) == faulty
