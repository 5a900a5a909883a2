"""Events that come late, clocks that jump and lives of other walks: the alignment is right, or says that it is not."""

from __future__ import annotations

import math
import re

import pytest

from roamcast.emulation.field import clockdoubts
from roamcast.emulation.field.clocks.alignment import ONE_WAY, align
from tests.emulation.test_alignment import WALL_CLOCK, Field, a_stroll

A, B, C = (0, 1), (1, 1), (2, 1)


def field_of(*names) -> Field:
    return Field({name: (5.0 * k, 1.0) for k, name in enumerate(names)}, until=900)


def meet(field: Field, a, b, span=(0, math.inf)) -> None:
    field.talk(a, b, span=span)
    field.talk(b, a, span=span)


def replay(field: Field, a, b, published: float, late: float) -> None:
    field.lives[b].followed[a].append((field.shown(a, published), field.shown(b, published + late)))


def notes(lives) -> list[str]:
    return list(clockdoubts.notes(lives, align(lives)))


@pytest.mark.parametrize("meetings", [[], [(0, 100), (500, 900)]])
@pytest.mark.parametrize(("a", "b"), [(A, B), (B, A)])
def test_an_event_that_is_replayed_late_moves_no_clock(meetings, a, b):
    field = field_of(A, B)
    for span in meetings:
        meet(field, a, b, span)
    field.talk(a, b, span=(100, 170))
    field.talk(b, a, span=(250, 550))
    replay(field, a, b, 310, 195)
    assert max(field.errors(align(field.lives).clocks).values()) < 0.05 and not notes(field.lives)


def test_a_listener_is_placed_by_datagrams_rather_than_by_a_late_event():
    field = field_of(A, B, C)
    meet(field, A, B)
    replay(field, A, C, 100, 300)
    [note] = notes(field.lives)
    assert note.startswith("node 2, life 1: only events place it")
    field.talk(B, C, span=(400, 900))
    clocks = align(field.lives).clocks
    assert field.errors(clocks)[C] < 0.05 and not notes(field.lives)
    assert clocks[C].by == ONE_WAY and math.isnan(clocks[C].wrong), "nothing bounds its error"


@pytest.mark.parametrize("step", [40, -40])
@pytest.mark.parametrize("talk", [meet, Field.talk])
def test_a_clock_that_jumps_between_two_meetings_is_named(talk, step):
    field = field_of(A, B)
    talk(field, A, B, span=(0, 200))
    field.clocks[B] = 5.0 + step, 1.0
    talk(field, A, B, span=(500, 900))
    [note] = notes(field.lives)
    assert re.search(r" 40\.[01] s", note) and "node 1" in note


def test_a_host_that_stalls_and_then_reads_its_datagrams_has_a_sound_clock():
    field = field_of(A, B)
    meet(field, A, B)
    heard = field.lives[B].heard[A]
    heard[:] = [(counter, 500.0 if 300 < t < 500 else t) for counter, t in heard]
    assert max(field.errors(align(field.lives).clocks).values()) < 0.05 and not notes(field.lives)


def test_all_who_met_are_left_out_if_their_wall_clock_is_disproved():
    field = field_of(A, B, C, (0, 2), (3, 2))
    for a, b in ((A, B), (B, C), ((0, 2), (3, 2))):
        meet(field, a, b)
    for life in field.lives.values():
        life.walls = [WALL_CLOCK] * 2
    left_out = align(field.lives).left_out
    assert left_out.keys() == {(0, 2), (3, 2)} and "puts node 0" in left_out[3, 2]


def test_lives_of_a_node_that_overlap_are_named():
    field = field_of(A, B, (1, 2))
    meet(field, A, B)
    field.talk(A, (1, 2))
    field.talk((1, 2), A)
    [note] = notes(field.lives)
    assert note.startswith("node 1: life 2 seems to begin 890.0 s before life 1 ends")


def test_sound_walks_get_no_note_but_for_lives_that_only_events_place():
    assert [note for seed in range(20) for note in notes(a_stroll(seed)[0]) if "only events" not in note] == []
