"""What readers are told about runs of earlier versions."""

from roamcast.analysis.io.earlier_runs import format_note, lacking_tables, separate_keys, separation_warning


def version(number):
    return {"schema_version": number}


def test_a_metric_gets_another_key_only_beside_a_later_definition_of_itself():
    runs = [
        (version(13), ["bytes", "ratio", "energy"]),
        ({}, ["bytes", "ratio", "bound"]),
        (version(16), ["bytes", "bound"]),
    ]
    assert separate_keys(runs) == [{"bytes": "bytes_v13"}, {}, {"bound": "bound_v16"}]
    assert separate_keys([(version(10), ["bytes"]), (version(13), ["bytes"])]) == [{}, {}]
    assert separation_warning({key: f"{key}_v0" for key in "abcdef"}).message.endswith("c_v0, d_v0 and 2 more")


def test_a_note_names_the_tables_that_a_version_lacked():
    assert [("energy" in lacking_tables(version(number))) for number in (13, 16)] == [True, False]
    assert lacking_tables({}) == list(format_note({})) == []
    [first], [later] = format_note(version(0)), format_note(version(16))
    assert first.message.endswith("with no table but `runs`")
    assert "repairs" in later.message
    assert "energy" not in later.message
