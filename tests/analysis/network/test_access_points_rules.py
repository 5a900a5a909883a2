"""Two stations that change their access points, one of them three times."""

from roamcast.analysis.network.access_points import Change, changes
from tests.analysis.support.histories import rows
from tests.analysis.support.memory_tables import MemoryTables, frame


def test_each_change_has_the_first_attachment_and_remote_delivery_of_its_own_station_and_stay():
    associations = frame(
        "t line host access_point",
        *[(12.0, 3, 3, "b"), (20.0, 6, 3, "a"), (1.0, 0, 3, "a"), (10.0, 2, 3, None), (30.0, 7, 3, None)],
        *[(2.0, 1, 4, "b"), (15.0, 4, 4, None), (16.0, 5, 4, "a")],
    )
    moves = frame("device at broker", (3, 14.0, 2), (3, 13.0, 1), (3, 1.5, 0), (4, 12.5, 9), (4, 17.0, 0), (3, 31.0, 5))
    remote = [(3, False, 11.0), (3, False, 15.0), (3, False, 13.5), (4, False, 12.5), (3, False, 30.0)]
    tables = MemoryTables(outcomes=rows("node local delivered", (3, True, 12.25), (3, False, None), *remote))
    assert changes(associations, moves, tables) == [
        Change(10, 3, "a", "b", interruption=2, broker=1, attached_after=3, resumed_after=3.5),
        Change(15, 4, "b", "a", interruption=1, broker=0, attached_after=2, resumed_after=None),
        Change(20, 3, "b", "a", interruption=0, broker=None, attached_after=None, resumed_after=None),
        Change(30, 3, "a", None, None, None, None, None),
    ]
