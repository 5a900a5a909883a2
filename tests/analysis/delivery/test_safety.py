"""Safety checks when records are missing or hosts restart. test_outcomes.py has the plain violations."""

import pytest

from roamcast.analysis.delivery.event import Event
from roamcast.analysis.delivery.safety import RecordedPublications
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.field_runs import WANTED, field, write
from tests.analysis.support.rundirs import Log


@pytest.mark.extended
@pytest.mark.parametrize(("recorded", "unpublished"), [((3, 4), 0), ((1, 4), 2)])
def test_only_the_earliest_publication_records_may_be_missing(tmp_path, recorded, unpublished):
    log = field(2, 60.0)
    for node in (0, 1):
        log.add(node, 0.0, "node_started", epoch=100, version="test")
        log.add(node, 60.0, "node_stopped", epoch=100)
    log.subscribe(1, 0.0, "app", *WANTED)
    for number in range(1, 5):
        log.deliver(1, 10.0 * number + 0.1, f"0.100.{number}", 1, 10.0 * number)
        if number in recorded:
            log.publish(0, 10.0 * number, f"0.100.{number}", {"kind": "walk"})
    result = analyse_run(write(log, tmp_path / "run"))
    assert result.numbers["unpublished"] == unpublished
    assert any(note.startswith("2 publications are not on record") for note in result.notes)


@pytest.mark.extended
@pytest.mark.parametrize(("times", "across"), [((10.1, 21.0), 1), ((10.1, 11.0), 0), ((10.1, 21.0, 22.0), 1)])
def test_a_repeat_after_a_restart_counts_and_is_explained(tmp_path, times, across):
    log = Log(2, 60.0)
    log.up(0, 1)
    log.subscribe(1, 0.0, "app", *WANTED)
    log.add(-1, 20.0, "host_down", host=1, cause="crash")
    log.add(-1, 20.1, "host_up", host=1, epoch=2)
    log.add(1, 20.1, "node_started", epoch=2, version="test")
    log.subscribe(1, 20.1, "app", *WANTED)
    log.publish(0, 10.0, "0.1.1", {"kind": "walk"})
    for t in times:
        log.deliver(1, t, "0.1.1", 1, 10.0)
    result = analyse_run(log.write(tmp_path / "run"))
    assert result.numbers["twice"] == len(times) - 1
    assert [note.split()[0] for note in result.notes if "had restarted" in note] == ["1"] * across


@pytest.mark.parametrize(
    ("changes", "may_lack"),
    [
        ({}, [1, 4]),
        ({"lossy_hosts": [0]}, [1, 4]),
        ({"lossy_hosts": [1]}, []),
        ({"stopped": ["0.1"]}, [1]),
        ({"first": {}, "last": {}}, [1, 2, 3, 4]),
    ],
)
def test_a_lossy_host_may_lack_its_first_records_and_after_a_crash_its_last(changes, may_lack):
    recorded = RecordedPublications(None, first={"0.1": 2}, last={"0.1": 3})._replace(**changes)
    assert [n for n in range(5) if recorded.may_lack(Event(f"0.1.{n}", {}))] == may_lack
