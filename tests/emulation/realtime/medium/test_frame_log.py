"""The medium logs every transmission attempt and completes every frame once."""

import json
from collections import Counter

import pytest

from roamcast.emulation.radio.frame import Frame, Transmission
from roamcast.emulation.realtime.medium.frame_log import FrameLog
from tests.support.medium.air import Air, line

FRAMES = 400


@pytest.mark.parametrize("radio", [{}, {"loss": 0.3, "retries": 2}, {"links": [(1, 2, 1.0)], "loss": 0.1}])
def test_every_attempt_is_logged_and_every_frame_completes_once(tmp_path, radio):
    decisions = FrameLog(tmp_path / "medium.jsonl")
    done = []
    air = Air(line(5), tried=decisions.tried, done=done.append, **radio)  # hidden terminals, and hosts out of reach
    for k in range(FRAMES):
        to = None if k % 2 else (k // 2 + 1 + k % 3) % 5
        air.at(1.0 + k * 0.0002, k // 2 % 5, None if to == k // 2 % 5 else to, k.to_bytes(100, "big"))
    air.run(5.0)
    decisions.file.flush()
    tries = [json.loads(text) for text in (tmp_path / "medium.jsonl").read_text().splitlines()]
    arrived = Counter()
    for row in tries:
        fates = [host for fate in ("delivered", "lost", "collided", "out_of_range") for host in row.get(fate, ())]
        assert len(fates) == len(set(fates))
        assert row["from"] not in fates
        if row["to"] is not None:
            assert fates == [row["to"]]
            assert row.get("out_of_range", []) == [row["to"]] * (abs(row["to"] - row["from"]) > 1)
        else:
            assert "out_of_range" not in row
            assert set(fates) <= {row["from"] - 1, row["from"] + 1}
        arrived.update((row["from"], to) for to in row["delivered"])
    got = Counter((sender, receiver) for _, receiver, sender, _ in air.got)
    # a retransmission after a lost acknowledgement is delivered only once
    assert got <= arrived
    assert got < arrived if "retries" in radio else radio or got == arrived
    assert any(row["lost"] for row in tries) == bool(radio)
    assert sum(row["collided"] != [] for row in tries) > 5
    payloads = Counter(frame.payload for frame in done)
    assert set(payloads.values()) == {1}
    assert len(done) > FRAMES / 2
    assert {frame.sender for frame in done} == set(range(5))


def test_switching_a_radio_off_completes_its_queued_frames():
    done = []
    air = Air(line(2), done=done.append, queue=3)
    for k in range(6):
        air.at(1.0, 0, None, bytes([k]) * 500)
    air.clock.call_at(1.00001, lambda: air.medium.host_down(0))
    air.run(2.0)
    assert [frame.payload[0] for frame in done] == [0, 1, 2, 3]
    assert not air.got


def test_a_line_has_the_start_the_size_the_attempt_and_each_collisions_interferer(tmp_path):
    log = FrameLog(tmp_path / "medium.jsonl")
    transmission = Transmission(Frame(9, None, bytes(40)), 1.25, 1.5, (1, 2, 3, 4))
    transmission.frame.tries = 1
    transmission.collided = {4: 7, 9: 8, 2: 6}
    log.tried(transmission, [1])
    log.file.flush()
    fates = {"delivered": [1], "lost": [3], "collided": [2, 4], "interferers": [6, 7]}
    assert json.loads(log.file.path.read_text()) == {"t": 1.25, "from": 9, "to": None, "bytes": 40, "try": 1} | fates
