"""A host whose node is another system, in a run that began long ago. The adapter has no network."""

import json
import signal
import time
from types import SimpleNamespace

import pytest
import trio

from roamcast.emulation.middleware import Adapter, registry
from roamcast.emulation.realtime import fidelity, middleware
from roamcast.emulation.realtime.ipc import Channel
from tests.support.inputs.scenarios import flow
from tests.support.plans import chain_plan
from tests.support.trio_tests import trio_test


@pytest.mark.parametrize(("ending", "is_clean"), [(signal.SIGTERM, True), (middleware.END_SIGNAL, False)])
@trio_test()
async def test_a_restarted_host_publishes_only_the_events_since_its_start(tmp_path, monkeypatch, ending, is_clean):
    class Echo(Adapter):
        def start(self):
            calls.append((self.host.id, self.host.addresses, self.host.folder.relative_to(tmp_path).as_posix()))

        def subscribe(self, topic):
            calls.append(topic)

        def publish(self, topic, message):
            self.host.deliver(message)
            calls.append("publish")
            if calls.count("publish") == 2:
                signal.raise_signal(ending)

    calls = []
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(registry, "built_in", lambda: {"mqtt": Echo})
    monkeypatch.setattr(middleware, "os", SimpleNamespace(setpriority=max, PRIO_PGRP=0))
    for folder in ("nodes", "programs"):
        (tmp_path / folder).mkdir()
    faults = [{"at": 12, "action": "crash", "host": 1}, {"at": 41, "action": "start", "host": 1}]
    overrides = {"run.world": "netns", "middleware.system": "mqtt", "faults": faults}
    plan = chain_plan(tmp_path, overrides | flow(hosts=[1], at=5, until=53))
    plan.poll.close()
    supervisor, channel = Channel.pair()
    supervisor.send({"began": time.monotonic() - 1000})
    with trio.fail_after(60):
        await middleware._Process(plan, 1, 2).serve(channel)
    assert calls == [(1, ["10.0.0.1", "10.0.0.2", "10.0.0.3"], "programs/1"), None, "publish", "publish"]
    records = [json.loads(line) for line in (tmp_path / "nodes/1.jsonl").read_text().splitlines()]
    assert [one["event"] for one in records if one["kind"] == "published"] == ["1.2.1", "1.2.2"]
    assert (records[0]["epoch"], records[0]["version"], 1000 <= records[0]["t"] < 1100) == (2, "mqtt", True)
    assert ("node_stopped" in [one["kind"] for one in records]) == is_clean
    assert plan.nodes[1].counters[fidelity.PUBLISHED] == 2
