"""The two captures of each radio."""

import pytest

from roamcast.analysis.captures.reduction import reduce_frames
from roamcast.emulation.worlds.hwsim import frames
from roamcast.emulation.worlds.hwsim.captures import AirCaptures, RadioCaptures
from roamcast.emulation.worlds.hwsim.radio_frame import RadioFrame
from tests.analysis.support.captures import SECOND, decode_file, ethernet, hello
from tests.support.medium.air import Air, line


@pytest.mark.parametrize("acknowledged", [True, False])
def test_a_unicast_has_its_retries_at_the_sender_and_its_signal_at_each_receiver(tmp_path, acknowledged):
    captures = RadioCaptures(tmp_path, 3, lambda sender, receiver: -50.2 - 10 * receiver - sender, None)
    captures.begin(SECOND)
    frame = RadioFrame(0, 1, frames.from_ethernet(ethernet(0, hello(0, 1), to=1)), 5180)
    frame.bitrate = 24e6
    captures.sent(frame, 1.0)
    captures.received(frame, [1, 2], 1.5)
    frame.tries = 3
    frame.acknowledged = acknowledged
    for _ in range(2):
        captures.done(frame, 2.0)
    for file in captures.files():
        file.flush()

    def captured(name):
        [row] = decode_file(tmp_path / f"{name}.pcap").to_pylist()
        return row["time"] / 10**9 - SECOND, row["rate"], row["signal"], row["retries"], row["failed"]

    assert captured("0.air") == (2.0, 24e6, None, 2, not acknowledged)
    assert [captured(f"{host}.air") for host in (1, 2)] == [(1.5, 24e6, signal, None, None) for signal in (-60, -70)]
    assert [captured(host)[0] for host in (0, 1)] == [1.0, 1.5]


def test_only_the_listed_hosts_get_air_captures_with_each_frames_channel_and_latest_rate(tmp_path):
    captures = AirCaptures(tmp_path, [1, 3], lambda sender, receiver: -60.0, None)
    captures.begin(SECOND)
    for sender, receiver in ((3, 5), (5, 1)):
        frame = RadioFrame(sender, receiver, frames.from_ethernet(ethernet(0, hello(0, 1), to=1)), 2437)
        frame.plan(frames.attempts(bytes([11, 1, 1, 2]), bytes(6), 2437))
        frame.tries = 1
        captures.sent(frame, 1.0)
        frame.tries = 2
        captures.received(frame, [receiver], 1.5)
        captures.done(frame, 2.0)
    for file in captures.files():
        file.flush()
    found = {path.name: decode_file(path).select(["rate", "retries"]).to_pylist() for path in tmp_path.iterdir()}
    assert found == {"1.air.pcap": [{"rate": 2e6, "retries": None}], "3.air.pcap": [{"rate": 2e6, "retries": 1}]}


def test_a_handshake_is_in_the_air_captures_of_its_sender_and_its_hearers(tmp_path):
    captures = RadioCaptures(tmp_path, 3, lambda sender, receiver: -50.0 - sender, None)
    captures.begin(SECOND)
    air = Air(line(3), capture=captures, done=lambda frame: captures.done(frame, air.clock.now()), rts_threshold=0)
    air.medium.host_down(1)  # so that the first RTS is not answered
    air.medium.queue(RadioFrame(0, 1, frames.from_ethernet(ethernet(0, hello(0, 1), to=1)), 5180))
    air.clock.call_at(100e-6, lambda: air.medium.host_up(1))
    air.run()
    for file in captures.files():
        file.flush()

    def captured(name, *columns):
        return [tuple(row.values()) for row in decode_file(tmp_path / f"{name}.pcap").select(columns).to_pylist()]

    [(sender, receiver)] = captured(0, "station", "target")
    rts, cts, data = ("rts", receiver, 6e6), ("cts", sender, 6e6), ("data", receiver, 24e6)
    assert captured("0.air", "kind", "target", "rate") == [rts, rts, cts, data]
    assert captured("0.air", "retries", "signal") == [(0, None), (0, None), (None, -51), (0, None)]
    assert captured("1.air", "kind", "target", "rate") == [rts, cts, data]
    assert captured("2.air", "kind", "target", "rate") == [cts]
    assert reduce_frames(decode_file(tmp_path / "0.air.pcap"))["rates"]["rate"].to_pylist() == [24e6]
