"""The stored frames of runs, and when they stand in for the captures."""

from roamcast.analysis.captures import store
from roamcast.analysis.captures.files import CaptureSet
from roamcast.analysis.io.warehouse import input_fingerprint
from tests.analysis.support import captures as build

BEACONS = build.pcap([build.ethernet(host, build.hello(host, 1)) for host in range(4)])


def ingested(folder):
    """Return the runs a and b. Of each of two buckets, a has the first three frames, and b the last."""
    sets = {name: CaptureSet.of_run(build.field_run(folder / name, {"0.pcap": BEACONS}), name) for name in "ab"}
    frames = build.decode_bytes(folder, BEACONS)
    for part in (0, 1):
        store.write_bucket(store.own_tables(sets["a"]), part, frames[:3])
        store.write_bucket(store.own_tables(sets["b"]), part, frames[3:])
    assert not any(map(store.is_usable, sets.values()))
    for captures in sets.values():
        store.commit(captures, input_fingerprint(captures.run), frames=8)
    return list(sets.values())


def test_each_run_has_its_own_frames_until_they_are_cleared_but_not_for_a_reader_with_keys(tmp_path):
    a, b = ingested(tmp_path)
    assert [store.own_tables(one).read("frames")["sender"].to_pylist() for one in (a, b)] == [[0, 1, 2] * 2, [3, 3]]
    assert store.read_marker(a)["frames"] == 8
    store.clear(b.run)
    others = b, a._replace(secrets=(b"key",)), a._replace(run=None)
    assert list(map(store.is_usable, (a, *others))) == [True, False, False, False]


def test_the_frames_are_unusable_if_a_capture_has_changed_or_a_file_is_missing(tmp_path):
    a, b = ingested(tmp_path)
    a.captures[0].path.write_bytes(BEACONS[:-1])
    store.own_tables(b).file("frames", 1).unlink()
    assert store.read_marker(a) is store.read_marker(b) is None
