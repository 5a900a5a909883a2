"""What the medium tells each radio. Socket pairs stand for hwsim's netlink sockets."""

import socket
import struct
from contextlib import ExitStack, nullcontext
from types import SimpleNamespace

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.linux import genetlink
from roamcast.emulation.realtime.medium.stations import Stations
from roamcast.emulation.worlds.hwsim import devices, frames
from roamcast.emulation.worlds.hwsim.world import BACKEND
from roamcast.node.host.network.netlink import attribute
from tests.support.inputs.scenarios import chain

COOKIE = b"cookie.."


def sent(to, sender=b"radio1"):
    data = bytes([frames.DATA_FRAME, 0, 0, 0]) + (b"\xff" * 6 if to is None else addresses.mac(to)) + bytes(20)
    fields = {frames.DATA: data, frames.FLAGS: bytes(4), frames.COOKIE: COOKIE, frames.TRANSMITTER: sender}
    return genetlink.message(30, frames.FRAME, b"".join(attribute(*field) for field in fields.items()))


@pytest.fixture
def bench(monkeypatch):
    """Three radios, and a function that returns a host's next message. A signal is -50 - 10 * sender - receiver."""

    def message_to(host):
        fields = genetlink.attributes(pairs[host][0].recv(4096))
        return fields | {frames.SIGNAL: struct.unpack("=i", fields[frames.SIGNAL])[0]}

    monkeypatch.setattr(devices, "genetlink", SimpleNamespace(open_socket=nullcontext, family=lambda *_: 30))
    with ExitStack() as stack:
        kind = socket.SOCK_DGRAM | socket.SOCK_NONBLOCK
        pairs = [list(map(stack.enter_context, socket.socketpair(type=kind))) for _ in range(3)]
        context = SimpleNamespace(
            scheduler=SimpleNamespace(now=float),
            endpoints=[ours.fileno() for _, ours in pairs],
            plan=SimpleNamespace(scenario=chain({})),
            stations=Stations(3, {}),
        )
        radios = [b"radio%d" % host for host in range(3)]
        yield devices.Radios(radios, 5180, context, lambda sender, receiver: -50.4 - 10 * sender - receiver), message_to


def test_each_receiver_gets_a_broadcast_with_its_own_signal(bench):
    radios, message_to = bench
    frame = radios.frame(1, sent(None))
    frame.bitrate = 12e6
    for host, signal in ((0, -60), (2, -62)):
        radios.deliver(host, frame)
        assert message_to(host) == {
            frames.RECEIVER: b"radio%d" % host,
            frames.SIGNAL: signal,
            frames.DATA: frame.payload,
            frames.RX_RATE: struct.pack("=I", 2),
            frames.CHANNEL: struct.pack("=I", 5180),
        }
    assert frame.destination is None


@pytest.mark.parametrize(("acknowledged", "signal"), [(True, -71), (False, 0)])
def test_the_sender_learns_the_attempts_and_the_signal_of_the_acknowledgement(bench, acknowledged, signal):
    radios, message_to = bench
    frame = radios.frame(1, sent(2))
    frame.bitrate, frame.tries, frame.acknowledged = 54e6, 3, acknowledged
    radios.done(frame)
    status = message_to(1)
    assert (status[frames.TRANSMITTER], status[frames.COOKIE], status[frames.SIGNAL]) == (b"radio1", COOKIE, signal)
    assert (status[frames.TX_INFO][:2], any(status[frames.FLAGS])) == (bytes([7, 3]), acknowledged)


def test_a_frame_belongs_to_its_radio_whichever_socket_has_it_and_that_of_a_strange_radio_fails(bench):
    radios, message_to = bench
    assert radios.frame(2, sent(None, sender=b"radio0")).sender == 0
    assert radios.frame(2, sent(1, sender=b"others")) is None
    status = message_to(2)
    assert (status[frames.TRANSMITTER], any(status[frames.FLAGS])) == (b"others", False)


def test_only_a_refused_arrival_counts_as_a_lost_frame(bench):
    radios, _ = bench
    for sequence in (frames.ARRIVAL, frames.REPORT, frames.ARRIVAL):
        error = struct.pack("=IHHIIi", 36, 2, 0, 0, 0, -22) + struct.pack("=IHHII", 16, 30, 0, sequence, 0)
        assert radios.frame(0, error) is None
    assert radios.refused == 2


@pytest.mark.parametrize(
    ("overrides", "expected"),
    [({}, (-30, 2, 3.5)), ({"hosts.1.tx_power": 5}, (-30, 2, 3.5)), ({"hosts.1.range": 50}, None)],
)
def test_the_signals_follow_a_known_model_only_if_the_scenario_states_all_powers(overrides, expected):
    model = {"model": "log_distance", "tx_power": 15, "reference_loss": 45, "reference_distance": 2, "exponent": 3.5}
    assert BACKEND.path_loss(chain({"radio": model} | overrides)) == expected
