"""One round of the self-check, over socket pairs, and the movement that it runs on."""

import socket
from contextlib import ExitStack
from itertools import count
from types import SimpleNamespace

import numpy as np

from roamcast.emulation import addresses
from roamcast.emulation.realtime import probe
from roamcast.mobility import Movement, Trajectory


class Radio:
    """Its broadcasts reach the radios in `hearers`, from the address of host `source`."""

    def __init__(self, source, stack):
        self._inbox, self.antenna = map(stack.enter_context, socket.socketpair(type=socket.SOCK_DGRAM))
        self.fileno = self._inbox.fileno
        self.source = source
        self.hearers = []

    def sendto(self, data, address):
        for radio in (self, *self.hearers):
            radio.antenna.send(bytes([self.source]) + data)

    def recvfrom(self, size):
        data = self._inbox.recv(size)
        return data[1:], (str(addresses.ipv4(data[0])), probe.PORT)


def test_a_probe_counts_in_its_direction_and_only_from_its_hosts_own_address(monkeypatch):
    monkeypatch.setattr(probe, "time", SimpleNamespace(monotonic=count(0, 1e-4).__next__))
    monkeypatch.setattr(probe, "SLOT", 1.5e-4)
    with ExitStack() as stack:
        first, second, misaddressed = (Radio(source, stack) for source in (0, 1, 7))
        first.hearers, second.hearers, misaddressed.hearers = [second], [misaddressed], [first]
        assert sorted(probe.run_round(dict(enumerate([first, second, misaddressed])), 1e-3)) == [(0, 1), (1, 2)]


def test_the_hosts_stay_at_their_first_positions():
    walker = Trajectory(np.array([0.0, 10.0]), np.array([[1.0, 2.0], [50.0, 2.0]]))
    assert probe.freeze(Movement(["0"], [walker], 60.0)).positions(30.0)[0, :2].tolist() == [1, 2]
