"""Capturing on kernel interfaces: completeness, drop counts, and interfaces that disappear and return."""

import fcntl
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.capture import pcap
from roamcast.emulation.capture.sniffer import BLOCK, BLOCKS, Monitor, Sniffer, SnifferError
from roamcast.emulation.linux import kernel, netlink
from tests.support.namespace import in_new_namespace

ROOT = Path(__file__).resolve().parents[3]
PATIENCE = 300.0  # s
TUNSETLINK, RADIOTAP = 0x400454CD, 803  # the ioctl that sets a TAP's link type, and that type
pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to listen to an interface")


def frame(number: int, size: int = 60) -> bytes:
    return b"\xff" * 6 + addresses.mac(7) + b"\x88\xb5" + number.to_bytes(4, "big") + bytes(size)


def seen(path: Path) -> list[int]:
    return [int.from_bytes(data[14:18]) for _, data in pcap.read(path) if data[12:14] == b"\x88\xb5"]


def device() -> int:
    """A TAP that is up; a frame that is written to it is one that wlan0 receives."""
    tap = kernel.open_tap(addresses.INTERFACE, addresses.INDEX)
    netlink.set_up(0)
    return tap


def test_every_frame_is_captured_once_in_order_and_in_full(tmp_path):
    def job() -> None:
        tap = device()
        sniffer = Sniffer(addresses.INTERFACE, tmp_path / "all.pcap")
        before = time.time_ns()
        for number in range(3000):
            os.write(tap, frame(number, 46 + number % 1400))
            if number % 500 == 0:
                sniffer.take()
        sniffer.close()
        assert sniffer.dropped == 0
        assert sniffer.frames >= 3000
        found = [(at, data) for at, data in pcap.read(tmp_path / "all.pcap") if data[12:14] == b"\x88\xb5"]
        assert [data for _, data in found] == [frame(number, 46 + number % 1400) for number in range(3000)]
        stamps = [at for at, _ in found]
        assert stamps == sorted(stamps)
        assert before <= stamps[0]
        assert stamps[-1] <= time.time_ns()

    assert in_new_namespace(job) == ""


def test_ring_overflow_is_counted(tmp_path):
    def job() -> None:
        tap = device()
        sniffer = Sniffer(addresses.INTERFACE, tmp_path / "some.pcap")
        most = 2 * BLOCK * BLOCKS // 1400
        for number in range(most):  # nobody reads
            os.write(tap, frame(number, 1400))
        sniffer.close()
        kept = seen(tmp_path / "some.pcap")
        assert kept == list(range(len(kept)))
        assert most // 3 < len(kept) < most  # the first ones
        assert most - len(kept) <= sniffer.dropped <= most - len(kept) + 20  # the kernel sends a few frames of its own

    assert in_new_namespace(job) == ""


def test_each_overflow_is_counted_once_and_the_ring_is_whole_again(tmp_path):
    size = 60_000  # bytes; a few such frames fill a block
    burst = 2 * BLOCK * BLOCKS // size

    def job() -> None:
        tap = device()
        sniffer = Sniffer(addresses.INTERFACE, tmp_path / "bursts.pcap")
        for first in (0, burst):
            for number in range(first, first + burst):
                os.write(tap, frame(number, size))
            sniffer.take()
            dropped = sniffer.dropped
            sniffer.take()
            assert sniffer.dropped == dropped
        sniffer.close()
        kept = seen(tmp_path / "bursts.pcap")
        lost = 2 * burst - len(kept)
        assert {0, burst} <= set(kept)
        assert 0 < lost <= sniffer.dropped <= lost + 20  # the kernel sends a few frames of its own

    assert in_new_namespace(job) == ""


def link(state: str) -> None:
    subprocess.run(["ip", "link", "set", addresses.INTERFACE, state], check=True)


def follow(sniffer: Sniffer, steps: Iterator[None]) -> None:
    """Run the sniffer, which has one turn at each `yield` of the steps."""
    sniffer.run(lambda: next(steps, "end") is None)


@pytest.mark.extended
@pytest.mark.needs("ip")
@pytest.mark.parametrize("how", ["away", "down, then away", "away between two turns"])
def test_capturing_continues_after_the_interface_goes_down_or_is_recreated(tmp_path, how):
    def steps(tap: int) -> Iterator[None]:
        os.write(tap, frame(1))
        if how == "down, then away":
            link("down")
            yield
        os.close(tap)  # it is gone
        if how != "away between two turns":
            yield
        tap = device()
        yield
        yield
        os.write(tap, frame(2))

    def job() -> None:
        tap = device()
        sniffer = Sniffer(addresses.INTERFACE, tmp_path / "three.pcap")
        follow(sniffer, steps(tap))
        assert seen(tmp_path / "three.pcap") == [1, 2]
        assert sniffer.interruptions == 1

    assert in_new_namespace(job) == ""


@pytest.mark.extended
@pytest.mark.needs("ip")
@pytest.mark.parametrize("turns", [0, 1])
def test_a_change_of_link_type_ends_the_capture(tmp_path, turns):
    """This happens when a radio switches to monitor mode. The pcap header allows only one link type."""

    def steps(tap: int) -> Iterator[None]:
        os.write(tap, frame(1))
        link("down")
        yield from [None] * turns
        fcntl.ioctl(tap, TUNSETLINK, RADIOTAP)
        link("up")
        yield

    def job() -> None:
        tap = device()
        with pytest.raises(SnifferError, match="^wlan0 now carries frames of another kind"):
            follow(Sniffer(addresses.INTERFACE, tmp_path / "two.pcap"), steps(tap))
        assert seen(tmp_path / "two.pcap") == [1]

    assert in_new_namespace(job) == ""


def test_an_unusable_interface_is_refused(tmp_path):
    with pytest.raises(SnifferError, match=r"^there is no interface nothing0; there are .*\blo\b"):
        Sniffer("nothing0", tmp_path / "none.pcap")
    assert not (tmp_path / "none.pcap").exists()
    with pytest.raises(SnifferError, match="^there is no interface nothing0"), Monitor("nothing0"):
        pass
    with pytest.raises(SnifferError, match="^lo cannot go into monitor mode .*without --monitor"), Monitor("lo"):
        pass


@pytest.mark.expensive
@pytest.mark.needs("ip")
def test_the_capture_command(tmp_path):
    def command(*words: str) -> subprocess.CompletedProcess:
        return subprocess.run(
            [sys.executable, "-P", "-m", "roamcast.cli", "capture", "record", *words],
            capture_output=True,
            text=True,
            timeout=PATIENCE,
            env={**os.environ, "PYTHONPATH": f"{ROOT}/src:{ROOT}"},
        )

    out = str(tmp_path / "lo.pcap")

    def job() -> None:  # on this machine's own loopback, the Spark of another test can fill the ring
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        done = command("lo", "--out", out, "--seconds", "0.2")
        assert done.returncode == 0, done
        assert "frames of lo; 0 dropped by the kernel" in done.stdout, done

    assert in_new_namespace(job) == ""
    list(pcap.read(tmp_path / "lo.pcap"))
    for words, sign in (
        (("lo", "--out", out, "--seconds", "0.2"), "exists already"),
        (("nothing0", "--out", out + "2"), "there is no interface nothing0"),
        (("lo", "--out", str(tmp_path / "no/such/folder")), "choose another with --out"),
    ):
        done = command(*words)
        assert done.returncode == 2
        assert done.stderr.startswith("roamcast: ")
        assert sign in done.stderr
