"""Fixtures for the tests of a device's side."""

import tempfile
from pathlib import Path

import pytest

from tests.extensions.deployment.fleet.device.card import Card


@pytest.fixture
def card(monkeypatch):
    with tempfile.TemporaryDirectory() as root:  # pytest's folders are too long for the paths of sockets
        card = Card(Path(root), monkeypatch)
        yield card
        card.agent.end_lease()
