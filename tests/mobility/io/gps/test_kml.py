"""KML tracks, and folders of points with timestamps."""

from tests.support.inputs.traces import (
    read,
    read_log,
    refusal,
    times_by_host,
)

TRACK = "<Placemark><{0}:Track><when>0</when><{0}:coord>7 50 9</{0}:coord></{0}:Track></Placemark>"


def test_points_form_a_host_per_folder(tmp_path):
    mark = "<Placemark><TimeStamp><when>1970-01-01T00:00:0{}Z</when></TimeStamp>{}</Placemark>"
    marks = "".join(mark.format(t, "<Point><coordinates>7, 50</coordinates></Point>") for t in (1, 2))
    folders = "".join(f"<Folder><name>{n}</name><Folder><name>Points</name>{marks}</Folder></Folder>" for n in "ab")
    movement = read_log(tmp_path, f"<kml>{folders}<Placemark/></kml>")
    assert times_by_host(movement) == {"a Points": [1, 2], "b Points": [1, 2]}
    assert movement.origin == (50, 7)


def test_the_name_of_a_folder_may_follow_its_points(tmp_path):
    point = "<Placemark><TimeStamp><when>0</when></TimeStamp><Point><coordinates>7,50</coordinates></Point></Placemark>"
    assert list(read(tmp_path, f"<kml><Folder>{point}<name>ann</name></Folder></kml>", format="kml").names) == ["ann"]


def test_multitracks_and_empty_positions(tmp_path):
    track = "<gx:Track><when>{}</when><gx:coord/><when>{}</when><gx:coord>7 50 0</gx:coord></gx:Track>"
    text = f"<kml><Placemark><gx:MultiTrack>{track * 2}</gx:MultiTrack><name>a</name></Placemark></kml>"
    assert times_by_host(read_log(tmp_path, text.format(1, 2, 3, 4))) == {"a": [2, 4]}


def test_tracks_of_other_namespaces_are_ignored(tmp_path):
    movement = read(tmp_path, f'<kml xmlns:a="other">{TRACK.format("gx")}{TRACK.format("a")}</kml>', format="kml")
    assert len(movement) == 1


def test_times_and_positions_must_pair_up(tmp_path):
    assert "1 <when> and 0 <gx:coord>" in refusal(
        tmp_path, "<kml><Placemark><gx:Track><when>1</when></gx:Track></Placemark></kml>"
    )


def test_a_track_precedes_timed_points_and_these_precede_a_line(tmp_path):
    line = "<Placemark><name>l</name><LineString><coordinates>7,50 7.001, 50</coordinates></LineString></Placemark>"
    camera = "<Camera><TimeStamp><when>9</when></TimeStamp></Camera>"
    point = f"<Placemark><TimeStamp><when>2</when></TimeStamp>{camera}<Point><coordinates>7,50</coordinates></Point>"
    points = f"<Folder><name>p</name>{point}</Placemark></Folder>"
    assert times_by_host(read_log(tmp_path, f"<kml>{line}</kml>", step=4)) == {"l": [0, 4]}
    assert times_by_host(read_log(tmp_path, f"<kml>{line}{points}</kml>")) == {"p": [2]}
    assert times_by_host(read_log(tmp_path, f"<kml>{line}{points}{TRACK.format('gx')}</kml>")) == {"pi": [0]}
