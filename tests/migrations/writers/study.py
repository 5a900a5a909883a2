"""A study without records.

The archives of released commits also have `kept`, a study with records, and `warehouse`, with the analysis of its run.
"""

import json
import re

import pyarrow.parquet as pq

from roamcast.migrations.tables import TABLES as FORMAT
from tests.support.inputs.study import sweep_in_turn

__all__ = ["FORMAT", "layout", "write"]

BASE = """run = { duration = 30, warm_up = 5 }
hosts.count = 5
mobility = { model = "random_waypoint", area = [300, 300], speed = [5, 10] }
workload.publish = [{ hosts = [0], every = 2.0, event = { kind = "temp" } }]
workload.subscribe = [{ filter = 'kind = "temp"' }]
"""
STUDY = 'base = "base.toml"\nseeds = "1-2"\n\n[grid]\nradio.range = [100, 150]\n'


def write(folder):
    (folder / "base.toml").write_text(BASE)
    (folder / "study.toml").write_text(STUDY)
    sweep_in_turn(folder / "study.toml", folder / "study")


def layout(folder):
    study = folder / "study"
    marker = json.loads(min(study.glob("tables/_commits/*.json")).read_text())
    names = {path.relative_to(study).as_posix() for path in study.rglob("*") if path.is_file()}
    tables = {path.parent.name: path for path in study.glob("tables/*/merged-*.parquet")}
    return {
        "files": sorted({re.sub(r"s\d-[0-9a-f]{12}|(?<=merged-)[0-9a-f]+", "ID", name) for name in names}),
        "columns": {
            table: [f"{one.name} {one.type}" for one in pq.read_schema(path)] for table, path in tables.items()
        },
        "metrics": sorted(marker["summary"]["numbers"]),
        "marker": sorted(marker),
        "summary": sorted(marker["summary"]),
    }
