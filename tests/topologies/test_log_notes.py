"""A log of publications that may not say what its author meant: cells as spreadsheets write them, and rows that count
for nobody."""

from __future__ import annotations

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.topologies import publications

EVERYTHING = "[[workload.subscribe]]\nhosts = ['ann']\nfilter = '*'\n"
CRASH = "[[faults]]\nat = 10\nhost = 'bob'\naction = 'crash'\n"


def notes(tmp_path, log: str, tail: str = EVERYTHING, run: str = "", mobility: str = "area = [300, 200]") -> list[str]:
    (tmp_path / "log.csv").write_text(log)
    (tmp_path / "x.toml").write_text(
        f"[run]\nduration = 60\n{run}\n[hosts]\nnames = ['ann', 'bob', 'cid']\n"
        f"[mobility]\n{mobility}\n[workload]\nlog = 'log.csv'\n{tail}"
    )
    scenario = topologies.load(tmp_path / "x.toml")
    runner.check(scenario)
    return [note for note in runner.notes(scenario) if not note.startswith("mobility.trace")]


PLAIN = "time,host,kind,value\n12,bob,temp,21.5\n14,cid,temp,-3\n"


@pytest.mark.parametrize(
    "log",
    [
        PLAIN,
        "time,host,v\n12,bob,1.5e+03\n",
        "time,host,open\n12,bob,true\n14,cid,false\n",
        "time,host,room:text,off:text\n12,bob,007,TRUE\n",
        "time,host,address,version\n12,bob,10.0.0.1,1.2.3\n",
        "time,host,v\n12,bob,0\n13,bob,0.5\n14,bob,-0\n",
    ],
)
def test_nothing_is_told_of_a_plain_log(tmp_path, log):
    assert notes(tmp_path, log) == []


@pytest.mark.parametrize(
    ("column", "cells", "told"),
    [
        (
            "open",
            "TRUE FALSE",
            '"TRUE" in line 2 of the column "open" is read as a text; write true and false for booleans',
        ),
        (
            "room",
            "hall NULL",
            '"NULL" in line 3 of the column "room" (1 in all) is read as a text, not as a missing value',
        ),
        ("open", "true NA", '"NA" in line 3 of the column "open" (1 in all) is read as a text, not as a missing value'),
        ("room", "007 12", '"007" in line 2 of the column "room" is read as a number, 7; call it room:text'),
        ("v", '"21,5" "1,234"', '"21,5" in line 2 of the column "v" is read as a text; write numbers such as 1234.5'),
        ("open", "true unknown", '"unknown" in line 3 of the column "open" makes all its cells texts, also true'),
        ("kind", "'temp' 'door'", '"\'temp\'" in line 2 of the column "kind" is read as a text with its quotes'),
        *(
            ("v", f"-21.5 {mark}", f'"{mark}" in line 3 of the column "v" (1 in all) is read as a number, not as a')
            for mark in ("-999", "-9999.0", "-32768", "65535")
        ),
        *(
            ("room", f"hall {mark}", f'"{mark}" in line 3 of the column "room" (1 in all) is read as a text, not as')
            for mark in ("#REF!", "#DIV/0!", "#NAME?", "Err:502", "<NA>")
        ),
        *(
            ("v", f"7 {name}", f'"{name}" in line 3 of the column "v" is read as a number; if it is an id')
            for name in ("3.52099E+14", "+4917612345", "2E05")
        ),
        ("v", "5% 7%", '"5%" in line 2 of the column "v" is read as a text'),
        ("v", "\u22125 3,", None),
    ],
)
def test_cells_as_other_programs_write_them_are_told(tmp_path, column, cells, told):
    if told is None:  # a minus sign that is none of ASCII
        assert any(
            '"\u22125" in line 2 of the column "v" is read as a text' in note
            for note in notes(tmp_path, "time,host,v\n12,bob,\u22125\n")
        )
        return
    first, second = cells.split(" ")
    [note] = notes(tmp_path, f"time,host,{column}\n12,bob,{first}\n13,cid,{second}\n")
    assert note.startswith(f"workload.log: {told}")


