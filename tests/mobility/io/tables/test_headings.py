"""The role and the unit that a heading states."""

from roamcast.mobility.io.tables.headings import HOST_HEADINGS, TIME_HEADINGS, find_roles, roles_by_heading, unit_in


def test_the_most_specific_of_several_headings_wins_wherever_it_stands():
    roles = roles_by_heading({"time": TIME_HEADINGS, "node": HOST_HEADINGS, "x": "x"})
    headings = ["id", "frame", "Device ID", "UTC timestamp", "name", "x_position"]
    assert find_roles(headings, roles) == {"node": 2, "time": 3, "x": 5}


def test_a_unit_has_several_spellings_and_a_remark_is_none():
    units = {"t_secs": "s", "t (hrs)": "h", "t_nanos": "ns", "tDays": "d", "alt (feet above ground)": "ft"}
    units |= {"pdr_pct": "%", "loss_dB": "dB", "pdr (0-1)": None, "lat (WGS84)": None, "m": None}
    assert {heading: unit_in(heading) for heading in units} == units
