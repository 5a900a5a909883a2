"""The packet socket behind which a real device sits. A mock stands for the socket, which needs root."""

import socket
import struct
from types import SimpleNamespace
from unittest.mock import Mock, call

from roamcast.emulation.linux import port


def test_a_port_takes_all_frames_but_its_own_and_never_blocks(monkeypatch):
    sock = Mock()
    monkeypatch.setattr(port, "socket", SimpleNamespace(**vars(socket) | {"socket": lambda *_: sock}))
    assert port.open_port("lo") is sock.detach.return_value
    assert sock.method_calls == [  # The numbers are those of linux/if_packet.h.
        call.setsockopt(263, 23, 1),
        call.setsockopt(263, 1, struct.pack("=iHH8x", 1, 1, 0)),
        call.bind(("lo", 3)),
        call.setblocking(False),
        call.detach(),
    ]
