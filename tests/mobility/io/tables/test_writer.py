"""The rows of a written table."""

from roamcast import mobility
from roamcast.mobility import Movement
from tests.support.inputs.traces import waypoints


def test_each_host_has_rows_at_both_ends_and_an_empty_position_where_it_is_absent(tmp_path):
    paths = [waypoints((0, 0, 1), (8, 16, 1), presence=[(2, 6)]), waypoints((0, 7, 9))]
    mobility.write(Movement(["b", "a"], paths, 8), tmp_path / "x.csv")
    assert (tmp_path / "x.csv").read_text(encoding="utf-8-sig").split() == [
        "time_s,node,x_m,y_m",
        *("0.0,b,,", "2.0,b,4.0,1.0", "6.0,b,12.0,1.0", "6.0,b,,", "8.0,b,,"),
        *("0.0,a,7.0,9.0", "8.0,a,7.0,9.0"),
    ]
