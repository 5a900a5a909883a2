"""The renames account for the records and messages of every release, also for those that no fixture holds."""

import json
import re

import pytest

from roamcast import topologies
from roamcast.migrations import runs
from roamcast.migrations.renames import RENAMES
from roamcast.node import schema
from roamcast.topologies import ScenarioError
from tests.support import record_values

# These have no successor. They recorded forgeries, suspicions of them, or the layout of a field node's files.
RETIRED_KINDS = {"acknowledgement_forged", "falsely_delivered", "joined", "partition_heard", "unicasts_missing"}
RETIRED_FIELDS = {("subscribed", "since"), ("limit_reached", "event"), ("records_lost", "what")}
UNVERSIONED = runs.RunUpgrade(0)


def upgraded(**record):
    line = json.dumps(record).encode()
    assert re.search(UNVERSIONED.outdated_line, line)
    return json.loads(UNVERSIONED.line(line))


def test_the_records_of_every_release_fit_those_of_today():
    today = schema.records()
    for released in runs.released_schemas():
        assert released["records"].keys() - today.keys() <= RETIRED_KINDS
        for kind in released["records"].keys() & today.keys():
            fields = released["records"][kind]
            assert {(kind, name) for name in fields.keys() - today[kind].fields.keys()} <= RETIRED_FIELDS
            for name, declared in today[kind].fields.items():
                assert name in fields or declared.nullable, f"{kind}.{name} is new, so its type must end in ?"


def test_renamed_values_are_values_of_today():
    for places, names in RENAMES[max(RENAMES)].values.items():
        for place in set(places.split()) - {"limit_reached.name"}:
            kind, field = place.split(".", 1)
            assert set(names.values()) <= record_values.enumerations()[kind][field]


def test_a_kind_its_fields_and_its_values_are_renamed():
    record = upgraded(kind="moved_out", broker=3, turn=2, reason="asked")
    assert record == {"kind": "device_detached", "broker": 3, "attach_sequence": 2, "reason": "requested"}


def test_the_items_of_a_list_are_renamed():
    sent = [{"type": "ACK"}, {"type": "PART"}]
    record = upgraded(kind="traffic", sent=sent, received=sent[::-1], dropped=[{"reason": "unasked"}])
    assert [item["type"] for item in record["sent"]] == ["ACK", "ROUTED_FRAGMENT"]
    assert [item["type"] for item in record["received"]] == ["ROUTED_FRAGMENT", "ACK"]
    assert record["dropped"] == [{"reason": "unsolicited"}]


def test_users_text_keeps_its_words():
    record = {"kind": "published", "client": "moved_in", "attributes": [{"name": "rid", "value": {"s": "PART"}}]}
    assert upgraded(**record) == record


@pytest.mark.parametrize("line", [b'{"kind":"moved_in","tu', b'["rid"]', b'{"kind":"traffic","sent":[{"rid":1}]}'])
def test_a_malformed_line_is_left_to_the_parser(line):
    assert UNVERSIONED.line(line) == line


def test_a_current_run_needs_no_upgrade():
    assert runs.RunUpgrade().outdated_line is None


@pytest.mark.parametrize("marker", ["manifest.json", "run.json"])
def test_only_the_scenario_of_an_earlier_run_may_have_old_keys(tmp_path, marker):
    file = tmp_path / "scenario.toml"
    file.write_text('base = "chain-5"\nrun.capture_most = 2048\nnode.replay_window = 7\n')
    with pytest.raises(ScenarioError, match='replay_window: .* now called "backfill_window"'):
        topologies.load(file)
    (tmp_path / marker).write_text('{"roamcast": "0.3.0"}')
    scenario = topologies.load(file)
    assert (scenario.run.capture_limit, scenario.node.backfill_window) == (2048, 7)
