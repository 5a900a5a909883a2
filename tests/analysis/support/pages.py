"""Reads the tables and charts of an HTML report."""

import html
import io
import json
import re

import pandas as pd


def cells(page: str, table: str) -> list[list[str]]:
    """The body of a table, as text."""
    body = re.search(rf"<table[^>]*{table}[^>]*>.*?<tbody>(.*?)</tbody>", page, re.S)[1]
    return [
        [
            html.unescape(re.sub(r"<[^>]+>", "", cell)).replace("\u00a0", " ")
            for cell in re.findall(r"<td[^>]*>(.*?)</td>", row, re.S)
        ]
        for row in re.findall(r"<tr[^>]*>(.*?)</tr>", body, re.S)
    ]


def drawn(page: str, name: str) -> pd.DataFrame:
    """Return a chart's CSV data."""
    text = re.search(rf'<figure data-name="{name}">.*?<script type="application/json">(.*?)</script>', page, re.S)[1]
    return pd.read_csv(io.StringIO(json.loads(text)), keep_default_na=False)
