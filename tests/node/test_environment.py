"""The wrapper around a node's environment."""

from roamcast.node.environment import EnvironmentWrapper
from tests.node.support.lone_node import START, LoneNode


def test_a_wrapper_passes_each_call_on_unchanged():
    node = LoneNode()
    env = node.env
    calls = []
    env.reports_failures = True
    env.broadcast = env.unicast = env.unicast_with_feedback = lambda *arguments: calls.append(arguments)
    env.source = lambda: b"address"
    wrapper = EnvironmentWrapper(env)
    wrapper.broadcast(b"all")
    wrapper.unicast(2, b"one")
    wrapper.unicast_with_feedback(3, b"sure", print)
    wrapper.call_later(1, lambda: wrapper.record("cancelled")).cancel()
    wrapper.call_later(2, lambda: wrapper.record("fired", at=wrapper.now()))
    node.run(5)
    assert calls == [(b"all",), (2, b"one"), (3, b"sure", print)]
    assert node.records == [{"t": START + 2, "node": 0, "kind": "fired", "at": START + 2}]
    assert (wrapper.random, wrapper.storage) == (env.random, env.storage)
    assert (wrapper.reports_failures, wrapper.source()) == (True, b"address")
