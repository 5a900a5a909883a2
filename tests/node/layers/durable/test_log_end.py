"""The events that a subscriber is owed, and its lag, by what it has heard of a publisher."""

import pytest

from roamcast.node.layers.durable.cursor import LogPosition
from roamcast.node.layers.durable.links import NO_EVENT
from roamcast.node.layers.durable.log_end import LogEnd
from tests.node.support.recovery.lone_subscriber import PUBLISHER, cursor_at, heartbeat, log_reply, log_request


def after(message, now=0.0):
    end = LogEnd()
    end.heartbeat_received(message, now)
    return end


def reply(end, is_last):
    return log_reply(log_request(0, PUBLISHER), end, is_last=is_last)


@pytest.mark.parametrize(
    ("message", "last_owed", "missing"),
    [
        pytest.param(heartbeat(2), None, None, id="all handled"),
        pytest.param(heartbeat(3), None, (1, 3), id="one more event"),
        pytest.param(heartbeat(5), 2, None, id="only hidden events"),
        pytest.param(heartbeat(5), 3, (1, 3), id="a match before hidden events"),
        pytest.param(heartbeat(5, epoch=2), None, (2, 5), id="no link in a later epoch"),
        pytest.param(heartbeat(0, epoch=2, previous=(1, 4)), None, (1, 4), id="events before a restart"),
        pytest.param(heartbeat(3, epoch=2, previous=(1, 4)), -1, (1, 3), id="a match before a restart"),
        pytest.param(heartbeat(3, epoch=2, previous=(1, 4)), -2, None, id="hidden events before a restart"),
        pytest.param(heartbeat(3, epoch=2, previous=(1, 4)), NO_EVENT, None, id="no match ever"),
        pytest.param(heartbeat(0, epoch=2, previous=(1, 2)), None, None, id="none before a restart"),
        pytest.param(heartbeat(0, epoch=2), None, None, id="an empty log"),
    ],
)
def test_the_last_missing_event_is_the_latest_announced_one_that_may_match(message, last_owed, missing):
    end = after(message)
    if last_owed is not None:
        end.narrow(last_owed)
    assert end.last_missing(cursor_at((1, 2))) == missing


@pytest.mark.parametrize(("reported", "missing"), [((1, 4), (1, 5)), ((1, 5), None), ((1, 6), None), ((2, 6), (1, 5))])
def test_an_event_is_no_longer_missing_once_a_notice_has_covered_it(reported, missing):
    end = after(heartbeat(5))
    end.mark_reported(LogPosition(*reported))
    assert end.last_missing(cursor_at((1, 2))) == missing


@pytest.mark.parametrize(
    ("asked_at", "is_last", "missing"),
    [
        pytest.param(10.0, True, None, id="the log's end"),
        pytest.param(9.0, True, (1, 5), id="its end before the heartbeat"),
        pytest.param(9.0, False, (1, 8), id="a backlog"),
    ],
)
def test_a_reply_replaces_the_heartbeat_unless_it_may_be_older(asked_at, is_last, missing):
    end = after(heartbeat(5), now=10.0)
    end.reply_received(reply((1, 8), is_last), asked_at, 11.0)
    assert end.last_missing(cursor_at((1, 2))) == missing


@pytest.mark.parametrize(
    ("position", "message", "lag"),
    [
        pytest.param((1, 2), heartbeat(5, hidden=3), 3, id="hidden events count"),
        pytest.param((1, 5), heartbeat(5), 0, id="up to date"),
        pytest.param((1, 6), heartbeat(5), 0, id="ahead of the heartbeat"),
        pytest.param(None, heartbeat(5), 5, id="no position"),
        pytest.param(None, heartbeat(0), 0, id="no event"),
        pytest.param((1, 2), heartbeat(4, epoch=2, previous=(1, 5)), 7, id="two epochs"),
        pytest.param((2, 1), heartbeat(4, epoch=2, previous=(1, 5)), 8, id="an unread earlier epoch"),
    ],
)
def test_the_lag_counts_the_known_events_beyond_the_position(position, message, lag):
    assert after(message).lag(cursor_at(position)) == lag


def test_an_epoch_adds_to_the_lag_until_the_position_has_passed_it_even_if_its_last_event_is_delivered():
    end = after(heartbeat(4, epoch=2, previous=(1, 5)))
    cursor = cursor_at((1, 5))
    cursor.mark(2, 4, 4)
    cursor.epochs_ahead.append(2)
    assert end.lag(cursor) == 4
    cursor.advance(LogPosition(2, 2))
    assert end.lag(cursor) == 2


def test_the_lag_follows_the_highest_event_of_the_latest_epoch():
    end = LogEnd()
    cursor = cursor_at(None)
    lags = [end.lag(cursor)]
    for position in [(1, 5), (1, 3), (1, 6), (2, 1)]:
        end.event_received(LogPosition(*position), 0.0)
        lags.append(end.lag(cursor))
    assert lags == [0, 5, 5, 6, 1]
