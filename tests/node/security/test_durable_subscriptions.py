"""A lying relay alters the messages of durable subscriptions. Blind fuzzing would rarely guess an open request."""

import random

import pytest

from roamcast.node import wire
from roamcast.node.layers.durable.participant import DurableParticipant
from tests.node.security.fuzzer import Fuzzer
from tests.node.security.network import RECOVERY_TIME, Network
from tests.node.support.recovery.durable_world import chain


@pytest.mark.extended
@pytest.mark.expensive_after(2)
@pytest.mark.parametrize("seed", range(12))
def test_delivery_recovers_after_altered_heartbeats_requests_and_replies(monkeypatch, seed):
    rng = random.Random(seed)
    fuzzer = Fuzzer(Network(), seed, "no key")
    receive = DurableParticipant.received

    def alter(service, message):
        fuzzer._learn(message)
        altered = fuzzer._mutate(message) if rng.random() < 0.7 else message
        receive(service, wire.decode_message(wire.encode_message(altered)))

    world = chain(3, seed=seed, backfill_window=0.0)
    programs = [world.subscribe(host) for host in range(3)]
    with monkeypatch.context() as attack:
        attack.setattr(DurableParticipant, "received", alter)
        for _ in range(60):
            program = rng.choice(programs)
            program.kill()
            world.publish(rng.randrange(3), rng.randrange(3), bytes(rng.choice([0, 2000])))
            world.run(0.1)
            program.start()
            world.run(0.5)
    world.run(RECOVERY_TIME)
    for program in programs:
        program.events.clear()
    expected = [world.publish(host) for host in range(3)]
    world.run(3)
    assert [sorted(program.ids) for program in programs] == [expected] * 3
