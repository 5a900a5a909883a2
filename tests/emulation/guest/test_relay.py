"""Socket connections relayed through files."""

import os
import socket
import threading

from roamcast.emulation.guest import relay
from roamcast.emulation.guest.relay import Mailbox

CONTENT = bytes(range(251)) * 10_000


def test_the_relay_carries_more_than_its_window_and_answers_after_a_half_close(tmp_path):
    (client, near) = socket.socketpair()
    (far, server) = socket.socketpair()
    threads = [threading.Thread(target=lambda: (client.sendall(CONTENT), client.shutdown(socket.SHUT_WR)))]
    for end, names in ((near, "ab"), (far, "ba")):
        boxes = [Mailbox(tmp_path, name) for name in names]
        threads.append(threading.Thread(target=relay.forward, args=(end, *boxes, threading.Event())))
    for thread in threads:
        thread.start()
    with server, server.makefile("rb") as request:
        assert request.read() == CONTENT
        assert len(CONTENT) > relay.CHUNK * relay.WINDOW
        server.sendall(b"done")
    with client, client.makefile("rb") as answer:
        assert answer.read() == b"done"
    for thread in threads:
        thread.join()
    assert not os.listdir(tmp_path)
