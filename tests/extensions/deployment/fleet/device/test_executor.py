"""Root's own checks of a command, which hold even if the manager is compromised."""

import math

import pytest

from roamcast.extensions.deployment.fleet.device import agent, executor
from roamcast.extensions.deployment.fleet.management.command import Command, Rejected, sign
from roamcast.node.core.link.auth import signing

LAPTOP = b"l" * 32
CONFIG = {"id": 1, "public_key": signing.public_key(LAPTOP).hex()}


def stop(sequence: int, key: bytes = LAPTOP, device: int = 1, zero: float = 0.0) -> bytes:
    return executor.HEADER.pack(zero) + sign(Command(sequence, None, {device: None}), key)


@pytest.fixture
def stops(tmp_path, monkeypatch) -> list[int]:
    """The stored sequence number during each stop."""
    numbers = []
    monkeypatch.setattr(agent.manager, "SEQUENCE", tmp_path / "sequence")
    monkeypatch.setattr(agent.manager, "SEQUENCE_LOCK", tmp_path / "lock")
    monkeypatch.setattr(agent.manager, "CONFIG", tmp_path)
    monkeypatch.setattr(agent, "stop", lambda: numbers.append(agent.latest_sequence()))
    agent.raise_sequence(5)
    return numbers


@pytest.mark.parametrize(
    "data", [b"", stop(9, key=b"x" * 32), stop(4), stop(9, zero=math.nan)], ids=["empty", "forged", "older", "no time"]
)
def test_a_bad_request_changes_nothing(stops, data):
    with pytest.raises(Rejected):
        executor.execute(data, CONFIG)
    assert (stops, agent.latest_sequence()) == ([], 5)


def test_a_command_can_be_repeated_only_until_it_has_finished(stops):
    executor.execute(stop(9), CONFIG)
    executor.execute(stop(9), CONFIG)
    assert (stops, agent.latest_sequence()) == ([8], 9)


def test_a_command_for_another_device_only_supersedes_earlier_ones(stops):
    executor.execute(stop(9, device=2), CONFIG)
    assert (stops, agent.latest_sequence()) == ([], 9)
