"""The record of a bridge's session."""

from roamcast.extensions.deployment.mqtt.session import SessionRecord


def test_patterns_keep_their_identifiers_through_several_changes_and_none_is_used_again():
    record = SessionRecord("bridge", ["a", "b"])
    for patterns, numbered in [(["b", "c"], ["", "b", "c"]), (["a", "c"], ["", "", "c", "a"])]:
        message = record.with_patterns(patterns).encode()
        record = SessionRecord.decode(message)
        assert (record, message.retain) == (("bridge", numbered, True), True)
