"""The search for the datagrams that hosts sent at certain times."""

from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.analysis.captures import sent
from roamcast.analysis.io.run import read
from roamcast.emulation import runner

CHAIN = Path(topologies.__file__).with_name("chain-5.toml")


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    folder = tmp_path_factory.mktemp("sent") / "run"
    runner.run(topologies.load(CHAIN, {"run.duration": 30, "run.window": [5, 15]}), folder)
    return read(folder)


@pytest.mark.parametrize("spans", [[(0, 1)], [(25, 40), (7, 9), (8, 8.5)]])
@pytest.mark.parametrize("block_bytes", [1, 1000])
def test_skipping_the_blocks_far_from_the_spans_loses_no_datagram_and_no_receiver(run, monkeypatch, spans, block_bytes):
    everything = sent.find_sent(run, "captures", bool)
    expected = [one for one in everything if any(start <= one.times[0] < end for start, end in spans)]
    assert 0 < len(expected) < len(everything)
    monkeypatch.setattr(sent, "BLOCK_BYTES", block_bytes)
    monkeypatch.setattr(sent, "MAX_DISORDER", 0.1)
    assert sent.find_sent(run, "captures", bool, spans) == expected
