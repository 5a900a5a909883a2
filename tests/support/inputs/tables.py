"""Writes a table in each container that users have."""

import gzip
import json
import zipfile
from html import escape

import pandas as pd


def write_workbook(path, *sheets, corner="", merged=()):
    """Write lists of rows as the sheets of an .xlsx file. `corner` is the last cell that the sheets declare.

    `merged` has ranges such as "A2:A5". A cell of None is left out.
    """

    def cell(value):
        if value is None:
            return "<c/>"
        return (
            f'<c t="inlineStr"><is><t>{escape(value)}</t></is></c>'
            if isinstance(value, str)
            else f"<c><v>{value}</v></c>"
        )

    kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
    numbers = range(1, len(sheets) + 1)
    names = "".join(f'<sheet name="Sheet{k}" sheetId="{k}" r:id="r{k}"/>' for k in numbers)
    links = "".join(
        f'<Relationship Id="r{k}" Type="{kinds}/worksheet" Target="worksheets/sheet{k}.xml"/>' for k in numbers
    )
    dimension = f'<dimension ref="A1:{corner}"/>' if corner else ""
    merges = "<mergeCells>" + "".join(f'<mergeCell ref="{cells}"/>' for cells in merged) + "</mergeCells>"
    with zipfile.ZipFile(path, "w") as book:
        main = f'<Relationship Id="r0" Type="{kinds}/officeDocument" Target="xl/workbook.xml"/>'
        book.writestr("_rels/.rels", f"<Relationships>{main}</Relationships>")
        book.writestr("xl/workbook.xml", f'<workbook xmlns:r="{kinds}"><sheets>{names}</sheets></workbook>')
        book.writestr("xl/_rels/workbook.xml.rels", f"<Relationships>{links}</Relationships>")
        for k, rows in zip(numbers, sheets):
            data = "".join(f"<row>{''.join(map(cell, row))}</row>" for row in rows)
            book.writestr(
                f"xl/worksheets/sheet{k}.xml",
                f"<worksheet>{dimension}<sheetData>{data}</sheetData>{merges}</worksheet>",
            )


def _write_parts(path, frame, ending):
    path.mkdir()
    (path / "_SUCCESS").touch()
    for k, part in enumerate((frame[:1], frame[1:])):
        getattr(part, f"to_{ending}")(path / f"part-0000{k}.{ending}", index=False)


def _write_partitions(path, frame):
    """Write a subfolder for each value of a column, as Spark does: that of the hosts, or else a new one."""
    column = next((name for name in ("node", "host") if name in frame), "day")
    frame = frame if column in frame else frame.assign(day=range(len(frame)))
    frame.to_parquet(path, index=False, partition_cols=[column])


def _json_lines(frame):
    return "".join(f"{json.dumps(row)}\n" for row in frame.to_dict("records"))


WRITERS = {
    "x.csv": lambda path, frame: frame.to_csv(path, index=False),
    "indexed.csv": lambda path, frame: frame.reset_index(names="Unnamed: 0").to_csv(path),
    "utf16.txt": lambda path, frame: frame.to_csv(path, index=False, sep="\t", encoding="utf-16"),
    "x.parquet": lambda path, frame: frame.to_parquet(path, index=True),
    "x.json": lambda path, frame: frame.to_json(path, orient="records", indent=1),
    "x.ndjson": lambda path, frame: path.write_text(_json_lines(frame)),
    "x.jsonl.gz": lambda path, frame: path.write_bytes(gzip.compress(_json_lines(frame).encode())),
    "x.xlsx": lambda path, frame: write_workbook(path, [["A title"], [], list(frame), *frame.to_numpy().tolist()]),
    "csv-parts": lambda path, frame: _write_parts(path, frame, "csv"),
    "parquet-parts": lambda path, frame: _write_parts(path, frame, "parquet"),
    "partitions": _write_partitions,
}


def write_table(folder, name, header, *rows):
    """Write rows in the container of a name in WRITERS, and return the path."""
    folder.mkdir(exist_ok=True)
    WRITERS[name](folder / name, pd.DataFrame(rows, columns=header.split(",")))
    return folder / name
