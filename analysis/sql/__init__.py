"""SQL views over the tables of many runs. Each NAME.sql defines a view, and its first line describes the view.

For the lines that describe its columns, see comments.py.
"""

from pathlib import Path

from roamcast.analysis.io.schema import TABLES

VIEWS = {path.stem: path.read_text(encoding="utf-8") for path in sorted(Path(__file__).parent.glob("*.sql"))}
CAPTURE_VIEWS = ("frames", "airtime")
NAMES = (*TABLES, *VIEWS, "bins", *CAPTURE_VIEWS)  # besides the kinds of records
