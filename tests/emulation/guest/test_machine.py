"""Booting a guest and following its clock. No kernel starts."""

import os
import pickle
import signal
from types import SimpleNamespace

import pytest

from roamcast.emulation.guest import GuestError, init, machine, uml
from tests.extensions.deployment.fleet.laptop_time import LaptopTime


class Kernel:
    """Stands for the guest's process."""

    def __init__(self, command, **options):
        self.command = command
        self.returncode = None
        self.signals = []
        self.send_signal = self.signals.append

    def poll(self):
        return self.returncode


class Guest(machine.Machine):
    def __init__(self, folder):
        super().__init__(folder, None)
        self.boot([folder / "run/../share"], ["job"], 512, 1_800_000_000)
        self.kernel = self._process

    def advance(self, real, virtual):
        """Let both clocks run, and return the signals that the kernel gets for that."""
        machine.time.sleep(real)
        (clock,) = init.CLOCK.unpack((self.scratch / "clock").read_bytes())
        (self.scratch / "clock").write_bytes(init.CLOCK.pack(clock + virtual))
        self.kernel.signals.clear()
        self.poll()
        return self.kernel.signals


@pytest.fixture
def guest(tmp_path, monkeypatch):
    monkeypatch.setattr(machine, "time", LaptopTime())
    monkeypatch.setattr(machine, "subprocess", SimpleNamespace(Popen=Kernel, DEVNULL=None))
    monkeypatch.setattr(machine, "HIDDEN", ())  # the checkout may be anywhere
    monkeypatch.setattr(machine.relay, "POLL", 0)
    return Guest(tmp_path)


def test_a_guest_boots_at_its_date_with_a_read_only_root_and_the_same_words_each_time(guest, tmp_path):
    words = guest.kernel.command
    assert {"mem=512M", "ro", "time-travel=inf-cpu", "time-travel-start=1800000000000000000"} <= set(words)
    assert str(tmp_path) not in " ".join(words[1:])
    setup = pickle.loads((tmp_path / "setup").read_bytes())
    assert (setup.shares, setup.job, setup.folder) == ([tmp_path / "share"], ["job"], os.getcwd())


def test_a_guest_with_ports_has_an_interface_for_each_and_real_time(guest, tmp_path):
    ports = [SimpleNamespace(fileno=lambda n=n: n, getsockname=lambda n=n: ("eth", bytes([n] * 6))) for n in (8, 10)]
    guest.boot([], None, 512, 0, ports)
    words = guest._process.command
    assert "vec1:transport=fd,fd=10,vec=0,mac=0a:0a:0a:0a:0a:0a" in words
    assert "time-travel" not in " ".join(words)
    assert not pickle.loads((tmp_path / "setup").read_bytes()).is_virtual


def test_a_paced_guest_is_paused_while_it_is_ahead_but_never_for_long(guest):
    assert (guest.booted, guest.advance(0.25, 10), guest.booted) == (False, [], True)
    guest.paced = True
    for _ in range(2):
        assert guest.advance(0.25, 10) == [signal.SIGSTOP]
        assert guest.advance(0.25, 0) == []
        assert guest.advance(0.25, 0) == [signal.SIGCONT]
    assert guest.advance(10, 1) == []
    assert guest.advance(0, 0.75) == [signal.SIGSTOP]  # it may catch up on only half a second
    guest.paced = False
    assert guest.advance(0, 0) == [signal.SIGCONT]


def test_a_clock_that_stands_still_is_an_error_unless_this_process_was_suspended(guest, monkeypatch):
    monkeypatch.setattr(machine, "STALL_TIMEOUT", 2.0)
    for real, virtual in ((3600, 0), (1, 0), (1, 1), (1, 0), (1, 0)):
        guest.advance(real, virtual)
    with pytest.raises(GuestError, match="stood still for 2 s"):
        guest.advance(0.25, 0)


@pytest.mark.parametrize(
    ("log", "code", "summary"),
    [("it failed\npanic\nValueError: a\n", 1, "ValueError: a"), ("", -9, "signal 9"), ("", 3, "exit code 3")],
)
def test_a_guest_that_dies_is_explained_by_its_most_telling_line(guest, tmp_path, log, code, summary):
    guest.advance(1, 1)
    (tmp_path / "log").write_text(log)
    guest.kernel.returncode = code
    with pytest.raises(GuestError, match=rf"\({summary}\); try again$"):
        guest.poll()


def test_a_build_resumes_with_its_progress_and_refuses_a_kernel_that_lacks_an_option(tmp_path, monkeypatch):
    def make(tree, *arguments):
        (tree / ".config").write_text((tree / "wanted.config").read_text().replace(lost, "\n"))
        return iter(["  CC      a.o", "  LD      linux"])

    monkeypatch.setattr(uml, "make", make)
    monkeypatch.setattr(uml, "OBJECTS", 4)
    originals = {name: old for name, old, _ in uml.EDITS}
    for file, text in {**originals, "done.o": "", "linux": "kernel"}.items():
        (tmp_path / "source" / file).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "source" / file).write_text(text)
    steps = []
    lost = "\nCONFIG_MAC80211_HWSIM=y\n"
    with pytest.raises(GuestError, match="with CONFIG_MAC80211_HWSIM=y here"):
        uml.build([], tmp_path, tmp_path, lambda *step: None)
    lost = "\n"
    uml.build([], tmp_path, tmp_path, lambda *step: steps.append(step))
    assert steps == [("configuring", 0), ("compiling", 0.5), ("compiling", 0.5)]
    assert (tmp_path / "linux").read_text() == "kernel"
    assert [(tmp_path / "source" / name).read_text() for name in originals] == [new for _, _, new in uml.EDITS]
