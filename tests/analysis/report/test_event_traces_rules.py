"""How a trace is encoded for the report's page. Its times there count from the publication, in ticks."""

from roamcast.analysis.network.transmission import RECEPTIONS, Action, Transmission
from roamcast.analysis.report import event_traces
from roamcast.analysis.tracing.trace import Trace

CODE = {outcome: code for code, outcome in enumerate(RECEPTIONS)}


def sent(milliseconds, sender, attempt=None, interferers=(), **receivers):
    start = 500 + milliseconds / 1000
    return Transmission(start, start + 0.0005, sender, None, attempt, "EVENT", receivers, dict(interferers))


def encode(*transmissions, actions=(), events="a", selectable="abc"):
    traces = {event: Trace(event, 0, 500.0, list(transmissions), list(actions), "medium") for event in events}
    return event_traces._encode_traces(traces, set(selectable), {2: "chloe"})


def test_every_time_counts_from_the_publication():
    actions = [Action(500.0, 0, "published", "app"), Action(500.003, 1, "delivered", "app")]
    actions += [Action(500.004, 1, "dropped", "for host 2"), Action(500.005, 3, "not_forwarded")]
    actions += [Action(500.006, 1, "delivered", "other"), Action(500.007, 4, "not_sent")]
    transmissions = sent(2, 0, received=[1, 3]), sent(9, 1, 2, {2: 5, 6: 7}, collided=[2, 6])
    assert encode(*transmissions, actions=actions)["a"] == {
        "t": 5_000_000,
        "source": 0,
        "deliveries": [30, 1, 60, 1],
        "complete": True,
        "not_forwarded": [3],
        "actions": [(40, 1, "dropped", "for host chloe"), (70, 4, "not_sent", None)],
        "sent": [[20, 5, 0, 0, [CODE["received"], 1, 3]], [90, 5, 1, 2, [CODE["collided"], 2, 5, 6, 7]]],
    }


def test_an_event_that_is_only_played_has_its_first_copies():
    entry = encode(sent(1, 0, received=[1], faded=[2]), sent(2, 1, duplicate=[0]), selectable="")["a"]
    assert entry["sent"] == [[10, 5, 0, 0, [CODE["received"], 1]]]


def test_an_abridged_trace_has_each_senders_last_failure_at_the_hosts_that_were_never_reached(monkeypatch):
    monkeypatch.setattr(event_traces, "MAX_COMPLETE_BYTES", 0)
    transmissions = [sent(1, 0, received=[1], faded=[2, 3, 4]), sent(2, 1, received=[2], faded=[0, 3])]
    transmissions += [sent(3, 0, duplicate=[1], faded=[3]), sent(4, 2, duplicate=[1], overheard=[5])]
    assert encode(*transmissions)["a"]["sent"] == [
        [10, 5, 0, 0, [CODE["received"], 1], [CODE["faded"], 4]],
        [20, 5, 1, 0, [CODE["received"], 2], [CODE["faded"], 3]],
        [30, 5, 0, 0, [CODE["faded"], 3]],
    ]


def test_the_complete_traces_share_one_budget(monkeypatch):
    size = event_traces.TRANSMISSION_BYTES + 3 * event_traces.RECEPTION_BYTES
    monkeypatch.setattr(event_traces, "MAX_COMPLETE_BYTES", 2 * size)
    entries = encode(sent(1, 0, received=[1, 2], faded=[3]), events="abc")
    assert [entry["complete"] for entry in entries.values()] == [True, True, False]


def test_lost_and_slow_events_take_turns():
    lost, slow = ([{"event": event} for event in events] for events in ("aab", "xay"))
    assert event_traces._by_priority(lost, slow) == list("axby")
