"""The two captures of each radio."""

import pytest

from roamcast.emulation.worlds.hwsim import frames
from roamcast.emulation.worlds.hwsim.devices import RadioCaptures, RadioFrame
from tests.analysis.support.captures import SECOND, decode_file, ethernet, hello


@pytest.mark.parametrize("acknowledged", [True, False])
def test_a_unicast_has_its_retries_at_the_sender_and_its_signal_at_each_receiver(tmp_path, acknowledged):
    captures = RadioCaptures(tmp_path, 3, lambda sender, receiver: -50.2 - 10 * receiver - sender, None)
    captures.begin(SECOND)
    frame = RadioFrame(0, 1, frames.from_ethernet(ethernet(0, hello(0, 1), to=1)))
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
