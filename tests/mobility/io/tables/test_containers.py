"""Workbooks, JSON, and the limits of each container. tests/topologies/test_users_tables.py has each kind in each."""

import contextlib
import json
import zipfile

import pytest

from roamcast import mobility
from roamcast.mobility import Options, TraceError
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.tables import workbook
from roamcast.mobility.io.tables.containers import Container
from tests.support.inputs.tables import write_workbook
from tests.support.inputs.traces import codes, refusal, times_by_host

ROWS = [["node", "time", "x", "y"], [7, 0, 1, 2], [7, 2.5, 3, 4]]


def test_the_sheet_with_the_table_is_read_wherever_it_is(tmp_path):
    write_workbook(tmp_path / "x", [], [["A cover"], ["made in", 2026]], ROWS, [["notes"]])
    movement = mobility.read(tmp_path / "x")
    assert (times_by_host(movement), codes(movement)) == ({"7": [0, 2.5]}, [])


def test_a_key_chooses_among_several_sheets_with_tables(tmp_path):
    write_workbook(tmp_path / "x", ROWS, [ROWS[0], [8, 0, 5, 6]])
    first, second = (mobility.read(tmp_path / "x", sheet=sheet) for sheet in (None, "Sheet2"))
    assert (first.names, [warning.hint for warning in first.warnings]) == (["7"], ['use sheet = "Sheet1" or "Sheet2"'])
    assert (second.names, codes(second)) == (["8"], [])
    with pytest.raises(TraceError, match='no sheet "Walk" with rows; use sheet = "Sheet1" or "Sheet2"'):
        mobility.read(tmp_path / "x", sheet="Walk")


@pytest.mark.parametrize("folders", [("day=1", "day=2"), (".", ".")])
def test_sparks_parts_without_a_column_of_hosts_are_one_host(tmp_path, folders):
    for part, folder in enumerate(folders):
        (tmp_path / "walk" / folder).mkdir(parents=True, exist_ok=True)
        (tmp_path / "walk" / folder / f"part-0000{part}.csv").write_text(f"time,x,y\n{9 * part},1,2")
    assert times_by_host(mobility.read(tmp_path / "walk")) == {"walk": [0, 9]}


def test_a_merged_cell_holds_in_each_of_its_rows_but_a_heading_does_not(tmp_path):
    rows = [["node", "time", "x", "y"], [None, None, "km", "km"], ["ann", 0, 1, 2], [None, 5, 2, None]]
    rows += [["ben", 1, 1, 2], [None, 2, 1, 2], [None, 3, 1, 2]]
    merged = ("B2:B3", "C2:C3", "B6:B8", "B4:B5", "E4:E5")
    write_workbook(tmp_path / "x", [[], *([None, *row] for row in rows)], merged=merged)
    movement = mobility.read(tmp_path / "x")
    assert times_by_host(movement) == {"ann": [0, 5], "ben": [1, 2, 3]}
    assert movement.positions(5)[0].tolist() == [2000, 2000]


def test_an_ods_file_is_read_unless_it_has_cells_merged_across_rows(tmp_path):
    def write(span):
        cell = '<table:table-cell table:number-rows-spanned="{}" office:value-type="string" office:string-value="{}"/>'
        rows = ("".join(cell.format(span, value) for value in row) for row in ROWS)
        table = "".join(f"<table:table-row>{row}</table:table-row>" for row in rows)
        with zipfile.ZipFile(tmp_path / "x.ods", "w") as book:
            book.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
            book.writestr("META-INF/manifest.xml", "<manifest:manifest/>")
            book.writestr("content.xml", f'<table:table table:name="walk">{table}</table:table>')
        return tmp_path / "x.ods"

    assert times_by_host(mobility.read(write(1))) == {"7": [0, 2.5]}
    with pytest.raises(TraceError, match="merged across rows; save the workbook as .xlsx"):
        mobility.read(write(2))


def test_an_error_names_the_row_of_the_sheet(tmp_path):
    write_workbook(tmp_path / "x.xlsx", [[], [], *ROWS, [7, 9, "far", 0]])
    with pytest.raises(TraceError, match=':6: found "far"'):
        mobility.read(tmp_path / "x.xlsx")


def test_a_sheet_with_a_far_cell_and_a_damaged_workbook_are_refused(tmp_path):
    write_workbook(tmp_path / "x.xlsx", ROWS, corner="XFD1048576")
    with pytest.raises(TraceError, match="more than 10,000,000 cells, up to XFD1048576"):
        mobility.read(tmp_path / "x.xlsx")
    assert "save it as CSV" in refusal(tmp_path, b"\xd0\xcf\x11\xe0" + bytes(600), "x.xls")


def test_json_with_ever_new_keys_is_refused(tmp_path):
    rows = [{"time": k, "x": 0, "y": 0, f"key{k}": 1} for k in range(20_000)]
    assert ":998: found more than 1,000 keys" in refusal(tmp_path, json.dumps(rows))


def test_an_error_names_the_line_of_json_lines(tmp_path):
    row = '{"time": 0, "x": 1, "y": 2}\n'
    assert ":4: found invalid or truncated JSON" in refusal(tmp_path, f"{row}\n{row}{row[:9]}")


@pytest.mark.parametrize("line", ["1,2,3\n", "1,2,3\r", '{"time": 1}\n'])
def test_too_many_lines_are_refused_before_any_is_parsed(tmp_path, line):
    (path := tmp_path / "x").write_text(line * 200, newline="")
    with pytest.raises(TraceError, match="more than 100 lines"):
        Container(Source(path, (path,), Options()), lambda cells: False, max_rows=100).rows(path)


def test_notes_in_a_folder_do_not_hide_the_hosts_files(tmp_path):
    (tmp_path / "ann.csv").write_text("time,x,y\n0,1,2\n9,3,4")
    (tmp_path / "notes.json").write_text('[{"weather": "dry"}]')
    write_workbook(tmp_path / "notes.xlsx", [["weather"], ["dry"]])
    assert mobility.read(tmp_path).names == ["ann"]


def test_a_merged_cell_ends_with_its_last_row_wherever_the_table_begins(tmp_path):
    rows = [["time", "node", "x", "y"], [0, "ann", 1, 2], [5, None, 2, 2], [1, "ben", 1, 2], [6, "ben", 1, 2]]
    write_workbook(tmp_path / "x", [[], [], [], *([None, None, *row] for row in rows)], merged=("D5:D6",))
    assert times_by_host(mobility.read(tmp_path / "x")) == {"ann": [0, 5], "ben": [1, 6]}


@pytest.mark.parametrize(("corner", "is_refused"), [("AA370370", False), ("AA370371", True), ("BA188680", True)])
def test_the_limit_of_cells_counts_the_columns_by_their_letters(tmp_path, corner, is_refused):
    write_workbook(tmp_path / "x.xlsx", ROWS, corner=corner)
    with pytest.raises(TraceError, match="10,000,000 cells") if is_refused else contextlib.nullcontext():
        assert mobility.read(tmp_path / "x.xlsx").names == ["7"]


def test_the_refusal_of_a_large_workbook_names_the_limit(tmp_path, monkeypatch):
    monkeypatch.setattr(workbook, "MAX_BYTES", 2 << 20)
    write_workbook(tmp_path / "x.xlsx", ROWS)
    with zipfile.ZipFile(tmp_path / "x.xlsx", "a", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("xl/media/photo.bmp", bytes(2 << 20))
    with pytest.raises(TraceError, match="more than 2 MiB when unpacked; save the table as CSV"):
        mobility.read(tmp_path / "x.xlsx")
