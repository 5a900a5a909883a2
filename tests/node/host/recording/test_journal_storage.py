"""A replay gets the storage's results from the journal."""

import json
from types import SimpleNamespace

import pytest

from roamcast.node.host.recording.journal_storage import JournaledStorage, MissingResultError, ReplayStorage
from roamcast.node.storage import LOG, Opened, Row, StorageError


def test_a_replay_gets_each_result_and_each_error_in_the_same_order():
    def read(table, after, max_bytes):
        if after:
            raise StorageError("damaged", is_damage=True)
        return [Row(4, 2.5, b"\xff"), Row(6, 3.5, b"")]

    def use(storage):
        results = [storage.open(), storage.set_aside("foreign"), storage.uptime(), storage.read(LOG, 0, 100)]
        with pytest.raises(StorageError) as caught:
            storage.read(LOG, 6, 100)
        storage.commit([], results.append)
        storage.commit([], lambda error: results.append((str(error), error.is_damage)))
        return results, str(caught.value), caught.value.is_damage

    errors = iter([None, StorageError("full")])
    real = SimpleNamespace(
        open=lambda: Opened(7.5, 300, True, False),
        set_aside=lambda reason: Opened(8.5, 0, False, True),
        uptime=lambda: 9.5,
        read=read,
        commit=lambda changes, done: done(next(errors)),
    )
    lines = []
    original = use(JournaledStorage(real, lambda kind, **fields: lines.append((kind, json.dumps(fields)))))
    assert [kind for kind, _ in lines] == ["storage"] * 5 + ["committed"] * 2
    replay = ReplayStorage()
    for _, line in lines[:5]:
        replay.add_result(json.loads(line))
    replayed = use(replay)
    for _, line in lines[5:]:
        replay.end_of_commit(json.loads(line))()
    assert replayed == original
    with pytest.raises(MissingResultError):
        replay.uptime()