@pytest.mark.parametrize(
    ("log", "more", "told"),
    [
        (
            "time,host,kind\n12,bob, temp\n",
            {},
            'workload.log: " temp" in line 2 of the column "kind" (1 in all) is read as a text, with its blanks',
        ),
        (
            "time,host,kind\n12,bob,a\n12,bob,a\n",
            {},
            "workload.log: 1 of its 2 rows is the same as another (line 3, like line 2)",
        ),
        (
            "time,host,kind\n12,bob,a\n30,cid,a\n9,bob,a\n",
            {},
            "workload.log: line 4 has an earlier time than its host's previous row",
        ),
        (PLAIN, {"run": "warm_up = 20"}, "workload.log: all of its rows are outside 20 to 50 s, so none is measured"),
        (
            PLAIN,
            {"tail": EVERYTHING + CRASH},
            'workload.log: 1 of its rows is due while host 1 ("bob") is down because of [[faults]]',
        ),
        (
            "time,host,kind\n12,ann,a\n13,bob,a\n12,bob,b\n12,cid,a\n",
            {"tail": EVERYTHING},
            "workload.log: 3 hosts publish at the same time, 12 s",
        ),
        (
            PLAIN,
            {"tail": EVERYTHING.replace("*", "value > 0")},
            "workload.log: 1 of its 2 rows matches no subscription (the first at 14 s)",
        ),
        (
            PLAIN,
            {"tail": EVERYTHING.replace("ann", "bob").replace("*", "value > 0")},
            "workload.subscribe[0]: only its own host publishes events that match value > 0",
        ),
        (
            PLAIN,
            {"tail": EVERYTHING + "at = 10\n"},
            "workload.subscribe[0]: every row of the log that matches * is published less than run.grace = 5 s",
        ),
    ],
)
def test_rows_that_count_for_nobody_are_told(tmp_path, log, more, told):
    assert any(note.startswith(told) for note in notes(tmp_path, log, **more))


@pytest.mark.parametrize(("first", "told"), [(10, ["22"]), (-10, ["2"]), (0, []), (5000, [])])
def test_a_log_is_not_shifted_with_its_trace_in_silence(tmp_path, first, told):
    (tmp_path / "t.movements").write_text("".join(f"{first} 0 {y} {first + 200} 90 {y}\n" for y in (0, 30, 60)))
    (tmp_path / "log.csv").write_text(PLAIN)
    (tmp_path / "x.toml").write_text(
        "[run]\nduration = 60\n[mobility]\ntrace = 't.movements'\ntime_zero = 'first'\n"
        "[workload]\nlog = 'log.csv'\n[hosts]\nnames = ['ann', 'bob', 'cid']\n" + EVERYTHING
    )
    found = [note for note in runner.notes(topologies.load(tmp_path / "x.toml")) if "does not shift" in note]
    assert [note.split("therefore ")[1].split()[0] for note in found] == told


def test_times_of_the_trace_in_a_log_are_told(tmp_path):
    (tmp_path / "t.movements").write_text("".join(f"0 0 {y} 200 90 {y}\n" for y in (0, 30, 60)))
    (tmp_path / "log.csv").write_text(PLAIN)
    (tmp_path / "x.toml").write_text(
        "[run]\nduration = 60\n[mobility]\ntrace = 't.movements'\nstart = 10\n"
        "[workload]\nlog = 'log.csv'\n[hosts]\nnames = ['ann', 'bob', 'cid']\n" + EVERYTHING
    )
    assert (
        "mobility.start: all times of the scenario are relative to it: the first row of workload.log = 12 is 22 s "
        "of the trace" in runner.notes(topologies.load(tmp_path / "x.toml"))
    )


@pytest.mark.parametrize(
    ("rows", "tail", "told"),
    [((2, 50, 190), "", "= 2 is 102 s"), ((110, 120), CRASH, "= 110 is 210 s"), ((2, 50), "", None)],
    ids=["of the whole trace", "beside an earlier fault", "of the run"],
)
def test_a_log_may_have_the_clock_of_its_trace_whatever_else_has(tmp_path, rows, tail, told):
    (tmp_path / "t.movements").write_text("".join(f"0 0 {y} 300 90 {y}\n" for y in (0, 30, 60)))
    (tmp_path / "log.csv").write_text("time,host,kind\n" + "".join(f"{time},cid,temp\n" for time in rows))
    (tmp_path / "x.toml").write_text(
        "[run]\nduration = 150\n[mobility]\ntrace = 't.movements'\nstart = 100\n"
        "[workload]\nlog = 'log.csv'\n[hosts]\nnames = ['ann', 'bob', 'cid']\n" + EVERYTHING + tail
    )
    found = [note for note in runner.notes(topologies.load(tmp_path / "x.toml")) if note.startswith("mobility.start")]
    begins = "mobility.start: all times of the scenario are relative to it: the first row of workload.log"
    assert found == ([f"{begins} {told} of the trace"] if told else [])


