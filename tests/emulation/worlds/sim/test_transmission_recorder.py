"""The simulator records each frame that carries an event, whatever message holds the event."""

from collections import Counter
from types import SimpleNamespace

import pytest

from roamcast.emulation import records
from roamcast.emulation.radio.frame import NOISE, Frame, Transmission
from roamcast.emulation.worlds.sim.transmission_recorder import TransmissionRecorder
from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.types import Peer
from tests.analysis.support import simulated

FLOOD = {"strategy": "flood"}


def simulate(*arguments, **tables):
    """Host 0 publishes at 6 s for host 2. Return the frames that were sent, and then those dropped."""
    path = simulated.simulate(*arguments, **tables)
    world = list(records.read(path / "world.jsonl"))
    sent = [row | frame for row in world if row["kind"] == "radio_transmissions" for frame in row["frames"]]
    return sent + [row for row in world if row["kind"] == "radio_dropped"]


@pytest.mark.extended_after(2)
@pytest.mark.parametrize(
    ("node", "payload", "message", "frames"),
    [
        ({"strategy": "subscription"}, 100, "EVENT", 1),
        (FLOOD, 3000, "BROADCAST_FRAGMENT", 3),
        (FLOOD | {"secret": "a long enough passphrase", "encryption": True}, 100, "STRATEGY_EVENT", 1),
        ({"strategy": "subscription"}, 3000, "CHANNEL_EVENT_FRAGMENT", 3),
        ({"strategy": "subscription", "recovery": "combined"}, 100, "TAGGED_EVENT", 1),
        ({"strategy": "subscription", "recovery": "combined"}, 3000, "CHANNEL_EVENT_FRAGMENT", 3),
        ({"strategy": "shortest_path"}, 100, "STRATEGY_EVENT", 1),
        ({"strategy": "shortest_path"}, 3000, "ROUTED_FRAGMENT", 3),
    ],
)
def test_every_frame_of_an_event_is_recorded_at_each_hop(tmp_path, node, payload, message, frames):
    rows = simulate(tmp_path, node, publish={"payload": payload})
    assert {(row["event"], row["message"]) for row in rows} == {("0.1.1", message)}
    hops = Counter((row["sender"], host) for row in rows for host in row["received"])
    assert (hops[0, 1], hops[1, 2]) == (frames, frames)
    assert all(6 <= row["start"] < row["end"] <= row["t"] for row in rows)


def test_a_collision_names_the_other_sender(tmp_path):
    rows = simulate(tmp_path, FLOOD, publish={"hosts": [0, 2], "spread": 0})
    assert [(row["sender"], row["received"], row["collided"], row["interferers"]) for row in rows] == [
        (0, [], [1], [2]),
        (2, [], [1], [0]),
    ]


def test_a_frame_fades_only_at_hosts_in_range(tmp_path):
    radio = {"model": "log_distance", "shadowing": 0, "fading": 0, "links": [{"from": 0, "to": 1, "loss": 0.8}]}
    publish = {"every": 0.1, "until": 7}
    rows = simulate(tmp_path, FLOOD, [[0, 0], [100, 0], [250, 0]], publish, radio=radio)
    assert {(*row["received"], "|", *row.get("faded", ())) for row in rows if row["sender"] == 0} == {
        (1, "|"),
        ("|", 1),
    }


def test_a_full_queue_and_a_crash_drop_frames(tmp_path):
    faults = [{"at": 6.0001, "host": 0, "action": "crash"}]
    rows = simulate(tmp_path, FLOOD, publish={"payload": 3000}, radio={"queue": 1}, faults=faults)
    assert [(row["event"], row["host"], row["reason"]) for row in rows] == [
        ("0.1.1", 0, reason) for reason in ("overflow", "host_down", "host_down")
    ]


def test_each_attempt_has_its_number_its_recipients_and_the_cause_of_its_loss():
    recorded = []
    medium = SimpleNamespace(neighborhood=SimpleNamespace(linked={5: {1, 2}}))
    recorder = TransmissionRecorder(
        lambda kind, **fields: recorded.append(fields), lambda: 9.0, wire.DecodeCache(), NodeConfig(), lambda: medium
    )
    event = wire.Event(7, 2, 3, 0.5, 1, {"a": 1}, b"")
    datagram = wire.encode(Peer(5, 1), 1, [wire.Data(((1, 99, 4), (2, 98, 6)), event)])
    unicast = Frame(5, 1, datagram)
    attempts = [
        (unicast, {1: 8}, []),
        (unicast, {1: NOISE}, []),
        (unicast, None, [1]),
        (Frame(5, None, datagram), None, [2]),
    ]
    for start, (frame, collided, arrived) in enumerate(attempts):
        frame.tries += 1
        transmission = Transmission(frame, start, start + 0.5, (1, 2, 3))
        transmission.collided = collided
        recorder.tried(transmission, arrived)
    for _ in range(2):
        recorder.flush()

    frames = [
        {"start": 0, "received": [], "recipients": [1], "attempt": 1, "collided": [1], "interferers": [8]},
        {"start": 1, "received": [], "recipients": [1], "attempt": 2, "faded": [1]},
        {"start": 2, "received": [1], "recipients": [1], "attempt": 3},
        {"start": 3, "received": [2], "recipients": [1, 2], "faded": [1]},
    ]
    assert recorded == [
        {"event": "7.2.3", "message": "EVENT", "frames": [one | {"sender": 5, "end": 9} for one in frames]}
    ]
