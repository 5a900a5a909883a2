"""Hidden terminals and the run's times, from hand-written aggregates."""

import pyarrow as pa
import pytest

from roamcast.analysis.captures import checks, summary
from roamcast.analysis.captures.files import Capture, CaptureSet
from tests.analysis.support.captures import SECOND, field_run

LINK = dict.fromkeys(["frames", "said", "messages", "periods", "neighbors", "beacons_sent"])
PROFILE = {"valid": True} | dict.fromkeys(["station", "source", "cell", "authenticated", "broadcast_address"])


def heard(receiver, sender, since=0, until=10):
    return {"receiver": str(receiver), "sender": sender, "frames": 1, "periods": [[since * 10**9, until * 10**9]]}


def hidden(*links, captured=(0, 1, 2), beacons=1, settings=({}, {})):
    """Host 1 hears host 0, and `links` are the other links. `settings` are those of the hosts 0 and 2."""
    rows = [heard(1, 0), *links, {"receiver": "0", "sender": 0, "beacons_sent": beacons}]
    profile = [PROFILE | {"capture": str(host), "sender": host} | own for host, own in zip((0, 2), settings)]
    aggregates = {"links": pa.Table.from_pylist([LINK | row for row in rows]), "profile": pa.Table.from_pylist(profile)}
    captures = CaptureSet("", [Capture(str(host), None) for host in captured])
    return summary.CaptureSummary(captures, aggregates)._hidden_terminals().to_pylist()


def test_two_hosts_are_hidden_if_a_third_hears_both_at_about_the_same_time():
    assert hidden(heard(1, 2, 11, 20)) == [{"a": 0, "b": 2, "receivers": ["1"]}]
    assert hidden(heard(1, 2, 1000, 2000)) == []


@pytest.mark.parametrize("contact", [heard(0, 2), heard(2, 0), {"receiver": "0", "sender": 2, "messages": 1}])
def test_hosts_that_have_met_in_either_direction_are_not_hidden(contact):
    assert hidden(heard(1, 2), contact) == []


@pytest.mark.parametrize(
    "options",
    [
        {"captured": (0, 1)},
        {"beacons": 0},
        {"settings": ({"cell": "a"}, {"cell": "b"})},
        {"settings": ({"source": "10.0.0.1", "station": "a"}, {"source": "10.0.0.1", "station": "b"})},
    ],
    ids=["unknown neighbors", "two clients", "two cells", "one address"],
)
def test_silence_with_another_explanation_is_no_hidden_terminal(options):
    assert hidden(heard(1, 2), **options) == []


def test_times_count_from_the_start_of_the_run(tmp_path):
    nanoseconds = SECOND * 10**9
    table = pa.table({"first": [nanoseconds + 250], "last": [nanoseconds + 2 * 10**9]})
    captures = CaptureSet("a", [], field_run(tmp_path, {}))
    assert summary.in_run_time(table, captures).to_pylist() == [{"first": 250e-9, "last": 2.0}]


def test_more_frames_than_records_are_normal_only_for_what_was_sent():
    counts = [("datagrams sent", 1, 9, 5), ("datagrams sent", 2, 3, 5), ("events delivered", 3, 7, 6)]
    table = pa.Table.from_pylist([dict(zip(("what", "node", "frames", "records"), row)) for row in counts])
    assert [diagnostic.message.partition("about ")[2] for diagnostic in checks.check_disagreements(table)] == [
        "datagrams sent (nodes 2): 5 recorded, 3 captured",
        "events delivered (nodes 3): 6 recorded, 7 captured",
    ]