@pytest.mark.parametrize(
    ("log", "tail", "told"),
    [
        (PLAIN + "16,bob,temp,2", "", "the last line has no line end"),
        ('time,host,size\n12,bob,"big\n13,bob,x\n14,bob,12"\n', "", "lines 2 to 4 are one row"),
        ("time,host,version\n12,bob,1.1\n13,bob,1.10\n", "", "is the same number as 1.1"),
        (
            PLAIN,
            "[[workload.publish]]\nhosts = [1]\nat = 9\n[workload.publish.event]\nevery = 5\n",
            "[0].every is meant",
        ),
    ],
)
def test_what_a_file_swallows_is_told(tmp_path, log, tail, told):
    [note] = notes(tmp_path, log, EVERYTHING + tail)
    assert told in note


@pytest.mark.parametrize(("unit", "told"), [(1, False), (60, True)])
def test_a_log_in_minutes_is_told(tmp_path, unit, told):
    log = "time,host,v\n" + "".join(f"{time / unit},bob,1\n" for time in range(48))
    assert any("expected times in s, not min" in note for note in notes(tmp_path, log)) == told


@pytest.mark.parametrize(
    ("log", "told"),
    [
        ("time,host,kind\n12,bob,te\0\0\0or\n", 'line 2 has the character U+0000 in the column "kind"'),
        ("time,host,kind:text\n12,bob,a\n13,bob,\ufffdb\n", "line 3 has the character U+FFFD"),
        ("\ufeff\ufeffkind,time,host\na,12,bob\n", "line 1 has the character U+FEFF"),
        ('time,host,size\r12,bob,"a\r13,bob,b"\r', "lines 2 to 3 are one row"),
    ],
)
def test_traces_of_damage_in_a_text_are_told(tmp_path, log, told):
    [note] = notes(tmp_path, log)
    assert told in note


@pytest.mark.parametrize("header", ["time,host,w :text", "time :number, host : text ,w: text"])
def test_blanks_around_the_colon_of_a_heading_are_no_part_of_its_name(tmp_path, header):
    assert notes(tmp_path, f"{header}\n12,bob,7\n") == []
    assert [row.event for row in publications.of(topologies.load(tmp_path / "x.toml"))] == [{"w": "7"}]


@pytest.mark.parametrize(
    ("form", "noted"), [("00{m:02}{s:02}", True), ("{m}.{s:02}", True), ("{t}", False), ("{t}.5", False)]
)
def test_times_that_are_digits_of_a_clock_get_a_note(tmp_path, form, noted):
    rows = "".join(form.format(m=t // 60, s=t % 60, t=t) + ",bob,1\n" for t in range(7, 540, 10))
    assert any("its times could be" in note for note in notes(tmp_path, f"time,host,v\n{rows}")) == noted


LONG = "time,host,kind\n" + "".join(f"{10 + n / 100},bob,{'a' if n < 1500 else 'b'}\n" for n in range(2000))


@pytest.mark.parametrize(
    ("pairs", "subscriber", "told"),
    [
        (2000, "ann", "workload.log: 500 of its 2,000 rows match no subscription (the first at 25 s)"),
        (1200, "ann", "of a sample of 1,200 rows match no subscription"),
        (2000, "bob", "only its own host publishes events that match"),
    ],
)
def test_notes_see_the_end_of_a_long_log(tmp_path, monkeypatch, pairs, subscriber, told):
    monkeypatch.setattr("roamcast.emulation.workload.doubts.MOST_PAIRS", pairs)
    tail = f"[[workload.subscribe]]\nhosts = ['{subscriber}']\nfilter = 'kind = \"a\"'\n"
    assert told in "\n".join(notes(tmp_path, LONG, tail))
