"""Desk replay on one host, whose wall clock is far from its monotonic one. Times are in seconds."""

from types import SimpleNamespace

import pytest
import trio

from roamcast.node import wire
from roamcast.node.host import DaemonError
from roamcast.node.host.network.udp import SAMPLE
from roamcast.node.host.schedule import ContactSchedule, ScheduleFilter, read
from roamcast.node.types import Peer
from tests.node.support.radio_world import RadioWorld

SCHEDULE = ContactSchedule(scenario_host=4, duration=60.0, changes={1: [0.0, 10.0, 20.0, 30.0], 2: [5.0]})
WALL_CLOCK_OFFSET = 1.8e9


class Desk(RadioWorld):
    def __init__(self, path, monkeypatch):
        super().__init__(1, strategy="flood")
        self.run(100)
        self.offset = WALL_CLOCK_OFFSET
        monkeypatch.setattr("roamcast.node.host.schedule.time", SimpleNamespace(time=lambda: self.time + self.offset))
        self.envs[0].tick = self.envs[0].now
        self.filter = ScheduleFilter(self.brokers[0], self.envs[0], path)
        self._counter = 0

    def accepts(self, sender, counter=None):
        self._counter += 1
        datagram = wire.encode(Peer(sender, 7), counter or self._counter, (wire.RelayAck(0),))
        return self.filter.datagram_received(datagram, None, b"")


def test_a_sender_enters_and_leaves_at_each_change_and_stands_still_outside_the_schedule():
    times = -5, 0, 9.9, 10, 20, 30, 99
    assert [time for time in times if SCHEDULE.hears(1, time)] == [-5, 0, 9.9, 20]
    assert [time for time in times if SCHEDULE.hears(2, time)] == [9.9, 10, 20, 30, 99]
    assert not SCHEDULE.hears(3, 0)


def test_the_start_is_converted_once_so_that_a_step_of_the_wall_clock_moves_no_contact(tmp_path, monkeypatch):
    path = tmp_path / "schedule.json"
    desk = Desk(path, monkeypatch)
    assert desk.accepts(3)
    path.write_text(SCHEDULE.to_json(WALL_CLOCK_OFFSET + 103))
    trio.run(desk.filter.wait_for_schedule)
    [record] = desk.of_kind("schedule_loaded")
    assert (record["start"], record["duration"], record["scenario_host"]) == (103, 60, 4)
    desk.offset += 500
    for time, senders in [(107.9, [1]), (108.1, [1, 2]), (113.1, [2]), (123.1, [1, 2])]:
        desk.run_until(time)
        assert [sender for sender in (1, 2, 3) if desk.accepts(sender)] == senders


def test_sampled_datagrams_of_the_fleet_align_the_clocks_even_out_of_range(tmp_path, monkeypatch):
    path = tmp_path / "schedule.json"
    path.write_text(SCHEDULE.to_json(WALL_CLOCK_OFFSET + 100))
    desk = Desk(path, monkeypatch)
    trio.run(desk.filter.wait_for_schedule)
    for sender, counter in [(2, SAMPLE), (2, SAMPLE + 1), (3, SAMPLE)]:
        assert not desk.accepts(sender, counter)
    assert [(row["peer"], row["epoch"], row["counter"]) for row in desk.of_kind("datagram_heard")] == [(2, 7, SAMPLE)]


@pytest.mark.parametrize("text", ["", "[]", '{"changes": {}}'])
def test_another_file_is_refused(tmp_path, text):
    path = tmp_path / "schedule.json"
    path.write_text(text)
    with pytest.raises(DaemonError, match="not a contact schedule"):
        read(path)
