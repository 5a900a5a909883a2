"""Each option of [radio] has its effect under every model."""

import pytest

from tests.support.medium.air import MODELS, Air, line

pytestmark = pytest.mark.parametrize("model", MODELS)


def broadcasts(model, **radio):
    """Return how many of 100 broadcasts cross 10 m."""
    air = Air(line(2, 10), model=model, **radio)
    for k in range(100):
        air.at(1 + k / 100, 0, None)
    return len(air.run(3).got)


def test_loss(model):
    assert broadcasts(model) == 100
    assert broadcasts(model, loss=0.5) == pytest.approx(50, abs=20)  # 4 sigma


def test_a_links_own_loss_applies_in_its_direction(model):
    assert broadcasts(model, links=[(1, 0, 1.0)]) == 100
    assert broadcasts(model, links=[(0, 1, 1.0)]) == 0


@pytest.mark.parametrize("retries", [0, 3])
def test_retries(model, retries):
    attempts = []
    air = Air(line(2, 10_000), model=model, retries=retries, tried=lambda sent, _: attempts.append(sent.frame.tries))
    for t in (1, 2):
        air.at(t, 0, 1)
    air.run(3)
    assert attempts == list(range(1, retries + 2)) * 2


def test_queue(model):
    def carried(queue):
        air = Air(line(2, 10), model=model, queue=queue)
        for _ in range(20):
            air.at(1, 0, None)
        return len(air.run(2).got)

    assert carried(7) == carried(2) + 5


@pytest.mark.parametrize("to", [None, 1])
def test_delay(model, to):
    def arrival(**radio):
        air = Air(line(2, 10), model=model, **radio)
        air.at(1, 0, to)
        return air.run(2).got[0][0]

    assert arrival(delay=0.25) == pytest.approx(arrival() + 0.25)


def test_a_cut_silences_both_directions_until_the_link_is_restored(model):
    air = Air(line(2, 10), model=model)
    for t, change in enumerate(("cut", "restore", "cut", "restore"), 1):
        getattr(air.run(t).medium.neighborhood, change)(0, 1)
        air.at(t + 0.25, 0, None)
        air.at(t + 0.5, 1, 0)
        assert len(air.run(t + 1).links()) == (0 if change == "cut" else 2)
    assert [t // 1 for t, *_ in air.got] == [2, 2, 4, 4]


@pytest.mark.parametrize(("header_bytes", "microseconds"), [(64, 192 + 8 * 164), (34, 192 + 8 * 134)])
def test_the_headers_count_toward_the_airtime(model, header_bytes, microseconds):
    air = Air(line(2), model=model, standard="802.11b", header_bytes=header_bytes)
    air.at(1.0, 0, None, bytes(100))
    [(arrival, *_)] = air.run().got
    assert arrival == pytest.approx(1 + microseconds / 1e6, abs=1e-9)
